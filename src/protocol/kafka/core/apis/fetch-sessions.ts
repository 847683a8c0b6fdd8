/**
 * Incremental fetch sessions (KIP-227): a consumer lists its partitions once and then sends only changes, and responses
 * include only partitions that have something new.
 *
 * In Kafka a session belongs to the broker. Here it belongs to its connection, so it never outlives its client. A
 * client that reconnects gets FETCH_SESSION_ID_NOT_FOUND and starts a new session, as it would after a broker restart.
 */
import { type PartitionFetch } from '../../../core/api/fetch.ts'
import { type fetchApi } from '../schemas/log.ts'
import { type Read } from '../schema.ts'

type FetchMessage = Read<typeof fetchApi.request>
type FetchedTopic = FetchMessage['topics'][number]

/** A topic as requests identify it: by name or, in later versions, by ID. */
export interface SessionTopic {
  readonly name: string
  readonly topicId: string
  readonly partitions: Map<number, SessionPartition>
}

/** A partition that the consumer is fetching. */
export interface SessionPartition {
  readonly topic: SessionTopic
  /** From the last request that listed the partition. */
  request: FetchedTopic['partitions'][number]
  /** What the last incremental fetch passed to the broker. Cleared when it is outdated. */
  entry: PartitionFetch | undefined
  /** The offsets in the last response that listed the partition: -1 before the first, and after an error. */
  reportedHighWatermark: number
  reportedStartOffset: number
}

/** The partitions to read for one request, like Kafka's `FetchContext`. */
export interface FetchContext {
  /** 0 for a sessionless fetch. */
  readonly sessionId: number
  /** If true, the response omits partitions that have nothing new. */
  readonly isIncremental: boolean
  readonly partitions: readonly SessionPartition[]
}

/** A connection has at most one session, so all sessions can use the same ID. */
const onlySessionId = 1
/** Maximum partitions in a session. A client with more falls back to sessionless fetches. */
const partitionCountMax = 10_000
const sessionNotFound = 70
const invalidSessionEpoch = 71
const epochMax = 2_147_483_647

interface FetchSession {
  epoch: number
  readonly partitions: PartitionList
}

export class FetchSessions {
  #session: FetchSession | undefined

  /**
   * Applies a request to the session. Returns the partitions to read, or a Kafka error number that makes the client
   * start a new session.
   */
  open(request: FetchMessage): FetchContext | number {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch > 0) return this.#continueSession(request)
    if (sessionId === onlySessionId || sessionEpoch === 0) this.#session = undefined
    // As in Kafka, the last entry for a partition wins. Otherwise the response would repeat its records for each entry.
    const partitions = new PartitionList()
    partitions.add(request.topics)
    const requested = partitions.all()
    if (sessionEpoch < 0 || requested.length === 0 || requested.length > partitionCountMax) {
      return { sessionId: 0, isIncremental: false, partitions: requested }
    }
    this.#session = { epoch: 1, partitions }
    return { sessionId: onlySessionId, isIncremental: false, partitions: requested }
  }

  /** Moves a partition whose records were just sent to the end, so that the next response serves the others first. */
  markSent(partition: SessionPartition): void {
    this.#session?.partitions.moveToEnd(partition)
  }

  #continueSession({
    sessionId,
    sessionEpoch,
    topics,
    forgottenTopicsData,
  }: FetchMessage): FetchContext | number {
    const session = this.#session
    if (session === undefined || sessionId !== onlySessionId) return sessionNotFound
    if (sessionEpoch !== session.epoch) return invalidSessionEpoch
    session.epoch = session.epoch === epochMax ? 1 : session.epoch + 1
    session.partitions.remove(forgottenTopicsData)
    session.partitions.add(topics)
    const partitions = session.partitions.all()
    if (partitions.length > partitionCountMax) {
      this.#session = undefined
      return sessionNotFound
    }
    return { sessionId, isIncremental: true, partitions }
  }
}

/** Partitions in the order in which they are read. A request that only moves their offsets costs nothing for the others. */
class PartitionList {
  readonly #topics = new Map<string, SessionTopic>()
  readonly #ordered = new Set<SessionPartition>()
  /** A copy of `#ordered`. Undefined after a change. */
  #snapshot: readonly SessionPartition[] | undefined

  all(): readonly SessionPartition[] {
    return (this.#snapshot ??= [...this.#ordered])
  }

  /** Adds new partitions at the end, and updates the others in place. */
  add(topics: readonly FetchedTopic[]): void {
    for (const named of topics) {
      const key = keyOf(named)
      let topic = this.#topics.get(key)
      for (const request of named.partitions) {
        const known = topic?.partitions.get(request.partition)
        if (known !== undefined) {
          known.request = request
          known.entry = undefined
          continue
        }
        topic ??= { name: named.topic, topicId: named.topicId, partitions: new Map() }
        const added = {
          topic,
          request,
          entry: undefined,
          reportedHighWatermark: -1,
          reportedStartOffset: -1,
        }
        this.#topics.set(key, topic)
        topic.partitions.set(request.partition, added)
        this.#ordered.add(added)
        this.#snapshot = undefined
      }
    }
  }

  remove(topics: FetchMessage['forgottenTopicsData']): void {
    for (const named of topics) {
      const key = keyOf(named)
      const partitions = this.#topics.get(key)?.partitions
      if (partitions === undefined) continue
      for (const index of named.partitions) {
        const known = partitions.get(index)
        if (known !== undefined) this.#ordered.delete(known)
        partitions.delete(index)
      }
      if (partitions.size === 0) this.#topics.delete(key)
      this.#snapshot = undefined
    }
  }

  moveToEnd(partition: SessionPartition): void {
    if (!this.#ordered.delete(partition)) return
    this.#ordered.add(partition)
    this.#snapshot = undefined
  }
}

/** A request has either names or IDs, and no ID contains a slash. */
function keyOf({ topic, topicId }: { readonly topic: string; readonly topicId: string }): string {
  return topic === '' ? topicId : `/${topic}`
}
