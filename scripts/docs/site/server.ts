/** Serves a built site on the loopback interface, as a plain static host would. VitePress's own preview listens on every interface. */
import { once } from 'node:events'
import { globSync, readFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import { type AddressInfo } from 'node:net'
import { extname, join } from 'node:path'

const contentTypes: Readonly<Record<string, string>> = {
  '.css': 'text/css',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
}

export async function serveSite(
  directory: string,
  base: string,
): Promise<{ readonly url: string; readonly server: Server }> {
  const files = new Map(
    globSync('**/*.*', { cwd: directory, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .map((path) => [base + path.slice(directory.length + 1), readFileSync(path)]),
  )
  const server = createServer(({ url = '' }, response) => {
    const path = url.replace(/\?.*/, '').replace(/\/$/, '/index.html')
    const found = files.has(path) ? path : `${base}404.html`
    const type = contentTypes[extname(found)] ?? 'text/plain; charset=utf-8'
    response.writeHead(found === path ? 200 : 404, { 'content-type': type }).end(files.get(found))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${base}`, server }
}
