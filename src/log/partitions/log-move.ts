/**
 * Moves one log to another directory of this broker while it stays online (KIP-113). It copies the records to a future
 * log, catches up, and switches over while appends are briefly paused. After a crash at any step, recovery finds one
 * complete log (see `log/storage/log-directories.ts`).
 */
import { assert } from '../../base/assert.ts'
import { isCompacted } from '../../config/settings/topic-settings.ts'
import { planTruncation } from './core/fetch-check.ts'
import { StorageFault } from '../../ports/fault.ts'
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
  readonly throttle: (ms: number) => Promise<void>
  /** False once the move is cancelled or redirected. */
  readonly isActive: () => boolean
  /** Called after each pause of the partition. The log may be in the new directory then. */
  readonly onUnpaused: () => void
}

const readBytesMax = 1024 * 1024
/** Small enough to copy while producers wait. */
const switchOverBytesMax = 4 * readBytesMax

/** Moves the log. Returns false if the move was cancelled. After a `StorageFault`, a retry resumes the future log. */
export async function moveLog(move: LogMove): Promise<boolean> {
  const { hosted, to } = move
  if (hosted.log.directory() !== to && !(await copyAndSwitch(move))) return false
  // Otherwise the first up-to-date image applies the policy.
  if (hosted.hasUpToDateImage) await hosted.log.configure(hosted.policy())
  return true
}

async function copyAndSwitch(move: LogMove): Promise<boolean> {
  const { directories, hosted, to } = move
  if (!move.isActive()) return false
  const future = await directories.createFutureLog(hosted.log, to)
  for (;;) {
    if (!move.isActive()) return false
    await reconcile(hosted, future)
    if (!(await copyChunk(move, future)).isCaughtUp) continue
    const isDone = await hosted
      .whilePaused(async () => switchOver(move, future))
      .finally(move.onUnpaused)
    if (isDone === true) return true
  }
}

/**
 * Copies the remaining records and promotes the future log, while the partition is paused. Returns false if too much
 * remains.
 */
async function switchOver(move: LogMove, future: PartitionLog): Promise<boolean> {
  const { directories, hosted, to } = move
  const { log } = hosted
  await reconcile(hosted, future)
  for (let bytes = 0; future.endOffset() < log.endOffset();) {
    if (bytes > switchOverBytesMax || !move.isActive()) return false
    bytes += (await copyChunk({ ...move, bytesPerSecondMax: () => -1 }, future)).bytes
  }
  assert(
    future.endOffset() === log.endOffset(),
    'the future log and the current log end at different offsets',
  )
  const producers = log.producersSnapshot()
  if (producers !== undefined) future.saveProducers(producers)
  await directories.promoteFutureLog(log, to)
  return true
}

/**
 * Truncates or resets the future log until it is a prefix of the current log, which may have been truncated or had its
 * start offset advanced.
 */
async function reconcile(hosted: HostedPartition, future: PartitionLog): Promise<void> {
  const { log } = hosted
  const { directoryId } = future.directory()
  if (hosted.validFutureLogDirectory !== directoryId) {
    // Epochs do not reveal compaction: the future log may hold a value whose tombstone the current log has removed.
    const mayBeCompacted = isCompacted(hosted.config()) || log.supersededBy() > log.startOffset()
    if (mayBeCompacted && future.endOffset() > future.startOffset())
      await future.restartAt(log.startOffset())
    hosted.validFutureLogDirectory = directoryId
  }
  for (;;) {
    const last = future.epochs().lastEpoch()
    const common = last === undefined ? undefined : log.epochs().endOffsetFor(last, log.endOffset())
    const start = log.startOffset()
    if (future.startOffset() < start && start <= future.endOffset()) await future.startAt(start)
    const hasSameStart = future.startOffset() === start
    if (common === undefined || !hasSameStart) {
      if (!hasSameStart || future.endOffset() > future.startOffset()) await future.restartAt(start)
      return
    }
    if (common.epoch === last && future.endOffset() <= common.endOffset) return
    await future.truncateTo(planTruncation(future, common))
  }
}

/** Copies the next durable batches. */
async function copyChunk(
  { hosted, bytesPerSecondMax, throttle }: LogMove,
  future: PartitionLog,
): Promise<{ readonly bytes: number; readonly isCaughtUp: boolean }> {
  const { log } = hosted
  const rate = bytesPerSecondMax()
  const bytesMax = rate < 0 ? readBytesMax : Math.min(readBytesMax, rate)
  const [from, upTo] = [future.endOffset(), log.durableOffset()]
  const epochMax = log.lastEpoch()
  if (from >= upTo || epochMax === undefined) return { bytes: 0, isCaughtUp: true }
  // Verify in the read, because only corruption that a read detects is quarantined and then repaired.
  const { slices, bytes, nextOffset } = await log.read({
    from,
    upTo,
    bytesMax,
    verifiesBodies: true,
  })
  const startOffset = future.startOffset()
  const lastEpoch = future.lastEpoch()
  const planned = planFollowerAppends(slices, { startOffset, endOffset: from, epochMax, lastEpoch })
  if (!planned.ok) throw new StorageFault('corrupt', `a batch of ${hosted.key}: ${planned.message}`)
  if (planned.restartsAt !== undefined) await future.restartAt(planned.restartsAt)
  future.raiseSuperseded(log.supersededBy())
  await Promise.all(planned.runs.map(async (run) => future.appendFetched(run.bytes)))
  if (planned.restartsAt !== undefined) await future.startAt(startOffset)
  if (rate > 0) await throttle((bytes / rate) * 1000)
  return { bytes, isCaughtUp: nextOffset >= upTo }
}
