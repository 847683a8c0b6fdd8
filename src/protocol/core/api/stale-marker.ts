/**
 * Coordinator epoch fencing: partitions and group coordinators reject transaction markers from a replaced transaction
 * coordinator. This matters only for producers that keep their epoch across transactions (Kafka clients before
 * KIP-890). Their transactions are indistinguishable, so a delayed marker would end the next transaction.
 */
import { reject, type Rejection } from './error-code.ts'

/** The fields of a transaction marker that the check needs. */
export interface CoordinatorMarker {
  readonly producerId: number
  readonly coordinatorEpoch: number
  readonly hasNewEpoch?: true
}

/**
 * Returns an error if the marker is stale. `seen` has the latest coordinator epoch stored for the producer and the time
 * since its last write. The fence expires after `timeoutMsMax`, which no transaction outlives. If epochs ever regress,
 * as after a metadata recovery, transactions therefore do not hang permanently.
 */
export function rejectStaleMarker(
  { producerId, coordinatorEpoch, hasNewEpoch }: CoordinatorMarker,
  seen: { readonly coordinatorEpoch: number; readonly ageMs: number },
  timeoutMsMax: number,
): Rejection | undefined {
  if (hasNewEpoch === true || seen.ageMs > timeoutMsMax) return undefined
  if (coordinatorEpoch >= seen.coordinatorEpoch) return undefined
  const message = `The coordinator of producer ${producerId} is now at epoch ${seen.coordinatorEpoch}, not ${coordinatorEpoch}.`
  return reject('FENCED_LEADER_EPOCH', message)
}
