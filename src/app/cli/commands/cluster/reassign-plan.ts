/** Builds the plans of `sluice reassign`, either from the current assignment or from a file. */
import { readFile } from 'node:fs/promises'
import { buffer } from 'node:stream/consumers'
import { type MetadataResponse } from '../../../../protocol/core/api/metadata.ts'
import {
  planBalanceMoves,
  planDrainMoves,
  planFactorMoves,
  type PlacedReplicas,
} from '../../../../cluster/controller/core/placement/balance.ts'
import { countHosts } from '../../../../cluster/metadata/core/hosts.ts'
import { type NewReassignment } from '../../../../client/admin/reassignment-admin.ts'
import { decodeLeniently, notText } from '../../../../host/system/text-file.ts'
import { type Client } from '../../../sdk/client.ts'
import { areDown, brokersDown } from '../../unavailable-nodes.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'

/** The options that narrow a plan to some topics and brokers. */
export interface PlanOptions {
  /** Comma-separated topic names. */
  readonly topics?: string
  /** Comma-separated broker IDs. */
  readonly brokers?: string
}

/** A partition's target replicas, with its current replicas in `from`. */
export interface PlannedMove extends PlacedReplicas {
  readonly from: readonly number[]
}

/** A broker's replica or leader count before and after the reassignment. */
interface BrokerLoad {
  readonly now: number
  readonly then: number
}

/** The reassignments and their effect on each broker. kafka-reassign-partitions.sh also accepts this JSON. */
export interface Plan {
  readonly version: 1
  readonly partitions: readonly PlannedMove[]
  readonly brokers: readonly {
    readonly id: number
    readonly replicas: BrokerLoad
    readonly leaders: BrokerLoad
  }[]
}

/** Plans a balanced assignment. Reassignments in progress are treated as complete. */
export async function planBalance({ admin }: Client, options: PlanOptions): Promise<Plan> {
  const cluster = await admin.describeCluster({ topics: 'all' })
  const partitions = assignmentsOf(cluster, options.topics)
  const selected = brokersNamed(cluster, options.brokers)
  const brokers =
    selected === undefined
      ? cluster.brokers.filter(({ isFenced, isDraining }) => !isFenced && isDraining !== true)
      : cluster.brokers.filter(({ id }) => selected.includes(id))
  const resting = selected === undefined ? pinnedBrokers(cluster) : []
  const changed = planBalanceMoves({ brokers, resting, partitions })
  if (changed === undefined) throw tooFewBrokersError(partitions, [...brokers, ...resting])
  const next = new Map(changed.map((one) => [nameOf(one), one]))
  const then = partitions.map((one) => next.get(nameOf(one)) ?? one)
  const loadOf = (count: (all: readonly PlacedReplicas[]) => number): BrokerLoad => ({
    now: count(partitions),
    then: count(then),
  })
  return {
    version: 1,
    partitions: partitions.flatMap((one) => {
      const to = next.get(nameOf(one))
      return to === undefined ? [] : [{ ...to, from: one.replicas }]
    }),
    brokers: cluster.brokers.map(({ id }) => ({
      id,
      replicas: loadOf((all) => all.filter(({ replicas }) => replicas.includes(id)).length),
      leaders: loadOf((all) => all.filter(({ replicas }) => replicas[0] === id).length),
    })),
  }
}

/** The reassignments that move all replicas off the brokers in `from`, and nothing else. See `planDrainMoves` for `mayDrop`. */
export function planDrain(
  cluster: MetadataResponse,
  from: readonly number[],
  mayDrop = false,
): readonly PlacedReplicas[] {
  const partitions = assignmentsOf(cluster, undefined)
  const others = cluster.brokers.filter(({ id }) => !from.includes(id))
  const brokers = others.filter(({ isFenced, isDraining }) => !isFenced && isDraining !== true)
  // Replicas on other draining brokers stay where they are: the drain of that broker moves them.
  const resting = others.filter((broker) => !brokers.includes(broker))
  const moves = planDrainMoves({ brokers, resting, partitions }, mayDrop)
  if (moves !== undefined) return moves
  const { message } = tooFewBrokersError(partitions, brokers, brokersDown({ brokers: others }))
  const hint = brokers.length > 0 ? ' To continue with fewer replicas, add --fewer-replicas.' : ''
  throw new CommandError('FAILED', message + hint)
}

/** The reassignments that give each partition of a topic `factor` replicas. */
export function planFactor(
  cluster: MetadataResponse,
  topic: string,
  factor: number,
): readonly PlacedReplicas[] {
  if (!cluster.topics.some(({ name }) => name === topic))
    throw new CommandError('FAILED', `Topic ${topic} does not exist.`)
  const brokers = cluster.brokers.filter(
    ({ isFenced, isDraining }) => !isFenced && isDraining !== true,
  )
  const resting = cluster.brokers.filter((broker) => !brokers.includes(broker))
  const partitions = assignmentsOf(cluster, undefined)
  const moves = planFactorMoves({ brokers, resting, partitions }, topic, factor)
  if (moves !== undefined) return moves
  const down = brokersDown(cluster)
  const advice = down.length > 0 ? `${areDown(down)}: restart the stopped brokers, or add` : 'Add'
  throw new CommandError(
    'FAILED',
    `${factor} replicas of ${topic} need ${factor} hosts, but only ${countHosts(brokers)} can take replicas. ${advice} a broker.`,
  )
}

/** Brokers that are down but not draining keep their replicas. */
function pinnedBrokers({ brokers }: MetadataResponse): MetadataResponse['brokers'] {
  return brokers.filter(({ isFenced, isDraining }) => isFenced && isDraining !== true)
}

function tooFewBrokersError(
  partitions: readonly PlacedReplicas[],
  brokers: MetadataResponse['brokers'],
  down: readonly number[] = [],
): CommandError {
  const most = partitions.reduce((left, right) =>
    left.replicas.length >= right.replicas.length ? left : right,
  )
  const count = most.replicas.length
  const machineCount = countHosts(brokers)
  const unit = machineCount < brokers.length ? 'host' : 'broker'
  const need = `${nameOf(most)} has ${count} replicas, which need ${count} ${unit}s`
  const advice = down.length > 0 ? `. ${areDown(down)}: restart the stopped brokers, or` : ':'
  return new CommandError(
    'FAILED',
    `${need}, but only ${machineCount} can host replicas${advice} add a ${unit}.`,
  )
}

function nameOf({ topic, partition }: PlacedReplicas): string {
  return `${topic}-${partition}`
}

/** Reads a plan from a file, or from stdin for `-`. The format is that of kafka-reassign-partitions.sh. */
export async function readPlan(
  path: string,
  note: (text: string) => void,
): Promise<readonly NewReassignment[]> {
  const where = path === '-' ? 'stdin' : path
  const bytes = await (path === '-' ? buffer(process.stdin) : readFile(path)).catch(
    (cause: unknown) => {
      throw new CommandError('FAILED', `Cannot read ${where}: ${describeFailure(cause).message}`)
    },
  )
  // Topic names are ASCII, so a comment in another encoding is harmless.
  const text = decodeLeniently(bytes)
  if (text.includes('\0')) throw new CommandError('USAGE', `${where} ${notText}.`)
  const entries = entriesIn(text, where)
  const moves = entries.map((entry, index) => moveOf(entry, index, where))
  // @warning input: The `log_dirs` of a reassignment plan have no effect.
  if (entries.some(hasLogDirs))
    note("The plan's log_dirs are ignored: brokers choose the log directory.")
  return moves
}

function invalidPlanError(where: string, why: string): CommandError {
  const form = '{"partitions": [{"topic": "orders", "partition": 0, "replicas": [1, 2, 3]}]}'
  return new CommandError('USAGE', `${where} is not a valid plan. Expected ${form}. ${why}.`)
}

function entriesIn(text: string, where: string): readonly unknown[] {
  if (text.trim() === '') throw invalidPlanError(where, 'It is empty')
  let plan: unknown
  try {
    plan = JSON.parse(text)
  } catch (cause) {
    // The parser's message may quote the input, which could be a secrets file named by mistake. Report only the
    // position.
    const [position] = /position \d+( \(line \d+ column \d+\))?$/.exec(String(cause)) ?? []
    throw invalidPlanError(
      where,
      `It is not JSON: ${position === undefined ? 'it has a stray token or ends early' : `see ${position}`}`,
    )
  }
  if (isObject(plan) && Array.isArray(plan['partitions'])) return plan['partitions']
  throw invalidPlanError(where, 'It has no "partitions" array')
}

function moveOf(entry: unknown, index: number, where: string): NewReassignment {
  const name = `Entry ${index + 1} of "partitions"`
  if (!isObject(entry)) throw invalidPlanError(where, `${name} is not an object`)
  const wrong = (field: string, expected: string): CommandError =>
    invalidPlanError(
      where,
      entry[field] === undefined
        ? `${name} has no "${field}"`
        : `${name} has "${field}": ${JSON.stringify(entry[field])}, which is not a ${expected}`,
    )
  const { topic, partition, replicas } = entry
  if (typeof topic !== 'string') throw wrong('topic', 'string')
  if (!isIndex(partition)) throw wrong('partition', 'non-negative integer')
  if (!Array.isArray(replicas) || !replicas.every(isIndex))
    throw wrong('replicas', 'list of broker IDs')
  return { topic, partition, replicas }
}

/** Whether an entry requests specific log directories. Kafka's tool writes `any` for no preference. */
function hasLogDirs(entry: unknown): boolean {
  const paths: unknown = isObject(entry) ? entry['log_dirs'] : undefined
  return Array.isArray(paths) && paths.some((path) => path !== 'any')
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

function isIndex(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < 2 ** 31
}

/**
 * The assignment of the given topics, or of all topics. A partition that is being reassigned has its target replicas.
 */
function assignmentsOf(
  cluster: MetadataResponse,
  topics: string | undefined,
): readonly PlacedReplicas[] {
  const selected = topics === undefined ? undefined : splitList(topics)
  const missing = selected?.find((name) => !cluster.topics.some((topic) => topic.name === name))
  if (missing !== undefined) throw new CommandError('FAILED', `Topic ${missing} does not exist.`)
  return cluster.topics
    .filter(({ name }) => selected?.includes(name) ?? true)
    .flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partition, replicas, removingReplicas = [] }) => ({
        topic,
        partition,
        replicas: replicas.filter((id) => !removingReplicas.includes(id)),
      })),
    )
}

function brokersNamed(
  { brokers }: MetadataResponse,
  words: string | undefined,
): readonly number[] | undefined {
  if (words === undefined) return undefined
  const ids = splitList(words).map((word) => parseInteger(word, { what: '--brokers' }))
  const missing = ids.find((id) => !brokers.some((broker) => broker.id === id))
  if (missing === undefined) return ids
  const known = brokers.map(({ id }) => id).join(', ')
  throw new CommandError(
    'FAILED',
    `Broker ${missing} does not exist. Registered brokers: ${known}.`,
  )
}

function splitList(list: string): readonly string[] {
  return list
    .split(',')
    .map((word) => word.trim())
    .filter((word) => word !== '')
}
