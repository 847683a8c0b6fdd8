/**
 * Protects the quorum from a voter whose disk has returned to an earlier state, as after a restore from a volume
 * snapshot. Raft assumes that this never happens: such a voter and a lagging one form a majority that lacks committed
 * entries. A restarted voter is therefore *unverified* until it has caught up with a leader, and a majority that depends
 * on it first waits for the other voters.
 *
 * Each verified voter periodically increments a *generation* on its disk, and fetches spread the generations of all
 * voters. A voter is *stale* if another one knows a higher generation of it than the one that it started with.
 */
import { type DirectoryId, type Epoch, type Offset } from '../../../base/id.ts'
import {
  type UnconfirmedElection,
  type VoterGeneration,
} from '../../../protocol/core/api/quorum.ts'
import { type EpochEnd } from '../../../protocol/core/record/epoch-history.ts'
import { type QuorumFetchResult } from './event.ts'

/** What a quorum node stores about once a second. */
export interface QuorumCheckpoint {
  readonly generations: readonly VoterGeneration[]
  readonly unconfirmedElections?: readonly UnconfirmedElection[]
  /** The end of the entries that were both committed and on this disk. */
  readonly committed?: EpochEnd | undefined
  /** Set if the node stopped because a leader lacked some of those. That leader's log has its own entries from here on. */
  readonly forkedAt?: EpochEnd
}

interface GuardOptions {
  /** `controller.quorum.restart.wait.ms` */
  readonly waitMs: number
  /** The end of the committed entries according to the node's log directories, which may be newer than its log. */
  readonly knownEnd: EpochEnd | undefined
}

/** A granted pre-vote. */
export interface Grant {
  readonly directoryId: DirectoryId
  /** The generation that the voter started with. Undefined if the voter is verified. */
  readonly unverifiedGeneration: number | undefined
}

/** A pre-vote round that a majority has granted. */
export interface WonRound {
  readonly grants: readonly Grant[]
  readonly majorityCount: number
  readonly voterCount: number
  /** Voters that rejected the pre-vote or have not responded, and so may have a longer log. */
  readonly awaitedCount: number
  /** The end of the candidate's log. Its epoch is 0 in a new cluster. */
  readonly log: EpochEnd
}

/** `unconfirmed`: proceed, although an absent voter may have committed entries that no other has. */
export type RoundVerdict = 'proceed' | 'unconfirmed' | 'wait'

/** Why a majority does not elect a leader: one of its voters has restarted, or is stale. */
export type ElectionDelay = 'restarted' | 'stale'

/** Longer than the pause between two rounds. After this long without a majority, the wait starts again. */
const majorityLostAfterMs = 15_000
const electionCountMax = 16

export class RollbackGuard {
  readonly waitMs: number
  readonly #localId: DirectoryId
  readonly #startGeneration: number
  readonly #committedAtStart: EpochEnd | undefined
  readonly #knownEnd: EpochEnd | undefined
  readonly #generations = new Map<DirectoryId, number>()
  #elections: readonly UnconfirmedElection[] = []
  /** The end of this node's log, if its last candidacy is unconfirmed. */
  #unconfirmedLog: EpochEnd | undefined
  #isVerified = false
  #wasStale = false
  /** The first high watermark that the leader of an epoch reported. */
  #target: { readonly epoch: Epoch; readonly highWatermark: Offset } | undefined
  #delay:
    | { readonly reason: ElectionDelay; readonly sinceMs: number; readonly lastAtMs: number }
    | undefined

  constructor(
    localId: DirectoryId,
    stored: QuorumCheckpoint | undefined,
    { waitMs, knownEnd }: GuardOptions,
  ) {
    this.#knownEnd = knownEnd
    this.#localId = localId
    this.waitMs = waitMs < 0 ? Infinity : waitMs
    this.#committedAtStart = stored?.committed
    this.learn(stored?.generations)
    this.learnElections(stored?.unconfirmedElections)
    this.#startGeneration = this.#generations.get(localId) ?? 0
  }

  isVerified(): boolean {
    return this.#isVerified
  }

  /** Whether this node, now verified, had started from a disk that was rolled back. */
  wasStale(): boolean {
    return this.#wasStale
  }

  /** The end offset of the entries that this node knew to be committed before it restarted. */
  committedEndAtStart(): number {
    return this.#committedAtStart?.endOffset ?? 0
  }

  /** This node's own pre-vote. */
  grant(): Grant {
    const unverifiedGeneration = this.#isVerified ? undefined : this.#startGeneration
    return { directoryId: this.#localId, unverifiedGeneration }
  }

  /** Set while a majority waits for more voters. */
  delay(): ElectionDelay | undefined {
    return this.#delay?.reason
  }

  /** The highest known generation of each voter. */
  generations(): readonly VoterGeneration[] {
    return Array.from(this.#generations, ([directoryId, generation]) => ({
      directoryId,
      generation,
    }))
  }

  /** Merges generations from a message, or from a checkpoint once it is durable. */
  learn(generations: readonly VoterGeneration[] = []): void {
    for (const { directoryId, generation } of generations)
      if (generation > (this.#generations.get(directoryId) ?? 0))
        this.#generations.set(directoryId, generation)
  }

  /** The generations for the next checkpoint. A sole voter and an observer need none, so they do not write while idle. */
  planGenerations(voterIds: readonly DirectoryId[]): readonly VoterGeneration[] {
    const own = this.#generations.get(this.#localId) ?? 0
    if (voterIds.length < 2 || !voterIds.includes(this.#localId))
      return [{ directoryId: this.#localId, generation: own }]
    return voterIds.map((directoryId) => ({
      directoryId,
      generation:
        directoryId === this.#localId ? own + 1 : (this.#generations.get(directoryId) ?? 0),
    }))
  }

  /** Called for each fetch that the leader of `epoch` served without divergence, with the end of the synced log. */
  fetched(epoch: Epoch, highWatermark: Offset, log: EpochEnd): void {
    this.#delay = undefined
    if (this.#target?.epoch !== epoch) this.#target = { epoch, highWatermark }
    // An entry of the leader's epoch follows everything that earlier leaders committed.
    if (log.epoch === epoch && log.endOffset >= this.#target.highWatermark) this.verify()
  }

  /** Records that this node's log has every committed entry that it ever acknowledged. */
  verify(): void {
    this.#wasStale ||= this.#isStale(this.grant())
    this.#isVerified = true
    this.#delay = undefined
  }

  /** Called once this node's first entry as the leader of `epoch` is committed. */
  committedEpoch(epoch: Epoch): void {
    const log = this.#unconfirmedLog
    if (log === undefined) return
    this.#unconfirmedLog = undefined
    this.learnElections([{ epoch, lastEpoch: log.epoch, lastOffset: log.endOffset }])
  }

  /** Snapshots keep no epoch history, so this list is how an absent voter learns where the log continued. */
  unconfirmedElections(): readonly UnconfirmedElection[] {
    return this.#elections
  }

  learnElections(elections: readonly UnconfirmedElection[] = []): void {
    const newer = elections.filter(({ epoch }) => epoch > (this.#elections.at(-1)?.epoch ?? 0))
    if (newer.length > 0) this.#elections = [...this.#elections, ...newer].slice(-electionCountMax)
  }

  /** Where the leader's log leaves this node's, if the response shows that it lacks entries that were committed. */
  forkIn(
    { diverging, unconfirmedElections = [] }: QuorumFetchResult,
    committed: EpochEnd | undefined,
  ): EpochEnd | undefined {
    if (committed === undefined) return undefined
    // A delayed response may diverge from entries that were committed after it was sent.
    const { epoch: firstEpoch = 0, endOffset: firstEnd = 0 } = this.#committedAtStart ?? {}
    if (diverging !== undefined && (diverging.epoch < firstEpoch || diverging.endOffset < firstEnd))
      return diverging
    return unconfirmedElections
      .filter(({ epoch }) => epoch > committed.epoch)
      .map(({ lastEpoch, lastOffset }) => ({ epoch: lastEpoch, endOffset: lastOffset }))
      .find((end) => isBefore(end, committed))
  }

  /** False if a log with this end lacks committed entries that this node's broker has applied. */
  mayLead(log: EpochEnd): boolean {
    return this.#knownEnd === undefined || !isBefore(log, this.#knownEnd)
  }

  /** Decides whether a candidate with a majority of pre-votes may start the election. */
  decide(round: WonRound, nowMs: number): RoundVerdict {
    const verdict = this.#verdictOf(round, nowMs)
    this.#unconfirmedLog = verdict === 'unconfirmed' ? round.log : undefined
    return verdict
  }

  #verdictOf(round: WonRound, nowMs: number): RoundVerdict {
    const { grants, majorityCount, voterCount, awaitedCount } = round
    const verifiedCount = grants.filter((one) => one.unverifiedGeneration === undefined).length
    const soundCount = grants.filter((one) => !this.#isStale(one)).length
    if (!this.mayLead(round.log)) return this.#wait('stale', nowMs)
    if (verifiedCount >= majorityCount) return 'proceed'
    // One of two voters may have forgotten that it added a third, and which epochs those two used.
    if (grants.length === voterCount)
      return voterCount === 2 && round.log.epoch > 0 ? 'unconfirmed' : 'proceed'
    if (soundCount < majorityCount) return this.#wait('stale', nowMs)
    // One grant more than a majority shares two voters with every majority, and so tolerates one rollback.
    if (grants.length > majorityCount || awaitedCount === 0) return 'proceed'
    // Empty logs do not prove a new cluster, because a copy may be older than the first election.
    // A voter that kept running is no evidence: it may lack the last entries, and with them the newest generations.
    return this.#wait('restarted', nowMs)
  }

  #wait(reason: ElectionDelay, nowMs: number): RoundVerdict {
    const before = this.#delay
    const continues = before !== undefined && nowMs - before.lastAtMs < majorityLostAfterMs
    const sinceMs = continues ? before.sinceMs : nowMs
    this.#delay = { reason, sinceMs, lastAtMs: nowMs }
    return reason === 'restarted' && nowMs - sinceMs >= this.waitMs ? 'unconfirmed' : 'wait'
  }

  #isStale({ directoryId, unverifiedGeneration = Infinity }: Grant): boolean {
    return unverifiedGeneration < (this.#generations.get(directoryId) ?? 0)
  }
}

function isBefore(one: EpochEnd, other: EpochEnd): boolean {
  return one.epoch === other.epoch ? one.endOffset < other.endOffset : one.epoch < other.epoch
}
