/**
 * Manages all log directories of one broker, like Kafka's `LogManager`. Each directory has a separate journal, segment
 * table and lock, and fails independently: if it cannot be opened or goes offline later, only its partitions are
 * affected. The controller decides which directory a replica belongs in, and this class locates the log.
 *
 * A move between directories (KIP-113) builds a future log with a higher copy number. Each step is durable before the
 * next one starts:
 *
 * 1. The future log is complete.
 * 2. The source log is marked `leaving`.
 * 3. The future log is marked `current`.
 * 4. The controller records the new directory.
 * 5. The source log is dropped.
 *
 * Opening the directories resolves an interrupted move from what it finds:
 *
 * - A `leaving` log and a `future` log: the promotion did not happen, so the source becomes `current` again.
 * - A `leaving` log and a `current` log with a higher number: the promotion happened. The source is not served, and is
 *   kept until `dropMoveSources`.
 * - Two `current` logs: the promotion happened, so the log with the lower number is dropped.
 * - Only a `leaving` log, while some directory is not open: the promotion may have happened. The log is not served, and
 *   a later open decides.
 * - Only a `leaving` log: it may have moved to a directory that has since been removed, so it is marked unclean.
 * - Two `current` logs, where the lower or an equal number has the newer records: the partition left this broker and
 *   returned while an unopened directory kept its earlier log. The log with the newer records wins and is marked
 *   unclean.
 *
 * Invariant: at most one log per partition is served.
 */
import { present } from '../../base/assert.ts'
import { type DirectoryId, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type DirectoryReport } from '../../protocol/core/api/register-broker.ts'
import { StorageFault } from '../../ports/fault.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type CreateLogOptions, type OpenDirectoryOptions } from './directory-options.ts'
import { tryUnlessHung, unlessHung } from '../../runtime/disk-hang.ts'
import { isTransient } from './directory/write-guard.ts'
import { LogDirectory } from './log-directory.ts'
import { logName } from './log/log-state.ts'
import { type OpenLog } from './log/open-log.ts'
import { sizeOnlyPolicy } from './log-policy.ts'
import { PartitionLog } from './partition-log.ts'

export interface OpenDirectoriesOptions extends Omit<
  OpenDirectoryOptions,
  'path' | 'stateChanged'
> {
  readonly paths: readonly string[]
}

/**
 * A directory that could not be opened. `offline` lasts until the node restarts. `full` lasts until disk space is
 * freed, see `awaitFreeSpace`.
 */
export interface UnopenedDirectory {
  readonly path: string
  readonly state: 'full' | 'offline'
  readonly fault: StorageFault
}

/** The destination of a move between directories that is in progress. */
export interface FutureLog {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly to: LogDirectory
  /** The copy number, see `LogRow.copy`. */
  readonly copy: number
}

/** These faults indicate a configuration error or a shortage rather than a failing disk, so the node does not start. */
const configurationFaults: ReadonlySet<StorageFault['code']> = new Set([
  'denied',
  'locked',
  'no-descriptors',
  'no-memory',
])

const spaceRetryMs = 1000
const spaceRetryMaxMs = 30_000

/**
 * Waits until one of the directories, all of whose disks were full, can be opened. That directory is closed again,
 * because the caller then reopens all of them. Returns false if `signal` aborts first, or if every directory fails for
 * another reason.
 */
export async function awaitFreeSpace(
  options: OpenDirectoriesOptions,
  signal: AbortSignal,
): Promise<boolean> {
  const { clock, files } = options.ports
  const remaining = new Set(options.paths)
  for (let pauseMs = spaceRetryMs; remaining.size > 0;) {
    await sleep(clock, pauseMs, signal)
    if (signal.aborted) return false
    for (const path of remaining) {
      // If `space` fails too, try to open the directory, which reports the cause.
      const { freeBytes } = await files.space(path).catch(() => ({ freeBytes: Infinity }))
      if (freeBytes <= options.settings.journalFirstBytes) continue
      const opened = await openOne({ ...options, path, stateChanged: new Notifier() })
      const fault = opened instanceof LogDirectory ? await opened.close() : opened.fault
      if (fault === undefined) return true
      if (isTransient(fault)) pauseMs = Math.min(pauseMs * 2, spaceRetryMaxMs)
      else remaining.delete(path)
    }
  }
  return false
}

export class LogDirectories {
  /** Notified after the state of any directory changes. */
  readonly stateChanged: Notifier
  readonly unopened: readonly UnopenedDirectory[]
  readonly #opened: readonly LogDirectory[]

  private constructor(
    opened: readonly LogDirectory[],
    unopened: readonly UnopenedDirectory[],
    stateChanged: Notifier,
  ) {
    this.#opened = opened
    this.unopened = unopened
    this.stateChanged = stateChanged
  }

  /**
   * Opens all directories. A failed, missing or unformatted directory is skipped as long as another one opens. If a
   * directory is locked or owned by another node, it is returned as the reason for the failure and nothing stays open.
   */
  static async open(options: OpenDirectoriesOptions): Promise<LogDirectories | UnopenedDirectory> {
    const { paths, ports } = options
    const stateChanged = new Notifier()
    const results = await Promise.all(
      paths.map(async (path) => openOne({ ...options, path, stateChanged })),
    )
    const opened = results.flatMap((one) => (one instanceof LogDirectory ? [one] : []))
    const unopened = results.flatMap((one) => (one instanceof LogDirectory ? [] : [one]))
    const fatal =
      unopened.find(({ fault }) => configurationFaults.has(fault.code)) ?? findDuplicateId(opened)
    const full = unopened.find(({ state }) => state === 'full')
    const failure = fatal ?? (opened.length === 0 ? (full ?? unopened[0]) : undefined)
    if (failure !== undefined) {
      for (const directory of opened) await directory.close()
      return failure
    }
    for (const { path, fault } of unopened)
      ports.telemetry.log('error', 'directory-not-opened', { path, cause: fault })
    await resolveMoves(opened, unopened.length === 0)
    return new LogDirectories(opened, unopened, stateChanged)
  }

  /** Returns the open directories, in the order of `log.dirs`. */
  all(): readonly LogDirectory[] {
    return this.#opened
  }

  withId(id: DirectoryId | undefined): LogDirectory | undefined {
    return this.#opened.find(({ directoryId }) => directoryId === id)
  }

  /** Returns the directories that have a log of the partition, whether or not it is served. */
  withCopyOf(id: Pick<PartitionLog, 'topicId' | 'partition'>): readonly LogDirectory[] {
    return this.#opened.filter((directory) => directory.copyOf(id) !== undefined)
  }

  /** Returns the IDs of the directories that went offline after they were opened. */
  offlineIds(): readonly DirectoryId[] {
    return this.#opened
      .filter((directory) => directory.state() === 'offline')
      .map(({ directoryId }) => directoryId)
  }

  /** Returns the IDs of the directories that accept no produced records for now. */
  unavailableIds(): readonly DirectoryId[] {
    return this.#opened
      .filter((directory) => directory.state() !== 'online' || directory.hang.isHung())
      .map(({ directoryId }) => directoryId)
  }

  /** Returns the paths of all directories, including unopened ones. */
  paths(): readonly string[] {
    return [...this.#opened, ...this.unopened].map(({ path }) => path)
  }

  /** Resolves once every failed directory has recorded the failure in its marker file, or that write has failed too. */
  async awaitFailureMarkers(): Promise<void> {
    await Promise.all(this.#opened.map(async (directory) => directory.awaitFailureMarker()))
  }

  /** True if no directory accepts writes until the process restarts. */
  areAllOffline(): boolean {
    return this.#opened.every((directory) => directory.state() === 'offline')
  }

  /** Returns the recovery report that each directory produced when it was opened. */
  reports(): readonly DirectoryReport[] {
    return this.#opened.map(({ report }) => report)
  }

  /** Returns all served logs, in no particular order. */
  logs(): readonly PartitionLog[] {
    return this.#opened.flatMap((directory) => directory.logs())
  }

  find(topicId: TopicId, partition: PartitionIndex): PartitionLog | undefined {
    const found = this.#opened.map((directory) => directory.find(topicId, partition))
    return found.find((log) => log !== undefined)
  }

  /**
   * Calls `LogDirectory.createLog` on `home`. An offline directory may still hold an earlier log of the partition, so
   * the new log gets a higher copy number and wins if the next start finds both.
   */
  async createLog(home: LogDirectory, options: CreateLogOptions): Promise<PartitionLog> {
    const copies = this.#opened.flatMap((directory) => directory.copyOf(options) ?? [])
    const copy = Math.max(-1, ...copies.map(({ state }) => state.row.copy)) + 1
    return home.createLog({ ...options, copy })
  }

  /**
   * Drops a log, if it exists. The drop is durable when this resolves, and the files are deleted later. An offline
   * directory stops serving the log but keeps its data until the next start.
   */
  async dropLog(topicId: TopicId, partition: PartitionIndex): Promise<void> {
    for (const directory of this.#opened)
      if (directory.state() === 'offline') directory.forgetLog({ topicId, partition })
      else await directory.dropLog(topicId, partition)
  }

  /** Returns the future logs of all moves in progress, whether this process created them or found them on disk. */
  futureLogs(): readonly FutureLog[] {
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

  /** Returns the logs whose move is complete but whose source still awaits `dropMoveSources`. */
  movedLogs(): readonly PartitionLog[] {
    return this.#opened
      .flatMap((directory) => directory.copies())
      .filter(({ state }) => state.row.role === 'leaving')
      .flatMap(({ state }) => this.find(state.topicId, state.partition) ?? [])
  }

  /** Creates the future log for `log` in directory `to`, or resumes the one that an earlier attempt left there. */
  async createFutureLog(log: PartitionLog, to: LogDirectory): Promise<PartitionLog> {
    const { topicId, partition } = log
    const { segmentBytes, copy } = this.#openLogOf(log).state.row
    const policy = sizeOnlyPolicy('ack', segmentBytes)
    const options = { topicId, partition, policy, role: 'future', copy: copy + 1 } as const
    return new PartitionLog(log, to, await to.createFutureLog(options))
  }

  /**
   * Makes the future log in `to` the current log. It must be complete and durable, and the caller must not append
   * meanwhile. If the promotion fails halfway, the source gets a copy number above that of the future log before
   * appends resume.
   */
  async promoteFutureLog(log: PartitionLog, to: LogDirectory): Promise<void> {
    const { topicId, partition } = log
    const from = present(this.withId(log.directory().directoryId), 'the directory of a log')
    const before = this.#openLogOf(log)
    const copy = present(to.futureLog(topicId, partition), 'the future log to promote')
    await from.setRole(before, 'leaving')
    try {
      await to.setRole(copy, 'current')
    } catch (cause) {
      // Look the log up again, because its directory may have been reopened meanwhile.
      await from.setRole(this.#openLogOf(log), 'current', copy.state.row.copy + 1)
      throw cause
    }
    to.adoptLog(log, copy)
    from.forgetLog(log)
  }

  /**
   * Drops the copies of a log in the directories that it moved out of. Call this only after the controller has recorded
   * the new directory. Until then, if the broker starts without the new directory, these copies are the only evidence
   * that the replica had records.
   */
  async dropMoveSources(log: PartitionLog): Promise<void> {
    const home = this.withId(log.directory().directoryId)
    const { copy = 0 } = home?.copyOf(log)?.state.row ?? {}
    for (const directory of this.#opened) await directory.dropCopy(log, copy - 1)
  }

  /**
   * Notifies every directory that the controller has recorded the unclean logs in `reports()`. A directory that does
   * not accept writes is notified as soon as it does again.
   */
  async acknowledgeReport(signal: AbortSignal): Promise<void> {
    const remaining = new Set(this.#opened)
    while (!signal.aborted) {
      for (const directory of remaining) {
        const isOffline = directory.state() === 'offline'
        const acknowledge = async (): Promise<void> =>
          unlessHung([directory], async () => directory.acknowledgeReport())
        if (isOffline || (await tryWrite(acknowledge))) remaining.delete(directory)
      }
      if (remaining.size === 0) return
      await this.stateChanged.wait({ signal })
    }
  }

  /** Calls `LogDirectory.removeStrays` on every writable directory. */
  async removeStrays(): Promise<number> {
    let count = 0
    for (const directory of this.#opened) {
      if (directory.state() === 'offline' || directory.state() === 'full') continue
      const removed = await tryUnlessHung([directory], async () => directory.removeStrays())
      if (typeof removed === 'number') count += removed
    }
    return count
  }

  /** Closes all directories. Idempotent. */
  async close(): Promise<void> {
    await Promise.all(this.#opened.map(async (directory) => directory.close()))
  }

  #openLogOf(log: PartitionLog): OpenLog {
    const home = this.withId(log.directory().directoryId)
    return present(home?.copyOf(log), 'a log in its directory')
  }
}

interface LocatedLog {
  readonly directory: LogDirectory
  readonly log: OpenLog
}

/**
 * Completes or rolls back every interrupted move, by the rules in the file header. A disk failure at this point must
 * not prevent the other directories from opening: the next start finds the unfinished move again.
 */
async function resolveMoves(opened: readonly LogDirectory[], areAllOpen: boolean): Promise<void> {
  const byName = new Map<string, LocatedLog[]>()
  for (const directory of opened)
    for (const log of directory.copies()) {
      const name = logName(log.state)
      byName.getOrInsert(name, []).push({ directory, log })
    }
  for (const copies of byName.values())
    if (copies.length > 1 || copies[0]?.log.state.row.role !== 'current')
      await resolveMove(copies, areAllOpen)
}

async function resolveMove(copies: readonly LocatedLog[], areAllOpen: boolean): Promise<void> {
  const served = copies.filter(({ log }) => log.state.row.role !== 'future').toSorted(byCopyNumber)
  const [first, ...others] = served
  if (first === undefined) return
  const rivals = others.filter((other) => isRival(other, first))
  const winner = [first, ...rivals].toSorted(byLastRecord)[0] ?? first
  const losers = served.filter((each) => each !== winner)
  const isMoveSource = ({ state: { row } }: OpenLog): boolean =>
    row.role === 'leaving' && row.copy < winner.log.state.row.copy
  for (const { directory, log } of losers)
    if (isMoveSource(log)) directory.skipLog(log.state)
    else directory.forgetLog(log.state)
  const { directory, log } = winner
  const isLeaving = log.state.row.role === 'leaving'
  const hasFutureLog = copies.length > served.length
  if (isLeaving && !hasFutureLog && !areAllOpen) {
    directory.skipLog(log.state)
    return
  }
  const isResolved = await tryWrite(async () => {
    if (rivals.length > 0) await directory.markUnclean(log, 'interval')
    else if (isLeaving && !hasFutureLog) await directory.markUnclean(log, 'corrupt')
    else if (isLeaving) await directory.setRole(log, 'current')
  })
  // Drop the losing logs last, because they are the evidence that the move still has to be resolved.
  if (!isResolved) return
  for (const { directory: other, log: loser } of losers)
    if (!isMoveSource(loser))
      await tryWrite(async () => other.dropLog(loser.state.topicId, loser.state.partition))
}

/** True if `other` may be newer than `first` even though its copy number is not higher. */
function isRival(other: LocatedLog, first: LocatedLog): boolean {
  const { row, end } = other.log.state
  if (row.role !== 'current' || end === 0) return false
  return row.copy === first.log.state.row.copy || byLastRecord(other, first) < 0
}

/** Sorts by descending copy number, then by the newest last record. */
function byCopyNumber(remaining: LocatedLog, right: LocatedLog): number {
  const difference = right.log.state.row.copy - remaining.log.state.row.copy
  return difference === 0 ? byLastRecord(remaining, right) : difference
}

/** Sorts the log with the newest last record first, comparing leader epoch and then end offset. */
function byLastRecord(
  { log: { state: remaining } }: LocatedLog,
  { log: { state: right } }: LocatedLog,
): number {
  const epochOf = ({ epochs }: typeof remaining): number => epochs.lastEpoch() ?? -1
  const difference = epochOf(right) - epochOf(remaining)
  return difference === 0 ? right.end - remaining.end : difference
}

/** Runs `write`, and returns false if it fails with a `StorageFault`. */
async function tryWrite(write: () => Promise<void>): Promise<boolean> {
  try {
    await write()
    return true
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    return false
  }
}

async function openOne(
  options: OpenDirectoriesOptions & { readonly path: string; readonly stateChanged: Notifier },
): Promise<LogDirectory | UnopenedDirectory> {
  try {
    return await LogDirectory.open(options)
  } catch (fault) {
    if (!(fault instanceof StorageFault)) throw fault
    const state = fault.code === 'no-space' ? 'full' : 'offline'
    return { path: options.path, state, fault }
  }
}

/**
 * Detects two directories with the same ID, which means that one was copied from the other. The directory assignment of
 * a partition would then be ambiguous.
 */
function findDuplicateId(opened: readonly LogDirectory[]): UnopenedDirectory | undefined {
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
