/**
 * Runs the log directory moves that were requested or were found unfinished at startup, like Kafka's
 * ReplicaAlterLogDirsManager. Moves run one at a time, are throttled, and are retried after a storage fault. One whose disk hangs
 * loses its turn. The source
 * log is deleted only after the controller has recorded the new directory.
 */
import { partitionKey, type DirectoryId } from '../../base/id.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { tryUnlessHung } from '../../runtime/disk-hang.ts'
import { type LogDirectories } from '../storage/log-directories.ts'
import { type PartitionId } from './core/fetch-session.ts'
import { type HostedPartition } from './hosted-partition.ts'
import { assert } from '../../base/assert.ts'
import { isCompacted } from '../../config/settings/topic-settings.ts'
import { planTruncation } from './core/fetch-check.ts'
import { type LogDirectory } from '../storage/log-directory.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { planFollowerAppends } from './follower-append.ts'

export interface LogMoveManagerDeps {
  readonly clock: Clock
  readonly telemetry: Telemetry
  readonly directories: LogDirectories
  readonly find: (id: PartitionId) => HostedPartition | undefined
  /** The copy rate limit. A negative value means unlimited. */
  readonly bytesPerSecondMax: () => number
  /**
   * Waits until the controller has the log's directory. Returns false if the replica is removed or `signal` aborts
   * first.
   */
  readonly awaitDirectoryAssignment: (
    hosted: HostedPartition,
    signal: AbortSignal,
  ) => Promise<boolean>
  /** Called after a partition was paused for a switch of directory, whether or not the switch happened. */
  readonly moved: (hosted: HostedPartition) => void
}

interface MoveTarget extends PartitionId {
  readonly to: DirectoryId
}

const retryMs = 1000

const readBytesMax = 1024 * 1024
/** Small enough to copy while producers wait. */
const switchOverBytesMax = 4 * readBytesMax

export class LogMoveManager {
  readonly #deps: LogMoveManagerDeps
  readonly #targets = new Map<string, MoveTarget>()
  readonly #changed = new Notifier()
  /** Partitions that have been hosted here. If one of them disappears, its move is cancelled. */
  readonly #seen = new Set<string>()
  /** Partitions whose move has started and not ended. There are several only if a disk hangs. */
  readonly #running = new Set<string>()

  constructor(deps: LogMoveManagerDeps) {
    this.#deps = deps
    for (const { to, ...id } of deps.directories.futureLogs())
      this.#targets.set(partitionKey(id), { ...id, to: to.directoryId })
  }

  /** Queues a move. Requesting the log's current directory cancels its move. */
  request(hosted: HostedPartition, to: DirectoryId): void {
    const isInTarget = hosted.log.directory().directoryId === to && !hosted.isPaused()
    if (this.#targets.get(hosted.key)?.to !== to) hosted.validFutureLogDirectory = undefined
    if (isInTarget) this.#targets.delete(hosted.key)
    else this.#targets.set(hosted.key, { topicId: hosted.topicId, partition: hosted.partition, to })
    this.#seen.add(hosted.key)
    this.#changed.notify()
  }

  isMoving(key: string): boolean {
    return this.#targets.has(key)
  }

  /**
   * Runs moves until `signal` aborts. Call it once the broker is serving, because old images add and remove replicas
   * that end up staying.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.#deps
    await this.#dropSourceLogs(signal)
    while (!signal.aborted) {
      let hasFailed = false
      for (const target of [...this.#targets.values()])
        if (!(await this.#tryUnlessHung(target, signal))) hasFailed = true
      await this.#dropCancelled()
      const retry = { signal, timeout: { clock, ms: retryMs } }
      if (this.#targets.size === 0 && this.#running.size === 0) await this.#changed.wait({ signal })
      else if (hasFailed || this.#targets.size === 0) await this.#changed.wait(retry)
    }
  }

  async #tryUnlessHung(target: MoveTarget, signal: AbortSignal): Promise<boolean> {
    const { directories } = this.#deps
    const key = partitionKey(target)
    if (this.#running.has(key)) return false
    const to = directories.all().filter(({ directoryId }) => directoryId === target.to)
    const isDone = await tryUnlessHung([...directories.withCopyOf(target), ...to], async () => {
      this.#running.add(key)
      return this.#tryOne(target, signal).finally(() => this.#running.delete(key))
    })
    return isDone === true
  }

  /** Returns false if the move must be retried later. */
  async #tryOne(target: MoveTarget, signal: AbortSignal): Promise<boolean> {
    const {
      clock,
      directories,
      telemetry,
      find,
      awaitDirectoryAssignment,
      moved,
      bytesPerSecondMax,
    } = this.#deps
    const [key, id] = [partitionKey(target), target.to]
    const hosted = find(target)
    const to = directories.withId(id)
    const hasFutureLog = (): boolean =>
      directories.futureLogs().some((copy) => partitionKey(copy) === key)
    if (hosted === undefined && (this.#seen.delete(key) || !hasFutureLog()))
      return this.#targets.delete(key)
    if (hosted === undefined || to === undefined) return false
    this.#seen.add(key)
    // Wait for the previous move to be recorded, because moving back would overwrite its source log.
    if (!(await awaitDirectoryAssignment(hosted, signal))) return true
    const isActive = (): boolean =>
      !signal.aborted && !hosted.isDropped() && this.#targets.get(key)?.to === id
    const fields = { topic: hosted.topicName, partition: hosted.partition, to: to.path }
    telemetry.log('info', 'log-move-started', fields)
    try {
      await hosted.compaction
      const isMoved = await moveLog({
        directories,
        hosted,
        to,
        isActive,
        bytesPerSecondMax,
        throttle: async (ms) => this.#changed.wait({ signal, timeout: { clock, ms } }),
        onUnpaused: () => {
          moved(hosted)
        },
      })
      if (!isMoved) return true
      // The move may have been redirected meanwhile.
      if (this.#targets.get(key)?.to === id) this.#targets.delete(key)
      telemetry.log('info', 'log-moved', fields)
      if (await awaitDirectoryAssignment(hosted, signal))
        await directories.dropMoveSources(hosted.log)
      return true
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      telemetry.log('warn', 'log-move-failed', { ...fields, cause })
      return false
    }
  }

  /**
   * Deletes the source logs of moves that the previous process completed. Those of unassigned partitions go with the
   * strays.
   */
  async #dropSourceLogs(signal: AbortSignal): Promise<void> {
    const { directories, telemetry, find, awaitDirectoryAssignment } = this.#deps
    for (const { topicId, partition } of directories.movedLogs()) {
      const hosted = find({ topicId, partition })
      if (hosted === undefined || !(await awaitDirectoryAssignment(hosted, signal))) continue
      const cause = await tryUnlessHung(directories.withCopyOf(hosted), async () =>
        directories.dropMoveSources(hosted.log),
      )
      if (cause !== undefined)
        telemetry.log('warn', 'log-not-dropped', { topicId, partition, cause })
    }
  }

  /** Deletes the future logs of cancelled moves. */
  async #dropCancelled(): Promise<void> {
    const { directories, telemetry } = this.#deps
    for (const { to, copy, ...id } of directories.futureLogs()) {
      if (this.#targets.get(partitionKey(id))?.to === to.directoryId) continue
      if (this.#running.has(partitionKey(id))) continue
      const cause = await tryUnlessHung([to], async () => to.dropCopy(id, copy))
      if (cause !== undefined) telemetry.log('warn', 'log-not-dropped', { ...id, cause })
    }
  }
}

interface LogMove {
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

/**
 * Moves one log to another directory of this broker while it stays online (KIP-113). It copies the records to a future
 * log, catches up, and switches over while appends are briefly paused. After a crash at any step, recovery finds one
 * complete log (see `log/storage/log-directories.ts`).
 *
 * Moves the log. Returns false if the move was cancelled. After a `StorageFault`, a retry resumes the future log.
 */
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
