/**
 * The follower role, for voters and observers. It sends one fetch at a time, always from the synced end of the log, so
 * that the fetch offset serves as the acknowledgement. A voter starts an election if the leader does not respond within
 * the fetch timeout, or sooner if the leader's address refuses connections.
 *
 * If the leader's log starts after this log's end, the leader responds with a snapshot ID. The follower downloads that
 * snapshot in chunks, replaces its log with it, and resumes fetching from its end offset.
 */
import { type Offset } from '../../../../base/id.ts'
import { type ErrorCode } from '../../../../protocol/core/api/error-code.ts'
import { type SnapshotId } from '../../../../protocol/core/api/quorum.ts'
import { type QuorumFetchResult, type RaftResponse, type FetchSnapshotResult } from '../event.ts'
import { type KnownLeader, type QuorumState } from '../quorum-state.ts'
import { type Transition, type Role } from './role.ts'

/** This many refused connections, this far apart, are evidence that the leader's process is gone. */
const connectFailureCountMax = 2
const reconnectPauseMs = 100

export class Follower implements Role {
  readonly name = 'follower'
  readonly #state: QuorumState
  /** Jitter factor in [1, 1.25) for the fetch timeout, so that followers do not all start an election at once. */
  readonly #jitterFactor: number
  readonly #sinceMs: number
  #contactAtMs: number
  #requestId: number | undefined
  #fetchOffset: Offset | undefined
  /** The snapshot that is being downloaded. */
  #snapshot: SnapshotId | undefined
  #fetchAtMs = -Infinity
  #failureCount = 0
  #connectFailureCount = 0
  #hasFetched = false

  constructor(state: QuorumState, nowMs: number, leader: KnownLeader) {
    this.#state = state
    state.followLeader(leader)
    state.timeouts.noteStableFor(0)
    this.#jitterFactor = state.jitterMs(1, 0.25)
    this.#sinceMs = nowMs
    this.#contactAtMs = nowMs
  }

  nextDeadlineMs(): number {
    const mayFetch = this.#requestId === undefined && this.#state.isSynced()
    return Math.min(this.#fetchDeadlineMs(), mayFetch ? this.#fetchAtMs : Infinity)
  }

  poll(nowMs: number): Transition {
    if (nowMs >= this.#fetchDeadlineMs()) {
      return this.#state.mayCampaign()
        ? { to: 'prospective' }
        : { to: 'unattached', electionAtMs: nowMs }
    }
    // Fetch only once the log is synced. An unsynced fetch offset would acknowledge records that a crash could lose.
    if (this.#requestId === undefined && nowMs >= this.#fetchAtMs && this.#state.isSynced()) {
      this.#fetch()
    }
    return undefined
  }

  onResponse(requestId: number, response: RaftResponse, nowMs: number): Transition {
    if (requestId !== this.#requestId) return undefined
    if (response.api !== 'quorum-fetch' && response.api !== 'fetch-snapshot') return undefined
    this.#requestId = undefined
    if (response.api === 'fetch-snapshot') this.#handleSnapshotChunk(response)
    if (response.error !== undefined) return this.#handleError(response.error, nowMs)
    if (response.api === 'quorum-fetch') this.#handleFetchResult(response)
    this.#state.timeouts.noteStableFor(nowMs - this.#sinceMs)
    this.#contactAtMs = nowMs
    this.#failureCount = 0
    this.#connectFailureCount = 0
    this.#hasFetched = true
    return undefined
  }

  /** A response that takes longer than the fetch timeout would otherwise be discarded and requested indefinitely. */
  onProgress(requestId: number, nowMs: number): void {
    if (requestId === this.#requestId) this.#contactAtMs = nowMs
  }

  onNoResponse(requestId: number, isRejected: boolean, nowMs: number): Transition {
    if (requestId !== this.#requestId) return undefined
    this.#requestId = undefined
    this.#failureCount += 1
    if (!isRejected) {
      // Retry the first failure immediately: if the leader was killed, the refused connection reveals that quickly.
      this.#fetchAtMs = this.#failureCount === 1 ? nowMs : nowMs + this.#state.times().retryMs
      return undefined
    }
    this.#connectFailureCount += 1
    this.#fetchAtMs = nowMs + reconnectPauseMs
    if (this.#connectFailureCount < connectFailureCountMax) return undefined
    this.#state.markLeaderGone()
    const spreadMs = this.#state.times().electionTimeoutMs / 5
    return { to: 'unattached', electionAtMs: nowMs + this.#state.jitterMs(0, spreadMs) }
  }

  /**
   * A follower rejects pre-votes while it believes that its leader is alive. It grants them before its first successful
   * fetch, and after the leader has refused a connection.
   */
  grantsPreVote(): boolean {
    return !this.#hasFetched || this.#connectFailureCount > 0
  }

  /** Whether the leader has responded successfully since this node started following it. */
  hasFetched(): boolean {
    return this.#hasFetched
  }

  /** Cancels the retry backoff. Called when the leader sends BeginQuorumEpoch. */
  fetchNow(nowMs: number): void {
    this.#fetchAtMs = Math.min(this.#fetchAtMs, nowMs)
  }

  #fetchDeadlineMs(): number {
    return this.#contactAtMs + this.#state.times().fetchTimeoutMs * this.#jitterFactor
  }

  #fetch(): void {
    const times = this.#state.times()
    const endpoint = this.#state.leader()?.endpoint
    const leaderId = this.#state.leader()?.leaderId
    const { localEndpoint, guard } = this.#state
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
      const position = this.#state.snapshots().downloadPositionOf(snapshot)
      const request = { api: 'fetch-snapshot', ...common, snapshot, position } as const
      this.#requestId = this.#state.send(to, request)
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
      ...(guard && { generations: guard.generations() }),
    })
  }

  #handleFetchResult(response: QuorumFetchResult): void {
    if (response.diverging !== undefined) {
      // Ignore this response's high watermark, because the logs may still diverge below it.
      this.#state.truncateTo(response.diverging)
      return
    }
    if (response.snapshot !== undefined) {
      this.#snapshot = response.snapshot
      return
    }
    this.#state.guard?.learnElections(response.unconfirmedElections)
    const synced = { epoch: this.#state.lastEpoch(), endOffset: this.#state.durableEnd() }
    this.#state.guard?.fetched(this.#state.epoch(), response.highWatermark, synced)
    const range = response.run
    if (range !== undefined && range.baseOffset === this.#fetchOffset)
      this.#state.appendFetched(range)
    this.#state.raiseHighWatermark(response.highWatermark)
  }

  #handleSnapshotChunk({ position, loaded }: FetchSnapshotResult): void {
    if (this.#snapshot !== undefined)
      this.#state.snapshots().setDownloadPosition(this.#snapshot, position)
    if (loaded === undefined) return
    this.#snapshot = undefined
    this.#state.install(loaded)
  }

  #handleError(error: ErrorCode, nowMs: number): Transition {
    // The next fetch response will name the snapshot to download, if one is still needed.
    this.#snapshot = undefined
    if (error === 'NOT_LEADER_OR_FOLLOWER') {
      // The leader has resigned or restarted within this epoch, so the epoch no longer has a leader.
      this.#state.markLeaderGone()
      const { electionTimeoutMs } = this.#state.times()
      const pauseMs = this.#state.jitterMs(electionTimeoutMs / 10, electionTimeoutMs / 2)
      return { to: 'unattached', electionAtMs: nowMs + pauseMs }
    }
    this.#failureCount += 1
    this.#fetchAtMs = nowMs + this.#state.times().retryMs
    return undefined
  }
}
