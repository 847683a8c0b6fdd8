/**
 * Fetch sessions (KIP-227): a consumer names its partitions once and then only changes, and is told only of
 * partitions with news. In Kafka a session belongs to the broker; here it belongs to its connection and ends
 * with it, so that it never outlives its client. A client that comes back over a new connection is told to
 * begin anew, as after a restart of the broker.
 */
import { type fetchApi } from '../schemas/log.ts'
import { type Read } from '../schema.ts'

type FetchMessage = Read<typeof fetchApi.request>
type FetchedTopic = FetchMessage['topics'][number]

/** A partition that the consumer reads. */
export interface WantedPartition {
  readonly topic: string
  readonly topicId: string
  readonly asked: FetchedTopic['partitions'][number]
}

/** The partitions to read for a request. */
export interface OpenedFetch {
  /** 0 without a session. */
  readonly sessionId: number
  /** Whether to answer only for partitions with news. */
  readonly isIncremental: boolean
  readonly wanted: readonly WantedPartition[]
}

/** A connection has one session at a time, so all have the same id. */
const onlySessionId = 1
/** A session is refused for more partitions than this: the client then names all of them each time. */
const partitionCountMax = 10_000
const notFound = 70
const wrongEpoch = 71
const epochMax = 2_147_483_647

interface FetchSession {
  epoch: number
  readonly partitions: Map<string, WantedPartition>
}

export class FetchSessions {
  #session: FetchSession | undefined

  /** The partitions to read for a request, or Kafka's number of the error after which the client begins anew. */
  open(request: FetchMessage): OpenedFetch | number {
    const { sessionId, sessionEpoch } = request
    if (sessionEpoch > 0) return this.#goOn(request)
    if (sessionId === onlySessionId || sessionEpoch === 0) this.#session = undefined
    // As in Kafka, the last entry of a partition counts. Otherwise the response would repeat its records for each entry.
    const partitions = new Map(
      request.topics.flatMap(wantedOf).map((entry) => [keyOf(entry, entry.asked.partition), entry]),
    )
    const wanted = [...partitions.values()]
    if (sessionEpoch < 0 || wanted.length === 0 || wanted.length > partitionCountMax) {
      return { sessionId: 0, isIncremental: false, wanted }
    }
    this.#session = { epoch: 1, partitions }
    return { sessionId: onlySessionId, isIncremental: false, wanted }
  }

  /** Records of this partition were sent: the next answer begins with the others. */
  sent(wanted: WantedPartition): void {
    const key = keyOf(wanted, wanted.asked.partition)
    const partitions = this.#session?.partitions
    const known = partitions?.get(key)
    if (known === undefined) return
    partitions?.delete(key)
    partitions?.set(key, known)
  }

  #goOn({
    sessionId,
    sessionEpoch,
    topics,
    forgottenTopicsData,
  }: FetchMessage): OpenedFetch | number {
    const session = this.#session
    if (session === undefined || sessionId !== onlySessionId) return notFound
    if (sessionEpoch !== session.epoch) return wrongEpoch
    session.epoch = session.epoch === epochMax ? 1 : session.epoch + 1
    for (const topic of forgottenTopicsData) {
      for (const partition of topic.partitions) session.partitions.delete(keyOf(topic, partition))
    }
    for (const wanted of topics.flatMap(wantedOf)) {
      session.partitions.set(keyOf(wanted, wanted.asked.partition), wanted)
    }
    if (session.partitions.size > partitionCountMax) {
      this.#session = undefined
      return notFound
    }
    return { sessionId, isIncremental: true, wanted: [...session.partitions.values()] }
  }
}

function wantedOf({ topic, topicId, partitions }: FetchedTopic): readonly WantedPartition[] {
  return partitions.map((asked) => ({ topic, topicId, asked }))
}

function keyOf(
  { topic, topicId }: { readonly topic: string; readonly topicId: string },
  partition: number,
): string {
  return `${partition}/${topic}/${topicId}`
}
