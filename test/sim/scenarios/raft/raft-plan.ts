/** Draws the configuration of one `raft` seed: the size of the quorum, and the kinds and rates of faults. */
import { type Random } from '../../../../src/base/random.ts'

/** Recurring actions. Their names are part of the random seeds, so renaming one changes every history. */
export const actions = [
  'clients',
  'crash',
  'stall',
  'cut',
  'halt',
  'resign',
  'change voters',
  'lose disk',
  'take snapshot',
  'damage snapshot',
] as const

export type Action = (typeof actions)[number]

/** The faults and rates of one run. Probabilities are per message. */
export interface RaftPlan {
  readonly voterCount: number
  /** Number of controllers that are not voters initially. */
  readonly spareCount: number
  readonly observerCount: number
  readonly faultMs: number
  readonly delayMsMax: number
  readonly dropRate: number
  readonly duplicateRate: number
  /** Probability that a message takes ten times as long, so that others overtake it. */
  readonly stragglerRate: number
  readonly syncMsMax: number
  readonly perSecond: Readonly<Record<Action, number>>
  readonly batchesPerFetchMax: number
  /** Probability that a voter loses power just after granting a vote. */
  readonly crashAfterVoteRate: number
  /** With a short timeout, several voters become candidates at the same time. */
  readonly electionTimeoutMs: number
  /**
   * Whether one voter, preferably the leader, stays isolated for a while after all other faults have ended. The others
   * must make progress without it.
   */
  readonly healsMajorityFirst: boolean
  /** Whether one voter's disk loses synced batches at one of its restarts. */
  readonly losesSynced: boolean
  /**
   * Whether nodes delete the log prefix that a snapshot covers. False models a cluster that has nodes of an older
   * release.
   */
  readonly deletesPrefixes: boolean
  /** Whether one voter may lose all of its snapshots. */
  readonly losesState: boolean
}

/** Draws a plan. Each fault is enabled in only some seeds, so that each also occurs in isolation. */
export function drawPlan(random: Random): RaftPlan {
  const maybeRate = (chance: number, max: number): number =>
    random.chance(chance) ? random.next() * max : 0
  // In a contested seed, voters become candidates simultaneously and lose power just after voting, which tests that
  // votes are durable.
  const isContested = random.chance(0.3)
  const voterCount = [1, 3, 3, 3, 5][random.below(5)] ?? 3
  const plan = {
    voterCount,
    observerCount: random.below(3),
    faultMs: 8000 + random.below(16_000),
    delayMsMax: random.chance(0.3) && !isContested ? 150 : 2 + random.below(20),
    dropRate: maybeRate(0.5, 0.2),
    duplicateRate: maybeRate(0.4, 0.3),
    stragglerRate: maybeRate(0.4, 0.1),
    syncMsMax: random.chance(0.3) ? 100 : 1 + random.below(8),
    perSecond: {
      crash: isContested ? 1 : maybeRate(0.8, 1.2),
      stall: maybeRate(0.4, 0.6),
      cut: maybeRate(0.6, 1),
      halt: maybeRate(0.2, 0.1),
      resign: maybeRate(0.3, 0.3),
      clients: 2 + random.below(30),
    },
    batchesPerFetchMax: 1 + random.below(8),
    crashAfterVoteRate: isContested ? 0.4 : maybeRate(0.3, 0.6),
    electionTimeoutMs: isContested ? 40 : ([500, 500, 150][random.below(3)] ?? 500),
    healsMajorityFirst: voterCount >= 3 && random.chance(0.5),
    losesSynced: voterCount >= 3 && random.chance(0.5),
  }
  const changesVoters = random.chance(0.6)
  const losesDisks = changesVoters && !plan.losesSynced
  const snapshots = random.fork('snapshots')
  const takesSnapshots = snapshots.chance(0.75)
  return {
    ...plan,
    spareCount: changesVoters ? random.below(3) : 0,
    deletesPrefixes: snapshots.chance(0.9),
    losesState: voterCount >= 3 && !plan.losesSynced && !losesDisks,
    perSecond: {
      ...plan.perSecond,
      'change voters': changesVoters ? 0.3 + random.next() * 2 : 0,
      // Off with `losesSynced`: two of three disks must not lose records at the same time.
      'lose disk': losesDisks ? 0.3 : 0,
      'take snapshot': takesSnapshots ? 0.5 + snapshots.next() * 8 : 0,
      'damage snapshot': takesSnapshots && snapshots.chance(0.3) ? 0.3 : 0,
    },
  }
}

/** Returns the plan for the time after the faults: all messages arrive, and nothing fails. */
export function healedPlan(plan: RaftPlan): RaftPlan {
  return {
    ...plan,
    delayMsMax: 10,
    dropRate: 0,
    duplicateRate: 0,
    stragglerRate: 0,
    syncMsMax: 5,
    // With one batch per fetch, a node that missed the entire fault phase could not catch up before the run ends.
    batchesPerFetchMax: Math.max(3, plan.batchesPerFetchMax),
    perSecond: {
      clients: plan.perSecond.clients,
      crash: 0,
      stall: 0,
      cut: 0,
      halt: 0,
      resign: 0,
      'change voters': 0,
      'lose disk': 0,
      'damage snapshot': 0,
      'take snapshot': plan.perSecond['take snapshot'],
    },
    crashAfterVoteRate: 0,
  }
}
