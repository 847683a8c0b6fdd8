/**
 * Reads a dead-letter topic, written by the SDK or a broker, for `admin.deadLetters`. Records cannot be removed from a
 * log, so the offsets of retried and deleted records are written to a companion topic, `TOPIC.settled`, and skipped
 * from then on. Other consumers of the dead-letter topic still see those records.
 */
import { type TopicDescription } from '../../../../../protocol/core/api/metadata.ts'
import {
  isDeadLetterName,
  settledTopic,
  settledTopicConfigs,
} from '../../../../../cluster/ownership/core/names.ts'
import {
  type ParsedDeadLetter,
  readDeadLetter,
  contentChecksum,
} from '../../../../../protocol/core/record/dead-letter-headers.ts'
import {
  decodeHandledRanges,
  encodeHandledRanges,
  HandledOffsets,
  type HandledRange,
  type HandledRanges,
} from '../../../core/handled-dead-letters.ts'
import {
  requestAnyBroker,
  existingTopic,
} from '../../../../../client/cluster/request-any-broker.ts'
import { type ConsumedRecord } from '../../../../../client/consumer/consumed-record.ts'
import { errorOfRejection, SluiceError } from '../../../../../client/errors.ts'
import {
  isAuthorizationError,
  requirePermissions,
  type UsedResources,
} from '../../../../../client/cluster/permissions.ts'
import { type Producer } from '../../../../../client/producer/producer.ts'
import { readOrigins } from '../../../../../client/admin/ownership-facts.ts'
import { readTopic, type TopicReadDeps } from '../read-topic.ts'
import { consumerDefaults } from '../../../../../config/client-defaults.ts'
import { withDeadline } from '../../../../../client/cluster/deadline.ts'
import { Consumer } from '../../../../../client/consumer/consumer.ts'

/** A record of a dead-letter topic, with its parsed headers. */
export interface StoredDeadLetter extends ParsedDeadLetter {
  readonly record: ConsumedRecord<Uint8Array, Uint8Array | undefined>
}

export type DeadLetterAction = 'list' | 'retry' | 'cancel'

export class DeadLetterTopic {
  readonly #deps: TopicReadDeps
  readonly #topic: TopicDescription
  readonly #settledName: string
  #settledTopicExists = false

  private constructor(deps: TopicReadDeps, topic: TopicDescription) {
    this.#deps = deps
    this.#topic = topic
    this.#settledName = settledTopic(topic.name)
  }

  /** Resolves with undefined if the topic does not exist. */
  static async open(deps: TopicReadDeps, name: string): Promise<DeadLetterTopic | undefined> {
    const topic = await existingTopic(deps.cluster, name, deps.deadline())
    return topic && new DeadLetterTopic(deps, topic)
  }

  /** The topic ID, which distinguishes this topic from an earlier one with the same name. */
  get id(): string {
    return this.#topic.id ?? ''
  }

  /**
   * Yields the records that are not marked as handled. A topic whose first record is no dead-letter record is not read
   * further, unless its name or its `.settled` topic shows that it is a dead-letter topic.
   */
  unhandled(): AsyncGenerator<StoredDeadLetter> {
    return this.#readExcept(async () => this.#readHandled())
  }

  /** Like `unhandled`, but it also yields the handled records that retention has not deleted yet. */
  all(): AsyncGenerator<{ readonly letter: StoredDeadLetter; readonly isHandled: boolean }> {
    return this.#read(async () => this.#readHandled())
  }

  /**
   * The topics that `action` would use for the selected records. If reading `TOPIC.settled` is denied, no record counts
   * as handled.
   */
  async resourcesFor(
    action: DeadLetterAction,
    isSelected: (deadLetter: StoredDeadLetter) => boolean,
  ): Promise<UsedResources> {
    const topics = [this.#topic.name]
    const origins = new Set<string>()
    const deadLetters = this.#readExcept(async () => {
      topics.push(this.#settledName)
      return this.#readHandled().catch((cause: unknown) => {
        if (!isAuthorizationError(cause)) throw cause
        return new HandledOffsets(this.id, [])
      })
    })
    for await (const deadLetter of deadLetters) {
      if (action === 'list') break
      if (isSelected(deadLetter)) origins.add(deadLetter.topic)
    }
    if (origins.size === 0) return { topics }
    const settled = { name: this.#settledName, mayBeNew: !this.#settledTopicExists }
    return { sinks: action === 'retry' ? [...origins] : [], settled }
  }

  async *#readExcept(readSettled: () => Promise<HandledOffsets>): AsyncGenerator<StoredDeadLetter> {
    for await (const { letter, isHandled } of this.#read(readSettled)) if (!isHandled) yield letter
  }

  async *#read(readSettled: () => Promise<HandledOffsets>): ReturnType<DeadLetterTopic['all']> {
    let settled: HandledOffsets | undefined
    for await (const record of readTopic(this.#deps, this.#topic.name)) {
      const deadLetter = parseDeadLetter(record)
      if (deadLetter === undefined && settled === undefined && !(await this.#isKnown())) return
      settled ??= await readSettled()
      if (deadLetter !== undefined)
        yield { letter: deadLetter, isHandled: settled.has(record.partition, record.offset) }
    }
  }

  /** A caller who may not describe the `.settled` topic goes by the records. */
  async #isKnown(): Promise<boolean> {
    const { cluster, deadline } = this.#deps
    if (isDeadLetterName(this.#topic.name)) return true
    const settled = await existingTopic(cluster, this.#settledName, deadline()).catch(
      (cause: unknown) => {
        if (!isAuthorizationError(cause)) throw cause
      },
    )
    return settled !== undefined
  }

  /**
   * Creates `TOPIC.settled` if necessary. Call this before acting on records, so that they can be marked afterwards.
   */
  async prepare(): Promise<void> {
    if (this.#settledTopicExists) return
    await this.#createSettled(false)
    this.#settledTopicExists = true
  }

  /** Rejects unless the caller may write records to `targets`, and then mark them as handled. */
  async authorizeChange(targets: Iterable<string>): Promise<void> {
    const { cluster, deadline } = this.#deps
    const sinks = [...targets, this.#settledName]
    await requirePermissions(cluster, { sinks }, deadline().signal)
    if (!this.#settledTopicExists) await this.#createSettled(true)
  }

  async #createSettled(validateOnly: boolean): Promise<void> {
    const topics = [{ name: this.#settledName, partitionCount: 1, configs: settledTopicConfigs }]
    const { cluster, deadline } = this.#deps
    const request = { topics, validateOnly }
    const created = await requestAnyBroker(cluster, 'create-topics', request, {
      deadline: deadline(),
    })
    const error = created.topics[0]?.error
    if (error !== undefined && error.code !== 'TOPIC_ALREADY_EXISTS')
      throw errorOfRejection({ ok: false, ...error })
  }

  /** Marks records as handled. They must be in the order in which they were read. */
  async markHandled(
    producer: Producer,
    action: string,
    deadLetters: readonly StoredDeadLetter[],
  ): Promise<void> {
    const byPartition = new Map<number, HandledRange[]>()
    for (const { partition, offset } of deadLetters.map(({ record }) => record)) {
      const ranges = byPartition.getOrInsert(partition, [])
      const last = ranges.at(-1)
      if (last?.[1] === offset) last[1] += 1
      else ranges.push([offset, offset + 1])
    }
    const sent = Array.from(byPartition, async ([partition, ranges]) => {
      const value = encodeHandledRanges({ topicId: this.id, action, partition, ranges })
      return producer.send(this.#settledName, { value })
    })
    await Promise.all(sent)
  }

  async #readHandled(): Promise<HandledOffsets> {
    const { cluster, deadline } = this.#deps
    this.#settledTopicExists =
      (await existingTopic(cluster, this.#settledName, deadline())) !== undefined
    const all: HandledRanges[] = []
    if (this.#settledTopicExists)
      for await (const record of readTopic(this.#deps, this.#settledName))
        all.push(parseHandledRanges(record))
    const hasOtherIds = all.some(({ topicId }) => topicId !== this.id)
    const origins = hasOtherIds ? await readOrigins(cluster, this.#topic.name, deadline()) : []
    const handled = new HandledOffsets(this.id, origins)
    for (const ranges of all) handled.add(ranges)
    return handled
  }
}

function parseDeadLetter(record: StoredDeadLetter['record']): StoredDeadLetter | undefined {
  const parsed = readDeadLetter({ ...record.raw(), headers: record.headers })
  return parsed && { ...parsed, record }
}

function parseHandledRanges({ topic, offset, value }: StoredDeadLetter['record']): HandledRanges {
  const handled = decodeHandledRanges(value)
  if (handled !== undefined) return handled
  const message = `${topic} is reserved for tracking handled dead-letter records, but has an unrelated record at offset ${offset}: use another name for that topic`
  throw new SluiceError('DESERIALIZATION_FAILED', message)
}

/**
 * Reads the original of a dead-letter record that was too large to be stored with its content. Returns undefined if the
 * original is gone or the caller may not read it. After a topic is recreated, another record may have its offset, so a
 * dead-letter record without a checksum has no known original.
 */
export async function readOriginal(
  deps: TopicReadDeps,
  stored: StoredDeadLetter,
): Promise<StoredDeadLetter['record'] | undefined> {
  const record = stored.checksum === undefined ? undefined : await readRecordAt(deps, stored)
  return record && contentChecksum(record.raw()) === stored.checksum ? record : undefined
}

/** Returns undefined if the record is gone or the caller may not read it. */
export async function readRecordAt(
  { cluster, deadline }: TopicReadDeps,
  { topic, partition, offset }: Pick<StoredDeadLetter, 'topic' | 'partition' | 'offset'>,
): Promise<StoredDeadLetter['record'] | undefined> {
  if (!Number.isSafeInteger(offset) || offset < 0) return undefined
  const options = { ...consumerDefaults, isolation: 'uncommitted' } as const
  const consumer = new Consumer(cluster, options, 'inspect')
  try {
    const described = await existingTopic(cluster, topic, deadline())
    if (described?.partitions[partition] === undefined) return undefined
    const records = consumer.subscribe(topic, {
      partitions: [partition],
      from: offset,
      until: 'end',
    })
    const { clock } = cluster.ports
    const ending = { clock, what: `reading ${topic}`, outcome: 'refused' } as const
    const next = await withDeadline(records.next(), deadline(), ending)
    if (next.done === true || next.value.offset !== offset) return undefined
    return next.value
  } catch (cause) {
    const isGone = cause instanceof SluiceError && cause.code === 'OFFSET_OUT_OF_RANGE'
    if (isGone || isAuthorizationError(cause)) return undefined
    throw cause
  } finally {
    await consumer.close()
  }
}
