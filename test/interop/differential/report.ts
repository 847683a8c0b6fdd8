/** Summarizes a campaign: its coverage, and how its differences compare with the list of known ones. */
import { acceptedDifferences } from '../../../scripts/docs/kafka-accepted-differences.ts'
import { knownSignatures } from '../../../scripts/docs/kafka-known-differences.ts'
import { patternsOf, type Result, unlistedOf } from './campaign.ts'
import { groupBy, isSuccess, servedApis } from './message.ts'
import { nameOf } from './sequence.ts'

/** Returns the served API versions that no compared request had. */
export function uncovered(results: readonly Result[]): string[] {
  const seen = new Set(
    results.flatMap(({ compared }) => compared.map(({ api, version }) => `${api} v${version}`)),
  )
  return [...servedApis]
    .flatMap(([api, { versions }]) => versions.map((version) => `${api} v${version}`))
    .filter((name) => !seen.has(name))
}

/** Returns the patterns of known differences that did not occur. */
export function stalePatterns(results: readonly Result[]): string[] {
  const seen = new Set(results.flatMap(({ differences }) => differences.flatMap(patternsOf)))
  return knownSignatures.filter((pattern) => !seen.has(pattern)).map(String)
}

/** Returns a line for each unlisted signature, with its count, its versions and the earliest example. */
export function unlistedLines(results: readonly Result[]): string[] {
  const all = results.flatMap((result) =>
    unlistedOf(result).map((difference) => ({ ...difference, sequence: result.sequence })),
  )
  return [...groupBy(all, ({ signature }) => signature)]
    .map(([signature, group]) => {
      const versions = [...new Set(group.map(({ kafka }) => kafka.version))].sort((a, b) => a - b)
      const first = group.reduce((best, one) => (one.kafka.action < best.kafka.action ? one : best))
      return `${signature}  (${group.length} times, v${versions.join(',')}, ${nameOf(first.sequence)} action ${first.kafka.action})`
    })
    .sort()
}

export function coverageLines(results: readonly Result[]): string[] {
  const byApi = groupBy(
    results.flatMap(({ compared }) => compared),
    ({ api }) => api,
  )
  const row = (name: string, ...cells: (string | number)[]): string =>
    name.padEnd(30) + cells.map((cell) => String(cell).padStart(12)).join('')
  return [
    row('API', 'versions', 'requests', 'succeeded', 'inputs'),
    ...[...servedApis].map(([api, { versions }]) => {
      const sent = byApi.get(api) ?? []
      const versionCount = new Set(sent.map(({ version }) => version)).size
      const successCount = sent.filter(({ response }) => isSuccess(response)).length
      return row(
        api,
        `${versionCount} of ${versions.length}`,
        sent.length,
        successCount,
        new Set(sent.map(({ input }) => input)).size,
      )
    }),
    '',
    row('Family', 'nodes', 'sequences', 'compared', 'skipped'),
    ...[...groupBy(results, ({ sequence }) => sequence.family)].map(([family, own]) =>
      row(
        family.name,
        family.nodeCount,
        own.length,
        comparedCount(own),
        sum(own.map(({ skippedCount }) => skippedCount)),
      ),
    ),
  ]
}

export function summaryLine(results: readonly Result[]): string {
  const listed = results
    .flatMap(({ differences }) => differences)
    .filter((one) => patternsOf(one).length > 0)
  const responseCount = new Set(listed.map(({ kafka }) => kafka)).size
  return `Compared ${comparedCount(results)} requests. Differences: ${acceptedDifferences.length} accepted (in ${responseCount} responses), ${unlistedLines(results).length} unlisted.`
}

function comparedCount(results: readonly Result[]): number {
  return sum(results.map(({ compared }) => compared.length))
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0)
}
