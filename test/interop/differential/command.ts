/** `npm run interop -- differential`: see the README beside this file. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { cleanUpOnSignals } from '../../bench/cleanup.ts'
import { setup as bundle } from '../../processes/bundled.ts'
import { replay, type Result, runAll, shrink, unlistedOf } from './campaign.ts'
import { families } from './families/families.ts'
import { range } from './message.ts'
import { Recordings, writeSample } from './recordings.ts'
import { coverageLines, stalePatterns, summaryLine, uncovered, unlistedLines } from './report.ts'
import { nameOf, runSequence, type Sequence } from './sequence.ts'

const options = {
  rounds: { type: 'string', default: '10' },
  'first-round': { type: 'string', default: '0' },
  nodes: { type: 'string' },
  family: { type: 'string', multiple: true },
  recordings: { type: 'string' },
  details: { type: 'string' },
  offline: { type: 'boolean', default: false },
  'record-only': { type: 'boolean', default: false },
  'write-sample': { type: 'boolean', default: false },
} as const

type Options = ReturnType<typeof parseArgs<{ options: typeof options }>>['values']

/** Returns the exit status. */
export async function runDifferential(args: readonly string[]): Promise<number> {
  const { values } = parseArgs({ args: [...args], options })
  cleanUpOnSignals()
  const dir = values.recordings ?? mkdtempSync(join(tmpdir(), 'sluice-differential-'))
  try {
    return await runCampaign(values, new Recordings(dir))
  } finally {
    if (values.recordings === undefined) rmSync(dir, { recursive: true })
  }
}

function planSequences({
  rounds,
  'first-round': firstRound,
  family: names,
  nodes,
}: Options): Sequence[] {
  if (!/^[1-9]\d{0,4}$/.test(rounds) || !/^\d{1,9}$/.test(firstRound))
    throw new Error(
      '--rounds must be an integer from 1 to 99999, and --first-round from 0 to 999999999.',
    )
  const known = families.map(({ name }) => name)
  const unknown = names?.find((name) => !known.includes(name))
  if (unknown !== undefined)
    throw new Error(`Unknown family ${unknown}. Use one of: ${known.join(', ')}.`)
  const selected = families.filter(
    ({ name, nodeCount }) =>
      (names?.includes(name) ?? true) && nodeCount === Number(nodes ?? nodeCount),
  )
  return range(Number(rounds)).flatMap((round) =>
    selected.flatMap((family) =>
      range(family.weight).map((index) => ({
        family,
        seed: (Number(firstRound) + round) * family.weight + index,
      })),
    ),
  )
}

async function runCampaign(values: Options, recordings: Recordings): Promise<number> {
  const record = async (sequences: readonly Sequence[]): Promise<void> => {
    if (values.offline) return
    print([`Running ${sequences.length} sequences on Kafka.`])
    await runAll('Kafka', sequences, async (sequence, cluster) => {
      recordings.write(sequence, await runSequence(cluster, sequence))
    })
  }
  const compare = async (sequences: readonly Sequence[]): Promise<Result[]> => {
    print([`Running ${sequences.length} sequences on Sluice.`])
    return replay(sequences, (sequence) => recordings.read(sequence))
  }
  const planned = planSequences(values)
  await record(planned.filter((sequence) => !recordings.has(sequence)))
  if (values['record-only']) return 0
  if (planned.some(({ family }) => family.isProcess)) await bundle()
  const first = await compare(planned.filter((sequence) => recordings.has(sequence)))

  // A difference counts if it occurs in two runs. The others depend on timing, and are printed.
  const suspects = first.filter((result) => unlistedOf(result).length > 0)
  let results = first
  if (suspects.length > 0) {
    const sequences = suspects.map(({ sequence }) => sequence)
    await record(sequences)
    const second = await compare(sequences)
    const passed = new Set(
      second.filter((result) => unlistedOf(result).length === 0).map(({ sequence }) => sequence),
    )
    print([
      '',
      'Differences that a second run did not repeat:',
      ...unlistedLines(suspects.filter(({ sequence }) => passed.has(sequence))),
    ])
    results = [...first.filter((result) => !suspects.includes(result)), ...second]
  }
  if (values['write-sample'])
    print([`The sample has ${writeSample(results, recordings)} requests.`])
  return conclude(values, results)
}

async function conclude(values: Options, results: readonly Result[]): Promise<number> {
  // Only a campaign of the default size is certain to reach every version and every known difference.
  const isComplete =
    (values.family ?? values.nodes) === undefined &&
    Number(values.rounds) >= Number(options.rounds.default)
  const problems = [
    ...unlistedLines(results).map((line) => `Unlisted: ${line}`),
    ...(isComplete ? stalePatterns(results).map((pattern) => `No longer occurs: ${pattern}`) : []),
    ...(isComplete ? uncovered(results).map((name) => `Not covered: ${name}`) : []),
  ]
  print(['', ...coverageLines(results), '', ...problems, summaryLine(results)])
  if (values.details !== undefined) {
    const lines = results.flatMap(({ sequence, differences }) =>
      differences.map((one) => JSON.stringify({ sequence: nameOf(sequence), ...one })),
    )
    writeFileSync(values.details, lines.join('\n'))
  }
  const failed = results.find((result) => unlistedOf(result).length > 0)
  if (failed !== undefined && !values.offline) {
    const [difference] = unlistedOf(failed)
    print(['', `Shrinking ${nameOf(failed.sequence)} for: ${difference.signature}`])
    const exchanges = await shrink(failed.sequence, difference)
    print(
      exchanges.map(
        ({ api, version, request }) => `  ${api} v${version} ${JSON.stringify(request)}`,
      ),
    )
  }
  return problems.length === 0 && results.length > 0 ? 0 : 1
}

function print(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${line}\n`).join(''))
}
