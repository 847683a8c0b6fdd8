/**
 * Elects the next leader of a partition. There are four ways, each in a file of its own, tried in this order:
 *
 *     clean      a member of the ISR (or, when asked for, the preferred replica if it is in it)
 *     eligible   a member of the ELR: has everything below the high watermark (KIP-966)
 *     at risk    all of the last ISR and ELR are back, none of them corrupt: the longest
 *     unclean    the live replica with the most complete log, where that is allowed: may lose records
 *
 * After `sluice quorum recover`, `after-recovery.ts` takes the place of the first three.
 */
import { type NodeId } from '../../../base/id.ts'
import { electAfterRecovery } from './after-recovery.ts'
import { type Ballot } from './ballot.ts'
import { electClean } from './clean.ts'
import { electEligible } from './eligible.ts'
import { electPreferred } from './preferred.ts'
import { electAtRisk, electUnclean } from './unclean.ts'

/** The winner, and whether committed records may be lost by it. */
export interface Elected {
  readonly leader: NodeId
  readonly isUnclean: boolean
}

/** The next leader, or undefined while no replica may lead. */
export function elect(ballot: Ballot): Elected | undefined {
  if (ballot.isRecovering) return electAfterRecovery(ballot) ?? asUnclean(electUnclean(ballot))
  const safe = electPreferred(ballot) ?? electClean(ballot) ?? electEligible(ballot)
  if (safe !== undefined) return { leader: safe, isUnclean: false }
  return asUnclean(electAtRisk(ballot) ?? electUnclean(ballot))
}

function asUnclean(leader: NodeId | undefined): Elected | undefined {
  return leader === undefined ? undefined : { leader, isUnclean: true }
}
