/** Scans the batches of one fetch for records in an offset range that match a search. Runs in a record thread. */
import { MalformedBytesError } from '../../../base/bytes.ts'
import {
  baseOffset,
  batchBytes,
  isControl,
  nextOffset,
} from '../../../protocol/core/record/batch-header.ts'
import { verifyBatch } from '../../../protocol/core/record/verify-batch.ts'
import {
  type RecordCursor,
  type RecordView as Read,
} from '../../../protocol/core/record/batch-reader.ts'
import { type FilterEvidence } from '../../../protocol/http/core/filter-hints.ts'
import { type OffsetRange } from '../../../protocol/http/core/offset-ranges.ts'
import { matches, type Term } from '../../../protocol/http/core/record-filter.ts'
import { type Compressor, openBatch } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type AbortedBatches } from './aborted-batches.ts'
import { shownHeaderCountMax, type ShownRecords, ShownRecordWriter } from './shown-record.ts'
import { type ThreadCodecs, type ThreadSchemas } from './thread-codecs.ts'

export interface ScanRequest {
  readonly topic: string
  readonly range: OffsetRange
  readonly aborted: AbortedBatches['ranges']
  /** Complete record batches. */
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly terms: readonly Term[]
  readonly schemas: ThreadSchemas
  /** What earlier scans of the search have seen. */
  readonly evidence: FilterEvidence
  readonly countMax: number
  /** No match is added once their JSON has this size. */
  readonly bytesMax: number
  /** Which matches to keep if there are more than these limits allow. */
  readonly order: 'oldest' | 'newest'
}

export interface ScanResult {
  /** The matches, in the order of the request. */
  readonly found: ShownRecords
  /** True if there are older matches that did not fit in the page. */
  readonly hasOlder: boolean
  /** All offsets before this one were scanned. */
  readonly reached: number
  /** The number of bytes scanned, after decompression. */
  readonly plainBytes: number
  /** One message for each batch that was skipped as unreadable. */
  readonly batchErrors: readonly string[]
  /** Schema IDs to look up. If there are any, the scan must be repeated with them. */
  readonly missingIds: readonly number[]
  readonly evidence: FilterEvidence
}

/**
 * No new batch is started after this many decompressed bytes, because a compressed megabyte may expand to gigabytes.
 */
const plainBytesMax = 8 * 1024 * 1024
/** A few bytes can decode to many values, so a scan that decodes records also ends after this time. */
const decodingMsMax = 1000

export async function scan(
  request: ScanRequest,
  compressor: Compressor,
  codecs: ThreadCodecs,
): Promise<ScanResult> {
  const { bytes, topic, range, aborted, terms, countMax, bytesMax, evidence } = request
  const context = { decode: (field: Uint8Array) => codecs.decode(field)?.json, evidence }
  const isPastLimit = lateCheckOf(codecs)
  let [lastOffset, isLate] = [0, false]
  const batchErrors: string[] = []
  let kept: Read[] = []
  let reached = range.from
  let plainBytes = 0
  const shown = new ShownRecordWriter({ topic, partition: range.partition, aborted }, codecs)
  const isFull = (): boolean => shown.count >= countMax || shown.bytes >= bytesMax
  const isEnough = (): boolean => isLate || isFull()
  const keepFrom = (cursor: RecordCursor): void => {
    while (!isEnough() && cursor.next() && cursor.offset < range.to) {
      if (cursor.offset < range.from) continue
      const record = cursor.view()
      const isMatch = terms.length === 0 || matches(terms, searchFields(record), context)
      lastOffset = cursor.offset
      isLate = isPastLimit()
      if (!isMatch) continue
      if (request.order === 'oldest') {
        shown.add(record)
        continue
      }
      record.headers(shownHeaderCountMax) // parse now, so that an error is attributed to this batch
      kept.push(record)
      if (kept.length > 2 * countMax) kept = kept.slice(-countMax)
    }
  }
  for (let at = 0; at < bytes.length; at += batchBytes(bytes, at)) {
    if (reached >= range.to || plainBytes > plainBytesMax || isEnough()) break
    const problem = verifyBatch(bytes, at)
    if (problem !== undefined) throw new MalformedBytesError(`a batch from the leader: ${problem}`)
    try {
      const cursor = isControl(bytes, at) ? undefined : await openBatch(compressor, bytes, at)
      plainBytes += cursor?.bytes === bytes ? batchBytes(bytes, at) : (cursor?.bytes.length ?? 0)
      if (cursor !== undefined) keepFrom(cursor)
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError || cause instanceof StorageFault)) throw cause
      const offsets = `${baseOffset(bytes, at)} to ${nextOffset(bytes, at) - 1}`
      batchErrors.push(`The records at offsets ${offsets} cannot be read: ${cause.message}.`)
    }
    const next = isEnough() ? lastOffset + 1 : nextOffset(bytes, at)
    reached = Math.min(range.to, Math.max(reached, next))
  }
  // Only the newest records that fit are converted to JSON.
  const isShownLate = lateCheckOf(codecs)
  for (const record of kept.toReversed()) {
    shown.add(record)
    if (isFull() || isShownLate()) break
  }
  const [hasOlder, missingIds] = [shown.count < kept.length, [...codecs.missingIds]]
  return { found: shown.finish(), hasOlder, reached, plainBytes, batchErrors, missingIds, evidence }
}

function lateCheckOf(codecs: ThreadCodecs): () => boolean {
  const lateAtMs = performance.now() + decodingMsMax
  return () => codecs.decodedCount > 0 && performance.now() > lateAtMs
}

/** A search sees only the headers that a record's view can show. */
function searchFields(read: Read): Parameters<typeof matches>[1] {
  return {
    key: () => read.key(),
    value: () => read.value(),
    headers: () => read.headers(shownHeaderCountMax),
  }
}
