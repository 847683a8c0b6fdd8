/**
 * Validates the individual records of a produced batch against its header and the topic's rules, and derives the
 * header's max timestamp from them, as Kafka does. The work can be incremental, because a batch may hold a million
 * records and must not block the event loop.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { setMaxTimestamp } from './batch-header.ts'
import {
  deltaMsMax,
  deltaMsMin,
  headerCountMax,
  int32VarintBytesMax,
  RecordCursor,
  varintAt,
  walkHeaders,
} from './batch-reader.ts'
import { batchName, rejectBatch, type BatchRejection } from './batch-validator.ts'
import { type ParsedBatches, type ParsedHeader } from './parsed-batches.ts'

/** The topic's rules for individual records. */
export interface RecordRules {
  /** True for compacted topics. */
  readonly needsKeys: boolean
  /** The range of valid timestamps, in ms since the Unix epoch. -1 is always accepted. */
  readonly timestampMinMs: number
  readonly timestampMaxMs: number
}

/** The most invalid records that one response lists. */
const reportedCountMax = 1000

/** Validating this many headers takes about as long as validating one record. */
const headersPerRecord = 2

/**
 * Whether the max timestamp of a compressed batch can be stored without reading its records. Some clients leave it
 * unset, and lookups by time and retention would then miss the batch.
 */
export function hasPlausibleMaxTimestamp(header: ParsedHeader, rules: RecordRules): boolean {
  const maxMs = header.maxTimestampMs
  return maxMs >= 0 && maxMs >= header.baseTimestampMs && maxMs <= rules.timestampMaxMs
}

/** Validates the records of the uncompressed batches among those that passed `validateBatches`, in one step. */
export function validateUncompressed(
  { bytes, headers }: ParsedBatches,
  rules: RecordRules,
): BatchRejection | undefined {
  for (const [index, header] of headers.entries()) {
    if (header.compression !== 'none') continue
    const verdict = new RecordValidator(bytes, header, rules).step(Infinity)
    if (typeof verdict !== 'string')
      return { ...verdict, message: `${batchName(index + 1, header.at)} ${verdict.message}` }
  }
  return undefined
}

/** The validation of one batch. Call `step` until it no longer returns `more`. */
export class RecordValidator {
  readonly #bytes: Uint8Array
  readonly #header: ParsedHeader
  readonly #cursor = new RecordCursor(int32VarintBytesMax)
  readonly #rules: RecordRules
  /** The indexes of the first records without a key, if the topic requires keys. */
  readonly #keylessIndexes: number[] = []
  #recordIndex = 0
  #highestDeltaMs = -Infinity

  /** The batch must be verified. If it is compressed, `plain` is its decompressed records section. */
  constructor(bytes: Uint8Array, header: ParsedHeader, rules: RecordRules, plain?: Uint8Array) {
    this.#cursor.openParsed(bytes, header, plain)
    this.#bytes = bytes
    this.#header = header
    this.#rules = rules
  }

  /**
   * Validates up to `countMax` records. Returns `more` if records remain, a rejection, or `sound` once all are valid
   * and the header has their max timestamp.
   */
  step(countMax: number): 'more' | 'sound' | BatchRejection {
    const cursor = this.#cursor
    const { needsKeys, timestampMinMs, timestampMaxMs } = this.#rules
    // This loop runs for every produced record, so it uses local variables, and compares deltas as they are stored.
    const deltaMinMs = Math.max(deltaMsMin, timestampMinMs - cursor.baseTimestampMs)
    const deltaMaxMs = Math.min(deltaMsMax, timestampMaxMs - cursor.baseTimestampMs)
    let index = this.#recordIndex
    let highestDeltaMs = this.#highestDeltaMs
    try {
      for (let workCount = 0; workCount < countMax; workCount++, index++) {
        if (!cursor.next())
          return this.#finish(Math.max(-1, cursor.baseTimestampMs + highestDeltaMs))
        const { bytes, timestampDeltaMs, headersAt, recordEnd } = cursor
        if (cursor.offsetDelta !== index) return this.#wrongOffset(index)
        const isInRange = timestampDeltaMs >= deltaMinMs && timestampDeltaMs <= deltaMaxMs
        if (!isInRange && (cursor.timestampMs !== -1 || !isReadable(timestampDeltaMs)))
          return this.#wrongTimestamp(index)
        const hasHeaders = bytes[headersAt] !== 0 || headersAt + 1 !== recordEnd
        const headerCount = hasHeaders ? varintAt(bytes, headersAt) : 0
        // The count comes first, because one record is validated in one step however many headers it has.
        if (headerCount > headerCountMax) return tooManyHeaders(index)
        if (hasHeaders) walkHeaders(bytes, headersAt, recordEnd)
        workCount += Math.floor(headerCount / headersPerRecord)
        if (needsKeys && cursor.keyBytes < 0 && this.#keylessIndexes.length < reportedCountMax)
          this.#keylessIndexes.push(index)
        if (timestampDeltaMs > highestDeltaMs) highestDeltaMs = timestampDeltaMs
      }
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      const message = `is malformed at record ${index}: ${cause.message}`
      return rejectBatch('INVALID_RECORD', `${message}; re-encode it`)
    }
    this.#recordIndex = index
    this.#highestDeltaMs = highestDeltaMs
    return 'more'
  }

  #wrongOffset(index: number): BatchRejection {
    const found = `record ${index} has offset delta ${this.#cursor.offsetDelta}`
    return rejectBatch('INVALID_RECORD', `has invalid record offsets, ${found}: number them from 0`)
  }

  #wrongTimestamp(index: number): BatchRejection {
    const { timestampMs, timestampDeltaMs } = this.#cursor
    if (!isReadable(timestampDeltaMs))
      return rejectBatch(
        'INVALID_TIMESTAMP',
        `has timestamp ${timestampMs} in record ${index}, too far from the first: send it in its own batch`,
      )
    const [side, limit] =
      timestampMs < this.#rules.timestampMinMs ? ['past', 'before'] : ['future', 'after']
    const found = `has timestamp ${timestampMs} in record ${index}, too far in the ${side}`
    const advice = `correct the producer’s clock or raise message.timestamp.${limit}.max.ms`
    return rejectBatch('INVALID_TIMESTAMP', `${found}: ${advice}`)
  }

  #finish(maxMs: number): 'sound' | BatchRejection {
    const first = this.#keylessIndexes[0]
    if (first !== undefined) {
      const message = `has no key in record ${first}: a compacted topic requires a key`
      return { ...rejectBatch('INVALID_RECORD', message), wrongRecords: this.#keylessIndexes }
    }
    if (maxMs !== this.#header.maxTimestampMs) setMaxTimestamp(this.#bytes, this.#header.at, maxMs)
    return 'sound'
  }
}

function tooManyHeaders(index: number): BatchRejection {
  const found = `has more than ${headerCountMax} headers in record ${index}`
  return rejectBatch('INVALID_RECORD', `${found}: send fewer`)
}

function isReadable(deltaMs: number): boolean {
  return deltaMs >= deltaMsMin && deltaMs <= deltaMsMax
}
