/**
 * The rule by which partitions and group coordinators reject the marker of a transaction coordinator that was replaced.
 * Only producers that keep their epoch need it (Kafka's clients before KIP-890): their transactions cannot be told apart,
 * so a late marker would end the next one.
 */
import { refuse, type Refusal } from './error-code.ts'

/** A marker, as far as this rule reads it. */
export interface CoordinatorMarker {
  readonly producerId: number
  readonly coordinatorEpoch: number
  readonly hasNewEpoch?: true
}

/**
 * `seen`: the newest coordinator epoch stored for the producer, and how long ago the producer last wrote. No transaction
 * outlives `timeoutMsMax`, so the fence ends then: if epochs ever fall, after a metadata recovery, nothing hangs permanently.
 */
export function refuseStaleMarker(
  { producerId, coordinatorEpoch, hasNewEpoch }: CoordinatorMarker,
  seen: { readonly coordinatorEpoch: number; readonly ageMs: number },
  timeoutMsMax: number,
): Refusal | undefined {
  if (hasNewEpoch === true || seen.ageMs > timeoutMsMax) return undefined
  if (coordinatorEpoch >= seen.coordinatorEpoch) return undefined
  const message = `The coordinator of producer ${producerId} is now at epoch ${seen.coordinatorEpoch}, not ${coordinatorEpoch}.`
  return refuse('FENCED_LEADER_EPOCH', message)
}
