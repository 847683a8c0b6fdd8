/**
 * ShareFetch and ShareAcknowledge (KIP-932). Both map to the `share-fetch` operation, for which ShareAcknowledge
 * requests no records.
 */
import { offset, topicId as topicIdOf, partitionKey } from '../../../../base/id.ts'
import {
  type ErrorCode,
  isRetriable,
  type ItemError,
} from '../../../../protocol/core/api/error-code.ts'
import {
  type Acknowledgement,
  type SharePartitionFetch,
  type SharePartitionFetched,
  type ShareFetchRequest,
} from '../api/share-groups.ts'
import { type Read } from '../../../../protocol/kafka/core/schema.ts'
import { shareAcknowledgeApi, shareFetchApi } from './share-group-messages.ts'
import { groupByTopic } from '../../../../protocol/kafka/core/apis/partition-mapping.ts'
import {
  LeaderHints,
  type NodeEndpoint,
} from '../../../../protocol/kafka/core/apis/leader-hints.ts'
import {
  errorFields,
  kafkaApi,
  toPartitionIndex,
  type Step,
  type PlanContext,
} from '../../../../protocol/kafka/core/apis/plan.ts'

type AcknowledgeMessage = Read<typeof shareAcknowledgeApi.request>
type Batch =
  AcknowledgeMessage['topics'][number]['partitions'][number]['acknowledgementBatches'][number]
type ErrorFields = ReturnType<typeof errorFields>

/** A partition to fetch from or acknowledge in, or both. */
interface RequestPartition extends ShareTopicPartition {
  readonly batches: readonly Batch[]
  readonly isFetched: boolean
}

/** The result for a partition, before it is converted to a ShareFetch or ShareAcknowledge response. */
interface PartitionResult extends Pick<SharePartitionFetched, 'acquired' | 'records'> {
  readonly topic: string
  readonly partitionIndex: number
  readonly fetched: ErrorFields
  readonly acknowledged: ErrorFields
}

type FetchLimits = Pick<
  ShareFetchRequest,
  'waitMsMax' | 'bytesMax' | 'recordCountMax' | 'takesWholeBatches'
>

const acknowledgeOnly: FetchLimits = { waitMsMax: 0, bytesMax: 0, recordCountMax: 0 }
const recordLimitMode = 1
const unknownLeader = { leaderId: -1, leaderEpoch: -1 }

export const shareFetch = kafkaApi(shareFetchApi, {
  needs: ['share-fetch'],
  plan: (request, context) => {
    const limits = {
      waitMsMax: Math.max(0, request.maxWaitMs),
      bytesMax: Math.min(Math.max(0, request.maxBytes), context.responseBytesMax()),
      recordCountMax:
        request.isRenewAck || request.maxBytes === 0 ? 0 : Math.max(0, request.maxRecords),
      ...(request.shareAcquireMode !== recordLimitMode && { takesWholeBatches: true as const }),
    }
    const forgotten = request.forgottenTopicsData.flatMap(({ topicId, partitions }) =>
      partitions.map((partitionIndex) => ({ topicId, partitionIndex })),
    )
    return planShareRequest(request, { surroundings: context, limits, forgotten }, (result) => ({
      partitionIndex: result.partitionIndex,
      ...result.fetched,
      acknowledgeErrorCode: result.acknowledged.errorCode,
      acknowledgeErrorMessage: result.acknowledged.errorMessage,
      currentLeader: unknownLeader,
      records: result.records,
      acquiredRecords: result.acquired.map(({ first, last, deliveryCount }) => {
        return {
          firstOffset: first,
          lastOffset: last,
          deliveryCount: Math.min(deliveryCount, 0x7fff),
        }
      }),
    }))
  },
})

export const shareAcknowledge = kafkaApi(shareAcknowledgeApi, {
  needs: ['share-fetch'],
  plan: (request, context) =>
    planShareRequest(request, { surroundings: context }, ({ partitionIndex, acknowledged }) => {
      return { partitionIndex, ...acknowledged, currentLeader: unknownLeader }
    }),
})

interface ShareResponse<P> extends ErrorFields {
  readonly acquisitionLockTimeoutMs: number
  readonly responses: readonly { readonly topicId: string; readonly partitions: readonly P[] }[]
  readonly nodeEndpoints: readonly NodeEndpoint[]
}

interface ShareTopicPartition {
  readonly topicId: string
  readonly partitionIndex: number
}

/** The fields of ShareFetch and ShareAcknowledge that identify a session and its epoch. */
interface ShareSessionId {
  readonly groupId: string
  readonly memberId: string
  readonly shareSessionEpoch: number
}

/** A Kafka error that makes the client start a new session. */
interface SessionError {
  readonly errorCode: number
  readonly errorMessage: string
}

interface ShareSession {
  epoch: number
  readonly partitions: Map<string, ShareTopicPartition>
}

const openingEpoch = 0
const closingEpoch = -1
const epochMax = 2_147_483_647
const sessionCountMax = 1000
const partitionCountMax = 10_000

const sessionNotFound = {
  errorCode: 122,
  errorMessage: 'This connection has no such share session.',
}
const invalidSessionEpoch = { errorCode: 123, errorMessage: 'The share session epoch is invalid.' }
const sessionLimitReached = {
  errorCode: 133,
  errorMessage: `A connection can have at most ${sessionCountMax} share sessions with ${partitionCountMax} partitions in total.`,
}

/**
 * Plans a request of either API. Without `limits` it is a ShareAcknowledge, which does not change the session's
 * partitions.
 */
function planShareRequest<P>(
  request: AcknowledgeMessage,
  options: {
    readonly surroundings: PlanContext
    readonly limits?: FetchLimits
    readonly forgotten?: readonly ShareTopicPartition[]
  },
  fieldsOf: (result: PartitionResult) => P,
): Step<ShareResponse<P>> {
  const respond = (error: ErrorFields, lockMs = 0, results: readonly PartitionResult[] = []) => {
    let hints: LeaderHints | undefined
    const withHint = (result: PartitionResult): P => {
      const { topic: topicId, partitionIndex, fetched, acknowledged } = result
      const { errorCode } = fetched.errorCode === 0 ? acknowledged : fetched
      if (errorCode === 0) return fieldsOf(result)
      hints ??= new LeaderHints(options.surroundings)
      return {
        ...fieldsOf(result),
        ...hints.hintFor({ name: null, topicId }, partitionIndex, errorCode),
      }
    }
    const responses = groupByTopic(results, withHint).map(({ topic, partitions }) => {
      return { topicId: topic, partitions }
    })
    const nodeEndpoints = hints?.nodeEndpoints() ?? []
    return { response: { ...error, acquisitionLockTimeoutMs: lockMs, responses, nodeEndpoints } }
  }
  const requestPartitions = partitionsOf(request, options)
  if ('errorCode' in requestPartitions) return respond(requestPartitions)
  const items = requestPartitions.map((requestPartition) => ({
    requestPartition,
    entry: entryOf(requestPartition, options.surroundings),
  }))
  const partitions = items.flatMap(({ entry }) => ('code' in entry ? [] : [entry]))
  const limits = options.limits ?? acknowledgeOnly
  return {
    operation: 'share-fetch',
    request: {
      groupId: request.groupId ?? '',
      memberId: request.memberId ?? '',
      ...limits,
      ...((partitions.length < items.length || partitions.some((each) => 'invalid' in each)) && {
        waitMsMax: 0,
      }),
      ...(request.shareSessionEpoch === closingEpoch && { isLeaving: true }),
      partitions,
    },
    timeoutMs: limits.waitMsMax + 30_000,
    next: (outcome) => {
      if (!outcome.ok && !isRetriable(outcome.code)) return respond(errorFields(outcome))
      const { lockMs = 0, partitions: update = [] } = outcome.ok ? outcome.value : {}
      const byKey = new Map(
        update.map((result) => [
          sharePartitionKey({ ...result, partitionIndex: result.partition }),
          result,
        ]),
      )
      const results = items.flatMap(({ requestPartition, entry }) => {
        const error = 'code' in entry ? entry : outcome.ok ? undefined : outcome
        const invalid = 'code' in entry ? undefined : entry.invalid
        return resultOf(
          requestPartition,
          error ?? byKey.get(sharePartitionKey(requestPartition)),
          invalid,
        )
      })
      return respond(errorFields(undefined), lockMs, results)
    },
  }
}

/**
 * Advances the share session. Returns the partitions that the request acknowledges in and those that the session
 * fetches.
 */
function partitionsOf(
  { groupId, memberId, shareSessionEpoch, topics }: AcknowledgeMessage,
  { surroundings: context, limits, forgotten = [] }: Parameters<typeof planShareRequest>[1],
): readonly RequestPartition[] | SessionError {
  if ((groupId ?? '') === '' || (memberId ?? '') === '')
    return { errorCode: 42, errorMessage: 'The group ID and the member ID must not be empty.' }
  const named = topics.flatMap(({ topicId, partitions }) =>
    partitions.map(({ partitionIndex, acknowledgementBatches: batches }) => {
      return { topicId, partitionIndex, batches }
    }),
  )
  if (shareSessionEpoch === openingEpoch) {
    if (limits === undefined)
      return { errorCode: 123, errorMessage: 'Only a ShareFetch request can open a share session.' }
    if (named.some(({ batches }) => batches.length > 0))
      return {
        errorCode: 42,
        errorMessage: 'The first request of a share session must not contain acknowledgements.',
      }
  }
  const sessionId = { groupId: groupId ?? '', memberId: memberId ?? '', shareSessionEpoch }
  const sessionPartitions = context.connectionState.of(ShareSessions).advance(sessionId, {
    added: limits ? named : [],
    forgotten,
  })
  if ('errorCode' in sessionPartitions) return sessionPartitions
  const requestPartitions = new Map<string, RequestPartition>()
  for (const requestPartition of limits === undefined || limits.recordCountMax === 0
    ? []
    : sessionPartitions)
    requestPartitions.set(sharePartitionKey(requestPartition), {
      ...requestPartition,
      batches: [],
      isFetched: true,
    })
  for (const requestPartition of named) {
    const { batches = [], isFetched = false } =
      requestPartitions.get(sharePartitionKey(requestPartition)) ?? {}
    if (requestPartition.batches.length > 0 || limits === undefined)
      requestPartitions.set(sharePartitionKey(requestPartition), {
        ...requestPartition,
        batches: [...batches, ...requestPartition.batches],
        isFetched,
      })
  }
  return [...requestPartitions.values()]
}

function entryOf(
  requestPartition: RequestPartition,
  { topics }: PlanContext,
): (SharePartitionFetch & { readonly invalid?: ErrorFields }) | ItemError {
  const partition = toPartitionIndex(requestPartition.partitionIndex)
  if (topics.nameOf(requestPartition.topicId) === undefined)
    return {
      code: 'UNKNOWN_TOPIC_ID',
      message: `there is no topic with the ID ${requestPartition.topicId}`,
    }
  if (partition === undefined)
    return {
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: `there is no partition ${requestPartition.partitionIndex}`,
    }
  const acknowledgements = acknowledgementsOf(requestPartition.batches)
  const topicId = topicIdOf(requestPartition.topicId)
  return {
    topicId,
    partition,
    acknowledgements: 'errorCode' in acknowledgements ? [] : acknowledgements,
    ...('errorCode' in acknowledgements && { invalid: acknowledgements }),
    ...(!requestPartition.isFetched && { wantsNothing: true }),
  }
}

/** Indexed by Kafka's acknowledge type. 0 (gap) marks an offset without a record, and is treated as accepted. */
const types = ['accept', 'accept', 'release', 'reject', 'renew'] as const

/** Converts a partition's batches. If one is invalid, none is applied, but the partition is still fetched. */
function acknowledgementsOf(batches: readonly Batch[]): readonly Acknowledgement[] | ErrorFields {
  const invalid = (message: string): ErrorFields =>
    errorFields({ code: 'INVALID_REQUEST', message })
  const acknowledgements: Acknowledgement[] = []
  let isRepeated = false
  let lastOffset = -1
  for (const batch of batches) {
    if (!addAcknowledgements(acknowledgements, batch))
      return invalid(
        'An acknowledgement must have one type from 0 to 4, or one for each of its offsets.',
      )
    if (batch.firstOffset < lastOffset)
      return invalid('Acknowledgements must be in offset order, and must not overlap.')
    // Kafka notices an overlap of one offset only when it finds the record acknowledged.
    isRepeated ||= batch.firstOffset === lastOffset
    ;({ lastOffset } = batch)
  }
  return isRepeated
    ? { ...invalidRecordState, errorMessage: 'A record is acknowledged twice.' }
    : acknowledgements
}

/** Appends one acknowledgement for each run of equal types in a batch. Returns false if the batch is invalid. */
function addAcknowledgements(acknowledgements: Acknowledgement[], batch: Batch): boolean {
  const { firstOffset, lastOffset, acknowledgeTypes: numbers } = batch
  const hasSingleType = numbers.length === 1
  if (firstOffset < 0 || lastOffset < firstOffset) return false
  if (!hasSingleType && numbers.length !== lastOffset - firstOffset + 1) return false
  let first = firstOffset
  for (const [index, number] of numbers.entries()) {
    const type = types[number]
    if (type === undefined) return false
    if (numbers[index + 1] === number) continue
    const last = hasSingleType ? lastOffset : firstOffset + index
    acknowledgements.push({ first: offset(first), last: offset(last), type })
    first = last + 1
  }
  return true
}

const invalidRecordState = {
  errorCode: 121,
  errorMessage: 'The member does not hold these records: their acquisition locks have expired.',
}

function resultOf(
  { topicId: topic, partitionIndex, batches, isFetched }: RequestPartition,
  update: SharePartitionFetched | ItemError | undefined,
  invalid: ErrorFields | undefined,
): readonly PartitionResult[] {
  if (update === undefined && invalid === undefined && isFetched) return []
  const isError = update !== undefined && 'code' in update
  const {
    error,
    acknowledgeError,
    lost = [],
    acquired = [],
    records = [],
  }: Partial<SharePartitionFetched> = isError
    ? { error: update, acknowledgeError: update }
    : (update ?? {})
  const isAcknowledgeError = error?.code === 'INVALID_REQUEST'
  const fetched = leaderErrorFields(isFetched && !isAcknowledgeError ? error : undefined)
  const acknowledgeFields =
    invalid ?? leaderErrorFields(batches.length > 0 ? acknowledgeError : undefined)
  const acknowledged =
    acknowledgeFields.errorCode === 0 && lost.length > 0 ? invalidRecordState : acknowledgeFields
  return [{ topic, partitionIndex, fetched, acknowledged, acquired, records }]
}

/**
 * The retriable partition errors that Kafka's share consumer handles. Others would make its `poll` throw, so they
 * become NOT_LEADER_OR_FOLLOWER.
 */
const shareConsumerCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  ...(['UNKNOWN_TOPIC_OR_PARTITION', 'UNKNOWN_TOPIC_ID'] as const),
  ...(['KAFKA_STORAGE_ERROR', 'CORRUPT_MESSAGE'] as const),
])

function leaderErrorFields(error: ItemError | undefined): ErrorFields {
  const isUnexpected =
    error !== undefined && isRetriable(error.code) && !shareConsumerCodes.has(error.code)
  return errorFields(isUnexpected ? { ...error, code: 'NOT_LEADER_OR_FOLLOWER' } : error)
}

/**
 * Share sessions (KIP-932): a member lists its partitions once, then sends only changes, and numbers its requests with
 * a session epoch. As in Kafka, a session ends when its connection closes.
 */
export class ShareSessions {
  readonly #sessions = new Map<string, ShareSession>()

  /**
   * Validates and bumps the session epoch, applies the changes and returns the session's partitions. Returns none if
   * the request closes the session.
   */
  advance(
    { groupId, memberId, shareSessionEpoch: epoch }: ShareSessionId,
    changes: {
      readonly added: readonly ShareTopicPartition[]
      readonly forgotten: readonly ShareTopicPartition[]
    },
  ): readonly ShareTopicPartition[] | SessionError {
    const key = `${groupId.length}:${groupId}${memberId}`
    if (epoch === openingEpoch) this.#sessions.set(key, { epoch, partitions: new Map() })
    const session = this.#sessions.get(key)
    if (session === undefined) return sessionNotFound
    if (epoch === closingEpoch) {
      this.#sessions.delete(key)
      return []
    }
    if (epoch !== session.epoch) return invalidSessionEpoch
    session.epoch = epoch === epochMax ? 1 : epoch + 1
    for (const { topicId, partitionIndex } of changes.added)
      session.partitions.set(sharePartitionKey({ topicId, partitionIndex }), {
        topicId,
        partitionIndex,
      })
    for (const partition of changes.forgotten)
      session.partitions.delete(sharePartitionKey(partition))
    let partitionCount = 0
    for (const { partitions } of this.#sessions.values()) partitionCount += partitions.size
    if (this.#sessions.size <= sessionCountMax && partitionCount <= partitionCountMax)
      return [...session.partitions.values()]
    this.#sessions.delete(key)
    return sessionLimitReached
  }
}

function sharePartitionKey({ topicId, partitionIndex }: ShareTopicPartition): string {
  return partitionKey({ topicId, partition: partitionIndex })
}
