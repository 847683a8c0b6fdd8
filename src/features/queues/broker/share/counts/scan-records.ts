/** Reads one part of a leader's log, local or tiered, and finds the offsets that hold a committed record. */
import { releaseSlice } from '../../../../../base/buffer-refcount.ts'
import { MalformedBytesError } from '../../../../../base/bytes.ts'
import { offset } from '../../../../../base/id.ts'
import { appendRange, type OffsetRange } from '../../../core/api/count-records.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
} from '../../../../../protocol/core/record/batch-header.ts'
import { type RecordCursor } from '../../../../../protocol/core/record/batch-reader.ts'
import { type ScannedRange } from '../../../core/partition/record-index.ts'
import {
  type AbortedRange,
  type OpenTransaction,
} from '../../../../../log/partitions/core/producers/transactions.ts'
import { type HostedPartition } from '../../../../../log/partitions/hosted-partition.ts'
import { type StorageFailureHandler } from '../../../../../log/partitions/storage-failure-handler.ts'
import { openBatch } from '../../../../../ports/compressor.ts'
import { StorageFault } from '../../../../../ports/fault.ts'
import { type Ports } from '../../../../../ports/ports.ts'
import { TimeSlicer } from '../../../../../runtime/time-slicer.ts'

export interface ScanDeps {
  readonly ports: Pick<Ports, 'clock' | 'compressor'>
  readonly storage: StorageFailureHandler
}

/** What a read allows for each offset that is needed. */
const readBytes = { perOffset: 1024, least: 65_536, most: 1_048_576 }

interface BatchPosition {
  readonly slice: Uint8Array
  readonly at: number
}

/** Like `readCommitted`, and lists the offsets that hold a record. */
export async function scanRecords(
  deps: ScanDeps,
  hosted: HostedPartition,
  range: OffsetRange,
): Promise<ScannedRange | 'pending' | 'failed'> {
  const read = await readCommitted(deps, hosted, range, async (batches) => runsOf(deps, batches))
  if (typeof read === 'string') return read
  const { value: runs, ...scanned } = read
  return { ...scanned, runs }
}

/**
 * Reads once from the start of a range below the high watermark, and passes the committed batches to `visit`, which must
 * not keep them. A `pending` read may succeed later.
 */
export async function readCommitted<T>(
  deps: ScanDeps,
  hosted: HostedPartition,
  range: OffsetRange,
  visit: (batches: Iterable<BatchPosition>) => Promise<T>,
): Promise<(Omit<ScannedRange, 'runs'> & { readonly value: T }) | 'pending' | 'failed'> {
  const { log, producers } = hosted
  const from = offset(range.from)
  const upTo = offset(
    Math.min(hosted.state.highWatermark(), producers.firstUndecidedFrom(from) ?? Infinity),
  )
  if (upTo <= from) return 'failed'
  const bytesMax = Math.min(
    readBytes.most,
    readBytes.least + readBytes.perOffset * (range.to - from),
  )
  const query = { from, upTo, bytesMax }
  const isLocal = (): boolean => from >= log.startOffset()
  const remote = isLocal() ? undefined : hosted.remote()?.read(query)
  if (remote?.fault !== undefined) return 'failed'
  let read
  try {
    read = remote ?? (await log.read(query))
  } catch (cause) {
    if (!(cause instanceof StorageFault)) throw cause
    if (!isLocal()) return 'pending'
    deps.storage.readFailed(hosted, cause)
    return 'failed'
  }
  const { slices, bytes, nextOffset: to } = read
  try {
    // The producer state forgets the aborted transactions below the local log start offset.
    if (to <= from || !producers.isCurrent() || (remote === undefined && !isLocal()))
      return 'pending'
    const aborted = remote?.aborted ?? producers.abortedIn(from, to)
    const filter = new CommittedBatches(aborted, producers.openTransactions())
    const value = await visit(filter.batchesIn(slices))
    return { from, to, bytes, value, open: [...filter.omittedOpen] }
  } catch (cause) {
    if (cause instanceof MalformedBytesError || cause instanceof StorageFault) return 'failed'
    throw cause
  } finally {
    if (remote === undefined) slices.forEach(releaseSlice)
  }
}

async function runsOf(
  { ports }: ScanDeps,
  batches: Iterable<BatchPosition>,
): Promise<readonly OffsetRange[]> {
  const slicer = new TimeSlicer(ports.clock)
  const runs: OffsetRange[] = []
  for (const { slice, at } of batches) {
    const from = baseOffset(slice, at)
    const to = lastOffset(slice, at) + 1
    if (recordCount(slice, at) === to - from) appendRange(runs, from, to)
    else await appendRecords(runs, await openBatch(ports.compressor, slice, at), slicer)
  }
  return runs
}

/** The header of a compacted batch does not say which of its records remain. */
async function appendRecords(
  runs: OffsetRange[],
  cursor: RecordCursor,
  slicer: TimeSlicer,
): Promise<void> {
  while (cursor.next()) {
    appendRange(runs, cursor.offset, cursor.offset + 1)
    if (slicer.isPauseDueAfterStep()) await slicer.pause()
  }
}

/** Tests the batches of one read, in ascending order. */
class CommittedBatches {
  /** The first offsets of the open transactions that a batch belonged to. */
  readonly omittedOpen = new Set<number>()
  /** By producer, from its newest transaction to its oldest. */
  readonly #aborted = new Map<number, AbortedRange[]>()
  readonly #openFrom: ReadonlyMap<number, number>

  constructor(aborted: readonly AbortedRange[], open: readonly OpenTransaction[]) {
    for (const [id, own] of Map.groupBy(aborted, (one) => one.producerId))
      this.#aborted.set(
        id,
        own.toSorted((left, right) => right.last - left.last),
      )
    this.#openFrom = new Map(open.map((one) => [one.producerId, one.first]))
  }

  *batchesIn(slices: readonly Uint8Array[]): Generator<BatchPosition> {
    for (const slice of slices)
      for (let at = 0; at < slice.length; at += batchBytes(slice, at))
        if (this.#has(slice, at)) yield { slice, at }
  }

  #has(slice: Uint8Array, at: number): boolean {
    if (isControl(slice, at) || recordCount(slice, at) === 0) return false
    if (!isTransactional(slice, at)) return true
    const id = producerId(slice, at)
    const base = baseOffset(slice, at)
    const openFrom = this.#openFrom.get(id) ?? Infinity
    if (base >= openFrom) {
      this.omittedOpen.add(openFrom)
      return false
    }
    const aborted = this.#aborted.get(id) ?? []
    while ((aborted.at(-1)?.last ?? Infinity) < base) aborted.pop()
    return base < (aborted.at(-1)?.first ?? Infinity)
  }
}
