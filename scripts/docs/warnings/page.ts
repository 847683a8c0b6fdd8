/** Builds the list of all warnings and caveats by kind, and checks it against the source and the manual. */
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { catalog } from '../log-events/page.ts'
import { code, type Page, referencePage, root, table } from '../page.ts'
import { caveats } from './caveats.ts'
import { caveatProblems } from './find-caveats.ts'
import { type WarningKind, warningKinds } from './kinds.ts'
import { sourceWarnings } from './source-warnings.ts'

export interface ListedWarning {
  readonly kind: WarningKind
  /** The name of a log event, the path of a source file, or `manual`. */
  readonly origin: string
  readonly meaning: string
}

/** Pages about the project and its tests. Generated pages are left out too: their sources are catalogs or comments. */
const otherPages = /^docs\/(?:CONTRIBUTING|README|testing|benchmarks)\.md$/

const introduction = `Sluice does not warn instead of preventing a loss or a wrong result: it computes the right result, waits, or rejects the call. This page lists each warning of the nodes, the SDK, the CLI and the APIs, and each caveat of this manual, by the reason why it remains. The exceptions are under [known-fault](#known-fault).

\`sluice doctor\` is not listed. It changes nothing, and reports the conditions behind these warnings.`

const originLabels: readonly (readonly [RegExp, string])[] = [
  [/^manual$/, 'Manual'],
  [/^src\/(?:app|features\/[^/]+)\/(?:cli|operations|admin|restore)\b/, 'CLI'],
  [/^src\/(?:app|features\/[^/]+)\/web\b/, 'HTTP API'],
  [/^src\/(?:config|app\/config|features\/[^/]+\/settings)\b/, 'Configuration'],
  [/^src\/(?:app\/|features\/[^/]+\/)?(?:client|sdk|testkit)\b/, 'SDK'],
  [/^src\//, 'Nodes'],
]

export function listWarnings(): {
  readonly warnings: readonly ListedWarning[]
  readonly problems: readonly string[]
} {
  const ofSource = read('src/**/*.ts').map(([path, text]) => sourceWarnings(path, text))
  const pages = read(['README.md', 'docs/**/*.md']).filter(
    ([path, text]) => !otherPages.test(path) && !text.startsWith('<!-- Generated'),
  )
  const warnings = [
    ...Object.entries(catalog).flatMap(([origin, { kind, meaning }]) =>
      kind === undefined || kind === 'various' ? [] : { kind, origin, meaning },
    ),
    ...ofSource.flatMap((found) => found.warnings),
    ...caveats.flatMap(({ kind, meaning }) =>
      kind === 'none' ? [] : { kind, origin: 'manual', meaning },
    ),
  ]
  const problems = ofSource.flatMap((found) => found.problems)
  return { warnings, problems: [...problems, ...caveatProblems(caveats, new Map(pages))] }
}

export function warningsPage(): Page {
  const { warnings, problems } = listWarnings()
  const blocks = Object.entries(warningKinds).flatMap(([kind, definition]) => [
    `## ${kind}`,
    definition,
    table(
      ['Source', 'Meaning'],
      warnings
        .filter((warning) => warning.kind === kind)
        .map(({ origin, meaning }) => [labelOf(origin), meaning]),
    ),
  ])
  return referencePage('warnings', ['# Warnings and caveats', introduction, ...blocks], problems)
}

function labelOf(origin: string): string {
  const [, label] = originLabels.find(([pattern]) => pattern.test(origin)) ?? []
  return label ?? `[${code(origin)}](log-events.md#${origin})`
}

function read(patterns: string | readonly string[]): readonly (readonly [string, string])[] {
  return globSync(patterns, { cwd: root })
    .toSorted()
    .map((path) => [path, readFileSync(join(root, path), 'utf8')] as const)
}
