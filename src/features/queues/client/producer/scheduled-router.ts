/**
 * Routes a producer's scheduled records. Such a record waits for its target topic's metadata and is assigned a
 * partition like any other. It is then appended to `__scheduled` instead, with a header that holds its destination and
 * due time. Batching, retries, `flush` and transactions therefore need no special cases.
 */
import { offset as offsetOf, partitionIndex } from '../../../../base/id.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import {
  scheduleIdOf,
  deduplicationProblem,
  epochMsMin,
  shownNumber,
} from '../../core/api/scheduled.ts'
import {
  encodeScheduleHeader,
  type Due,
  type Deduplication,
} from '../../../../protocol/core/record/schedule-header.ts'
import { utf8 } from '../../../../base/bytes.ts'
import { type TopicQueues } from '../../../../client/core/accumulator.ts'
import { partitionOfKey } from '../../../../client/core/murmur2.ts'
import { aliasTargetOf } from '../../core/schedule/aliases.ts'
import { partitionOfName } from '../../core/schedule/scheduled-partition.ts'
import { recordBytesMax } from '../../../../protocol/core/record/batch-writer.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import { type Delivery, isAwaited, withJobId } from '../../../../client/producer/deliveries.ts'
import { SluiceError } from '../../../../client/errors.ts'
import { type FullProducerOptions, type ProducerRecord } from '../../../../client/records.ts'
import { type ProducerTopic } from '../../../../client/producer/waiting-calls.ts'
import { SendOutcomes } from './send-outcomes.ts'
import { queueOf } from '../../../../cluster/ownership/core/names.ts'
import {
  type RoutedRecord,
  type SchedulerDeps,
  type Scheduler,
} from '../../../../client/producer/scheduler.ts'
import { KeySequencer } from './key-sequencer.ts'

/** The field of a record in which `client.jobs` passes the scope of its ID. It is no part of the public API. */
export const jobScope = Symbol('job scope')
export type JobRecord<K, V> = ProducerRecord<K, V> & {
  readonly [jobScope]?: Deduplication['scope']
}

/** The fields of a unique job. The shortest window makes the broker report whether it was a duplicate. */
export function uniqueFields(id: string): Omit<JobRecord<never, never>, 'key' | 'value'> {
  return { deduplicationId: id, deduplicationWindowMs: 1, [jobScope]: 'unique' }
}

/** After a failed lookup of `__scheduled`, scheduled records fail for this long without another lookup. */
const failureMs = 1000

/** The due time of a record that has `deliverAtMs`, `delayMs` or a `deduplicationId`. Throws `INVALID_ARGUMENT`. */
export function dueOf(record: JobRecord<unknown, unknown>): Due {
  const { deduplicationId: id, deduplicationWindowMs: windowMs, debounceMsMax } = record
  const { ifPending = 'keep' } = record
  const due = dueTimeOf(record)
  if (id === undefined) return due
  const deduplication = { id, ifPending, windowMs, debounceMsMax, scope: record[jobScope] }
  const problem = deduplicationProblem(deduplication) ?? missingWindowProblem(record)
  if (problem !== undefined) throw new SluiceError('INVALID_ARGUMENT', problem)
  return { ...due, deduplication }
}

/** Without a window, an ID applies only while its record is pending. */
function missingWindowProblem(record: JobRecord<unknown, unknown>): string | undefined {
  if (record[jobScope] === 'alias') return undefined
  const { deduplicationWindowMs, ifPending, delayMs, deliverAtMs } = record
  if ((deduplicationWindowMs ?? deliverAtMs ?? delayMs) !== undefined) return undefined
  return ifPending === 'replace'
    ? "ifPending: 'replace' needs delayMs or deliverAtMs"
    : 'deduplicationId needs a window or a delay: add deduplicationWindowMs, the time in which duplicates can arrive, or add delayMs or deliverAtMs'
}

function dueTimeOf(record: ProducerRecord<unknown, unknown>): Due {
  const { deliverAtMs, delayMs } = record
  if (deliverAtMs !== undefined && delayMs !== undefined)
    throw new SluiceError('INVALID_ARGUMENT', 'a record can have deliverAtMs or delayMs, not both')
  const keepsTimestamp = record.timestampMs !== undefined
  const given: unknown =
    deliverAtMs === undefined && delayMs === undefined ? 0 : (deliverAtMs ?? delayMs) // untyped callers may pass anything
  const ms = typeof given === 'number' ? Math.ceil(given) : NaN
  const shown = shownNumber(given)
  if (deliverAtMs === undefined) {
    // A computed delay, such as `end - Date.now()`, may be slightly negative.
    if (Number.isSafeInteger(ms)) return { kind: 'delay', ms: Math.max(0, ms), keepsTimestamp }
    throw new SluiceError(
      'INVALID_ARGUMENT',
      `delayMs must be a number of milliseconds, not ${shown}`,
    )
  }
  if (Number.isSafeInteger(ms) && ms >= epochMsMin) return { kind: 'at', ms, keepsTimestamp }
  const message = `deliverAtMs must be a time in milliseconds since 1970, such as date.getTime(), not ${shown}: for a relative delay, use delayMs`
  throw new SluiceError('INVALID_ARGUMENT', message)
}

/** The alias of a scheduled job goes to that job's partition of `__scheduled`. */
function partitionOfAliased(
  { scope }: Deduplication,
  value: Uint8Array | undefined,
): number | undefined {
  return scope === 'alias' ? aliasTargetOf(value)?.scheduledPartition : undefined
}

export function newScheduler(cluster: ClusterView, deps: SchedulerDeps): Scheduler {
  const { options, lifecycle, buffer, wake, progressed } = deps
  const outcomes = new SendOutcomes(cluster, lifecycle, progressed)
  const router = new ScheduledRouter(cluster, deps, outcomes)
  const sequencer = new KeySequencer({
    cluster,
    options,
    wake,
    lifecycle,
    isReady: () => router.isReady(),
    append: (record) => {
      const to = record.input.due === undefined ? record : router.route(record, record.input.due)
      return to !== undefined && buffer(to)
    },
  })
  return { dueOf, sequencer, outcomes }
}

class ScheduledRouter {
  readonly #cluster: ClusterView
  readonly #topicOf: SchedulerDeps['topicOf']
  readonly #options: FullProducerOptions
  readonly #outcomes: SendOutcomes
  #scheduledTopic: ProducerTopic | undefined
  /** Round-robin counter that spreads keyless records over the partitions of their target topic. */
  #roundRobin: number | undefined

  constructor(cluster: ClusterView, { topicOf, options }: SchedulerDeps, outcomes: SendOutcomes) {
    this.#outcomes = outcomes
    this.#cluster = cluster
    this.#topicOf = topicOf
    this.#options = options
  }

  /**
   * Returns the record to append to `__scheduled`, or undefined while that topic is being looked up. Throws
   * `SluiceError`.
   */
  route(record: RoutedRecord, due: Due): RoutedRecord | undefined {
    const scheduled = this.#queues()
    if (scheduled === undefined) return undefined
    if (due.kind === 'at') this.#cluster.ports.clock.virtual?.observeDueTime(due.ms)
    const { name: topic, partitionCount } = record.topic
    const { key, value, headers: recordHeaders, timestampMs } = record.input
    const partition = record.partition ?? this.#nextRoundRobin() % partitionCount
    const metadataOffset = this.#cluster.cache.offsetOf(topic)
    const headers = [
      encodeScheduleHeader({ ...due, topic, partition, metadataOffset }),
      ...recordHeaders,
    ]
    // All records for one target partition go to the same partition of `__scheduled`, so they are delivered in order of
    // due time. Records with one deduplication ID must meet in one partition instead, whatever their targets.
    const scheduledPartitionCount = scheduled.partitionCount
    return {
      topic: scheduled,
      partition:
        due.deduplication === undefined
          ? (partitionOfKey(utf8(topic), scheduledPartitionCount) + partition) %
            scheduledPartitionCount
          : (partitionOfAliased(due.deduplication, value) ??
            partitionOfName(
              due.deduplication.scope === undefined ? topic : queueOf(topic),
              due.deduplication.id,
              scheduledPartitionCount,
            )),
      input: { key, value, headers, timestampMs, bytesMax: recordBytesMax(key, value, headers) },
      delivery: isAwaited(record.delivery)
        ? this.#withScheduleId(record.delivery, { topic, partition }, due)
        : record.delivery,
    }
  }

  /** Returns false while `__scheduled` is being looked up. Throws `SluiceError`. */
  isReady(): boolean {
    return this.#queues() !== undefined
  }

  #queues(): TopicQueues<Delivery> | undefined {
    const { acks } = this.#options
    if (acks !== 'all') {
      const message = `a scheduled record needs a producer with acks: 'all', not ${acks}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    if (this.#scheduledTopic?.queues !== undefined) return this.#scheduledTopic.queues
    const failure = this.#scheduledTopic?.failure
    if (failure !== undefined && this.#cluster.ports.clock.nowMs() - failure.atMs < failureMs)
      throw failure.error
    this.#scheduledTopic = this.#topicOf(scheduledTopic)
    return this.#scheduledTopic.queues
  }

  #nextRoundRobin(): number {
    this.#roundRobin =
      (this.#roundRobin ?? Math.floor(this.#cluster.ports.entropy.random() * 1e6)) + 1
    return this.#roundRobin
  }

  #withScheduleId(
    delivery: Delivery,
    target: { readonly topic: string; readonly partition: number },
    { deduplication }: Due,
  ): Delivery {
    const { resolve, reject } = delivery
    const { transactionalId, deliveryTimeoutMs } = this.#options
    const partition = partitionIndex(target.partition)
    // The record of a transaction is deduplicated only after the commit.
    const deadlineAtMs =
      deduplication?.windowMs === undefined || transactionalId !== undefined
        ? undefined
        : this.#cluster.ports.clock.nowMs() + deliveryTimeoutMs
    return {
      resolve: ({ partition: scheduledPartition, offset }) => {
        if (deadlineAtMs === undefined) {
          const scheduleId = scheduleIdOf(scheduledPartition, offset)
          resolve(withJobId({ partition, offset: -1, scheduleId }, ''))
          return
        }
        delivery.stored?.()
        const stored = { scheduledPartition, id: offsetOf(offset), deadlineAtMs, delivery }
        this.#outcomes.add({ topic: target.topic, partition, ...stored })
      },
      reject: (error) => {
        // The target topic may have been recreated with a different partition count.
        this.#cluster.refreshSoon()
        reject(error)
      },
    }
  }
}
