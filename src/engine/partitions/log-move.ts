/**
 * Moves the log of one partition to another directory of this broker while it is served (KIP-113):
 * copies it, catches up, and hands over while nothing is appended for a moment. A process that ends
 * at any step finds one whole log when it starts again; the storage rules for that stand in
 * `engine/storage/log-directories.ts`.
 */
import { assert } from '../../base/assert.ts'
import { isCompacted } from '../../core/config/topic-settings.ts'
import { planTruncation } from '../../core/replica/fetch-check.ts'
import { StorageFault } from '../ports/fault.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type LogDirectory } from '../storage/log-directory.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { planFollowerAppends } from './follower-append.ts'
import { type HostedPartition } from './hosted-partition.ts'

export interface LogMove {
  readonly directories: LogDirectories
  readonly hosted: HostedPartition
  readonly to: LogDirectory
  /** Bytes a second to copy at most; below 0: no limit. */
  readonly bytesPerSecondMax: () => number
  /** Waits for that long, or until other moves are wanted. */
  readonly admit: (ms: number) => Promise<void>
  /** False once the move is not wanted any more. */
  readonly isWanted: () => boolean
  /** Called whenever the log was held for a moment, and may live elsewhere now. */
  readonly released: () => void
}

const readBytesMax = 1024 * 1024
/** Little enough to be copied while producers wait. */
const handOverBytesMax = 4 * readBytesMax

/** Moves the log; false when the move was given up. After a `StorageFault` the next try goes on with the copy. */
export async function moveLog(move: LogMove): Promise<boolean> {
  const { hosted, to } = move
  if (hosted.log.home() !== to && !(await bringOver(move))) return false
  // Otherwise the first present image does it.
  if (hosted.knowsPresent) await hosted.log.configure(hosted.policy())
  return true
}

async function bringOver(move: LogMove): Promise<boolean> {
  const { directories, hosted, to } = move
  if (!move.isWanted()) return false
  const copy = await directories.receive(hosted.log, to)
  for (;;) {
    if (!move.isWanted()) return false
    await align(hosted, copy)
    if (!(await copySome(move, copy)).isNear) continue
    const isDone = await hosted.hold(async () => handOver(move, copy)).finally(move.released)
    if (isDone === true) return true
  }
}

/**
 * While nothing is appended or cut: brings over the rest and lets the copy take the log's place; false when
 * it is too much.
 */
async function handOver(move: LogMove, copy: PartitionLog): Promise<boolean> {
  const { directories, hosted, to } = move
  const { log } = hosted
  await align(hosted, copy)
  for (let bytes = 0; copy.endOffset() < log.endOffset();) {
    if (bytes > handOverBytesMax || !move.isWanted()) return false
    bytes += (await copySome({ ...move, bytesPerSecondMax: () => -1 }, copy)).bytes
  }
  assert(copy.endOffset() === log.endOffset(), 'a copy that is not its log')
  const producers = log.producersSnapshot()
  if (producers !== undefined) copy.saveProducers(producers)
  await directories.handOver(log, to)
  return true
}

/**
 * Cuts the copy, or starts it anew, until all its records are the log's: since the copy was made, the log may
 * have been cut, or its start moved.
 */
async function align(hosted: HostedPartition, copy: PartitionLog): Promise<void> {
  const { log } = hosted
  const { directoryId } = copy.home()
  if (hosted.copyInStep !== directoryId) {
    // Epochs do not show what compaction has dropped: the copy may hold a value whose tombstone the log has no more.
    const isCleaned = isCompacted(hosted.config()) || log.supersededBy() > log.startOffset()
    if (isCleaned && copy.endOffset() > copy.startOffset()) await copy.restartAt(log.startOffset())
    hosted.copyInStep = directoryId
  }
  for (;;) {
    const last = copy.epochs().lastEpoch()
    const agreed = last === undefined ? undefined : log.epochs().endOffsetFor(last, log.endOffset())
    const start = log.startOffset()
    if (copy.startOffset() < start && start <= copy.endOffset()) await copy.startAt(start)
    const begins = copy.startOffset() === start
    if (agreed === undefined || !begins) {
      if (!begins || copy.endOffset() > copy.startOffset()) await copy.restartAt(start)
      return
    }
    if (agreed.epoch === last && copy.endOffset() <= agreed.endOffset) return
    await copy.truncateTo(planTruncation(copy, agreed))
  }
}

/** Copies the next durable batches. `isNear`: none are left. */
async function copySome(
  { hosted, bytesPerSecondMax, admit }: LogMove,
  copy: PartitionLog,
): Promise<{ readonly bytes: number; readonly isNear: boolean }> {
  const { log } = hosted
  const most = bytesPerSecondMax()
  const bytesMax = most < 0 ? readBytesMax : Math.min(readBytesMax, most)
  const [from, upTo] = [copy.endOffset(), log.durableOffset()]
  const epochMax = log.lastEpoch()
  if (from >= upTo || epochMax === undefined) return { bytes: 0, isNear: true }
  // Only damage that the read itself finds is quarantined, and then fetched again from the leader.
  const { slices, bytes, nextOffset } = await log.read({ from, upTo, bytesMax, provesBodies: true })
  const startOffset = copy.startOffset()
  const lastEpoch = copy.lastEpoch()
  const planned = planFollowerAppends(slices, { startOffset, endOffset: from, epochMax, lastEpoch })
  if (!planned.ok) throw new StorageFault('corrupt', `a batch of ${hosted.key}: ${planned.message}`)
  if (planned.restartsAt !== undefined) await copy.restartAt(planned.restartsAt)
  copy.noteSuperseded(log.supersededBy())
  await Promise.all(planned.runs.map(async (run) => copy.appendFetched(run)))
  if (planned.restartsAt !== undefined) await copy.startAt(startOffset)
  if (most > 0) await admit((bytes / most) * 1000)
  return { bytes, isNear: nextOffset >= upTo }
}
