/**
 * Follows a topic as server-sent events: looks for new records four times a second, and gives so many a second at most. A sample has the
 * newest for which there is room, and counts the offsets before them; otherwise the rest waits for the next look.
 */
import { type Takes } from '../../../core/web/endpoints.ts'
import { cursorOf, offsetCountOf, type OffsetRange } from '../../../core/web/offset-ranges.ts'
import { type RecordView, type StepView } from '../../../core/web/views.ts'
import { HttpRefusal, type WebAnswer, type WebRequest } from '../../../edge/http/routes.ts'
import { sleep } from '../../../engine/runtime/sleep.ts'
import { type SeenTopic, topicOf } from '../known-topics.ts'
import { type Reach } from '../reach.ts'
import { positionOf } from '../../operations/positions.ts'
import { type Search } from './partition-search.ts'
import { readableBy } from './readable.ts'
import { chosen, cursorIn, invalid, rangesOf, searchOf } from './reading.ts'
import { takeStep } from './step.ts'

interface Followed {
  readonly search: Search
  /** As it was at the beginning. */
  readonly topic: SeenTopic
  readonly partitions: readonly number[] | undefined
  readonly isSample: boolean
  readonly isFromLatest: boolean
}

/** A follower looks for new records after this pause, and each look has these bounds. */
const lookMs = 250
const lookBounds = { msMax: 1000, bytesMax: 8 * 1024 * 1024 }
/** Longer positions are not sent as ids of events: they would not fit into the header with which they come back. */
const idLengthMax = 8000

export async function followRecords(
  reach: Reach,
  name: string,
  asked: Takes<'GET /topics/{topic}/records'>,
  { signal, header }: WebRequest,
): Promise<WebAnswer> {
  const stranger = (['until', 'order'] as const).find((key) => asked[key] !== undefined)
  if (stranger !== undefined)
    throw invalid(`follow cannot be combined with ${stranger}: it streams records as they arrive.`)
  const { search, topic } = await searchOf(reach, name, asked)
  const cursor = header('last-event-id') === '' ? asked.cursor : header('last-event-id')
  const from = positionOf(asked.from ?? 'latest', 'from')
  const partitions = asked.partition === undefined ? undefined : [asked.partition]
  const { ranges } = await rangesOf(search, chosen(topic, partitions), { from })
  const isSample = asked.sample ?? asked.from === undefined
  const follower = new Follower(
    { search, topic, partitions, isSample, isFromLatest: from === 'latest' },
    [...ranges, ...(cursor === undefined ? [] : cursorIn(cursor, topic))],
  )
  const readable = await readableBy(reach)
  return {
    events: async (send) => {
      for (let told = ''; !signal.aborted;) {
        const { records, ...json } = await follower.look()
        for (const record of await readable(records)) await send({ event: 'record', json: record })
        const id = follower.cursor()
        const news = `${id} ${JSON.stringify(json)}`
        if (news !== told)
          await send({ event: 'progress', json, ...(id.length <= idLengthMax && { id }) })
        told = news
        await sleep(reach.shared.started.ports.clock, lookMs, signal)
      }
    },
  }
}

class Follower {
  readonly #followed: Followed
  /** By partition, the next offset. */
  readonly #positions: Map<number, number>
  #leftOutCount = 0
  /** How many records might be given at a time; it grows by `countMax` a second, up to that. */
  #room = { count: 0, atMs: -Infinity }

  constructor(followed: Followed, starts: readonly OffsetRange[]) {
    this.#followed = followed
    this.#positions = new Map(starts.map(({ partition, from }) => [partition, from]))
  }

  cursor(): string {
    return cursorOf(
      Array.from(this.#positions, ([partition, at]) => ({ partition, from: at, to: at })),
    )
  }

  /** The records since the last look, the oldest first. */
  async look(): Promise<{
    readonly records: readonly RecordView[]
    readonly leftOutCount: number
    readonly problems: StepView['problems']
  }> {
    const { search, partitions, isSample } = this.#followed
    const topic = await topicOf(search.reach, search.topic)
    if (topic.id !== this.#followed.topic.id)
      throw new HttpRefusal(
        404,
        'UNKNOWN_TOPIC_ID',
        `The topic ${topic.name} was deleted and recreated.`,
      )
    const known = await rangesOf(search, chosen(topic, partitions), {})
    const ranges = known.ranges.map((range) => this.#newIn(range))
    const atMs = search.reach.shared.started.ports.clock.nowMs()
    const count = Math.min(
      search.countMax,
      this.#room.count + ((atMs - this.#room.atMs) * search.countMax) / 1000,
    )
    const order = isSample ? 'newest' : 'oldest'
    const step =
      count < 1
        ? { records: [], left: ranges, problems: [] }
        : await takeStep(
            { ...search, order, countMax: Math.floor(count) },
            topic,
            ranges,
            lookBounds,
          )
    this.#room = { count: count - step.records.length, atMs }
    if (isSample) this.#leftOutCount += offsetCountOf(step.left)
    for (const { partition, from, to } of isSample ? ranges : step.left)
      this.#positions.set(partition, isSample ? to : from)
    const records = isSample ? step.records.toReversed() : step.records
    return {
      records,
      leftOutCount: this.#leftOutCount,
      problems: [...known.problems, ...step.problems],
    }
  }

  /** The part of a partition's records that has not been looked at. What retention took before is counted as left out. */
  #newIn({ partition, from, to }: OffsetRange): OffsetRange {
    // A partition that had no leader at first begins where it is now, one that is new at its start.
    const isLate = this.#followed.isFromLatest && partition < this.#followed.topic.partitions.length
    const position = this.#positions.get(partition) ?? (isLate ? to : from)
    this.#leftOutCount += Math.max(0, from - position)
    return { partition, from: Math.max(position, from), to: Math.max(position, to) }
  }
}
