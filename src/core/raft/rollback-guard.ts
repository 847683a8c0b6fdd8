/**
 * Protects the quorum from a voter whose disk has returned to an earlier state, as after a restore from a volume
 * snapshot. Raft assumes that this never happens: such a voter and a lagging one form a majority that lacks committed
 * entries. A restarted voter is therefore *unverified* until it has caught up with a leader, and a majority that depends
 * on it first waits for the other voters.
 *
 * Each verified voter periodically increments a *generation* on its disk, and fetches spread the generations of all
 * voters. A voter is *stale* if another one knows a higher generation of it than the one that it started with.
 */
import { type DirectoryId, type Epoch, type Offset } from '../../base/id.ts'
import { type VoterGeneration } from '../api/quorum.ts'
import { type EpochEnd } from '../record/epoch-history.ts'

/** What a quorum node stores about once a second. */
export interface QuorumCheckpoint {
  readonly generations: readonly VoterGeneration[]
  /** The end of the entries that were both committed and on this disk. */
  readonly committed?: EpochEnd | undefined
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
  /** Voters that rejected the pre-vote, and may have a longer log. */
  readonly rejectedCount: number
  /** Voters that have not responded. */
  readonly silentCount: number
  /** Whether one of those may still respond in this round. */
  readonly isOpen: boolean
  /** The end of the candidate's log. Its epoch is 0 in a new cluster. */
  readonly log: EpochEnd
}

/** `timed-out`: proceed, although an absent voter may have committed entries that no other has. */
export type RoundVerdict = 'proceed' | 'timed-out' | 'wait'

/** Why a majority does not elect a leader: all of it has restarted, or one of it is stale. */
export type ElectionDelay = 'restarted' | 'stale'

/** Longer than the pause between two rounds. After this long without a majority, the wait starts again. */
const majorityLostAfterMs = 15_000

export class RollbackGuard {
  readonly #localId: DirectoryId
  readonly #waitMs: number
  readonly #startGeneration: number
  readonly #committedAtStart: EpochEnd | undefined
  readonly #knownEnd: EpochEnd | undefined
  readonly #generations = new Map<DirectoryId, number>()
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
    this.#waitMs = waitMs < 0 ? Infinity : waitMs
    this.#committedAtStart = stored?.committed
    this.learn(stored?.generations)
    this.#startGeneration = this.#generations.get(localId) ?? 0
  }

  isVerified(): boolean {
    return this.#isVerified
  }

  /** Whether this node, now verified, had started from a disk that was rolled back. */
  wasStale(): boolean {
    return this.#wasStale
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

  /** Whether a leader that reports this diverging epoch lacks entries that this node knew to be committed. */
  wouldLoseCommitted({ epoch, endOffset }: EpochEnd): boolean {
    const committed = this.#committedAtStart
    return committed !== undefined && (epoch < committed.epoch || endOffset < committed.endOffset)
  }

  /** False if a log with this end lacks committed entries that this node's broker has applied. */
  mayLead({ epoch, endOffset }: EpochEnd): boolean {
    const known = this.#knownEnd
    return (
      known === undefined ||
      epoch > known.epoch ||
      (epoch === known.epoch && endOffset >= known.endOffset)
    )
  }

  /** Decides whether a candidate with a majority of pre-votes may start the election. */
  decide(round: WonRound, nowMs: number): RoundVerdict {
    const { grants, majorityCount, voterCount, rejectedCount, silentCount } = round
    const verifiedCount = grants.filter((one) => one.unverifiedGeneration === undefined).length
    const soundCount = grants.filter((one) => !this.#isStale(one)).length
    if (!this.mayLead(round.log)) return this.#wait('stale', nowMs)
    if (verifiedCount >= majorityCount || grants.length === voterCount) return 'proceed'
    if (soundCount < majorityCount) return this.#wait('stale', nowMs)
    // One grant more than a majority shares two voters with every majority, and so tolerates one rollback.
    if (grants.length > majorityCount || rejectedCount + silentCount === 0 || round.log.epoch === 0)
      return 'proceed'
    // A voter that kept running lags only after a network partition, so unreachable voters are not awaited.
    if (verifiedCount > 0 && rejectedCount === 0) return round.isOpen ? 'wait' : 'proceed'
    return this.#wait('restarted', nowMs)
  }

  #wait(reason: ElectionDelay, nowMs: number): RoundVerdict {
    const before = this.#delay
    const continues = before !== undefined && nowMs - before.lastAtMs < majorityLostAfterMs
    const sinceMs = continues ? before.sinceMs : nowMs
    this.#delay = { reason, sinceMs, lastAtMs: nowMs }
    return reason === 'restarted' && nowMs - sinceMs >= this.#waitMs ? 'timed-out' : 'wait'
  }

  #isStale({ directoryId, unverifiedGeneration = Infinity }: Grant): boolean {
    return unverifiedGeneration < (this.#generations.get(directoryId) ?? 0)
  }
}
