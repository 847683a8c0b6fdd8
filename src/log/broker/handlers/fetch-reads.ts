/**
 * Reads the partitions of a consumer's fetch once, within the response's size limit. Records at the tail are in memory,
 * so such a read completes in the same turn. The fetch of a consumer that names its rack may be routed to a follower
 * (KIP-392): `log/partitions/core/follower-reads.ts` decides, from the broker's state that this file supplies. Other
 * fetches are served by the leader alone.
 */
import { offset, type NodeId, type Offset } from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import {
  type FetchRequest,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { hideAborted, withMarkers } from '../../partitions/core/producers/hide-aborted.ts'
import { type AbortedRange } from '../../partitions/core/producers/transactions.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type LogRead } from '../../storage/log-query.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type RemoteQuery, type RemoteRead } from '../../partitions/remote-records.ts'
import { notHosted } from './leader-checks.ts'
import { findListener } from '../../../base/listener-name.ts'
import { hasFollowerReads } from '../../../config/settings/replication-settings.ts'
import { checkFollowerRead, selectReadReplica } from '../../partitions/core/follower-reads.ts'

/** A response with less than this fraction of its byte limit left counts as full, since few batches would fit. */
const freeFractionMin = 1 / 8
/** The most partitions that one request reads concurrently. Matches the read concurrency of a log directory. */
const concurrentReadsMax = 8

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

/** The partitions of a request, by index, that had nothing to report and have not changed since. */
export interface IdlePartitions {
  readonly isIdle: (index: number) => boolean
  readonly markIdle: (index: number, entry: PartitionFetch) => void
}

/** The progress of one pass over the partitions of a request. */
interface ReadPass {
  readonly request: FetchRequest
  readonly context: RequestContext
  readonly idle: IdlePartitions | undefined
  readonly budget: ResponseBudget
  readonly fetched: PartitionFetched[]
  /** The index of the next partition to plan. */
  index: number
}

type PartitionRead = LogRead | RemoteRead | ItemError | undefined

/** Reads the partitions in request order until the response is full. The remaining ones return offsets but no records. */
export function readAll(
  deps: BrokerDeps,
  request: FetchRequest,
  context: RequestContext,
  idle?: IdlePartitions,
): readonly PartitionFetched[] | Promise<readonly PartitionFetched[]> {
  const bytesMax = Math.min(request.bytesMax, deps.fetchBytesMax())
  const budget = { bytesMax, bytesLeft: bytesMax }
  return readRest(deps, { request, context, idle, budget, fetched: [], index: 0 })
}

/** Returns synchronously unless records have to be read from disk. */
function readRest(
  deps: BrokerDeps,
  pass: ReadPass,
): readonly PartitionFetched[] | Promise<readonly PartitionFetched[]> {
  while (pass.index < pass.request.partitions.length) {
    const plans = planNext(deps, pass)
    if (plans.length === 0) break
    const { bytesLeft, bytesMax } = pass.budget
    const { principal } = pass.context
    const hasBudget = bytesLeft >= bytesMax * freeFractionMin
    const isMemoryOnly = !deps.diskReads.admits(principal)
    const reads = plans.map(({ entry, hosted, upTo }): PartitionRead | Promise<PartitionRead> =>
      hosted === undefined || upTo === undefined || !hasBudget
        ? undefined
        : readOne(deps, hosted, { entry, upTo, bytesMax: bytesLeft, isMemoryOnly }),
    )
    if (reads.every(isRead)) addReads(deps, pass, plans, reads)
    else
      return awaitReads(deps, principal, reads).then(async (settled) => {
        addReads(deps, pass, plans, settled)
        return readRest(deps, pass)
      })
  }
  return pass.fetched
}

async function awaitReads(
  { diskReads }: BrokerDeps,
  principal: string,
  reads: readonly (PartitionRead | Promise<PartitionRead>)[],
): Promise<readonly PartitionRead[]> {
  const count = reads.filter((read) => !isRead(read)).length
  diskReads.take(principal, count)
  try {
    return await Promise.all(reads.map(async (read) => read))
  } finally {
    diskReads.release(principal, count)
  }
}

function isRead(read: PartitionRead | Promise<PartitionRead>): read is PartitionRead {
  return !(read instanceof Promise)
}

/**
 * Plans the next partitions that certainly fit together. They are read concurrently, because a Kafka consumer requests
 * 1 MiB of each partition and waits for all of them.
 */
function planNext(deps: BrokerDeps, pass: ReadPass): readonly ReadPlan[] {
  const { request, context, idle, budget } = pass
  const plans: ReadPlan[] = []
  let readCount = 0
  let readBytes = 0
  for (let entry; (entry = request.partitions[pass.index]) !== undefined; pass.index++) {
    if (idle?.isIdle(pass.index) === true) continue
    const surelyFits = readBytes + entry.bytesMax <= budget.bytesLeft
    if (readCount === concurrentReadsMax || (readCount > 0 && !surelyFits)) break
    const plan = planPartition(deps, request, entry, context)
    if (plan === undefined) idle?.markIdle(pass.index, entry)
    else plans.push(plan)
    if (plan?.upTo === undefined) continue
    readCount += 1
    readBytes += entry.bytesMax
  }
  return plans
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
    const hasMoved =
      entry.knownStartOffset !== undefined && entry.knownStartOffset !== hosted.firstOffset()
    return isHeldBack || hasMoved ? { entry, hosted } : undefined
  }
  if (request.isolation === 'uncommitted' && entry.hidesAborted !== true)
    return { entry, hosted, upTo }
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
  const message = `${what}, and no other replica has it. Records after the corrupt range are readable. To find the range, run: sluice doctor`
  return { code: 'CORRUPT_MESSAGE', message }
}

function addReads(
  deps: BrokerDeps,
  pass: ReadPass,
  plans: readonly ReadPlan[],
  reads: readonly PartitionRead[],
): void {
  let index = 0
  for (const plan of plans) {
    const fetched = resultOf(deps, pass, plan, reads[index++])
    if (fetched !== undefined) pass.fetched.push(fetched)
  }
}

/** Charges a read to the response's budget. Returns undefined if the partition has nothing to report. */
function resultOf(
  deps: BrokerDeps,
  { request, budget }: ReadPass,
  plan: ReadPlan,
  read: PartitionRead,
): PartitionFetched | undefined {
  const { entry, hosted, upTo, aborted, followerGeneration } = plan
  if (hosted === undefined || upTo === undefined || read === undefined)
    return fetchedOf(entry, { hosted, error: plan.error }, plan.preferredReadReplica)
  if (followerGeneration !== undefined) {
    const notServed = checkFollower(deps, hosted, entry)
    if (notServed !== undefined || followerGeneration !== hosted.producers.generation())
      return fetchedOf(entry, { hosted, error: notServed?.error }, notServed?.preferredReadReplica)
  }
  if ('code' in read) return fetchedOf(entry, { hosted, error: read })
  const isRemote = 'aborted' in read
  // While remote records are loading, report the offsets so that the consumer knows that it is behind.
  if (read.slices.length === 0) return isRemote ? fetchedOf(entry, { hosted }) : undefined
  const fits = budget.bytesLeft === budget.bytesMax || read.bytes <= budget.bytesLeft
  if (fits) budget.bytesLeft -= read.bytes
  const records = fits ? read.slices : []
  const filtered = filterAborted(request, records, aborted && isRemote ? read.aborted : aborted)
  return fetchedOf(entry, { hosted, records: filtered.records, aborted: filtered.aborted })
}

function readOne(
  deps: BrokerDeps,
  hosted: HostedPartition,
  what: {
    readonly entry: PartitionFetch
    readonly upTo: Offset
    readonly bytesMax: number
    readonly isMemoryOnly: boolean
  },
): PartitionRead | Promise<PartitionRead> {
  const { entry, upTo, isMemoryOnly } = what
  const query = {
    from: entry.fetchOffset,
    upTo,
    bytesMax: Math.min(what.bytesMax, entry.bytesMax),
    verifiesBodies: entry.isSuspect === true,
    // Kafka's consumers request the same amount per partition each time, with one fetch in flight.
    readsAhead: entry.bytesMax < what.bytesMax,
    isMemoryOnly,
  }
  const remote = readRemote(hosted, query)
  if (remote !== undefined) return remote
  try {
    const read = hosted.log.read(query)
    // Beyond its share of the disk reads, a consumer still gets the offsets, so that it knows that it is behind.
    if (!(read instanceof Promise)) return isMemoryOnly && read.bytes === 0 ? undefined : read
    return read.catch((cause: unknown) => readFailure(deps, hosted, query, cause))
  } catch (cause) {
    return readFailure(deps, hosted, query, cause)
  }
}

function readFailure(
  deps: BrokerDeps,
  hosted: HostedPartition,
  query: RemoteQuery,
  cause: unknown,
): RemoteRead | ItemError {
  if (!(cause instanceof StorageFault)) throw cause
  // The local log start offset may have passed these records during the read.
  const remoteRead = readRemote(hosted, query)
  if (remoteRead !== undefined) return remoteRead
  if (!deps.storage.readFailed(hosted, cause))
    return { code: 'KAFKA_STORAGE_ERROR', message: cause.message }
  return unrecoverableError(`offset ${query.from} is corrupt on disk`)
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
export function readLimit(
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
  const verdict = hosted.state.checkEpoch(entry.leaderEpoch)
  if (verdict !== 'right')
    return {
      code: verdict,
      message: `${hosted.topicName}-${hosted.partition} is not led by this broker in the requested leader epoch`,
    }
  if (!deps.registrationState.isServing()) {
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `broker ${deps.identity.nodeId} is fenced` }
  }
  const start = hosted.firstOffset()
  const end = hosted.log.endOffset()
  // An offset between the high watermark and the log end offset is valid. The consumer waits for it to be committed.
  if (entry.fetchOffset >= start && entry.fetchOffset <= end) return undefined
  const message = `${hosted.topicName}-${hosted.partition} has offsets ${start} to ${end}, not ${entry.fetchOffset}`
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
  const fetched: Writable<PartitionFetched> = {
    topicId: entry.topicId,
    partition: entry.partition,
    highWatermark: hosted?.state.highWatermark() ?? offset(0),
    lastStableOffset: hosted?.lastStableOffset() ?? offset(0),
    logStartOffset: hosted?.firstOffset() ?? offset(0),
    records: records ?? [],
  }
  if (error !== undefined) fetched.error = error
  if (preferredReadReplica !== undefined) fetched.preferredReadReplica = preferredReadReplica
  if (aborted !== undefined) fetched.aborted = aborted
  return fetched
}

/** Why a replica returns no records for a partition: an error, or another replica that the consumer must read from. */
interface NotServed {
  readonly error?: ItemError
  readonly preferredReadReplica?: NodeId
}

/**
 * Whether this broker handles the fetch as a follower. Its own selector does not matter, because it may differ from the
 * leader's during a rolling restart. Nor does its rack: a consumer that was sent back to it while it led the partition
 * may stay for minutes, as kafkajs does even after an error.
 */
export function isFollowerRead({ rack }: FetchRequest, hosted: HostedPartition): boolean {
  return rack !== undefined && rack !== '' && hosted.state.following() !== undefined
}

/** Returns undefined if this follower serves the fetch. */
function checkFollower(
  { identity, ports, registrationState, metadata }: BrokerDeps,
  hosted: HostedPartition,
  { fetchOffset, leaderEpoch }: PartitionFetch,
): NotServed | undefined {
  const nowMs = ports.clock.nowMs()
  const verdict = checkFollowerRead(hosted.state, hosted.log, {
    localId: identity.nodeId,
    fetchOffset,
    leaderEpoch,
    // A broker without a session may have left the ISR without learning of it.
    isHealthy:
      registrationState.isCertain(nowMs) &&
      isReadable(hosted) &&
      metadata.current().offset >= registrationState.replacedAtOffset,
    idleMs: nowMs - hosted.followerAppendAtMs,
  })
  if (verdict.type === 'serve') return undefined
  if (verdict.type === 'redirect') return { preferredReadReplica: verdict.leaderId }
  const message = `${hosted.topicName}-${hosted.partition} is not followed by this broker in the requested leader epoch`
  return { error: { code: verdict.code, message } }
}

function isReadable(hosted: HostedPartition): boolean {
  if (hosted.isBusy() || hosted.isDropped()) return false
  return hosted.log.corruptFrom() === undefined && hosted.producers.isCurrent()
}

/** Returns the follower to which this leader redirects the consumer, if any. */
function selectFollower(
  { metadata, peers, ports, nodeConfig }: BrokerDeps,
  hosted: HostedPartition,
  { fetchOffset }: PartitionFetch,
  { rack, listener }: { readonly rack: string; readonly listener: string },
): NodeId | undefined {
  const { settings } = nodeConfig
  if (!hasFollowerReads(settings)) return undefined
  const leader = hosted.state.leader()
  if (leader === undefined || rack === settings['broker.rack']) return undefined
  const nowMs = ports.clock.nowMs()
  const { brokers } = metadata.current()
  const isCandidate = (id: NodeId): boolean => {
    const broker = brokers.get(id)
    if (broker?.rack !== rack || peers.info(id)?.isActive !== true) return false
    return findListener(broker.endpoints, listener) !== undefined
  }
  const logStartOffset = hosted.log.startOffset()
  return selectReadReplica(leader, { fetchOffset, logStartOffset, isCandidate, nowMs })
}
