/**
 * Elects the next leader of a partition by trying four strategies in order:
 *
 *     clean      an ISR member (the preferred replica, if that is requested and it is in the ISR)
 *     eligible   an ELR member, which has every record below the high watermark (KIP-966)
 *     at risk    the longest log, once all last known ELR members are back and none is corrupt
 *     unclean    the live replica with the most complete log, if allowed; may lose records
 *
 * After `sluice quorum recover`, `after-recovery.ts` replaces the first three.
 */
import { type NodeId } from '../../../base/id.ts'
import { electAfterRecovery } from './after-recovery.ts'
import { type ElectionContext } from './election-context.ts'
import { electClean } from './clean.ts'
import { electEligible } from './eligible.ts'
import { electPreferred } from './preferred.ts'
import { electAtRisk, electUnclean } from './unclean.ts'

/** The new leader, and whether electing it may lose committed records. */
export interface ElectionResult {
  readonly leader: NodeId
  readonly isUnclean: boolean
}

/** Returns undefined if no replica may lead yet. */
export function elect(election: ElectionContext): ElectionResult | undefined {
  if (election.isRecovering)
    return electAfterRecovery(election) ?? asUnclean(electUnclean(election))
  const safe = electPreferred(election) ?? electClean(election) ?? electEligible(election)
  if (safe !== undefined) return { leader: safe, isUnclean: false }
  return asUnclean(electAtRisk(election) ?? electUnclean(election))
}

function asUnclean(leader: NodeId | undefined): ElectionResult | undefined {
  return leader === undefined ? undefined : { leader, isUnclean: true }
}
