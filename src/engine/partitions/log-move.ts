/**
 * Moves one log to another directory of this broker while it stays online (KIP-113). It copies the records to a future
 * log, catches up, and switches over while appends are briefly paused. After a crash at any step, recovery finds one
 * complete log (see `engine/storage/log-directories.ts`).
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
  /** The copy rate limit. A negative value means unlimited. */
  readonly bytesPerSecondMax: () => number
  /** Waits for `ms`, or until the set of requested moves changes. */
  readonly admit: (ms: number) => Promise<void>
  /** False once the move is cancelled or redirected. */
  readonly isWanted: () => boolean
  /** Called after each pause of the partition. The log may be in the new directory then. */
  readonly released: () => void
}

const readBytesMax = 1024 * 1024
/** Small enough to copy while producers wait. */
const handOverBytesMax = 4 * readBytesMax

/** Moves the log. Returns false if the move was cancelled. After a `StorageFault`, a retry resumes the future log. */
export async function moveLog(move: LogMove): Promise<boolean> {
  const { hosted, to } = move
  if (hosted.log.home() !== to && !(await bringOver(move))) return false
  // Otherwise the first up-to-date image applies the policy.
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
 * Copies the remaining records and promotes the future log, while the partition is paused. Returns false if too much
 * remains.
 */
async function handOver(move: LogMove, copy: PartitionLog): Promise<boolean> {
  const { directories, hosted, to } = move
  const { log } = hosted
  await align(hosted, copy)
  for (let bytes = 0; copy.endOffset() < log.endOffset();) {
    if (bytes > handOverBytesMax || !move.isWanted()) return false
    bytes += (await copySome({ ...move, bytesPerSecondMax: () => -1 }, copy)).bytes
  }
  assert(
    copy.endOffset() === log.endOffset(),
    'the future log and the current log end at different offsets',
  )
  const producers = log.producersSnapshot()
  if (producers !== undefined) copy.saveProducers(producers)
  await directories.handOver(log, to)
  return true
}

/**
 * Truncates or resets the future log until it is a prefix of the current log, which may have been truncated or had its
 * start offset advanced.
 */
async function align(hosted: HostedPartition, copy: PartitionLog): Promise<void> {
  const { log } = hosted
  const { directoryId } = copy.home()
  if (hosted.copyInStep !== directoryId) {
    // Epochs do not reveal compaction: the future log may hold a value whose tombstone the current log has removed.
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

/** Copies the next durable batches. */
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
  // Verify in the read, because only corruption that a read detects is quarantined and then refetched from the leader.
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
