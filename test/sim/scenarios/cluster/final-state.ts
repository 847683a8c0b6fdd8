/**
 * Checks the logs at the end of a seed, and feeds a final read of each leader's log into the history.
 *
 * - P8: replicas, including those of the metadata log, are byte-identical below the high watermark. Replicas compact
 *   independently, so for compacted logs only the newest record of each key is compared.
 * - T5: a transaction has only one marker in each partition.
 */
import { concatBytes, textOf, utf8 } from '../../../../src/base/bytes.ts'
import { offset } from '../../../../src/base/id.ts'
import {
  type PartitionRegistration,
  type MetadataImage,
} from '../../../../src/cluster/metadata/core/image/image.ts'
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
} from '../../../../src/protocol/core/record/batch-header.ts'
import { RecordCursor } from '../../../../src/protocol/core/record/batch-reader.ts'
import { markerKind } from '../../../../src/protocol/core/record/transaction-marker.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import {
  type HistoryEvent,
  type SeenRecord,
  type Violation,
} from '../../../../src/testkit/sim/history.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { simCompressor } from '../../../../src/testkit/sim/runtime/sim-compressor.ts'
import { storedBatches } from '../tiered/stored-batches.ts'
import { type ClusterShape } from '../../../../src/testkit/sim/cluster-shape.ts'
import { isDeletedKey, sentValueOf } from './keyed-values.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

const readBytesMax = 65_536
const plainBytesMax = 1_048_576

/** A partition and its committed registration. */
export interface ImagePartition {
  readonly topic: string
  readonly topicId: string
  readonly partition: number
  readonly registration: PartitionRegistration
}

/** The batches of one replica. */
interface ReplicaContent {
  readonly host: string
  readonly bytes: Uint8Array
}

export function partitionsOf(image: MetadataImage | undefined): readonly ImagePartition[] {
  return [...(image?.topics.values() ?? [])].flatMap((topic) =>
    topic.partitions.map((registration, partition) => ({
      topic: topic.name,
      topicId: topic.id,
      partition,
      registration,
    })),
  )
}

/** The cluster to check, and the partitions to compare. */
export interface FinalStateInput {
  readonly cluster: SimCluster
  readonly partitions: readonly ImagePartition[]
  readonly compaction: ClusterShape['compaction']
}

/**
 * Describes a replica that has a corrupt range, still has records that its leader has deleted, or is in a different log
 * directory than the metadata says. Returns undefined if there is none.
 */
export function unconvergedReplica(
  cluster: SimCluster,
  target: ImagePartition,
): string | undefined {
  const name = `${target.topic}-${target.partition}`
  const { replicas, directories } = target.registration
  const logs = logsOf(cluster, target)
  const start = logs[0]?.log.startOffset() ?? 0
  for (const { id, host, log } of logs) {
    const corruptFrom = log.corruptFrom()
    if (corruptFrom !== undefined) return `${name} is corrupt from ${corruptFrom} on ${host}`
    if (log.startOffset() < start)
      return `${name} starts at ${log.startOffset()} on ${host}, at ${start} on its leader`
    const { directoryId, path } = log.directory()
    if (directories[replicas.findIndex((replica) => replica === id)] !== directoryId)
      return `${name} is in ${path} on ${host}, but the metadata names another directory`
  }
  return undefined
}

/** Compares all replicas, and passes a final read of every partition to `observe`. */
export async function checkFinalState(
  { cluster, partitions, compaction }: FinalStateInput,
  observe: (event: HistoryEvent) => void,
): Promise<readonly Violation[]> {
  const violations: Violation[] = []
  for (const target of partitions) {
    const name = `${target.topic}-${target.partition}`
    const logs = logsOf(cluster, target)
    const upTo = Math.min(...logs.map(({ log }) => log.endOffset()))
    const start = logs[0]?.log.startOffset() ?? 0
    const contents: ReplicaContent[] = []
    for (const { host, log } of logs) contents.push({ host, bytes: await readBatches(log, upTo) })
    // A former leader may have advanced its log start offset without any other replica learning of it.
    const common = Math.max(...logs.map(({ log }) => log.startOffset()))
    const shared = contents.map(({ host, bytes }) => ({ host, bytes: bytesFrom(bytes, common) }))
    const compared = compaction === undefined ? shared : await newestByKey(contents, compaction)
    violations.push(...differences(name, compared))
    const leader = contents[0]
    if (leader === undefined) violations.push({ rule: 'P8', message: `${name} has no replica` })
    else {
      const complete = withRemoteBatches(cluster, target, { start, bytes: leader.bytes })
      violations.push(...duplicateMarkers(name, complete.bytes))
      observe({
        type: 'final-read',
        partition: name,
        logStartOffset: complete.start,
        records: (await recordsIn(complete.bytes)).filter(({ offset }) => offset >= complete.start),
      })
    }
  }
  const voters = cluster.nodes.flatMap((node) => cluster.partsOf(node) ?? [])
  const upTo = Math.min(...voters.map(({ quorum }) => quorum.highWatermark()))
  const logs = cluster.nodes.flatMap((node) => {
    const log = cluster.partsOf(node)?.metadataLog
    return log === undefined ? [] : [{ host: node.host, log }]
  })
  const contents: ReplicaContent[] = []
  for (const { host, log } of logs) contents.push({ host, bytes: await readBatches(log, upTo) })
  // Each node deletes its log prefix according to its own snapshots, possibly while the other logs were being read.
  const common = Math.max(...logs.map(({ log }) => log.startOffset()))
  const committed = contents.map(({ host, bytes }) => ({ host, bytes: bytesFrom(bytes, common) }))
  return [...violations, ...differences('the metadata log', committed)]
}

/** Prepends the batches in tiered storage to those of the leader's log. Where they overlap, the remote batches win. */
function withRemoteBatches(
  cluster: SimCluster,
  target: ImagePartition,
  local: { readonly start: number; readonly bytes: Uint8Array },
): { readonly start: number; readonly bytes: Uint8Array } {
  const remote = storedBatches(cluster.find(SimObjectStore), target)
  if (remote === undefined) return local
  const bytes = concatBytes([remote.bytes, bytesFrom(local.bytes, remote.end)])
  return { start: remote.start, bytes }
}

/** Returns the replicas of a partition, leader first. */
function logsOf(
  cluster: SimCluster,
  target: ImagePartition,
): readonly { readonly id: number; readonly host: string; readonly log: PartitionLog }[] {
  const { leader, replicas } = target.registration
  const order = [...replicas].sort(
    (left, right) => Number(right === leader) - Number(left === leader),
  )
  return order.flatMap((id) => {
    const node = cluster.nodes.find(({ planned }) => planned.id === id)
    const deps = node && cluster.partsOf(node)
    if (node === undefined || deps === undefined) return []
    const hosted = [...deps.hosted()].find(
      ({ topicId, partition }) => topicId === target.topicId && partition === target.partition,
    )
    return hosted === undefined ? [] : [{ id, host: node.host, log: hosted.log }]
  })
}

/**
 * Reads a log from its start to `upTo`. If the log start offset advances meanwhile, batches below it may be missing.
 */
export async function readBatches(
  log: PartitionLog,
  upTo: number,
  verifiesBodies = false,
): Promise<Uint8Array> {
  const slices: Uint8Array[] = []
  let from = log.startOffset()
  while (from < upTo) {
    try {
      const read = await log.read({
        from,
        upTo: offset(upTo),
        bytesMax: readBytesMax,
        verifiesBodies,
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

/** Returns the batches that have records at or above `start`. */
function bytesFrom(bytes: Uint8Array, start: number): Uint8Array {
  let from = 0
  forEachBatch(bytes, (at) => {
    if (nextOffset(bytes, at) <= start) from = at + batchBytes(bytes, at)
  })
  return bytes.subarray(from)
}

/**
 * Reduces each replica to the offset and value of each key's newest record. If tombstones expire, keys that can be
 * deleted are left out.
 */
async function newestByKey(
  contents: readonly ReplicaContent[],
  { keepsTombstones }: NonNullable<ClusterShape['compaction']>,
): Promise<readonly ReplicaContent[]> {
  return Promise.all(
    contents.map(async ({ host, bytes }) => {
      const newest = new Map<string, string>()
      for (const { key, offset, value } of await recordsIn(bytes))
        if (keepsTombstones || !isDeletedKey(key)) newest.set(key, `${key} @${offset} ${value}`)
      return { host, bytes: utf8([...newest.values()].sort().join('\n')) }
    }),
  )
}

function differences(name: string, contents: readonly ReplicaContent[]): readonly Violation[] {
  const [first, ...others] = contents
  if (first === undefined) return []
  return others
    .filter(({ bytes }) => !isEqual(bytes, first.bytes))
    .map(({ host, bytes }) => ({
      rule: 'P8',
      message: `${name}: the ${bytes.length} bytes on ${host} differ from the ${first.bytes.length} on ${first.host}`,
    }))
}

/** Checks T5. Each transaction ends in its own producer epoch, so the epoch identifies the transaction. */
function duplicateMarkers(name: string, bytes: Uint8Array): readonly Violation[] {
  const found = new Map<string, string[]>()
  forEachBatch(bytes, (at) => {
    const kind = isControl(bytes, at) ? markerKind(bytes, at) : undefined
    if (kind === undefined) return
    const transaction = `producer ${producerId(bytes, at)} up to epoch ${producerEpoch(bytes, at)}`
    found.getOrInsert(transaction, []).push(`${kind} @${baseOffset(bytes, at)}`)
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

export async function recordsIn(bytes: Uint8Array): Promise<readonly KeyedRecord[]> {
  const records: KeyedRecord[] = []
  const starts: number[] = []
  forEachBatch(bytes, (at) => starts.push(at))
  for (const at of starts) {
    const cursor = await cursorAt(bytes, at)
    while (cursor.next()) {
      const view = cursor.view()
      const key = textOf(view.key() ?? new Uint8Array())
      // The value of a transaction marker is binary.
      const value = isControl(bytes, at)
        ? ''
        : sentValueOf({ value: view.value(), headers: view.headers() })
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
