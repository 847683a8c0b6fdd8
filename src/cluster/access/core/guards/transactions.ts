/** Authorization guards for the transaction APIs. */
import { type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type Access } from '../authorizer.ts'
import {
  type Guard,
  mayDescribe,
  needsCluster,
  needsGroup,
  needsTransaction,
  splitAllowed,
} from './guard.ts'

const readGroup = needsGroup('read')

export const addPartitions: Guard<'add-partitions-to-transaction'> = (access, request) =>
  needsTransaction(access, request) ??
  request.topics
    .map(({ topic }) => access.denial('write', { type: 'topic', name: topic }))
    .find((denial) => denial !== undefined)

export const addOffsets: Guard<'add-offsets-to-transaction'> = (access, request) =>
  needsTransaction(access, request) ?? readGroup(access, request)

const isNode = needsCluster('cluster-action')
const altersCluster = needsCluster('alter')

/** As in Kafka, an operator with Alter on the cluster may abort a transaction. Only nodes may commit one. */
export const writeMarkers: Guard<'write-transaction-markers'> = (access, { markers }) => {
  const denial = isNode(access)
  if (denial === undefined || markers.some(({ isCommit }) => isCommit)) return denial
  return altersCluster(access)
}

export const describeTransactions: Guard<'describe-transactions'> = (
  access,
  { transactionalIds },
) => {
  const split = splitAllowed(
    transactionalIds,
    (transactionalId) => describeDenial(access, transactionalId),
    (transactionalId, error) => ({ transactionalId, error }),
  )
  const allowed = split?.allowed ?? transactionalIds
  return {
    ...(allowed.length > 0 && { request: { transactionalIds: allowed } }),
    complete: (response) => {
      const visible = (response?.transactions ?? []).map(({ transaction, ...described }) => ({
        ...described,
        ...(transaction && {
          transaction: {
            ...transaction,
            topics: transaction.topics.filter(({ topic }) => mayDescribe(access, 'topic', topic)),
          },
        }),
      }))
      return { transactions: split?.merge(visible) ?? visible }
    },
  }
}

export const listTransactions: Guard<'list-transactions'> = (access, request) => ({
  request,
  complete: (response) => ({
    ...response,
    transactions: (response?.transactions ?? []).filter(
      ({ transactionalId }) => describeDenial(access, transactionalId) === undefined,
    ),
  }),
})

function describeDenial(access: Access, transactionalId: string): Rejection | undefined {
  return access.denial('describe', { type: 'transactional-id', name: transactionalId })
}
