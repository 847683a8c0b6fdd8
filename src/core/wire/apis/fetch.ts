/** Fetch. Record batches are sent as the slices that the log returned, without copying. */
import { epoch, offset } from '../../../base/id.ts'
import { type ItemError } from '../../api/error-code.ts'
import { type PartitionFetch, type PartitionFetched } from '../../api/fetch.ts'
import { type Written } from '../schema.ts'
import { fetchApi } from '../schemas/log.ts'
import { asNamed, unknownTopic } from './by-partition.ts'
import { type OpenedFetch, type WantedPartition } from './fetch-sessions.ts'
import {
  errorNumber,
  kafkaApi,
  possiblePartition,
  topLevelErrorOf,
  type Step,
  type Surroundings,
  topicIdOf,
} from './step.ts'

type FetchAnswer = Written<typeof fetchApi.response>
type PartitionAnswer = FetchAnswer['responses'][number]['partitions'][number]

export const fetch = kafkaApi(fetchApi, {
  needs: ['fetch', 'list-offsets'],
  versions: '4-17',
  plan(request, surroundings) {
    const opened = surroundings.sessions.open(request)
    if (typeof opened === 'number') return { response: { errorCode: opened, responses: [] } }
    const asked = opened.wanted.map((wanted) => ({ wanted, entry: entryOf(wanted, surroundings) }))
    const entries = asked.flatMap(({ entry }) => ('code' in entry ? [] : [entry]))
    const hasErrors = entries.length < asked.length
    return {
      operation: 'fetch',
      request: {
        waitMsMax: hasErrors ? 0 : Math.max(0, request.maxWaitMs),
        bytesMin: request.minBytes,
        bytesMax: Math.min(Math.max(0, request.maxBytes), surroundings.answerBytesMax),
        isolation: request.isolationLevel === 1 ? 'committed' : 'uncommitted',
        skipsAborted: true,
        partitions: entries,
      },
      timeoutMs: Math.max(0, request.maxWaitMs) + 30_000,
      next: (outcome) => {
        const error = topLevelErrorOf(outcome)
        const fetched = new Map(
          outcome.ok ? outcome.value.partitions.map((news) => [keyOf(news), news]) : [],
        )
        const answers = asked.map(({ wanted, entry }): Answered => {
          if ('code' in entry) return { wanted, answer: failed(wanted, entry) }
          if (error !== undefined) return { wanted, answer: failed(wanted, error) }
          const news = fetched.get(keyOf(entry))
          if (news === undefined) return { wanted, entry }
          if (news.records.length > 0) surroundings.sessions.sent(wanted)
          return { wanted, answer: answerOf(wanted, news) }
        })
        if (opened.isIncremental) return respond(opened, answers)
        return withEnds(opened, answers)
      },
    }
  },
})

/** A requested partition and its response, which is absent if the partition has nothing new. */
interface Answered {
  readonly wanted: WantedPartition
  readonly answer?: PartitionAnswer
  readonly entry?: PartitionFetch
}

/**
 * A full (non-incremental) response must list every partition, including those with nothing new, because clients use
 * the watermarks to detect that they have read everything.
 */
function withEnds(opened: OpenedFetch, answers: readonly Answered[]): Step<FetchAnswer> {
  const quiet = answers.flatMap(({ entry }) => entry ?? [])
  if (quiet.length === 0) return respond(opened, answers)
  return {
    operation: 'list-offsets',
    request: {
      isolation: 'committed',
      partitions: quiet.flatMap(({ topicId, partition }) => [
        { topicId, partition, question: { type: 'earliest' } },
        { topicId, partition, question: { type: 'latest' } },
      ]),
    },
    next: (outcome) => {
      const listed = outcome.ok ? outcome.value.partitions : []
      const places = new Map(quiet.map((entry, index) => [entry, 2 * index]))
      const all = answers.map(({ wanted, answer, entry }) => {
        if (entry === undefined) return { wanted, ...(answer && { answer }) }
        const place = places.get(entry) ?? 0
        const [start, end] = listed.slice(place, place + 2)
        const error = topLevelErrorOf(outcome) ?? start?.error ?? end?.error
        if (error !== undefined || start === undefined || end === undefined)
          return { wanted, answer: failed(wanted, error) }
        const { highWatermark, offset: lastStableOffset = highWatermark } = end
        const ends = { highWatermark, lastStableOffset, logStartOffset: start.offset ?? -1 }
        return { wanted, answer: { ...failed(wanted, undefined), ...ends } }
      })
      return respond(opened, all)
    },
  }
}

function respond(opened: OpenedFetch, answers: readonly Answered[]): Step<FetchAnswer> {
  const topics = new Map<
    string,
    { topic: string; topicId: string; partitions: PartitionAnswer[] }
  >()
  for (const { wanted, answer } of answers) {
    if (answer === undefined) continue
    const { topic, topicId } = wanted
    const key = topic + topicId
    const group = topics.get(key)
    if (group === undefined) topics.set(key, { topic, topicId, partitions: [answer] })
    else group.partitions.push(answer)
  }
  const { sessionId } = opened
  return { response: { errorCode: 0, sessionId, responses: [...topics.values()] } }
}

function entryOf(
  { topic, topicId, asked }: WantedPartition,
  { topics }: Surroundings,
): PartitionFetch | ItemError {
  const named = { name: topic, topicId }
  const id = topicIdOf(topics, named)
  const partition = possiblePartition(asked.partition)
  if (id === undefined || partition === undefined) return unknownTopic(topics, named)
  if (asked.fetchOffset < 0) {
    return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${asked.fetchOffset}` }
  }
  return {
    topicId: id,
    partition,
    fetchOffset: offset(asked.fetchOffset),
    bytesMax: Math.max(0, asked.partitionMaxBytes),
    ...(asked.currentLeaderEpoch >= 0 && { leaderEpoch: epoch(asked.currentLeaderEpoch) }),
  }
}

function keyOf({ topicId, partition }: Pick<PartitionFetch, 'topicId' | 'partition'>): string {
  return `${partition}/${topicId}`
}

function errorNumberOf({ topic, topicId }: WantedPartition, error: ItemError | undefined): number {
  return errorNumber(error && asNamed({ name: topic, topicId }, error).code)
}

function failed(wanted: WantedPartition, error: ItemError | undefined): PartitionAnswer {
  return {
    partitionIndex: wanted.asked.partition,
    errorCode: errorNumberOf(wanted, error),
    highWatermark: -1,
    abortedTransactions: null,
    records: [],
  }
}

function answerOf(wanted: WantedPartition, news: PartitionFetched): PartitionAnswer {
  const { error, highWatermark, lastStableOffset, logStartOffset, records, aborted } = news
  return {
    partitionIndex: wanted.asked.partition,
    errorCode: errorNumberOf(wanted, error),
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions:
      aborted?.map(({ producerId, first }) => ({ producerId, firstOffset: first })) ?? null,
    records,
  }
}
