/**
 * One incarnation of an open log directory, which lasts from recovery until close or the first failed write. It
 * constructs the directory's components in dependency order and owns its logs. After a failed write, appends in flight
 * are rejected with an unknown outcome, and reads stop at each log's durable offset.
 */
import { present } from '../../../base/assert.ts'
import { offset, type DirectoryId, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type StorageFault } from '../../../ports/fault.ts'
import { type KeyValueStore } from '../../../ports/key-value-store.ts'
import { type CreateLogOptions } from '../directory-options.ts'
import { SegmentRemoval } from '../files/segment-removal.ts'
import { SharedSpace } from '../files/shared-space.ts'
import { SharedWriters } from '../files/shared-writer.ts'
import { GroupCommit, type GroupCommitDeps } from '../journal/group-commit.ts'
import { IntervalFlush } from '../journal/interval-flush.ts'
import { JournalRing, type RecoveredRing } from '../journal/journal-ring.ts'
import { type FlushMode } from '../log-policy.ts'
import { LogReader } from '../log/log-reader.ts'
import { type LogState, createLogState, logName } from '../log/log-state.ts'
import { OpenLog, type OpenLogDeps } from '../log/open-log.ts'
import { ChunkPool, TailCache } from '../log/tail.ts'
import { type TableLog } from '../recovery/read-table.ts'
import { idKey } from '../table/keys.ts'
import { LogTable, put, remove } from '../table/log-table.ts'
import { logRow, newLogRow, type LogRow, type SharedUsage } from '../table/rows.ts'
import { SegmentTable, type RecoveredTable } from '../table/segment-table.ts'
import { Evacuation } from '../maintenance/evacuation.ts'
import { ExtentRewriter, ExtentMover } from '../maintenance/extent-rewriter.ts'
import { Scrubber } from '../maintenance/scrubber.ts'
import { Checkpointer } from '../maintenance/checkpointer.ts'
import { type WriteGuard } from './write-guard.ts'
import { type IncarnationDeps } from './incarnation-deps.ts'
import { DirectoryEraser } from '../erasure/directory-eraser.ts'
import { FileIndex } from '../files/file-index.ts'
import { Defragmenter } from '../maintenance/defragmenter.ts'

/** The result of recovery, from which an incarnation starts. */
export interface RecoveredDirectory extends IncarnationDeps, RecoveredTable {
  readonly directoryId: DirectoryId
  readonly store: KeyValueStore
  /** The live and written bytes of each shared file, by file ID. */
  readonly sharedFiles: ReadonlyMap<number, SharedUsage>
  /** True if the table records that entire logs may be missing. */
  readonly mayMissLogs: boolean
  /** See `TableImage.hasLostRows`. */
  readonly hasLostRows: boolean
}

export class DirectoryIncarnation {
  readonly guard: WriteGuard
  readonly table: SegmentTable
  readonly checkpointer: Checkpointer
  readonly shared: SharedSpace
  readonly removal: SegmentRemoval
  readonly eraser: DirectoryEraser
  readonly scrubber: Scrubber
  readonly #recovered: RecoveredDirectory
  readonly #logParts: OpenLogDeps
  readonly #commitParts: GroupCommitDeps
  readonly #states = new Set<LogState>()
  readonly #byName = new Map<string, OpenLog>()
  readonly #creating = new Map<string, Promise<OpenLog>>()
  readonly #commits = new Map<FlushMode, GroupCommit>()
  readonly #openingCommits = new Map<FlushMode, Promise<GroupCommit>>()
  readonly #interval: IntervalFlush
  readonly #writers: SharedWriters
  readonly #defragmenter: Defragmenter
  readonly #evacuation: Evacuation
  readonly #pool = new ChunkPool()
  #closing: Promise<void> | undefined

  constructor(recovered: RecoveredDirectory) {
    const { settings, sharedFiles } = recovered
    const logs = this.#states
    const cache = new TailCache(settings.tailCacheBytes)
    const shared = new SharedSpace(sharedFiles, settings.sharedFileBytes)
    const table = new SegmentTable({ ...recovered, shared })
    const interval = new IntervalFlush({ ...recovered, table })
    const writers = new SharedWriters({ ...recovered, table, shared })
    const output = writers.forCheckpoints
    const checkpointer = new Checkpointer({ ...recovered, logs, output, table, cache, interval })
    const reader = new LogReader({ ...recovered, table })
    const removal = new SegmentRemoval({ ...recovered, table })
    const rewriter = new ExtentRewriter({ ...recovered, table, writers })
    const index = new FileIndex({ ...recovered, table, shared })
    const mover = new ExtentMover({ ...recovered, table, reader, rewriter })
    const maintenance = { ...recovered, logs, shared, table, writers, index, mover, rewriter }
    this.#evacuation = new Evacuation(maintenance)
    this.#defragmenter = new Defragmenter(maintenance)
    this.scrubber = new Scrubber({ ...recovered, logs, table, reader })
    const groupCommitFor = async (mode: FlushMode): Promise<GroupCommit> =>
      this.groupCommitFor(mode)
    this.#logParts = { ...recovered, groupCommitFor, table, checkpointer, reader, rewriter }
    this.#commitParts = { ...recovered, table, checkpointer, cache, interval }
    this.eraser = new DirectoryEraser({
      ...this.#logParts,
      ...maintenance,
      interval,
      removal,
      openLogs: () => this.all(),
      commits: () => [...this.#commits.values()],
    })
    this.#recovered = recovered
    this.guard = recovered.guard
    this.#interval = interval
    this.#writers = writers
    this.table = table
    this.checkpointer = checkpointer
    this.shared = shared
    this.removal = removal
    recovered.guard.onFailure((failure) => {
      this.#fail(failure)
    })
  }

  /** Opens the journal ring of a flush mode from its recovered state. */
  async openRing(mode: FlushMode, recovered: RecoveredRing): Promise<JournalRing> {
    const { directoryId } = this.#recovered
    const ring = await JournalRing.open(this.#recovered, { mode, directoryId, recovered })
    this.#commits.set(mode, new GroupCommit(ring, this.#commitParts))
    return ring
  }

  /** Registers a log that exists in the table. */
  addLog(log: Omit<TableLog, 'isDamaged'>): OpenLog {
    const commit = present(this.#commits.get(log.row.flush), 'a journal for a log')
    const sharedAllocator = this.#writers.forTopic(log.row.topicId)
    const state = createLogState({
      ...log,
      pool: this.#pool,
      sharedAllocator,
      incarnation: this.#recovered,
    })
    for (const range of log.lostRanges ?? []) state.addCorruptRange(range)
    const open = new OpenLog(state, commit, this.#logParts)
    this.#states.add(state)
    this.#byName.set(logName(state), open)
    return open
  }

  /**
   * Ends recovery: forgets the logs that the journal recorded as dropped, opens the others, and starts the background
   * tasks.
   */
  start(): void {
    for (const state of [...this.#states])
      if (state.phase === 'dropped') this.#forget(state)
      else state.open()
    this.shared.endReplay()
    const { lifecycle, mark } = this.#recovered
    const { table, checkpointer, removal } = this
    const [interval, evacuation, scrubber] = [this.#interval, this.#evacuation, this.scrubber]
    const running = { mark, table, interval, settler: checkpointer, removal, evacuation, scrubber }
    for (const [name, part] of Object.entries({ ...running, defragmenter: this.#defragmenter }))
      lifecycle.spawn(name, async (signal) => part.run(signal))
  }

  /** Returns the group commit of a flush mode, creating its journal on first use. */
  async groupCommitFor(mode: FlushMode): Promise<GroupCommit> {
    const open = this.#commits.get(mode)
    if (open !== undefined) return open
    let opening = this.#openingCommits.get(mode)
    if (opening === undefined) {
      opening = this.#openCommit(mode)
      this.#openingCommits.set(mode, opening)
    }
    return opening
  }

  /** Returns all logs that are not dropped. */
  all(): readonly OpenLog[] {
    return [...this.#byName.values()]
  }

  find(topicId: TopicId, partition: PartitionIndex): OpenLog | undefined {
    return this.#byName.get(logName({ topicId, partition }))
  }

  /** Creates a log, or returns the existing one. Its row is durable when this resolves. */
  async createLog(options: CreateLogOptions): Promise<OpenLog> {
    const { guard } = this.#recovered
    guard.assertWritable()
    const name = logName(options)
    const existing = this.#byName.get(name)
    if (existing !== undefined) {
      existing.state.applyPolicy(options.policy)
      return existing
    }
    let creating = this.#creating.get(name)
    if (creating === undefined) {
      creating = guard
        .run(async () => this.#create(options))
        .finally(() => this.#creating.delete(name))
      this.#creating.set(name, creating)
    }
    return creating
  }

  /** Drops a log. The drop is durable when this resolves, and the files are deleted in the background. */
  async dropLog(topicId: TopicId, partition: PartitionIndex): Promise<void> {
    const name = logName({ topicId, partition })
    await this.#creating.get(name)
    const log = this.#byName.get(name)
    if (log === undefined) return
    await log.drop()
    this.#forget(log.state)
  }

  /** Clears the `unclean` flag of the reported logs, once the controller has recorded them. */
  async clearUnclean(isReported: (row: LogRow) => boolean): Promise<void> {
    const unclean = [...this.#states].filter(
      ({ row }) => row.unclean !== undefined && isReported(row),
    )
    const { mayMissLogs, guard } = this.#recovered
    if (unclean.length === 0 && !mayMissLogs) return
    guard.assertWritable()
    if (mayMissLogs) this.table.enqueue({ rows: [remove({ key: idKey('missing', 0) })] })
    await this.table.updateLogRows(unclean, { unclean: undefined })
  }

  /** Returns the last acknowledged group of `flush=interval`, or 0. */
  intervalGroup(): number {
    return this.#interval.lastGroup()
  }

  /** Checkpoints all logs, so that the next open has nothing to replay. */
  async checkpointAll(): Promise<void> {
    const { guard, mark } = this.#recovered
    guard.close()
    for (const log of this.#states)
      while (log.inFlightCount > 0) {
        await log.changed.wait()
        guard.assertNotFailed() // After a failure the count may never reach zero.
      }
    await this.checkpointer.checkpoint([...this.#states])
    await this.#interval.flush()
    this.scrubber.save()
    await this.table.flush()
    for (const { ring } of this.#commits.values()) await ring.retireAll()
    await mark.writeBoth()
  }

  /** Closes all files. Idempotent. */
  async close(): Promise<void> {
    this.#closing ??= this.#close()
    await this.#closing
  }

  async #close(): Promise<void> {
    const { guard, lifecycle, files, mark, store } = this.#recovered
    guard.close()
    await lifecycle.close()
    await Promise.allSettled(this.#openingCommits.values())
    for (const { ring } of this.#commits.values()) await ring.close()
    await files.close()
    await store.close()
    await mark.close()
  }

  #fail(failure: StorageFault): void {
    for (const commit of this.#commits.values()) commit.fail(failure)
    for (const state of this.#states) {
      if (state.durable < state.end) state.truncateTo(state.durable)
      state.changed.notify()
    }
  }

  #forget(state: LogState): void {
    this.#states.delete(state)
    const name = logName(state)
    if (this.#byName.get(name)?.state === state) this.#byName.delete(name)
  }

  async #openCommit(mode: FlushMode): Promise<GroupCommit> {
    const { guard, mark } = this.#recovered
    const { acknowledged, floor } = mark.state().rings[mode]
    const lastGroup = Math.max(acknowledged, floor - 1)
    const unused = { generations: [], freeFiles: [], lastGeneration: 0, lastCrc: 0, fileCount: 0 }
    const recovered = { ...unused, lastGroup, nextGroup: lastGroup + 1 }
    await guard.run(async () => (await this.openRing(mode, recovered)).beginRetiring())
    return present(this.#commits.get(mode), 'the group commit of a ring')
  }

  async #create(options: CreateLogOptions): Promise<OpenLog> {
    const { policy } = options
    const { guard, mark } = this.#recovered
    await this.groupCommitFor(policy.flush)
    const logId = await mark.allocateId('log')
    const row = newLogRow(logId, { ...options, ...policy })
    this.table.enqueue({ rows: [put(logRow(row))] })
    await this.table.flushMarked()
    guard.assertWritable()
    const table = new LogTable(logId, offset(0))
    const log = this.addLog({ row, table, producers: [], quarantined: [] })
    log.state.open()
    log.state.applyPolicy(policy)
    return log
  }
}
