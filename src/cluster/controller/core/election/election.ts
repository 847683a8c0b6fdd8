/**
 * Elects the next leader of a partition by trying five strategies in order:
 *
 *     clean      an ISR member (the preferred replica, if that is requested and it is in the ISR)
 *     eligible   an ELR member, which has every record below the high watermark (KIP-966)
 *     compared   the longest log of an ELR member, if each may have been restored from an older copy
 *     at risk    the longest log of any replica, once all last known ELR members are back and none has lost its log
 *     unclean    the live replica with the most complete log, if allowed; may lose records
 *
 * After `sluice quorum recover`, `electAfterRecovery` replaces the first four.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type ElectionContext, type ElectionResult } from './election-context.ts'
import { electByComparison, electEligible } from './eligible.ts'
import { electAtRisk, electUnclean, candidatesOf } from './unclean.ts'
import { healthiest } from '../replication/eligibility.ts'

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

// Elects a leader from the ISR, whose members have all committed records.

/** Keeps the current leader if it is in the ISR. Otherwise picks the first of the healthiest members. */
function electClean(election: ElectionContext): NodeId | undefined {
  const { leader, isr, replicas } = election
  if (leader !== undefined && isr.includes(leader)) return leader
  const inSync = replicas.filter((replica) => isr.includes(replica))
  return healthiest(inSync, election.severityOf)
}

// Elects the preferred replica, which is the first in the assignment.

/** Returns the preferred replica if a preferred election was requested and the replica is in the ISR. */
function electPreferred(election: ElectionContext): NodeId | undefined {
  const [preferred] = election.replicas
  if (!election.wantsPreferred || preferred === undefined) return undefined
  return election.isr.includes(preferred) ? preferred : undefined
}

// The first election of a partition after `sluice quorum recover`. The recovered metadata may be older than the logs,
// so the ELR alone does not decide: the surviving replica with the most complete log leads. Every other replica is
// truncated to that log, so the election waits for replicas that may have more records.

/**
 * How long the election waits for brokers that were declared lost. The declaration may be only the command's default,
 * and such a broker may still have its logs. An ELR member can be behind it if the metadata is stale, so it waits long
 * enough for a running broker to find the controller and register. A replica known to be out of sync waits longer.
 */
const elrGraceMs = 3000
const outOfSyncGraceMs = 15_000

/**
 * The winner, and whether it may lack committed records. What the election waits for:
 *
 *     offline replicas           an ELR member is live    no ELR member is live
 *     none                       nothing                  nothing
 *     only on lost brokers       `elrGraceMs`             `outOfSyncGraceMs`
 *     some on other brokers      their return or replacement, or an administrator's unclean election
 */
function electAfterRecovery(
  election: ElectionContext,
): { readonly leader: NodeId; readonly isUnclean: boolean } | undefined {
  const { live, offline, pending, best, isBestWiped } = candidatesOf(election)
  if (best === undefined || pending.length > 0 || isBestWiped) return undefined
  if (!offline.every(election.isDeclaredLost)) return undefined
  const hasElrMember = live.some((replica) => election.elr.includes(replica))
  const graceMs = hasElrMember ? elrGraceMs : outOfSyncGraceMs
  const isDue =
    offline.length === 0 || live.some((replica) => election.isActiveFor(replica, graceMs))
  return isDue ? { leader: best, isUnclean: !hasElrMember } : undefined
}
