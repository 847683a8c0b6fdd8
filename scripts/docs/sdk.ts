/**
 * Builds the SDK reference with TypeDoc: an index for each entry point of the package, and a page for each of its exports.
 * Only the site has those pages. The repository keeps an overview that says where to find them.
 */
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  Application,
  Converter,
  DeclarationReflection,
  LogLevel,
  type ProjectReflection,
  type Reflection,
  ReflectionKind,
  type TypeDocOptions,
} from 'typedoc'
import { type PluginOptions } from 'typedoc-plugin-markdown'
import { present } from '../../src/base/assert.ts'
import { code, type Page, referencePage, root, table } from './page.ts'

const entryPoints = [
  {
    directory: 'app/sdk',
    name: 'sluice',
    page: 'sdk-client',
    summary: 'Producers, consumers, queues, transactions, schemas and administration',
  },
  {
    directory: 'features/streams/sdk',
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
    directory: 'features/postgres/sdk',
    name: 'sluice/postgres',
    page: 'sdk-postgres',
    summary: 'Connectors for PostgreSQL',
  },
  {
    directory: 'app/opentelemetry',
    name: 'sluice/opentelemetry',
    page: 'sdk-opentelemetry',
    summary: 'Tracing with OpenTelemetry',
  },
]

const options: TypeDocOptions & PluginOptions = {
  entryPoints: entryPoints.map(({ directory }) => join(root, `src/${directory}/index.ts`)),
  tsconfig: join(root, 'scripts/docs/tsconfig.typedoc.json'),
  plugin: ['typedoc-plugin-markdown'],
  logLevel: 'Warn',
  router: 'member',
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
      'AfterToJson',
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
  pageTitleTemplates: { member: '{name}' },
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

export async function sdkReference(): Promise<{
  /** The page in `docs`. Its problems are those of the whole reference. */
  readonly overview: Page
  /** The pages of the site, one of which replaces the overview. */
  readonly sitePages: readonly Page[]
}> {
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
    const modules = entryPoints.map((entry) => {
      const module = present(project.getChildByName(entry.directory), `the module ${entry.name}`)
      // TypeDoc names the directory of a module's pages after the module.
      module.name = entry.page
      return { entry, module }
    })
    await app.outputs.writeOutput({ name: 'markdown', path: directory }, project)
    const exports = globSync('*/*/*.md', { cwd: directory }).map((path) =>
      referencePage(path.replace(/\.md$/, ''), [
        readFileSync(join(directory, path), 'utf8').trimEnd(),
      ]),
    )
    const indexes = modules.map(({ entry, module }) => entryPointPage(entry, module))
    return { overview: overviewPage(warnings), sitePages: [indexPage(), ...indexes, ...exports] }
  } finally {
    rmSync(directory, { recursive: true })
  }
}

/** Users never construct a class that is exported only as a type, so its constructor is not public API. */
function removeInternalConstructors(project: ProjectReflection): void {
  const indexes = entryPoints.map(({ directory }) => `src/${directory}/index.ts`)
  const sources = globSync([...indexes, 'src/features/*/exports.ts'], { cwd: root })
    .map((path) => readFileSync(join(root, path), 'utf8'))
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

/** The kinds of exports, with the directory that TypeDoc writes their pages to. */
const kinds = [
  { kind: ReflectionKind.Class, title: 'Classes', directory: 'classes' },
  { kind: ReflectionKind.Function, title: 'Functions', directory: 'functions' },
  { kind: ReflectionKind.Variable, title: 'Variables', directory: 'variables' },
  { kind: ReflectionKind.Interface, title: 'Interfaces', directory: 'interfaces' },
  { kind: ReflectionKind.TypeAlias, title: 'Type aliases', directory: 'type-aliases' },
]

/** Lists the exports of an entry point. One that another entry point also exports links to its page there. */
function entryPointPage(entry: (typeof entryPoints)[number], module: Reflection): Page {
  const children = module instanceof DeclarationReflection ? (module.children ?? []) : []
  const targets = children
    .map((child) => (child.isReference() ? child.getTargetReflectionDeep() : child))
    .toSorted((a, b) => a.name.localeCompare(b.name, 'en'))
  const sections = kinds.flatMap(({ kind, title, directory }) => {
    const rows = targets
      .filter((target) => target.kindOf(kind))
      .map((target) => [
        `[${code(target.name)}](${target.parent?.name ?? ''}/${directory}/${target.name}.md)`,
        summaryOf(target),
      ])
    return rows.length === 0 ? [] : [`## ${title}`, table(['Name', 'Description'], rows)]
  })
  return referencePage(entry.page, [`# ${code(entry.name)}`, `${entry.summary}.`, ...sections])
}

/** Returns the first sentence of an export's comment. */
function summaryOf(target: Reflection): string {
  const signature = target instanceof DeclarationReflection ? target.signatures?.[0] : undefined
  const comment = target.comment ?? signature?.comment
  const text = (comment?.summary ?? [])
    .map((part) => (part.kind === 'text' ? part.text.replaceAll('<', '\\<') : part.text))
    .join('')
    .replaceAll(/\s+/g, ' ')
  return /^(?:`[^`]*`|[^`])*?\.(?= |$)/.exec(text)?.[0] ?? text
}

const introduction =
  'Each entry point of the package is available through `import` and `require`. A failed call rejects with `SluiceError`: see [error codes](errors.md).'

function indexPage(): Page {
  const rows = entryPoints.map(({ name, page, summary }) => [
    `[${code(name)}](${page}.md)`,
    summary,
  ])
  return referencePage('sdk', [
    '# SDK reference',
    `${introduction} Stream processing also throws [\`TopologyError\`](sdk-streams/classes/TopologyError.md) and [\`OperatorError\`](sdk-streams/classes/OperatorError.md).`,
    table(['Entry point', 'Contents'], rows),
  ])
}

function overviewPage(problems: readonly string[]): Page {
  const rows = entryPoints.map(({ name, summary }) => [code(name), summary])
  const blocks = [
    '# SDK reference',
    `${introduction} Stream processing also throws \`TopologyError\` and \`OperatorError\`.`,
    table(['Entry point', 'Contents'], rows),
    'Every class, function and option is described in the package’s type declarations, which your editor shows. The [site](../CONTRIBUTING.md#build-the-site) has the same descriptions, with a page for each export. To read it, run `npm run docs:site -- --serve` in a checkout.',
  ]
  return referencePage('sdk', blocks, problems)
}
