/**
 * Incremental fetch sessions (KIP-227): a consumer lists its partitions once and then sends only changes, and responses
 * include only partitions that have something new.
 *
 * In Kafka a session belongs to the broker. Here it belongs to its connection, so it never outlives its client. A
 * client that reconnects gets FETCH_SESSION_ID_NOT_FOUND and starts a new session, as it would after a broker restart.
 */
import { type fetchApi } from '../schemas/log.ts'
import { type Read } from '../schema.ts'

type FetchMessage = Read<typeof fetchApi.request>
type FetchedTopic = FetchMessage['topics'][number]

/** A partition that the consumer is fetching. */
export interface SessionPartition {
  readonly key: string
  readonly topic: string
  readonly topicId: string
  readonly request: FetchedTopic['partitions'][number]
  /** The offsets in the last response that listed the partition: -1 before the first, and after an error. */
  readonly reported: { highWatermark: number; logStartOffset: number }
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
  readonly partitions: Map<string, SessionPartition>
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
    const partitions = new Map<string, SessionPartition>()
    addPartitions(partitions, request.topics)
    const requested = [...partitions.values()]
    if (sessionEpoch < 0 || requested.length === 0 || requested.length > partitionCountMax) {
      return { sessionId: 0, isIncremental: false, partitions: requested }
    }
    this.#session = { epoch: 1, partitions }
    return { sessionId: onlySessionId, isIncremental: false, partitions: requested }
  }

  /** Moves a partition whose records were just sent to the end, so that the next response serves the others first. */
  markSent({ key }: SessionPartition): void {
    const partitions = this.#session?.partitions
    const known = partitions?.get(key)
    if (known === undefined) return
    partitions?.delete(key)
    partitions?.set(key, known)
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
    for (const topic of forgottenTopicsData) {
      for (const partition of topic.partitions) session.partitions.delete(keyOf(topic, partition))
    }
    addPartitions(session.partitions, topics)
    if (session.partitions.size > partitionCountMax) {
      this.#session = undefined
      return sessionNotFound
    }
    return { sessionId, isIncremental: true, partitions: [...session.partitions.values()] }
  }
}

function addPartitions(to: Map<string, SessionPartition>, topics: readonly FetchedTopic[]): void {
  for (const named of topics)
    for (const request of named.partitions) {
      const key = keyOf(named, request.partition)
      const reported = to.get(key)?.reported ?? { highWatermark: -1, logStartOffset: -1 }
      to.set(key, { key, topic: named.topic, topicId: named.topicId, request, reported })
    }
}

function keyOf(
  { topic, topicId }: { readonly topic: string; readonly topicId: string },
  partition: number,
): string {
  return `${partition}/${topic}/${topicId}`
}
