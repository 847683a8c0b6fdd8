/**
 * Handles Fetch, and passes a follower's fetch to its session. A consumer reads up to the high watermark or the last
 * stable offset. A long poll waits in the purgatory and is retried whenever one of its partitions changes, until its
 * deadline. A fetch that has other data to return never waits for the object store, and a later fetch returns the
 * remote records.
 *
 * At the tail, a fetch runs on callbacks: `#read`, `#onRead`, `#onWaitEnd`, `#read`. `fetch-watch.ts` has the wait.
 *
 * Leaders and followers read in the same way. `fetch-reads.ts` decides which of them serves a consumer.
 */
import {
  type FetchRequest,
  type FetchResponse,
  type PartitionFetched,
} from '../../../protocol/core/api/fetch.ts'
import { abortSourceOf, type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { PendingResponse } from '../../../ports/pending-response.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { readAll } from './fetch-reads.ts'
import { FetchWatch } from './fetch-watch.ts'
import { reject, type Outcome } from '../../../protocol/core/api/error-code.ts'
import {
  type ReplicaFetchRequest,
  type ReplicaFetchResponse,
} from '../../../protocol/core/api/replica-fetch.ts'

/**
 * How long a follower holds a response that only sends the consumer back. Kafka's consumers follow a redirect without
 * backoff, and the leader may name this follower again until it learns what the follower knows.
 */
const sendBackDelayMs = 100

const endOfTurn = Promise.resolve()

export function fetch(
  deps: BrokerDeps,
  request: FetchRequest,
  context: RequestContext,
): PendingResponse<FetchResponse> {
  return new FetchCall(deps, request, context).start()
}

/** One request, from its arrival until its response. */
class FetchCall {
  readonly #deps: BrokerDeps
  readonly #request: FetchRequest
  readonly #caller: RequestContext
  readonly #pending = new PendingResponse<FetchResponse>()
  #watch: FetchWatch | undefined
  #deadlineAtMs = Infinity
  /** Set when the wait has expired or was cancelled. The next read is the last. */
  #isExpired = false

  constructor(deps: BrokerDeps, request: FetchRequest, caller: RequestContext) {
    this.#deps = deps
    this.#request = request
    this.#caller = caller
    const kept = deps.keptWatches.take(caller.peer, request)
    if (kept instanceof FetchWatch) this.#watch = kept
  }

  start(): PendingResponse<FetchResponse> {
    const nowMs = this.#deps.ports.clock.nowMs()
    this.#deadlineAtMs = Math.min(this.#caller.deadlineAtMs, nowMs + this.#request.waitMsMax)
    this.#read(nowMs)
    return this.#pending
  }

  #read(nowMs: number): void {
    try {
      this.#isExpired ||= nowMs >= this.#deadlineAtMs
      this.#watch?.beginRead(nowMs, this.#isExpired)
      const read = readAll(this.#deps, this.#request, this.#caller, this.#watch)
      if (!(read instanceof Promise)) {
        this.#onRead(read, undefined)
        return
      }
      const watch = this.#see()
      read
        .then((partitions) => {
          this.#onRead(partitions, watch)
        })
        .catch(this.#fail.bind(this))
    } catch (cause) {
      this.#fail(cause)
    }
  }

  /** `seen` is undefined after a read from memory, during which nothing can have changed. */
  #onRead(partitions: readonly PartitionFetched[], seen: FetchWatch | undefined): void {
    const { ports, registrationState } = this.#deps
    const isDue =
      this.#isExpired ||
      isEnough(partitions, this.#request) ||
      (seen !== undefined && ports.clock.nowMs() >= this.#deadlineAtMs) ||
      abortSourceOf(this.#caller)?.aborted === true
    if (isDue) {
      this.#respond(partitions)
      return
    }
    const watch = seen ?? this.#see()
    if (partitions.some(({ preferredReadReplica }) => preferredReadReplica !== undefined)) {
      // A broker that is shutting down may exit before a held response is sent.
      if (!watch.hasFollowerReads || registrationState.state() === 'stopping') {
        this.#respond(partitions)
        return
      }
      this.#deadlineAtMs = Math.min(this.#deadlineAtMs, ports.clock.nowMs() + sendBackDelayMs)
    }
    watch.wait(this.#deadlineAtMs, abortSourceOf(this.#caller), this.#onWaitEnd.bind(this))
  }

  /** Reads again at the end of the turn in which a partition changes, so that one response has all that changed in it. */
  #onWaitEnd(isExpired: boolean): void {
    this.#isExpired = isExpired
    const read = (): void => {
      this.#read(this.#deps.ports.clock.nowMs())
    }
    endOfTurn.then(read, read)
  }

  #see(): FetchWatch {
    this.#watch ??= new FetchWatch(this.#deps, this.#request)
    this.#watch.see()
    return this.#watch
  }

  #respond(partitions: readonly PartitionFetched[]): void {
    if (this.#watch !== undefined) this.#deps.keptWatches.keep(this.#caller.peer, this.#watch)
    this.#watch = undefined
    this.#pending.respond({ ok: true, value: { partitions } })
  }

  #fail(cause: unknown): void {
    this.#watch?.close()
    this.#pending.fail(cause)
  }
}

/** Whether to respond now, because there is an error or `bytesMin` is reached. */
function isEnough(partitions: readonly PartitionFetched[], request: FetchRequest): boolean {
  let bytes = 0
  for (const { error, records } of partitions) {
    if (error !== undefined) return true
    for (const slice of records) bytes += slice.length
  }
  return bytes >= request.bytesMin
}

/**
 * Handles follower fetches. It checks that the connection belongs to the fetching broker and that its broker epoch is
 * not stale, then passes the request to the fetch session.
 */
export function replicaFetch(
  deps: BrokerDeps,
  request: ReplicaFetchRequest,
  context: RequestContext,
): Outcome<ReplicaFetchResponse> | PendingResponse<ReplicaFetchResponse> {
  const { replicaId, brokerEpoch } = request
  if (context.broker?.brokerId !== replicaId) {
    return reject('CLUSTER_AUTHORIZATION_FAILED', `the caller is not broker ${replicaId}`)
  }
  // An epoch above the registered one means that this image is behind. The follower can join the ISR once the image has
  // that epoch.
  const known = deps.peers.info(replicaId)
  if (known !== undefined && brokerEpoch < known.epoch) {
    return reject(
      'STALE_BROKER_EPOCH',
      `broker ${replicaId} has registered again with a newer epoch`,
    )
  }
  return deps.sessions.fetch(request, context)
}
