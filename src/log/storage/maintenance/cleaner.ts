/**
 * Log compaction for the sealed segments of one log, like Kafka's `Cleaner`. The first pass maps each key in the dirty
 * range to its newest offset. The second pass copies the surviving records of each group of adjacent segments into one
 * merged segment.
 *
 * Groups are replaced oldest first, so a key's older values are gone before its tombstone can be removed. `cleanedTo`
 * advances only with the last group. After a crash before that, compaction starts over and has less to do.
 *
 * Invariants: the active segment is never modified, and every batch passes its CRC check before it is copied.
 */
import { type Offset, offset } from '../../../base/id.ts'
import { MalformedBytesError } from '../../../base/bytes.ts'
import {
  batchHeaderBytes,
  compression,
  deleteHorizonMs,
  isControl,
  leaderEpoch,
  nextOffset,
} from '../../../protocol/core/record/batch-header.ts'
import { inflatedBytesMax } from '../../../protocol/core/record/compression.ts'
import {
  mustKeepHeader,
  mapKeys,
  sealEmpty,
  sealFiltered,
  filterBatch,
  type BatchEnds,
  type FilterResult,
  type InflatedBatch,
  type RetentionRules,
  TransactionCleaning,
} from '../../partitions/core/compaction.ts'
import { OffsetMap } from '../../partitions/core/offset-map.ts'
import { groupSegments, type CompactionPlan } from '../../partitions/core/compaction-plan.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { TimeSlicer } from '../../../runtime/time-slicer.ts'
import { type LogReader } from '../log/log-reader.ts'
import { type LogState, logName } from '../log/log-state.ts'
import { extentBytesMax } from '../log/placement.ts'
import { batchesOf, minOffset, runOf } from '../log/run.ts'
import { type Extent } from '../table/extent.ts'
import { type TableSegment } from '../table/rows.ts'
import { type TableDeps } from '../table/segment-table.ts'
import { type ExtentCopier, type ExtentRewriter } from './extent-rewriter.ts'
import { type AbortedRange } from '../../partitions/core/producers/transactions.ts'
import { type Compressor } from '../../../ports/compressor.ts'
import { type Throttle } from '../../../runtime/throttle.ts'

const extentsPerScan = 256

interface CleanerDeps extends TableDeps {
  readonly reader: LogReader
  readonly rewriter: ExtentRewriter
}

/**
 * Runs a compaction task. Rejects with a `StorageFault`: `closed` if the task was aborted or the log was truncated
 * meanwhile, `corrupt` if existing data cannot be read. The log stays valid after a failure.
 */
export async function clean(
  deps: CleanerDeps,
  log: LogState,
  task: CompactionTask,
): Promise<CompactionResult> {
  deps.guard.assertWritable()
  return deps.rewriter.runExclusive(log, async () => new Compaction(deps, log, task).run())
}

/** Adjacent sealed segments that are merged into one. */
interface SegmentGroup {
  readonly base: Offset
  readonly next: Offset
  /** The offset map is complete below this offset. */
  readonly upTo: Offset
  readonly segmentId: number
}

/** One compaction run on one log. */
class Compaction {
  readonly #deps: CleanerDeps
  readonly #log: LogState
  readonly #task: CompactionTask
  readonly #turns: TimeSlicer
  readonly #keys: OffsetMap
  readonly #epochStarts: ReadonlySet<Offset>
  readonly #transactions: TransactionCleaning
  #unreadFrom: number | undefined

  constructor(deps: CleanerDeps, log: LogState, task: CompactionTask) {
    this.#deps = deps
    this.#log = log
    this.#task = task
    this.#turns = new TimeSlicer(deps.clock)
    this.#keys = new OffsetMap({ bytesMax: task.keysBytesMax, seed: task.seed })
    this.#transactions = new TransactionCleaning(task.aborted ?? [])
    this.#epochStarts = new Set(log.epochs.entries().map(({ startOffset }) => startOffset))
  }

  async run(): Promise<CompactionResult> {
    const { segmentBytes, retentionMs = -1, appendedByMs } = this.#task
    // A repair may have made the log dirty since the task was planned.
    const from = minOffset(this.#task.from, this.#log.table.cleanedTo)
    // `log.table` may already list segments whose rows are not yet readable. Exclude them.
    const upTo = Math.min(this.#task.upTo, this.#log.tableEnd)
    const sealed = this.#log.table.sealedSegments().filter(({ next }) => next <= upTo)
    const last = sealed.at(-1)
    if (last === undefined) return { cleanedTo: from, bytesBefore: 0, bytesAfter: 0 }
    const mappedTo = await this.#buildOffsetMap(sealed, from)
    const rewritten = sealed.filter(({ base }) => base < mappedTo)
    const groups = groupSegments(rewritten, {
      upTo: last.next,
      segmentBytes,
      retentionMs,
      appendedByMs,
    })
    let bytesAfter = 0
    for (const [index, segments] of groups.entries()) {
      const isLast = index === groups.length - 1
      bytesAfter += await this.#rewrite(segments, mappedTo, isLast ? mappedTo : undefined)
    }
    const bytesBefore = rewritten.reduce((sum, { bytes }) => sum + bytes, 0)
    return { cleanedTo: mappedTo, bytesBefore, bytesAfter }
  }

  /**
   * Maps each key to its newest offset. Returns the offset reached, which is earlier than planned if the map fills up.
   */
  async #buildOffsetMap(sealed: readonly TableSegment[], from: Offset): Promise<Offset> {
    let mappedTo = from
    for (const segment of sealed) {
      if (segment.next <= from) continue
      for await (const batch of this.#batchesOf(segment.base, segment.next, [])) {
        if (nextOffset(batch, 0) <= from || this.#transactions.isAborted(batch)) continue
        const full = await this.#walkRecords(batch, (inflated) => mapKeys(inflated, this.#keys))
        if (full !== undefined) return full
      }
      mappedTo = segment.next
    }
    return mappedTo
  }

  /** Replaces a group of segments with a copy of their surviving records. Returns the size of the copy. */
  async #rewrite(
    segments: readonly TableSegment[],
    upTo: Offset,
    cleanedTo: Offset | undefined,
  ): Promise<number> {
    const { mark, rewriter } = this.#deps
    const [first] = segments
    const last = segments.at(-1)
    if (first === undefined || last === undefined) return 0
    const segmentId = await mark.allocateId('file')
    const present = new Set(this.#log.table.segments)
    if (!segments.every((each) => present.has(each)))
      throw this.#abortFault('was truncated during compaction')
    const copier = rewriter.beginCopy(this.#log)
    try {
      const group = { base: first.base, next: last.next, upTo, segmentId }
      const { from, bytes, hasChanged } = await this.#copy(group, copier)
      this.#assertNotAborted()
      const isChanged = hasChanged || segments.length > 1
      // A dedicated file may also hold truncated copies of records that a later compaction removes.
      const hasOwnFile = await this.#deps.fileStore.exists(this.#deps.files.pathOf(first.fileId))
      const joined = { segments, segmentId, supersededBy: isChanged ? upTo : offset(0) }
      const isApplied =
        isChanged || hasOwnFile
          ? await copier.replace(from, { joined, cleanedTo })
          : await rewriter.beginCopy(this.#log).replace([], { cleanedTo })
      if (!isApplied) throw this.#abortFault('was truncated during compaction')
      return bytes
    } finally {
      await copier.discard()
    }
  }

  /**
   * Copies the surviving batches as runs of one leader epoch. Each run covers the offsets from the end of the previous
   * run.
   */
  async #copy(
    group: SegmentGroup,
    copier: ExtentCopier,
  ): Promise<{
    readonly from: readonly Extent[]
    readonly bytes: number
    readonly hasChanged: boolean
  }> {
    const { nowMs, deleteRetentionMs, producerEnd, throttle, signal } = this.#task
    const rules: RetentionRules = {
      keys: this.#keys,
      upTo: group.upTo,
      nowMs,
      deleteRetentionMs,
      keepsTombstonesFrom: this.#task.keepsTombstonesFrom,
      transactions: this.#transactions,
    }
    const ends: BatchEnds = {
      next: group.next,
      isEpochStart: (offset) => this.#epochStarts.has(offset),
      producerEnd,
    }
    const from: Extent[] = []
    let hasChanged = false
    let bytes = 0
    let covered = group.base
    let batches: Uint8Array[] = []
    let batchesBytes = 0
    const close = async (): Promise<void> => {
      if (batches.length === 0) return
      const run = runOf(batches, covered)
      await copier.add(run, batches, group.segmentId)
      await throttle.take(run.length, signal)
      covered = run.next
      bytes += run.length
      batches = []
      batchesBytes = 0
    }
    for await (const batch of this.#batchesOf(group.base, group.next, from)) {
      const compacted = await this.#compactBatch(batch, rules, ends)
      hasChanged ||= compacted !== batch
      if (compacted === undefined) continue
      const [head] = batches
      const isNewEpoch = head !== undefined && leaderEpoch(head, 0) !== leaderEpoch(compacted, 0)
      if (isNewEpoch || batchesBytes + compacted.length > extentBytesMax) await close()
      batches.push(compacted)
      batchesBytes += compacted.length
    }
    await close()
    return { from, bytes, hasChanged }
  }

  /** Returns the compacted form of a batch, or undefined if the batch is removed. */
  async #compactBatch(
    batch: Uint8Array,
    rules: RetentionRules,
    ends: BatchEnds,
  ): Promise<Uint8Array | undefined> {
    const thinned = await this.#filter(batch, rules)
    if (thinned === undefined || thinned.type === 'whole') return batch
    if (thinned.type === 'empty') {
      if (!mustKeepHeader(batch, ends)) return undefined
      return batch.length === batchHeaderBytes ? batch : sealEmpty(batch)
    }
    const { compressor } = this.#task
    const packed = await compressor.compress(compression(batch, 0), thinned.records)
    return sealFiltered(batch, thinned, packed)
  }

  /** Applies `rules`, but keeps the expired tombstones of a batch that a group has yet to read. */
  async #filter(batch: Uint8Array, rules: RetentionRules): Promise<FilterResult | undefined> {
    const { unreadFrom } = this.#task
    const thinned = await this.#walkRecords(batch, (inflated) => filterBatch(inflated, rules))
    const isExpired = !isControl(batch, 0) && rules.nowMs >= (deleteHorizonMs(batch, 0) ?? Infinity)
    if (unreadFrom === undefined || !isExpired || thinned?.type === 'whole') return thinned
    this.#unreadFrom ??= await unreadFrom()
    if (nextOffset(batch, 0) <= this.#unreadFrom) return thinned
    const keeping = { ...rules, keepsTombstonesFrom: offset(0) }
    return this.#walkRecords(batch, (inflated) => filterBatch(inflated, keeping))
  }

  /**
   * Decompresses a batch and runs `walk` over its records. Returns undefined if the body cannot be decoded, in which
   * case the batch is kept unchanged.
   */
  async #walkRecords<T>(
    batch: Uint8Array,
    walk: (inflated: InflatedBatch) => Generator<undefined, T>,
  ): Promise<T | undefined> {
    const packed = batch.subarray(batchHeaderBytes)
    const codec = compression(batch, 0)
    try {
      const records =
        codec === 'none'
          ? packed
          : await this.#task.compressor.decompress(codec, packed, inflatedBytesMax)
      return await this.#turns.run(walk({ batch, records }))
    } catch (cause) {
      if (cause instanceof MalformedBytesError) return undefined
      if (cause instanceof StorageFault && /^(corrupt|too-large|no-codec)$/.test(cause.code))
        return undefined
      throw cause
    }
  }

  /** Yields the CRC-verified batches between two offsets, and adds their extents to `read`. */
  async *#batchesOf(from: Offset, to: Offset, read: Extent[]): AsyncGenerator<Uint8Array, void> {
    const { throttle, signal } = this.#task
    const { table, reader } = this.#deps
    for (let at = from; at < to;) {
      const extents = await table.extentsAt(this.#log.logId, at, extentsPerScan)
      const last = extents.at(-1)
      if (last === undefined) throw this.#abortFault('lost an extent row during compaction')
      for (const extent of extents.filter(({ next }) => next <= to)) {
        await throttle.take(extent.length, signal)
        this.#assertNotAborted()
        const bytes = await reader.bytesOfExtent(this.#log, extent, true)
        read.push(extent)
        for (const batch of batchesOf(bytes)) {
          yield batch
          await this.#turns.pause()
        }
      }
      at = last.next
    }
  }

  #assertNotAborted(): void {
    this.#deps.guard.assertWritable()
    if (this.#task.signal.aborted) throw this.#abortFault('had its compaction aborted')
    if (this.#log.phase === 'dropped') throw this.#abortFault('was dropped')
  }

  #abortFault(reason: string): StorageFault {
    return new StorageFault('closed', `${logName(this.#log)} ${reason}`)
  }
}

/** The argument of `PartitionLog.compact`. */
export interface CompactionTask extends Pick<CompactionPlan, 'from' | 'upTo'> {
  /** The current time, in milliseconds since the Unix epoch. */
  readonly nowMs: number
  readonly deleteRetentionMs: number
  /** Retains the tombstones from this offset on, regardless of their age. */
  readonly keepsTombstonesFrom?: Offset | undefined
  /** Returns another offset from which tombstones are retained. Called at most once, and only if one has expired. */
  readonly unreadFrom?: (() => Promise<number>) | undefined
  /** Adjacent segments are merged up to this size. */
  readonly segmentBytes: number
  /** The time after which the log's segments are deleted, which limits merging. Default -1: never. */
  readonly retentionMs?: number
  /** A time by which the records below an offset were appended. */
  readonly appendedByMs?: (next: Offset) => number
  /** The memory limit of the map from keys to offsets. */
  readonly keysBytesMax: number
  /** The seed for key hashes. Producers do not know it, so they cannot choose keys that collide. */
  readonly seed: number
  readonly producerEnd: BatchEnds['producerEnd']
  /** The aborted transactions below `upTo`, whose records are removed. */
  readonly aborted?: readonly AbortedRange[]
  readonly compressor: Compressor
  /** Limits the rate at which compaction reads and writes bytes. */
  readonly throttle: Throttle
  readonly signal: AbortSignal
}

export interface CompactionResult {
  /** Everything below this offset is compacted. It is lower than requested if the offset map filled up. */
  readonly cleanedTo: Offset
  readonly bytesBefore: number
  readonly bytesAfter: number
}
