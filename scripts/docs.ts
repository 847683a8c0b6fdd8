/**
 * `npm run docs`: writes the generated pages of `docs/reference` and the Helm chart's list of settings. With `--check` it writes nothing,
 * and fails if a page is stale.
 * Either way it fails if an entry has no description or a Markdown link is broken. Arguments select generators by name.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { brokenLinks } from './docs/links.ts'
import { type Page, root } from './docs/page.ts'

const generators: Readonly<Record<string, () => Promise<readonly Page[]>>> = {
  configuration: async () => [(await import('./docs/configuration.ts')).configurationPage()],
  chart: async () => [(await import('./docs/chart-settings.ts')).chartSettingsPage()],
  cli: async () => [await (await import('./docs/cli.ts')).cliPage()],
  metrics: async () => [(await import('./docs/metrics.ts')).metricsPage()],
  errors: async () => [(await import('./docs/errors.ts')).errorsPage()],
  kafka: async () => [(await import('./docs/kafka-compatibility.ts')).compatibilityPage()],
  sdk: async () => (await import('./docs/sdk.ts')).sdkPages(),
}

const { values, positionals } = parseArgs({
  options: { check: { type: 'boolean', default: false } },
  allowPositionals: true,
})
const names = [...Object.keys(generators), 'links']
const isSelected = (name: string): boolean => positionals.length === 0 || positionals.includes(name)
const problems = positionals
  .filter((name) => !names.includes(name))
  .map((name) => `Unknown page '${name}'. Choose from: ${names.join(', ')}`)

for (const [name, generate] of Object.entries(generators)) {
  for (const page of isSelected(name) ? await generate() : []) {
    const path = join(root, page.path)
    problems.push(...page.problems.map((problem) => `${page.path}: ${problem}`))
    if (!values.check) writeFileSync(path, page.text)
    else if (!existsSync(path) || readFileSync(path, 'utf8') !== page.text)
      problems.push(`${page.path} is stale. Regenerate it: npm run docs`)
  }
}
if (isSelected('links')) problems.push(...brokenLinks(root))

for (const problem of problems) process.stderr.write(`${problem}\n`)
process.exitCode = problems.length === 0 ? 0 : 1
