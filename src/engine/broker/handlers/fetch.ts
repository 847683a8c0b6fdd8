/**
 * Handles consumer fetches, which read up to the high watermark or the last stable offset. A long poll waits in the
 * purgatory and is retried whenever one of its partitions changes, until its deadline. A fetch that has other data to
 * return never waits for the object store, and a later fetch returns the remote records.
 *
 * Leaders and followers read in the same way. `read-replica.ts` decides which of them serves a consumer.
 */
import { offset, type Offset } from '../../../base/id.ts'
import { type Outcome } from '../../../core/api/error-code.ts'
import {
  type FetchRequest,
  type FetchResponse,
  type Isolation,
  type PartitionFetched,
} from '../../../core/api/fetch.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { type PartitionRegistration } from '../../../core/metadata/image/image.ts'
import { canCompleteFetch } from '../../../core/replica/delayed-operations.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { readAll, readLimit } from './fetch-reads.ts'
import { isFollowerRead } from './read-replica.ts'

/**
 * How long a follower holds a response that only sends the consumer back. Kafka's consumers follow a redirect without
 * backoff, and the leader may name this follower again until it learns what the follower knows.
 */
const sendBackDelayMs = 100

export async function fetch(
  deps: BrokerDeps,
  request: FetchRequest,
  context: RequestContext,
): Promise<Outcome<FetchResponse>> {
  let deadlineAtMs = Math.min(context.deadlineAtMs, deps.ports.clock.nowMs() + request.waitMsMax)
  for (;;) {
    const seen = readableEnds(deps, request)
    const arrivals = deps.tiers && remoteArrivalCounts(deps, request)
    const followed = request.rack === undefined ? undefined : followedStates(deps, request)
    const read = readAll(deps, request, context)
    const partitions = read instanceof Promise ? await read : read
    const isDue = isEnough(partitions, request) || deps.ports.clock.nowMs() >= deadlineAtMs
    // The signal comes last, because reading it creates it.
    if (isDue || context.signal?.aborted === true) return { ok: true, value: { partitions } }
    if (partitions.some(({ preferredReadReplica }) => preferredReadReplica !== undefined)) {
      // A broker that is shutting down may exit before a held response is sent.
      if (followed?.size === 0 || deps.registrationState.state() === 'stopping')
        return { ok: true, value: { partitions } }
      deadlineAtMs = Math.min(deadlineAtMs, deps.ports.clock.nowMs() + sendBackDelayMs)
    }
    const { isolation } = request
    const { signal } = context
    const wait = { seen, arrivals, followed, signal, deadlineAtMs, isolation }
    if (!(await awaitRecords(deps, wait)))
      return { ok: true, value: { partitions: await readAll(deps, request, context) } }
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

/**
 * Captures how far each partition is readable before the read, so that the wait detects records that arrive during it.
 */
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

/** Captures the `arrivalCount` of each tiered partition before the read, for the same reason. */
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

/** Resolves with true when there are records after `seen`, or with false at the deadline or on cancellation. */
function awaitRecords(
  deps: BrokerDeps,
  wait: {
    readonly seen: ReadonlyMap<HostedPartition, Offset>
    readonly arrivals: ReadonlyMap<HostedPartition, number> | undefined
    readonly followed: FollowedStates | undefined
    readonly signal: AbortSignal | undefined
    readonly deadlineAtMs: number
    readonly isolation: Isolation
  },
): true | Promise<boolean> {
  const { seen, arrivals, followed, signal, deadlineAtMs } = wait
  const hasUpdate = (hosted: HostedPartition): boolean => {
    const from = seen.get(hosted) ?? offset(0)
    const end = readLimit(hosted, wait)
    if (followed?.has(hosted) === true)
      return (
        end > from || hosted.isDropped() || followed.get(hosted) !== hosted.state.registration()
      )
    return (
      canCompleteFetch(hosted.state, from, end) ||
      (arrivals?.has(hosted) === true && arrivals.get(hosted) !== hosted.remote()?.arrivalCount)
    )
  }
  if ([...seen.keys()].some(hasUpdate)) return true
  return new Promise((resolve) => {
    deps.purgatory.delay({
      partitions: [...seen.keys()],
      deadlineAtMs,
      ...(signal !== undefined && { signal }),
      tryComplete: (hosted) => {
        if (!hasUpdate(hosted)) return false
        resolve(true)
        return true
      },
      onExpiration: () => {
        resolve(false)
      },
    })
  })
}
