/** Tests of ShareFetch, ShareAcknowledge and share sessions. */
import { expect, test } from 'vitest'
import { topicId as topicIdOf } from '../../../../../../src/base/id.ts'
import {
  type ErrorCode,
  errorCodes,
  isRetriable,
} from '../../../../../../src/protocol/core/api/error-code.ts'
import {
  shareAcknowledge,
  shareFetch,
} from '../../../../../../src/features/queues/core/kafka/share-fetch.ts'
import { runPlan } from '../../../../protocol/kafka/core/run-plan.ts'
import { ConnectionState } from '../../../../../../src/protocol/kafka/core/apis/plan.ts'

const topicId = topicIdOf('B'.repeat(21) + 'A')
const emptyResult = { lost: [], acquired: [], records: [] }

/**
 * Returns a function that sends requests over one connection. Each call returns the requested operation, if any, and
 * the response.
 */
function connection() {
  const context = {
    connectionState: new ConnectionState(),
    topics: { idOf: () => topicId, nameOf: () => 'jobs' },
  }
  return (
    api: typeof shareFetch,
    shareSessionEpoch: number,
    overrides: object = {},
    partitions: readonly object[] = [],
  ) => {
    const limits = {
      maxWaitMs: 500,
      maxBytes: 1000,
      maxRecords: 5,
      shareAcquireMode: 0,
      isRenewAck: false,
    }
    const request = {
      groupId: 'g',
      memberId: 'm',
      shareSessionEpoch,
      topics: [],
      forgottenTopicsData: [],
      ...limits,
      ...overrides,
    }
    const steps = runPlan(
      api,
      request,
      { ok: true, value: { lockMs: 30_000, partitions } },
      context,
    )
    return steps.map((step) => (step as { readonly response?: unknown }).response ?? step)
  }
}

function withPartitions(
  acknowledgementBatches: readonly object[],
  ...indexes: readonly number[]
): object {
  const partitions = indexes.map((partitionIndex) => ({ partitionIndex, acknowledgementBatches }))
  return { topics: [{ topicId, partitions }] }
}

test('a session keeps its partitions, shares its epoch between both APIs, and releases its records on close', () => {
  const send = connection()
  expect(send(shareFetch, 1).at(-1)).toMatchObject({ errorCode: 122 })
  send(shareFetch, 0, withPartitions([], 0, 1))
  const forgottenTopicsData = [{ topicId, partitions: [0] }]
  expect(send(shareFetch, 1, { forgottenTopicsData })[0]).toMatchObject({
    partitions: [{ partition: 1 }],
  })
  expect(send(shareAcknowledge, 2)[0]).toMatchObject({ recordCountMax: 0, partitions: [] })
  expect(send(shareFetch, 2).at(-1)).toMatchObject({ errorCode: 123 })
  expect(send(shareAcknowledge, -1)[0]).toMatchObject({ isLeaving: true })
  expect(send(shareFetch, 3).at(-1)).toMatchObject({ errorCode: 122 })
})

test('acknowledgements are merged into runs of one type, and a late one gets INVALID_RECORD_STATE', () => {
  const send = connection()
  send(shareFetch, 0, withPartitions([], 0))
  const batches = [
    { firstOffset: 0, lastOffset: 3, acknowledgeTypes: [1, 1, 2, 3] },
    { firstOffset: 7, lastOffset: 9, acknowledgeTypes: [4] },
  ]
  const late = { topicId, partition: 0, ...emptyResult, lost: [{ first: 7, last: 7 }] }
  const [operation, response] = send(shareAcknowledge, 1, withPartitions(batches, 0), [late])
  const acknowledgements = [
    { first: 0, last: 1, type: 'accept' },
    { first: 2, last: 2, type: 'release' },
    { first: 3, last: 3, type: 'reject' },
    { first: 7, last: 9, type: 'renew' },
  ]
  expect(operation).toMatchObject({ partitions: [{ acknowledgements }] })
  expect(response).toMatchObject({ responses: [{ partitions: [{ errorCode: 121 }] }] })
  const invalid = withPartitions([{ firstOffset: 0, lastOffset: 2, acknowledgeTypes: [1, 1] }], 0)
  expect(send(shareAcknowledge, 2, invalid).at(-1)).toMatchObject({
    responses: [{ partitions: [{ errorCode: 42 }] }],
  })
})

test('every retriable partition error maps to a code that Kafka’s share consumer retries', () => {
  const numberOf = (code: ErrorCode): unknown => {
    const failed = { topicId, partition: 0, ...emptyResult, error: { code, message: '' } }
    const response = connection()(shareFetch, 0, withPartitions([], 0), [failed]).at(-1)
    return (response as { responses: { partitions: { errorCode: number }[] }[] }).responses[0]
      ?.partitions[0]?.errorCode
  }
  expect(new Set(errorCodes.filter(isRetriable).map(numberOf))).toEqual(new Set([2, 3, 6, 56, 100]))
})

test('a request with maxBytes 0 acquires no records, as in Kafka', () => {
  const [operation] = connection()(shareFetch, 0, { ...withPartitions([], 0), maxBytes: 0 })
  expect(operation).toMatchObject({ recordCountMax: 0 })
})
