/** Sends AddPartitionsToTxn to a producer's transaction coordinator on the producer's behalf (KIP-890). */
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import { transactionsTopic } from '../../protocol/core/api/internal-topics.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../protocol/core/api/transactions.ts'
import { coordinatorPartition } from '../coordinators/core/coordinator-partition.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { type LeaderCalls, type LeaderLookup } from '../state-machine/leader-calls.ts'

export interface AddPartitionsDeps {
  readonly metadata: Pick<MetadataPublisher, 'current'>
  readonly leaderCalls: LeaderCalls
}

const attemptTimeoutMs = 5000

/** Returns the coordinator's response, or a retriable error at the deadline. */
export async function addPartitionsToTransaction(
  { metadata, leaderCalls }: AddPartitionsDeps,
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
): Promise<Outcome<AddPartitionsToTransactionResponse>> {
  const name = `“${request.transactionalId}”`
  const topicId = metadata.current().topicIds.get(transactionsTopic)
  if (topicId === undefined)
    return reject(
      'INVALID_PRODUCER_ID_MAPPING',
      `no producer has initialized the transactional ID ${name}`,
    )
  const coordinator: LeaderLookup = () => {
    const partitions = metadata.current().topics.get(topicId)?.partitions
    return partitions?.[coordinatorPartition(request.transactionalId, partitions.length)]?.leader
  }
  const call = { api: 'add-partitions-to-transaction', request } as const
  return (
    (await leaderCalls.call(coordinator, () => call, { deadlineAtMs, attemptTimeoutMs })) ??
    reject('COORDINATOR_NOT_AVAILABLE', `the coordinator of ${name} did not respond`)
  )
}
