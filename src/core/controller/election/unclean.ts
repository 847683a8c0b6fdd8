/**
 * Elects leaders that may lack committed records; each such election is counted in the partition.
 * `electAtRisk` is always allowed, because waiting longer would not bring a record back; `electUnclean` only
 * where the topic or an administrator allows it.
 */
import { type NodeId } from '../../../base/id.ts'
import { type Ballot } from './ballot.ts'
import { compareLogs, isLostLog, type LogEnd } from './log-reports.ts'

/**
 * When ISR and ELR are empty: waits until all of their last members are back. If each is unclean only because
 * unsynced records may be gone or ranges cannot be read, the one with the greatest (last epoch, end) leads.
 * Reads of a damaged range fail; all other records are served.
 */
export function electAtRisk(ballot: Ballot): NodeId | undefined {
  if (ballot.isr.length > 0 || ballot.elr.length > 0) return undefined
  const logs = ballot.lastKnownElr.map((replica) => ({
    replica,
    log: ballot.uncleanLogOf(replica),
  }))
  const areAllBack = logs.every(
    ({ replica, log }) =>
      ballot.isEligible(replica) && log !== undefined && log.reason !== 'corrupt',
  )
  return areAllBack ? longest(logs)?.replica : undefined
}

/** The live replica with the most complete log, unless `obstacleOf` finds a reason to wait. */
export function electUnclean(ballot: Ballot): NodeId | undefined {
  if (!ballot.allowsUnclean()) return undefined
  const candidates = candidatesOf(ballot)
  return ballot.isForced || obstacleOf(candidates) === undefined ? candidates.best : undefined
}

/** The replicas of a partition, as an election by log length sees them. */
export interface Candidates {
  /** Replicas that could lead now. */
  readonly live: readonly NodeId[]
  /** The others: their brokers are down, or their logs are offline. */
  readonly offline: readonly NodeId[]
  /** Live replicas that have not reported their logs in this leader epoch. */
  readonly pending: readonly NodeId[]
  /** The live replica with the most complete log, as far as the logs are known. */
  readonly best: NodeId | undefined
  /** `best` has lost its log or is the target of a reassignment, and has copied nothing since. */
  readonly isBestWiped: boolean
}

export function candidatesOf(ballot: Ballot): Candidates {
  const logs: Candidate[] = []
  const pending: NodeId[] = []
  for (const replica of ballot.replicas.filter(ballot.isEligible)) {
    const report = ballot.reportOf(replica)
    if (report === 'offline') continue
    if (report === 'pending') pending.push(replica)
    logs.push({ replica, log: typeof report === 'string' ? ballot.uncleanLogOf(replica) : report })
  }
  const isWiped = ({ replica, log }: Candidate): boolean =>
    (isLostLog(ballot.uncleanLogOf(replica)) || ballot.isBeingAdded(replica)) &&
    log?.endOffset === 0
  // A log of unknown length, on a broker of an older release, is preferred to one that is known to be wiped.
  const best = longest(logs.filter((each) => !isWiped(each))) ?? logs[0]
  const live = logs.map(({ replica }) => replica)
  return {
    live,
    offline: ballot.replicas.filter((replica) => !live.includes(replica)),
    pending,
    best: best?.replica,
    isBestWiped: best !== undefined && isWiped(best),
  }
}

/**
 * Why an unclean election has to wait. `wiped`: the only live replicas are new or on replaced disks, and the election would
 * erase the log of an offline replica when that returns.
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
  readonly log: LogEnd | undefined
}

function longest(candidates: readonly Candidate[]): Candidate | undefined {
  let best: Candidate | undefined
  for (const candidate of candidates) {
    if (best === undefined || compareLogs(candidate.log, best.log) > 0) best = candidate
  }
  return best
}
