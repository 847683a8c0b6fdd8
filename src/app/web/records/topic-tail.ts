/**
 * Tails a topic as server-sent events. It polls for new records four times a second and limits the records per second.
 * In sample mode it sends the newest records and counts the skipped offsets. Otherwise the excess waits for the next
 * poll.
 */
import { type EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import {
  encodeCursor,
  offsetCountOf,
  type OffsetRange,
} from '../../../protocol/http/core/offset-ranges.ts'
import { type StepView } from '../../../protocol/http/core/views.ts'
import {
  EncodedJson,
  HttpError,
  type WebResponse,
  type WebRequest,
} from '../../../protocol/http/routes.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type VisibleTopic, topicOf } from '../visible-topics.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { parsePosition } from '../../operations/positions.ts'
import { type Search } from './partition-search.ts'
import { selectPartitions, parseCursor, invalid, rangesOf, searchOf } from './read-records.ts'
import { runStep } from './search-step.ts'
import { type FoundRecord, jsonItemsOf } from './shown-record.ts'

interface TailOptions {
  readonly search: Search
  /** The topic when the tail started. */
  readonly topic: VisibleTopic
  readonly partitions: readonly number[] | undefined
  readonly isSample: boolean
  readonly isFromLatest: boolean
}

/** The pause between polls, and the limits of each poll. */
const pollIntervalMs = 250
const pollLimits = { msMax: 1000, bytesMax: 8 * 1024 * 1024 }
/** An unchanged `progress` is repeated at this interval, so that a client can tell a quiet topic from a dead connection. */
const heartbeatMs = 5000
/** A longer cursor is not sent as an event ID, because it would not fit in the `Last-Event-ID` header. */
const idLengthMax = 8000

export async function followRecords(
  access: ClusterAccess,
  name: string,
  requested: EndpointRequest<'GET /topics/{topic}/records'>,
  { signal, header }: WebRequest,
): Promise<WebResponse> {
  const conflicting = (['until', 'order'] as const).find((key) => requested[key] !== undefined)
  if (conflicting !== undefined)
    throw invalid(
      `follow cannot be combined with ${conflicting}: it streams records as they arrive.`,
    )
  const { search, topic } = await searchOf(access, name, requested)
  const cursor = header('last-event-id') === '' ? requested.cursor : header('last-event-id')
  const from = parsePosition(requested.from ?? 'latest', 'from')
  const partitions = requested.partition === undefined ? undefined : [requested.partition]
  const { ranges } = await rangesOf(search, selectPartitions(topic, partitions), { from })
  const isSample = requested.sample ?? requested.from === undefined
  const tail = new TopicTail(
    { search, topic, partitions, isSample, isFromLatest: from === 'latest' },
    [...ranges, ...(cursor === undefined ? [] : parseCursor(cursor, topic))],
  )
  return {
    events: async (send) => {
      const { clock } = access.shared.started.ports
      for (let last = { progress: '', atMs: 0 }; !signal.aborted;) {
        const { records, ...json } = await tail.poll()
        for (const record of records)
          await send({ event: 'record', json: new EncodedJson(jsonItemsOf([record])) })
        const id = tail.cursor()
        const progress = `${id} ${JSON.stringify(json)}`
        if (progress !== last.progress || clock.nowMs() - last.atMs >= heartbeatMs) {
          await send({ event: 'progress', json, ...(id.length <= idLengthMax && { id }) })
          last = { progress, atMs: clock.nowMs() }
        }
        await sleep(clock, pollIntervalMs, signal)
      }
    },
  }
}

class TopicTail {
  readonly #options: TailOptions
  /** The next offset of each partition. */
  readonly #positions: Map<number, number>
  #leftOutCount = 0
  /** A token bucket of records. It refills at `countMax` per second and holds at most `countMax`. */
  #tokens = { count: 0, atMs: -Infinity }

  constructor(options: TailOptions, starts: readonly OffsetRange[]) {
    this.#options = options
    this.#positions = new Map(starts.map(({ partition, from }) => [partition, from]))
  }

  cursor(): string {
    return encodeCursor(
      Array.from(this.#positions, ([partition, at]) => ({ partition, from: at, to: at })),
    )
  }

  /** The records since the last poll, oldest first. */
  async poll(): Promise<{
    readonly records: readonly FoundRecord[]
    readonly leftOutCount: number
    readonly problems: StepView['problems']
    readonly hints?: StepView['hints']
  }> {
    const { search, partitions, isSample } = this.#options
    const topic = await topicOf(search.access, search.topic)
    if (topic.id !== this.#options.topic.id)
      throw new HttpError(
        404,
        'UNKNOWN_TOPIC_ID',
        `The topic ${topic.name} was deleted and recreated.`,
      )
    search.matcher.retryLookups()
    const known = await rangesOf(search, selectPartitions(topic, partitions), {})
    const ranges = known.ranges.map((range) => this.#unreadIn(range))
    const atMs = search.access.shared.started.ports.clock.nowMs()
    const count = Math.min(
      search.countMax,
      this.#tokens.count + ((atMs - this.#tokens.atMs) * search.countMax) / 1000,
    )
    const order = isSample ? 'newest' : 'oldest'
    const step =
      count < 1
        ? { records: [], left: ranges, problems: [] }
        : await runStep(
            { ...search, order, countMax: Math.floor(count) },
            topic,
            ranges,
            pollLimits,
          )
    this.#tokens = { count: count - step.records.length, atMs }
    if (isSample) this.#leftOutCount += offsetCountOf(step.left)
    for (const { partition, from, to } of isSample ? ranges : step.left)
      this.#positions.set(partition, isSample ? to : from)
    const records = isSample ? step.records.toReversed() : step.records
    return {
      records,
      leftOutCount: this.#leftOutCount,
      problems: [...known.problems, ...step.problems],
      ...search.matcher.hints(),
    }
  }

  /** The unread part of a partition. Records that retention deleted before they were read count as skipped. */
  #unreadIn({ partition, from, to }: OffsetRange): OffsetRange {
    // A partition that was leaderless at the start begins at its current end. A newly added one begins at its start.
    const isLate = this.#options.isFromLatest && partition < this.#options.topic.partitions.length
    const position = this.#positions.get(partition) ?? (isLate ? to : from)
    this.#leftOutCount += Math.max(0, from - position)
    return { partition, from: Math.max(position, from), to: Math.max(position, to) }
  }
}
