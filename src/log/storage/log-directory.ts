/**
 * One log directory, with its logs, journal and segment table. A directory is formatted once, is open in one process at
 * a time, and reopens automatically after a transient fault. `test/sim/storage-crash.test.ts` specifies the required
 * outcome of each crash and fault.
 */
import { assert } from '../../base/assert.ts'
import { directoryId, type DirectoryId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type ScrubProgress } from '../../protocol/core/api/log-directories.ts'
import { type DirectoryReport, type UncleanLog } from '../../protocol/core/api/register-broker.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type DirectoryLock, type FileStore } from '../../ports/file-store.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { CommitMark } from './directory/commit-mark.ts'
import { DirectorySpace, type DiskSpace } from './directory/directory-space.ts'
import { DiskHang } from '../../runtime/disk-hang.ts'
import { type DirectoryIncarnation } from './directory/directory-incarnation.ts'
import {
  type CreateLogOptions,
  type FormatDirectoryOptions,
  type OpenDirectoryOptions,
} from './directory-options.ts'
import { logName } from './log/log-state.ts'
import { markerName, writeMarker, type DirectoryMarker } from './directory/marker.ts'
import { withAdvice } from './directory/open-advice.ts'
import { isTransient } from './directory/write-guard.ts'
import { type OpenLog } from './log/open-log.ts'
import { PartitionLog, type DirectoryState } from './partition-log.ts'
import { recover, type Recovered } from './recovery/recovery.ts'
import { type Losses } from './recovery/replay.ts'
import { type LogRole, type LogRow, type ScrubCursor, type UncleanReason } from './table/rows.ts'
import { type DirectoryEraser } from './erasure/directory-eraser.ts'

const reopenPauseMs = 1000
/** Maximum time that reads wait for a directory that is being reopened. */
const readsWaitMaxMs = 15_000

export class LogDirectory {
  readonly directoryId: DirectoryId
  readonly path: string
  /** The recovery report from when the directory was opened. */
  report: DirectoryReport
  readonly hang: DiskHang
  /** Notified after each change of `state()`, and when a hang begins or ends. */
  readonly stateChanged: Notifier
  /** Resolves when reads may resume. Undefined unless the directory is being reopened. */
  reopening: Promise<void> | undefined
  readonly #options: OpenDirectoryOptions
  readonly #lock: DirectoryLock
  readonly #lifecycle: Lifecycle
  readonly #logs = new Map<string, PartitionLog>()
  #incarnation: DirectoryIncarnation
  readonly #marker: DirectoryMarker
  readonly #disk: DirectorySpace
  /** True if the recovery after a transient fault has failed permanently. */
  #hasReopenFailed = false
  #strayFiles: readonly number[] = []
  #marking: Promise<void> | undefined
  #closing: Promise<StorageFault | undefined> | undefined

  private constructor(
    options: OpenDirectoryOptions,
    lock: DirectoryLock,
    disk: DirectorySpace,
    recovered: Recovered,
  ) {
    this.directoryId = recovered.marker.directoryId
    this.path = options.path
    this.hang = options.hangOf?.(options.path) ?? new DiskHang()
    this.stateChanged = disk.changed
    this.report = recovered.report
    this.#options = options
    this.#lock = lock
    this.#disk = disk
    this.#lifecycle = new Lifecycle(options.ports.telemetry)
    this.#incarnation = recovered.incarnation
    this.#marker = recovered.marker
    for (const log of recovered.incarnation.all())
      if (log.state.row.role !== 'future') this.#serveLog(log)
    this.#adopt(recovered)
    this.#lifecycle.spawn('watch-space', async (signal) => this.#disk.run(signal))
    this.#lifecycle.spawn('watch-hang', async (signal) => this.hang.relay(disk.changed, signal))
  }

  /** Initializes an empty directory. Fails if it is already formatted or contains other files. */
  static async format(options: FormatDirectoryOptions): Promise<DirectoryId> {
    const { files, stores, entropy, path } = options
    await LogDirectory.assertEmpty(files, path)
    const id = options.directoryId ?? directoryId(entropy.uuid())
    await files.makeDirectory(path)
    await files.makeDirectory(`${path}/journal`)
    await files.makeDirectory(`${path}/segments`)
    await CommitMark.create(files, path)
    const store = await stores.open(`${path}/table`, { create: true })
    await store.close()
    const { clusterId, nodeId } = options
    await writeMarker(files, path, {
      clusterId,
      nodeId,
      directoryId: id,
      state: { type: 'stopped' },
    })
    return id
  }

  /** Rejects unless `format` may be called on this path. */
  static async assertEmpty(files: FileStore, path: string): Promise<void> {
    if (!(await files.exists(path))) return
    const names = await files.list(path).catch((cause: unknown) => {
      const isFile = cause instanceof StorageFault && cause.code === 'not-found'
      throw isFile ? new StorageFault('denied', `${path} is a file, not a directory`) : cause
    })
    if (names.includes(markerName)) throw new StorageFault('exists', `${path} is already formatted`)
    // The root of every ext4 volume contains this directory.
    const [foreign] = names.filter((name) => name !== 'lost+found')
    if (foreign === undefined) return
    const message = `${path} is not empty: it contains ${foreign}. Empty it or configure a subdirectory of it, then run: sluice format`
    throw new StorageFault('denied', message)
  }

  /** Opens and recovers a directory. Rejects with a `StorageFault` whose message names the directory. */
  static async open(options: OpenDirectoryOptions): Promise<LogDirectory> {
    const { files } = options.ports
    if (!(await files.exists(`${options.path}/${markerName}`)))
      throw new StorageFault('not-found', `${options.path} is not formatted`)
    const { ports, path, settings, stateChanged: changed = new Notifier() } = options
    const disk = new DirectorySpace({ ...ports, path, settings, changed })
    await disk.freeSpaceToOpen()
    const lock = await files.lock(path)
    try {
      return new LogDirectory(options, lock, disk, await recover(options, disk))
    } catch (cause) {
      await lock.release()
      throw cause instanceof StorageFault ? withAdvice(options.path, cause) : cause
    }
  }

  async space(): Promise<DiskSpace> {
    return this.#disk.space()
  }

  /** Returns the state that determines which writes the directory accepts. */
  state(): DirectoryState {
    const failure = this.#incarnation.guard.failure()
    if (this.#hasReopenFailed || failure?.code === 'poisoned') return 'offline'
    if (failure !== undefined) return 'full'
    const level = this.#disk.level()
    return level === 'roomy' ? 'online' : level
  }

  /** Returns the scrubber's position in its current pass, or undefined if it is disabled or has not started. */
  scrubCursor(): ScrubCursor | undefined {
    return this.#incarnation.scrubber.cursor()
  }

  /** Returns the scrubber's progress for operators, as a fraction of the current number of extents. */
  scrubProgress(): ScrubProgress | undefined {
    return this.#incarnation.scrubber.progress()
  }

  eraser(): DirectoryEraser {
    return this.#incarnation.eraser
  }

  /** True if segment files without rows exist. See `removeStrays`. */
  hasStrays(): boolean {
    return this.#strayFiles.length > 0
  }

  /** Returns all served logs, in no particular order. */
  logs(): readonly PartitionLog[] {
    return [...this.#logs.values()]
  }

  find(topicId: TopicId, partition: PartitionIndex): PartitionLog | undefined {
    return this.#logs.get(logName({ topicId, partition }))
  }

  /** Returns all logs in the directory, including those that are not served, such as future logs. */
  copies(): readonly OpenLog[] {
    return this.#incarnation.all()
  }

  /** Returns the partition's log among `copies()`. */
  copyOf({ topicId, partition }: Pick<LogRow, 'topicId' | 'partition'>): OpenLog | undefined {
    return this.#incarnation.find(topicId, partition)
  }

  /**
   * True if the partition has a `leaving` log here that is not served, because its move completed or may have
   * completed.
   */
  hasUnservedSource(what: Pick<LogRow, 'topicId' | 'partition'>): boolean {
    return this.copyOf(what)?.state.row.role === 'leaving' && !this.#logs.has(logName(what))
  }

  /** Returns the partition's future log, if it is moving here from another directory. */
  futureLog(topicId: TopicId, partition: PartitionIndex): OpenLog | undefined {
    const found = this.#incarnation.find(topicId, partition)
    return found?.state.row.role === 'future' ? found : undefined
  }

  /**
   * Creates the future log for a move into this directory. An intact future log from an earlier attempt is resumed
   * under the new copy number. Any other leftover of the partition is dropped first.
   */
  async createFutureLog(
    what: CreateLogOptions & { readonly role: 'future'; readonly copy: number },
  ): Promise<OpenLog> {
    const { topicId, partition, copy } = what
    const found = this.#incarnation.find(topicId, partition)
    const row = found?.state.row
    if (found !== undefined && row?.role === 'future' && row.unclean === undefined) {
      if (row.copy !== copy) await this.setRole(found, 'future', copy)
      return found
    }
    assert(
      this.find(topicId, partition) === undefined,
      'a log cannot move to the directory that serves it',
    )
    if (found !== undefined) await this.dropLog(topicId, partition)
    return this.#incarnation.createLog(what)
  }

  /** Persists a log's role and copy number. The change is durable when this resolves. */
  async setRole({ state }: OpenLog, role: LogRole, copy = state.row.copy): Promise<void> {
    await this.#incarnation.table.updateLogRows([state], { role, copy })
  }

  /** Completes a move into this directory: `log`, the handle that callers hold, now operates on `copy`. */
  adoptLog(log: PartitionLog, copy: OpenLog): void {
    this.#logs.set(logName(log), log)
    log.attachTo(this, copy)
  }

  /** Stops serving a log that now lives in another directory. Its data here is dropped later. */
  forgetLog(log: Pick<PartitionLog, 'topicId' | 'partition'>): void {
    this.#logs.delete(logName(log))
  }

  /**
   * Like `forgetLog`, but during startup. It also removes the log from the recovery report, because its problems do not
   * apply to the log that replaced it.
   */
  skipLog(log: Pick<PartitionLog, 'topicId' | 'partition'>): void {
    this.forgetLog(log)
    const uncleanLogs = this.report.uncleanLogs.filter((each) => logName(each) !== logName(log))
    this.report = { ...this.report, uncleanLogs }
  }

  /** Marks a log unclean because another directory may hold, or may have held, a newer log of the partition. */
  async markUnclean({ state }: OpenLog, reason: UncleanReason): Promise<void> {
    const { topicId, partition, end, epochs } = state
    const lastEpoch = epochs.lastEpoch()
    const log: UncleanLog = {
      topicId,
      partition,
      reason,
      endOffset: end,
      ...(lastEpoch !== undefined && { lastEpoch }),
    }
    this.report = { ...this.report, uncleanLogs: [...this.report.uncleanLogs, log] }
    await this.#incarnation.table.updateLogRows([state], { role: 'current', unclean: reason })
  }

  /**
   * Creates a log, which is durable when this resolves. If the log exists, it is returned with the new policy but its
   * old flush mode.
   */
  async createLog(what: CreateLogOptions): Promise<PartitionLog> {
    const { topicId, partition } = what
    let opened = await this.#incarnation.createLog(what)
    // Replace an unserved copy, left behind when its log was dropped during a move into this directory.
    while (opened.state.row.role !== 'current' && this.find(topicId, partition) === undefined) {
      await this.#incarnation.dropLog(topicId, partition)
      opened = await this.#incarnation.createLog(what)
    }
    return this.#serveLog(opened)
  }

  /** Drops a log, if it exists. The drop is durable when this resolves, and the files are deleted later. */
  async dropLog(topicId: TopicId, partition: PartitionIndex): Promise<void> {
    await this.#incarnation.dropLog(topicId, partition)
    this.#logs.delete(logName({ topicId, partition }))
  }

  /**
   * Drops an unserved copy if its number is at most `copyMax`. A log that was created here after the caller's check has
   * a higher number and is kept.
   */
  async dropCopy(what: Pick<LogRow, 'topicId' | 'partition'>, copyMax: number): Promise<void> {
    const { topicId, partition } = what
    const copy = this.#incarnation.find(topicId, partition)?.state.row.copy ?? Infinity
    if (copy <= copyMax && this.find(topicId, partition) === undefined)
      await this.#incarnation.dropLog(topicId, partition)
  }

  /**
   * Records that the controller knows about the unclean logs in `report`, so the next open does not report them again.
   */
  async acknowledgeReport(): Promise<void> {
    // A skipped log stays unclean: it is not in the report, and a later open may serve it.
    await this.#incarnation.clearUnclean((row) => !this.hasUnservedSource(row))
  }

  /**
   * Removes the segment files that no row referenced when the directory was opened, and returns their count. A missing
   * row alone does not justify deletion, so call this only after the metadata has caught up and `file.delete.delay.ms`
   * has passed. If entire logs may be missing from the table, the files are kept, because they may be the only
   * remaining data.
   */
  async removeStrays(): Promise<number> {
    if (this.report.mayMissLogs) return 0
    const strays = this.#strayFiles
    this.#strayFiles = []
    await this.#incarnation.removal.remove(strays)
    return strays.length
  }

  /** Resolves once a failure of this directory is recorded in its marker file, or that write has failed too. */
  async awaitFailureMarker(): Promise<void> {
    await this.#marking
  }

  /**
   * Checkpoints all logs and records a clean shutdown. Idempotent. After a failed write it still closes everything, but
   * does not record a clean shutdown and resolves with that failure.
   */
  async close(): Promise<StorageFault | undefined> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<StorageFault | undefined> {
    await this.#lifecycle.close()
    await this.#shutdownWrite(async () => this.#incarnation.checkpointAll())
    await this.#incarnation.close()
    const marker: DirectoryMarker = { ...this.#marker, state: { type: 'stopped' } }
    await this.#shutdownWrite(async () =>
      writeMarker(this.#options.ports.files, this.#options.path, marker),
    )
    await this.#marking
    await this.#lock.release()
    return this.#incarnation.guard.failure()
  }

  /**
   * Runs one of the writes of a shutdown, unless an earlier write has failed. A failure ends the incarnation like any
   * other failed write.
   */
  async #shutdownWrite(write: () => Promise<void>): Promise<void> {
    try {
      await this.#incarnation.guard.run(write)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
    }
  }

  #serveLog(opened: OpenLog): PartitionLog {
    const name = logName(opened.state)
    return this.#logs.getOrInsertComputed(name, () => new PartitionLog(opened.state, this, opened))
  }

  /**
   * Attaches the `PartitionLog` handles that callers hold to the logs of a new incarnation. The directory's other logs
   * stay unserved: future logs, and sources of moves that are not dropped yet.
   */
  #adopt({ incarnation, strayFiles }: Recovered): void {
    this.#incarnation = incarnation
    this.#strayFiles = strayFiles
    for (const log of this.#logs.values()) {
      const opened = incarnation.find(log.topicId, log.partition)
      if (opened !== undefined) log.attachTo(this, opened)
    }
    incarnation.guard.onFailure((failure) => {
      this.#onFailure(failure)
    })
  }

  #onFailure({ cause, code }: StorageFault): void {
    const willReopen = code !== 'poisoned'
    const { ports, path } = this.#options
    ports.telemetry.log('error', 'log-directory-write-failed', { path, cause, willReopen })
    this.#marking = this.#markFailure(willReopen ? 'running' : 'failed').catch((fault: unknown) => {
      if (!willReopen)
        ports.telemetry.log('error', 'directory-failure-not-marked', { path, cause: fault })
    })
    if (willReopen)
      this.#lifecycle.spawn('reopen', async (signal) => this.#reopenWhenPossible(code, signal))
    this.stateChanged.notify()
  }

  /** Records what `flush=interval` has acknowledged, so that the next process can tell whether the failure lost any. */
  async #markFailure(type: 'running' | 'failed'): Promise<void> {
    const { state } = this.#marker
    const intervalGroup = this.#incarnation.intervalGroup()
    if (state.type === 'stopped' || (type === 'running' && intervalGroup === 0)) return
    const marker = { ...this.#marker, state: { ...state, type, intervalGroup } }
    await writeMarker(this.#options.ports.files, this.path, marker)
  }

  /**
   * Closes everything and recovers the directory as soon as the transient fault is over. On a full disk it releases the
   * ballast first. No file is open from the first attempt on, so reads wait for up to `readsWaitMaxMs`.
   */
  async #reopenWhenPossible(code: StorageFault['code'], signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.ports
    const reopenEnded = new Notifier()
    const losses: Losses = { logIds: new Set(), isTableHoled: false } // Accumulated over all attempts.
    await this.#marking
    let mayTryAtOnce = code === 'no-space' && (await this.#disk.releaseBallast())
    for (let isDone = false; !isDone; mayTryAtOnce = false) {
      if (!mayTryAtOnce) await sleep(clock, reopenPauseMs, signal)
      if (signal.aborted) break
      if (!(await this.#disk.hasSpaceToOpen())) continue
      this.reopening ??= reopenEnded.wait({ timeout: { clock, ms: readsWaitMaxMs } })
      isDone = await this.#reopen(losses)
    }
    this.reopening = undefined
    reopenEnded.notify()
  }

  async #reopen(losses: Losses): Promise<boolean> {
    const { telemetry } = this.#options.ports
    const { path } = this.#options
    try {
      await this.#incarnation.close()
      const intervalGroup = this.#incarnation.intervalGroup()
      const recovered = await recover(this.#options, this.#disk, losses, intervalGroup)
      await this.#carryOver(recovered, losses)
      this.#adopt(recovered)
      telemetry.log('info', 'directory-reopened', { path })
      await this.#disk.poll()
      this.stateChanged.notify()
      return true
    } catch (cause) {
      telemetry.log('error', 'directory-not-reopened', { path, cause })
      if (isTransient(cause)) return false
      this.#hasReopenFailed = true
      this.stateChanged.notify()
      return true
    }
  }

  /**
   * Applies the previous policies to the logs of a new incarnation.
   *
   * Fails if a log has lost records. The controller learns of a loss only when the node starts, and would rely on those
   * records until then.
   *
   * Also repeats any change of role and copy number that the failure kept from reaching the disk, before appends
   * resume. Otherwise the copy in another directory could have the higher number and win at the next start.
   */
  async #carryOver({ incarnation }: Recovered, losses: Losses): Promise<void> {
    try {
      for (const log of this.#logs.values()) {
        const [before, now] = [this.#incarnation, incarnation].map((each) =>
          each.find(log.topicId, log.partition),
        )
        if (before === undefined) continue
        if (losses.isTableHoled || losses.logIds.has(before.state.logId)) {
          const next = 'restart the node to replicate them from the leader'
          throw new StorageFault('corrupt', `${logName(log)} has lost records: ${next}`)
        }
        if (now === undefined) continue
        const { row, policy } = before.state
        now.state.applyPolicy(policy)
        const { role, copy } = row
        if (copy > now.state.row.copy)
          await incarnation.table.updateLogRows([now.state], { role, copy })
      }
      await this.#dropUnacknowledgedLogs(incarnation)
    } catch (cause) {
      await incarnation.close()
      throw cause
    }
  }

  /**
   * Drops logs that reached the disk although their `createLog` call failed on the full disk. No caller holds them, and
   * the partition may since have left this broker or directory, in which case nothing else would ever drop them.
   */
  async #dropUnacknowledgedLogs(incarnation: DirectoryIncarnation): Promise<void> {
    for (const { state } of incarnation.all()) {
      const { topicId, partition } = state
      const wasKnown = this.#incarnation.find(topicId, partition) !== undefined
      if (wasKnown || this.#logs.has(logName(state)) || state.end > 0) continue
      await incarnation.dropLog(topicId, partition)
    }
  }
}
