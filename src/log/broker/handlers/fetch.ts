/**
 * Handles Fetch, and passes a follower's fetch to its session. A consumer reads up to the high watermark or the last
 * stable offset. A long poll waits in the purgatory and is retried whenever one of its partitions changes, until its
 * deadline. A fetch that has other data to return never waits for the object store, and a later fetch returns the
 * remote records.
 *
 * At the tail, a fetch runs on callbacks: `#read`, `#onRead`, `#wait`, `#read`.
 *
 * Leaders and followers read in the same way. `fetch-reads.ts` decides which of them serves a consumer.
 */
import { offset, type Offset } from '../../../base/id.ts'
import {
  type FetchRequest,
  type FetchResponse,
  type PartitionFetched,
} from '../../../protocol/core/api/fetch.ts'
import { abortSourceOf, type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type PartitionRegistration } from '../../../cluster/metadata/core/image/image.ts'
import { canCompleteFetch } from '../../partitions/core/delayed-operations.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { PendingResponse } from '../../../ports/pending-response.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { readAll, readLimit, isFollowerRead } from './fetch-reads.ts'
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

/** The state of the partitions at the start of a read. The wait ends when one of them has changed since. */
interface Seen {
  readonly ends: ReadonlyMap<HostedPartition, Offset>
  readonly arrivals: ReadonlyMap<HostedPartition, number> | undefined
  readonly followed: FollowedStates | undefined
}

/** One request, from its arrival until its response. */
class FetchCall {
  readonly #deps: BrokerDeps
  readonly #request: FetchRequest
  readonly #caller: RequestContext
  readonly #pending = new PendingResponse<FetchResponse>()
  #deadlineAtMs: number
  /** Set when the wait has expired or was cancelled. The next read is the last. */
  #isExpired = false

  constructor(deps: BrokerDeps, request: FetchRequest, caller: RequestContext) {
    this.#deps = deps
    this.#request = request
    this.#caller = caller
    this.#deadlineAtMs = Math.min(caller.deadlineAtMs, deps.ports.clock.nowMs() + request.waitMsMax)
  }

  start(): PendingResponse<FetchResponse> {
    this.#read()
    return this.#pending
  }

  #read(): void {
    const read = readAll(this.#deps, this.#request, this.#caller)
    if (!(read instanceof Promise)) {
      this.#onRead(read, undefined)
      return
    }
    const seen = this.#see()
    this.#continueAfter(read, (partitions) => {
      this.#onRead(partitions, seen)
    })
  }

  /** `seenBefore` is undefined after a read from memory, during which nothing can have changed. */
  #onRead(partitions: readonly PartitionFetched[], seenBefore: Seen | undefined): void {
    const { ports, registrationState } = this.#deps
    const isDue =
      this.#isExpired ||
      isEnough(partitions, this.#request) ||
      ports.clock.nowMs() >= this.#deadlineAtMs ||
      abortSourceOf(this.#caller)?.aborted === true
    if (isDue) {
      this.#respond(partitions)
      return
    }
    const seen = seenBefore ?? this.#see()
    if (partitions.some(({ preferredReadReplica }) => preferredReadReplica !== undefined)) {
      // A broker that is shutting down may exit before a held response is sent.
      if (seen.followed?.size === 0 || registrationState.state() === 'stopping') {
        this.#respond(partitions)
        return
      }
      this.#deadlineAtMs = Math.min(this.#deadlineAtMs, ports.clock.nowMs() + sendBackDelayMs)
    }
    this.#wait(seen)
  }

  /** Reads again at the end of the turn in which a partition changes, so that one response has all that changed in it. */
  #wait(seen: Seen): void {
    const tryComplete = (hosted: HostedPartition): boolean => {
      if (!hasUpdate(hosted, seen, this.#request)) return false
      this.#continueAfter(endOfTurn, this.#read.bind(this))
      return true
    }
    const partitions = [...seen.ends.keys()]
    if (partitions.some(tryComplete)) return
    this.#deps.purgatory.delay({
      partitions,
      deadlineAtMs: this.#deadlineAtMs,
      signal: abortSourceOf(this.#caller),
      tryComplete,
      onExpiration: () => {
        this.#isExpired = true
        this.#continueAfter(endOfTurn, this.#read.bind(this))
      },
    })
  }

  #continueAfter<T>(awaited: Promise<T>, next: (value: T) => void): void {
    awaited.then(next).catch(this.#pending.fail.bind(this.#pending))
  }

  #see(): Seen {
    const deps = this.#deps
    const request = this.#request
    return {
      ends: readableEnds(deps, request),
      arrivals:
        deps.services.sole.remoteLog?.hasStore === true
          ? remoteArrivalCounts(deps, request)
          : undefined,
      followed: request.rack === undefined ? undefined : followedStates(deps, request),
    }
  }

  #respond(partitions: readonly PartitionFetched[]): void {
    this.#pending.respond({ ok: true, value: { partitions } })
  }
}

/** The state in which each partition was read as a follower. A new leader or ISR ends the wait. */
type FollowedStates = ReadonlyMap<HostedPartition, PartitionRegistration | undefined>

function followedStates(deps: BrokerDeps, request: FetchRequest): FollowedStates {
  const states = new Map<HostedPartition, PartitionRegistration | undefined>()
  for (const entry of request.partitions) {
    const hosted = deps.partitions.find(entry)
    if (hosted !== undefined && isFollowerRead(request, hosted))
      states.set(hosted, hosted.state.registration())
  }
  return states
}

/** Captures how far each partition is readable, so that the wait detects records that arrive during a disk read. */
function readableEnds(
  deps: BrokerDeps,
  request: FetchRequest,
): ReadonlyMap<HostedPartition, Offset> {
  const seen = new Map<HostedPartition, Offset>()
  for (const entry of request.partitions) {
    const hosted = deps.partitions.find(entry)
    if (hosted === undefined) continue
    const end = readLimit(hosted, request)
    seen.set(hosted, entry.fetchOffset > end ? entry.fetchOffset : end)
  }
  return seen
}

/** Captures the `arrivalCount` of each tiered partition, for the same reason. */
function remoteArrivalCounts(
  deps: BrokerDeps,
  request: FetchRequest,
): ReadonlyMap<HostedPartition, number> {
  const arrivals = new Map<HostedPartition, number>()
  for (const entry of request.partitions) {
    const hosted = deps.partitions.find(entry)
    const remote = hosted?.remote()
    if (
      hosted !== undefined &&
      remote !== undefined &&
      entry.fetchOffset < readLimit(hosted, request)
    )
      arrivals.set(hosted, remote.arrivalCount)
  }
  return arrivals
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

/** Whether reading the partition again would return something else. */
function hasUpdate(
  hosted: HostedPartition,
  { ends, arrivals, followed }: Seen,
  request: FetchRequest,
): boolean {
  const from = ends.get(hosted) ?? offset(0)
  const end = readLimit(hosted, request)
  if (followed?.has(hosted) === true)
    return end > from || hosted.isDropped() || followed.get(hosted) !== hosted.state.registration()
  return (
    canCompleteFetch(hosted.state, from, end) ||
    (arrivals?.has(hosted) === true && arrivals.get(hosted) !== hosted.remote()?.arrivalCount)
  )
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
