/**
 * Handles consumer fetches, which read up to the high watermark or the last stable offset. A long poll waits in the
 * purgatory and is retried whenever one of its partitions changes, until its deadline. A fetch that has other data to
 * return never waits for the object store, and a later fetch returns the remote records.
 *
 * Leaders and followers read in the same way. `read-replica.ts` decides which of them serves a consumer.
 */
import { offset, type NodeId, type Offset } from '../../../base/id.ts'
import { type ItemError, type Outcome } from '../../../core/api/error-code.ts'
import {
  type FetchRequest,
  type FetchResponse,
  type Isolation,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../core/api/fetch.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { dynamicSetting } from '../../../core/config/effective-config.ts'
import { type PartitionRegistration } from '../../../core/metadata/image/image.ts'
import { canCompleteFetch } from '../../../core/replica/delayed-operations.ts'
import { hideAborted, withMarkers } from '../../../core/replica/hide-aborted.ts'
import { type AbortedRange } from '../../../core/replica/transactions.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type LogRead } from '../../storage/log-query.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type RemoteQuery, type RemoteRead } from '../../partitions/remote-records.ts'
import { notHosted } from './not-hosted.ts'
import { checkFollower, isFollowerRead, type NotServed, selectFollower } from './read-replica.ts'

/** A response with less than this fraction of its byte limit left counts as full, since few batches would fit. */
const freeFractionMin = 1 / 8
/** The most partitions that one request reads concurrently. Matches the read concurrency of a log directory. */
const concurrentReadsMax = 8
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
  const mayWait = deps.purgatory.hasCapacity('look')
  for (;;) {
    const seen = readableEnds(deps, request)
    const arrivals = deps.tiers && remoteArrivalCounts(deps, request)
    const followed = request.rack === undefined ? undefined : followedStates(deps, request)
    const partitions = await readAll(deps, request, context)
    const isExpired = context.signal?.aborted === true || deps.ports.clock.nowMs() >= deadlineAtMs
    if (isExpired || !mayWait || isEnough(partitions, request)) {
      return { ok: true, value: { partitions } }
    }
    if (partitions.some(({ preferredReadReplica }) => preferredReadReplica !== undefined)) {
      if (followed?.size === 0) return { ok: true, value: { partitions } }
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
async function awaitRecords(
  deps: BrokerDeps,
  wait: {
    readonly seen: ReadonlyMap<HostedPartition, Offset>
    readonly arrivals: ReadonlyMap<HostedPartition, number> | undefined
    readonly followed: FollowedStates | undefined
    readonly signal: AbortSignal | undefined
    readonly deadlineAtMs: number
    readonly isolation: Isolation
  },
): Promise<boolean> {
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

/** What to read from one partition. */
interface ReadPlan extends NotServed {
  readonly entry: PartitionFetch
  readonly hosted?: HostedPartition
  /** The offset to read up to. Undefined if there is an error or nothing to read. */
  readonly upTo?: Offset
  /** The aborted transactions below `upTo`. Captured now, because a truncation during the read would drop them. */
  readonly aborted?: readonly AbortedRange[]
  /** Set on a follower, whose log may be truncated and refilled during the read. The generation then changes. */
  readonly followerGeneration?: number
}

/** The byte limit of a response and how much of it remains. */
interface ResponseBudget {
  readonly bytesMax: number
  bytesLeft: number
}

/**
 * Reads the partitions in request order until the response is full. The remaining partitions return offsets but no
 * records. Adjacent partitions that certainly fit are read concurrently, because a Kafka consumer requests 1 MiB of
 * each partition and waits for all of them.
 */
async function readAll(
  deps: BrokerDeps,
  request: FetchRequest,
  context: RequestContext,
): Promise<readonly PartitionFetched[]> {
  const fetchBytesMax = dynamicSetting(deps.metadata.current(), deps.viewer, 'fetch.max.bytes')
  const bytesMax = Math.min(request.bytesMax, fetchBytesMax)
  const budget: ResponseBudget = { bytesMax, bytesLeft: bytesMax }
  const fetched: PartitionFetched[] = []
  let plans: ReadPlan[] = []
  let planned = { count: 0, bytes: 0 }
  for (const entry of request.partitions) {
    const surelyFits = planned.bytes + entry.bytesMax <= budget.bytesLeft
    if (planned.count === concurrentReadsMax || (planned.count > 0 && !surelyFits)) {
      for (const one of await readConcurrently(deps, request, { plans, budget })) fetched.push(one)
      plans = []
      planned = { count: 0, bytes: 0 }
    }
    const plan = planPartition(deps, request, entry, context)
    if (plan === undefined) continue
    plans.push(plan)
    if (plan.upTo === undefined) continue
    planned.count += 1
    planned.bytes += entry.bytesMax
  }
  for (const one of await readConcurrently(deps, request, { plans, budget })) fetched.push(one)
  return fetched
}

/** Returns undefined if the partition has nothing to report. */
function planPartition(
  deps: BrokerDeps,
  request: FetchRequest,
  entry: PartitionFetch,
  { listener }: RequestContext,
): ReadPlan | undefined {
  const hosted = deps.partitions.find(entry)
  if (hosted !== undefined && isFollowerRead(request, hosted)) {
    const notServed = checkFollower(deps, hosted, entry)
    if (notServed !== undefined) return { entry, hosted, ...notServed }
    const plan = planRead(deps, request, hosted, entry)
    if (plan === undefined) return request.needsAllOffsets && { entry, hosted }
    return { ...plan, followerGeneration: hosted.producers.generation() }
  }
  if (hosted !== undefined && request.isolation === 'committed')
    resignIfMarkerMayBeLost(deps, hosted, entry)
  const error = validate(deps, hosted, entry)
  if (hosted === undefined) return { entry, ...(error && { error }) }
  if (error !== undefined) return { entry, hosted, error }
  const { rack } = request
  if (rack !== undefined && entry.isLeaderOnly !== true) {
    const preferredReadReplica = selectFollower(deps, hosted, entry, { rack, listener })
    if (preferredReadReplica !== undefined) return { entry, hosted, preferredReadReplica }
  }
  return planRead(deps, request, hosted, entry)
}

/** Plans the read of a replica that serves the fetch. Returns undefined if it has nothing new. */
function planRead(
  deps: BrokerDeps,
  request: FetchRequest,
  hosted: HostedPartition,
  entry: PartitionFetch,
): ReadPlan | undefined {
  const upTo = readLimit(hosted, request)
  if (upTo <= entry.fetchOffset) {
    // An open transaction blocks these records, but the response still reports the high watermark.
    const isHeldBack = hosted.state.highWatermark() > entry.fetchOffset
    return isHeldBack ? { entry, hosted } : undefined
  }
  if (request.isolation === 'uncommitted') return { entry, hosted, upTo }
  const undecided = hosted.producers.firstUndecidedFrom(entry.fetchOffset)
  if (undecided === entry.fetchOffset)
    return { entry, hosted, error: undecidedError(deps, hosted, undecided) }
  const decided = offset(Math.min(upTo, undecided ?? upTo))
  return {
    entry,
    hosted,
    upTo: decided,
    aborted: hosted.producers.abortedIn(entry.fetchOffset, decided),
  }
}

/** Rejects a read of records whose marker may lie in a corrupt range, like a read of the range itself. */
function undecidedError(deps: BrokerDeps, hosted: HostedPartition, at: Offset): ItemError {
  const what = `offset ${at} may belong to an aborted transaction whose marker is corrupt on disk`
  if (!deps.storage.readFailed(hosted, new StorageFault('corrupt', what)))
    return { code: 'KAFKA_STORAGE_ERROR', message: what }
  return unrecoverableError(what)
}

function unrecoverableError(what: string): ItemError {
  const message = `${what}, and no other in-sync replica has it. Records after the corrupt range are readable. To find the range, run on the host of the broker: sluice log verify PATH`
  return { code: 'CORRUPT_MESSAGE', message }
}

/**
 * A corrupt range may hide the marker of earlier records, so this leader could mistake an aborted transaction for part
 * of the producer's next one. It resigns before serving those records, rather than when the consumer reaches the range.
 */
function resignIfMarkerMayBeLost(
  deps: BrokerDeps,
  hosted: HostedPartition,
  entry: PartitionFetch,
): void {
  const isBefore = hosted.log.corruptRanges().some(({ first }) => entry.fetchOffset < first)
  if (isBefore && hosted.state.leader() !== undefined) deps.storage.checkCorruption(hosted)
}

async function readConcurrently(
  deps: BrokerDeps,
  request: FetchRequest,
  { plans, budget }: { readonly plans: readonly ReadPlan[]; readonly budget: ResponseBudget },
): Promise<readonly PartitionFetched[]> {
  const hasBudget = budget.bytesLeft >= budget.bytesMax * freeFractionMin
  const reads = await Promise.all(
    plans.map(async ({ entry, hosted, upTo }) =>
      hosted === undefined || upTo === undefined || !hasBudget
        ? undefined
        : readOne(deps, hosted, { entry, upTo, bytesMax: budget.bytesLeft }),
    ),
  )
  return plans.flatMap((plan, index) => {
    const { entry, hosted, upTo, aborted, followerGeneration } = plan
    const read = reads[index]
    if (hosted === undefined || upTo === undefined || read === undefined)
      return fetchedOf(entry, { hosted, error: plan.error }, plan.preferredReadReplica)
    if (followerGeneration !== undefined) {
      const notServed = checkFollower(deps, hosted, entry)
      if (notServed !== undefined || followerGeneration !== hosted.producers.generation())
        return fetchedOf(
          entry,
          { hosted, error: notServed?.error },
          notServed?.preferredReadReplica,
        )
    }
    if ('code' in read) return fetchedOf(entry, { hosted, error: read })
    const isRemote = 'aborted' in read
    // While remote records are loading, report the offsets so that the consumer knows that it is behind.
    if (read.slices.length === 0) return isRemote ? fetchedOf(entry, { hosted }) : []
    const fits = budget.bytesLeft === budget.bytesMax || read.bytes <= budget.bytesLeft
    if (fits) budget.bytesLeft -= read.bytes
    const records = fits ? read.slices : []
    return fetchedOf(entry, {
      hosted,
      ...filterAborted(request, records, aborted && isRemote ? read.aborted : aborted),
    })
  })
}

async function readOne(
  deps: BrokerDeps,
  hosted: HostedPartition,
  what: { readonly entry: PartitionFetch; readonly upTo: Offset; readonly bytesMax: number },
): Promise<LogRead | RemoteRead | ItemError> {
  const { entry, upTo } = what
  const query = {
    from: entry.fetchOffset,
    upTo,
    bytesMax: Math.min(what.bytesMax, entry.bytesMax),
    verifiesBodies: entry.isSuspect === true,
    // Kafka's consumers request the same amount per partition each time, with one fetch in flight.
    readsAhead: entry.bytesMax < what.bytesMax,
  }
  const remote = readRemote(hosted, query)
  if (remote !== undefined) return remote
  try {
    const read = hosted.log.read(query)
    return read instanceof Promise ? await read : read
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    // The local log start offset may have passed these records during the read.
    const remoteRead = readRemote(hosted, query)
    if (remoteRead !== undefined) return remoteRead
    if (!deps.storage.readFailed(hosted, cause))
      return { code: 'KAFKA_STORAGE_ERROR', message: cause.message }
    return unrecoverableError(`offset ${entry.fetchOffset} is corrupt on disk`)
  }
}

/** Returns undefined unless the records exist only in the object store. */
function readRemote(
  hosted: HostedPartition,
  query: RemoteQuery,
): RemoteRead | ItemError | undefined {
  const read = query.from < hosted.log.startOffset() ? hosted.remote()?.read(query) : undefined
  return read?.fault === undefined
    ? read
    : { code: 'KAFKA_STORAGE_ERROR', message: read.fault.message }
}

/** The last stable offset for `read_committed`, and otherwise the high watermark. */
function readLimit(
  hosted: HostedPartition,
  { isolation }: Pick<FetchRequest, 'isolation'>,
): Offset {
  return isolation === 'committed' ? hosted.lastStableOffset() : hosted.state.highWatermark()
}

/** Removes aborted records, or attaches the aborted ranges for a client that filters them itself. */
function filterAborted(
  { skipsAborted }: FetchRequest,
  records: readonly Uint8Array[],
  aborted: readonly AbortedRange[] | undefined,
): Pick<PartitionFetched, 'records' | 'aborted'> {
  if (aborted === undefined || records.length === 0) return { records }
  if (skipsAborted === true) return { records, aborted: withMarkers(records, aborted) }
  return { records: hideAborted(records, aborted) }
}

function validate(
  deps: BrokerDeps,
  hosted: HostedPartition | undefined,
  entry: PartitionFetch,
): ItemError | undefined {
  if (hosted === undefined) return notHosted(deps, entry)
  const name = `${hosted.topicName}-${hosted.partition}`
  const verdict = hosted.state.checkEpoch(entry.leaderEpoch)
  if (verdict !== 'right')
    return {
      code: verdict,
      message: `${name} is not led by this broker in the requested leader epoch`,
    }
  if (!deps.registrationState.isServing()) {
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `broker ${deps.identity.nodeId} is fenced` }
  }
  const [start, end] = [hosted.firstOffset(), hosted.log.endOffset()]
  // An offset between the high watermark and the log end offset is valid. The consumer waits for it to be committed.
  if (entry.fetchOffset >= start && entry.fetchOffset <= end) return undefined
  const message = `${name} has offsets ${start} to ${end}, not ${entry.fetchOffset}`
  return { code: 'OFFSET_OUT_OF_RANGE', message }
}

function fetchedOf(
  entry: PartitionFetch,
  outcome: {
    readonly hosted: HostedPartition | undefined
    readonly error?: ItemError | undefined
    readonly records?: readonly Uint8Array[]
    readonly aborted?: PartitionFetched['aborted']
  },
  preferredReadReplica?: NodeId,
): PartitionFetched {
  const { hosted, error, records, aborted } = outcome
  const highWatermark = hosted?.state.highWatermark() ?? offset(0)
  return {
    topicId: entry.topicId,
    partition: entry.partition,
    ...(error !== undefined && { error }),
    highWatermark,
    lastStableOffset: hosted?.lastStableOffset() ?? offset(0),
    logStartOffset: hosted?.firstOffset() ?? offset(0),
    ...(preferredReadReplica !== undefined && { preferredReadReplica }),
    ...(aborted !== undefined && { aborted }),
    records: records ?? [],
  }
}
