/**
 * The first election of a partition after `sluice quorum recover`. The recovered metadata may be older than the logs, so
 * the ELR alone does not decide: the surviving replica with the most complete log leads. Every other replica is
 * truncated to that log, so the election waits for replicas that may have more.
 */
import { type NodeId } from '../../../base/id.ts'
import { type Ballot } from './ballot.ts'
import { candidatesOf } from './unclean.ts'

/** How long a live replica waits for others that probably have nothing more than it has. */
const recoveryGraceMs = 15_000

/**
 * The winner, and whether it may lack committed records. What the election waits for:
 *
 *     offline replicas        an ELR member is live    no ELR member is live
 *     none                    nothing                  nothing
 *     only on lost disks      nothing                  the grace period
 *     some on other disks     the grace period         their return or replacement
 */
export function electAfterRecovery(
  ballot: Ballot,
): { readonly leader: NodeId; readonly isUnclean: boolean } | undefined {
  const { live, offline, pending, best, isBestWiped } = candidatesOf(ballot)
  if (best === undefined || pending.length > 0 || isBestWiped) return undefined
  const hasElrMember = live.some((replica) => ballot.elr.includes(replica))
  const isGraceOver = live.some((replica) => ballot.isActiveFor(replica, recoveryGraceMs))
  const isDue = offline.every(ballot.isOnLostDisk)
    ? hasElrMember || isGraceOver || offline.length === 0
    : hasElrMember && isGraceOver
  return isDue ? { leader: best, isUnclean: !hasElrMember } : undefined
}
