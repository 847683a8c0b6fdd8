/**
 * Plans a consumer's fetch requests: which partitions to fetch from which broker, and which of them share a request.
 * Partitions that are behind ("hot") get dedicated requests, so that one full response does not delay the others.
 * Partitions that have caught up ("cold") share a long poll per broker. When too many long polls are pending on a
 * broker, they are cancelled and merged.
 *
 * No hot fetch is sent while a full response's worth of bytes is waiting for the application. A slow application gains
 * nothing from more buffered records, and long-lived buffers cause full garbage collections in V8.
 */
import { type NodeId } from '../../base/id.ts'
import { type PartitionReader } from './partition-reader.ts'

/** Limits of one consumer. */
export interface FetchLimits {
  /** Maximum size of one fetch response. */
  readonly fetchBytesMax: number
  /** Buffer size for records that are fetched but not yet delivered. */
  readonly bufferBytesMax: number
}

/** A request that is in flight. */
export interface FetchInFlight {
  readonly broker: NodeId
  readonly isHot: boolean
}

/** The partitions of one fetch request. */
export interface FetchGroup {
  readonly broker: NodeId
  /** True if the partitions are known to have data to fetch. */
  readonly isHot: boolean
  readonly readers: readonly PartitionReader[]
  /** Maximum size of the response. */
  readonly bytesMax: number
}

export interface FetchPlan {
  readonly groups: readonly FetchGroup[]
  /** Brokers whose pending long polls should be cancelled so that they can be merged. */
  readonly cancels: readonly NodeId[]
  /** Paused partitions whose buffered records are dropped to free memory for others. They are fetched again later. */
  readonly releases: readonly PartitionReader[]
  /** The earliest time at which a failed partition may be retried. */
  readonly wakeAtMs: number
}

/**
 * Number of full-size responses in flight: two from one broker, so that it is always preparing one, or smaller ones
 * from more brokers. Concurrent responses occupy memory until each has arrived completely.
 */
const hotCountMax = 2
/** The smallest request size, as a fraction of `fetchBytesMax`. */
const fractionMin = 1 / 8
/** Maximum number of pending long polls per broker. */
const coldCountMax = 4

/**
 * Plans the next fetches. `leaderOf` returns the broker that serves a partition: its leader, or the follower that the
 * leader named. It sets the reader's `retryAtMs` if there is none.
 */
export function planFetches(input: {
  readonly readers: Iterable<PartitionReader>
  readonly leaderOf: (reader: PartitionReader) => NodeId | undefined
  readonly inFlight: Iterable<FetchInFlight>
  readonly limits: FetchLimits
  readonly nowMs: number
}): FetchPlan {
  const { limits, nowMs } = input
  let bufferedBytes = 0
  let aheadBytes = 0
  let wakeAtMs = Infinity
  const paused: PartitionReader[] = []
  const fetchable = new Map<NodeId, { hot: PartitionReader[]; cold: PartitionReader[] }>()
  for (const reader of input.readers) {
    if (reader.isBlocked && reader.bufferedBytes > 0) continue
    bufferedBytes += reader.bufferedBytes
    if (!reader.isPaused) aheadBytes += reader.bufferedBytes
    else if (reader.bufferedBytes > 0) paused.push(reader)
    if (!isFetchable(reader, limits)) continue
    if (reader.retryAtMs > nowMs) {
      wakeAtMs = Math.min(wakeAtMs, reader.retryAtMs)
      continue
    }
    const leader = input.leaderOf(reader)
    if (leader === undefined) {
      if (reader.retryAtMs > nowMs) wakeAtMs = Math.min(wakeAtMs, reader.retryAtMs)
      continue
    }
    let lists = fetchable.get(leader)
    if (lists === undefined) fetchable.set(leader, (lists = { hot: [], cold: [] }))
    lists[reader.isBehind ? 'hot' : 'cold'].push(reader)
  }
  const counts = new Map<NodeId, { hot: number; cold: number }>()
  const hotBrokers = new Set<NodeId>()
  for (const { broker, isHot } of input.inFlight) {
    const count = counts.get(broker) ?? { hot: 0, cold: 0 }
    counts.set(broker, count)
    count[isHot ? 'hot' : 'cold'] += 1
    if (!isHot) continue
    hotBrokers.add(broker)
    bufferedBytes += limits.fetchBytesMax
  }
  for (const [broker, { hot }] of fetchable) if (hot.length > 0) hotBrokers.add(broker)
  const { fetchBytesMax } = limits
  const each = hotBudget(hotBrokers.size, fetchBytesMax)
  const isBufferFull = bufferedBytes + fetchBytesMax > limits.bufferBytesMax
  const releases = isBufferFull && fetchable.size > 0 ? paused : []
  for (const reader of releases) bufferedBytes -= reader.bufferedBytes
  const groups: FetchGroup[] = []
  const cancels: NodeId[] = []
  for (const [broker, { hot, cold }] of fetchable) {
    const count = counts.get(broker)
    hot.sort((left, right) => left.lastFetchedAtMs - right.lastFetchedAtMs)
    for (const readers of share(hot, each.count - (count?.hot ?? 0), each.bytesMax)) {
      if (aheadBytes >= fetchBytesMax) break
      if (bufferedBytes > 0 && bufferedBytes + fetchBytesMax > limits.bufferBytesMax) break
      bufferedBytes += fetchBytesMax
      groups.push({ broker, isHot: true, readers, bytesMax: each.bytesMax })
    }
    if (cold.length === 0) continue
    if ((count?.cold ?? 0) < coldCountMax)
      groups.push({ broker, isHot: false, readers: cold, bytesMax: fetchBytesMax })
    else cancels.push(broker)
  }
  return { groups, cancels, releases, wakeAtMs }
}

/** The number and size of concurrent hot fetches for each of `brokerCount` brokers. */
function hotBudget(
  brokerCount: number,
  fetchBytesMax: number,
): { readonly count: number; readonly bytesMax: number } {
  const share = hotCountMax / brokerCount
  const part = Math.max(fractionMin, Math.min(1, share))
  return { count: Math.max(1, Math.floor(share)), bytesMax: Math.ceil(part * fetchBytesMax) }
}

function isFetchable(reader: PartitionReader, limits: FetchLimits): boolean {
  return (
    !reader.isInFlight &&
    !reader.isPaused &&
    reader.fetchOffset !== undefined &&
    reader.bufferedBytes < limits.fetchBytesMax
  )
}

/**
 * Distributes readers, in order, over at most `count` requests. Once every request is expected to be half full, the
 * remaining readers wait for a later one, because two readers in one request each get only half as much data.
 */
function share(
  readers: readonly PartitionReader[],
  count: number,
  bytesMax: number,
): readonly (readonly PartitionReader[])[] {
  const requests = readers
    .slice(0, Math.max(0, count))
    .map((reader) => ({ readers: [reader], bytes: reader.lastFetchedBytes }))
  for (const reader of readers.slice(requests.length)) {
    const least = Math.min(...requests.map(({ bytes }) => bytes))
    const request = requests.find(({ bytes }) => bytes === least)
    if (request === undefined || least >= bytesMax / 2) break
    request.readers.push(reader)
    request.bytes += reader.lastFetchedBytes
  }
  return requests.map((request) => request.readers)
}
