/** Tests of the transaction admin APIs that `kafka-transactions.sh` uses. */
import { expect, test } from 'vitest'
import { partitionIndex, type TopicId, topicId } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import {
  describeProducers,
  describeTransactions,
  listTransactions,
} from '../../../../../src/protocol/kafka/core/apis/admin/transaction-admin.ts'
import { runPlan } from './run-plan.ts'

const topic = topicId('BBBBBBBBBBBBBBBBBBBBBB')
const open = { transactionalId: 'ledger', producerId: 7, producerEpoch: 2 }

test('ListTransactions uses Kafka’s state names, and reports unknown state filters', () => {
  const request = {
    stateFilters: ['PrepareCommit', 'Dead'],
    producerIdFilters: [],
    durationFilter: 5,
    transactionalIdPattern: null,
  }
  const transactions = [{ ...open, state: 'prepare-commit' }]
  expect(runPlan(listTransactions, request, { ok: true, value: { transactions } })).toEqual([
    { states: ['prepare-commit'], runsLongerThanMs: 5 },
    {
      response: {
        errorCode: 0,
        unknownStateFilters: ['Dead'],
        transactionStates: [
          { transactionalId: 'ledger', producerId: 7, transactionState: 'PrepareCommit' },
        ],
      },
    },
  ])
})

test('DescribeTransactions returns a transaction’s partitions, or an error for an unknown ID', () => {
  const topics = [{ topic: 'orders', partitions: [partitionIndex(3)] }]
  const transaction = { ...open, state: 'ongoing', timeoutMs: 60_000, startedAtMs: 5, topics }
  const error = reject('TRANSACTIONAL_ID_NOT_FOUND', 'no')
  const value = { transactions: [{ transactionalId: 'ledger', transaction }, { error }] }
  const request = { transactionalIds: ['ledger', 'other'] }
  expect(runPlan(describeTransactions, request, { ok: true, value })[1]).toMatchObject({
    response: {
      transactionStates: [
        { errorCode: 0, transactionState: 'Ongoing', transactionStartTimeMs: 5, topics },
        { errorCode: 105, transactionalId: 'other', topics: [] },
      ],
    },
  })
})

test('DescribeProducers returns each producer’s last timestamp and open transaction start offset', () => {
  const idle = { producerId: 7, producerEpoch: 2, idleMs: 100 }
  const producers = [idle, { ...idle, lastSequence: 4, transactionStart: 9 }]
  const request = {
    topics: [
      { name: 'orders', partitionIndexes: [3] },
      { name: 'nowhere', partitionIndexes: [0] },
    ],
  }
  const idOf = (name: string): TopicId | undefined => (name === 'orders' ? topic : undefined)
  const context = { wallMs: () => 5000, topics: { idOf, nameOf: () => undefined } }
  const outcome = { ok: true, value: { partitions: [{ producers }] } } as const
  const expected = { producerId: 7, producerEpoch: 2, lastTimestamp: 4900, coordinatorEpoch: -1 }
  expect(runPlan(describeProducers, request, outcome, context)).toMatchObject([
    { partitions: [{ topicId: topic, partition: 3 }] },
    {
      response: {
        topics: [
          {
            partitions: [
              {
                partitionIndex: 3,
                errorCode: 0,
                activeProducers: [
                  { ...expected, lastSequence: -1, currentTxnStartOffset: -1 },
                  { ...expected, lastSequence: 4, currentTxnStartOffset: 9 },
                ],
              },
            ],
          },
          { partitions: [{ errorCode: 3, activeProducers: [] }] },
        ],
      },
    },
  ])
})
