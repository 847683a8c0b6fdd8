/**
 * The single writer of the segment table, the LevelDB index of a log directory. Changes are queued and written in
 * order, many per synced batch. Appends never wait for the table, so changes can linger to form larger batches. Each
 * batch writes its number as a row, and a gap in the numbers reveals that LevelDB lost a batch.
 *
 * Invariants:
 * - One batch is in flight at a time.
 * - Batch numbers are contiguous.
 * - The journal entries that a change covers are released only after its batch is synced.
 */
import { crc32c } from '../../../base/crc32c.ts'
import { type Offset } from '../../../base/id.ts'
import { type KeyValueOperation, type KeyValueStore } from '../../../ports/key-value-store.ts'
import { Notifier } from '../../../runtime/notifier.ts'
import { Coalescer } from '../../../runtime/coalescer.ts'
import { TimeSlicer } from '../../../runtime/time-slicer.ts'
import { type IncarnationDeps } from '../directory/incarnation-deps.ts'
import { type SharedSpace } from '../files/shared-space.ts'
import { SharedTally, type LogExtent } from '../files/shared-tally.ts'
import { type JournalGeneration } from '../journal/journal-ring.ts'
import { type LogState } from '../log/log-state.ts'
import { type RunSummary } from '../log/run.ts'
import { decodeExtent, type Extent } from './extent.ts'
import { batchKey, extentKey, extentsFrom, idKey, rangeOfLog } from './keys.ts'
import {
  put,
  remove,
  type LogTable,
  type Rewrite,
  type TablePlan,
  addToSegment,
} from './log-table.ts'
import {
  batchRow,
  logRow,
  type LogRow,
  emptySegment,
  type TableSegment,
  contentsRow,
} from './rows.ts'
import { allRows, forEachRow, pagesOf } from './scan-rows.ts'

/** A change to one log's rows. */
export interface TableChange {
  readonly log: LogState
  readonly act:
    | { readonly type: 'extents'; readonly extents: readonly Extent[] }
    | { readonly type: 'rewrite'; readonly rewrite: Rewrite }
    | {
        readonly type: 'truncate'
        readonly offset: Offset
        readonly shortened: RunSummary | undefined
      }
    | { readonly type: 'restart'; readonly offset: Offset }
    /**
     * Advances the start offset and drops the segments below it. `mayDropLast`: the last segment receives no more
     * appends.
     */
    | { readonly type: 'start'; readonly offset: Offset; readonly mayDropLast: boolean }
  /** The log's row, if it changes too. */
  readonly row?: LogRow
  /** With this change, the table covers all of the log's entries in journal groups up to this number. */
  readonly settledThrough?: number
  /** The generation of each journal entry that the change covers. */
  readonly holds?: readonly JournalGeneration[]
}

/** A change to one log, or raw row operations with existing extents to list among the contents of their files. */
type QueuedChange =
  | TableChange
  | { readonly rows: readonly KeyValueOperation[]; readonly listed?: readonly LogExtent[] }

/** A segment file that no row references any more. */
export interface ObsoleteFile {
  readonly fileId: number
  readonly delayMs: number
}

/** The dependencies of the components that use the table. */
export interface TableDeps extends IncarnationDeps {
  readonly table: SegmentTable
}

/** The recovered table state from which a new incarnation continues. */
export interface RecoveredTable {
  /** The number of the last batch. Batch rows exist from `denseFrom` up to this number. */
  readonly lastNumber: number
  readonly denseFrom: number
  /** Obsolete files that have not been deleted yet. */
  readonly obsolete: readonly number[]
  /** The rows of dropped logs. Each is kept until no journal file can reference its log. */
  readonly dropped: readonly LogRow[]
}

interface SegmentTableDeps extends IncarnationDeps, RecoveredTable {
  readonly store: KeyValueStore
  readonly shared: SharedSpace
}

const lingerCountMax = 256
const batchChangesMax = 512
/**
 * The number of batch rows to keep. It is more than LevelDB's two 1 MiB log files can hold, so a lost batch always
 * leaves a visible gap.
 */
const numberRowsKept = 16_384

/** A batch with more deletions would block the event loop. */
export const dropRowsMax = 2048
/** The number of rows processed between checks of whether to yield to the event loop. */
const pauseRowCount = 256

export class SegmentTable {
  readonly store: KeyValueStore
  /** Notified after each batch, which may have made files obsolete or bytes dead. */
  readonly written = new Notifier()
  readonly #deps: SegmentTableDeps
  readonly #writing: Coalescer
  readonly #queue: QueuedChange[] = []
  readonly #obsolete: ObsoleteFile[]
  /** Keyed by log ID. */
  readonly #dropped: Map<number, LogRow>
  #number: number
  #denseFrom: number
  readonly #arrival = new Notifier()
  readonly #expedited = new Notifier()
  /** True once the queued changes have lingered long enough. */
  #hasLingered = false

  constructor(deps: SegmentTableDeps) {
    this.store = deps.store
    this.#deps = deps
    this.#number = deps.lastNumber
    this.#denseFrom = deps.denseFrom
    this.#obsolete = deps.obsolete.map((fileId) => ({ fileId, delayMs: 0 }))
    this.#dropped = new Map(deps.dropped.map((row) => [row.logId, row]))
    this.#writing = new Coalescer(async () => this.#writeAll())
  }

  /** Queues a change, which is written within `tableLingerMs`. */
  enqueue(change: QueuedChange): void {
    this.#queue.push(change)
    if ('log' in change) change.log.beginTableChange()
    if (this.#queue.length === 1) this.#arrival.notify()
    if (this.#queue.length === lingerCountMax) this.expedite()
  }

  /** Updates fields in the rows of the given logs. The change is durable when this resolves. */
  async updateLogRows(logs: readonly LogState[], fields: Partial<LogRow>): Promise<void> {
    for (const log of logs) {
      log.updateRow(fields)
      this.enqueue({ log, act: { type: 'extents', extents: [] }, row: log.row })
    }
    await this.flushMarked()
  }

  /** Writes all queued changes. They are synced when this resolves. */
  async flush(): Promise<void> {
    await this.#writing.run()
  }

  /** Like `flush`, but also records the batch in the commit mark, so that the next open notices if LevelDB loses it. */
  async flushMarked(): Promise<void> {
    await this.flush()
    await this.#deps.mark.write()
  }

  /** Returns and clears the list of obsolete files. The caller must delete them. */
  takeObsolete(): readonly ObsoleteFile[] {
    return this.#obsolete.splice(0)
  }

  /** Writes the queued changes without lingering. */
  expedite(): void {
    this.#hasLingered = this.#queue.length > 0
    this.#expedited.notify()
  }

  /** Returns up to `countMax` extents of a log that end after `from`, stopping at the first corrupt row. */
  async extentsAt(
    logId: number,
    from: Offset,
    countMax: number,
    decode = decodeExtent,
  ): Promise<readonly Extent[]> {
    const rows = await this.store.scan(extentsFrom(logId, from), countMax)
    const extents: Extent[] = []
    for (const row of rows) {
      const extent = decode(row)
      if (extent === undefined) break
      extents.push(extent)
    }
    return extents
  }

  /** Returns the first extent of a log that ends after `from` and has a valid row. */
  async nextValidExtent(logId: number, from: Offset): Promise<Extent | undefined> {
    for await (const rows of pagesOf(this.store, extentsFrom(logId, from))) {
      const valid = rows.map(decodeExtent).find((extent) => extent !== undefined)
      if (valid !== undefined) return valid
    }
    return undefined
  }

  /** Writes queued changes until `signal` aborts, lingering unless the queue is long. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, guard, settings } = this.#deps
    const timeout = { clock, ms: settings.tableLingerMs }
    while (!signal.aborted && guard.failure() === undefined)
      if (this.#queue.length === 0) await this.#arrival.wait({ signal })
      else if (this.#hasLingered) {
        this.#hasLingered = false
        await this.flush()
      } else {
        await this.#expedited.wait({ signal, timeout })
        this.#hasLingered = true
      }
  }

  /** Writes the changes that are queued now. Changes that arrive meanwhile linger again. */
  async #writeAll(): Promise<void> {
    const { guard } = this.#deps
    let left = this.#queue.length
    while (left > 0) left -= await guard.run(async () => this.#writeOne(left))
  }

  /**
   * Writes one batch from the head of the queue, and returns the number of completed changes. A change that must read
   * its log's rows waits for the next batch if this batch modifies that log, because unwritten rows cannot be read.
   */
  async #writeOne(countMax: number): Promise<number> {
    const changes: QueuedChange[] = []
    const changed = new Set<LogState>()
    const rewritten = new Set<LogTable>()
    const operations: KeyValueOperation[] = []
    const obsolete: ObsoleteFile[] = []
    const shared = new SharedTally()
    let isPartial = false
    for (const change of this.#queue.slice(0, Math.min(batchChangesMax, countMax))) {
      if ('rows' in change) {
        // Push one at a time, because spreading a long array could exceed the argument limit.
        for (const operation of change.rows) operations.push(operation)
        for (const { logId, extent } of change.listed ?? []) shared.list(logId, extent)
        changes.push(change)
        continue
      }
      const { log, act, row, settledThrough } = change
      const { table, policy } = log
      const readsRows =
        act.type === 'rewrite'
          ? act.rewrite.isPrefix === true || act.rewrite.repaired !== undefined
          : act.type !== 'extents'
      if (readsRows && (changed.has(log) || operations.length >= dropRowsMax)) break
      const plan = await this.#plan(change, shared)
      changes.push(change)
      changed.add(log)
      for (const operation of plan.operations) operations.push(operation)
      if (row !== undefined) operations.push(put(logRow(row)))
      for (const fileId of plan.obsolete)
        obsolete.push({ fileId, delayMs: policy.fileDeleteDelayMs })
      if (settledThrough !== undefined) table.settledThrough = settledThrough
      if (act.type === 'extents') table.supersede(log.supersededBy())
      else if (plan.operations.length > 0) {
        table.version += 1
        rewritten.add(table)
      }
      isPartial = plan.isPartial === true
      if (isPartial) break
    }
    const done = this.#queue.splice(0, isPartial ? changes.length - 1 : changes.length)
    for (const log of changed) operations.push(...rowsOf(log))
    operations.push(...this.#forgetDropped(changed))
    const sharedPlan = this.#deps.shared.plan(shared)
    for (const operation of sharedPlan.operations) operations.push(operation)
    for (const [fileId, refs] of shared.listed)
      if (this.#deps.shared.liveBytesOf(fileId) > 0)
        operations.push(put(contentsRow(fileId, this.#number + 1, refs)))
    for (const fileId of sharedPlan.obsolete) obsolete.push({ fileId, delayMs: 0 })
    await this.#commit(done, operations, obsolete)
    for (const table of rewritten) table.version += 1
    return done.length
  }

  async #plan({ log, act }: TableChange, shared: SharedTally): Promise<TablePlan> {
    const { table, logId } = log
    if (act.type === 'extents') return table.planExtents(act.extents, shared)
    if (act.type === 'rewrite' && act.rewrite.isPrefix === true) {
      const remainder = await this.#remainderOf(table, act.rewrite)
      return table.planPrefix(act.rewrite, this.#mayRewrite(log) ? remainder : undefined, shared)
    }
    if (act.type === 'rewrite' && act.rewrite.repaired !== undefined) {
      const found = await this.#rowsAround(table, act.rewrite.repaired)
      return table.planRepair(act.rewrite, found, this.#mayRewrite(log), shared)
    }
    if (act.type === 'rewrite') return table.planRewrite(act.rewrite, this.#mayRewrite(log), shared)
    let quarantineRange = rangeOfLog('quarantine', logId)
    let plan: TablePlan
    if (act.type === 'truncate') {
      const rows = await allRows(
        this.store,
        extentsFrom(logId, table.segmentBaseBefore(act.offset)),
      )
      plan = table.planTruncation(act.offset, rows, act.shortened, shared)
      quarantineRange = { ...quarantineRange, from: extentKey('quarantine', logId, act.offset) }
    } else if (act.type === 'restart') {
      const rows = await allRows(this.store, rangeOfLog('extent', logId))
      plan = table.planRestart(act.offset, rows, shared)
    } else {
      plan = await this.#planStart(table, act, shared)
      quarantineRange = { ...quarantineRange, to: extentKey('quarantine', logId, table.start) }
    }
    // Remove the quarantine rows of the removed range, because other records may reuse its offsets.
    const quarantine = await allRows(this.store, quarantineRange)
    return { ...plan, operations: [...plan.operations, ...quarantine.map(remove)] }
  }

  /** A truncation that is in progress or queued has already read the rows that a rewrite would replace. */
  #mayRewrite(log: LogState): boolean {
    const isTruncation = (change: QueuedChange): boolean =>
      'log' in change && change.log === log && change.act.type === 'truncate'
    return log.phase === 'open' && !this.#queue.some(isTruncation)
  }

  async #rowsAround(
    { logId, segments }: LogTable,
    { first, next }: NonNullable<Rewrite['repaired']>,
  ): Promise<Parameters<LogTable['planRepair']>[1]> {
    const segment = segments.find((each) => each.next >= next)
    const between = async (
      kind: 'extent' | 'quarantine',
      from: Offset,
      to: Offset,
    ): ReturnType<typeof allRows> =>
      allRows(this.store, { from: extentKey(kind, logId, from), to: extentKey(kind, logId, to) })
    return {
      rows: segment === undefined ? [] : await between('extent', segment.base, segment.next),
      stale: await between('quarantine', first, next),
    }
  }

  /** Sums up the first segment as it is after the rewrite of its prefix. Returns undefined if its rows do not fit. */
  async #remainderOf(
    { logId, segments: [segment] }: LogTable,
    { from, to }: Rewrite,
  ): Promise<TableSegment | undefined> {
    const next = from.at(-1)?.next
    if (segment === undefined || next === undefined) return undefined
    const sum = emptySegment(segment.fileId, to[0]?.first ?? next)
    for (const extent of to) addToSegment(sum, extent)
    const range = { ...extentsFrom(logId, next), to: extentsFrom(logId, segment.next).from }
    await forEachRow(this.store, range, (row) => {
      const extent = decodeExtent(row)
      if (extent?.first === sum.next) addToSegment(sum, extent)
    })
    const isWhole = sum.extentCount === segment.extentCount - from.length + to.length
    return isWhole && sum.next === segment.next ? sum : undefined
  }

  /** Plans one batch of a start offset change: the new start, and the removal of up to 2048 extent rows below it. */
  async #planStart(
    table: LogTable,
    act: { readonly offset: Offset; readonly mayDropLast: boolean },
    shared: SharedTally,
  ): Promise<TablePlan> {
    table.moveStart(act.offset)
    const count = table.droppableCount(act.mayDropLast)
    const firstKept = table.segments[count]?.base
    const whole = rangeOfLog('extent', table.logId)
    const to = firstKept === undefined ? whole.to : extentsFrom(table.logId, firstKept).from
    const rows = count <= 0 ? [] : await this.store.scan({ from: whole.from, to }, dropRowsMax)
    const isLast = rows.length < dropRowsMax
    return { ...table.planDrop(rows, { count, isLast }, shared), isPartial: !isLast }
  }

  /** Removes the rows of all dropped logs that no journal file references any more. */
  #forgetDropped(changed: ReadonlySet<LogState>): readonly KeyValueOperation[] {
    for (const { phase, row } of changed) if (phase === 'dropped') this.#dropped.set(row.logId, row)
    const { rings } = this.#deps.mark.state()
    const quarantineRange = [...this.#dropped.values()].filter(
      ({ droppedBy = 0, flush }) => droppedBy < rings[flush].floor,
    )
    for (const { logId } of quarantineRange) this.#dropped.delete(logId)
    return quarantineRange.map(({ logId }) => remove({ key: idKey('log', logId) }))
  }

  async #commit(
    changes: readonly QueuedChange[],
    operations: KeyValueOperation[],
    obsolete: readonly ObsoleteFile[],
  ): Promise<void> {
    const number = this.#number + 1
    const lastToKeep = number - numberRowsKept
    for (; this.#denseFrom < lastToKeep; this.#denseFrom++)
      operations.push({ type: 'delete', key: batchKey(this.#denseFrom) })
    let rowsCrc = 0
    const turns = new TimeSlicer(this.#deps.clock)
    for (const [index, operation] of operations.entries()) {
      rowsCrc = crc32c(operation.key, rowsCrc)
      if (operation.type === 'put') rowsCrc = crc32c(operation.value, rowsCrc)
      if (index % pauseRowCount === pauseRowCount - 1) await turns.pause()
    }
    const rowCount = operations.length
    operations.push(put(batchRow({ number, rowCount, rowsCrc, denseFrom: this.#denseFrom })))
    await this.store.batch(operations, { sync: true })
    this.#number = number
    this.#deps.mark.recordTable(number)
    for (const change of changes) {
      if ('rows' in change) continue
      const { log, act, holds = [] } = change
      for (const generation of holds) generation.ring.release(generation)
      if (act.type === 'rewrite') log.applyRewrite(act.rewrite)
      log.endTableChange(act.type === 'extents' ? act.extents : undefined)
    }
    this.#obsolete.push(...obsolete)
    this.written.notify()
  }
}

/**
 * Returns the rows that every change to a log rewrites: its tail row, and any producer snapshot that the table has
 * reached.
 */
function rowsOf({
  phase,
  table,
  start,
  epochs,
  producers,
}: LogState): readonly KeyValueOperation[] {
  const tail = table.tail()
  const reached = producers.planWrites({ start, end: table.end, epochs }, (end) =>
    table.segmentBaseBefore(end),
  )
  return [phase === 'dropped' ? remove(tail) : put(tail), ...reached]
}
