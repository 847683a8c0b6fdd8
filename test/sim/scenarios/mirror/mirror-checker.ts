/**
 * Checks the replicas of a mirror partition against the source's log.
 *
 * - M1: a replica holds a prefix of one of the source's histories, byte for byte except for the leader epoch. It lacks
 *   only what the source compacted or deleted. Unless mirroring of the partition has stopped, it holds all of the
 *   current history.
 * - M2: after a promotion, no replica has producer state or an open transaction from the source.
 */
import { equalBytes } from '../../../../src/base/bytes.ts'
import {
  baseOffset,
  forEachBatch,
  nextOffset,
  recordCount,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { readBatches } from '../cluster/final-state.ts'
import { type SimCluster } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type SourceBatch, type SourceLog } from './source-log.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'

/** A batch must match the source from this byte on. The earlier bytes are its offset, length and leader epoch. */
const comparedFromByte = 16

/** Returns the replicas of a partition on the running nodes. */
export function replicasOf(
  cluster: SimCluster,
  topic: string,
  partition: number,
): readonly HostedPartition[] {
  return cluster.nodes
    .flatMap((node) => [...(cluster.partsOf(node)?.hosted() ?? [])])
    .filter((hosted) => hosted.topicName === topic && hosted.partition === partition)
}

/**
 * Checks M1. `endOffset` is where the mirror partition ends. With `isComplete`, it must have all of the source's
 * records.
 */
export async function checkMirrorLog(
  { log, topicName, partition }: HostedPartition,
  source: SourceLog,
  { endOffset, isWhole: isComplete }: { readonly endOffset: number; readonly isWhole: boolean },
): Promise<readonly Violation[]> {
  const start = log.startOffset()
  const bytes = await readBatches(log, endOffset)
  const batches: Uint8Array[] = []
  forEachBatch(bytes, (at, length) => {
    const isKept = recordCount(bytes, at) > 0 && nextOffset(bytes, at) > start
    if (isKept) batches.push(bytes.subarray(at, at + length))
  })
  const from = Math.max(
    start,
    Math.min(source.startOffset, batches[0] ? baseOffset(batches[0], 0) : endOffset),
  )
  const histories = isComplete ? [source.history] : [source.history, ...source.lostHistories]
  const differences = histories.map((history) =>
    differenceOf(batches, history, { from, endOffset }),
  )
  const problems = [
    differences.includes(undefined) ? undefined : differences[0],
    start > source.startOffset
      ? `starts at ${start}, the source at ${source.startOffset}`
      : undefined,
    isComplete && endOffset !== source.endOffset
      ? `ends at ${endOffset}, the source at ${source.endOffset}`
      : undefined,
  ]
  return problems.flatMap((problem) =>
    problem === undefined ? [] : { rule: 'M1', message: `${topicName}-${partition} ${problem}` },
  )
}

/** Checks M2. Call it before any client writes to the promoted partition. */
export function checkProducerState({
  producers,
  topicName,
  partition,
}: HostedPartition): readonly Violation[] {
  const ids = [...(producers.describe() ?? []), ...producers.openTransactions()].map(
    ({ producerId }) => producerId,
  )
  return ids.length === 0
    ? []
    : [{ rule: 'M2', message: `${topicName}-${partition} has state for producers ${ids.join()}` }]
}

function differenceOf(
  batches: readonly Uint8Array[],
  history: readonly SourceBatch[],
  { from, endOffset }: { readonly from: number; readonly endOffset: number },
): string | undefined {
  let index = 0
  for (const { base, next, bytes, isCompacted } of history) {
    const copy = batches[index]
    const exists = copy !== undefined && baseOffset(copy, 0) === base
    if (exists && !isSame(copy, bytes)) return `has a different batch at ${base}`
    if (exists) index += 1
    else if (!isCompacted && next > from && base < endOffset) return `lacks the batch at ${base}`
  }
  const extra = batches[index]
  return extra && `has a batch at ${baseOffset(extra, 0)} that the source lacks`
}

function isSame(copy: Uint8Array, original: Uint8Array): boolean {
  return equalBytes(copy.subarray(comparedFromByte), original.subarray(comparedFromByte))
}

/**
 * Reads the replicas with full checksum verification, and returns true if one is corrupt. An ordinary read
 * verifies only batch headers, and leaves a flipped bit in a record for the consumer's checksum to find.
 */
export async function detectsCorruption(replicas: readonly HostedPartition[]): Promise<boolean> {
  try {
    for (const { log } of replicas) await readBatches(log, log.endOffset(), true)
    return false
  } catch (cause) {
    if (cause instanceof StorageFault && cause.code === 'corrupt') return true
    throw cause
  }
}
