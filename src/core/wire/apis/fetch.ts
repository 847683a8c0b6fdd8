/** Fetch. Record batches are sent as the slices that the log returned, without copying. */
import { epoch, offset } from '../../../base/id.ts'
import { type ItemError } from '../../api/error-code.ts'
import { type PartitionFetch, type PartitionFetched } from '../../api/fetch.ts'
import { type Written } from '../schema.ts'
import { fetchApi } from '../schemas/log.ts'
import { LeaderHints } from './leader-hints.ts'
import { errorForClient, unknownTopic } from './partition-mapping.ts'
import { type FetchContext, type SessionPartition } from './fetch-sessions.ts'
import {
  errorNumber,
  kafkaApi,
  toPartitionIndex,
  topLevelErrorOf,
  type Step,
  type PlanContext,
  topicIdOf,
} from './plan.ts'

type KafkaFetchResponse = Written<typeof fetchApi.response>
type PartitionResponse = KafkaFetchResponse['responses'][number]['partitions'][number]

/** Earlier versions have a field for the leader, but none for its address. */
const leaderHintsFrom = 16

export const fetch = kafkaApi(fetchApi, {
  needs: ['fetch', 'list-offsets'],
  versions: '4-17',
  plan(request, context) {
    const fetchContext = context.sessions.open(request)
    if (typeof fetchContext === 'number')
      return { response: { errorCode: fetchContext, responses: [] } }
    const items = fetchContext.partitions.map((requested) => ({
      requested,
      entry: entryOf(requested, context),
    }))
    const entries = items.flatMap(({ entry }) => ('code' in entry ? [] : [entry]))
    const hasErrors = entries.length < items.length
    return {
      operation: 'fetch',
      request: {
        waitMsMax: hasErrors ? 0 : Math.max(0, request.maxWaitMs),
        bytesMin: request.minBytes,
        bytesMax: Math.min(Math.max(0, request.maxBytes), context.responseBytesMax),
        isolation: request.isolationLevel === 1 ? 'committed' : 'uncommitted',
        skipsAborted: true,
        partitions: entries,
        ...(request.rackId !== '' && { rack: request.rackId }),
        ...(request.rackId !== '' && !fetchContext.isIncremental && { needsAllOffsets: true }),
      },
      timeoutMs: Math.max(0, request.maxWaitMs) + 30_000,
      next: (outcome) => {
        const error = topLevelErrorOf(outcome)
        const fetched = new Map(
          outcome.ok ? outcome.value.partitions.map((update) => [keyOf(update), update]) : [],
        )
        const results = items.map(({ requested, entry }): PartitionResult => {
          if ('code' in entry) return { requested, response: failed(requested, entry) }
          if (error !== undefined) return { requested, response: failed(requested, error) }
          const update = fetched.get(keyOf(entry))
          if (update === undefined) return { requested, entry }
          if (update.records.length > 0) context.sessions.markSent(requested)
          return { requested, response: responseOf(requested, update) }
        })
        if (fetchContext.isIncremental) return respond(context, fetchContext, results)
        return respondWithWatermarks(context, fetchContext, results)
      },
    }
  },
})

/** A requested partition and its response, which is absent if the partition has nothing new. */
interface PartitionResult {
  readonly requested: SessionPartition
  readonly response?: PartitionResponse
  readonly entry?: PartitionFetch
}

/**
 * A full (non-incremental) response must list every partition, including those with nothing new, because clients use
 * the watermarks to detect that they have read everything.
 */
function respondWithWatermarks(
  context: PlanContext,
  fetchContext: FetchContext,
  results: readonly PartitionResult[],
): Step<KafkaFetchResponse> {
  const idle = results.flatMap(({ entry }) => entry ?? [])
  if (idle.length === 0) return respond(context, fetchContext, results)
  return {
    operation: 'list-offsets',
    request: {
      isolation: 'committed',
      partitions: idle.flatMap(({ topicId, partition }) => [
        { topicId, partition, question: { type: 'earliest' } },
        { topicId, partition, question: { type: 'latest' } },
      ]),
    },
    next: (outcome) => {
      const listed = outcome.ok ? outcome.value.partitions : []
      const indexes = new Map(idle.map((entry, index) => [entry, 2 * index]))
      const all = results.map(({ requested, response, entry }) => {
        if (entry === undefined) return { requested, ...(response && { response }) }
        const startIndex = indexes.get(entry) ?? 0
        const [start, end] = listed.slice(startIndex, startIndex + 2)
        const error = topLevelErrorOf(outcome) ?? start?.error ?? end?.error
        if (error !== undefined || start === undefined || end === undefined)
          return { requested, response: failed(requested, error) }
        const { highWatermark, offset: lastStableOffset = highWatermark } = end
        const watermarks = { highWatermark, lastStableOffset, logStartOffset: start.offset ?? -1 }
        return { requested, response: { ...failed(requested, undefined), ...watermarks } }
      })
      return respond(context, fetchContext, all)
    },
  }
}

function respond(
  context: PlanContext,
  fetchContext: FetchContext,
  results: readonly PartitionResult[],
): Step<KafkaFetchResponse> {
  const topics = new Map<
    string,
    { topic: string; topicId: string; partitions: PartitionResponse[] }
  >()
  let hints: LeaderHints | undefined
  for (const result of results) {
    let { response } = result
    if (response === undefined) continue
    const { topic, topicId } = result.requested
    if (response.errorCode !== 0 && context.version >= leaderHintsFrom) {
      hints ??= new LeaderHints(context)
      const { partitionIndex, errorCode } = response
      response = {
        ...response,
        ...hints.hintFor({ name: topic, topicId }, partitionIndex, errorCode),
      }
    }
    const key = topic + topicId
    const group = topics.get(key)
    if (group === undefined) topics.set(key, { topic, topicId, partitions: [response] })
    else group.partitions.push(response)
  }
  const { sessionId } = fetchContext
  const nodeEndpoints = hints?.nodeEndpoints() ?? []
  return { response: { errorCode: 0, sessionId, responses: [...topics.values()], nodeEndpoints } }
}

function entryOf(
  { topic, topicId, request }: SessionPartition,
  { topics }: PlanContext,
): PartitionFetch | ItemError {
  const named = { name: topic, topicId }
  const id = topicIdOf(topics, named)
  const partition = toPartitionIndex(request.partition)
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

function errorNumberOf({ topic, topicId }: SessionPartition, error: ItemError | undefined): number {
  return errorNumber(error && errorForClient({ name: topic, topicId }, error).code)
}

function failed(requested: SessionPartition, error: ItemError | undefined): PartitionResponse {
  return {
    partitionIndex: requested.request.partition,
    errorCode: errorNumberOf(requested, error),
    highWatermark: -1,
    abortedTransactions: null,
    records: [],
  }
}

function responseOf(requested: SessionPartition, update: PartitionFetched): PartitionResponse {
  const { error, highWatermark, lastStableOffset, logStartOffset, records, aborted } = update
  return {
    partitionIndex: requested.request.partition,
    errorCode: errorNumberOf(requested, error),
    highWatermark,
    lastStableOffset,
    logStartOffset,
    preferredReadReplica: update.preferredReadReplica ?? -1,
    abortedTransactions:
      aborted?.map(({ producerId, first }) => ({ producerId, firstOffset: first })) ?? null,
    records,
  }
}
