/**
 * One log directory: all logs in it, their journal, their segment table. It is formatted once, opened
 * by one process at a time, and reopened by itself after its disk was full. What each crash and
 * fault must lead to is written down in `test/sim/storage-crash.test.ts`.
 */
import { assert } from '../../base/assert.ts'
import { directoryId, type DirectoryId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type ScrubProgress } from '../../core/api/log-directories.ts'
import { type DirectoryReport, type UncleanLog } from '../../core/api/register-broker.ts'
import { StorageFault } from '../ports/fault.ts'
import { type DirectoryLock, type FileStore } from '../ports/file-store.ts'
import { Bell } from '../runtime/bell.ts'
import { sleep } from '../runtime/sleep.ts'
import { Lifecycle } from '../runtime/lifecycle.ts'
import { CommitMark } from './directory/commit-mark.ts'
import { DirectorySpace, type DiskSpace } from './directory/directory-space.ts'
import { type DirectoryLife } from './directory/directory-life.ts'
import {
  type CreateLog,
  type FormatLogDirectory,
  type OpenLogDirectory,
} from './directory-options.ts'
import { nameOf } from './log/log-state.ts'
import { markerName, markFailed, writeMarker, type DirectoryMarker } from './directory/marker.ts'
import { type OpenLog } from './log/open-log.ts'
import { PartitionLog, type DirectoryState } from './partition-log.ts'
import { recover, type Recovered } from './recovery/recovery.ts'
import { type Losses } from './recovery/replay.ts'
import { type LogRole, type LogRow, type ScrubCursor, type UncleanReason } from './table/rows.ts'

const reopenPauseMs = 1000
/** How long reads wait for a directory that is being reopened. */
const readsWaitMaxMs = 15_000

export class LogDirectory {
  readonly directoryId: DirectoryId
  readonly path: string
  /** The recovery report, from when the directory was opened. */
  report: DirectoryReport
  /** Rings after each change of `state()`. */
  readonly stateChanged: Bell
  /** Resolves when reads may go on; absent unless the directory is being reopened. */
  reopening: Promise<void> | undefined
  readonly #options: OpenLogDirectory
  readonly #lock: DirectoryLock
  readonly #lifecycle: Lifecycle
  readonly #logs = new Map<string, PartitionLog>()
  #life: DirectoryLife
  readonly #marker: DirectoryMarker
  readonly #disk: DirectorySpace
  /** It was full, and could not be recovered when there was room again. */
  #isLost = false
  #strayFiles: readonly number[] = []
  #marking: Promise<void> | undefined
  #closing: Promise<StorageFault | undefined> | undefined

  private constructor(
    options: OpenLogDirectory,
    lock: DirectoryLock,
    disk: DirectorySpace,
    recovered: Recovered,
  ) {
    this.directoryId = recovered.marker.directoryId
    this.path = options.path
    this.stateChanged = disk.changed
    this.report = recovered.report
    this.#options = options
    this.#lock = lock
    this.#disk = disk
    this.#lifecycle = new Lifecycle(options.ports.telemetry)
    this.#life = recovered.life
    this.#marker = recovered.marker
    for (const log of recovered.life.all()) if (log.state.row.role !== 'future') this.#nameLog(log)
    this.#adopt(recovered)
    this.#lifecycle.spawn('watch-space', async (signal) => this.#disk.run(signal))
  }

  /** Makes an empty directory ready; refuses one that is formatted already or holds anything else. */
  static async format(options: FormatLogDirectory): Promise<DirectoryId> {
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

  /** Rejects unless `format` may make a directory of this path. */
  static async assertEmpty(files: FileStore, path: string): Promise<void> {
    if (!(await files.exists(path))) return
    const names = await files.list(path).catch((cause: unknown) => {
      const isFile = cause instanceof StorageFault && cause.code === 'not-found'
      throw isFile ? new StorageFault('denied', `${path} is a file, not a directory`) : cause
    })
    if (names.includes(markerName)) throw new StorageFault('exists', `${path} is already formatted`)
    // The root of every ext4 volume has this directory.
    const [foreign] = names.filter((name) => name !== 'lost+found')
    if (foreign === undefined) return
    const message = `${path} is not empty: it contains ${foreign}. Empty it or configure a subdirectory of it, then run: sluice format`
    throw new StorageFault('denied', message)
  }

  /** Recovers what is there; rejects with `StorageFault` and a sentence that names the directory. */
  static async open(options: OpenLogDirectory): Promise<LogDirectory> {
    const { files } = options.ports
    if (!(await files.exists(`${options.path}/${markerName}`)))
      throw new StorageFault('not-found', `${options.path} is not formatted`)
    const { ports, path, settings, stateChanged: changed = new Bell() } = options
    const disk = new DirectorySpace({ ...ports, path, settings, changed })
    await disk.makeRoomToOpen()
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

  /** Whether it can be written to. */
  state(): DirectoryState {
    const failure = this.#life.guard.failure()
    if (this.#isLost || failure?.code === 'poisoned') return 'offline'
    if (failure !== undefined) return 'full'
    const level = this.#disk.level()
    return level === 'roomy' ? 'online' : level
  }

  /** How far the scrubber is in its present pass; undefined while it never began, or is off. */
  scrubbed(): ScrubCursor | undefined {
    return this.#life.scrubbed()
  }

  /** The progress of the scrubber for operators, as a share of the extents that there are now. */
  scrubProgress(): ScrubProgress | undefined {
    const cursor = this.#life.scrubbed()
    if (cursor === undefined) return undefined
    const { extentCount, startedAtMs, damagedCount, lastEndedAtMs, lastDamagedCount } = cursor
    const states = this.copies().map(({ state }) => state)
    const allCount = states.reduce((sum, { table }) => sum + table.extentCount, 0)
    // Reads find damage, too, not only the scrubber.
    const knownCount = states.reduce((sum, { damaged }) => sum + damaged.length, 0)
    return {
      startedAtMs,
      damagedCount: Math.max(damagedCount, knownCount),
      lastDamagedCount,
      ...(lastEndedAtMs !== undefined && { lastEndedAtMs }),
      share: allCount === 0 ? 1 : Math.min(1, extentCount / allCount),
    }
  }

  /** All logs, in no particular order. */
  logs(): readonly PartitionLog[] {
    return [...this.#logs.values()]
  }

  /** The log of a partition. */
  find(topicId: TopicId, partition: PartitionIndex): PartitionLog | undefined {
    return this.#logs.get(nameOf({ topicId, partition }))
  }

  /** All logs in it, copies that are still arriving included. */
  copies(): readonly OpenLog[] {
    return this.#life.all()
  }

  /** The one of `copies` that is of this partition. */
  copyOf({ topicId, partition }: Pick<LogRow, 'topicId' | 'partition'>): OpenLog | undefined {
    return this.#life.find(topicId, partition)
  }

  /** Whether a partition has an old log here: one that is `leaving` and not served. It was handed over, or may have been. */
  hasLeft(what: Pick<LogRow, 'topicId' | 'partition'>): boolean {
    return this.copyOf(what)?.state.row.role === 'leaving' && !this.#logs.has(nameOf(what))
  }

  /** The copy of a log that is arriving here from another directory. */
  arriving(topicId: TopicId, partition: PartitionIndex): OpenLog | undefined {
    const found = this.#life.find(topicId, partition)
    return found?.state.row.role === 'future' ? found : undefined
  }

  /**
   * Makes the copy into which a log of another directory is to move. A sound copy from an earlier try goes on
   * under the new number; anything else that is left here of the log is dropped first.
   */
  async receive(
    what: CreateLog & { readonly role: 'future'; readonly copy: number },
  ): Promise<OpenLog> {
    const { topicId, partition, copy } = what
    const found = this.#life.find(topicId, partition)
    const row = found?.state.row
    if (found !== undefined && row?.role === 'future' && row.unclean === undefined) {
      if (row.copy !== copy) await this.setRole(found, 'future', copy)
      return found
    }
    assert(this.find(topicId, partition) === undefined, 'a copy of a log in its own directory')
    if (found !== undefined) await this.dropLog(topicId, partition)
    return this.#life.createLog(what)
  }

  /** Saves whether a log is `current`, `leaving` or `future`, and its copy number; durable when it resolves. */
  async setRole({ state }: OpenLog, role: LogRole, copy = state.row.copy): Promise<void> {
    await this.#life.table.change([state], { role, copy })
  }

  /** The copy is complete and becomes the log: `log`, the object that callers hold, works on it from now on. */
  adoptLog(log: PartitionLog, copy: OpenLog): void {
    this.#logs.set(nameOf(log), log)
    log.openIn(this, copy)
  }

  /** The log lives in another directory now; what is left of it here is dropped later. */
  forgetLog(log: Pick<PartitionLog, 'topicId' | 'partition'>): void {
    this.#logs.delete(nameOf(log))
  }

  /** As `forgetLog`, at the open. The log leaves the report, too: what is wrong with it says nothing about the one that took its place. */
  passOver(log: Pick<PartitionLog, 'topicId' | 'partition'>): void {
    this.forgetLog(log)
    const uncleanLogs = this.report.uncleanLogs.filter((each) => nameOf(each) !== nameOf(log))
    this.report = { ...this.report, uncleanLogs }
  }

  /** Makes a log unclean, since a newer one of its partition may be, or may have been, in another directory. */
  async distrust({ state }: OpenLog, reason: UncleanReason): Promise<void> {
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
    await this.#life.table.change([state], { role: 'current', unclean: reason })
  }

  /**
   * Makes a log; it is durable when this resolves. An existing log is returned, with the new policy but its
   * old flush mode.
   */
  async createLog(what: CreateLog): Promise<PartitionLog> {
    const { topicId, partition } = what
    let opened = await this.#life.createLog(what)
    // A copy that is not served: its log was dropped while it moved here.
    while (opened.state.row.role !== 'current' && this.find(topicId, partition) === undefined) {
      await this.#life.dropLog(topicId, partition)
      opened = await this.#life.createLog(what)
    }
    return this.#nameLog(opened)
  }

  /** Drops a log and all its bytes; durable when it resolves, the files follow. Absent is fine. */
  async dropLog(topicId: TopicId, partition: PartitionIndex): Promise<void> {
    await this.#life.dropLog(topicId, partition)
    this.#logs.delete(nameOf({ topicId, partition }))
  }

  /**
   * Drops a copy that is not served, if its number is at most `copyMax`: a log that was made here since the caller looked
   * has a greater one.
   */
  async dropCopy(what: Pick<LogRow, 'topicId' | 'partition'>, copyMax: number): Promise<void> {
    const { topicId, partition } = what
    const copy = this.#life.find(topicId, partition)?.state.row.copy ?? Infinity
    if (copy <= copyMax && this.find(topicId, partition) === undefined)
      await this.#life.dropLog(topicId, partition)
  }

  /** The controller knows of the unclean logs in `report`: the next open does not report them again. */
  async reportIsTaken(): Promise<void> {
    // A log that was passed over is not in the report, and a later open may serve it.
    await this.#life.clearUnclean((row) => !this.hasLeft(row))
  }

  /**
   * Removes the segment files that no row named when the directory was opened; resolves with their number.
   * Call it when the metadata is caught up and `file.delete.delay.ms` has passed: a missing row alone is no
   * reason to delete. When whole logs may be missing from the table, the files stay: they may be all there
   * is.
   */
  async removeStrays(): Promise<number> {
    if (this.report.mayMissLogs) return 0
    const strays = this.#strayFiles
    this.#strayFiles = []
    await this.#life.removal.remove(strays)
    return strays.length
  }

  /** Resolves once a failure of this directory is noted in its marker file, or the disk refused that, too. */
  async failureIsMarked(): Promise<void> {
    await this.#marking
  }

  /**
   * Settles all logs and marks the stop as clean; a second call does nothing. After a failed write nothing is
   * marked, but everything is closed all the same, and this resolves with that failure.
   */
  async close(): Promise<StorageFault | undefined> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<StorageFault | undefined> {
    await this.#lifecycle.close()
    await this.#finish(async () => this.#life.settleAll())
    await this.#life.close()
    const marker: DirectoryMarker = { ...this.#marker, state: { type: 'stopped' } }
    await this.#finish(async () =>
      writeMarker(this.#options.ports.files, this.#options.path, marker),
    )
    await this.#marking
    await this.#lock.release()
    return this.#life.guard.failure()
  }

  /** Runs one of the last writes, unless a write has failed before; a failure ends the life as any other does. */
  async #finish(write: () => Promise<void>): Promise<void> {
    try {
      await this.#life.guard.run(write)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
    }
  }

  #nameLog(opened: OpenLog): PartitionLog {
    const name = nameOf(opened.state)
    let log = this.#logs.get(name)
    if (log === undefined) {
      log = new PartitionLog(opened.state, this, opened)
      this.#logs.set(name, log)
    }
    return log
  }

  /**
   * Connects the `PartitionLog`s that callers hold with the logs of a new life. Other logs of the directory are not
   * served: copies, and logs that moved away and are not dropped yet.
   */
  #adopt({ life, strayFiles }: Recovered): void {
    this.#life = life
    this.#strayFiles = strayFiles
    for (const log of this.#logs.values()) {
      const opened = life.find(log.topicId, log.partition)
      if (opened !== undefined) log.openIn(this, opened)
    }
    life.guard.onFailure((failure) => {
      this.#onFailure(failure)
    })
  }

  #onFailure({ cause, code }: StorageFault): void {
    const { files, telemetry } = this.#options.ports
    const { path } = this.#options
    const willReopen = code === 'no-space'
    telemetry.log('error', 'directory-takes-no-writes', { path, cause, willReopen })
    if (willReopen) this.#lifecycle.spawn('reopen', async (signal) => this.#reopenWhenRoomy(signal))
    else {
      this.#marking = markFailed(files, path, this.#marker).catch((fault: unknown) => {
        telemetry.log('error', 'directory-failure-not-marked', { path, cause: fault })
      })
    }
    this.stateChanged.ring()
  }

  /**
   * After a full disk: closes everything and recovers it as soon as there is room, which removing the ballast
   * makes if nothing else does. From the first try on no file is open, so reads wait, up to `readsWaitMaxMs`.
   */
  async #reopenWhenRoomy(signal: AbortSignal): Promise<void> {
    const { clock } = this.#options.ports
    const over = new Bell()
    const losses: Losses = { logIds: new Set(), isTableHoled: false } // of all tries
    let mayTryAtOnce = await this.#disk.releaseBallast()
    for (let isOver = false; !isOver; mayTryAtOnce = false) {
      if (!mayTryAtOnce) await sleep(clock, reopenPauseMs, signal)
      if (signal.aborted) break
      if (!(await this.#disk.hasRoomToOpen())) continue
      this.reopening ??= over.wait({ timeout: { clock, ms: readsWaitMaxMs } })
      isOver = await this.#reopen(losses)
    }
    this.reopening = undefined
    over.ring()
  }

  async #reopen(losses: Losses): Promise<boolean> {
    const { telemetry } = this.#options.ports
    const { path } = this.#options
    try {
      await this.#life.close()
      const recovered = await recover(this.#options, this.#disk, losses)
      await this.#carryOver(recovered, losses)
      this.#adopt(recovered)
      telemetry.log('info', 'directory-reopened', { path })
      await this.#disk.look()
      this.stateChanged.ring()
      return true
    } catch (cause) {
      const isNoSpace = cause instanceof StorageFault && cause.code === 'no-space'
      telemetry.log('error', 'directory-not-reopened', { path, cause })
      if (isNoSpace) return false
      this.#isLost = true
      this.stateChanged.ring()
      return true
    }
  }

  /**
   * Runs the logs of a new life by the same policies as before. Refuses when one has lost records: the controller
   * hears of that only when the node starts, and would count on all of them until then. Repeats a change of role
   * and copy number that did not reach the disk when it failed, before anybody appends here: otherwise the copy in
   * another directory may have the greater number, and would win at the next start.
   */
  async #carryOver({ life }: Recovered, losses: Losses): Promise<void> {
    try {
      for (const log of this.#logs.values()) {
        const [before, now] = [this.#life, life].map((each) =>
          each.find(log.topicId, log.partition),
        )
        if (before === undefined) continue
        if (losses.isTableHoled || losses.logIds.has(before.state.logId)) {
          const next = 'restart the node to replicate them from the leader'
          throw new StorageFault('corrupt', `${nameOf(log)} has lost records: ${next}`)
        }
        if (now === undefined) continue
        const { row, policy } = before.state
        now.state.adopt(policy)
        const { role, copy } = row
        if (copy > now.state.row.copy) await life.table.change([now.state], { role, copy })
      }
      await this.#dropNeverMade(life)
    } catch (cause) {
      await life.close()
      throw cause
    }
  }

  /**
   * Drops the logs that nobody was given: the call that made them failed when the disk was full, although they reached
   * it. Their partition may have left this broker or this directory since, and then nobody would ever ask for them.
   */
  async #dropNeverMade(life: DirectoryLife): Promise<void> {
    for (const { state } of life.all()) {
      const { topicId, partition } = state
      const wasHere = this.#life.find(topicId, partition) !== undefined
      if (wasHere || this.#logs.has(nameOf(state)) || state.end > 0) continue
      await life.dropLog(topicId, partition)
    }
  }
}

/** Adds to the fault of an open what the operator can do, where a part of the directory is missing or damaged. */
export function withAdvice(path: string, cause: StorageFault): StorageFault {
  const { code } = cause
  if (code !== 'not-found' && code !== 'corrupt' && code !== 'io') return cause
  const [what, mend] =
    code === 'not-found'
      ? ['is formatted, but a file is missing', 'Restore it']
      : ['cannot be opened', 'Repair the disk or restore the file']
  const otherwise =
    'move the whole directory away and format a new one, which is refilled from the other replicas: sluice format --ignore-formatted'
  const message = `${path} ${what}: ${cause.message}. ${mend}, or ${otherwise}`
  return new StorageFault(code === 'io' ? 'io' : 'corrupt', message, { cause })
}
