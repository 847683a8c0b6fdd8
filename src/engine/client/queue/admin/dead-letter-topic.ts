/**
 * Reads a dead-letter topic, written by the SDK or a broker, for `admin.deadLetters`. Records cannot be removed from a
 * log, so the offsets of retried and deleted records are written to a companion topic, `TOPIC.settled`, and skipped
 * from then on. Other consumers of the dead-letter topic still see those records.
 */
import { textOf, utf8 } from '../../../../base/bytes.ts'
import { type TopicDescription } from '../../../../core/api/metadata.ts'
import { partitionOrigins, type TopicOrigin } from '../../../../core/config/record-origins.ts'
import { settledTopic, settledTopicConfigs } from '../../../../core/ownership/names.ts'
import {
  type ParsedDeadLetter,
  readDeadLetter,
} from '../../../../core/record/dead-letter-headers.ts'
import { requestAnyBroker, existingTopic } from '../../cluster/request-any-broker.ts'
import { type ConsumedRecord } from '../../consumer/consumed-record.ts'
import { errorOfRejection, SluiceError } from '../../errors.ts'
import { isAuthorizationError, type UsedResources } from '../../cluster/permissions.ts'
import { type Producer } from '../../producer/producer.ts'
import { readOrigins } from '../../admin/ownership-facts.ts'
import { readTopic, type TopicReadDeps } from '../../admin/read-topic.ts'

/** A record of a dead-letter topic, with its parsed headers. */
export interface StoredDeadLetter extends ParsedDeadLetter {
  readonly record: ConsumedRecord<Uint8Array, Uint8Array | undefined>
}

/** A record of `TOPIC.settled`, as JSON: `{"topicId":"…","action":"retry","partition":0,"ranges":[[3,5]]}` for offsets 3 and 4. */
interface HandledRanges {
  readonly topicId: string
  readonly action: string
  readonly partition: number
  readonly ranges: readonly Range[]
}

type Range = [from: number, to: number]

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
   * Yields the records that are not marked as handled. If the first record is not a dead-letter record, the topic is
   * not read further.
   */
  unhandled(): AsyncGenerator<StoredDeadLetter> {
    return this.#readExcept(async () => this.#readHandled())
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
        return new Map<number, Range[]>()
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

  async *#readExcept(
    readSettled: () => Promise<Map<number, Range[]>>,
  ): AsyncGenerator<StoredDeadLetter> {
    let settled: Map<number, Range[]> | undefined
    for await (const record of readTopic(this.#deps, this.#topic.name)) {
      const deadLetter = parseDeadLetter(record)
      if (deadLetter === undefined && settled === undefined) return
      settled ??= await readSettled()
      // Offsets ascend within a partition and the ranges are sorted in descending order, so passed ranges are popped
      // from the end.
      const ranges = settled.get(record.partition) ?? []
      while ((ranges.at(-1)?.[1] ?? Infinity) <= record.offset) ranges.pop()
      if (deadLetter !== undefined && record.offset < (ranges.at(-1)?.[0] ?? Infinity))
        yield deadLetter
    }
  }

  /**
   * Creates `TOPIC.settled` if necessary. Call this before acting on records, so that they can be marked afterwards.
   */
  async prepare(): Promise<void> {
    if (this.#settledTopicExists) return
    const topics = [{ name: this.#settledName, partitionCount: 1, configs: settledTopicConfigs }]
    const { cluster, deadline } = this.#deps
    const request = { topics, validateOnly: false }
    const created = await requestAnyBroker(cluster, 'create-topics', request, {
      deadline: deadline(),
    })
    const error = created.topics[0]?.error
    if (error !== undefined && error.code !== 'TOPIC_ALREADY_EXISTS')
      throw errorOfRejection({ ok: false, ...error })
    this.#settledTopicExists = true
  }

  /** Marks records as handled. They must be in the order in which they were read. */
  async markHandled(
    producer: Producer,
    action: string,
    deadLetters: readonly StoredDeadLetter[],
  ): Promise<void> {
    const byPartition = new Map<number, Range[]>()
    for (const { partition, offset } of deadLetters.map(({ record }) => record)) {
      const ranges = byPartition.get(partition) ?? []
      byPartition.set(partition, ranges)
      const last = ranges.at(-1)
      if (last?.[1] === offset) last[1] += 1
      else ranges.push([offset, offset + 1])
    }
    const sent = Array.from(byPartition, async ([partition, ranges]) => {
      const settled: HandledRanges = { topicId: this.id, action, partition, ranges }
      return producer.send(this.#settledName, { value: utf8(JSON.stringify(settled)) })
    })
    await Promise.all(sent)
  }

  /** The handled offset ranges of each partition, in descending order. */
  async #readHandled(): Promise<Map<number, Range[]>> {
    const { cluster, deadline } = this.#deps
    const byPartition = new Map<number, Range[]>()
    this.#settledTopicExists =
      (await existingTopic(cluster, this.#settledName, deadline())) !== undefined
    if (!this.#settledTopicExists) return byPartition
    let origins: readonly TopicOrigin[] | undefined
    for await (const record of readTopic(this.#deps, this.#settledName)) {
      const { topicId, partition, ranges } = parseHandledRanges(record)
      let end = Infinity
      if (topicId !== this.#topic.id) {
        origins ??= await readOrigins(cluster, this.#topic.name, deadline())
        end =
          partitionOrigins(origins, partition).find((one) => one.topicId === topicId)?.endOffset ??
          0
      }
      const known = byPartition.get(partition) ?? []
      for (const [from, to] of ranges) if (from < end) known.push([from, Math.min(to, end)])
      byPartition.set(partition, known)
    }
    for (const ranges of byPartition.values()) ranges.sort(([left], [right]) => right - left)
    return byPartition
  }
}

function parseDeadLetter(record: StoredDeadLetter['record']): StoredDeadLetter | undefined {
  const parsed = readDeadLetter({ ...record.raw(), headers: record.headers })
  return parsed && { ...parsed, record }
}

function parseHandledRanges({ topic, offset, value }: StoredDeadLetter['record']): HandledRanges {
  try {
    const settled = JSON.parse(textOf(value ?? new Uint8Array(0))) as HandledRanges // decoder: checked below
    if (settled.ranges.every(([from, to]) => Number.isInteger(from) && Number.isInteger(to)))
      return settled
  } catch {
    // Reported by the error below.
  }
  const message = `${topic} is reserved for tracking handled dead-letter records, but has an unrelated record at offset ${offset}: use another name for that topic`
  throw new SluiceError('DESERIALIZATION_FAILED', message)
}
