/**
 * Distinguishes the current producer instance of a transactional ID from the instances that it has replaced. The epoch
 * alone is not enough: a timeout, an operator's abort or a lost response also leaves the current instance with an old
 * epoch.
 *
 * Invariant: once the InitProducerId of a newer instance is in the log, no older instance gets an epoch. See KIP-360
 * and KIP-588.
 */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { type ProducerIdentity } from '../../../../protocol/core/api/producer-ids.ts'
import { type TransactionIdentity } from '../../../../protocol/core/api/transactions.ts'
import { type Transaction } from './transaction.ts'

export function isSameProducer(one: ProducerIdentity, other: ProducerIdentity): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch
}

/** Whether the current instance may hold this producer ID and epoch. */
export function isCurrentInstance(from: ProducerIdentity, known: Transaction): boolean {
  const { resumableFrom: oldest } = known
  if (isSameProducer(from, known) || isSameProducer(from, oldest)) return true
  if (from.producerId === known.nextProducerId) return true
  if (from.producerId !== known.producerId || oldest.producerId !== known.producerId) return false
  return oldest.producerEpoch < from.producerEpoch && from.producerEpoch < known.producerEpoch
}

/**
 * Whether the identity with which a producer resumes had expired. A retry finds the new producer ID of its first attempt,
 * which names no predecessor, unlike the replacement of an ID whose epochs are exhausted.
 */
export function hasExpired(
  { producerId }: ProducerIdentity,
  known: Transaction | undefined,
): boolean {
  if (known === undefined) return true
  return (
    known.producerEpoch === 0 &&
    known.producerId !== producerId &&
    known.previousProducerId !== producerId
  )
}

/** Whether the coordinator aborted the last transaction without a request from its producer. */
export function isAbortedByCoordinator({ state, hasNewEpoch, raisesEpoch }: Transaction): boolean {
  return (state === 'prepare-abort' || state === 'complete-abort') && hasNewEpoch && !raisesEpoch
}

/** Rejects a request with an old epoch, and says whether its producer can recover. */
export function rejectFenced(from: TransactionIdentity, known: Transaction): Rejection {
  const { transactionalId: id } = from
  const message = !isCurrentInstance(from, known)
    ? `Another producer has “${id}” now, in epoch ${known.producerEpoch}, so this one is fenced permanently. Close it. Producers that run at the same time need different transactional IDs.`
    : isAbortedByCoordinator(known)
      ? `The open transaction of “${id}” was aborted: it took longer than its ${known.timeoutMs} ms, or an operator aborted it. The producer can start a new transaction. For the cause, run: sluice why transaction ${id}`
      : `The transaction of “${id}” in epoch ${from.producerEpoch} has already ended. The producer can start a new transaction.`
  return reject('PRODUCER_FENCED', message)
}
