/**
 * The first election of a partition after `sluice quorum recover`. The recovered metadata may be older than the logs,
 * so the ELR alone does not decide: the surviving replica with the most complete log leads. Every other replica is
 * truncated to that log, so the election waits for replicas that may have more records.
 */
import { type NodeId } from '../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'
import { candidatesOf } from './unclean.ts'

/** How long an out-of-sync replica waits for brokers that were declared lost, in case one of them restarts. */
const recoveryGraceMs = 15_000

/**
 * The winner, and whether it may lack committed records. What the election waits for:
 *
 *     offline replicas           an ELR member is live    no ELR member is live
 *     none                       nothing                  nothing
 *     only on lost brokers       nothing                  the grace period
 *     some on other brokers      their return or replacement, or an administrator's unclean election
 */
export function electAfterRecovery(
  election: ElectionContext,
): { readonly leader: NodeId; readonly isUnclean: boolean } | undefined {
  const { live, offline, pending, best, isBestWiped } = candidatesOf(election)
  if (best === undefined || pending.length > 0 || isBestWiped) return undefined
  if (!offline.every(election.isDeclaredLost)) return undefined
  const hasElrMember = live.some((replica) => election.elr.includes(replica))
  const isGraceOver = live.some((replica) => election.isActiveFor(replica, recoveryGraceMs))
  const isDue = hasElrMember || isGraceOver || offline.length === 0
  return isDue ? { leader: best, isUnclean: !hasElrMember } : undefined
}
