/**
 * The follower's and the leader's state of an incremental fetch session (KIP-227). The follower sends only changed
 * positions, and the leader responds only for partitions with updates. `fetch-check.ts` validates the positions.
 *
 * Invariants:
 * - The follower resends the position of every partition in the last response, changed or not, so that the two sides
 *   never wait for each other. Positions that do not fit into one request go into the next.
 * - A partition remains a candidate until the leader has checked it for updates. Candidates are served in FIFO order,
 *   so a busy partition cannot starve the others by filling every response.
 * - A partition that has only newer offsets is deferred until it has records or the leader calls `markDeferred`. The
 *   deferred partitions are in the order in which they began to wait.
 */
import {
  type BrokerEpoch,
  type NodeId,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { LinkedQueue, QueueLink } from '../../../base/linked-queue.ts'
import {
  type ReplicaFetchRequest,
  type ReplicaPosition,
} from '../../../protocol/core/api/replica-fetch.ts'
import { PartitionMap } from '../../../base/partition-map.ts'

/** Identifies a partition, like Kafka's TopicIdPartition. */
export interface PartitionId {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** The session fields of the follower's next request. */
export interface PlannedFetch {
  readonly sessionEpoch: number
  readonly sequence: number
  readonly positions: readonly ReplicaPosition[]
  readonly forgotten: readonly PartitionId[]
}

/**
 * The most positions, and the most forgotten partitions, in one request. That is about 250 KB, and listeners reject
 * frames much larger than 1 MiB.
 */
const partitionCountMax = 4000

/** The follower's side of a session. Tracks which positions have to be sent. */
export class FollowerSession {
  readonly #partitions = new PartitionMap<QueueLink<PartitionId>>()
  readonly #dirty = new LinkedQueue<PartitionId>()
  readonly #forgotten = new PartitionMap<PartitionId>()
  #sessionEpoch: number
  #sequence = 0

  /** The leader accepts a session only if its epoch exceeds that of every session that it has had with this follower. */
  constructor(sessionEpoch = 0) {
    this.#sessionEpoch = sessionEpoch
  }

  get sessionEpoch(): number {
    return this.#sessionEpoch
  }

  /** Adds a partition to the session. If it is already there, its position is resent. */
  add(added: PartitionId): void {
    // Callers pass larger objects, so copy only the two fields that are sent.
    const { topicId, partition } = added
    const link = this.#partitions.get(added) ?? new QueueLink({ topicId, partition })
    this.#partitions.set(added, link)
    this.#forgotten.delete(added)
    this.#dirty.add(link)
  }

  /** Removes a partition from the session. Returns true if it was there. */
  remove(removed: PartitionId): boolean {
    const link = this.#partitions.delete(removed)
    if (link === undefined) return false
    this.#dirty.delete(link)
    this.#forgotten.set(removed, link.item)
    return true
  }

  /** Marks a position to be sent, because it may have changed or the leader is waiting for it. */
  touch(touched: PartitionId): void {
    const link = this.#partitions.get(touched)
    if (link !== undefined) this.#dirty.add(link)
  }

  /** Starts a new session epoch. The next request is a full fetch. */
  restart(): void {
    this.#sessionEpoch += 1
    this.#sequence = 0
    this.#forgotten.clear()
    for (const link of this.#partitions.values()) this.#dirty.add(link)
  }

  /** Builds the next request. A partition that has no position now is omitted until `touch` is called for it. */
  plan(positionOf: (id: PartitionId) => ReplicaPosition | undefined): PlannedFetch {
    const positions: ReplicaPosition[] = []
    while (positions.length < partitionCountMax) {
      const id = this.#dirty.shift()
      if (id === undefined) break
      const position = positionOf(id)
      if (position !== undefined) positions.push(position)
    }
    const forgotten = this.#forgotten.size === 0 ? [] : this.#takeForgotten()
    return { sessionEpoch: this.#sessionEpoch, sequence: this.#sequence++, positions, forgotten }
  }

  #takeForgotten(): readonly PartitionId[] {
    const forgotten = []
    for (const id of this.#forgotten.values()) {
      if (forgotten.length === partitionCountMax) break
      this.#forgotten.delete(id)
      forgotten.push(id)
    }
    return forgotten
  }

  /** Builds the next request without any partitions. */
  planEmpty(): PlannedFetch {
    const sequence = this.#sequence++
    return { sessionEpoch: this.#sessionEpoch, sequence, positions: [], forgotten: [] }
  }

  /** True if the last request could not hold all pending changes. */
  hasMore(): boolean {
    return this.#dirty.first !== undefined || this.#forgotten.size > 0
  }
}

/** A partition in the leader's side of a session. */
class SessionEntry {
  position: ReplicaPosition
  deferredAtMs = 0
  readonly asCandidate: QueueLink<SessionEntry> = new QueueLink(this)
  readonly asDeferred: QueueLink<SessionEntry> = new QueueLink(this)

  constructor(position: ReplicaPosition) {
    this.position = position
  }
}

/** The leader's side of a session. Tracks the follower's positions and which partitions may have updates. */
export class LeaderSession {
  readonly replicaId: NodeId
  readonly sessionId: number
  #brokerEpoch: BrokerEpoch
  #sessionEpoch = 0
  #sequence = -1
  readonly #entries = new PartitionMap<SessionEntry>()
  readonly #candidates = new LinkedQueue<SessionEntry>()
  readonly #deferred = new LinkedQueue<SessionEntry>()

  constructor(request: ReplicaFetchRequest) {
    this.replicaId = request.replicaId
    this.sessionId = request.sessionId
    this.#brokerEpoch = request.brokerEpoch
  }

  /** The broker epoch of the latest request. */
  get brokerEpoch(): BrokerEpoch {
    return this.#brokerEpoch
  }

  /**
   * Applies a request to the session. Returns false, and changes nothing, if the request is out of order: it was
   * delivered late, or the session's first request was lost. The follower must then start a new session.
   */
  accept(request: ReplicaFetchRequest): boolean {
    const { brokerEpoch, sessionEpoch } = request
    const isNewer =
      brokerEpoch === this.#brokerEpoch
        ? sessionEpoch > this.#sessionEpoch || this.#sequence < 0
        : brokerEpoch > this.#brokerEpoch
    if (request.sequence === 0) {
      // A delayed full fetch from an earlier session may lack partitions, so it must not replace this session.
      if (!isNewer) return false
      this.#entries.clear()
      this.#candidates.clear()
      this.#deferred.clear()
    } else if (
      request.sequence !== this.#sequence + 1 ||
      sessionEpoch !== this.#sessionEpoch ||
      brokerEpoch !== this.#brokerEpoch
    ) {
      return false
    }
    this.#brokerEpoch = brokerEpoch
    this.#sessionEpoch = sessionEpoch
    this.#sequence = request.sequence
    for (const id of request.forgotten) {
      this.unmark(id)
      this.#entries.delete(id)
    }
    for (const position of request.positions) {
      let entry = this.#entries.get(position)
      if (entry === undefined) {
        entry = new SessionEntry(position)
        this.#entries.set(position, entry)
      } else entry.position = position
      this.#candidates.add(entry.asCandidate)
    }
    return true
  }

  /** Marks a partition as a candidate for the next response. Returns false if it is not in this session. */
  mark(id: PartitionId): boolean {
    const entry = this.#entries.get(id)
    if (entry === undefined) return false
    this.#candidates.add(entry.asCandidate)
    return true
  }

  /** Notes that the follower lacks a partition's newest offsets. Returns its position, if it is in this session. */
  defer(id: PartitionId, nowMs: number): ReplicaPosition | undefined {
    const entry = this.#entries.get(id)
    if (entry === undefined) return undefined
    if (!entry.asDeferred.isQueued) entry.deferredAtMs = nowMs
    this.#deferred.add(entry.asDeferred)
    return entry.position
  }

  /** When the longest wait of a deferred partition began. `Infinity` if there is none. */
  deferredSinceMs(): number {
    return this.#deferred.first?.deferredAtMs ?? Infinity
  }

  /** Makes candidates of the partitions that were deferred at or before `untilMs`. */
  markDeferred(untilMs = Infinity): void {
    for (let entry; (entry = this.#deferred.first) !== undefined;) {
      if (entry.deferredAtMs > untilMs) return
      this.#deferred.delete(entry.asDeferred)
      this.#candidates.add(entry.asCandidate)
    }
  }

  /** The position of the partition that may have updates and has waited the longest. It stays until `unmark`. */
  firstCandidate(): ReplicaPosition | undefined {
    return this.#candidates.first?.position
  }

  /** Removes a partition that was served or had no updates, until it is marked or deferred again. */
  unmark(id: PartitionId): void {
    const entry = this.#entries.get(id)
    if (entry === undefined) return
    this.#candidates.delete(entry.asCandidate)
    this.#deferred.delete(entry.asDeferred)
  }
}
