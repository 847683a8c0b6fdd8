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
import { electAtRisk, electUnclean, candidatesOf } from './unclean.ts'
import { healthiest } from '../replication/eligibility.ts'
import { type LeaderlessLog } from '../../../../protocol/core/api/broker-heartbeat.ts'
import { compareLogs, lacksCommitted } from './log-reports.ts'

/** How long two members wait for the remaining replicas, which protects against a rollback of both. */
const graceMs = 2000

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

interface ReportedLog {
  readonly replica: NodeId
  readonly log: LeaderlessLog
}

/**
 * Elects a leader from the eligible leader replicas (KIP-966). They left the ISR while it was below min ISR and the
 * high watermark could not advance, so they once had every record below the high watermark.
 *
 * A member that has restarted may have lost them since, because its disk may have been restored from an older copy.
 * Unless its broker can rule that out, its log is *in doubt*, and leads only after a comparison with other logs.
 *
 * Picks the healthiest live ELR member whose log is not in doubt.
 */
function electEligible(election: ElectionContext): NodeId | undefined {
  return healthiest(liveMembersOf(election).filter(election.isVerified), election.severityOf)
}

function liveMembersOf({ elr, replicas, isEligible }: ElectionContext): readonly NodeId[] {
  return replicas.filter((replica) => elr.includes(replica) && isEligible(replica))
}

/**
 * Applies when the logs of all live ELR members are in doubt. Of two members, at most one was rolled back, so the longer
 * log has every committed record. A single member waits for all other replicas, unless an unclean election is allowed.
 * Returns undefined if no member can open its log, or if each log lacks committed records of another.
 */
export function electByComparison(election: ElectionContext): ElectionResult | 'wait' | undefined {
  const live = liveMembersOf(election).filter((id) => election.reportOf(id) !== 'offline')
  if (live.length === 0) return undefined
  const awaited = election.replicas.filter((id) => !election.isBeingAdded(id))
  const reports = awaited
    .filter(election.isEligible)
    .map((replica) => ({ replica, log: election.reportOf(replica) }))
  const logs = reports.filter((one): one is ReportedLog => typeof one.log !== 'string')
  const complete = logs.filter(({ log }) => !logs.some((other) => lacksCommitted(log, other.log)))
  const members = complete.filter(
    ({ replica, log }) => live.includes(replica) && log.doubt !== 'stale',
  )
  const haveAllReported =
    reports.filter(({ log }) => log !== 'pending' && log !== 'offline').length === awaited.length
  const isGraceOver = live.some((id) => election.isActiveFor(id, graceMs))
  const isConclusive = haveAllReported || (members.length > 1 && isGraceOver)
  const isPending = reports.some(({ log }) => log === 'pending')
  const mayEndWait = election.isForced || (isGraceOver && !isPending && election.allowsUnclean())
  if (!isConclusive && !mayEndWait) return 'wait'
  const member = longestOf(members)
  // With a min ISR of 1 there is no second member, but another replica may still have the records that this one lost.
  const isAlone = election.elr.length === 1 && election.lastKnownElr.length === 0
  const rivals = complete.filter(
    ({ replica, log }) =>
      member === undefined ||
      (isAlone && election.uncleanLogOf(replica) === undefined && continues(log, member.log)),
  )
  const best = longestOf(rivals) ?? member
  return best && { leader: best.replica, isUnclean: best !== member || !isConclusive }
}

/** Of equally long logs, the one that has applied more deletions is the more recent. */
function longestOf(logs: readonly ReportedLog[]): ReportedLog | undefined {
  const startOf = ({ log }: ReportedLog): number => log.startOffset ?? 0
  return logs
    .toSorted((left, right) => startOf(right) - startOf(left))
    .toSorted((left, right) => compareLogs(right.log, left.log))[0]
}

/** Whether `log` certainly consists of `prefix` and further records. */
function continues(log: LeaderlessLog, prefix: LeaderlessLog): boolean {
  const { lastEpoch, previousEpoch, lastEpochStartOffset = 0, committedOffset = 0 } = log
  const epochAtEnd = lastEpochStartOffset >= prefix.endOffset ? previousEpoch : lastEpoch
  const isSameHistory =
    committedOffset >= prefix.endOffset ||
    (epochAtEnd !== undefined && epochAtEnd === prefix.lastEpoch)
  return (
    isSameHistory &&
    log.endOffset > prefix.endOffset &&
    (log.startOffset ?? 0) >= (prefix.startOffset ?? 0)
  )
}
