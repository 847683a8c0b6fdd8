/**
 * The two ends of a replica fetch stream (KIP-227): the follower sends a position only when it
 * changed, the leader answers only partitions with news. Pure bookkeeping of who must be looked at
 * next; what a position means is decided in `fetch-check.ts`.
 *
 * Invariants:
 * - A follower sends the position of every partition that the last answer named, changed or not, so
 *   that a partition is never waited for on both sides. What one request cannot hold goes with the next.
 * - A leader keeps a partition among its candidates until it found no news in it, and serves them in
 *   turns, so that a busy partition cannot starve the others of a full answer.
 */
import { type BrokerEpoch, type NodeId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type ReplicaFetchRequest, type ReplicaPosition } from '../api/replica-fetch.ts'

/** Names a partition. */
export interface PartitionId {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Key of a partition in maps. */
export function partitionKey(id: PartitionId): string {
  return `${id.topicId}/${id.partition}`
}

/** The follower's next request. */
export interface PlannedFetch {
  readonly sessionEpoch: number
  readonly sequence: number
  readonly positions: readonly ReplicaPosition[]
  readonly forgotten: readonly PartitionId[]
}

/** A request names 4000 partitions of each kind at most, about 250 KB: a listener takes no frame of much more than 1 MiB. */
const partitionCountMax = 4000

/** The follower's end: which positions the leader must be told. */
export class FollowerSession {
  readonly #members = new Map<string, PartitionId>()
  readonly #due = new Set<string>()
  readonly #forgotten = new Map<string, PartitionId>()
  #sessionEpoch = 0
  #sequence = 0

  /** Fetches a partition from the next request on; one that is there already is sent again. */
  add({ topicId, partition }: PartitionId): void {
    const id = { topicId, partition }
    const key = partitionKey(id)
    this.#members.set(key, id)
    this.#forgotten.delete(key)
    this.#due.add(key)
  }

  /** Stops fetching a partition; true when it was there. */
  remove({ topicId, partition }: PartitionId): boolean {
    const id = { topicId, partition }
    const key = partitionKey(id)
    if (!this.#members.delete(key)) return false
    this.#due.delete(key)
    // A copy: callers hand in whatever carries the two names, and this one goes on the wire.
    this.#forgotten.set(key, { topicId: id.topicId, partition: id.partition })
    return true
  }

  /** The position may have changed, or the leader waits to hear it. */
  touch(id: PartitionId): void {
    const key = partitionKey(id)
    if (this.#members.has(key)) this.#due.add(key)
  }

  /** The next request starts the session anew, with all positions. */
  restart(): void {
    this.#sessionEpoch += 1
    this.#sequence = 0
    this.#forgotten.clear()
    for (const key of this.#members.keys()) this.#due.add(key)
  }

  /** The next request. A partition without a position now is left out until it is touched. */
  plan(positionOf: (id: PartitionId) => ReplicaPosition | undefined): PlannedFetch {
    const positions = []
    for (const key of this.#due) {
      if (positions.length === partitionCountMax) break
      this.#due.delete(key)
      const id = this.#members.get(key)
      const position = id === undefined ? undefined : positionOf(id)
      if (position !== undefined) positions.push(position)
    }
    const forgotten = []
    for (const [key, id] of this.#forgotten) {
      if (forgotten.length === partitionCountMax) break
      this.#forgotten.delete(key)
      forgotten.push(id)
    }
    return { ...this.planEmpty(), positions, forgotten }
  }

  /** The next request, naming no partition. */
  planEmpty(): PlannedFetch {
    const sequence = this.#sequence
    this.#sequence += 1
    return { sessionEpoch: this.#sessionEpoch, sequence, positions: [], forgotten: [] }
  }

  /** True when the last request could not hold all that the leader must be told. */
  hasMore(): boolean {
    return this.#due.size > 0 || this.#forgotten.size > 0
  }
}

/** The leader's end: positions of one follower's stream, and which may have news. */
export class LeaderSession {
  readonly replicaId: NodeId
  readonly sessionId: number
  #brokerEpoch: BrokerEpoch
  #sessionEpoch = 0
  #sequence = -1
  readonly #positions = new Map<string, ReplicaPosition>()
  readonly #candidates = new Set<string>()

  constructor(request: ReplicaFetchRequest) {
    this.replicaId = request.replicaId
    this.sessionId = request.sessionId
    this.#brokerEpoch = request.brokerEpoch
  }

  /** Broker epoch of the newest request. */
  get brokerEpoch(): BrokerEpoch {
    return this.#brokerEpoch
  }

  /**
   * Takes a request's positions. False when it is out of turn (an older one delivered late, or the
   * start of the session was lost): then nothing changed and the follower must start anew.
   */
  accept(request: ReplicaFetchRequest): boolean {
    const { brokerEpoch, sessionEpoch } = request
    const isNewer =
      brokerEpoch === this.#brokerEpoch
        ? sessionEpoch > this.#sessionEpoch || this.#sequence < 0
        : brokerEpoch > this.#brokerEpoch
    if (request.sequence === 0) {
      // Sent before the present start, over a connection that was slow: it knows less partitions.
      if (!isNewer) return false
      this.#positions.clear()
      this.#candidates.clear()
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
      this.#positions.delete(partitionKey(id))
      this.#candidates.delete(partitionKey(id))
    }
    for (const position of request.positions) {
      const key = partitionKey(position)
      this.#positions.set(key, position)
      this.#candidates.add(key)
    }
    return true
  }

  /** Something happened in a partition; false when this stream does not fetch it. */
  mark(key: string): boolean {
    if (!this.#positions.has(key)) return false
    this.#candidates.add(key)
    return true
  }

  /** Positions that may have news, the longest waiting first. */
  *candidates(): Generator<readonly [string, ReplicaPosition]> {
    for (const key of this.#candidates) {
      const position = this.#positions.get(key)
      if (position !== undefined) yield [key, position]
    }
  }

  /** A candidate was answered or had no news: it waits until something happens in it. */
  settle(key: string): void {
    this.#candidates.delete(key)
  }
}
