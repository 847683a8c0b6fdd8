/**
 * Compares `sluice/streams` on Sluice with Kafka Streams on Kafka, using the same input and topologies and in-memory
 * stores. Both have their default guarantee: exactly-once for Sluice, and at-least-once for Kafka Streams.
 */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { run } from '../../child.ts'
import { javaProgram } from '../../kafka/java.ts'
import { createTopic, deleteTopic } from '../../kafka/topics.ts'
import { registerCleanup } from '../../cleanup.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { median, type Row, type Suite } from '../../row.ts'
import { afterSync, rowOf } from '../../alternate.ts'
import { countWrongResults, writeInput } from './streams-data.ts'

const program = new URL('../../load/streams.ts', import.meta.url).pathname
const limitSeconds = 900
const warmUpCountMax = 20
const rounds = [
  { work: 'map', name: 'stateless map' },
  { work: 'window', name: 'rekeyed count in one-minute windows' },
  { work: 'join', name: 'join with a table' },
  { work: 'count', name: 'word count' },
  { work: 'count', theirWork: 'count-changes', name: 'word count, each change written by both' },
]
export const streamsCases = [...new Set(rounds.map(({ work }) => work)), 'async']
const metrics = [
  { field: 'rate', label: 'rate', unit: 'records/s', goal: 1 },
  { field: 'cpuMicros', label: 'CPU time', unit: 'µs/record', isLowerBetter: true, goal: 1 },
  { field: 'peakMib', label: 'peak memory', unit: 'MiB', isLowerBetter: true },
] as const

type Result = Readonly<
  Record<(typeof metrics)[number]['field'] | 'wrongCount' | 'compilerShare', number>
>

/** Measures one warm thread on a backlog in six partitions. CPU time and memory are those of the application's process. */
export async function streams(
  { isQuick }: Parameters<Suite>[0],
  pairCount: number,
  names: readonly string[],
): ReturnType<Suite> {
  const isSelected = (work: string): boolean =>
    names.length === 0 ? !isQuick || work !== 'count' : names.includes(work)
  const lineCount = isQuick ? 10_000 : 300_000
  // Recent timestamps are safe from retention.
  const input = { lineCount, startMs: Date.now() - lineCount }
  const stateDir = await mkdtemp(join(tmpdir(), 'sluice-bench-streams-'))
  registerCleanup(async () => rm(stateDir, { recursive: true, force: true }))
  await using clusters = await startClusterPair(1)
  for (const server of [clusters.ours, clusters.theirs]) await writeInput(server, input)
  let runCount = 0
  const measure = async (
    side: 'ours' | 'theirs',
    work: string,
    topology = work,
  ): Promise<Result> => {
    const server = clusters[side]
    const id = `${topology}-${(runCount += 1)}`
    const outputs = [id, `${id}.warmup`]
    for (const topic of outputs) await createTopic(server, topic, { flush: 'interval' })
    const args = [
      server.bootstrap,
      topology,
      String(lineCount),
      id,
      stateDir,
      String(isQuick ? 1 : warmUpCountMax),
    ]
    const { stdout } = await afterSync(async () =>
      side === 'ours'
        ? run(process.execPath, [program, ...args], { limitSeconds, what: id })
        : javaProgram('Streams', args, limitSeconds),
    )
    const [rate = NaN, cpuMicros = NaN, peakMib = NaN, compilerShare = NaN] = (
      stdout.trim().split('\n').at(-1) ?? ''
    )
      .split(' ')
      .map(Number)
    const wrongCount = await countWrongResults({ server, side }, id, work, input)
    for (const topic of outputs) await deleteTopic(server, topic)
    const figures = `${rate.toFixed(0)} records/s, ${cpuMicros.toFixed(1)} µs, ${peakMib.toFixed(0)} MiB`
    process.stderr.write(`  ${id}, ${side}: ${figures}, ${wrongCount} wrong\n`)
    return { rate, cpuMicros, peakMib, wrongCount, compilerShare }
  }
  const rows: Row[] = []
  for (const { work, theirWork, name } of rounds.filter((round) => isSelected(round.work))) {
    const pairs: Record<'ours' | 'theirs', Result>[] = []
    for (let round = 0; round < pairCount; round++)
      pairs.push(
        round % 2 === 0
          ? { ours: await measure('ours', work), theirs: await measure('theirs', work, theirWork) }
          : { theirs: await measure('theirs', work, theirWork), ours: await measure('ours', work) },
      )
    for (const { field, label, ...metric } of metrics) {
      const values = pairs.map(({ ours, theirs }) => ({ ours: ours[field], theirs: theirs[field] }))
      rows.push(rowOf({ ...metric, name: `streams: ${name}, ${label}` }, values))
    }
    const value = 100 * median(pairs.map(({ theirs }) => theirs.compilerShare))
    rows.push({ name: `streams: ${name}, the JVM's compile time`, unit: '% of CPU time', value })
    const baseline = median(pairs.map(({ theirs }) => theirs.wrongCount))
    rows.push({
      ...wrongResultsRow(
        name,
        pairs.map(({ ours }) => ours),
      ),
      baseline,
    })
  }
  if (!isSelected('async')) return rows
  // Kafka Streams has no asynchronous operator.
  const name = '200 concurrent calls of 20 ms'
  const calls = await measure('ours', 'async')
  return [
    ...rows,
    { name: `streams: ${name}, rate`, unit: 'records/s', value: calls.rate, atLeast: 5000 },
    wrongResultsRow(name, [calls]),
  ]
}

function wrongResultsRow(name: string, results: readonly Result[]): Row {
  const value = Math.max(...results.map(({ wrongCount }) => wrongCount))
  return {
    name: `streams: ${name}, wrong results`,
    unit: 'results',
    value,
    isLowerBetter: true,
    atMost: 0,
  }
}
