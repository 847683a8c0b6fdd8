/**
 * The log directories of one broker. Each has its own journal, table and lock, and fails on its own:
 * one that cannot be opened, or that goes offline later, takes its partitions with it and nothing
 * else. Which directory a replica lives in is the controller's decision; this set finds it again.
 *
 * A log moves to another directory as a copy with a greater number. Steps, each durable before the
 * next: the copy is whole; the log is `leaving`; the copy is `current`; the controller has the new
 * directory; the log is dropped. Found at an open:
 *
 *   leaving, copy still future     it was not handed over: the log is current again
 *   leaving, and a current copy with a greater number     it was: the log is not served, and stays until `dropLeft`
 *   current, and a current copy with a greater number     it was: the log is dropped
 *   leaving, no copy, and a directory is not open     it may have been: the log is not served, and a later open decides
 *   leaving, no copy     it may have been, into a directory that was taken out: nothing vouches for the log
 *   two current ones, and the lower number, or an equal one, has the newer records     the partition left this
 *     broker and came back, while a directory that was not open kept the log from before: the newer records count,
 *     and nothing vouches for them
 *
 * Invariant: a partition has at most one log here that is served.
 */
import { present } from '../../base/assert.ts'
import { type DirectoryId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type DirectoryReport } from '../../core/api/register-broker.ts'
import { StorageFault } from '../ports/fault.ts'
import { Bell } from '../runtime/bell.ts'
import { sleep } from '../runtime/sleep.ts'
import { type CreateLog, type OpenLogDirectory } from './directory-options.ts'
import { LogDirectory } from './log-directory.ts'
import { nameOf } from './log/log-state.ts'
import { type OpenLog } from './log/open-log.ts'
import { plainPolicy } from './log-policy.ts'
import { PartitionLog } from './partition-log.ts'

export interface OpenLogDirectories extends Omit<OpenLogDirectory, 'path' | 'stateChanged'> {
  readonly paths: readonly string[]
}

/**
 * A directory that could not be opened. `offline`: until the node starts again; `full`: until there is room,
 * see `awaitRoom`.
 */
export interface UnopenedDirectory {
  readonly path: string
  readonly state: 'full' | 'offline'
  readonly fault: StorageFault
}

/** A copy of a log under way into a directory. */
export interface ArrivingLog {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly to: LogDirectory
  /** Its number, see `LogRow.copy`. */
  readonly copy: number
}

/** These faults are mistakes of the operator, not failing disks: the node refuses to start. */
const mistakes: ReadonlySet<StorageFault['code']> = new Set(['not-found', 'denied', 'locked'])

const roomPauseMs = 1000
const roomPauseMaxMs = 30_000

/**
 * Waits until one of the directories, whose disks were all too full, can be opened; it is closed again, since
 * the caller then opens all of them anew. False when `signal` aborts first, or every directory fails for
 * another reason.
 */
export async function awaitRoom(
  options: OpenLogDirectories,
  signal: AbortSignal,
): Promise<boolean> {
  const { clock, files } = options.ports
  const left = new Set(options.paths)
  for (let pauseMs = roomPauseMs; left.size > 0;) {
    await sleep(clock, pauseMs, signal)
    if (signal.aborted) return false
    for (const path of left) {
      // `space` may fail, too; then opening the directory says why.
      const { freeBytes } = await files.space(path).catch(() => ({ freeBytes: Infinity }))
      if (freeBytes <= options.settings.journalFirstBytes) continue
      const opened = await openOne({ ...options, path, stateChanged: new Bell() })
      const fault = opened instanceof LogDirectory ? await opened.close() : opened.fault
      if (fault === undefined) return true
      if (fault.code === 'no-space') pauseMs = Math.min(pauseMs * 2, roomPauseMaxMs)
      else left.delete(path)
    }
  }
  return false
}

/** The open directories of a broker. */
export class LogDirectories {
  /** Rings after a change of any directory's state. */
  readonly stateChanged: Bell
  /** Directories that could not be opened. */
  readonly unopened: readonly UnopenedDirectory[]
  readonly #opened: readonly LogDirectory[]

  private constructor(
    opened: readonly LogDirectory[],
    unopened: readonly UnopenedDirectory[],
    stateChanged: Bell,
  ) {
    this.#opened = opened
    this.unopened = unopened
    this.stateChanged = stateChanged
  }

  /**
   * Opens all directories. A broken one is left out as long as another one opens. One that is missing,
   * unformatted, locked or belongs to another node is returned as the reason to refuse, and nothing stays
   * open.
   */
  static async open(options: OpenLogDirectories): Promise<LogDirectories | UnopenedDirectory> {
    const { paths, ports } = options
    const stateChanged = new Bell()
    const tries = await Promise.all(
      paths.map(async (path) => openOne({ ...options, path, stateChanged })),
    )
    const opened = tries.flatMap((one) => (one instanceof LogDirectory ? [one] : []))
    const unopened = tries.flatMap((one) => (one instanceof LogDirectory ? [] : [one]))
    const refusal = unopened.find(({ fault }) => mistakes.has(fault.code)) ?? copyAmong(opened)
    const full = unopened.find(({ state }) => state === 'full')
    const failure = refusal ?? (opened.length === 0 ? (full ?? unopened[0]) : undefined)
    if (failure !== undefined) {
      for (const directory of opened) await directory.close()
      return failure
    }
    for (const { path, fault } of unopened)
      ports.telemetry.log('error', 'directory-not-opened', { path, cause: fault })
    await settleMoves(opened, unopened.length === 0)
    return new LogDirectories(opened, unopened, stateChanged)
  }

  /** The open directories, in the order of `log.dirs`. */
  all(): readonly LogDirectory[] {
    return this.#opened
  }

  withId(id: DirectoryId | undefined): LogDirectory | undefined {
    return this.#opened.find(({ directoryId }) => directoryId === id)
  }

  /** Ids of the directories that went offline since they were opened. */
  offlineIds(): readonly DirectoryId[] {
    return this.#opened
      .filter((directory) => directory.state() === 'offline')
      .map(({ directoryId }) => directoryId)
  }

  /** Paths of all directories, unopened ones included. */
  paths(): readonly string[] {
    return [...this.#opened, ...this.unopened].map(({ path }) => path)
  }

  /** Resolves once every failed directory has noted that in its marker file, or its disk refused this write, too. */
  async failuresAreMarked(): Promise<void> {
    await Promise.all(this.#opened.map(async (directory) => directory.failureIsMarked()))
  }

  /** True when no directory takes writes until the process starts again. */
  areAllOffline(): boolean {
    return this.#opened.every((directory) => directory.state() === 'offline')
  }

  /** The recovery report of each directory, from when it was opened. */
  reports(): readonly DirectoryReport[] {
    return this.#opened.map(({ report }) => report)
  }

  /** All logs, in no particular order. */
  logs(): readonly PartitionLog[] {
    return this.#opened.flatMap((directory) => directory.logs())
  }

  /** The log of a partition. */
  find(topicId: TopicId, partition: PartitionIndex): PartitionLog | undefined {
    const found = this.#opened.map((directory) => directory.find(topicId, partition))
    return found.find((log) => log !== undefined)
  }

  /**
   * As `LogDirectory.createLog`, in directory `home`. A directory that went offline may keep a log that the partition had
   * here before: the new one gets a greater number, so that it counts when both are found by the next start.
   */
  async createLog(home: LogDirectory, what: CreateLog): Promise<PartitionLog> {
    const copies = this.#opened.flatMap((directory) => directory.copyOf(what) ?? [])
    const copy = Math.max(-1, ...copies.map(({ state }) => state.row.copy)) + 1
    return home.createLog({ ...what, copy })
  }

  /**
   * Drops a log and all its bytes; durable when it resolves, the files follow. Absent is fine. A directory that is
   * offline keeps the bytes until the next start, and serves them no more.
   */
  async dropLog(topicId: TopicId, partition: PartitionIndex): Promise<void> {
    for (const directory of this.#opened)
      if (directory.state() === 'offline') directory.forgetLog({ topicId, partition })
      else await directory.dropLog(topicId, partition)
  }

  /** The copies that are on their way from one directory to another, as this process found or made them. */
  arriving(): readonly ArrivingLog[] {
    return this.#opened.flatMap((to) =>
      to
        .copies()
        .filter(({ state }) => state.row.role === 'future')
        .map(({ state: { topicId, partition, row } }) => ({
          topicId,
          partition,
          to,
          copy: row.copy,
        })),
    )
  }

  /** The logs that were handed over, and for which `dropLeft` is still due. */
  handedOver(): readonly PartitionLog[] {
    return this.#opened
      .flatMap((directory) => directory.copies())
      .filter(({ state }) => state.row.role === 'leaving')
      .flatMap(({ state }) => this.find(state.topicId, state.partition) ?? [])
  }

  /** Creates the copy of `log` in directory `to`, or goes on with the copy that an earlier try left there. */
  async receive(log: PartitionLog, to: LogDirectory): Promise<PartitionLog> {
    const { topicId, partition } = log
    const { segmentBytes, copy } = this.#openedOf(log).state.row
    const policy = plainPolicy('ack', segmentBytes)
    const what = { topicId, partition, policy, role: 'future', copy: copy + 1 } as const
    return new PartitionLog(log, to, await to.receive(what))
  }

  /**
   * The copy in `to`, which is whole and durable, becomes the log; nothing may be appended meanwhile.
   * When that fails half-way, the log gets a number above the copy's before anybody appends again.
   */
  async handOver(log: PartitionLog, to: LogDirectory): Promise<void> {
    const { topicId, partition } = log
    const from = present(this.withId(log.home().directoryId), 'the directory of a log')
    const before = this.#openedOf(log)
    const copy = present(to.arriving(topicId, partition), 'a copy to hand over to')
    await from.setRole(before, 'leaving')
    try {
      await to.setRole(copy, 'current')
    } catch (cause) {
      // Its directory may have been opened again meanwhile.
      await from.setRole(this.#openedOf(log), 'current', copy.state.row.copy + 1)
      throw cause
    }
    to.adoptLog(log, copy)
    from.forgetLog(log)
  }

  /**
   * Drops what is left of a log in the directories that it moved out of. To be called when the controller has the new
   * directory: until then nothing else tells a start without that directory that the replica had records.
   */
  async dropLeft(log: PartitionLog): Promise<void> {
    const home = this.withId(log.home().directoryId)
    const { copy = 0 } = home?.copyOf(log)?.state.row ?? {}
    for (const directory of this.#opened) await directory.dropCopy(log, copy - 1)
  }

  /**
   * The controller has taken note of the unclean logs in `reports()`: tells every directory, one that takes
   * no writes as soon as it does again.
   */
  async reportIsTaken(signal: AbortSignal): Promise<void> {
    const left = new Set(this.#opened)
    while (!signal.aborted) {
      for (const directory of left) {
        const isOver = directory.state() === 'offline'
        if (isOver || (await isWritten(async () => directory.reportIsTaken())))
          left.delete(directory)
      }
      if (left.size === 0) return
      await this.stateChanged.wait({ signal })
    }
  }

  /** As `LogDirectory.removeStrays`, in every directory that can be written to. */
  async removeStrays(): Promise<number> {
    let count = 0
    for (const directory of this.#opened)
      if (directory.state() !== 'offline' && directory.state() !== 'full')
        count += await directory.removeStrays()
    return count
  }

  /** Closes all; a second call does nothing. */
  async close(): Promise<void> {
    await Promise.all(this.#opened.map(async (directory) => directory.close()))
  }

  #openedOf(log: PartitionLog): OpenLog {
    const home = this.withId(log.home().directoryId)
    return present(home?.copyOf(log), 'a log in its directory')
  }
}

interface CopyHere {
  readonly directory: LogDirectory
  readonly log: OpenLog
}

/**
 * Finishes or undoes every move between directories that a stop interrupted, by the rules above. A disk that fails
 * now must not keep the other directories from opening: the next start finds the unfinished move again.
 */
async function settleMoves(opened: readonly LogDirectory[], areAllOpen: boolean): Promise<void> {
  const byName = new Map<string, CopyHere[]>()
  for (const directory of opened)
    for (const log of directory.copies()) {
      const name = nameOf(log.state)
      byName.set(name, [...(byName.get(name) ?? []), { directory, log }])
    }
  for (const copies of byName.values()) await settleMove(copies, areAllOpen)
}

async function settleMove(copies: readonly CopyHere[], areAllOpen: boolean): Promise<void> {
  const served = copies.filter(({ log }) => log.state.row.role !== 'future').toSorted(byNumber)
  const [first, ...others] = served
  if (first === undefined) return
  const rivals = others.filter((other) => isRival(other, first))
  const winner = [first, ...rivals].toSorted(byRecords)[0] ?? first
  const losers = served.filter((each) => each !== winner)
  const isHandedOver = ({ state: { row } }: OpenLog): boolean =>
    row.role === 'leaving' && row.copy < winner.log.state.row.copy
  for (const { directory, log } of losers)
    if (isHandedOver(log)) directory.passOver(log.state)
    else directory.forgetLog(log.state)
  const { directory, log } = winner
  const isLeaving = log.state.row.role === 'leaving'
  const isHere = copies.length > served.length
  if (isLeaving && !isHere && !areAllOpen) {
    directory.passOver(log.state)
    return
  }
  const isSettled = await isWritten(async () => {
    if (rivals.length > 0) await directory.distrust(log, 'interval')
    else if (isLeaving && !isHere) await directory.distrust(log, 'corrupt')
    else if (isLeaving) await directory.setRole(log, 'current')
  })
  // The others prove that something is left to settle, so they go last.
  if (!isSettled) return
  for (const { directory: other, log: loser } of losers)
    if (!isHandedOver(loser))
      await isWritten(async () => other.dropLog(loser.state.topicId, loser.state.partition))
}

/** Whether a log may be a later one than `first`, although its number is not greater. */
function isRival(other: CopyHere, first: CopyHere): boolean {
  const { row, end } = other.log.state
  if (row.role !== 'current' || end === 0) return false
  return row.copy === first.log.state.row.copy || byRecords(other, first) < 0
}

/** The greatest number comes first, then the newest last record. */
function byNumber(left: CopyHere, right: CopyHere): number {
  const difference = right.log.state.row.copy - left.log.state.row.copy
  return difference === 0 ? byRecords(left, right) : difference
}

/** The newest last record comes first. */
function byRecords(
  { log: { state: left } }: CopyHere,
  { log: { state: right } }: CopyHere,
): number {
  const epochOf = ({ epochs }: typeof left): number => epochs.lastEpoch() ?? -1
  const difference = epochOf(right) - epochOf(left)
  return difference === 0 ? right.end - left.end : difference
}

/** False after a storage fault. */
async function isWritten(write: () => Promise<void>): Promise<boolean> {
  try {
    await write()
    return true
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return false
  }
}

async function openOne(
  options: OpenLogDirectories & { readonly path: string; readonly stateChanged: Bell },
): Promise<LogDirectory | UnopenedDirectory> {
  try {
    return await LogDirectory.open(options)
  } catch (fault) {
    if (!(fault instanceof StorageFault)) throw fault
    const state = fault.code === 'no-space' ? 'full' : 'offline'
    return { path: options.path, state, fault }
  }
}

/** Two directories with one id: somebody copied one, and no partition would know which is its own. */
function copyAmong(opened: readonly LogDirectory[]): UnopenedDirectory | undefined {
  const known = new Map<DirectoryId, LogDirectory>()
  for (const directory of opened) {
    const other = known.get(directory.directoryId)
    if (other !== undefined) {
      const { path } = directory
      const message = `${path} is a copy of ${other.path}: both have directory ID ${directory.directoryId}. Remove one of them from log.dirs`
      return { path, state: 'offline', fault: new StorageFault('denied', message) }
    }
    known.set(directory.directoryId, directory)
  }
  return undefined
}
