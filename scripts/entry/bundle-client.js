// Bundles the code of `sluice-client` into a few CommonJS files, which load much faster than
// hundreds of modules. An application can bundle them again, as CommonJS or as an ES module.
import { readdirSync, readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { basename, dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { rolldown } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { forCommonJs } from './library.js'

const source = fileURLToPath(new URL('../../src/', import.meta.url))

/**
 * These packages are bundled, with their dependencies. They `require` Node's modules, which fails in an ES module
 * bundle, and the gRPC packages depend on protobufjs, which has an install script. All others stay dependencies.
 */
const bundledPackages = new Set(['@grpc/grpc-js', '@grpc/proto-loader'])

/** The modules that differ in the client, by their path under src/. */
const replacements = {
  'features/queues/sdk/queue-ports.ts': 'export const queuePorts = () => ({})',
  'features/streams/sdk/streams-ports.ts': 'export const streamsPorts = () => ({})',
  // Jest supports only `require`, and an ES module bundle supports only `import`.
  'host/system/optional-module.ts': `export async function optionalModule(name) {
    try { return require(name) } catch { return import(name).catch(() => undefined) }
  }`,
}

/** The transport is a separate file that is loaded on first use, because merely parsing it would double the cost of the import. */
const lazyInputs = { transport: join(source, 'protocol/grpc/client/transport.ts') }

/** Stands for `lazyInputs.transport` in the modules that import it. */
const lazyTransport = `export function GrpcTransport(options) {
  return new (require('./transport.js').GrpcTransport)(options)
}`

/** The members of an operation that only nodes run (`Policy` in `protocol/core/api/operation.ts`). */
const policyMembers = new Set([
  'permission',
  'limit',
  'addresses',
  'audit',
  'writtenBytes',
  'readBytes',
  'withinQuota',
])

/** These functions only build guards, so a call whose result is unused can be dropped. */
const guardBuilders = ['needsCluster', 'needsGroup', 'needsTopics', 'needsSubject']

/** Removes `policyMembers` from each `defineOperation` call. Tree shaking then drops the code that they use. */
function withoutPolicies(code) {
  if (!code.includes('defineOperation({')) return code
  const removed = []
  const visit = (node) => {
    if (node === null || typeof node !== 'object') return
    if (node.callee?.name !== 'defineOperation') Object.values(node).forEach(visit)
    else
      removed.push(...node.arguments[0].properties.filter(({ key }) => policyMembers.has(key.name)))
  }
  visit(parseAst(code, { lang: 'ts' }))
  return removed.reduceRight(
    (rest, { start, end }) => rest.slice(0, start) + rest.slice(end).replace(/^,/, ''),
    code,
  )
}

const clientPlugin = {
  name: 'client',
  resolveId(id, importer) {
    if (importer === undefined) return null
    if (importer === '\0transport') return { id, external: true }
    return join(dirname(importer), id) === lazyInputs.transport ? '\0transport' : null
  },
  load(id) {
    if (id === '\0transport') return lazyTransport
    if (!id.startsWith(source)) return null
    return (
      replacements[id.slice(source.length)] ??
      forCommonJs(withoutPolicies(readFileSync(id, 'utf8')))
    )
  },
  // An ES module bundle has no `require`.
  renderChunk: (code) =>
    code.replaceAll(/(?<![\w$.])require\("([\w:/]+)"\)/g, (call, name) =>
      isBuiltin(name) ? `process.getBuiltinModule("${name}")` : call,
    ),
}

/**
 * Writes the bundles into `library`. Returns the names that each entry point exports, the packages that the bundles
 * import, and the license notices of the packages that they contain.
 */
export async function bundleClient(entries, library) {
  const imported = new Set()
  const external = (id, importer) => {
    if (isBuiltin(id)) return true
    if (/^[./\0]/.test(id) || !importer?.startsWith(source)) return false
    const [name] = /^(@[^/]+\/)?[^/]+/.exec(id)
    if (!bundledPackages.has(name)) imported.add(name)
    return !bundledPackages.has(name)
  }
  const exported = new Map()
  const modules = []
  for (const entry of entries) {
    const main = { [basename(entry.source)]: join(source, `${entry.source}.ts`) }
    const bundle = await rolldown({
      input: entry.name === '.' ? { ...main, ...lazyInputs } : main,
      cwd: dirname(source),
      platform: 'node',
      external,
      makeAbsoluteExternalsRelative: false,
      treeshake: { manualPureFunctions: guardBuilders },
      plugins: [clientPlugin],
    })
    const { output } = await bundle.write({
      dir: join(library, dirname(entry.source)),
      format: 'cjs',
      comments: { legal: true, annotation: false, jsdoc: false },
    })
    await bundle.close()
    exported.set(entry.source, output.find(({ name }) => name in main).exports)
    modules.push(...output.flatMap(({ moduleIds }) => moduleIds))
  }
  return { exported, imported: [...imported].sort(), notices: noticesOf('sluice-client', modules) }
}

/** The licenses of the packages that these modules belong to. */
export function noticesOf(bundleName, modules) {
  const directories = modules.flatMap(
    (id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id) ?? [],
  )
  const notices = [...new Set(directories)].sort().map((directory) => {
    const read = (file) => readFileSync(join(directory, file), 'utf8').trim()
    const { name, version, license } = JSON.parse(read('package.json'))
    const files = readdirSync(directory).filter((file) => /^(licen[cs]e|notice)/i.test(file))
    if (files.length === 0) throw new Error(`${name} has no license file, so it cannot be bundled.`)
    return [`===== ${name} ${version} (${license}) =====`, ...files.map(read)].join('\n\n')
  })
  return `${[`${bundleName} contains code of the following packages.`, ...notices].join('\n\n')}\n`
}
