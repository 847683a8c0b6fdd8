/**
 * Implements `admin.scheduled`: lists, cancels and expedites scheduled records. Each partition of `__scheduled` holds
 * its own records, so listings query all partitions.
 */
import { present } from '../../../../base/assert.ts'
import { offset, type Offset } from '../../../../base/id.ts'
import { type Apis, operationOf } from '../../../../protocol/core/api/apis.ts'
import { outcomeOf, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type JobRange } from '../../core/api/jobs.ts'
import {
  nameProblem,
  scheduledCountMax,
  scheduleIdOf,
  type ChangeScheduledRequest,
  type ListScheduledRequest,
  type ScheduledEntry,
  type ScheduledOutcome,
  type ScheduledTopicCounts,
} from '../../core/api/scheduled.ts'
import { aliasNameOf } from '../../core/schedule/alias-names.ts'
import { partitionOfName } from '../../core/schedule/scheduled-partition.ts'
import { throwItemError } from '../../../../client/cluster/lost-response.ts'
import { existingTopic } from '../../../../client/cluster/request-any-broker.ts'
import { requestLeaders, retryUntilDone } from '../../../../client/cluster/request-leaders.ts'
import { type ClusterView } from '../../../../client/cluster/cluster-view.ts'
import {
  errorOfRejection,
  SluiceError,
  sluiceErrorOf,
  isCancelledOrClosed,
} from '../../../../client/errors.ts'
import { checkFields, checkSelector } from '../../../../client/option-checks.ts'
import { type CallOptions } from '../../../../client/records.ts'
import { nameOf, type NamedTopic } from '../../../../client/topic-handle.ts'
import { awaitTopic } from '../../../../client/cluster/topic-lookup.ts'
import { deadlineOf, remainingMs, type Deadline } from '../../../../client/cluster/deadline.ts'
import { scheduledBacklog } from '../../core/schedule/backlog.ts'
import { type ScheduledBacklog } from '../../../../client/client-hooks.ts'

/** Counts of the scheduled records for one topic. */
export interface ScheduledCounts {
  /** Name of the target topic. */
  readonly topic: string
  /** Records awaiting delivery, excluding those of open transactions. */
  readonly waitingCount: number
  /** Records that could not be delivered. See `admin.deadLetters`. */
  readonly deadCount: number
}

/** A scheduled record awaiting delivery. */
export interface ScheduledRecord {
  /** The ID that `send` returned, such as `2-1517`. */
  readonly scheduleId: string
  /** Name of the target topic. */
  readonly topic: string
  /** Index of the target partition. */
  readonly partition: number
  /** When it is due, in ms since the Unix epoch. */
  readonly deliverAtMs: number
  /** The principal that sent it. */
  readonly principal: string
  /** The serialized key, truncated to 1024 bytes. Undefined if it is null. */
  readonly key: Uint8Array | undefined
  /** The serialized value, truncated to 1024 bytes. Undefined if it is null. */
  readonly value: Uint8Array | undefined
  /** Size of the untruncated value, in bytes. */
  readonly valueBytes: number
  /** The `deduplicationId` with which it was sent, if any. */
  readonly deduplicationId?: string
}

/** Options of a call that changes a scheduled record. */
export interface ChangeOptions extends CallOptions {
  /** Changes the record only if it targets this topic, which guards against mistyped IDs. */
  readonly topic?: NamedTopic
}

/** Selects the pending record that was sent with a `deduplicationId`. */
export interface DeduplicatedRecord {
  /** Name or handle of the target topic. */
  readonly topic: NamedTopic
  /** The ID with which the record was sent. */
  readonly deduplicationId: string
}

type ScheduledApi =
  | 'change-flows'
  | 'describe-flows'
  | 'list-scheduled'
  | 'describe-scheduled'
  | 'change-scheduled'
  | 'list-schedules'
  | 'change-schedule'

/** Records by their `scheduleId`, or one record by its deduplication ID. */
type ScheduledSelection =
  | readonly string[]
  | { readonly topic: string; readonly deduplicationId: string }

/** The records of a selection that one partition of `__scheduled` holds. */
interface PartitionSelection {
  readonly ids: Offset[]
  readonly topic?: string
  readonly deduplicationId?: string
}

const attemptMs = 5000
const listedCountDefault = 100

/** A group's description must not wait long for a partition of `__scheduled` that has no leader. */
const timeoutMsMax = 3000

/**
 * Manages scheduled records. Available as `client.admin.scheduled`. Every call accepts `signal` and `timeoutMs`, and
 * rejects with `SluiceError`.
 *
 * @example
 * const { scheduleId } = await producer.send(reminders, { value, delayMs: 3_600_000 })
 * await client.admin.scheduled.cancel(scheduleId)
 */
export class ScheduledAdmin {
  readonly #client: ScheduledClient

  constructor(client: ScheduledClient) {
    this.#client = client
  }

  /** Returns the counts of pending and dead-lettered scheduled records per topic, sorted by name. */
  async counts(options: CallOptions = {}): Promise<readonly ScheduledCounts[]> {
    const lists = await this.#client.listAll({ isDead: false, countMax: 0 }, options)
    const sums = new Map<string, ScheduledTopicCounts>()
    for (const { topic, waitingCount, deadCount } of lists.flatMap(({ topics }) => topics)) {
      const sum = sums.get(topic) ?? { waitingCount: 0, deadCount: 0 }
      sums.set(topic, {
        topic,
        waitingCount: sum.waitingCount + waitingCount,
        deadCount: sum.deadCount + deadCount,
      })
    }
    return [...sums.values()].sort((left, right) => (left.topic < right.topic ? -1 : 1))
  }

  /** Lists the next `countMax` records due for a topic (default 100, maximum 1000). Requires read permission on it. */
  async list(
    namedTopic: NamedTopic,
    options: CallOptions & { readonly countMax?: number } = {},
  ): Promise<readonly ScheduledRecord[]> {
    checkSelector('scheduled.list', options, ['countMax'])
    const topic = nameOf(namedTopic)
    const { countMax = listedCountDefault } = options
    if (!Number.isInteger(countMax) || countMax < 0 || countMax > scheduledCountMax) {
      const message = `countMax must be an integer from 0 to ${scheduledCountMax}, not ${countMax}`
      throw new SluiceError('INVALID_ARGUMENT', message)
    }
    const lists = await this.#client.listAll({ topic, isDead: false, countMax }, options)
    const records = lists.flatMap(({ entries }, scheduledPartition) =>
      entries.map(({ id, atMs, partition, principal, key, value, valueBytes, deduplicationId }) => {
        const scheduleId = scheduleIdOf(scheduledPartition, id)
        return {
          scheduleId,
          topic,
          partition,
          deliverAtMs: atMs,
          principal,
          key,
          value,
          valueBytes,
          ...(deduplicationId !== undefined && { deduplicationId }),
        }
      }),
    )
    return records.sort((left, right) => left.deliverAtMs - right.deliverAtMs).slice(0, countMax)
  }

  /**
   * Cancels a pending or dead-lettered scheduled record. Resolves with true if it will never be delivered, and false if
   * it was already delivered or cancelled. The caller must be its sender or have delete permission on its topic.
   * Select it by its `scheduleId`, or by `{ topic, deduplicationId }` while it is pending.
   *
   * @throws SluiceError `UNKNOWN_OUTCOME` if the record is gone and an attempt whose response was lost may have
   * cancelled it, or if a dead-lettered record may have been delivered (it is then kept).
   */
  async cancel(
    scheduleId: string | DeduplicatedRecord,
    options: ChangeOptions = {},
  ): Promise<boolean> {
    checkSelector('scheduled.cancel', options, ['topic'])
    const { doneCount, isCertain } = await this.#client.change(
      { action: 'cancel', skipsInDoubt: true },
      selectionOf(scheduleId, options),
      options,
    )
    if (doneCount > 0 || isCertain) return doneCount > 0
    const id = typeof scheduleId === 'string' ? scheduleId : scheduleId.deduplicationId
    const message = `the record ${id} is no longer scheduled, and a response was lost: either this call cancelled it, or it was delivered`
    throw new SluiceError('UNKNOWN_OUTCOME', message, { isRetriable: false })
  }

  /**
   * Makes a record due immediately, with the caller's permissions. Resolves with false if it is no longer pending, or
   * is dead-lettered and may have been delivered.
   */
  async deliverNow(
    scheduleId: string | DeduplicatedRecord,
    options: ChangeOptions = {},
  ): Promise<boolean> {
    checkSelector('scheduled.deliverNow', options, ['topic'])
    const { doneCount } = await this.#client.change(
      { action: 'retry', skipsInDoubt: true },
      selectionOf(scheduleId, options),
      options,
    )
    return doneCount > 0
  }
}

/** The requests behind `admin.scheduled`, `admin.schedules` and `admin.deadLetters`. */
export class ScheduledClient {
  readonly #cluster: ClusterView
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, timeoutMs: number) {
    this.#cluster = cluster
    this.#timeoutMs = timeoutMs
  }

  /** Returns one response per partition of `__scheduled`, or none if no record was ever scheduled in this cluster. */
  async listAll(
    request: Omit<ListScheduledRequest, 'partition'>,
    options: CallOptions,
  ): Promise<readonly Apis['list-scheduled']['response'][]> {
    const deadline = this.deadline(options)
    const lists = Array.from(
      { length: await this.partitionCount(options) },
      async (_, scheduledPartition) =>
        this.request('list-scheduled', { scheduledPartition, request, deadline }),
    )
    return (await Promise.all(lists)).map(({ response }) => response)
  }

  /** Returns what has become of one record of a topic. */
  async describe(
    topic: string,
    scheduleId: string,
    options: CallOptions,
    isWhole = false,
  ): Promise<ScheduledOutcome> {
    const { scheduledPartition, id } = parseScheduleId(scheduleId)
    if (scheduledPartition >= (await this.partitionCount(options))) return { state: 'unknown' }
    const request = { topic, ids: [id], waitMsMax: 0, ...(isWhole && { isWhole }) }
    const call = { scheduledPartition, request, deadline: this.deadline(options) }
    const { response } = await this.request('describe-scheduled', call)
    return present(response.outcomes[0], 'the outcome of a scheduled record')
  }

  /** Like `describe`, for the record that has a deduplication ID. */
  async describeNamed(
    topic: string,
    deduplicationId: string,
    options: CallOptions,
  ): Promise<ScheduledOutcome | undefined> {
    const count = await this.partitionCount(options)
    if (count === 0) return undefined
    const scheduledPartition = partitionOfName(topic, deduplicationId, count)
    const request = { topic, ids: [], deduplicationId, waitMsMax: 0 }
    const call = { scheduledPartition, request, deadline: this.deadline(options) }
    return (await this.request('describe-scheduled', call)).response.outcomes[0]
  }

  /** Returns the `scheduleId` that leads to the job with this `uniqueId`, or with this ID from an outbox. */
  async findJob(
    queue: string,
    job: string | { readonly uniqueId: string },
    options: CallOptions,
  ): Promise<string | undefined> {
    const count = await this.partitionCount(options)
    const deduplicationId = typeof job === 'string' ? aliasNameOf(job) : job.uniqueId
    const request = { topic: queue, ids: [], deduplicationId, waitMsMax: 0 }
    const deadline = this.deadline(options)
    // The alias of a scheduled job is in that job's partition, which may be any.
    for (let step = 0; step < (typeof job === 'string' ? count : Math.min(1, count)); step++) {
      const scheduledPartition = (partitionOfName(queue, deduplicationId, count) + step) % count
      const call = { scheduledPartition, request, deadline }
      const [found] = (await this.request('describe-scheduled', call)).response.outcomes
      if (found?.originalId !== undefined) return scheduleIdOf(scheduledPartition, found.originalId)
    }
    return undefined
  }

  /**
   * Frees the deduplication IDs of discarded jobs. Any partition may have some. A failure is a warning, because it must
   * not keep a caller from discarding jobs, most of which have no such ID.
   */
  async releaseWindows(
    target: { readonly topic: string; readonly soleGroupId?: string },
    ranges: readonly JobRange[],
    options: CallOptions,
  ): Promise<void> {
    const releaseIn = async (_: unknown, scheduledPartition: number): Promise<void> => {
      for (let from = 0; from < ranges.length;) {
        const releases = ranges.slice(from, from + scheduledCountMax)
        const request = { action: 'cancel', ids: [], ...target, releases } as const
        const call = { scheduledPartition, request, deadline: this.deadline(options) }
        const { changes } = (await this.request('change-scheduled', call)).response
        throwItemError(changes.find(({ error }) => error !== undefined)?.error)
        if (changes.length < scheduledCountMax) from += releases.length
      }
    }
    try {
      const length = await this.partitionCount(options)
      for (const outcome of await Promise.allSettled(Array.from({ length }, releaseIn)))
        if (outcome.status === 'rejected') throw outcome.reason
    } catch (cause) {
      if (!(cause instanceof SluiceError) || isCancelledOrClosed(cause)) throw cause
      // @warning requested: The deduplication IDs of purged jobs stay taken for the window that their senders chose.
      this.#cluster.ignored.warnAmbiguous(
        `If the discarded jobs of ${target.topic} have deduplication IDs, those stay taken until their windows end: ${cause.message}`,
      )
    }
  }

  /** The partition count of `__scheduled`. The lookup does not create the topic. */
  async partitionCount(options: CallOptions): Promise<number> {
    const known = this.#cluster.cache.topic(scheduledTopic)?.partitions.length ?? 0
    if (known > 0) return known
    const topic = await existingTopic(this.#cluster, scheduledTopic, this.deadline(options))
    return topic?.partitions.length ?? 0
  }

  /** Pages through a topic's pending or dead-lettered records in one partition of `__scheduled`, earliest first. */
  async *pages(
    selector: { readonly topic: string; readonly isDead: boolean },
    scheduledPartition: number,
    options: CallOptions,
  ): AsyncGenerator<readonly ScheduledEntry[]> {
    for (let after: ListScheduledRequest['after']; ;) {
      const request = { ...selector, countMax: scheduledCountMax, ...(after && { after }) }
      const deadline = this.deadline(options)
      const { entries } = (
        await this.request('list-scheduled', { scheduledPartition, request, deadline })
      ).response
      const last = entries.at(-1)
      // After a clock jump, the listed due time of a delayed record may be a cursor that lists it again.
      if (last === undefined || last.id === after?.id) return
      yield entries
      after = { atMs: last.atMs, id: last.id }
    }
  }

  /** Rejects with the first error. `isCertain` is true if no attempt had an unknown outcome. */
  async change(
    what: Pick<ChangeScheduledRequest, 'action' | 'skipsInDoubt'>,
    selection: ScheduledSelection,
    options: CallOptions & { readonly topic?: NamedTopic },
  ): Promise<{ readonly doneCount: number; readonly isCertain: boolean }> {
    const byPartition = await this.#byPartition(selection, options)
    const only = options.topic === undefined ? {} : { topic: nameOf(options.topic) }
    let [doneCount, isCertain] = [0, true]
    for (const [scheduledPartition, { ids, ...named }] of byPartition) {
      do {
        const request = { ...what, ids: ids.slice(0, scheduledCountMax), ...only, ...named }
        const deadline = this.deadline(options)
        const result = await this.request('change-scheduled', {
          scheduledPartition,
          request,
          deadline,
        })
        const { changes } = result.response
        const error = changes.find((change) => change.error !== undefined)?.error
        if (error?.code === 'UNKNOWN_OUTCOME')
          throw new SluiceError(error.code, error.message, { isRetriable: false })
        if (error !== undefined) throw errorOfRejection({ ok: false, ...error })
        doneCount += changes.filter(({ isDone }) => isDone).length
        isCertain &&= result.isCertain
        ids.splice(0, Math.max(1, changes.length))
      } while (ids.length > 0)
    }
    return { doneCount, isCertain }
  }

  async #byPartition(
    selection: ScheduledSelection,
    options: CallOptions,
  ): Promise<ReadonlyMap<number, PartitionSelection>> {
    const byPartition = new Map<number, PartitionSelection>()
    if ('deduplicationId' in selection) {
      const count = await this.partitionCount(options)
      if (count === 0) return byPartition
      const { topic, deduplicationId } = selection
      return byPartition.set(partitionOfName(topic, deduplicationId, count), {
        ids: [],
        topic,
        deduplicationId,
      })
    }
    for (const { scheduledPartition, id } of selection.map(parseScheduleId)) {
      const selected = byPartition.getOrInsertComputed(scheduledPartition, () => ({ ids: [] }))
      selected.ids.push(id)
    }
    return byPartition
  }

  /** Sends a request to one partition's leader, with retries. `isCertain` is true if no attempt had an unknown outcome. */
  async request<A extends ScheduledApi>(
    api: A,
    call: {
      readonly scheduledPartition: number
      readonly request: Omit<Apis[A]['request'], 'partition'>
      readonly deadline: Deadline
    },
  ): Promise<{ readonly response: Apis[A]['response']; readonly isCertain: boolean }> {
    const cluster = this.#cluster
    const { scheduledPartition, deadline } = call
    const query = { topic: scheduledTopic, partition: scheduledPartition }
    const attempts = { isSure: true }
    const attempt = async (): Promise<readonly Outcome<Apis[A]['response']>[]> => {
      const outcomes = await requestLeaders(cluster, [query], {
        onFault: 'UNKNOWN_OUTCOME',
        send: async (leader) => {
          const request = { ...call.request, partition: scheduledPartition } as Apis[A]['request'] // restores the one omitted field
          const timeoutMs = Math.min(attemptMs, remainingMs(cluster.ports.clock, deadline))
          const options = { timeoutMs, ...(deadline.signal && { signal: deadline.signal }) }
          return { ok: true, value: [await cluster.request(leader, api, request, options)] }
        },
      })
      attempts.isSure &&= outcomes.every((each) => each.ok || outcomeOf(each.code) === 'refused')
      return outcomes
    }
    cluster.use(scheduledTopic, 'inspect')
    try {
      const known = cluster.cache.topic(scheduledTopic)
      const { partitions } =
        known?.id === undefined ? await awaitTopic(cluster, scheduledTopic, deadline) : known
      if (scheduledPartition >= partitions.length)
        throw invalidScheduleId(`${scheduledPartition}-…`)
      const [response] = (await retryUntilDone(cluster, [query], deadline, attempt)).values()
      return {
        response: present(response, 'a response from the leader'),
        isCertain: attempts.isSure,
      }
    } catch (cause) {
      const error = sluiceErrorOf(cause, 'querying scheduled records')
      if (operationOf(api).isRead === true || (attempts.isSure && error.code !== 'CANCELLED'))
        throw error
      throw new SluiceError(error.code, error.message, { outcome: 'unknown', cause })
    } finally {
      cluster.release(scheduledTopic, 'inspect')
    }
  }

  deadline(options: CallOptions): Deadline {
    if (this.#cluster.isClosed) throw new SluiceError('CLOSED', 'the client is closed')
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}

function parseScheduleId(scheduleId: unknown): {
  readonly scheduledPartition: number
  readonly id: Offset
} {
  const match = typeof scheduleId === 'string' ? /^(\d{1,4})-(\d{1,15})$/.exec(scheduleId) : null
  if (match === null) throw invalidScheduleId(String(scheduleId))
  return { scheduledPartition: Number(match[1]), id: offset(Number(match[2])) }
}

function invalidScheduleId(given: string): SluiceError {
  const message = `${given} is not a scheduleId of this cluster: send returns one, such as 2-1517, for a record with deliverAtMs or delayMs`
  return new SluiceError('INVALID_ARGUMENT', message)
}

function selectionOf(
  record: string | DeduplicatedRecord,
  { topic }: ChangeOptions,
): ScheduledSelection {
  if (typeof record !== 'object' || (record as unknown) === null) return [record as string] // validated when it is parsed
  checkFields('the selector of a scheduled record', record, ['topic', 'deduplicationId'])
  const { deduplicationId } = record
  const name = nameOf(record.topic)
  const isContradictory = topic !== undefined && nameOf(topic) !== name
  const problem = isContradictory
    ? `the option topic differs from the record's topic, ${name}`
    : nameProblem('deduplicationId', deduplicationId)
  if (problem !== undefined) throw new SluiceError('INVALID_ARGUMENT', problem)
  return { topic: name, deduplicationId }
}

/**
 * Reads the scheduled records that share groups will receive, for the SDK, the CLI and the JSON API. Returns a function
 * from a group's topics to its backlog, or undefined if scheduled records cannot be counted.
 */
export async function readScheduledBacklogs(
  scheduled: Pick<ScheduledAdmin, 'counts'>,
  { signal, timeoutMs = timeoutMsMax }: CallOptions = {},
): Promise<((topics: readonly string[]) => readonly ScheduledBacklog[]) | undefined> {
  try {
    const limits = { timeoutMs: Math.min(timeoutMs, timeoutMsMax), ...(signal && { signal }) }
    const counts = await scheduled.counts(limits)
    return (topics) => scheduledBacklog(counts, topics)
  } catch (cause) {
    if (cause instanceof SluiceError && !isCancelledOrClosed(cause)) return undefined
    throw cause
  }
}
