/**
 * Pulls from the leader: one fetch at a time, always from the synced end of the log, so that the fetch
 * position is the acknowledgement. Voters and observers alike; only a voter stands when the leader is
 * silent for the fetch timeout, or sooner when nobody listens at its address any more.
 *
 * A leader whose log starts behind this one's end names a snapshot. That is taken piece by piece, put in the
 * place of the log, and the fetches go on from its end.
 */
import { type Offset } from '../../../base/id.ts'
import { type ErrorCode } from '../../api/error-code.ts'
import { type SnapshotId } from '../../api/quorum.ts'
import { type FetchAnswer, type RaftResponse, type SnapshotAnswer } from '../event.ts'
import { type KnownLeader, type QuorumState } from '../quorum-state.ts'
import { type Next, type Role } from './role.ts'

/** Refused connections, this many and this far apart, are evidence that the leader's process is gone. */
const refusedCountMax = 2
const refusedPauseMs = 100

/** Follows one leader. */
export class Follower implements Role {
  readonly name = 'follower'
  readonly #state: QuorumState
  /** In [1, 1.25), of the fetch time-out: spread over nodes, so that they do not all stand at once. */
  readonly #spread: number
  readonly #sinceMs: number
  #silentAtMs: number
  #requestId: number | undefined
  #fetchOffset: Offset | undefined
  /** The snapshot that the leader named, until this node has it. */
  #snapshot: SnapshotId | undefined
  #fetchAtMs = -Infinity
  #failureCount = 0
  #refusedCount = 0
  #hasFetched = false

  constructor(state: QuorumState, nowMs: number, leader: KnownLeader) {
    this.#state = state
    state.followLeader(leader)
    this.#spread = state.jitterMs(1, 0.25)
    this.#sinceMs = nowMs
    this.#silentAtMs = nowMs + this.#timeoutMs()
  }

  nextDeadlineMs(): number {
    const mayFetch = this.#requestId === undefined && this.#state.isSynced()
    return Math.min(this.#silentAtMs, mayFetch ? this.#fetchAtMs : Infinity)
  }

  act(nowMs: number): Next {
    if (nowMs >= this.#silentAtMs) {
      return this.#state.mayStand()
        ? { to: 'prospective' }
        : { to: 'unattached', electionAtMs: nowMs }
    }
    // Only what is synced is fetched behind: an unsynced end would acknowledge what a crash takes back.
    if (this.#requestId === undefined && nowMs >= this.#fetchAtMs && this.#state.isSynced()) {
      this.#fetch()
    }
    return undefined
  }

  answered(requestId: number, response: RaftResponse, nowMs: number): Next {
    if (requestId !== this.#requestId) return undefined
    if (response.api !== 'quorum-fetch' && response.api !== 'fetch-snapshot') return undefined
    this.#requestId = undefined
    if (response.api === 'fetch-snapshot') this.#takePiece(response)
    if (response.error !== undefined) return this.#refused(response.error, nowMs)
    if (response.api === 'quorum-fetch') this.#take(response)
    this.#state.patience.heldFor(nowMs - this.#sinceMs)
    this.#silentAtMs = nowMs + this.#timeoutMs()
    this.#failureCount = 0
    this.#refusedCount = 0
    this.#hasFetched = true
    return undefined
  }

  unanswered(requestId: number, isRefused: boolean, nowMs: number): Next {
    if (requestId !== this.#requestId) return undefined
    this.#requestId = undefined
    this.#failureCount += 1
    if (!isRefused) {
      // The first loss is tried again at once: a killed leader then refuses, which is evidence.
      this.#fetchAtMs = this.#failureCount === 1 ? nowMs : nowMs + this.#state.times().retryMs
      return undefined
    }
    this.#refusedCount += 1
    this.#fetchAtMs = nowMs + refusedPauseMs
    if (this.#refusedCount < refusedCountMax) return undefined
    this.#state.leaderIsGone()
    const spreadMs = this.#state.times().electionTimeoutMs / 5
    return { to: 'unattached', electionAtMs: nowMs + this.#state.jitterMs(0, spreadMs) }
  }

  /**
   * A follower refuses pre-votes while its leader is alive: not before its first fetch was answered, nor
   * after the leader's port refused a connection.
   */
  grantsPreVote(): boolean {
    return !this.#hasFetched || this.#refusedCount > 0
  }

  /** Whether the leader has answered since this node began to follow it. */
  hasFetched(): boolean {
    return this.#hasFetched
  }

  /** The leader spoke up (BeginQuorumEpoch): no need to wait out a pause. */
  hurry(nowMs: number): void {
    this.#fetchAtMs = Math.min(this.#fetchAtMs, nowMs)
  }

  #timeoutMs(): number {
    return this.#state.times().fetchTimeoutMs * this.#spread
  }

  #fetch(): void {
    const times = this.#state.times()
    const endpoint = this.#state.leader()?.endpoint
    const leaderId = this.#state.leader()?.leaderId
    const { localEndpoint } = this.#state
    if (endpoint === undefined || leaderId === undefined) {
      this.#fetchAtMs = Infinity
      return
    }
    const to = { type: 'node', nodeId: leaderId, endpoint } as const
    const common = {
      clusterId: this.#state.clusterId,
      replica: this.#state.local,
      currentEpoch: this.#state.epoch(),
      bytesMax: times.fetchBytesMax,
    }
    const snapshot = this.#snapshot
    if (snapshot !== undefined) {
      const position = this.#state.snapshots().positionIn(snapshot)
      const piece = { api: 'fetch-snapshot', ...common, snapshot, position } as const
      this.#requestId = this.#state.send(to, piece)
      return
    }
    this.#fetchOffset = this.#state.logEnd()
    this.#requestId = this.#state.send(to, {
      api: 'quorum-fetch',
      ...common,
      fetchOffset: this.#fetchOffset,
      lastFetchedEpoch: this.#state.lastEpoch(),
      highWatermark: this.#state.highWatermark(),
      waitMsMax: times.fetchWaitMsMax,
      ...(localEndpoint && { endpoint: localEndpoint }),
    })
  }

  #take(response: FetchAnswer): void {
    if (response.diverging !== undefined) {
      // The high watermark of this answer says nothing yet: the log may still differ below it.
      this.#state.truncateTo(response.diverging)
      return
    }
    if (response.snapshot !== undefined) {
      this.#snapshot = response.snapshot
      return
    }
    const run = response.run
    if (run !== undefined && run.baseOffset === this.#fetchOffset) this.#state.appendFetched(run)
    this.#state.raiseHighWatermark(response.highWatermark)
  }

  #takePiece({ position, loaded }: SnapshotAnswer): void {
    if (this.#snapshot !== undefined) this.#state.snapshots().noteLoaded(this.#snapshot, position)
    if (loaded === undefined) return
    this.#snapshot = undefined
    this.#state.install(loaded)
  }

  #refused(error: ErrorCode, nowMs: number): Next {
    // The next fetch says which snapshot to take now, if any.
    this.#snapshot = undefined
    if (error === 'NOT_LEADER_OR_FOLLOWER') {
      // It has resigned, or restarted, in this very epoch: nobody leads it any more.
      this.#state.leaderIsGone()
      const { electionTimeoutMs } = this.#state.times()
      const pauseMs = this.#state.jitterMs(electionTimeoutMs / 10, electionTimeoutMs / 2)
      return { to: 'unattached', electionAtMs: nowMs + pauseMs }
    }
    this.#failureCount += 1
    this.#fetchAtMs = nowMs + this.#state.times().retryMs
    return undefined
  }
}
