/** Fetch. Record batches are sent as the slices that the log returned, without copying. */
import { epoch, offset, type TopicId } from '../../../../base/id.ts'
import { type Writable } from '../../../../base/writable.ts'
import { type ErrorCode, type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import {
  fetchedBytes,
  type FetchRequest,
  type FetchResponse,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../core/api/fetch.ts'
import { PartitionMap } from '../../../../base/partition-map.ts'
import { type Read, type Written } from '../schema.ts'
import { fetchApi } from '../schemas/log.ts'
import { LeaderHints } from './leader-hints.ts'
import { errorForClient, unknownTopic } from './partition-mapping.ts'
import { type FetchContext, type SessionPartition, type SessionTopic } from './fetch-sessions.ts'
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
    const call = planEntries(request, context, session)
    const { entries, unread, checks } = call
    if (checks.length === 0) return read(call, entries)
    return checkDivergence(checks, (diverged) => {
      for (const { requested, entry } of checks) {
        const found = diverged.get(entry)
        if (found === undefined) continue
        unread.push(
          'code' in found
            ? { requested, response: failed(requested, found) }
            : { requested, entry, divergingEpoch: found },
        )
      }
      return read(
        call,
        entries.filter((entry) => !diverged.has(entry)),
      )
    })
  },
})

/** One request, with the partitions of its session. */
interface FetchCall {
  readonly request: Read<typeof fetchApi.request>
  readonly context: PlanContext
  readonly session: FetchContext
  /** The entries of the session's valid partitions, in order. */
  readonly entries: readonly PartitionFetch[]
  /** The partitions that get an error or a diverging epoch, instead of being read. */
  readonly unread: PartitionResult[]
  readonly checks: readonly EpochCheck[]
}

/** A requested partition with its response, or with the entry for which nothing has been found yet. */
interface PartitionResult {
  readonly requested: SessionPartition
  readonly response?: PartitionResponse
  readonly entry?: PartitionFetch
  /** The partition gets this and its watermarks instead of records. */
  readonly divergingEpoch?: DivergingEpoch
}

/** An unchanged partition of a session keeps its entry, from which the broker sees that it is unchanged. */
function planEntries(
  request: FetchCall['request'],
  context: PlanContext,
  session: FetchContext,
): FetchCall {
  const entries: PartitionFetch[] = []
  const unread: PartitionResult[] = []
  const checks: EpochCheck[] = []
  let topic: SessionTopic | undefined
  let id: TopicId | undefined
  for (const requested of session.partitions) {
    if (requested.topic !== topic) id = topicIdOf(context.topics, namedAs(requested.topic, context))
    topic = requested.topic
    if (requested.entry !== undefined && requested.entry.topicId === id) {
      entries.push(requested.entry)
      continue
    }
    const entry = entryOf(requested, id, context)
    if ('code' in entry) {
      unread.push({ requested, response: failed(requested, entry) })
      continue
    }
    const { lastFetchedEpoch } = requested.request
    if (session.isIncremental) entry.knownStartOffset = requested.reportedStartOffset
    if (lastFetchedEpoch >= 0) checks.push({ requested, entry, lastFetchedEpoch })
    else if (session.isIncremental) requested.entry = entry
    entries.push(entry)
  }
  return { request, context, session, entries, unread, checks }
}

function read(call: FetchCall, entries: readonly PartitionFetch[]): Step<KafkaFetchResponse> {
  const { request, context, session } = call
  const hasErrors = call.unread.length > 0
  const fetched: Writable<FetchRequest> = {
    waitMsMax: hasErrors ? 0 : Math.max(0, request.maxWaitMs),
    bytesMin: request.minBytes,
    bytesMax: Math.min(Math.max(0, request.maxBytes), context.responseBytesMax()),
    isolation: request.isolationLevel === readCommitted ? 'committed' : 'uncommitted',
    skipsAborted: true,
    partitions: entries,
  }
  if (request.rackId !== '') fetched.rack = request.rackId
  if (request.rackId !== '' && !session.isIncremental) fetched.needsAllOffsets = true
  return {
    operation: 'fetch',
    request: fetched,
    timeoutMs: Math.max(0, request.maxWaitMs) + 30_000,
    next: (outcome) => {
      const isSparse = session.isIncremental && !hasErrors
      const results =
        (isSparse && outcome.ok ? updatedResults(call, outcome.value) : undefined) ??
        allResults(call, outcome)
      if (outcome.ok && isLimited(fetched, outcome.value))
        for (const { requested, response } of results)
          if ((response?.records?.length ?? 0) > 0) context.sessions.markSent(requested)
      return isSparse ? respond(call, results) : respondWithWatermarks(call, results)
    },
  }
}

/**
 * Returns a result for each update, if every partition of the session was read. Returns undefined unless the updates are
 * in request order, which denied partitions may disturb.
 */
function updatedResults(
  call: FetchCall,
  { partitions: updates }: FetchResponse,
): readonly PartitionResult[] | undefined {
  const results: PartitionResult[] = []
  for (let index = 0, update; (update = updates[results.length]) !== undefined; index++) {
    const entry = call.entries[index]
    const requested = call.session.partitions[index]
    if (entry === undefined || requested === undefined) return undefined
    if (entry.partition === update.partition && entry.topicId === update.topicId)
      results.push({ requested, response: responseOf(requested, update, call) })
  }
  return results
}

/** Returns a result for each partition of the session. */
function allResults(call: FetchCall, outcome: Outcome<FetchResponse>): readonly PartitionResult[] {
  const error = topLevelErrorOf(outcome)
  const updates = new PartitionMap<PartitionFetched>()
  if (outcome.ok) for (const update of outcome.value.partitions) updates.set(update, update)
  const unread = new Map(call.unread.map((result) => [result.requested, result]))
  const checked = new Set(call.checks.map(({ requested }) => requested))
  let entryCount = 0
  return call.session.partitions.map((requested): PartitionResult => {
    const hasEntry = !unread.has(requested) || checked.has(requested)
    const entry = hasEntry ? call.entries[entryCount++] : undefined
    const result = unread.get(requested) ?? { requested, ...(entry && { entry }) }
    if (result.entry === undefined) return result
    if (error !== undefined) return { requested, response: failedRead(requested, error) }
    const update = updates.get(result.entry)
    return update ? { requested, response: responseOf(requested, update, call) } : result
  })
}

/** Whether the size limit may have cost a partition some of its records, so that the order of the partitions matters. */
function isLimited({ bytesMax }: FetchRequest, response: FetchResponse): boolean {
  return (
    response.partitions.some(({ records }) => records.length === 0) ||
    fetchedBytes(response) >= bytesMax / 2
  )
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
  const responses: TopicResponse[] = []
  /** Created by the second topic. */
  let byTopic: Map<SessionTopic, TopicResponse> | undefined
  let hints: LeaderHints | undefined
  for (const result of results) {
    let { response } = result
    const { requested } = result
    if (response === undefined || (session.isIncremental && !hasNews(response, requested))) continue
    const { topic } = requested
    const { logStartOffset = -1 } = response
    if (logStartOffset !== requested.reportedStartOffset) requested.entry = undefined
    requested.reportedHighWatermark = response.highWatermark
    requested.reportedStartOffset = logStartOffset
    if (response.errorCode !== 0 && context.version >= leaderHintsFrom) {
      hints ??= new LeaderHints(context)
      response = {
        ...response,
        ...hints.hintFor(topic, response.partitionIndex, response.errorCode),
      }
    }
    const [first] = responses
    const group = first?.of === topic ? first : byTopic?.get(topic)
    if (group !== undefined) {
      group.partitions.push(response)
      continue
    }
    const added = { of: topic, topic: topic.name, topicId: topic.topicId, partitions: [response] }
    if (responses.push(added) > 1) (byTopic ??= new Map()).set(topic, added)
  }
  const { sessionId } = session
  const nodeEndpoints = hints?.nodeEndpoints() ?? []
  return { response: { errorCode: 0, sessionId, responses, nodeEndpoints } }
}

interface TopicResponse {
  readonly of: SessionTopic
  readonly topic: string
  readonly topicId: string
  readonly partitions: PartitionResponse[]
}

/** Whether an incremental response must list the partition. */
function hasNews(response: PartitionResponse, requested: SessionPartition): boolean {
  return (
    response.highWatermark !== requested.reportedHighWatermark ||
    (response.records?.length ?? 0) > 0 ||
    response.errorCode !== 0 ||
    response.logStartOffset !== requested.reportedStartOffset ||
    (response.preferredReadReplica ?? -1) >= 0 ||
    response.divergingEpoch !== undefined
  )
}

function namedAs({ name, topicId }: SessionTopic, { version }: PlanContext) {
  return { name: version < topicIdsFrom ? name : null, topicId }
}

function entryOf(
  { topic, request }: SessionPartition,
  id: TopicId | undefined,
  context: PlanContext,
): Writable<PartitionFetch> | ItemError {
  const { topics } = context
  const partition = toPartitionIndex(request.partition)
  if (id === undefined) return unknownTopic(topics, namedAs(topic, context))
  if (partition === undefined)
    return unknownTopic(topics, { name: topics.nameOf(id) ?? null, topicId: topic.topicId })
  if (request.fetchOffset < 0) {
    return { code: 'OFFSET_OUT_OF_RANGE', message: `there is no offset ${request.fetchOffset}` }
  }
  const entry: Writable<PartitionFetch> = {
    topicId: id,
    partition,
    fetchOffset: offset(request.fetchOffset),
    bytesMax: Math.max(0, request.partitionMaxBytes),
  }
  if (request.currentLeaderEpoch >= 0) entry.leaderEpoch = epoch(request.currentLeaderEpoch)
  return entry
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
  return failed(requested, error && errorForClient(requested.topic, error))
}

/** The last epoch that both logs have, and where it ends in the leader's. */
interface DivergingEpoch {
  readonly epoch: number
  readonly endOffset: number
}

interface EpochCheck {
  readonly requested: SessionPartition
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
