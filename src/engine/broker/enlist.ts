/** Asks the coordinator of a transactional id, wherever it is, to take a partition into the producer's transaction. */
import { type ErrorCode, refuse, type Outcome } from '../../core/api/error-code.ts'
import {
  type AddPartitionsToTransactionRequest,
  type AddPartitionsToTransactionResponse,
} from '../../core/api/transactions.ts'
import { coordinatorPartition } from '../../core/coordinator/coordinator-partition.ts'
import { transactionsTopic } from '../../core/api/internal-topics.ts'
import { type Clock } from '../ports/clock.ts'
import { type MetadataPublisher } from '../quorum/metadata-publisher.ts'
import { sleep } from '../runtime/sleep.ts'
import { type PeerLinks } from './peer-links.ts'

export interface EnlistParts {
  readonly clock: Clock
  readonly metadata: Pick<MetadataPublisher, 'current'>
  readonly peerLinks: PeerLinks
}

const pauseMs = 10
const requestTimeoutMs = 5000

/**
 * Codes for which the request is sent again: the coordinator moves, or still ends the producer's last
 * transaction. Either takes milliseconds.
 */
const passingCodes: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'CONCURRENT_TRANSACTIONS',
  'COORDINATOR_LOAD_IN_PROGRESS',
  'COORDINATOR_NOT_AVAILABLE',
  'NOT_COORDINATOR',
])

/** The coordinator's answer, or why none came before the deadline. */
export async function enlist(
  { clock, metadata, peerLinks }: EnlistParts,
  request: AddPartitionsToTransactionRequest,
  deadlineAtMs: number,
): Promise<Outcome<AddPartitionsToTransactionResponse>> {
  const name = `“${request.transactionalId}”`
  let last = refuse('COORDINATOR_NOT_AVAILABLE', `the coordinator of ${name} did not respond`)
  for (
    let leftMs = deadlineAtMs - clock.nowMs();
    leftMs > 0;
    leftMs = deadlineAtMs - clock.nowMs()
  ) {
    const { topicIds, topics } = metadata.current()
    const topicId = topicIds.get(transactionsTopic)
    const partitions = topicId === undefined ? [] : (topics.get(topicId)?.partitions ?? [])
    if (partitions.length === 0)
      return refuse(
        'INVALID_PRODUCER_ID_MAPPING',
        `no producer has initialized the transactional ID ${name}`,
      )
    const leader =
      partitions[coordinatorPartition(request.transactionalId, partitions.length)]?.leader
    const call = { api: 'add-partitions-to-transaction', request } as const
    const timeoutMs = Math.min(leftMs, requestTimeoutMs)
    const outcome =
      leader === undefined ? undefined : await peerLinks.request(leader, call, { timeoutMs })
    if (outcome?.ok === true) return outcome
    if (outcome !== undefined) {
      if (!passingCodes.has(outcome.code)) return outcome
      last = outcome
    }
    await sleep(clock, pauseMs)
  }
  return last
}
