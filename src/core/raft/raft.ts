/**
 * The metadata quorum's core: pull-based Raft (KIP-595) with pre-vote (KIP-996), voters by node and
 * directory id (KIP-853) and a known high watermark in fetches (KIP-1166). A pure machine: an event
 * and the time in, `Ready` out. It holds epochs, offsets, voters and fetch positions; never bytes.
 * `engine/quorum` performs what it returns; `sim/raft` does the same under a seed.
 */
import { unreachable } from '../../base/assert.ts'
import { offset, type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { type Endpoint } from '../api/endpoint.ts'
import { refuse } from '../api/error-code.ts'
import { type QuorumLeader, type QuorumReplica, type SnapshotId } from '../api/quorum.ts'
import { type RaftEvent } from './event.ts'
import { QuorumState } from './quorum-state.ts'
import { type RaftStart } from './raft-start.ts'
import { type Ready } from './ready.ts'
import { answerRequest } from './requests.ts'
import { Candidate } from './roles/candidate.ts'
import { Follower } from './roles/follower.ts'
import { Leader } from './roles/leader.ts'
import { Prospective } from './roles/prospective.ts'
import { Resigned } from './roles/resigned.ts'
import { type Next, type Role, type RoleName } from './roles/role.ts'
import { Unattached } from './roles/unattached.ts'
import { type VoterSet } from './voter-set.ts'

/** The state of a node, for operators and for the driver. */
export interface RaftStatus {
  readonly role: RoleName
  readonly leader: QuorumLeader
  readonly isVoter: boolean
  /** Voters in the set in force; 0 before the log names one. */
  readonly voterCount: number
  readonly logEndOffset: Offset
  readonly durableEndOffset: Offset
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  /** The newest snapshot that is durable here. */
  readonly snapshot: SnapshotId | undefined
}

/** One node of the quorum. */
export class Raft {
  readonly #state: QuorumState
  #role: Role
  /** The epoch in which this node last stopped following a leader for want of answers. */
  #silentEpoch: number | undefined

  /** Starts without a leader. The first `tick` is due at once. */
  constructor(start: RaftStart, nowMs: number) {
    this.#state = new QuorumState(start)
    // Early, because a pre-vote disturbs nobody: nodes that have a leader refuse it.
    const spreadMs = start.times.electionTimeoutMs / 2
    const isAlone = this.#state.voters().voters.length === 1
    const electionAtMs = isAlone ? nowMs : nowMs + this.#state.jitterMs(0, spreadMs)
    this.#role = new Unattached(this.#state, electionAtMs)
  }

  /** Does one event. */
  step(event: RaftEvent, nowMs: number): Ready {
    if (!this.#state.isHalted()) this.#dispatch(event, nowMs)
    else if (event.type === 'request') answerRequest(this.#state, this.#role, event, nowMs)
    else if (event.type === 'change-voters') this.#refuseChange(event.requestId)
    this.#enter(this.#role.act(nowMs), nowMs)
    return this.#state.takeReady()
  }

  /** When `tick` is due next; `Infinity`: only another event can change anything. */
  nextDeadlineMs(): number {
    return this.#role.nextDeadlineMs()
  }

  /** The node as it is now. */
  status(): RaftStatus {
    return {
      role: this.#role.name,
      leader: this.#state.leaderAnswer(),
      isVoter: this.#state.isVoter(),
      voterCount: this.#state.voters().voters.length,
      logEndOffset: this.#state.logEnd(),
      durableEndOffset: this.#state.durableEnd(),
      highWatermark: this.#state.highWatermark(),
      logStartOffset: this.#state.snapshots().start().endOffset,
      snapshot: this.#state.snapshots().newest(),
    }
  }

  /** True while this node follows again a leader that it had given up, and that has not answered since: nobody else could be elected. */
  isLeaderSilent(): boolean {
    const isUnheard = this.#role instanceof Follower && !this.#role.hasFetched()
    return isUnheard && this.#silentEpoch === this.#state.epoch()
  }

  /** The voter set in force at this offset, which is at or above the log's start: a snapshot names it. */
  votersAt(endOffset: Offset): VoterSet {
    return this.#state.votersAt(endOffset)
  }

  /** Where the voters are reached that this node's log names. */
  voterEndpoints(): readonly Endpoint[] {
    return this.#state.voters().voters.flatMap(({ endpoints }) => endpoints.slice(0, 1))
  }

  /** Where the other voters look for this one; absent for an observer. */
  recordedEndpoint(): Endpoint | undefined {
    const { local } = this.#state
    return this.#state.isVoter() ? this.#state.voters().endpointOf(local.nodeId) : undefined
  }

  /** Whether it leads this epoch. */
  leads(epoch: Epoch): boolean {
    return this.#role instanceof Leader && this.#state.epoch() === epoch
  }

  /** Set once this leader's LeaderChange is committed: from then on it may decide. */
  activeSince(): { readonly epoch: Epoch; readonly offset: Offset } | undefined {
    if (!(this.#role instanceof Leader)) return undefined
    const start = this.#role.epochStartOffset
    const isCommitted = this.#state.highWatermark() > start
    return isCommitted ? { epoch: this.#state.epoch(), offset: offset(start + 1) } : undefined
  }

  /** True while it tells the voters that it gave up its leadership. */
  isResigning(): boolean {
    return this.#role instanceof Resigned && this.#role.isTelling()
  }

  /** True after `halt`. */
  isHalted(): boolean {
    return this.#state.isHalted()
  }

  /** True for a voter that must first fetch past its commit mark. */
  isShortOfMark(): boolean {
    return this.#state.isShortOfMark()
  }

  /** The replicas as this leader sees them; absent where it does not lead. */
  describe(nowMs: number):
    | {
        readonly voters: readonly QuorumReplica[]
        readonly observers: readonly QuorumReplica[]
      }
    | undefined {
    return this.#role instanceof Leader ? this.#role.describe(nowMs) : undefined
  }

  #dispatch(event: RaftEvent, nowMs: number): void {
    switch (event.type) {
      case 'tick':
        return
      case 'request':
        this.#enter(answerRequest(this.#state, this.#role, event, nowMs), nowMs)
        return
      case 'response':
        this.#hear(event.response.leader, nowMs)
        this.#enter(this.#role.answered(event.requestId, event.response, nowMs), nowMs)
        return
      case 'no-answer':
        this.#enter(this.#role.unanswered(event.requestId, event.isRefused, nowMs), nowMs)
        return
      case 'propose':
        if (this.leads(event.epoch)) this.#state.appendProposal(event.recordCount)
        return
      case 'change-voters': {
        const { requestId, change } = event
        if (this.#role instanceof Leader) this.#role.changeVoters(requestId, change, nowMs)
        else this.#refuseChange(requestId)
        return
      }
      case 'synced':
        this.#state.synced(event.number)
        return
      case 'snapshot-taken': {
        const { snapshot, mayCut } = event
        const neededFrom =
          this.#role instanceof Leader ? this.#role.snapshotNeededFrom(nowMs) : Infinity
        this.#state.keepSnapshot(snapshot, { mayCut, neededFrom })
        return
      }
      case 'resign':
        if (this.#role instanceof Leader) this.#enter(this.#role.resign(), nowMs)
        return
      case 'halt':
        this.#halt(nowMs)
        return
      default:
        unreachable(event)
    }
  }

  #refuseChange(requestId: number): void {
    const message = 'Only the leader of the quorum can change its voters.'
    this.#state.answerChange(requestId, refuse('NOT_CONTROLLER', message))
  }

  /** Every answer says who leads in which epoch, as its sender knows. */
  #hear(heard: QuorumLeader, nowMs: number): void {
    const { epoch, leaderId } = heard
    const isNewer = epoch > this.#state.epoch()
    if (epoch < this.#state.epoch() || leaderId === this.#state.local.nodeId) return
    if (leaderId !== undefined) {
      if (!isNewer && !this.#isNews(leaderId)) return
      if (isNewer) this.#state.enterEpoch(epoch)
      const endpoint = heard.leaderEndpoint
      this.#enter({ to: 'follower', leader: { leaderId, ...(endpoint && { endpoint }) } }, nowMs)
      return
    }
    // An epoch without a leader is news for voters only: an observer waits for who wins.
    if (isNewer && this.#state.isNeeded()) {
      this.#state.enterEpoch(epoch)
      this.#enter({ to: 'unattached', electionAtMs: this.#electionAtMs(nowMs) }, nowMs)
    }
  }

  /** Whether it is worth anything to hear who leads the present epoch. */
  #isNews(leaderId: NodeId): boolean {
    const role = this.#role
    if (role instanceof Follower || role instanceof Leader || role instanceof Resigned) return false
    if (role instanceof Prospective && role.gaveUp(leaderId)) return false
    return !this.#state.isLeaderGone()
  }

  /** A higher epoch does not make a node wait longer than it would have: else one restless node could hold up all. */
  #electionAtMs(nowMs: number): number {
    const byDefaultMs = nowMs + this.#state.electionMs()
    return this.#role instanceof Unattached
      ? Math.min(this.#role.electionAtMs, byDefaultMs)
      : byDefaultMs
  }

  #halt(nowMs: number): void {
    const next = this.#role instanceof Leader ? this.#role.resign() : undefined
    this.#state.halt()
    this.#enter(next ?? { to: 'unattached', electionAtMs: Infinity }, nowMs)
  }

  #enter(first: Next, nowMs: number): void {
    let next = first
    while (next !== undefined) {
      const former = this.#role
      const formerLeader = former instanceof Follower ? this.#state.leader() : undefined
      const isLeft =
        formerLeader !== undefined && (next.to === 'prospective' || next.to === 'unattached')
      if (isLeft) this.#silentEpoch = this.#state.epoch()
      this.#role = this.#make(next, nowMs, formerLeader)
      if (former instanceof Leader) former.release()
      next = this.#role.act(nowMs)
    }
  }

  #make(
    next: NonNullable<Next>,
    nowMs: number,
    formerLeader: ReturnType<QuorumState['leader']>,
  ): Role {
    switch (next.to) {
      case 'unattached':
        return new Unattached(this.#state, next.electionAtMs)
      case 'prospective':
        return new Prospective(this.#state, nowMs, formerLeader)
      case 'candidate':
        return new Candidate(this.#state, nowMs)
      case 'leader':
        return new Leader(this.#state, nowMs, next.grantingVoters)
      case 'follower':
        return new Follower(this.#state, nowMs, next.leader)
      case 'resigned':
        return new Resigned(this.#state, nowMs, next.successors)
      default:
        return unreachable(next)
    }
  }
}
