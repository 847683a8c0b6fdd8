/** Builds the SDK reference with TypeDoc: one page for each entry point of the package. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  Application,
  Converter,
  DeclarationReflection,
  LogLevel,
  type ProjectReflection,
  ReflectionKind,
  type TypeDocOptions,
} from 'typedoc'
import { type PluginOptions } from 'typedoc-plugin-markdown'
import { code, type Page, referencePage, root, table } from './page.ts'

const entryPoints = [
  {
    directory: 'sdk',
    name: 'sluice',
    page: 'sdk-client',
    summary: 'Producers, consumers, queues, transactions, schemas and administration',
  },
  {
    directory: 'streams',
    name: 'sluice/streams',
    page: 'sdk-streams',
    summary: 'Stream processing',
  },
  {
    directory: 'testkit',
    name: 'sluice/testkit',
    page: 'sdk-testkit',
    summary: 'An in-process cluster for tests',
  },
  {
    directory: 'opentelemetry',
    name: 'sluice/opentelemetry',
    page: 'sdk-opentelemetry',
    summary: 'Tracing with OpenTelemetry',
  },
]

const options: TypeDocOptions & PluginOptions = {
  entryPoints: entryPoints.map(({ directory }) => join(root, `src/app/${directory}/index.ts`)),
  tsconfig: join(root, 'scripts/docs/tsconfig.typedoc.json'),
  plugin: ['typedoc-plugin-markdown'],
  logLevel: 'Warn',
  router: 'module',
  readme: 'none',
  skipErrorChecking: true,
  disableSources: true,
  excludeInternal: true,
  excludeExternals: true,
  validation: { notExported: true, invalidLink: true, notDocumented: true },
  requiredToBeDocumented: [
    'Class',
    'Function',
    'Interface',
    'Method',
    'Property',
    'TypeAlias',
    'Variable',
  ],
  intentionallyNotExported: [
    // Helpers of type inference, and the tables that types are derived from.
    ...[
      'Avro',
      'AvroSchema',
      'Branded',
      'Definitions',
      'Flat',
      'JsonOfType',
      'LogicalOf',
      'LongOf',
      'NotInferred',
      'Present',
      'Topics',
      'clientCodes',
      'codeInfo',
    ],
    // Opaque values that one part of the package passes to another.
    ...[
      'ClientPorts',
      'ClusterView',
      'Inspect',
      'OffsetSource',
      'TransactionalOffsets',
      'Store',
      'StoreSpec',
    ],
    ...[
      'CopartitionGroup',
      'GlobalKTablePlan',
      'GraphNode',
      'InternalTopic',
      'KStreamPlan',
      'Subtopology',
      'KTablePlan',
    ],
  ],
  hidePageHeader: true,
  hideBreadcrumbs: true,
  useCodeBlocks: true,
  expandParameters: true,
  expandObjects: true,
  parametersFormat: 'table',
  interfacePropertiesFormat: 'table',
  classPropertiesFormat: 'table',
  typeAliasPropertiesFormat: 'table',
  typeDeclarationFormat: 'table',
  propertyMembersFormat: 'table',
  tableColumnSettings: {
    hideInherited: true,
    hideModifiers: true,
    hideOverrides: true,
    hideSources: true,
  },
}

export async function sdkPages(): Promise<readonly Page[]> {
  const app = await Application.bootstrapWithPlugins(options, [])
  const warnings: string[] = []
  app.logger.log = (message, level) => {
    // Methods named by a symbol, such as `[Symbol.asyncDispose]`, are defined by the language.
    const isSymbolMethod = /\.\[\w+\] \(CallSignature\)/.test(message)
    // The fields of an inline type are described by the member that has the type.
    const isInlineField = /\.__type\.\S+ \(Property\)/.test(message)
    if (level >= LogLevel.Warn && !isSymbolMethod && !isInlineField) warnings.push(message)
  }
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, ({ project }) => {
    removeInternalConstructors(project)
    removeInheritance(project)
    removeShapeDefaults(project)
  })
  const project = await app.convert()
  if (project === undefined) throw new Error(`TypeDoc failed: ${warnings.join('\n')}`)
  app.validate(project)
  const directory = mkdtempSync(join(tmpdir(), 'sluice-typedoc-'))
  try {
    await app.outputs.writeOutput({ name: 'markdown', path: directory }, project)
    const pages = entryPoints.map((entry) => {
      const text = readFileSync(join(directory, `${entry.directory}.md`), 'utf8')
      return referencePage(entry.page, [`# ${code(entry.name)}`, withPageLinks(text)])
    })
    return [indexPage(warnings), ...pages]
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** Users never construct a class that is exported only as a type, so its constructor is not public API. */
function removeInternalConstructors(project: ProjectReflection): void {
  const sources = entryPoints
    .map(({ directory }) => readFileSync(join(root, `src/app/${directory}/index.ts`), 'utf8'))
    .join('')
  for (const constructor of project.getReflectionsByKind(ReflectionKind.Constructor)) {
    const isTypeOnly = new RegExp(`\\btype ${constructor.parent?.name ?? ''}\\b`).test(sources)
    if (isTypeOnly) project.removeReflection(constructor)
  }
}

/** Hides `extends` clauses. An interface already lists its inherited members, and its base may not be public. */
function removeInheritance(project: ProjectReflection): void {
  for (const reflection of project.getReflectionsByKind(ReflectionKind.Interface))
    if (reflection instanceof DeclarationReflection) delete reflection.extendedTypes
}

/** TypeDoc mistakes the field validators of a type that is derived from a shape, such as `text`, for default values. */
function removeShapeDefaults(project: ProjectReflection): void {
  for (const property of project.getReflectionsByKind(ReflectionKind.Property))
    if (property instanceof DeclarationReflection && property.parent?.kind !== ReflectionKind.Class)
      delete property.defaultValue
}

/** Removes the title of a TypeDoc page, and rewrites its links to use the names of the generated pages. */
function withPageLinks(text: string): string {
  return entryPoints.reduce(
    (result, { directory, page }) => result.replaceAll(`](${directory}.md`, `](${page}.md`),
    text.replace(/^# .*\n+/, '').trimEnd(),
  )
}

function indexPage(problems: readonly string[]): Page {
  const rows = entryPoints.map(({ name, page, summary }) => [
    `[${code(name)}](${page}.md)`,
    summary,
  ])
  const blocks = [
    '# SDK reference',
    'Each entry point of the package is available through `import` and `require`. Every call rejects with `SluiceError`: see [error codes](errors.md).',
    table(['Entry point', 'Contents'], rows),
  ]
  return referencePage('sdk', blocks, problems)
}
