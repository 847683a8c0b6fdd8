/**
 * The leader role: appends records, serves fetches, and commits what a majority has synced. A fetch acknowledges
 * everything below its fetch offset. The leader resigns if a majority stops fetching (check quorum).
 *
 * Invariants:
 * - The leader's own position counts only up to what it has synced, not what it has appended.
 * - It commits only through an entry of its own epoch.
 * - It changes the voter set only after an entry of its own epoch and the previous change are committed. Otherwise two
 *   leaders could use voter sets whose majorities do not overlap.
 * - A leader that is being removed keeps leading, without counting itself, and resigns once the removal is committed.
 */
import { assert } from '../../../../base/assert.ts'
import { type NodeId, offset, type Offset } from '../../../../base/id.ts'
import { type Endpoint } from '../../../../protocol/core/api/endpoint.ts'
import { reject, type Outcome } from '../../../../protocol/core/api/error-code.ts'
import {
  type FetchSnapshotRequest,
  type QuorumFetchRequest,
  type QuorumReplica,
  type ReplicaKey,
  type SnapshotId,
} from '../../../../protocol/core/api/quorum.ts'
import { type VoterChange } from '../event.ts'
import { type QuorumState } from '../quorum-state.ts'
import { planVoterChange } from '../voter-change.ts'
import { isSameReplica, VoterSet } from '../voter-set.ts'
import { type Transition, type Role } from './role.ts'

interface ReplicaProgress {
  readonly key: ReplicaKey
  endOffset: Offset
  readonly firstFetchAtMs: number
  lastFetchAtMs: number
  /** The leader's log end offset at this replica's last fetch. Undefined before its first fetch. */
  leaderEndAtLastFetch: Offset | undefined
  caughtUpAtMs: number
  hasCaughtUp: boolean
  /** The controller endpoint that the replica reports in its fetches. */
  endpoint: Endpoint | undefined
  /** The snapshot that the replica is downloading. Undefined while it fetches records. */
  downloading: SnapshotId | undefined
  /** The highest `metadata.version` that the replica supports. Undefined until it has reported one. */
  metadataVersionMax: number | undefined
}

interface Announcement {
  readonly key: ReplicaKey
  dueAtMs: number
  requestId: number | undefined
}

/** A voter change that is not committed yet. */
interface PendingChange {
  readonly requestId: number
  readonly endOffset: Offset
}

/** An added voter that a majority of the previous voters may not know yet. */
interface PendingAddition {
  readonly previous: VoterSet
  readonly endOffset: Offset
  readonly untilMs: number
}

/** Observers that have not fetched for this long are forgotten. */
const observerExpiryMs = 60_000
/** The leader resigns after this many fetch timeouts without fetches from a majority. */
const checkQuorumFactor = 1.5
/** The time in which a voter normally sends its next fetch after a response. */
const refetchMs = 50

/** Limits the growth of the log if two copies of one voter run at different addresses. */
const intervalMs = 1000

export class Leader implements Role {
  readonly name = 'leader'
  /** The offset of the LeaderChange record, which is the first entry of this epoch. */
  readonly epochStartOffset: Offset
  readonly #state: QuorumState
  readonly #electedAtMs: number
  readonly #purgatory = new FetchPurgatory()
  #announcements: readonly Announcement[] = []
  #replicas: readonly ReplicaProgress[] = []
  readonly #addresses = new AddressRecorder()
  #change: PendingChange | undefined
  #addition: PendingAddition | undefined

  constructor(state: QuorumState, nowMs: number, grantingVoters: readonly ReplicaKey[]) {
    this.#state = state
    this.#electedAtMs = nowMs
    state.guard?.verify()
    state.followLeader({
      leaderId: state.local.nodeId,
      ...(state.localEndpoint && { endpoint: state.localEndpoint }),
    })
    this.epochStartOffset = state.appendLeaderChange(grantingVoters)
    this.#noteAddition(nowMs)
    this.#announcements = this.#announcementsTo(state.voters())
  }

  nextDeadlineMs(): number {
    const idle = this.#announcements.filter((one) => one.requestId === undefined)
    return Math.min(
      this.#checkQuorumDeadlineMs(),
      this.#purgatory.nextDeadlineMs(),
      ...idle.map((one) => this.#announceAtMs(one)),
    )
  }

  poll(nowMs: number): Transition {
    if (nowMs >= this.#checkQuorumDeadlineMs()) {
      if (this.#state.highWatermark() <= this.epochStartOffset) this.#state.timeouts.backOff()
      return this.resign()
    }
    this.#state.timeouts.noteStableFor(nowMs - this.#electedAtMs)
    this.#commit(nowMs)
    const isActive = this.#state.highWatermark() > this.epochStartOffset
    if (isActive) this.#state.guard?.committedEpoch(this.#state.epoch())
    this.#completeChange()
    const isRemoved = !this.#state.isVoter() && this.#state.isVoterSetCommitted()
    if (isRemoved) return this.resign()
    if (isActive) this.#addresses.poll(this.#state, this.#replicas, nowMs)
    const log = { logEndOffset: this.#state.logEnd(), highWatermark: this.#state.highWatermark() }
    for (const fetch of this.#purgatory.takeSatisfied(log)) this.#completeFetch(fetch)
    for (const fetch of this.#purgatory.takeExpired(nowMs)) this.#completeFetch(fetch)
    for (const one of this.#announcements) this.#announce(one, nowMs)
    return undefined
  }

  onResponse(requestId: number, _response: unknown, nowMs: number): Transition {
    return this.onNoResponse(requestId, false, nowMs)
  }

  /** BeginQuorumEpoch is resent, whether or not it got a response, unless the voter fetches in the meantime. */
  onNoResponse(requestId: number, _isRejected: boolean, nowMs: number): Transition {
    const one = this.#announcements.find((candidate) => candidate.requestId === requestId)
    if (one === undefined) return undefined
    one.requestId = undefined
    one.dueAtMs = nowMs + this.#announceEveryMs() / 2
    return undefined
  }

  grantsPreVote(): boolean {
    return false
  }

  /** Adds or removes one voter. Responds when the change is committed, or immediately if it is rejected. */
  changeVoters(requestId: number, change: VoterChange, nowMs: number): void {
    const planned = this.#planChange(change, nowMs)
    if (!planned.ok) {
      this.#state.respondToChange(requestId, planned)
      return
    }
    this.#change = { requestId, endOffset: this.#state.appendVoters(planned.value) }
    this.#noteAddition(nowMs)
    this.#announcements = this.#announcementsTo(planned.value)
  }

  /** Treats the fetch offset as an acknowledgement, then responds or delays the fetch. */
  fetch(requestId: number, request: QuorumFetchRequest, nowMs: number): void {
    const { fetchOffset, lastFetchedEpoch, replica } = request
    this.#progressOf(replica, nowMs).metadataVersionMax = request.metadataVersionMax
    const snapshot = this.#state.snapshotFor(fetchOffset, lastFetchedEpoch)
    if (snapshot !== undefined) {
      const progress = this.#progressOf(replica, nowMs)
      progress.lastFetchAtMs = nowMs
      progress.endOffset = offset(Math.min(progress.endOffset, fetchOffset))
      this.#reply(requestId, { snapshot })
      return
    }
    const diverging = this.#state.divergenceOf(fetchOffset, lastFetchedEpoch)
    if (diverging !== undefined) {
      this.#progressOf(replica, nowMs).lastFetchAtMs = nowMs
      this.#reply(requestId, { diverging })
      return
    }
    this.#updateProgress(this.#progressOf(replica, nowMs), request, nowMs)
    this.#commit(nowMs)
    const hasNewData =
      fetchOffset < this.#state.logEnd() || request.highWatermark < this.#state.highWatermark()
    if (hasNewData || request.waitMsMax <= 0) {
      this.#reply(requestId, { from: fetchOffset, bytesMax: request.bytesMax })
      return
    }
    const deadlineAtMs = nowMs + this.#delayMsOf(request.waitMsMax)
    const { highWatermark, bytesMax } = request
    const waiting = { requestId, replica, fetchOffset, highWatermark, bytesMax, deadlineAtMs }
    for (const earlier of this.#purgatory.add(waiting)) this.#completeFetch(earlier)
  }

  /** Responds with a chunk of a snapshot. Like a fetch, the request counts toward check quorum. */
  fetchSnapshot(requestId: number, request: FetchSnapshotRequest, nowMs: number): void {
    const { snapshot, position, bytesMax, replica } = request
    const progress = this.#progressOf(replica, nowMs)
    progress.lastFetchAtMs = nowMs
    const leader = this.#state.currentLeader()
    const isKept = this.#state.snapshots().has(snapshot)
    progress.downloading = isKept ? snapshot : undefined
    this.#state.respond({
      api: 'fetch-snapshot',
      requestId,
      leader,
      ...(isKept ? { read: { snapshot, position, bytesMax } } : { error: 'SNAPSHOT_NOT_FOUND' }),
    })
  }

  /** The end offset of the oldest snapshot that a follower is downloading, or `Infinity` if there is none. */
  snapshotNeededFrom(nowMs: number): number {
    const sinceMs = nowMs - this.#checkQuorumTimeoutMs()
    return this.#replicas
      .filter((one) => one.lastFetchAtMs >= sinceMs)
      .reduce(
        (least, { downloading }) => Math.min(least, downloading?.endOffset ?? Infinity),
        Infinity,
      )
  }

  /** Steps down, listing `successorId` and then the voters with the longest logs as preferred successors. */
  resign(successorId?: NodeId): Transition {
    const voters = this.#voterProgress().filter((one) => !isSameReplica(one.key, this.#state.local))
    const isChosen = ({ key }: ReplicaProgress): number => Number(key.nodeId === successorId)
    const successors = [...voters]
      .sort((left, right) => right.endOffset - left.endOffset)
      .sort((left, right) => isChosen(right) - isChosen(left))
      .map((one) => one.key)
    return { to: 'resigned', successors }
  }

  /** Fails the pending voter change and all delayed fetches. Called after the role has ended. */
  failPending(): void {
    if (this.#change !== undefined) {
      const message =
        'The leader changed before the voter change was committed, so its outcome is unknown. To check, run: sluice quorum status'
      this.#state.respondToChange(this.#change.requestId, reject('UNKNOWN_OUTCOME', message))
    }
    for (const { requestId } of this.#purgatory.takeAll()) {
      this.#state.respond({
        api: 'quorum-fetch',
        requestId,
        error: 'NOT_LEADER_OR_FOLLOWER',
        leader: this.#state.currentLeader(),
        highWatermark: this.#state.highWatermark(),
        logStartOffset: this.#state.snapshots().start().endOffset,
      })
    }
  }

  /** The progress of each replica, for DescribeQuorum. */
  describe(nowMs: number): {
    readonly voters: readonly QuorumReplica[]
    readonly observers: readonly QuorumReplica[]
  } {
    const voterSet = this.#state.voters()
    const show = (one: ReplicaProgress): QuorumReplica => {
      const isLocal = isSameReplica(one.key, this.#state.local)
      const endpoint = voterSet.has(one.key) ? voterSet.endpointOf(one.key.nodeId) : one.endpoint
      return {
        ...one.key,
        logEndOffset: isLocal ? this.#state.logEnd() : one.endOffset,
        lagMs: isLocal ? 0 : Math.round(nowMs - one.caughtUpAtMs),
        lastFetchMs: isLocal ? 0 : Math.round(nowMs - one.lastFetchAtMs),
        ...(endpoint && { endpoint }),
        ...(one.metadataVersionMax !== undefined && { metadataVersionMax: one.metadataVersionMax }),
      }
    }
    const observers = this.#replicas.filter(
      (one) => !voterSet.has(one.key) && nowMs - one.lastFetchAtMs < observerExpiryMs,
    )
    return { voters: this.#voterProgress().map(show), observers: observers.map(show) }
  }

  #planChange(change: VoterChange, nowMs: number): Outcome<VoterSet> {
    const isActive = this.#state.highWatermark() > this.epochStartOffset
    if (!isActive || !this.#state.isVoterSetCommitted()) {
      const message = isActive
        ? 'Another voter change is not committed yet. Retry shortly.'
        : 'The quorum leader was just elected. Retry shortly.'
      return reject('OPERATION_NOT_ATTEMPTED', message)
    }
    const { local } = this.#state
    const sinceMs = nowMs - this.#checkQuorumTimeoutMs()
    // A live replica fetches again after one long poll plus a round trip and a sync, which must fit in an election
    // timeout.
    const { fetchWaitMsMax, electionTimeoutMs } = this.#state.times()
    const others = this.#replicas.map((one) => ({
      key: one.key,
      ...(one.endpoint && { endpoint: one.endpoint }),
      isCaughtUp: one.hasCaughtUp && one.caughtUpAtMs >= sinceMs,
      fetches: {
        firstAtMs: one.firstFetchAtMs,
        lastAtMs: one.lastFetchAtMs,
        isOverdue: nowMs - one.lastFetchAtMs > this.#delayMsOf(fetchWaitMsMax) + electionTimeoutMs,
      },
    }))
    const replicas = [{ key: local, isCaughtUp: true }, ...others]
    return planVoterChange(change, { voters: this.#state.voters(), replicas })
  }

  #completeChange(): void {
    const change = this.#change
    if (change === undefined || change.endOffset > this.#state.highWatermark()) return
    this.#change = undefined
    const { voters } = this.#state.voters()
    const keys = voters.map(({ nodeId, directoryId }) => ({ nodeId, directoryId }))
    this.#state.respondToChange(change.requestId, { ok: true, value: { voters: keys } })
  }

  #updateProgress(progress: ReplicaProgress, request: QuorumFetchRequest, nowMs: number): void {
    const { fetchOffset, endpoint } = request
    const logEnd = this.#state.logEnd()
    // On a busy log a replica always lags a little. It is caught up if it has reached the log end as of its previous
    // fetch.
    const reachedPreviousEnd =
      progress.leaderEndAtLastFetch !== undefined && fetchOffset >= progress.leaderEndAtLastFetch
    if (fetchOffset === logEnd || reachedPreviousEnd) {
      progress.caughtUpAtMs = fetchOffset === logEnd ? nowMs : progress.lastFetchAtMs
      progress.hasCaughtUp = true
    }
    progress.lastFetchAtMs = nowMs
    progress.leaderEndAtLastFetch = logEnd
    // Accept the offset even if it is lower than before. A duplicated message can only make the replica look slower.
    progress.endOffset = fetchOffset
    progress.endpoint = endpoint
    progress.downloading = undefined
  }

  /**
   * Of two previous voters, one could miss the addition and the other forget it with a restored disk. They would then
   * take themselves for the whole quorum, and `rollback-guard.ts` would have no voter to wait for.
   */
  #noteAddition(nowMs: number): void {
    const state = this.#state
    if (state.guard === undefined) return
    const committed = Math.max(state.highWatermark(), state.guard.committedEndAtStart())
    const previous = state.votersAt(offset(committed))
    const isAddition =
      previous.voters.length >= 2 &&
      previous.voters.length + 1 === state.voters().voters.length &&
      previous.voters.every((voter) => state.voters().has(voter))
    const untilMs = nowMs + state.guard.waitMs
    this.#addition = isAddition ? { previous, endOffset: state.logEnd(), untilMs } : undefined
  }

  #awaitsPreviousVoters(nowMs: number): boolean {
    if (this.#addition === undefined) return false
    const { previous, endOffset, untilMs } = this.#addition
    if (nowMs >= untilMs || this.#state.isVoterSetCommitted()) return false
    const informed = this.#voterProgress().filter(
      (one) => previous.has(one.key) && one.endOffset >= endOffset,
    )
    return informed.length < previous.majorityCount()
  }

  #commit(nowMs: number): void {
    if (this.#awaitsPreviousVoters(nowMs)) return
    this.#state.raiseHighWatermark(
      planHighWatermark({
        syncedEnds: this.#voterProgress().map((one) => one.endOffset),
        epochStartOffset: this.epochStartOffset,
        highWatermark: this.#state.highWatermark(),
      }),
    )
  }

  /** The progress of every voter, including the leader. Voters that have not fetched in this epoch are at offset 0. */
  #voterProgress(): readonly ReplicaProgress[] {
    return this.#state.voters().voters.map((voter) => {
      const key = { nodeId: voter.nodeId, directoryId: voter.directoryId }
      if (isSameReplica(key, this.#state.local)) {
        return { ...this.#initialProgress(key), endOffset: this.#state.durableEnd() }
      }
      return this.#replicas.find((one) => isSameReplica(one.key, key)) ?? this.#initialProgress(key)
    })
  }

  #initialProgress(key: ReplicaKey): ReplicaProgress {
    return {
      key,
      endOffset: offset(0),
      firstFetchAtMs: this.#electedAtMs,
      lastFetchAtMs: this.#electedAtMs,
      leaderEndAtLastFetch: undefined,
      caughtUpAtMs: this.#electedAtMs,
      hasCaughtUp: false,
      endpoint: undefined,
      downloading: undefined,
      metadataVersionMax: undefined,
    }
  }

  #progressOf(key: ReplicaKey, nowMs: number): ReplicaProgress {
    const known = this.#replicas.find((one) => isSameReplica(one.key, key))
    if (known !== undefined) return known
    const added = { ...this.#initialProgress(key), firstFetchAtMs: nowMs }
    const kept = this.#replicas.filter(
      (one) => this.#state.voters().has(one.key) || nowMs - one.lastFetchAtMs < observerExpiryMs,
    )
    this.#replicas = [...kept, added]
    return added
  }

  /** When the leader must resign unless more fetches arrive (KIP-595). A single voter never times out (KAFKA-16144). */
  #checkQuorumDeadlineMs(): number {
    const others = this.#voterProgress().filter((one) => !isSameReplica(one.key, this.#state.local))
    const needed = this.#state.voters().majorityCount() - (this.#state.isVoter() ? 1 : 0)
    if (needed === 0) return Infinity
    const latestFirst = others.map((one) => one.lastFetchAtMs).sort((left, right) => right - left)
    return (latestFirst[needed - 1] ?? this.#electedAtMs) + this.#checkQuorumTimeoutMs()
  }

  #checkQuorumTimeoutMs(): number {
    return this.#state.times().fetchTimeoutMs * checkQuorumFactor
  }

  /** Returns the BeginQuorumEpoch state of each other voter, keeping any existing state. */
  #announcementsTo(voters: VoterSet): readonly Announcement[] {
    return voters.others(this.#state.local).map(({ nodeId, directoryId }) => {
      const key = { nodeId, directoryId }
      const known = this.#announcements.find((one) => isSameReplica(one.key, key))
      return known ?? { key, dueAtMs: -Infinity, requestId: undefined }
    })
  }

  /** How long a fetch with this maximum wait is delayed while there are no records. */
  #delayMsOf(waitMsMax: number): number {
    return Math.min(waitMsMax, this.#state.times().fetchTimeoutMs)
  }

  #announceEveryMs(): number {
    return this.#state.times().fetchTimeoutMs / 2
  }

  /**
   * When to send BeginQuorumEpoch to a voter: immediately after the election, and later only if the voter stops
   * fetching. A voter of an idle quorum is silent while its fetch is delayed.
   */
  #announceAtMs(one: Announcement): number {
    const progress = this.#replicas.find((candidate) => isSameReplica(candidate.key, one.key))
    if (progress === undefined) return one.dueAtMs
    const longPollMs = this.#delayMsOf(this.#state.times().fetchWaitMsMax) + refetchMs
    const silenceMs = Math.max(this.#announceEveryMs(), longPollMs)
    return Math.max(one.dueAtMs, progress.lastFetchAtMs + silenceMs)
  }

  #announce(one: Announcement, nowMs: number): void {
    if (one.requestId !== undefined || nowMs < this.#announceAtMs(one)) return
    const endpoint = this.#state.voters().endpointOf(one.key.nodeId)
    assert(endpoint !== undefined, `voter ${one.key.nodeId} has no endpoint`)
    const leaderEndpoint = this.#state.localEndpoint
    one.requestId = this.#state.send(
      { type: 'node', nodeId: one.key.nodeId, endpoint },
      {
        api: 'begin-quorum-epoch',
        clusterId: this.#state.clusterId,
        voter: one.key,
        leaderId: this.#state.local.nodeId,
        leaderEpoch: this.#state.epoch(),
        ...(leaderEndpoint && { leaderEndpoint }),
      },
    )
  }

  #completeFetch(fetch: {
    readonly requestId: number
    readonly fetchOffset: Offset
    readonly bytesMax: number
  }): void {
    this.#reply(fetch.requestId, { from: fetch.fetchOffset, bytesMax: fetch.bytesMax })
  }

  #reply(
    requestId: number,
    what:
      | { readonly from: Offset; readonly bytesMax: number }
      | { readonly diverging: NonNullable<ReturnType<QuorumState['divergenceOf']>> }
      | { readonly snapshot: SnapshotId },
  ): void {
    const upTo = this.#state.logEnd()
    const hasEntries = 'from' in what && what.from < upTo
    this.#state.respond({
      api: 'quorum-fetch',
      requestId,
      leader: this.#state.currentLeader(),
      highWatermark: this.#state.highWatermark(),
      logStartOffset: this.#state.snapshots().start().endOffset,
      ...(this.#state.guard && {
        generations: this.#state.guard.generations(),
        unconfirmedElections: this.#state.guard.unconfirmedElections(),
      }),
      ...('diverging' in what && { diverging: what.diverging }),
      ...('snapshot' in what && { snapshot: what.snapshot }),
      ...(hasEntries && { read: { from: what.from, upTo, bytesMax: what.bytesMax } }),
    })
  }
}

interface CommitProgress {
  /** The synced end offset of each voter, including the leader, in any order. */
  readonly syncedEnds: readonly Offset[]
  /** The first offset of the leader's epoch. */
  readonly epochStartOffset: Offset
  /** The current high watermark. */
  readonly highWatermark: Offset
}

/**
 * Computes the leader's high watermark from the voters' synced end offsets. Raft §5.4.2: only an entry of the leader's
 * own epoch is committed by counting replicas, which also commits all earlier entries. An entry of an older epoch can
 * still be overwritten even if a majority has it. Returns the new high watermark, which is never lower than the current
 * one.
 */
export function planHighWatermark(progress: CommitProgress): Offset {
  const ends = [...progress.syncedEnds].sort((left, right) => right - left)
  // With synced ends 9, 7 and 4, a majority (two of three) has everything below 7.
  const majorityEnd = ends[Math.floor(ends.length / 2)]
  if (majorityEnd === undefined || majorityEnd <= progress.epochStartOffset)
    return progress.highWatermark
  return offset(Math.max(majorityEnd, progress.highWatermark))
}

interface ReportedEndpoint {
  readonly key: ReplicaKey
  readonly endpoint: Endpoint | undefined
}

/**
 * Records the new addresses of voters that have moved. The majorities stay the same, so one entry may change them all.
 * Only an address in `controller.quorum.bootstrap.servers` counts, because a node may advertise one that its peers
 * cannot reach.
 *
 * One leader's part. It may be polled only after an entry of that leader's epoch is committed.
 */
class AddressRecorder {
  #nextAtMs = -Infinity

  poll(state: QuorumState, replicas: readonly ReportedEndpoint[], nowMs: number): void {
    if (nowMs < this.#nextAtMs || !state.isVoterSetCommitted()) return
    const { voters } = state.voters()
    const next = voters.map((voter) => {
      const [recorded] = voter.endpoints
      const reported = isSameReplica(voter, state.local)
        ? state.localEndpoint
        : replicas.find(({ key }) => isSameReplica(key, voter))?.endpoint
      if (recorded === undefined || recorded.listener !== reported?.listener) return voter
      const isReported = ({ host, port }: Pick<Endpoint, 'host' | 'port'>): boolean =>
        host === reported.host && port === reported.port
      const hasMoved = !isReported(recorded) && state.listedAddresses.some(isReported)
      return hasMoved ? { ...voter, endpoints: [reported] } : voter
    })
    if (next.every((voter, index) => voter === voters[index])) return
    state.appendVoters(new VoterSet(next))
    this.#nextAtMs = nowMs + intervalMs
  }
}

interface DelayedQuorumFetch {
  readonly requestId: number
  readonly replica: ReplicaKey
  readonly fetchOffset: Offset
  readonly highWatermark: Offset
  readonly bytesMax: number
  readonly deadlineAtMs: number
}

/**
 * The leader's fetch purgatory, which holds long-poll fetches that found no new data. A fetch completes on an append,
 * when the high watermark passes the one that the fetcher knows (KIP-1166), at its deadline, or when the leader steps
 * down.
 */
class FetchPurgatory {
  #waiting: DelayedQuorumFetch[] = []

  /** The earliest deadline, or `Infinity` if no fetch is waiting. */
  nextDeadlineMs(): number {
    return this.#waiting.reduce((least, one) => Math.min(least, one.deadlineAtMs), Infinity)
  }

  /** Adds a fetch. Removes and returns any earlier fetch from the same replica, which the caller must complete. */
  add(fetch: DelayedQuorumFetch): readonly DelayedQuorumFetch[] {
    const earlier = this.#take((one) => isSameReplica(one.replica, fetch.replica))
    this.#waiting.push(fetch)
    return earlier
  }

  /** Removes and returns the fetches for which there are new records or a higher high watermark. */
  takeSatisfied(log: {
    readonly logEndOffset: Offset
    readonly highWatermark: Offset
  }): readonly DelayedQuorumFetch[] {
    return this.#take(
      (one) => one.fetchOffset < log.logEndOffset || one.highWatermark < log.highWatermark,
    )
  }

  /** Removes and returns the fetches whose deadline has passed. */
  takeExpired(nowMs: number): readonly DelayedQuorumFetch[] {
    return this.#take((one) => one.deadlineAtMs <= nowMs)
  }

  takeAll(): readonly DelayedQuorumFetch[] {
    return this.#take(() => true)
  }

  #take(matches: (fetch: DelayedQuorumFetch) => boolean): readonly DelayedQuorumFetch[] {
    if (this.#waiting.length === 0) return []
    const taken = this.#waiting.filter(matches)
    if (taken.length > 0) this.#waiting = this.#waiting.filter((one) => !taken.includes(one))
    return taken
  }
}
