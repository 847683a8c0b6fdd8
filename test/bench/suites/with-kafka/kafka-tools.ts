/** Compares broker with broker: the same Kafka clients drive Sluice and a baseline in turns, after both are warm. */
import { present } from '../../../../src/base/assert.ts'
import { type Release } from '../../../rolling/releases.ts'
import { type Metric, rowOf } from '../../alternate.ts'
import { startReleasedServer } from '../../cases/released-side.ts'
import { type ClusterPair, startClusterPair } from '../../cluster-pair.ts'
import { type Row, type Suite } from '../../row.ts'
import { JavaTools } from '../../same-client/clients.ts'
import {
  measure,
  type Sample,
  untilFilesRemoved,
  type Workload,
  workloads,
} from '../../same-client/workloads.ts'
import { CompilerMeter, warmUpJvm } from '../../kafka/warm-up.ts'

export interface KafkaToolsOptions {
  /** The baseline. Default: Apache Kafka. */
  readonly release: Release | undefined
  /** The names of the workloads to run, or none for all. */
  readonly names: readonly string[]
  readonly roundCount: number
  /** Replaces the size of the measured workloads' records. */
  readonly recordBytes: number | undefined
  /** The limit on the warm-up. */
  readonly minutes: number
}

/**
 * Kafka's CPU time falls for about ten rounds. More follow while its JIT compiler is busy.
 */
const warmUpRoundCount = 12
/** The default delay of 3 s is longer than a consumer's pass, and a broker's idle work during it would count. */
const settings = ['group.initial.rebalance.delay.ms=0']

export function kafkaTools(options: KafkaToolsOptions): Suite {
  const { release, names, roundCount, recordBytes, minutes } = options
  return async ({ isQuick }) => {
    const selected = workloads
      .filter(({ name }) => names.length === 0 || names.includes(name))
      .map((each) => resized(each, recordBytes ?? each.recordBytes))
      .map((each) => (isQuick ? scaled(each, 0.1) : each))
    await using pair = await startClusterPair(
      3,
      release && startReleasedServer.bind(undefined, release),
      settings,
    )
    await using tools = await JavaTools.start()
    if (!isQuick) await warmUp(pair, tools, minutes)
    const rows: Row[] = []
    for (const workload of selected) {
      const rounds: Round[] = []
      const compiler = new CompilerMeter(pair.theirs)
      const count = workload.isLong === true ? Math.ceil(roundCount / 2) : roundCount
      for (let round = 0; round < count; round++) {
        const samples: Partial<Record<keyof Round, Sample>> = {}
        for (const side of round % 2 === 0 ? sides : sides.toReversed()) {
          await untilFilesRemoved()
          samples[side] = await measure(pair[side], workload, tools).catch((cause: unknown) => {
            const cluster = side === 'ours' ? 'Sluice' : 'the baseline'
            throw new Error(`${workload.name} failed on ${cluster}`, { cause })
          })
        }
        process.stderr.write(`  ${workload.name}: ${JSON.stringify(samples, oneDecimal)}\n`)
        rounds.push({
          ours: present(samples.ours, 'a sample'),
          theirs: present(samples.theirs, 'a sample'),
        })
      }
      rows.push(...rowsOf(workload, rounds), ...compiler.rows(workload.title))
    }
    return rows
  }
}

const sides = ['ours', 'theirs'] as const
type Round = Readonly<Record<(typeof sides)[number], Sample>>

function scaled(workload: Workload, share: number): Workload {
  return { ...workload, recordCount: Math.ceil(workload.recordCount * share) }
}

/** A run at full speed with larger records writes the same number of bytes. */
function resized(workload: Workload, recordBytes: number): Workload {
  const isFullSpeed = workload.recordsPerSecond === undefined
  const share = isFullSpeed ? Math.min(1, workload.recordBytes / recordBytes) : 1
  return { ...scaled(workload, share), recordBytes }
}

/**
 * Repeats shorter runs of the Java workloads on both clusters in turns, and prints how their CPU time falls. It does not
 * depend on the selected workloads, because one alone would leave Kafka's code cold.
 */
async function warmUp(pair: ClusterPair, tools: JavaTools, minutes: number): Promise<void> {
  const warming = workloads.filter(({ warmsUp }) => warmsUp === true)
  await warmUpJvm(
    pair.theirs,
    warmUpRoundCount,
    async (round) => {
      for (const side of sides) {
        // The geometric mean gives each workload the same weight.
        let cost = 1
        for (const workload of warming)
          cost *= (await measure(pair[side], scaled(workload, 0.4), tools)).cpuSecondsPerGB
        cost **= 1 / warming.length
        process.stderr.write(`  warm-up ${round}, ${side}: ${cost.toFixed(1)} CPU s/GB\n`)
      }
    },
    minutes,
  )
}

/** The target for the baseline's CPU time divided by Sluice's. */
function cpuGoalOf({ recordsPerSecond, isConsume }: Workload): number {
  return isConsume === true || recordsPerSecond !== undefined ? 1.5 : 2
}

function rateGoalOf({ producerCount, isConsume }: Workload): number {
  if (isConsume === true) return 1.2
  return producerCount === 1 ? 1.5 : 1.3
}

function rowsOf(workload: Workload, rounds: readonly Round[]): readonly Row[] {
  const { title, recordsPerSecond } = workload
  const row = (field: keyof Sample, metric: Metric): readonly Row[] => {
    const pairs = rounds.map(({ ours, theirs }) => ({
      ours: ours[field] ?? NaN,
      theirs: theirs[field] ?? NaN,
    }))
    const named = { ...metric, name: `${title}: ${metric.name}` }
    return pairs.some(({ ours }) => Number.isNaN(ours)) ? [] : [rowOf(named, pairs)]
  }
  const cost = { isLowerBetter: true, goal: 1 }
  const isFullSpeed = recordsPerSecond === undefined
  return [
    ...(isFullSpeed
      ? row('recordsPerSecond', { name: 'rate', unit: 'records/s', goal: rateGoalOf(workload) })
      : []),
    ...row('p50Ms', { name: 'p50', unit: 'ms', ...cost }),
    ...row('p99Ms', { name: 'p99', unit: 'ms', ...cost }),
    ...row('cpuSecondsPerGB', {
      name: 'broker CPU',
      unit: 's/GB',
      ...cost,
      goal: cpuGoalOf(workload),
    }),
    ...(workload.isLong === true
      ? row('writeFactor', { name: 'disk writes', unit: 'bytes/byte', isLowerBetter: true })
      : []),
    ...(isFullSpeed
      ? []
      : row('residentMiB', { name: 'memory', unit: 'MiB', isLowerBetter: true })),
  ]
}

function oneDecimal(_: string, value: unknown): unknown {
  return typeof value === 'number' ? Number(value.toFixed(1)) : value
}
