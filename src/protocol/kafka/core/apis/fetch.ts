/** Fetch. Record batches are sent as the slices that the log returned, without copying. */
import { epoch, offset } from '../../../../base/id.ts'
import { type ErrorCode, type ItemError } from '../../../core/api/error-code.ts'
import { type PartitionFetch, type PartitionFetched } from '../../../core/api/fetch.ts'
import { PartitionMap } from '../../../../base/partition-map.ts'
import { type Read, type Written } from '../schema.ts'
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

/** The first version that identifies topics by ID. */
const topicIdsFrom = 13
const readCommitted = 1

export const fetch = kafkaApi(fetchApi, {
  needs: ['fetch', 'list-offsets', 'offset-for-leader-epoch'],
  versions: '4-17',
  plan(request, context) {
    const session = context.sessions.open(request)
    if (typeof session === 'number') return { response: { errorCode: session, responses: [] } }
    const call = { request, context, session }
    const checks: EpochCheck[] = []
    const results = session.partitions.map((requested): PartitionResult => {
      const entry = entryOf(requested, call)
      if ('code' in entry) return { requested, response: failed(requested, entry) }
      const { lastFetchedEpoch } = requested.request
      if (lastFetchedEpoch >= 0) checks.push({ entry, lastFetchedEpoch })
      return { requested, entry }
    })
    if (checks.length === 0) return read(call, results)
    return checkDivergence(checks, (diverged) =>
      read(
        call,
        results.map((result) => {
          const found = result.entry && diverged.get(result.entry)
          if (found === undefined) return result
          if (!('code' in found)) return { ...result, divergingEpoch: found }
          return { requested: result.requested, response: failed(result.requested, found) }
        }),
      ),
    )
  },
})

/** One request, with the partitions of its session. */
interface FetchCall {
  readonly request: Read<typeof fetchApi.request>
  readonly context: PlanContext
  readonly session: FetchContext
}

/** A requested partition with its response, or with the entry for which nothing has been found yet. */
interface PartitionResult {
  readonly requested: SessionPartition
  readonly response?: PartitionResponse
  readonly entry?: PartitionFetch
  /** The partition gets this and its watermarks instead of records. */
  readonly divergingEpoch?: DivergingEpoch
}

function read(call: FetchCall, planned: readonly PartitionResult[]): Step<KafkaFetchResponse> {
  const { request, context, session } = call
  const entries: PartitionFetch[] = []
  for (const { entry, divergingEpoch } of planned) if (entry && !divergingEpoch) entries.push(entry)
  const hasErrors = entries.length < planned.length
  return {
    operation: 'fetch',
    request: {
      waitMsMax: hasErrors ? 0 : Math.max(0, request.maxWaitMs),
      bytesMin: request.minBytes,
      bytesMax: Math.min(Math.max(0, request.maxBytes), context.responseBytesMax()),
      isolation: request.isolationLevel === readCommitted ? 'committed' : 'uncommitted',
      skipsAborted: true,
      partitions: entries,
      ...(request.rackId !== '' && { rack: request.rackId }),
      ...(request.rackId !== '' && !session.isIncremental && { needsAllOffsets: true }),
    },
    timeoutMs: Math.max(0, request.maxWaitMs) + 30_000,
    next: (outcome) => {
      const error = topLevelErrorOf(outcome)
      const fetched = new PartitionMap<PartitionFetched>()
      if (outcome.ok) for (const update of outcome.value.partitions) fetched.set(update, update)
      const results = planned.map((result): PartitionResult => {
        const { requested, entry } = result
        if (entry === undefined) return result
        if (error !== undefined) return { requested, response: failedRead(requested, error) }
        const update = fetched.get(entry)
        if (update === undefined) return result
        if (update.records.length > 0) context.sessions.markSent(requested)
        return { requested, response: responseOf(requested, update, call) }
      })
      return session.isIncremental && !hasErrors
        ? respond(call, results)
        : respondWithWatermarks(call, results)
    },
  }
}

/**
 * A full (non-incremental) response must list every partition, including those with nothing new, because clients use
 * the watermarks to detect that they have read everything.
 */
function respondWithWatermarks(
  call: FetchCall,
  results: readonly PartitionResult[],
): Step<KafkaFetchResponse> {
  const idle = results.flatMap(({ entry }) => entry ?? [])
  if (idle.length === 0) return respond(call, results)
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
      const all = results.map(({ requested, response, entry, divergingEpoch }) => {
        if (entry === undefined) return { requested, ...(response && { response }) }
        const startIndex = indexes.get(entry) ?? 0
        const [start, end] = listed.slice(startIndex, startIndex + 2)
        const error = topLevelErrorOf(outcome) ?? start?.error ?? end?.error
        if (error !== undefined || start === undefined || end === undefined)
          return { requested, response: failedRead(requested, error) }
        const { highWatermark, offset: lastStableOffset = highWatermark } = end
        const watermarks = { highWatermark, lastStableOffset, logStartOffset: start.offset ?? -1 }
        const abortedTransactions = divergingEpoch === undefined ? noneAborted(call) : null
        const fields = {
          ...watermarks,
          abortedTransactions,
          ...(divergingEpoch && { divergingEpoch }),
        }
        return { requested, response: { ...failed(requested, undefined), ...fields } }
      })
      return respond(call, all)
    },
  }
}

function respond(
  { context, session }: FetchCall,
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
    const { topic, topicId, reported } = result.requested
    if (session.isIncremental && !hasNews(response, reported)) continue
    reported.highWatermark = response.highWatermark
    reported.logStartOffset = response.logStartOffset ?? -1
    if (response.errorCode !== 0 && context.version >= leaderHintsFrom) {
      hints ??= new LeaderHints(context)
      const { partitionIndex, errorCode } = response
      response = {
        ...response,
        ...hints.hintFor({ name: topic, topicId }, partitionIndex, errorCode),
      }
    }
    const key = context.version < topicIdsFrom ? topic : topicId
    const group = topics.get(key)
    if (group === undefined) topics.set(key, { topic, topicId, partitions: [response] })
    else group.partitions.push(response)
  }
  const { sessionId } = session
  const nodeEndpoints = hints?.nodeEndpoints() ?? []
  return { response: { errorCode: 0, sessionId, responses: [...topics.values()], nodeEndpoints } }
}

/** Whether an incremental response must list the partition. */
function hasNews(response: PartitionResponse, reported: SessionPartition['reported']): boolean {
  return (
    response.highWatermark !== reported.highWatermark ||
    (response.records?.length ?? 0) > 0 ||
    response.errorCode !== 0 ||
    response.logStartOffset !== reported.logStartOffset ||
    (response.preferredReadReplica ?? -1) >= 0 ||
    response.divergingEpoch !== undefined
  )
}

function entryOf(
  { topic, topicId, request, reported }: SessionPartition,
  { context: { topics, version }, session }: FetchCall,
): PartitionFetch | ItemError {
  const named = { name: version < topicIdsFrom ? topic : null, topicId }
  const id = topicIdOf(topics, named)
  const partition = toPartitionIndex(request.partition)
  if (id === undefined) return unknownTopic(topics, named)
  if (partition === undefined)
    return unknownTopic(topics, { name: topics.nameOf(id) ?? null, topicId })
  if (request.fetchOffset < 0) {
    return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${request.fetchOffset}` }
  }
  return {
    topicId: id,
    partition,
    fetchOffset: offset(request.fetchOffset),
    bytesMax: Math.max(0, request.partitionMaxBytes),
    ...(request.currentLeaderEpoch >= 0 && { leaderEpoch: epoch(request.currentLeaderEpoch) }),
    ...(session.isIncremental && { knownStartOffset: reported.logStartOffset }),
  }
}

/** The errors that Kafka finds before it reads a log. Its response then has an empty list of aborted transactions. */
const unreadCodes: ReadonlySet<ErrorCode | undefined> = new Set<ErrorCode>([
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
  'TOPIC_AUTHORIZATION_FAILED',
])

function failed({ request }: SessionPartition, error: ItemError | undefined): PartitionResponse {
  return {
    partitionIndex: request.partition,
    errorCode: errorNumber(error?.code),
    highWatermark: -1,
    abortedTransactions: unreadCodes.has(error?.code) ? [] : null,
    records: [],
  }
}

function noneAborted({ request }: FetchCall): readonly never[] | null {
  return request.isolationLevel === readCommitted ? [] : null
}

function responseOf(
  requested: SessionPartition,
  update: PartitionFetched,
  call: FetchCall,
): PartitionResponse {
  const { error, highWatermark, lastStableOffset, logStartOffset, records, aborted } = update
  const { preferredReadReplica = -1 } = update
  if (error !== undefined) return failedRead(requested, error)
  return {
    partitionIndex: requested.request.partition,
    errorCode: 0,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    preferredReadReplica,
    abortedTransactions:
      aborted?.map(({ producerId, first }) => ({ producerId, firstOffset: first })) ??
      (preferredReadReplica < 0 ? noneAborted(call) : null),
    records,
  }
}

function failedRead(requested: SessionPartition, error: ItemError | undefined): PartitionResponse {
  const { topic: name, topicId } = requested
  return failed(requested, error && errorForClient({ name, topicId }, error))
}

/** The last epoch that both logs have, and where it ends in the leader's. */
interface DivergingEpoch {
  readonly epoch: number
  readonly endOffset: number
}

interface EpochCheck {
  readonly entry: PartitionFetch
  readonly lastFetchedEpoch: number
}

/**
 * Truncation detection in Fetch (KIP-595). A client may send the leader epoch of the last record that it fetched. If
 * the leader's log does not continue that record, the client gets the point of divergence instead of records.
 *
 * Calls `next` with the entries that must not be read. An entry that this broker cannot check is left to the fetch.
 */
function checkDivergence<Response>(
  checks: readonly EpochCheck[],
  next: (diverged: ReadonlyMap<PartitionFetch, DivergingEpoch | ItemError>) => Step<Response>,
): Step<Response> {
  const partitions = checks.map(
    ({ entry: { topicId, partition, leaderEpoch }, lastFetchedEpoch }) => ({
      topicId,
      partition,
      epoch: epoch(lastFetchedEpoch),
      ...(leaderEpoch !== undefined && { leaderEpoch }),
    }),
  )
  return {
    operation: 'offset-for-leader-epoch',
    request: { partitions },
    next: (outcome) => {
      const diverged = new Map<PartitionFetch, DivergingEpoch | ItemError>()
      for (const [index, { entry, lastFetchedEpoch }] of checks.entries()) {
        const result = outcome.ok ? outcome.value.partitions[index] : undefined
        if (result === undefined || result.error !== undefined) continue
        const { end } = result
        if (end === undefined)
          diverged.set(entry, {
            code: 'OFFSET_OUT_OF_RANGE',
            message: `there is no leader epoch ${lastFetchedEpoch}`,
          })
        else if (end.epoch < lastFetchedEpoch || end.endOffset < entry.fetchOffset)
          diverged.set(entry, end)
      }
      return next(diverged)
    },
  }
}
