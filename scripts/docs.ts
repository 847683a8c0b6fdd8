/**
 * `npm run docs`: writes the generated pages of `docs/reference` and the Helm chart's list of settings. With `--check` it writes nothing,
 * and fails if a page is stale.
 * Either way it fails if an entry has no description, a Markdown link is broken or a page is not in the index exactly once.
 * Arguments select generators by name.
 */
import { existsSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { parseArgs } from 'node:util'
import { brokenLinks } from './docs/links.ts'
import { type Page, root } from './docs/page.ts'
import { manualPages } from './docs/site/files.ts'
import { indexProblems } from './docs/site/sidebar.ts'

const generators: Readonly<Record<string, () => Promise<readonly Page[]>>> = {
  configuration: async () => [(await import('./docs/configuration.ts')).configurationPage()],
  chart: async () => [(await import('./docs/chart-settings.ts')).chartSettingsPage()],
  cli: async () => (await import('./docs/cli.ts')).cliPages(),
  metrics: async () => [(await import('./docs/metrics.ts')).metricsPage()],
  events: async () => [(await import('./docs/log-events/page.ts')).logEventsPage()],
  warnings: async () => [(await import('./docs/warnings/page.ts')).warningsPage()],
  errors: async () => [(await import('./docs/errors.ts')).errorsPage()],
  kafka: async () => [(await import('./docs/kafka-compatibility.ts')).compatibilityPage()],
  sdk: async () => {
    await import('./docs/typescript-6.ts')
    const { sdkReference } = await import('./docs/sdk.ts')
    return [(await sdkReference()).overview]
  },
}

/** The files of the generators whose set of pages varies. A file that is no longer generated is deleted. */
const generatedFiles: Readonly<Record<string, string>> = {
  cli: 'docs/reference/cli/*.md',
}

const { values, positionals } = parseArgs({
  options: { check: { type: 'boolean', default: false } },
  allowPositionals: true,
})
const names = [...Object.keys(generators), 'links']
const isSelected = (name: string): boolean => positionals.length === 0 || positionals.includes(name)
const stale = (path: string): string => `${path} is stale. Regenerate it: npm run docs`
const problems = positionals
  .filter((name) => !names.includes(name))
  .map((name) => `Unknown page '${name}'. Choose from: ${names.join(', ')}`)

for (const [name, generate] of Object.entries(generators)) {
  if (!isSelected(name)) continue
  const pages = await generate()
  for (const page of pages) {
    const path = join(root, page.path)
    problems.push(...page.problems.map((problem) => `${page.path}: ${problem}`))
    if (existsSync(path) && readFileSync(path, 'utf8') === page.text) continue
    if (values.check) problems.push(stale(page.path))
    else {
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, page.text)
    }
  }
  for (const path of globSync(generatedFiles[name] ?? [], { cwd: root })) {
    if (pages.some((page) => page.path === path)) continue
    if (values.check) problems.push(stale(path))
    else rmSync(join(root, path))
  }
}
if (isSelected('links')) problems.push(...brokenLinks(root), ...indexProblems(manualPages(root)))

for (const problem of problems) process.stderr.write(`${problem}\n`)
process.exitCode = problems.length === 0 ? 0 : 1
