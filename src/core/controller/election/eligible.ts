/**
 * Elects a leader from the eligible leader replicas (KIP-966). They left the ISR while it was below min ISR and the
 * high watermark could not advance, so they have every record below the high watermark.
 */
import { type NodeId } from '../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'

/** Picks the first live replica in the ELR. */
export function electEligible(election: ElectionContext): NodeId | undefined {
  const { elr, replicas, isEligible } = election
  return replicas.find((replica) => elr.includes(replica) && isEligible(replica))
}
