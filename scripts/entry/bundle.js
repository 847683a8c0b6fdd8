// Bundles the CLI and the server into a few files in dist/app, which load in half the time of about 180 separate
// modules. npm dependencies stay external. Also builds the web console, which nodes serve.
import { rmSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { buildPages } from './pages.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
// Paths under src/. In dist/app, each program has the same path without its first directory.
const programs = [
  'app/cli/main',
  'app/server/main',
  'features/schemas/host/checker-program',
  'features/tables/host/encoder-program',
  'app/web/record-thread',
]

export async function bundle() {
  const directory = `${root}dist/app`
  rmSync(directory, { recursive: true, force: true })
  const bundled = await rolldown({
    input: Object.fromEntries(
      programs.map((name) => [name.replace(/^\w+\//, ''), `${root}src/${name}.ts`]),
    ),
    platform: 'node',
    external: (id) => !/^[./]/.test(id),
  })
  // Modules locate files relative to their own path, so every chunk must be as deeply nested as src/app/cli.
  const names = { entryFileNames: '[name].js', chunkFileNames: 'shared/[name]-[hash].js' }
  await bundled.write({ dir: directory, format: 'esm', ...names })
  await bundled.close()
  await buildPages()
}
