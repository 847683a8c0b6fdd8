/**
 * Elects leaders that may lack committed records. Each such election is counted in the partition. `electAtRisk` is
 * always allowed, because waiting longer would not recover any record. `electUnclean` requires the topic config or an
 * administrator's request.
 */
import { type NodeId } from '../../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'
import { compareLogs, isLostLog, type LogEnd } from './log-reports.ts'

/**
 * Applies when the ISR and ELR are empty, and waits until every last known ELR member is back. If each of those logs is
 * unclean only because it may have lost unsynced records, the log with the greatest (last epoch, end offset) leads.
 * Another replica may have left the ISR with records that the members have lost since, so it is compared too. With a
 * min ISR of 1 nothing else vouches for the single member, so the election then also waits for offline replicas.
 */
export function electAtRisk(election: ElectionContext): NodeId | undefined {
  const { isr, elr, lastKnownElr, replicas } = election
  if (isr.length > 0 || elr.length > 0 || lastKnownElr.length === 0) return undefined
  const logs = lastKnownElr.map((replica) => ({ replica, log: logAtRiskOf(election, replica) }))
  if (logs.some(({ log }) => log === undefined)) return undefined
  for (const replica of replicas.filter((id) => !lastKnownElr.includes(id))) {
    const log = election.isEligible(replica) ? election.reportOf(replica) : 'offline'
    if (typeof log !== 'string') logs.push({ replica, log })
    const isAwaited =
      log === 'offline'
        ? lastKnownElr.length === 1 && mayReturn(election, replica)
        : log === 'pending'
    if (isAwaited) return undefined
  }
  const leader = longest(logs)?.replica
  return leader === undefined || mayEraseIntactCopy(election, leader) ? undefined : leader
}

function mayReturn(election: ElectionContext, replica: NodeId): boolean {
  return !election.isBeingAdded(replica) && !election.isDeclaredLost(replica)
}

/**
 * Returns undefined while the election must wait for the replica. A log that became unclean while its broker was
 * running is not in the registration, and one that is may have been truncated since.
 */
function logAtRiskOf(election: ElectionContext, replica: NodeId): LogEnd | undefined {
  const registered = election.uncleanLogOf(replica)
  if (!election.isEligible(replica) || registered?.reason === 'corrupt') return undefined
  const report = election.reportOf(replica)
  if (typeof report === 'string') return report === 'unknown' ? registered : undefined
  return registered === undefined && report.doubt === 'stale' ? undefined : report
}

/**
 * The election resets a compacted log that is still catching up. Brokers of 0.5.0 do that even if it has the only intact
 * copy of a range, so while there may be some, every other replica must first report that it is not in that state.
 */
function mayEraseIntactCopy(election: ElectionContext, leader: NodeId): boolean {
  if (election.verifiesResets() || election.uncleanLogOf(leader)?.reason === 'interval')
    return false
  return election.replicas.some((replica) => {
    if (replica === leader) return false
    const report = election.isEligible(replica) ? election.reportOf(replica) : 'offline'
    if (typeof report !== 'string') return report.isPartial === true
    // A live replica reports soon, and may be catching up from before a change of the cleanup policy.
    return report === 'pending' || (report === 'offline' && election.isCompacted())
  })
}

/** Picks the live replica with the most complete log, unless `obstacleOf` finds a reason to wait. */
export function electUnclean(election: ElectionContext): NodeId | undefined {
  if (!election.allowsUnclean()) return undefined
  const candidates = candidatesOf(election)
  return election.isForced || obstacleOf(candidates) === undefined ? candidates.best : undefined
}

/** A partition's replicas, classified for an election by log length. */
export interface Candidates {
  /** Replicas that could lead now. */
  readonly live: readonly NodeId[]
  /** Replicas whose broker is down or whose log is offline. */
  readonly offline: readonly NodeId[]
  /** Live replicas that have not reported their logs in this leader epoch. */
  readonly pending: readonly NodeId[]
  /** The live replica with the most complete log, based on the reports so far. */
  readonly best: NodeId | undefined
  /** `best` has lost its log or is a reassignment target, and has not replicated anything yet. */
  readonly isBestWiped: boolean
}

export function candidatesOf(election: ElectionContext): Candidates {
  const logs: Candidate[] = []
  const pending: NodeId[] = []
  for (const replica of election.replicas.filter(election.isEligible)) {
    const report = election.reportOf(replica)
    if (report === 'offline') continue
    if (report === 'pending') pending.push(replica)
    const log = typeof report === 'string' ? election.uncleanLogOf(replica) : report
    const isNew = isLostLog(election.uncleanLogOf(replica)) || election.isBeingAdded(replica)
    logs.push({ replica, log, isWiped: isNew && isEmpty(log) })
  }
  const best = longest(logs)
  const live = logs.map(({ replica }) => replica)
  return {
    live,
    offline: election.replicas.filter((replica) => !live.includes(replica)),
    pending,
    best: best?.replica,
    isBestWiped: best?.isWiped === true,
  }
}

/**
 * Why an unclean election has to wait. `wiped`: the best live replica is new or on a replaced disk, and the election would
 * erase the log of an offline replica when that returns. Any other empty replica is elected, as in Kafka: the partition
 * may never have had a record, and would then stay offline for nothing.
 */
export function obstacleOf(candidates: Candidates): 'offline' | 'pending' | 'wiped' | undefined {
  const { live, offline, pending, isBestWiped } = candidates
  if (live.length === 0) return 'offline'
  if (live.length > 1 && pending.length > 0) return 'pending'
  if (!isBestWiped || offline.length === 0) return undefined
  return pending.length > 0 ? 'pending' : 'wiped'
}

interface Candidate {
  readonly replica: NodeId
  /** Undefined if its length is unknown, because its broker has not reported it. */
  readonly log: LogEnd | undefined
  readonly isWiped?: boolean
}

function longest(candidates: readonly Candidate[]): Candidate | undefined {
  let best: Candidate | undefined
  for (const candidate of candidates) {
    if (best === undefined || compareCandidates(candidate, best) > 0) best = candidate
  }
  return best
}

/** A log of unknown length ranks below one with records, and above an empty one. A wiped log loses a tie. */
function compareCandidates(left: Candidate, right: Candidate): number {
  if (left.log !== undefined && right.log !== undefined) {
    const byLog = compareLogs(left.log, right.log)
    return byLog === 0 ? Number(right.isWiped === true) - Number(left.isWiped === true) : byLog
  }
  const rankOf = ({ log }: Candidate): number => (log === undefined ? 0 : isEmpty(log) ? -1 : 1)
  return rankOf(left) - rankOf(right)
}

/** The end offset does not show this: a follower jumps to its leader's log start offset before it copies anything. */
function isEmpty(log: LogEnd | undefined): boolean {
  return log !== undefined && log.lastEpoch === undefined
}
