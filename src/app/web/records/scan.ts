/** Scans the batches of one fetch for records in an offset range that match a search. Runs in the search thread. */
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
import { type FoundRecord, pageBytesMax, shownHeaderCountMax, shownRecord } from './shown-record.ts'
import { type ThreadCodecs, type ThreadSchemas } from './thread-codecs.ts'

export interface ScanRequest {
  readonly topic: string
  readonly range: OffsetRange
  /** Complete record batches. */
  readonly bytes: Uint8Array<ArrayBuffer>
  readonly terms: readonly Term[]
  readonly schemas: ThreadSchemas
  /** What earlier scans of the search have seen. */
  readonly evidence: FilterEvidence
  readonly countMax: number
  /** Which matches to keep if there are more than `countMax`. */
  readonly order: 'oldest' | 'newest'
}

export interface ScanResult {
  /** The matches, in offset order. */
  readonly found: readonly FoundRecord[]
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
  const { bytes, range, countMax, evidence } = request
  const context = { decode: codecs.decode, evidence }
  const lateAtMs = performance.now() + decodingMsMax
  let [lastOffset, isLate] = [0, false]
  const batchErrors: string[] = []
  let kept: Read[] = []
  let reached = range.from
  let plainBytes = 0
  const oldest: FoundRecord[] = []
  let oldestBytes = 0
  const isEnough = (): boolean => isLate || oldest.length >= countMax || oldestBytes >= pageBytesMax
  const keepFrom = (cursor: RecordCursor): void => {
    while (!isEnough() && cursor.next() && cursor.offset < range.to) {
      if (cursor.offset < range.from) continue
      const record = cursor.view()
      const isMatch = matches(request.terms, searchFields(record), context)
      lastOffset = cursor.offset
      isLate = codecs.decodedCount > 0 && performance.now() > lateAtMs
      if (!isMatch) continue
      if (request.order === 'oldest') {
        const shown = shownRecord(request.topic, range.partition, record)
        oldest.push(shown)
        oldestBytes += shown.bytes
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
  const found = request.order === 'oldest' ? oldest : newestOf(request, kept)
  const [hasOlder, missingIds] = [found.length < kept.length, [...codecs.missingIds]]
  return { found, hasOlder, reached, plainBytes, batchErrors, missingIds, evidence }
}

/** The newest records that fit in a page. Only those are converted to JSON. */
function newestOf(
  { topic, range, countMax }: ScanRequest,
  kept: readonly Read[],
): readonly FoundRecord[] {
  const found: FoundRecord[] = []
  let bytes = 0
  for (const read of kept.slice(-countMax).toReversed()) {
    if (bytes >= pageBytesMax) break
    const shown = shownRecord(topic, range.partition, read)
    found.push(shown)
    bytes += shown.bytes
  }
  return found.toReversed()
}

/** A search sees only the headers that a record's view can show. */
function searchFields(read: Read): Parameters<typeof matches>[1] {
  return {
    key: () => read.key(),
    value: () => read.value(),
    headers: () => read.headers(shownHeaderCountMax),
  }
}
