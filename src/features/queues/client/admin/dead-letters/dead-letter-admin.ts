/**
 * Implements `admin.deadLetters`: lists, retries and deletes dead-letter records. Every call covers all kinds that a
 * topic can have. These are scheduled records that could not be delivered to it, which the cluster keeps, its own
 * records if it is the dead-letter topic of a group or Streams application (`dead-letter-topic.ts`), and the dead jobs
 * in the flows of its job queue (`dead-flow-jobs.ts`).
 */
import { type ScheduledEntry, scheduleIdOf } from '../../../core/api/scheduled.ts'
import { producerDefaults } from '../../../../../config/client-defaults.ts'
import { type ClusterView } from '../../../../../client/cluster/cluster-view.ts'
import {
  authorizeDeadFlowJobs,
  changeDeadFlowJobs,
  type DeadFlowJob,
  deadFlowJobs,
} from './dead-flow-jobs.ts'
import {
  type DeadLetterSelector,
  ListSnapshot,
  type RecordSource,
  selectorOf,
} from './dead-letter-selection.ts'
import {
  type DeadLetterAction,
  DeadLetterTopic,
  type StoredDeadLetter,
  readOriginal,
} from './dead-letter-topic.ts'
import {
  isAuthorizationError,
  withMissingPermissions,
} from '../../../../../client/cluster/permissions.ts'
import { compressingWriter } from '../../../../../client/producer/compressing-writer.ts'
import { Producer } from '../../../../../client/producer/producer.ts'
import { type CallOptions } from '../../../../../client/records.ts'
import { type ScheduledClient } from '../../schedules/scheduled-admin.ts'
import { nameOf, type NamedTopic } from '../../../../../client/topic-handle.ts'
import { deadlineOf, type Deadline } from '../../../../../client/cluster/deadline.ts'
import { requeue, sendToGroup, type DeadRecord } from './requeue.ts'
import { uniqueIdIn } from '../../../../../protocol/core/record/job-id-header.ts'
import { isValidateOnly, RetryRouter } from './retry-router.ts'
import { deadJobsTopic, queueOf } from '../../../../../cluster/ownership/core/names.ts'

export { type DeadLetterSelector } from './dead-letter-selection.ts'

/** A dead-letter record. */
export interface DeadLetter {
  /** The `scheduleId` of a scheduled record (`2-1517`), the partition and offset in a dead-letter topic (`0@17`), or the ID of a job in a flow. */
  readonly id: string
  /** The ID of the job, if a queue worker dead-lettered the record. */
  readonly jobId?: string
  /** Why the record was dead-lettered. */
  readonly reason: string
  /** The `code` of the handler's error, or of its first cause that has one. Absent if there is none. */
  readonly code?: string
  /** The stack traces of the handler's error and its causes, truncated to 4000 characters. Absent if none was stored. */
  readonly stack?: string
  /** When the record was dead-lettered (in a dead-letter topic, its timestamp), in ms since the Unix epoch. */
  readonly atMs: number
  /** The topic to which `retry` writes it. */
  readonly topic: string
  /** The group or application that dead-lettered it. Undefined for a scheduled record. */
  readonly group: string | undefined
  /** The serialized key, truncated to 1024 bytes. Undefined if it is null. */
  readonly key: Uint8Array | undefined
  /** The serialized value, truncated to 1024 bytes. Undefined if it is null. */
  readonly value: Uint8Array | undefined
  /** Size of the untruncated value, in bytes. */
  readonly valueBytes: number
}

/** The dead-letter records of a topic. */
export interface DeadLetterList {
  /** Number of matching records, regardless of `countMax`. */
  readonly count: number
  /** The matching jobs of flows that `delete` skips, because they have unfinished descendants. Absent if there are none. */
  readonly undeletableCount?: number
  /** Counts by reason, most frequent first. Reasons beyond the first 1000 are counted as `(other reasons)`. */
  readonly reasons: readonly { readonly reason: string; readonly count: number }[]
  /** The first `countMax` matching records. */
  readonly records: readonly DeadLetter[]
  /**
   * An opaque string. Pass it to `retry` or `delete` with the same selection to change only the records that this list
   * counted, and none that were dead-lettered since.
   */
  readonly snapshot: string
}

/** Options of `retry`. */
export interface DeadLetterRetryOptions extends DeadLetterSelector, CallOptions {
  /** Writes the records to their original topics even if other groups, sinks or a table read those. Default false. */
  readonly allGroups?: boolean | undefined
  /** Checks the caller's ACLs and which groups would receive the selected records, counts them, and changes nothing. Default false. */
  readonly validateOnly?: boolean | undefined
}

/** The result of `retry`. */
export interface DeadLetterRetryResult {
  /** Number of records that were retried. */
  readonly count: number
  /**
   * Records not retried because the dead-letter topic holds only their original location: they were too large for it and
   * the original cannot be read, or their share group does not set `errors.deadletterqueue.copy.record.enable`.
   *
   * A record that was too large has the header `dead-letter-lacks`, which only releases up to 0.5.0 wrote. Its original is
   * read from the source topic, and compared with the length and CRC-32C in `dead-letter-checksum`.
   */
  readonly incompleteCount: number
}

type FoundRecord =
  | ({ readonly type: 'flow'; readonly letter: DeadLetter } & DeadFlowJob)
  | { readonly type: 'scheduled'; readonly letter: DeadLetter }
  | {
      readonly type: 'topic'
      readonly letter: DeadLetter
      readonly stored: StoredDeadLetter
      readonly topic: DeadLetterTopic
    }

interface Writers {
  readonly producer: Producer
  readonly router: RetryRouter
}

type Selector = ReturnType<typeof selectorOf>

const previewBytesMax = 1024
const reasonCountMax = 1000
const listedCountDefault = 100
/** Dead-letter records are processed in pages of at most this many records or bytes. */
const pageCountMax = 1000
const pageBytesMax = 4 * 1024 * 1024

/**
 * Manages dead-letter records. Available as `client.admin.deadLetters`. Every call accepts `signal` and a per-request
 * `timeoutMs`, requires read permission on the topic, and rejects with `SluiceError`. The dead-letter topic of a job
 * queue also stands for the dead jobs of its flows: `retry` retries them in their flows, and `delete` cancels those
 * that have no unfinished descendants.
 *
 * A topic counts as a dead-letter topic if its name ends in `.dead`, it has a `.settled` topic, or the first record read
 * from it is a dead-letter record.
 *
 * @example
 * const { reasons } = await client.admin.deadLetters.list('jobs.dead')
 * await client.admin.deadLetters.retry('jobs.dead', { reason: 'timed out' })
 */
export class DeadLetterAdmin {
  readonly #cluster: ClusterView
  readonly #scheduled: ScheduledClient
  readonly #timeoutMs: number

  constructor(cluster: ClusterView, scheduled: ScheduledClient, timeoutMs: number) {
    this.#cluster = cluster
    this.#scheduled = scheduled
    this.#timeoutMs = timeoutMs
  }

  /** Scans all dead-letter records of a topic, counts them by reason and returns up to `countMax` (default 100). */
  async list(
    topic: NamedTopic,
    options: DeadLetterSelector & CallOptions = {},
  ): Promise<DeadLetterList> {
    const isSelected = selectorOf('list', options)
    const snapshot = new ListSnapshot()
    const { countMax = listedCountDefault } = options
    const counts = new Map<string, number>()
    const records: DeadLetter[] = []
    let [count, undeletableCount] = [0, 0]
    const note = (found: FoundRecord): void => {
      const { letter: deadLetter } = found
      snapshot.add(deadLetter, sourceOf(found))
      const isKnown = counts.has(deadLetter.reason) || counts.size < reasonCountMax
      const reason = isKnown ? deadLetter.reason : '(other reasons)'
      counts.set(reason, (counts.get(reason) ?? 0) + 1)
      if (found.type === 'flow' && found.job.hasUnfinishedDescendants) undeletableCount += 1
      if (count++ < countMax) records.push(deadLetter)
    }
    try {
      for await (const chunk of this.#pages(nameOf(topic), isSelected, options)) chunk.forEach(note)
    } catch (cause) {
      throw await this.#withMissingPermissions(
        cause,
        nameOf(topic),
        { action: 'list', isSelected },
        options,
      )
    }
    const reasons = Array.from(counts, ([reason, each]) => ({ reason, count: each }))
    reasons.sort((left, right) => right.count - left.count)
    const undeletable = undeletableCount > 0 && { undeletableCount }
    return { count, ...undeletable, reasons, records, snapshot: snapshot.toString() }
  }

  /**
   * Writes dead-letter records back to their original or target topics, with their keys, values and original headers.
   * Only the group that failed receives a record. If others read its topic, it goes to `TOPIC.GROUP.retry`, and unless
   * that group reads this topic, the call rejects with `POLICY_VIOLATION` and retries nothing. A scheduled record is delivered once, unless its reason
   * states that an earlier attempt may have succeeded. A record from a dead-letter topic is written before it is marked
   * as handled, so the next call duplicates it if this call is interrupted in between.
   *
   * A stopped group counts as a reader while it has offsets, and a consumer without a group is not found. In its original
   * topic, a retry has a first header `sluice-retry-group` with the value `TOPIC GROUP`, which handlers do not see. The
   * header is omitted in a compacted topic, and if the record would not fit with it. After an offset reset, the group that
   * failed receives both the original and the retry.
   *
   * The job of an ordered queue goes to its key's current partition. A job that goes to the retry topic is listed as dead
   * until a worker starts it.
   */
  async retry(
    topic: NamedTopic,
    options: DeadLetterRetryOptions = {},
  ): Promise<DeadLetterRetryResult> {
    return this.#change(nameOf(topic), 'retry', options)
  }

  /**
   * Discards dead-letter records and resolves with their count. Records in a dead-letter topic remain in its log until
   * retention deletes them, which it does only after a retry or this call. A dead job of a flow is kept, with a warning,
   * while it has unfinished descendants: `cancel` of its queue cancels it with them. With `validateOnly`, the call only
   * checks the caller's ACLs and counts the records.
   */
  async delete(
    topic: NamedTopic,
    options: DeadLetterSelector &
      CallOptions & { readonly validateOnly?: boolean | undefined } = {},
  ): Promise<number> {
    return (await this.#change(nameOf(topic), 'cancel', options)).count
  }

  async #change(
    name: string,
    action: 'retry' | 'cancel',
    options: DeadLetterRetryOptions,
  ): Promise<DeadLetterRetryResult> {
    const isSelected = selectorOf(action === 'retry' ? 'retry' : 'delete', options)
    const { countMax, signal, timeoutMs } = options
    const call = {
      topic: name,
      ...(signal && { signal }),
      ...(timeoutMs !== undefined && { timeoutMs }),
    }
    const validateOnly = isValidateOnly(options)
    let leftCount = countMax ?? Infinity
    const deliveryTimeoutMs = options.timeoutMs ?? this.#timeoutMs
    const producer = new Producer(this.#cluster, { ...producerDefaults, deliveryTimeoutMs })
    const deps = { cluster: this.#cluster, deadline: () => this.#deadline(options) }
    const writers = { producer, router: new RetryRouter(deps, options) }
    let [count, incompleteCount] = [0, 0]
    try {
      if (action === 'retry' && options.allGroups !== true)
        await checkRoutes(writers.router, this.#pages(name, isSelected, options), leftCount)
      for await (const matching of this.#pages(name, isSelected, options)) {
        if (leftCount === 0) break
        const chunk = matching.slice(0, leftCount)
        leftCount -= chunk.length
        if (validateOnly) {
          count += await this.#validate(action, chunk, writers.router, options)
          continue
        }
        const ids = chunk.flatMap((found) => (found.type === 'scheduled' ? found.letter.id : []))
        count += (await this.#scheduled.change({ action }, ids, call)).doneCount
        const inFlows = chunk.filter((found) => found.type === 'flow')
        count += await changeDeadFlowJobs(deps, action, inFlows)
        const all = chunk.filter((found) => found.type === 'topic')
        const selected = all.filter(({ stored }) => action === 'cancel' || stored.hasContent)
        const incomplete = all.filter(({ stored }) => action === 'retry' && !stored.hasContent)
        const recovered = await this.#republishOriginals(writers, incomplete, options)
        count += recovered.count
        incompleteCount += recovered.incompleteCount
        const topic = selected[0]?.topic
        if (topic === undefined) continue
        const records = selected.map(({ stored }) => ({ ...stored, ...stored.record.raw() }))
        await topic.prepare()
        if (action === 'retry') count += await this.#republish(writers, { topic, records }, options)
        else {
          await topic.markHandled(producer, 'delete', records)
          count += records.length
        }
      }
      return { count, incompleteCount }
    } catch (cause) {
      throw await this.#withMissingPermissions(cause, name, { action, isSelected }, options)
    } finally {
      await producer.close({ timeoutMs: 0 }).catch(() => undefined) // every send was awaited
    }
  }

  /** Rejects if the caller lacks an ACL to change the records, and returns how many would be changed. */
  async #validate(
    action: 'retry' | 'cancel',
    chunk: readonly FoundRecord[],
    router: RetryRouter,
    options: CallOptions,
  ): Promise<number> {
    const stored = chunk.filter((found) => found.type === 'topic')
    const targets = new Set<string>()
    if (action === 'retry')
      for (const found of stored)
        targets.add(await router.route({ ...found.letter, isUnique: isUnique(found.stored) }))
    await stored[0]?.topic.authorizeChange(targets)
    const deps = { cluster: this.#cluster, deadline: () => this.#deadline(options) }
    const inFlows = chunk.filter((found) => found.type === 'flow')
    await authorizeDeadFlowJobs(deps, inFlows)
    const kept = inFlows.filter(
      ({ job }) => action === 'cancel' && job.hasUnfinishedDescendants === true,
    )
    return chunk.length - kept.length
  }

  /** After an authorization failure, rereads the records, because only they show which other topics the call needs. */
  async #withMissingPermissions(
    cause: unknown,
    name: string,
    { action, isSelected }: { readonly action: DeadLetterAction; readonly isSelected: Selector },
    options: CallOptions,
  ): Promise<unknown> {
    if (!isAuthorizationError(cause)) return cause
    const parts = { cluster: this.#cluster, deadline: () => this.#deadline(options) }
    const used = await DeadLetterTopic.open(parts, name)
      .then(async (topic) =>
        topic?.resourcesFor(action, (stored) => isSelected(fromTopic(stored), topic.id)),
      )
      .catch(() => undefined) // the records are unreadable, so only the dead-letter topic is known
    return withMissingPermissions(this.#cluster, cause, used ?? { topics: [name] }, options.signal)
  }

  /** Retries records without content by reading their originals, one at a time because each is large. */
  async #republishOriginals(
    writers: Writers,
    records: readonly { readonly topic: DeadLetterTopic; readonly stored: StoredDeadLetter }[],
    options: DeadLetterRetryOptions,
  ): Promise<DeadLetterRetryResult> {
    const deps = { cluster: this.#cluster, deadline: () => this.#deadline(options) }
    let [count, incompleteCount] = [0, records.length]
    for (const { topic, stored } of records) {
      const original = await readOriginal(deps, stored)
      if (original === undefined) continue
      await topic.prepare()
      const records = [{ ...stored, ...original.raw(), headers: original.headers }]
      count += await this.#republish(writers, { topic, records }, options)
      incompleteCount -= 1
    }
    return { count, incompleteCount }
  }

  /** Writes records back to their source topics, and marks the written ones as handled even if others failed. Returns their number. */
  async #republish(
    { producer, router }: Writers,
    {
      topic,
      records,
    }: {
      readonly topic: DeadLetterTopic
      readonly records: readonly (StoredDeadLetter & DeadRecord)[]
    },
    options: DeadLetterRetryOptions,
  ): Promise<number> {
    let count = 0
    const cluster = this.#cluster
    const writer = compressingWriter(cluster, producer, options.timeoutMs ?? this.#timeoutMs)
    const deadline = (): Deadline => this.#deadline(options)
    const { allGroups } = options
    let failure: PromiseRejectedResult | undefined
    for (const [source, ofSource] of Map.groupBy(records, (one) => one.topic))
      for (const [group, own] of Map.groupBy(ofSource, (one) => one.group)) {
        // These are the names that `client.jobs` uses. Other programs expect a new ID and their own headers.
        const keepsIds = group === queueOf(source) && own[0]?.record.topic === deadJobsTopic(group)
        const call = { cluster, keepsIds, allGroups, writer, deadline, topic: source, group }
        const to = await router.route({ ...call, isUnique: own.some(isUnique) })
        const outcomes = await (to === source ? requeue(call, own) : sendToGroup(call, to, own))
        const written = own.filter(
          (_, index) => outcomes[index]?.status === 'fulfilled' && outcomes[index].value,
        )
        count += written.length
        await topic.markHandled(producer, 'retry', written)
        failure ??= outcomes.find((outcome) => outcome.status === 'rejected')
      }
    if (failure !== undefined) throw failure.reason
    // @warning waits: A dead job is not retried while an unfinished job has its `uniqueId`. It is kept.
    if (count < records.length)
      cluster.ignored.warnAmbiguous(
        'Some jobs stay dead, because an unfinished job has their uniqueId. Retry them once it has finished, or delete them.',
      )
    return count
  }

  async *#pages(
    name: string,
    isSelected: Selector,
    options: CallOptions,
  ): AsyncGenerator<readonly FoundRecord[]> {
    const partitionCount = await this.#scheduled.partitionCount(options)
    for (let scheduledPartition = 0; scheduledPartition < partitionCount; scheduledPartition++) {
      for await (const page of this.#scheduled.pages(
        { topic: name, isDead: true },
        scheduledPartition,
        options,
      )) {
        const records = page.map((entry) => fromScheduled(entry, name, scheduledPartition))
        yield records
          .filter((deadLetter) => isSelected(deadLetter, undefined))
          .map((deadLetter) => ({ type: 'scheduled', letter: deadLetter }))
      }
    }
    const parts = { cluster: this.#cluster, deadline: () => this.#deadline(options) }
    for await (const jobs of deadFlowJobs(parts, name))
      yield jobs.map(fromFlow).filter((found) => isSelected(found.letter, sourceOf(found)))
    const topic = await DeadLetterTopic.open(parts, name)
    if (topic === undefined) return
    let chunk: FoundRecord[] = []
    let bytes = 0
    for await (const stored of topic.unhandled()) {
      const deadLetter = fromTopic(stored)
      if (!isSelected(deadLetter, topic.id)) continue
      chunk.push({ type: 'topic', letter: deadLetter, stored, topic })
      bytes += deadLetter.valueBytes
      if (chunk.length < pageCountMax && bytes < pageBytesMax) continue
      yield chunk
      chunk = []
      bytes = 0
    }
    yield chunk
  }

  #deadline(options: CallOptions): Deadline {
    return deadlineOf(this.#cluster.ports.clock, options, this.#timeoutMs)
  }
}

/** Rejects before anything is written, unless each of the first `countMax` records can reach its group alone. */
async function checkRoutes(
  router: RetryRouter,
  pages: AsyncIterable<readonly FoundRecord[]>,
  countMax: number,
): Promise<void> {
  let count = 0
  for await (const page of pages)
    for (const found of page) {
      if (count++ >= countMax) return
      if (found.type === 'topic')
        await router.route({ ...found.letter, isUnique: isUnique(found.stored) })
    }
}

function sourceOf(found: FoundRecord): RecordSource {
  if (found.type === 'flow') return found.partition
  return found.type === 'topic' ? found.topic.id : undefined
}

function isUnique({ headers }: Pick<DeadRecord, 'headers'>): boolean {
  return uniqueIdIn(headers) !== undefined
}

function fromScheduled(
  entry: ScheduledEntry,
  topic: string,
  scheduledPartition: number,
): DeadLetter {
  const { reason = '', atMs, key, value, valueBytes } = entry
  const id = scheduleIdOf(scheduledPartition, entry.id)
  return { id, reason, atMs, topic, group: undefined, key, value, valueBytes }
}

function fromFlow({ job, partition }: DeadFlowJob): FoundRecord {
  const { jobId, topic, lastError: reason = '', atMs = 0, key, value, valueBytes = 0 } = job
  const group = queueOf(topic)
  const letter = { id: jobId, jobId, reason, atMs, topic, group, key, value, valueBytes }
  return { type: 'flow', letter, job, partition }
}

function fromTopic({
  record,
  jobId,
  reason,
  code,
  stack,
  topic,
  group,
}: StoredDeadLetter): DeadLetter {
  const { key, value } = record.raw()
  return {
    id: `${record.partition}@${record.offset}`,
    ...(jobId !== undefined && { jobId }),
    reason,
    ...(code !== undefined && { code }),
    ...(stack !== undefined && { stack }),
    atMs: record.timestampMs,
    topic,
    group,
    key: key && new Uint8Array(key.subarray(0, previewBytesMax)),
    value: value && new Uint8Array(value.subarray(0, previewBytesMax)),
    valueBytes: value?.length ?? 0,
  }
}
