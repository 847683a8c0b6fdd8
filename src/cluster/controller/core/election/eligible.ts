/**
 * Elects a leader from the eligible leader replicas (KIP-966). They left the ISR while it was below min ISR and the
 * high watermark could not advance, so they once had every record below the high watermark.
 *
 * A member that has restarted may have lost them since, because its disk may have been restored from an older copy.
 * Unless its broker can rule that out, its log is *in doubt*, and leads only after a comparison with other logs.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type LeaderlessLog } from '../../../../protocol/core/api/broker-heartbeat.ts'
import { healthiest } from '../replication/eligibility.ts'
import { type ElectionContext, type ElectionResult } from './election-context.ts'
import { compareLogs, lacksCommitted } from './log-reports.ts'

interface ReportedLog {
  readonly replica: NodeId
  readonly log: LeaderlessLog
}

/** How long two members wait for the remaining replicas, which protects against a rollback of both. */
const graceMs = 2000

/** Picks the healthiest live ELR member whose log is not in doubt. */
export function electEligible(election: ElectionContext): NodeId | undefined {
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
