/**
 * The first election of a partition after `sluice quorum recover`. The recovered metadata may be older than the logs,
 * so the ELR alone does not decide: the surviving replica with the most complete log leads. Every other replica is
 * truncated to that log, so the election waits for replicas that may have more records.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'
import { candidatesOf } from './unclean.ts'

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
export function electAfterRecovery(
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
