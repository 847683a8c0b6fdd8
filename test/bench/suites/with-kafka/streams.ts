/**
 * Compares `sluice/streams` on Sluice with Kafka Streams on Kafka, using the same input and topologies. Both run with
 * exactly-once and their other defaults. Stores are in memory, except in the case `disk`.
 */
import { spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { stopChild } from '../../child.ts'
import { javaArguments, type KafkaServer } from '../../kafka/java.ts'
import { KafkaCluster } from '../../kafka/kafka-cluster.ts'
import { createTopic } from '../../kafka/topics.ts'
import { registerCleanup } from '../../cleanup.ts'
import { startSluiceServer } from '../../cluster-pair.ts'
import { median, type Row, type Suite } from '../../row.ts'
import { afterSync, rowOf } from '../../alternate.ts'
import { countWrongResults, expectedResults, type Input, writeInput } from './streams-data.ts'

const sluiceProgram = new URL('../../load/streams.ts', import.meta.url).pathname
const javaProgram = new URL('../../kafka/Streams.java', import.meta.url).pathname
const limitSeconds = 900
const warmUpCountMin = 2
const warmUpMsMax = 90_000
/** The JVM is warm once its JIT compiler takes less than this share of the CPU time of a run. */
const compilerShareMax = 0.05

interface Topology {
  readonly work: string
  readonly theirWork?: string
  readonly name: string
  /** The target ratio of the rates. Default: 1. */
  readonly goal?: number
  /** True if it runs only when `--case` names it. */
  readonly isOptional?: boolean
}

const topologies: readonly Topology[] = [
  { work: 'window', name: 'rekeyed count in one-minute windows' },
  { work: 'join', name: 'join with a table', goal: 2 },
  { work: 'reorder', name: 'join with its own count, through a reorder buffer' },
  { work: 'disk', name: 'count of many keys, on disk' },
  { work: 'map', name: 'stateless map', isOptional: true },
  { work: 'count', name: 'word count', isOptional: true },
  {
    work: 'count',
    theirWork: 'count-changes',
    name: 'word count, each change written by both',
    isOptional: true,
  },
  { work: 'async', name: '200 concurrent calls of 20 ms', isOptional: true },
]
export const streamsCases = [...new Set(topologies.map(({ work }) => work))]

const metrics = [
  { field: 'rate', label: 'rate', unit: 'records/s' },
  { field: 'cpuMicros', label: 'CPU time', unit: 'µs/record', isLowerBetter: true, goal: 1 },
  { field: 'peakMib', label: 'peak memory', unit: 'MiB', isLowerBetter: true },
] as const

type Figures = Readonly<Record<(typeof metrics)[number]['field'] | 'compilerShare', number>>
type Result = Figures & { readonly wrongCount: number }

interface Setup {
  readonly ours: KafkaServer
  readonly theirs: KafkaServer | undefined
  readonly input: Input
  readonly stateDir: string
  readonly pairCount: number
  readonly isQuick: boolean
}

/** Measures one warm thread on a backlog in six partitions. CPU time and memory are those of the application's process. */
export function streams(options: {
  readonly pairCount: number
  readonly names: readonly string[]
  readonly withKafka: boolean
}): Suite {
  const { pairCount, names, withKafka } = options
  const selected = topologies.filter(({ work, isOptional = false }) =>
    names.length === 0 ? !isOptional : names.includes(work),
  )
  return async ({ isQuick }) => {
    const lineCount = isQuick ? 10_000 : 500_000
    // Recent timestamps are safe from retention.
    const input = { lineCount, startMs: Date.now() - lineCount }
    const stateDir = await mkdtemp(join(tmpdir(), 'sluice-bench-streams-'))
    registerCleanup(async () => rm(stateDir, { recursive: true, force: true }))
    const [ours, theirs] = await Promise.all([
      startSluiceServer(1),
      // The delay would only postpone the start of each run.
      withKafka ? KafkaCluster.start(1, ['group.initial.rebalance.delay.ms=0']) : undefined,
    ])
    try {
      const works = selected.map(({ work }) => work)
      for (const server of [ours, theirs]) if (server) await writeInput(server, input, works)
      const rows: Row[] = []
      for (const topology of selected)
        rows.push(
          ...(await compare(topology, { ours, theirs, input, stateDir, pairCount, isQuick })),
        )
      return rows
    } finally {
      await Promise.all([ours.close(), theirs?.close()])
    }
  }
}

async function compare(topology: Topology, setup: Setup): Promise<readonly Row[]> {
  const { work, theirWork = work } = topology
  const { input, stateDir, isQuick } = setup
  // Kafka Streams has no asynchronous operator. The latency of the calls limits their rate, so they need no warm-up.
  const isAsync = work === 'async'
  const argsOf = ({ bootstrap }: KafkaServer, name: string): readonly string[] => [
    bootstrap,
    name,
    String(input.lineCount),
    stateDir,
  ]
  await using ours = new Application(`sluice-${theirWork}`, setup.ours, [
    process.execPath,
    sluiceProgram,
    ...argsOf(setup.ours, work),
  ])
  await using theirs =
    setup.theirs === undefined || isAsync
      ? undefined
      : new Application(`kafka-${theirWork}`, setup.theirs, [
          ...['java', '-Xmx512M', ...(await javaArguments()), javaProgram],
          ...argsOf(setup.theirs, theirWork),
        ])
  const sides = theirs === undefined ? [ours] : [ours, theirs]
  if (!isQuick && !isAsync) for (const side of sides) await side.warmUp()
  const expected = expectedResults(work, input)
  for (let round = 0; round < (isAsync ? 1 : setup.pairCount); round++)
    for (const side of round % 2 === 0 ? sides : sides.toReversed())
      await side.measure(async (server, output) => countWrongResults(server, output, expected))
  return rowsOf(topology, ours.results, theirs?.results)
}

function rowsOf(
  { work, name, goal = 1 }: Topology,
  ours: readonly Result[],
  theirs: readonly Result[] | undefined,
): readonly Row[] {
  const rows = metrics.map(({ field, label, ...metric }): Row => {
    const row = { ...metric, name: `streams: ${name}, ${label}` }
    if (theirs === undefined) {
      const value = median(ours.map((result) => result[field]))
      const limit = work === 'async' && field === 'rate' && { atLeast: 5000 }
      return { name: row.name, unit: row.unit, value, ...limit }
    }
    const pairs = ours.map((own, at) => ({ ours: own[field], theirs: theirs[at]?.[field] ?? NaN }))
    return rowOf(field === 'rate' ? { ...row, goal } : row, pairs)
  })
  rows.push({
    name: `streams: ${name}, wrong results`,
    unit: 'results',
    value: Math.max(...ours.map(({ wrongCount }) => wrongCount)),
    isLowerBetter: true,
    atMost: 0,
    ...(theirs && { baseline: median(theirs.map(({ wrongCount }) => wrongCount)) }),
  })
  if (theirs === undefined) return rows
  const value = 100 * median(theirs.map(({ compilerShare }) => compilerShare))
  return [
    ...rows,
    { name: `streams: ${name}, the JVM's compile time`, unit: '% of CPU time', value },
  ]
}

/** A process that runs one topology on request, each time under a new application ID, and so is warmed up only once. */
class Application {
  readonly results: Result[] = []
  readonly [Symbol.asyncDispose]: () => Promise<void>
  readonly #name: string
  readonly #server: KafkaServer
  readonly #request: (line: string) => Promise<string | undefined>

  constructor(name: string, server: KafkaServer, [command = '', ...args]: readonly string[]) {
    this.#name = name
    this.#server = server
    const child = spawn(command, args, {
      stdio: ['pipe', 'pipe', 'inherit'],
      timeout: 1000 * limitSeconds,
      killSignal: 'SIGKILL',
    })
    this[Symbol.asyncDispose] = registerCleanup(async () => stopChild(child))
    const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    this.#request = async (line) => {
      child.stdin.write(`${line}\n`)
      const next = await lines.next()
      return next.done === true ? undefined : next.value
    }
  }

  async warmUp(): Promise<void> {
    const limitAtMs = performance.now() + warmUpMsMax
    for (let count = 1; performance.now() < limitAtMs; count++) {
      const { compilerShare } = await this.#run(`${this.#name}-warm-up-${count}`, 'part')
      if (count >= warmUpCountMin && compilerShare < compilerShareMax) return
    }
  }

  async measure(check: (server: KafkaServer, output: string) => Promise<number>): Promise<void> {
    const id = `${this.#name}-${this.results.length + 1}`
    const figures = await afterSync(async () => this.#run(id, 'all'))
    this.results.push({ ...figures, wrongCount: await check(this.#server, id) })
  }

  /** `part` ends a run with its measurement, without waiting for the last records. */
  async #run(id: string, extent: 'part' | 'all'): Promise<Figures> {
    await createTopic(this.#server, id, { flush: 'interval' })
    const line = await this.#request(`${id} ${extent}`)
    if (line === undefined)
      throw new Error(`${id} has failed, or timed out after ${limitSeconds} s`)
    const [rate = NaN, cpuMicros = NaN, peakMib = NaN, compilerShare = 0] = line
      .split(' ')
      .map(Number)
    const figures = `${rate.toFixed(0)} records/s, ${cpuMicros.toFixed(1)} µs, ${peakMib.toFixed(0)} MiB`
    const compiling = compilerShare > 0 ? `, ${(100 * compilerShare).toFixed(0)} % compiling` : ''
    process.stderr.write(`  ${id}: ${figures}${compiling}\n`)
    return { rate, cpuMicros, peakMib, compilerShare }
  }
}
