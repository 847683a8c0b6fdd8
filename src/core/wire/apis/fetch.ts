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

type KafkaFetchResponse = Written<typeof fetchApi.response>
type PartitionResponse = KafkaFetchResponse['responses'][number]['partitions'][number]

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
        bytesMax: Math.min(Math.max(0, request.maxBytes), surroundings.responseBytesMax),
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
        const results = asked.map(({ wanted, entry }): PartitionResult => {
          if ('code' in entry) return { wanted, response: failed(wanted, entry) }
          if (error !== undefined) return { wanted, response: failed(wanted, error) }
          const news = fetched.get(keyOf(entry))
          if (news === undefined) return { wanted, entry }
          if (news.records.length > 0) surroundings.sessions.sent(wanted)
          return { wanted, response: responseOf(wanted, news) }
        })
        if (opened.isIncremental) return respond(opened, results)
        return withEnds(opened, results)
      },
    }
  },
})

/** A requested partition and its response, which is absent if the partition has nothing new. */
interface PartitionResult {
  readonly wanted: WantedPartition
  readonly response?: PartitionResponse
  readonly entry?: PartitionFetch
}

/**
 * A full (non-incremental) response must list every partition, including those with nothing new, because clients use
 * the watermarks to detect that they have read everything.
 */
function withEnds(
  opened: OpenedFetch,
  results: readonly PartitionResult[],
): Step<KafkaFetchResponse> {
  const quiet = results.flatMap(({ entry }) => entry ?? [])
  if (quiet.length === 0) return respond(opened, results)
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
      const indexes = new Map(quiet.map((entry, index) => [entry, 2 * index]))
      const all = results.map(({ wanted, response, entry }) => {
        if (entry === undefined) return { wanted, ...(response && { response }) }
        const startIndex = indexes.get(entry) ?? 0
        const [start, end] = listed.slice(startIndex, startIndex + 2)
        const error = topLevelErrorOf(outcome) ?? start?.error ?? end?.error
        if (error !== undefined || start === undefined || end === undefined)
          return { wanted, response: failed(wanted, error) }
        const { highWatermark, offset: lastStableOffset = highWatermark } = end
        const ends = { highWatermark, lastStableOffset, logStartOffset: start.offset ?? -1 }
        return { wanted, response: { ...failed(wanted, undefined), ...ends } }
      })
      return respond(opened, all)
    },
  }
}

function respond(
  opened: OpenedFetch,
  results: readonly PartitionResult[],
): Step<KafkaFetchResponse> {
  const topics = new Map<
    string,
    { topic: string; topicId: string; partitions: PartitionResponse[] }
  >()
  for (const { wanted, response } of results) {
    if (response === undefined) continue
    const { topic, topicId } = wanted
    const key = topic + topicId
    const group = topics.get(key)
    if (group === undefined) topics.set(key, { topic, topicId, partitions: [response] })
    else group.partitions.push(response)
  }
  const { sessionId } = opened
  return { response: { errorCode: 0, sessionId, responses: [...topics.values()] } }
}

function entryOf(
  { topic, topicId, request }: WantedPartition,
  { topics }: Surroundings,
): PartitionFetch | ItemError {
  const named = { name: topic, topicId }
  const id = topicIdOf(topics, named)
  const partition = possiblePartition(request.partition)
  if (id === undefined || partition === undefined) return unknownTopic(topics, named)
  if (request.fetchOffset < 0) {
    return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${request.fetchOffset}` }
  }
  return {
    topicId: id,
    partition,
    fetchOffset: offset(request.fetchOffset),
    bytesMax: Math.max(0, request.partitionMaxBytes),
    ...(request.currentLeaderEpoch >= 0 && { leaderEpoch: epoch(request.currentLeaderEpoch) }),
  }
}

function keyOf({ topicId, partition }: Pick<PartitionFetch, 'topicId' | 'partition'>): string {
  return `${partition}/${topicId}`
}

function errorNumberOf({ topic, topicId }: WantedPartition, error: ItemError | undefined): number {
  return errorNumber(error && asNamed({ name: topic, topicId }, error).code)
}

function failed(wanted: WantedPartition, error: ItemError | undefined): PartitionResponse {
  return {
    partitionIndex: wanted.request.partition,
    errorCode: errorNumberOf(wanted, error),
    highWatermark: -1,
    abortedTransactions: null,
    records: [],
  }
}

function responseOf(wanted: WantedPartition, news: PartitionFetched): PartitionResponse {
  const { error, highWatermark, lastStableOffset, logStartOffset, records, aborted } = news
  return {
    partitionIndex: wanted.request.partition,
    errorCode: errorNumberOf(wanted, error),
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions:
      aborted?.map(({ producerId, first }) => ({ producerId, firstOffset: first })) ?? null,
    records,
  }
}
