// Bundles the CLI and the server into a few files in dist/app, which load in half the time of about 180 separate
// modules. npm dependencies stay external. Also builds the web console, which nodes serve.
import { rmSync, writeFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { noticesOf } from './bundle-client.js'
import { buildPages } from './pages.js'

const root = fileURLToPath(new URL('../../', import.meta.url))
const directory = `${root}dist/app`
const cli = `${root}src/app/cli/main.ts`
// Paths under src/. In dist/app, each program has the same path without its first directory.
const programs = [
  'app/cli/command-name',
  'app/server/main',
  'features/schemas/host/checker-program',
  'features/tables/host/encoder-program',
  'app/web/record-thread',
]

/** `dist/app/cli/main.js`, which loads one of the two bundles of the CLI. */
const dispatcher = `import { commandNameOf } from './command-name.js'

const name = commandNameOf(process.argv.slice(2))
await import(name === 'produce' || name === 'consume' ? './records.js' : './commands.js')
`

export async function bundle() {
  rmSync(directory, { recursive: true, force: true })
  await Promise.all([bundlePrograms(), bundleRecordCommands()])
  writeFileSync(`${directory}/cli/main.js`, dispatcher)
  await buildPages()
}

async function bundlePrograms() {
  const input = programs.map((name) => [name.replace(/^\w+\//, ''), `${root}src/${name}.ts`])
  const bundled = await rolldown({
    input: { 'cli/commands': cli, ...Object.fromEntries(input) },
    platform: 'node',
    external: (id) => !/^[./]/.test(id),
  })
  // Modules locate files relative to their own path, so every chunk must be as deeply nested as src/app/cli.
  const names = { entryFileNames: '[name].js', chunkFileNames: 'shared/[name]-[hash].js' }
  await bundled.write({ dir: directory, format: 'esm', ...names })
  await bundled.close()
}

/**
 * `produce` and `consume` run in pipelines and loops, where loading 200 files would cost more than their records. So
 * they also get a single file, with the packages that they import, and without the other commands or LevelDB.
 */
async function bundleRecordCommands() {
  const isIncluded = (id, importer) =>
    /^([./\0]|@grpc\/|commander|csv-parse|re2js)/.test(id) || importer.includes('/node_modules/')
  const isUnused = (id, importer) =>
    /\/(app\/cli\/(command-groups|command-table)|features\/[\w-]+\/cli|streams-ports)\.ts$/.test(
      importer,
    ) && !/\/(produce|consume|consume-share)\.ts$/.test(id)
  const bundled = await rolldown({
    input: cli,
    platform: 'node',
    external: (id, importer = '') => isBuiltin(id) || !isIncluded(id, importer),
    // Without this, a module that is imported only for its types would be loaded too.
    treeshake: {
      moduleSideEffects: (id, isExternal) =>
        isExternal || (id.startsWith(`${root}src/`) && id !== cli) ? false : undefined,
    },
    plugins: [
      {
        name: 'without-unused-modules',
        resolveId: (id, importer, { kind }) =>
          kind === 'dynamic-import' && isUnused(id, importer) ? '\0unused' : null,
        load: (id) => (id === '\0unused' ? 'export {}' : null),
      },
    ],
  })
  const file = `${directory}/cli/records.js`
  const options = { file, format: 'esm', codeSplitting: false, comments: false }
  const { output } = await bundled.write(options)
  await bundled.close()
  const loaded = output[0].imports.find((id) => !isBuiltin(id))
  if (loaded !== undefined)
    throw new Error(`Every produce and consume would load ${loaded}: bundle it or leave it out.`)
  writeFileSync(
    `${directory}/cli/records.NOTICES.txt`,
    noticesOf('records.js', output[0].moduleIds),
  )
}
