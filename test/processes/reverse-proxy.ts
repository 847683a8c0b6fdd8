/** A reverse proxy that serves an HTTP port under a path prefix: nginx if it is installed, otherwise a stand-in. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer, request } from 'node:http'
import { join, posix } from 'node:path'
import { expect, vi } from 'vitest'
import { freePort } from './free-port.ts'

const prefix = '/tools/sluice/'
const nginx = process.env['NGINX'] ?? '/usr/sbin/nginx'

export interface ReverseProxy extends AsyncDisposable {
  /** The URL that maps to the upstream's `/`. */
  readonly base: string
}

/** `dir` receives the files of nginx. */
export async function startReverseProxy(upstream: string, dir: string): Promise<ReverseProxy> {
  const port = await freePort()
  const stop = await (existsSync(nginx)
    ? startNginx(port, upstream, dir)
    : startStandIn(port, upstream))
  const base = `http://127.0.0.1:${port}${prefix}`
  const check = async (): Promise<void> => {
    expect((await fetch(`${base}livez`)).status).toBe(200)
  }
  await vi.waitFor(check, { timeout: 60_000 }).catch(async (cause: unknown) => {
    await stop()
    throw cause
  })
  return { base, [Symbol.asyncDispose]: stop }
}

/** The `location` block is that of docs/operate/console.md. */
async function startNginx(
  port: number,
  upstream: string,
  dir: string,
): Promise<() => Promise<void>> {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
  const config = `daemon off; master_process off; pid nginx.pid; error_log nginx.log;
    events {}
    http {
      access_log off; ${temporary.map((name) => `${name}_temp_path nginx-${name};`).join(' ')}
      server {
        listen 127.0.0.1:${port};
        location ${prefix} {
          proxy_pass http://${upstream}/;
          proxy_set_header Host $http_host;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
          proxy_buffering off;
          client_max_body_size 8m;
        }
      }
    }`
  await writeFile(join(dir, 'nginx.conf'), config)
  const child = spawn(nginx, ['-p', dir, '-c', 'nginx.conf'], { stdio: 'ignore' })
  const exited = once(child, 'exit')
  return async () => {
    child.kill()
    await exited
  }
}

/** Like nginx, it decodes and normalizes the path, leaves the query alone, and returns 502 if the upstream is down. */
async function startStandIn(port: number, upstream: string): Promise<() => Promise<void>> {
  const server = createServer((input, response) => {
    const [, raw = '', query = ''] = /^([^?]*)(.*)$/.exec(input.url ?? '') ?? []
    const decoded = posix.normalize(decodeURIComponent(raw))
    if (!decoded.startsWith(prefix)) {
      response.writeHead(404).end()
      return
    }
    const path = encodeURI(decoded.slice(prefix.length - 1)).replaceAll(/[?#]/g, encodeURIComponent)
    const headers = { ...input.headers, 'x-forwarded-for': '127.0.0.1' }
    const forwarded = request(`http://${upstream}`, {
      method: input.method,
      path: path + query,
      headers,
    })
    forwarded.on('response', (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers)),
    )
    forwarded.on('error', () =>
      response.headersSent ? response.destroy() : response.writeHead(502).end('Bad Gateway'),
    )
    input.pipe(forwarded)
  })
  await once(server.listen(port, '127.0.0.1'), 'listening')
  return async () => {
    server.closeAllConnections()
    await server[Symbol.asyncDispose]()
  }
}
