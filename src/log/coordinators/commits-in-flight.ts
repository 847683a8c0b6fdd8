/**
 * The transactional offset commits that wait for their shard or for the transaction coordinator. A producer that adds
 * its group explicitly keeps its epoch from one transaction to the next. If a marker overtakes such a commit, only this
 * class can tell that it belongs to the transaction that has ended, like Kafka's verification guard (KIP-890).
 */
import { reject, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type CommitOffsetsRequest } from '../../protocol/core/api/group-offsets.ts'
import { endedEpochOf, type TransactionEnd } from './core/group/offsets.ts'

export class CommitsInFlight {
  /** Whether a marker has overtaken each request. */
  readonly #isOvertaken = new Map<CommitOffsetsRequest, boolean>()

  add(request: CommitOffsetsRequest): void {
    this.#isOvertaken.set(request, false)
  }

  delete(request: CommitOffsetsRequest): void {
    this.#isOvertaken.delete(request)
  }

  /** Must be called in the turn in which the marker is submitted to the shard. Returns true if its producer has a commit in flight. */
  onMarker(end: TransactionEnd): boolean {
    let isCommitting = false
    for (const request of this.#isOvertaken.keys()) {
      const { transaction } = request
      if (transaction?.producerId !== end.producerId) continue
      isCommitting = true
      if (transaction.addsGroup && transaction.producerEpoch <= endedEpochOf(end))
        this.#isOvertaken.set(request, true)
    }
    return isCommitting
  }

  /** The error is retriable, because the marker may have been a duplicate for an earlier transaction. */
  rejectOvertaken(request: CommitOffsetsRequest): Rejection | undefined {
    if (this.#isOvertaken.get(request) !== true) return undefined
    const message = 'A transaction of this producer ended while its offsets were being committed.'
    return reject('COORDINATOR_NOT_AVAILABLE', message)
  }
}
