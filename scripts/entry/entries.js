/**
 * Defines the package's importable entry points, and derives the matching fields of package.json. A test compares the
 * two.
 */

// `name` is the key in the `exports` of package.json, `file` is the path under dist/, and `source` is the path under
// src/. `sluice-client` has the entry points that are marked `isInClient`.
export const entries = [
  { name: '.', file: 'index', source: 'app/sdk/index', isInClient: true },
  { name: './streams', file: 'streams', source: 'features/streams/sdk/index' },
  { name: './testkit', file: 'testkit', source: 'testkit/index' },
  { name: './postgres', file: 'postgres', source: 'features/postgres/sdk/index' },
  {
    name: './opentelemetry',
    file: 'opentelemetry',
    source: 'app/opentelemetry/index',
    isInClient: true,
  },
]

// Returns the fields of package.json that derive from `included`. `exports` resolves to an ES module or a CommonJS
// module. `main`, `types` and `typesVersions` are for tools that do not read `exports` (moduleResolution node10).
export function packageFields(included = entries) {
  const library = ({ source }) => `./dist/library/${source}`
  const [main, ...others] = included
  const exports = included.map((entry) => [
    entry.name,
    {
      import: { types: `./dist/${entry.file}.d.ts`, default: `./dist/${entry.file}.js` },
      default: { types: `${library(entry)}.d.ts`, default: `${library(entry)}.js` },
    },
  ])
  const types = others.map((entry) => [entry.name.slice(2), [`${library(entry)}.d.ts`]])
  return {
    main: `${library(main)}.js`,
    types: `${library(main)}.d.ts`,
    ...(types.length > 0 && { typesVersions: { '*': Object.fromEntries(types) } }),
    exports: { ...Object.fromEntries(exports), './package.json': './package.json' },
  }
}
