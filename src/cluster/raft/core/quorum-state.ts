/**
 * The state that all roles of a quorum node share: identity, election state, the log's epochs and offsets, the voter
 * set, the high watermark, and pending effects (`Ready`). Roles change it only through the methods here, which maintain
 * its invariants.
 *
 * Invariants:
 * - The epoch never decreases, and the node votes at most once per epoch.
 * - durableEnd <= logEnd and highWatermark <= logEnd.
 * - The high watermark never decreases, and nothing below it is truncated.
 * - The log starts at 0 or at the end offset of a committed snapshot.
 */
import { assert } from '../../../base/assert.ts'
import {
  epoch as epochOf,
  offset,
  type ClusterId,
  type Epoch,
  type NodeId,
  type Offset,
} from '../../../base/id.ts'
import { type Random } from '../../../base/random.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import {
  type QuorumLeader,
  type ReplicaKey,
  type SnapshotId,
} from '../../../protocol/core/api/quorum.ts'
import { EpochHistory } from '../../../protocol/core/record/epoch-history.ts'
import { type ElectionState } from './election-state.ts'
import { type FetchedRange, type LoadedSnapshot, type RaftRequest } from './event.ts'
import { AdaptiveTimeouts, type RaftTimes } from './adaptive-timeouts.ts'
import {
  emptyReady,
  type VoterChangeResponse,
  type Destination,
  type LogOperation,
  type OutboundResponse,
  type OutboundRequest,
  type Ready,
} from './ready.ts'
import { type RaftStart } from './raft-start.ts'
import { epochsFrom, logBeginning, Snapshots, type TrimLimits } from './snapshots.ts'
import { isSameReplica, VoterHistory, voterSetAt, type VoterSet } from './voter-set.ts'

interface PendingWrite {
  readonly number: number
  readonly endOffset: Offset
}

/** The current leader, which may be this node. */
export interface KnownLeader {
  readonly leaderId: NodeId
  readonly endpoint?: Endpoint
}

export class QuorumState {
  readonly clusterId: ClusterId
  readonly local: ReplicaKey
  readonly localEndpoint: Endpoint | undefined
  readonly listedAddresses: NonNullable<RaftStart['listedAddresses']>
  readonly timeouts: AdaptiveTimeouts
  readonly random: Random
  readonly guard: RaftStart['guard']
  readonly #snapshots: Snapshots
  #epochs: EpochHistory
  #voters: VoterHistory
  #election: ElectionState
  #leader: KnownLeader | undefined
  #logEnd: Offset
  #durableEnd: Offset
  #highWatermark: Offset
  #commitMark: RaftStart['log']['mark']
  #isHalted = false
  #isLeaderGone = false
  #pendingWrites: PendingWrite[] = []
  #nextWrite = 1
  #nextRequest = 1
  #log: LogOperation[] = []
  #responses: OutboundResponse[] = []
  #sends: OutboundRequest[] = []
  #changeResponses: VoterChangeResponse[] = []
  #mustSave = false
  #hasCommitted = false

  constructor(start: RaftStart) {
    this.clusterId = start.clusterId
    this.local = start.local
    this.localEndpoint = start.localEndpoint
    this.listedAddresses = start.listedAddresses ?? []
    this.timeouts = new AdaptiveTimeouts(start.times)
    this.random = start.random
    this.guard = start.guard
    const { start: logStart = logBeginning, snapshots = [], endOffset } = start.log
    this.#snapshots = new Snapshots(logStart, snapshots)
    const epochs = new EpochHistory(start.log.epochs)
    this.#epochs = epochsFrom(logStart, { epochs, endOffset })
    this.#highWatermark = this.#snapshots.newest()?.endOffset ?? offset(0)
    this.#voters = new VoterHistory(start.log.voterSets)
    this.#logEnd = endOffset
    this.#durableEnd = endOffset
    this.#commitMark = start.log.mark
    const lastEpoch = this.lastEpoch()
    // The log may be ahead of the saved state. A new epoch is saved before its entries are appended, but the file may
    // be missing on an observer or a repaired node. The larger of the two is the highest epoch that this node has seen.
    this.#election =
      start.saved !== undefined && start.saved.epoch >= lastEpoch
        ? start.saved
        : { epoch: lastEpoch }
  }

  /** The highest epoch seen. */
  epoch(): Epoch {
    return this.#election.epoch
  }

  /** The current election state, which may not be persisted yet. */
  election(): ElectionState {
    return this.#election
  }

  /** The leader of this epoch, while this node follows it or is the leader. */
  leader(): KnownLeader | undefined {
    return this.#leader
  }

  /** The log's start, and the snapshots that cover the entries before it. */
  snapshots(): Omit<Snapshots, 'add' | 'replaceBy'> {
    return this.#snapshots
  }

  /** The voter set at a snapshot's end offset. */
  votersAt(endOffset: Offset): VoterSet {
    return this.#voters.before(endOffset)
  }

  /** The latest voter set in the log, committed or not. */
  voters(): VoterSet {
    return this.#voters.latest()
  }

  logEnd(): Offset {
    return this.#logEnd
  }

  durableEnd(): Offset {
    return this.#durableEnd
  }

  highWatermark(): Offset {
    return this.#highWatermark
  }

  /** The epoch of the last entry, or 0 for an empty log. */
  lastEpoch(): Epoch {
    return this.#epochs.lastEpoch() ?? epochOf(0)
  }

  isHalted(): boolean {
    return this.#isHalted
  }

  /** Whether this node ID and directory ID are in the voter set. */
  isVoter(): boolean {
    return this.voters().has(this.local)
  }

  /** Whether the latest voter set is committed, so that no truncation can revert it. */
  isVoterSetCommitted(): boolean {
    return this.#voters.isCommitted(this.#highWatermark)
  }

  /**
   * Whether the quorum may depend on this node: it is a voter, or the record that removes it may not be committed yet.
   * If that record is in no other log, no other node can be elected (Raft thesis §4.2.2).
   */
  mayBeVoter(): boolean {
    if (this.isVoter()) return true
    return !this.isVoterSetCommitted() && this.#voters.previous().has(this.local)
  }

  /**
   * Whether this node may vote, which requires that it still has everything it acknowledged. It need not consider
   * itself a voter: a candidate asks the voters in its own log, and the record that adds this node may not have arrived
   * here yet.
   */
  mayVote(): boolean {
    return !this.#isHalted && !this.isBelowCommitMark()
  }

  /** Whether this node may start an election. */
  mayCampaign(): boolean {
    return this.mayBeVoter() && this.mayVote()
  }

  /**
   * True until the synced log reaches the commit mark, the end of what this node had acknowledged before it restarted.
   */
  isBelowCommitMark(): boolean {
    const mark = this.#commitMark
    if (mark === undefined) return false
    const lastEpoch =
      this.#durableEnd === 0 ? 0 : (this.#epochs.epochAt(offset(this.#durableEnd - 1)) ?? 0)
    if (lastEpoch < mark.epoch) return true
    if (lastEpoch === mark.epoch && this.#durableEnd < mark.endOffset) return true
    this.#commitMark = undefined
    return false
  }

  /**
   * Whether a candidate's log is at least as up to date as this one. Raft §5.4.1: compare last epochs, then lengths.
   */
  isUpToDate(lastEpoch: Epoch, lastOffset: Offset): boolean {
    const own = this.lastEpoch()
    return lastEpoch > own || (lastEpoch === own && lastOffset >= this.#logEnd)
  }

  /**
   * Returns the snapshot that a follower must load, if this log starts after the last entry that both logs can share.
   * The follower's last entry is just before `fetchOffset` and has `lastFetchedEpoch`.
   */
  snapshotFor(fetchOffset: Offset, lastFetchedEpoch: Epoch): SnapshotId | undefined {
    const { endOffset, epoch } = this.#snapshots.start()
    const isBefore = fetchOffset < endOffset || lastFetchedEpoch < epoch
    return endOffset > 0 && isBefore ? this.#snapshots.newest() : undefined
  }

  /**
   * Compares this log with a follower's, whose last entry is just before `fetchOffset` and has `lastFetchedEpoch`. If
   * they diverge, returns the last epoch that both can share and its end offset in this log (KIP-595).
   */
  divergenceOf(
    fetchOffset: Offset,
    lastFetchedEpoch: Epoch,
  ): { readonly epoch: Epoch; readonly endOffset: Offset } | undefined {
    if (fetchOffset === 0) return undefined
    const end = this.#epochs.endOffsetFor(lastFetchedEpoch, this.#logEnd)
    if (end === undefined) return { epoch: epochOf(0), endOffset: offset(0) }
    if (end.epoch === lastFetchedEpoch && fetchOffset <= end.endOffset) return undefined
    return end
  }

  /** The effective timeouts. */
  times(): RaftTimes {
    return this.timeouts.times()
  }

  /** A random duration in [fromMs, fromMs + spreadMs). */
  jitterMs(fromMs: number, spreadMs: number): number {
    return fromMs + this.random.next() * spreadMs
  }

  /** A randomized election timeout, between one and two times the effective minimum. */
  electionMs(): number {
    const { electionTimeoutMs } = this.times()
    return this.jitterMs(electionTimeoutMs, electionTimeoutMs)
  }

  /** The current epoch and leader, which every response includes. */
  currentLeader(): QuorumLeader {
    const leader = this.#leader
    const endpoint = leader?.endpoint
    return {
      epoch: this.epoch(),
      ...(leader && { leaderId: leader.leaderId }),
      ...(endpoint && { leaderEndpoint: endpoint }),
    }
  }

  /** Moves to a higher epoch, with no vote and no leader. */
  enterEpoch(epoch: Epoch): void {
    assert(epoch > this.epoch(), `epoch ${epoch} is not above ${this.epoch()}`)
    this.#leader = undefined
    this.#isLeaderGone = false
    this.#election = { epoch }
    this.#mustSave = true
  }

  /** Casts this node's only vote in the current epoch. */
  voteFor(candidate: ReplicaKey): void {
    const { votedFor } = this.#election
    if (votedFor !== undefined) {
      assert(isSameReplica(votedFor, candidate), `a second vote in epoch ${this.epoch()}`)
      return
    }
    this.#election = { ...this.#election, votedFor: { ...candidate } }
    this.#mustSave = true
  }

  /**
   * Records the leader of this epoch. This triggers no write, and is persisted only along with a vote or an epoch. That
   * is safe because the leader already has a majority, so a node that forgets it on restart cannot help another
   * candidate win.
   */
  followLeader(leader: KnownLeader): void {
    const endpoint = leader.endpoint ?? this.voters().endpointOf(leader.leaderId)
    this.#leader = { leaderId: leader.leaderId, ...(endpoint && { endpoint }) }
    this.#isLeaderGone = false
    this.#election = { ...this.#election, leaderId: leader.leaderId }
  }

  /** Forgets the leader without changing the epoch. */
  clearLeader(): void {
    this.#leader = undefined
  }

  /** Records that this epoch's leader has said it no longer leads, or that its address refuses connections. */
  markLeaderGone(): void {
    this.#isLeaderGone = true
  }

  /**
   * Whether other nodes' claims about this epoch's leader are stale. A voter then believes only the leader itself. An
   * observer always believes the node that it asks, because a leader never contacts an observer first.
   */
  isLeaderGone(): boolean {
    return this.#isLeaderGone && this.mayCampaign()
  }

  /** Permanently stops voting, leading and acknowledging. */
  halt(): void {
    this.#isHalted = true
  }

  /** Appends the LeaderChange record that starts this leader's epoch, and returns its offset. */
  appendLeaderChange(grantingVoters: readonly ReplicaKey[]): Offset {
    const voters = this.voters().voters.map(({ nodeId, directoryId }) => ({ nodeId, directoryId }))
    this.#epochs.assign(this.epoch(), this.#logEnd)
    const position = this.#append(offset(this.#logEnd + 1))
    this.#log.push({
      type: 'append-leader-change',
      ...position,
      epoch: this.epoch(),
      leaderId: this.local.nodeId,
      voters,
      grantingVoters,
    })
    return position.baseOffset
  }

  /** Appends a voter set, which takes effect immediately. Returns the new log end offset. */
  appendVoters(set: VoterSet): Offset {
    this.#epochs.assign(this.epoch(), this.#logEnd)
    const position = this.#append(offset(this.#logEnd + 1))
    this.#voters.append([{ offset: position.baseOffset, voters: set }])
    this.#log.push({ type: 'append-voters', ...position, epoch: this.epoch(), voters: set.voters })
    return this.#logEnd
  }

  /** Appends proposed records as the leader. */
  appendProposal(recordCount: number): void {
    assert(recordCount > 0, 'an empty proposal')
    this.#epochs.assign(this.epoch(), this.#logEnd)
    const position = this.#append(offset(this.#logEnd + recordCount))
    this.#log.push({ type: 'append-proposal', ...position, epoch: this.epoch(), recordCount })
  }

  /** Appends fetched records as a follower. */
  appendFetched(range: FetchedRange): void {
    assert(
      range.baseOffset === this.#logEnd,
      `fetched records at ${range.baseOffset} do not follow the log end ${this.#logEnd}`,
    )
    for (const entry of range.epochs) {
      assert(entry.epoch <= this.epoch(), `an entry of epoch ${entry.epoch} in ${this.epoch()}`)
      this.#epochs.assign(entry.epoch, entry.startOffset)
    }
    this.#voters.append(range.voterSets)
    const position = this.#append(range.endOffset)
    this.#log.push({ type: 'append-fetched', ...position, endOffset: range.endOffset })
  }

  /** Truncates the entries that the leader does not have, given the diverging epoch in its fetch response. */
  truncateTo(diverging: { readonly epoch: Epoch; readonly endOffset: Offset }): void {
    const own = this.#epochs.endOffsetFor(diverging.epoch, this.#logEnd)
    const agreed =
      own?.epoch === diverging.epoch
        ? Math.min(own.endOffset, diverging.endOffset)
        : (own?.endOffset ?? 0)
    const endOffset = offset(agreed)
    assert(
      endOffset >= this.#highWatermark,
      `truncation to ${endOffset} below ${this.#highWatermark}`,
    )
    assert(endOffset < this.#logEnd, `a truncation to ${endOffset} that drops nothing`)
    this.#epochs.truncateTo(endOffset)
    this.#voters.truncateTo(endOffset)
    const number = this.#endAt(endOffset)
    this.#log.push({ type: 'truncate', number, endOffset })
  }

  /** Replaces the log with a leader's snapshot. The log either ends before the snapshot or diverges from it. */
  install({ snapshot, voters }: LoadedSnapshot): void {
    const { endOffset } = snapshot
    assert(endOffset > this.#highWatermark, `${endOffset} is not above ${this.#highWatermark}`)
    this.#snapshots.replaceBy(snapshot)
    this.#epochs = epochsFrom(snapshot, { epochs: new EpochHistory(), endOffset })
    this.#voters = new VoterHistory([voterSetAt(snapshot, voters)])
    const number = this.#endAt(endOffset)
    this.#log.push({ type: 'install-snapshot', number, snapshot })
    this.raiseHighWatermark(endOffset)
  }

  /** Adds a snapshot that this node wrote, and deletes the snapshots and log prefix that are no longer needed. */
  addSnapshot(taken: SnapshotId, limits: TrimLimits): void {
    this.#snapshots.add(taken, limits)
    const start = this.#snapshots.start()
    this.#epochs = epochsFrom(start, { epochs: this.#epochs, endOffset: this.#logEnd })
    const number = this.#nextWrite++
    this.#pendingWrites.push({ number, endOffset: this.#durableEnd })
    const snapshotsFrom = this.#snapshots.oldestEnd()
    this.#log.push({ type: 'cut-start', number, startOffset: start.endOffset, snapshotsFrom })
  }

  /** Marks the write with this number, and all earlier ones, as durable. */
  synced(number: number): void {
    const done = this.#pendingWrites.filter((write) => write.number <= number)
    this.#pendingWrites = this.#pendingWrites.filter((write) => write.number > number)
    for (const write of done) this.#durableEnd = offset(Math.max(this.#durableEnd, write.endOffset))
  }

  /** Whether all log operations so far are durable. */
  isSynced(): boolean {
    return this.#pendingWrites.length === 0
  }

  /** Advances the high watermark to `to`, capped at the log end offset. A lower value is ignored. */
  raiseHighWatermark(to: Offset): void {
    const next = Math.min(to, this.#logEnd)
    if (next <= this.#highWatermark) return
    this.#highWatermark = offset(next)
    this.#hasCommitted = true
  }

  /** Queues a request and returns its ID. */
  send(to: Destination, request: RaftRequest): number {
    const requestId = this.#nextRequest++
    this.#sends.push({ requestId, to, request })
    return requestId
  }

  respond(response: OutboundResponse): void {
    this.#responses.push(response)
  }

  /** Queues the response to a voter change request. */
  respondToChange(requestId: number, outcome: VoterChangeResponse['outcome']): void {
    this.#changeResponses.push({ requestId, outcome })
  }

  /** Returns and clears the effects accumulated since the last call. */
  takeReady(): Ready {
    const { save, committed } = { save: this.#mustSave, committed: this.#hasCommitted }
    const isIdle =
      this.#log.length +
        this.#responses.length +
        this.#sends.length +
        this.#changeResponses.length ===
      0
    if (isIdle && !save && !committed) return emptyReady
    const ready: Ready = {
      ...(save && { save: this.#election }),
      log: this.#log,
      responses: this.#responses,
      sends: this.#sends,
      changeResponses: this.#changeResponses,
      ...(committed && { highWatermark: this.#highWatermark }),
    }
    this.#log = []
    this.#responses = []
    this.#sends = []
    this.#changeResponses = []
    this.#mustSave = false
    this.#hasCommitted = false
    return ready
  }

  /**
   * Sets the log end offset, and caps pending writes at it. Returns the number of the operation that applies this on
   * disk.
   */
  #endAt(endOffset: Offset): number {
    this.#logEnd = endOffset
    this.#durableEnd = offset(Math.min(this.#durableEnd, endOffset))
    this.#pendingWrites = this.#pendingWrites.map((write) => ({
      number: write.number,
      endOffset: offset(Math.min(write.endOffset, endOffset)),
    }))
    const number = this.#nextWrite++
    this.#pendingWrites.push({ number, endOffset })
    return number
  }

  #append(endOffset: Offset): { readonly number: number; readonly baseOffset: Offset } {
    const number = this.#nextWrite++
    const baseOffset = this.#logEnd
    this.#logEnd = endOffset
    this.#pendingWrites.push({ number, endOffset })
    return { number, baseOffset }
  }
}
