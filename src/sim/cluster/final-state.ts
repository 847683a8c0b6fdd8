/**
 * Checks the end of a seed. P8: replicas are byte-identical below the high watermark, metadata logs included
 * (of compacted ones, only the newest record of each key, since each replica compacts by itself). It also
 * reads each partition once more from its leader's log, for the history. T5: a transaction has one marker in a
 * partition.
 */
import { concatBytes, textOf, utf8 } from '../../base/bytes.ts'
import { offset } from '../../base/id.ts'
import { type PartitionRegistration, type MetadataImage } from '../../core/metadata/image/image.ts'
import {
  baseOffset,
  batchBytes,
  batchHeaderBytes,
  compression,
  forEachBatch,
  isControl,
  nextOffset,
  producerEpoch,
  producerId,
} from '../../core/record/batch-header.ts'
import { RecordCursor } from '../../core/record/batch-reader.ts'
import { markerKind } from '../../core/record/transaction-marker.ts'
import { type PartitionLog } from '../../engine/storage/partition-log.ts'
import { type HistoryEvent, type SeenRecord, type Violation } from '../checker/history.ts'
import { type SimCluster } from '../sim-cluster.ts'
import { simCompressor } from '../sim-compressor.ts'
import { storedBatches } from '../tiered/stored-batches.ts'
import { type ClusterShape } from './cluster-shape.ts'
import { isDeletedKey, sentValueOf } from './keyed-values.ts'

const readBytesMax = 65_536
const plainBytesMax = 1_048_576

/** A partition of the workload and its committed state. */
export interface PlacedPartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly registration: PartitionRegistration
}

/** The records of a replica. */
interface Content {
  readonly host: string
  readonly bytes: Uint8Array
}

/** All partitions of an image. */
export function partitionsOf(image: MetadataImage | undefined): readonly PlacedPartition[] {
  return [...(image?.topics.values() ?? [])].flatMap((topic) =>
    topic.partitions.map((registration, partition) => ({
      topic: topic.name,
      topicId: topic.id,
      partition,
      registration,
    })),
  )
}

/** The cluster to check, and its partitions. */
export interface FinalPlace {
  readonly cluster: SimCluster
  readonly partitions: readonly PlacedPartition[]
  readonly compaction: ClusterShape['compaction']
}

/**
 * Names a replica that still has records which its leader has deleted, or whose directory is not the one in
 * the metadata; undefined when there is none.
 */
export function unsettledReplica(cluster: SimCluster, place: PlacedPartition): string | undefined {
  const name = `${place.topic}-${place.partition}`
  const { replicas, directories } = place.registration
  const logs = logsOf(cluster, place)
  const start = logs[0]?.log.startOffset() ?? 0
  for (const { id, host, log } of logs) {
    if (log.startOffset() < start)
      return `${name} starts at ${log.startOffset()} on ${host}, at ${start} on its leader`
    const { directoryId, path } = log.home()
    if (directories[replicas.findIndex((replica) => replica === id)] !== directoryId)
      return `${name} lives in ${path} on ${host}, which the metadata does not know`
  }
  return undefined
}

/** Compares all replicas and reads every partition once more. */
export async function checkFinalState(
  { cluster, partitions, compaction }: FinalPlace,
  observe: (event: HistoryEvent) => void,
): Promise<readonly Violation[]> {
  const violations: Violation[] = []
  for (const place of partitions) {
    const name = `${place.topic}-${place.partition}`
    const logs = logsOf(cluster, place)
    const upTo = Math.min(...logs.map(({ log }) => log.endOffset()))
    const start = logs[0]?.log.startOffset() ?? 0
    const contents: Content[] = []
    for (const { host, log } of logs) contents.push({ host, bytes: await contentOf(log, upTo) })
    // An earlier leader may have moved the start and told no other replica: then its log begins later.
    const common = Math.max(...logs.map(({ log }) => log.startOffset()))
    const shared = contents.map(({ host, bytes }) => ({ host, bytes: bytesFrom(bytes, common) }))
    const compared = compaction === undefined ? shared : await newestIn(contents, compaction)
    violations.push(...differences(name, compared))
    const leader = contents[0]
    if (leader === undefined) violations.push({ rule: 'P8', message: `${name} has no replica` })
    else {
      const whole = withStored(cluster, place, { start, bytes: leader.bytes })
      violations.push(...repeatedMarkers(name, whole.bytes))
      observe({
        type: 'final-read',
        partition: name,
        logStartOffset: whole.start,
        records: (await recordsIn(whole.bytes)).filter(({ offset }) => offset >= whole.start),
      })
    }
  }
  const voters = cluster.nodes.flatMap((node) => cluster.partsOf(node) ?? [])
  const upTo = Math.min(...voters.map(({ quorum }) => quorum.highWatermark()))
  const logs = cluster.nodes.flatMap((node) => {
    const log = cluster.partsOf(node)?.metadataLog
    return log === undefined ? [] : [{ host: node.host, log }]
  })
  const contents: Content[] = []
  for (const { host, log } of logs) contents.push({ host, bytes: await contentOf(log, upTo) })
  // Each node cuts its log where its own snapshots allow it, and may have done so while the others were read.
  const common = Math.max(...logs.map(({ log }) => log.startOffset()))
  const committed = contents.map(({ host, bytes }) => ({ host, bytes: bytesFrom(bytes, common) }))
  return [...violations, ...differences('the metadata log', committed)]
}

/** The batches of a leader's log, and before them those that an object store has; where both have one, the store's counts. */
function withStored(
  cluster: SimCluster,
  place: PlacedPartition,
  local: { readonly start: number; readonly bytes: Uint8Array },
): { readonly start: number; readonly bytes: Uint8Array } {
  const stored = storedBatches(cluster.objectStore, place)
  if (stored === undefined) return local
  const bytes = concatBytes([stored.bytes, bytesFrom(local.bytes, stored.end)])
  return { start: stored.start, bytes }
}

/** The replicas of a partition, its leader first. */
function logsOf(
  cluster: SimCluster,
  place: PlacedPartition,
): readonly { readonly id: number; readonly host: string; readonly log: PartitionLog }[] {
  const { leader, replicas } = place.registration
  const order = [...replicas].sort(
    (left, right) => Number(right === leader) - Number(left === leader),
  )
  return order.flatMap((id) => {
    const node = cluster.nodes.find(({ planned }) => planned.id === id)
    const parts = node && cluster.partsOf(node)
    if (node === undefined || parts === undefined) return []
    const hosted = [...parts.hosted()].find(
      ({ topicId, partition }) => topicId === place.topicId && partition === place.partition,
    )
    return hosted === undefined ? [] : [{ id, host: node.host, log: hosted.log }]
  })
}

/** The batches of a log from its start up to an offset. If the start moves meanwhile, some below the new one may be missing. */
export async function contentOf(
  log: PartitionLog,
  upTo: number,
  provesBodies = false,
): Promise<Uint8Array> {
  const slices: Uint8Array[] = []
  let from = log.startOffset()
  while (from < upTo) {
    try {
      const read = await log.read({
        from,
        upTo: offset(upTo),
        bytesMax: readBytesMax,
        provesBodies,
      })
      if (read.nextOffset <= from) break
      slices.push(...read.slices)
      from = read.nextOffset
    } catch (cause) {
      if (log.startOffset() <= from) throw cause
      from = log.startOffset()
    }
  }
  const bytes = new Uint8Array(slices.reduce((sum, slice) => sum + slice.length, 0))
  let at = 0
  for (const slice of slices) {
    bytes.set(slice, at)
    at += slice.length
  }
  return bytes
}

/** The batches with records at `start` or later. */
function bytesFrom(bytes: Uint8Array, start: number): Uint8Array {
  let from = 0
  forEachBatch(bytes, (at) => {
    if (nextOffset(bytes, at) <= start) from = at + batchBytes(bytes, at)
  })
  return bytes.subarray(from)
}

/**
 * The newest record of each key, as offset and value; where tombstones are removed, only for keys that are
 * never deleted.
 */
async function newestIn(
  contents: readonly Content[],
  { tombstonesStay }: NonNullable<ClusterShape['compaction']>,
): Promise<readonly Content[]> {
  return Promise.all(
    contents.map(async ({ host, bytes }) => {
      const newest = new Map<string, string>()
      for (const { key, offset, value } of await recordsIn(bytes))
        if (tombstonesStay || !isDeletedKey(key)) newest.set(key, `${key} @${offset} ${value}`)
      return { host, bytes: utf8([...newest.values()].sort().join('\n')) }
    }),
  )
}

function differences(name: string, contents: readonly Content[]): readonly Violation[] {
  const [first, ...others] = contents
  if (first === undefined) return []
  return others
    .filter(({ bytes }) => !isEqual(bytes, first.bytes))
    .map(({ host, bytes }) => ({
      rule: 'P8',
      message: `${name}: ${host} has ${bytes.length} bytes unlike the ${first.bytes.length} of ${first.host}`,
    }))
}

/** Each transaction ends in an epoch of its own. */
function repeatedMarkers(name: string, bytes: Uint8Array): readonly Violation[] {
  const found = new Map<string, string[]>()
  forEachBatch(bytes, (at) => {
    const kind = isControl(bytes, at) ? markerKind(bytes, at) : undefined
    if (kind === undefined) return
    const transaction = `producer ${producerId(bytes, at)} up to epoch ${producerEpoch(bytes, at)}`
    found.set(transaction, [...(found.get(transaction) ?? []), `${kind} @${baseOffset(bytes, at)}`])
  })
  return [...found]
    .filter(([, markers]) => markers.length > 1)
    .map(([transaction, markers]) => ({
      rule: 'T5',
      message: `${name}: the transaction of ${transaction} has ${markers.join(', ')}`,
    }))
}

function isEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, index) => byte === right[index])
}

interface KeyedRecord extends SeenRecord {
  /** Empty for a record without a key. */
  readonly key: string
}

async function recordsIn(bytes: Uint8Array): Promise<readonly KeyedRecord[]> {
  const records: KeyedRecord[] = []
  const starts: number[] = []
  forEachBatch(bytes, (at) => starts.push(at))
  for (const at of starts) {
    const cursor = await cursorAt(bytes, at)
    while (cursor.next()) {
      const view = cursor.view()
      const key = textOf(view.key() ?? new Uint8Array())
      const value = sentValueOf({ value: view.value(), headers: view.headers() })
      records.push({ offset: cursor.offset, key, value })
    }
  }
  return records
}

async function cursorAt(bytes: Uint8Array, at: number): Promise<RecordCursor> {
  const codec = compression(bytes, at)
  if (codec === 'none') return new RecordCursor().open(bytes, at)
  const packed = bytes.subarray(at + batchHeaderBytes, at + batchBytes(bytes, at))
  const plain = await simCompressor().decompress(codec, packed, plainBytesMax)
  return new RecordCursor().openInflated(bytes, at, plain)
}
