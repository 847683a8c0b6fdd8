/**
 * The Raft state machine of the metadata quorum: pull-based replication (KIP-595) with pre-vote (KIP-996), voters
 * identified by node and directory ID (KIP-853), and the high watermark in fetch requests (KIP-1166). It is pure: it
 * takes an event and the time, and returns a `Ready`. It tracks epochs, offsets and voters, but never holds record
 * bytes. `cluster/raft` performs the effects, and `test/sim/scenarios/raft` does so in the simulator.
 */
import { unreachable } from '../../../base/assert.ts'
import { offset, type Epoch, type NodeId, type Offset } from '../../../base/id.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { reject } from '../../../protocol/core/api/error-code.ts'
import {
  type QuorumLeader,
  type QuorumReplica,
  type SnapshotId,
  type VoteResponse,
} from '../../../protocol/core/api/quorum.ts'
import { type RaftEvent } from './event.ts'
import { QuorumState } from './quorum-state.ts'
import { type RaftStart } from './raft-start.ts'
import { type Ready } from './ready.ts'
import { handleRequest } from './requests.ts'
import { Candidate } from './roles/candidate.ts'
import { Follower } from './roles/follower.ts'
import { Leader } from './roles/leader.ts'
import { Prospective } from './roles/prospective.ts'
import { Resigned } from './roles/resigned.ts'
import { type Transition, type Role, type RoleName } from './roles/role.ts'
import { Unattached } from './roles/unattached.ts'
import { type VoterSet } from './voter-set.ts'

/** A node's state, for operators and for the driver. */
export interface RaftStatus {
  readonly role: RoleName
  readonly leader: QuorumLeader
  readonly isVoter: boolean
  /** The size of the current voter set, or 0 until the log contains one. */
  readonly voterCount: number
  readonly logEndOffset: Offset
  readonly durableEndOffset: Offset
  readonly highWatermark: Offset
  readonly logStartOffset: Offset
  /** The newest durable local snapshot. */
  readonly snapshot: SnapshotId | undefined
}

/** One node of the quorum. */
export class Raft {
  readonly #state: QuorumState
  #role: Role
  /** The last epoch in which this node stopped following an unresponsive leader. */
  #leaderLostEpoch: number | undefined

  /** Starts without a leader. The first `tick` is due immediately. */
  constructor(start: RaftStart, nowMs: number) {
    this.#state = new QuorumState(start)
    // The first election can start early because a pre-vote is not disruptive: nodes that have a leader reject it.
    const spreadMs = start.times.electionTimeoutMs / 2
    const isOnlyVoter = this.#state.voters().voters.length === 1
    const electionAtMs = isOnlyVoter ? nowMs : nowMs + this.#state.jitterMs(0, spreadMs)
    this.#role = new Unattached(this.#state, electionAtMs)
  }

  /** Processes one event, and returns the effects to perform. */
  step(event: RaftEvent, nowMs: number): Ready {
    if (!this.#state.isHalted()) this.#dispatch(event, nowMs)
    else if (event.type === 'request') handleRequest(this.#state, this.#role, event, nowMs)
    else if (event.type === 'change-voters') this.#refuseChange(event.requestId)
    this.#transition(this.#role.poll(nowMs), nowMs)
    return this.#state.takeReady()
  }

  /** When the next `tick` is due, or `Infinity` if no timer is pending. */
  nextDeadlineMs(): number {
    return this.#role.nextDeadlineMs()
  }

  status(): RaftStatus {
    return {
      role: this.#role.name,
      leader: this.#state.currentLeader(),
      isVoter: this.#state.isVoter(),
      voterCount: this.#state.voters().voters.length,
      logEndOffset: this.#state.logEnd(),
      durableEndOffset: this.#state.durableEnd(),
      highWatermark: this.#state.highWatermark(),
      logStartOffset: this.#state.snapshots().start().endOffset,
      snapshot: this.#state.snapshots().newest(),
    }
  }

  /**
   * True while this node is back to following a leader that it had timed out on, because no other node could be
   * elected, and that leader has not responded since.
   */
  isLeaderUnresponsive(): boolean {
    const isAwaitingFetch = this.#role instanceof Follower && !this.#role.hasFetched()
    return isAwaitingFetch && this.#leaderLostEpoch === this.#state.epoch()
  }

  /** The voter set to store in a snapshot that ends at `endOffset`, which must not be below the log start offset. */
  votersAt(endOffset: Offset): VoterSet {
    return this.#state.votersAt(endOffset)
  }

  /** The endpoints of the voters in this node's log. */
  voterEndpoints(): readonly Endpoint[] {
    return this.#state.voters().voters.flatMap(({ endpoints }) => endpoints.slice(0, 1))
  }

  /** This node's endpoint in the voter set, which the other voters connect to. Undefined for an observer. */
  recordedEndpoint(): Endpoint | undefined {
    const { local } = this.#state
    return this.#state.isVoter() ? this.#state.voters().endpointOf(local.nodeId) : undefined
  }

  leads(epoch: Epoch): boolean {
    return this.#role instanceof Leader && this.#state.epoch() === epoch
  }

  /** Defined once this leader's LeaderChange record is committed. From then on it may act as the controller. */
  activeSince(): { readonly epoch: Epoch; readonly offset: Offset } | undefined {
    if (!(this.#role instanceof Leader)) return undefined
    const start = this.#role.epochStartOffset
    const isCommitted = this.#state.highWatermark() > start
    return isCommitted ? { epoch: this.#state.epoch(), offset: offset(start + 1) } : undefined
  }

  /** True while this node's EndQuorumEpoch requests are in flight. */
  isResigning(): boolean {
    return this.#role instanceof Resigned && this.#role.isNotifying()
  }

  isHalted(): boolean {
    return this.#state.isHalted()
  }

  /** True if this node must fetch up to its commit mark before it may vote. */
  isBelowCommitMark(): boolean {
    return this.#state.isBelowCommitMark()
  }

  /** The progress of each replica, for DescribeQuorum. Undefined unless this node leads. */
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
      case 'partition-count':
        this.#state.timeouts.notePartitionCount(event.count)
        return
      case 'request':
        if (event.request.api === 'quorum-fetch') this.#learnGenerations(event.request)
        this.#transition(handleRequest(this.#state, this.#role, event, nowMs), nowMs)
        return
      case 'response':
        if ('generations' in event.response) this.#learnGenerations(event.response)
        this.#observeLeader(event.response.leader, nowMs)
        this.#transition(this.#role.onResponse(event.requestId, event.response, nowMs), nowMs)
        return
      case 'progress':
        if (this.#role instanceof Follower) this.#role.onProgress(event.requestId, nowMs)
        return
      case 'no-answer':
        this.#transition(this.#role.onNoResponse(event.requestId, event.isRejected, nowMs), nowMs)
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
        const { snapshot, mayTrim } = event
        const neededFrom =
          this.#role instanceof Leader ? this.#role.snapshotNeededFrom(nowMs) : Infinity
        this.#state.addSnapshot(snapshot, { mayTrim, neededFrom })
        return
      }
      case 'resign':
        if (this.#role instanceof Leader)
          this.#transition(this.#role.resign(event.successorId), nowMs)
        return
      case 'halt':
        this.#halt(nowMs)
        return
      default:
        unreachable(event)
    }
  }

  /** Only voters are remembered, so that no sender can grow the list. */
  #learnGenerations({ generations }: Pick<VoteResponse, 'generations'>): void {
    const { voters } = this.#state.voters()
    const ids = [this.#state.local, ...voters].map(({ directoryId }) => directoryId)
    this.#state.guard?.learn(generations?.filter(({ directoryId }) => ids.includes(directoryId)))
  }

  #refuseChange(requestId: number): void {
    const message = 'Only the leader of the quorum can change its voters.'
    this.#state.respondToChange(requestId, reject('NOT_CONTROLLER', message))
  }

  /** Every response carries its sender's view of the current epoch and leader. */
  #observeLeader(reported: QuorumLeader, nowMs: number): void {
    const { epoch, leaderId } = reported
    const isNewer = epoch > this.#state.epoch()
    if (epoch < this.#state.epoch() || leaderId === this.#state.local.nodeId) return
    if (leaderId !== undefined) {
      if (!isNewer && !this.#isNewLeaderInfo(leaderId)) return
      if (isNewer) this.#state.enterEpoch(epoch)
      const endpoint = reported.leaderEndpoint
      this.#transition(
        { to: 'follower', leader: { leaderId, ...(endpoint && { endpoint }) } },
        nowMs,
      )
      return
    }
    // Only voters adopt an epoch that has no leader. An observer waits for the winner.
    if (isNewer && this.#state.mayBeVoter()) {
      this.#state.enterEpoch(epoch)
      this.#transition({ to: 'unattached', electionAtMs: this.#electionAtMs(nowMs) }, nowMs)
    }
  }

  /** Whether this node should act on a report of who leads the current epoch. */
  #isNewLeaderInfo(leaderId: NodeId): boolean {
    const role = this.#role
    if (role instanceof Follower || role instanceof Leader || role instanceof Resigned) return false
    if (role instanceof Prospective && role.isFormerLeader(leaderId)) return false
    return !this.#state.isLeaderGone()
  }

  /** A higher epoch never postpones a pending election. Otherwise one disruptive node could stall all the others. */
  #electionAtMs(nowMs: number): number {
    const byDefaultMs = nowMs + this.#state.electionMs()
    return this.#role instanceof Unattached
      ? Math.min(this.#role.electionAtMs, byDefaultMs)
      : byDefaultMs
  }

  #halt(nowMs: number): void {
    const next = this.#role instanceof Leader ? this.#role.resign() : undefined
    this.#state.halt()
    this.#transition(next ?? { to: 'unattached', electionAtMs: Infinity }, nowMs)
  }

  #transition(first: Transition, nowMs: number): void {
    let next = first
    while (next !== undefined) {
      const former = this.#role
      const formerLeader = former instanceof Follower ? this.#state.leader() : undefined
      const hasLostLeader =
        formerLeader !== undefined && (next.to === 'prospective' || next.to === 'unattached')
      if (hasLostLeader) this.#leaderLostEpoch = this.#state.epoch()
      this.#role = this.#createRole(next, nowMs, formerLeader)
      if (former instanceof Leader) former.failPending()
      next = this.#role.poll(nowMs)
    }
  }

  #createRole(
    next: NonNullable<Transition>,
    nowMs: number,
    formerLeader: ReturnType<QuorumState['leader']>,
  ): Role {
    switch (next.to) {
      case 'unattached':
        return new Unattached(this.#state, next.electionAtMs)
      case 'prospective':
        return new Prospective(this.#state, nowMs, formerLeader)
      case 'candidate':
        return new Candidate(this.#state, nowMs, next.skipsEpochs === true)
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
