/**
 * Answers the fetches of clients: committed batches of partitions led here, below the high watermark, or
 * below the last stable offset. A long poll is parked and looked at again whenever one of its partitions
 * moved, until its own deadline. No fetch waits for an object store while it has anything else to give: old
 * records come with a later one.
 */
import { offset, type Offset } from '../../../base/id.ts'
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
import { hasNewsForClient } from '../../../core/replica/delayed.ts'
import { hideAborted, withMarkers } from '../../../core/replica/hide-aborted.ts'
import { type AbortedRange } from '../../../core/replica/transactions.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type LogRead } from '../../storage/log-query.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type OldQuery, type OldRead } from '../../partitions/old-records.ts'
import { notHosted } from './not-hosted.ts'

/** An answer with less than this share of its bytes left is full: hardly a batch would fit. */
const roomShareMin = 1 / 8
/** Partitions that one request reads side by side: as many as a log directory reads at once. */
const readsTogetherMax = 8

export async function fetch(
  parts: BrokerParts,
  request: FetchRequest,
  context: RequestContext,
): Promise<Outcome<FetchResponse>> {
  const deadlineAtMs = Math.min(context.deadlineAtMs, parts.ports.clock.nowMs() + request.waitMsMax)
  const mayWait = parts.purgatory.hasRoom('look')
  for (;;) {
    const seen = seenNow(parts, request)
    const arrivals = parts.tiers && arrivalsNow(parts, request)
    const partitions = await readAll(parts, request)
    const isOver = context.signal?.aborted === true || parts.ports.clock.nowMs() >= deadlineAtMs
    if (isOver || !mayWait || isEnough(partitions, request)) {
      return { ok: true, value: { partitions } }
    }
    const { isolation } = request
    const { signal } = context
    const isInTime = await waitForNews(parts, { seen, arrivals, signal, deadlineAtMs, isolation })
    if (!isInTime) return { ok: true, value: { partitions: await readAll(parts, request) } }
  }
}

/** The offset up to which each partition could be read before it was read: records after it are news. */
function seenNow(parts: BrokerParts, request: FetchRequest): ReadonlyMap<HostedPartition, Offset> {
  const seen = new Map<HostedPartition, Offset>()
  for (const entry of request.partitions) {
    const hosted = parts.partitions.find(entry)
    if (hosted === undefined) continue
    const end = endOf(hosted, request)
    seen.set(hosted, entry.fetchOffset > end ? entry.fetchOffset : end)
  }
  return seen
}

/** For partitions that are read from an object store: how much had come from it before they were read. */
function arrivalsNow(
  parts: BrokerParts,
  request: FetchRequest,
): ReadonlyMap<HostedPartition, number> {
  const arrivals = new Map<HostedPartition, number>()
  for (const entry of request.partitions) {
    const hosted = parts.partitions.find(entry)
    const old = hosted?.old()
    if (hosted !== undefined && old !== undefined && entry.fetchOffset < endOf(hosted, request))
      arrivals.set(hosted, old.arrivalCount)
  }
  return arrivals
}

/** Whether to answer now: there is an error, or as many bytes as the request asks for. */
function isEnough(partitions: readonly PartitionFetched[], request: FetchRequest): boolean {
  let bytes = 0
  for (const { error, records } of partitions) {
    if (error !== undefined) return true
    for (const slice of records) bytes += slice.length
  }
  return bytes >= request.bytesMin
}

/** True when there are records after `seen`; false at the deadline, or when the caller waits no more. */
async function waitForNews(
  parts: BrokerParts,
  wait: {
    readonly seen: ReadonlyMap<HostedPartition, Offset>
    readonly arrivals: ReadonlyMap<HostedPartition, number> | undefined
    readonly signal: AbortSignal | undefined
    readonly deadlineAtMs: number
    readonly isolation: Isolation
  },
): Promise<boolean> {
  const { seen, arrivals, signal, deadlineAtMs } = wait
  const isNews = (hosted: HostedPartition): boolean =>
    hasNewsForClient(hosted.state, seen.get(hosted) ?? offset(0), endOf(hosted, wait)) ||
    (arrivals?.has(hosted) === true && arrivals.get(hosted) !== hosted.old()?.arrivalCount)
  if ([...seen.keys()].some(isNews)) return true
  return new Promise((resolve) => {
    parts.purgatory.parkLook({
      partitions: [...seen.keys()],
      deadlineAtMs,
      ...(signal !== undefined && { signal }),
      look: (hosted) => {
        if (!isNews(hosted)) return false
        resolve(true)
        return true
      },
      late: () => {
        resolve(false)
      },
    })
  })
}

/** The state of one partition of the request before anything is read. */
interface FirstLook {
  readonly entry: PartitionFetch
  readonly hosted?: HostedPartition
  readonly error?: ItemError
  /** The end of the records to be read; absent after an error. */
  readonly upTo?: Offset
  /** Aborted transactions before `upTo`, known together with it: a cut of the log forgets them while it is being read. */
  readonly aborted?: readonly AbortedRange[]
}

/** The bytes of one answer, and those of them that are not taken yet. */
interface AnswerRoom {
  readonly bytesMax: number
  bytesLeft: number
}

/**
 * Reads the partitions in the request's order while there is room. Partitions after that are answered without
 * records, but with their offsets. Neighbours that surely fit together are read side by side: a consumer of
 * Kafka asks for 1 MiB of each partition, and waits for all of them.
 */
async function readAll(
  parts: BrokerParts,
  request: FetchRequest,
): Promise<readonly PartitionFetched[]> {
  const fetchBytesMax = dynamicSetting(parts.metadata.current(), parts.viewer, 'fetch.max.bytes')
  const bytesMax = Math.min(request.bytesMax, fetchBytesMax)
  const room: AnswerRoom = { bytesMax, bytesLeft: bytesMax }
  const fetched: PartitionFetched[] = []
  let looks: FirstLook[] = []
  let wanted = { count: 0, bytes: 0 }
  for (const entry of request.partitions) {
    const surelyFits = wanted.bytes + entry.bytesMax <= room.bytesLeft
    if (wanted.count === readsTogetherMax || (wanted.count > 0 && !surelyFits)) {
      for (const one of await readTogether(parts, request, { looks, room })) fetched.push(one)
      looks = []
      wanted = { count: 0, bytes: 0 }
    }
    const look = lookAt(parts, request, entry)
    if (look === undefined) continue
    looks.push(look)
    if (look.upTo === undefined) continue
    wanted.count += 1
    wanted.bytes += entry.bytesMax
  }
  for (const one of await readTogether(parts, request, { looks, room })) fetched.push(one)
  return fetched
}

/** Undefined for a partition without news. */
function lookAt(
  parts: BrokerParts,
  request: FetchRequest,
  entry: PartitionFetch,
): FirstLook | undefined {
  const hosted = parts.partitions.find(entry)
  if (hosted !== undefined && request.isolation === 'committed')
    resignIfUnsure(parts, hosted, entry)
  const error = refusalOf(parts, hosted, entry)
  if (hosted === undefined) return { entry, ...(error && { error }) }
  if (error !== undefined) return { entry, hosted, error }
  const upTo = endOf(hosted, request)
  if (upTo <= entry.fetchOffset) {
    // Records behind an open transaction are not read, but their reader hears that they are there.
    const isHeldBack = hosted.state.highWatermark() > entry.fetchOffset
    return isHeldBack ? { entry, hosted } : undefined
  }
  if (request.isolation === 'uncommitted') return { entry, hosted, upTo }
  const unsure = hosted.producers.unsureFrom(entry.fetchOffset)
  if (unsure === entry.fetchOffset) return { entry, hosted, error: unsureAt(parts, hosted, unsure) }
  const sure = offset(Math.min(upTo, unsure ?? upTo))
  return { entry, hosted, upTo: sure, aborted: hosted.producers.abortedIn(entry.fetchOffset, sure) }
}

/** Refuses records whose marker may lie in a damaged range, as that range itself is refused. */
function unsureAt(parts: BrokerParts, hosted: HostedPartition, at: Offset): ItemError {
  const what = `offset ${at} may belong to an aborted transaction whose marker is corrupt on disk`
  if (!parts.storage.readFailed(hosted, new StorageFault('corrupt', what)))
    return { code: 'KAFKA_STORAGE_ERROR', message: what }
  return lostForGood(what)
}

function lostForGood(what: string): ItemError {
  const message = `${what}, and no other in-sync replica has it. Records after the corrupt range are readable. To find the range, run on the host of the broker: sluice log verify PATH`
  return { code: 'CORRUPT_MESSAGE', message }
}

/**
 * A damaged range may hold the marker of the records before it, and then this leader takes an aborted transaction for
 * a part of its producer's next one. It gives the lead up before it serves them, not only when the reader meets the range.
 */
function resignIfUnsure(parts: BrokerParts, hosted: HostedPartition, entry: PartitionFetch): void {
  const isBefore = hosted.log.damagedRanges().some(({ first }) => entry.fetchOffset < first)
  if (isBefore && hosted.state.leader() !== undefined) parts.storage.considerDamage(hosted)
}

async function readTogether(
  parts: BrokerParts,
  request: FetchRequest,
  { looks, room }: { readonly looks: readonly FirstLook[]; readonly room: AnswerRoom },
): Promise<readonly PartitionFetched[]> {
  const hasRoom = room.bytesLeft >= room.bytesMax * roomShareMin
  const reads = await Promise.all(
    looks.map(async ({ entry, hosted, upTo }) =>
      hosted === undefined || upTo === undefined || !hasRoom
        ? undefined
        : readOne(parts, hosted, { entry, upTo, bytesMax: room.bytesLeft }),
    ),
  )
  return looks.flatMap(({ entry, hosted, error, upTo, aborted }, index) => {
    const read = reads[index]
    if (hosted === undefined || upTo === undefined || read === undefined)
      return fetchedOf(entry, { ...(hosted && { hosted }), ...(error && { error }) })
    if ('code' in read) return fetchedOf(entry, { hosted, error: read })
    const isOld = 'aborted' in read
    // The reader of old records that are on their way hears that it is behind.
    if (read.slices.length === 0) return isOld ? fetchedOf(entry, { hosted }) : []
    const fits = room.bytesLeft === room.bytesMax || read.bytes <= room.bytesLeft
    if (fits) room.bytesLeft -= read.bytes
    const records = fits ? read.slices : []
    return fetchedOf(entry, {
      hosted,
      ...shown(request, records, aborted && isOld ? read.aborted : aborted),
    })
  })
}

async function readOne(
  parts: BrokerParts,
  hosted: HostedPartition,
  what: { readonly entry: PartitionFetch; readonly upTo: Offset; readonly bytesMax: number },
): Promise<LogRead | OldRead | ItemError> {
  const { entry, upTo } = what
  const query = {
    from: entry.fetchOffset,
    upTo,
    bytesMax: Math.min(what.bytesMax, entry.bytesMax),
    provesBodies: entry.isSuspect === true,
    // Kafka's consumers ask for as much of each partition every time, and have one fetch under way.
    readsAhead: entry.bytesMax < what.bytesMax,
  }
  const old = readOld(hosted, query)
  if (old !== undefined) return old
  try {
    const read = hosted.log.read(query)
    return read instanceof Promise ? await read : read
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    // The local start may have passed the records while they were read.
    const passed = readOld(hosted, query)
    if (passed !== undefined) return passed
    if (!parts.storage.readFailed(hosted, cause))
      return { code: 'KAFKA_STORAGE_ERROR', message: cause.message }
    return lostForGood(`offset ${entry.fetchOffset} is corrupt on disk`)
  }
}

/** Undefined unless only an object store has the records. */
function readOld(hosted: HostedPartition, query: OldQuery): OldRead | ItemError | undefined {
  const read = query.from < hosted.log.startOffset() ? hosted.old()?.read(query) : undefined
  return read?.fault === undefined
    ? read
    : { code: 'KAFKA_STORAGE_ERROR', message: read.fault.message }
}

/** The end for a reader: the high watermark, or the last stable offset if it reads committed records only. */
function endOf(hosted: HostedPartition, { isolation }: Pick<FetchRequest, 'isolation'>): Offset {
  return isolation === 'committed' ? hosted.lastStableOffset() : hosted.state.highWatermark()
}

/**
 * The records as the reader wants them: without those of aborted transactions, or with the ranges that it has
 * to leave out itself.
 */
function shown(
  { skipsAborted }: FetchRequest,
  records: readonly Uint8Array[],
  aborted: readonly AbortedRange[] | undefined,
): Pick<PartitionFetched, 'records' | 'aborted'> {
  if (aborted === undefined || records.length === 0) return { records }
  if (skipsAborted === true) return { records, aborted: withMarkers(records, aborted) }
  return { records: hideAborted(records, aborted) }
}

function refusalOf(
  parts: BrokerParts,
  hosted: HostedPartition | undefined,
  entry: PartitionFetch,
): ItemError | undefined {
  if (hosted === undefined) return notHosted(parts, entry)
  const name = `${hosted.topicName}-${hosted.partition}`
  const verdict = hosted.state.checkEpoch(entry.leaderEpoch)
  if (verdict !== 'right')
    return {
      code: verdict,
      message: `${name} is not led by this broker in the requested leader epoch`,
    }
  if (!parts.standing.isServing()) {
    return { code: 'NOT_LEADER_OR_FOLLOWER', message: `broker ${parts.identity.nodeId} is fenced` }
  }
  const [start, end] = [hosted.firstOffset(), hosted.log.endOffset()]
  // Records between the high watermark and the log's end are not committed yet: a reader there waits.
  if (entry.fetchOffset >= start && entry.fetchOffset <= end) return undefined
  const message = `${name} has offsets ${start} to ${end}, not ${entry.fetchOffset}`
  return { code: 'OFFSET_OUT_OF_RANGE', message }
}

function fetchedOf(
  entry: PartitionFetch,
  outcome: {
    readonly hosted?: HostedPartition
    readonly error?: ItemError
    readonly records?: readonly Uint8Array[]
    readonly aborted?: PartitionFetched['aborted']
  },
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
    ...(aborted !== undefined && { aborted }),
    records: records ?? [],
  }
}
