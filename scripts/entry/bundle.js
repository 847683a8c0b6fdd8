// Puts the command and the nodes into a few files, dist/app: a command loads them in half the time that it takes for
// some 180 modules. Packages stay outside. The pages of the console, which nodes serve, are built with them.
import { rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { buildPages } from './pages.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
const programs = ['cli/main', 'server/main', 'server/schema-thread', 'web/search-thread']

export async function bundle() {
  const folder = `${root}dist/app`
  rmSync(folder, { recursive: true, force: true })
  const bundled = await rolldown({
    input: Object.fromEntries(programs.map((name) => [name, `${root}src/app/${name}.ts`])),
    platform: 'node',
    external: (id) => !/^[./]/.test(id),
  })
  // Modules look for others and for files from where they are: all of them lie as deep as src/app/cli.
  const names = { entryFileNames: '[name].js', chunkFileNames: 'shared/[name]-[hash].js' }
  await bundled.write({ dir: folder, format: 'esm', ...names })
  await bundled.close()
  await buildPages()
}
