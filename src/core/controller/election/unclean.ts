/**
 * Elects leaders that may lack committed records. Each such election is counted in the partition. `electAtRisk` is
 * always allowed, because waiting longer would not recover any record. `electUnclean` requires the topic config or an
 * administrator's request.
 */
import { type NodeId } from '../../../base/id.ts'
import { type ElectionContext } from './election-context.ts'
import { compareLogs, isLostLog, type LogEnd } from './log-reports.ts'

/**
 * Applies when the ISR and ELR are empty, and waits until every last known ELR member is back. If each of those logs is
 * unclean only because it may have lost unsynced records or has unreadable ranges, the one with the greatest (last
 * epoch, end offset) leads. Reads of a corrupt range fail; all other records are served.
 */
export function electAtRisk(election: ElectionContext): NodeId | undefined {
  if (election.isr.length > 0 || election.elr.length > 0) return undefined
  const logs = election.lastKnownElr.map((replica) => ({
    replica,
    log: election.uncleanLogOf(replica),
  }))
  const areAllBack = logs.every(
    ({ replica, log }) =>
      election.isEligible(replica) && log !== undefined && log.reason !== 'corrupt',
  )
  return areAllBack ? longest(logs)?.replica : undefined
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
    logs.push({
      replica,
      log: typeof report === 'string' ? election.uncleanLogOf(replica) : report,
    })
  }
  const isWiped = ({ replica, log }: Candidate): boolean =>
    (isLostLog(election.uncleanLogOf(replica)) || election.isBeingAdded(replica)) &&
    log?.endOffset === 0
  // A log of unknown length, on a broker of an older release, is preferred to one that is known to be wiped.
  const best = longest(logs.filter((each) => !isWiped(each))) ?? logs[0]
  const live = logs.map(({ replica }) => replica)
  return {
    live,
    offline: election.replicas.filter((replica) => !live.includes(replica)),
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
