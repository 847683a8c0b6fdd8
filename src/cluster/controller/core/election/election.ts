/**
 * Elects the next leader of a partition by trying five strategies in order:
 *
 *     clean      an ISR member (the preferred replica, if that is requested and it is in the ISR)
 *     eligible   an ELR member, which has every record below the high watermark (KIP-966)
 *     compared   the longest log of an ELR member, if each may have been restored from an older copy
 *     at risk    the longest log of any replica, once all last known ELR members are back and none has lost its log
 *     unclean    the live replica with the most complete log, if allowed; may lose records
 *
 * After `sluice quorum recover`, `after-recovery.ts` replaces the first four.
 */
import { type NodeId } from '../../../../base/id.ts'
import { electAfterRecovery } from './after-recovery.ts'
import { type ElectionContext, type ElectionResult } from './election-context.ts'
import { electClean } from './clean.ts'
import { electByComparison, electEligible } from './eligible.ts'
import { electPreferred } from './preferred.ts'
import { electAtRisk, electUnclean } from './unclean.ts'

/** Returns undefined if no replica may lead yet. */
export function elect(election: ElectionContext): ElectionResult | undefined {
  if (election.designated !== undefined) return asUnclean(election.designated)
  if (election.isRecovering)
    return electAfterRecovery(election) ?? asUnclean(electUnclean(election))
  const safe = electPreferred(election) ?? electClean(election) ?? electEligible(election)
  if (safe !== undefined) return { leader: safe, isUnclean: false }
  const compared = electByComparison(election)
  if (compared !== undefined) return compared === 'wait' ? undefined : compared
  return asUnclean(electAtRisk(election) ?? electUnclean(election))
}

function asUnclean(leader: NodeId | undefined): ElectionResult | undefined {
  return leader === undefined ? undefined : { leader, isUnclean: true }
}
