/**
 * Validates the individual records of a produced batch against its header and the topic's rules. A leader does this
 * only when it has to decode the batch anyway. The work is incremental, because a batch may hold a million records and
 * must not block the event loop.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { baseOffset, maxTimestampMs, recordCount } from './batch-header.ts'
import { headerCountMax, readHeaders, RecordCursor } from './batch-reader.ts'
import { rejectBatch, tooOldAdvice, type BatchRejection } from './batch-validator.ts'

/** The topic's rules for individual records. */
export interface RecordRules {
  /** True for compacted topics. */
  readonly needsKeys: boolean
  /** The earliest valid timestamp, in ms since the Unix epoch. -1 is always accepted. */
  readonly timestampMinMs: number
}

const defaultRules: RecordRules = { needsKeys: false, timestampMinMs: 0 }

/** The most invalid records that one response lists. */
const reportedCountMax = 1000

/** Validating this many headers takes about as long as validating one record. */
const headersPerRecord = 10

/** The validation of one batch. Call `step` until it no longer returns `more`. */
export class RecordValidator {
  readonly #cursor: RecordCursor
  readonly #count: number
  readonly #baseOffset: number
  readonly #declaredMaxMs: number
  readonly #rules: RecordRules
  /** The indexes of the first records without a key, if the topic requires keys. */
  readonly #keylessIndexes: number[] = []
  #recordIndex = 0
  /** The number of validated records. A record with many headers counts as several. */
  #workCount = 0
  #maxMs = -1

  /** `plain` is the decompressed records section of the verified batch at `at`. */
  constructor(bytes: Uint8Array, at: number, plain: Uint8Array, rules = defaultRules) {
    this.#cursor = new RecordCursor().openInflated(bytes, at, plain)
    this.#rules = rules
    this.#count = recordCount(bytes, at)
    this.#baseOffset = baseOffset(bytes, at)
    this.#declaredMaxMs = maxTimestampMs(bytes, at)
  }

  /** Validates up to `countMax` records. Returns `more` if records remain, `sound` if all are valid, or a rejection. */
  step(countMax: number): 'more' | 'sound' | BatchRejection {
    try {
      for (const end = this.#workCount + countMax; this.#workCount < end;) {
        if (!this.#cursor.next()) return this.#finish()
        const rejected = this.#validateRecord()
        if (rejected !== undefined) return rejected
      }
      return 'more'
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      const message = `is malformed at record ${this.#recordIndex}: ${cause.message}`
      return rejectBatch('INVALID_RECORD', `${message}; re-encode it`)
    }
  }

  #validateRecord(): BatchRejection | undefined {
    const { bytes, offset, timestampMs, keyBytes, headersAt, recordEnd } = this.#cursor
    const lacksKey = this.#rules.needsKeys && keyBytes < 0
    if (lacksKey && this.#keylessIndexes.length < reportedCountMax)
      this.#keylessIndexes.push(this.#recordIndex)
    if (offset !== this.#baseOffset + this.#recordIndex) {
      const found = `record ${this.#recordIndex} has offset delta ${offset - this.#baseOffset}`
      return rejectBatch(
        'INVALID_RECORD',
        `has invalid record offsets, ${found}: number them from 0`,
      )
    }
    if (timestampMs !== -1 && timestampMs < this.#rules.timestampMinMs) {
      const found = `has timestamp ${timestampMs} in record ${this.#recordIndex}, too far in the past`
      return rejectBatch('INVALID_TIMESTAMP', `${found}: ${tooOldAdvice}`)
    }
    const headerCount = readHeaders(bytes, headersAt, recordEnd, headerCountMax + 1).length
    if (headerCount > headerCountMax) {
      const found = `has more than ${headerCountMax} headers in record ${this.#recordIndex}`
      return rejectBatch('INVALID_RECORD', `${found}: send fewer`)
    }
    this.#workCount += 1 + Math.floor(headerCount / headersPerRecord)
    if (timestampMs > this.#maxMs) this.#maxMs = timestampMs
    this.#recordIndex += 1
    return undefined
  }

  #finish(): 'sound' | BatchRejection {
    const [first] = this.#keylessIndexes
    if (first !== undefined) {
      const message = `has no key in record ${first}: a compacted topic requires a key`
      return { ...rejectBatch('INVALID_RECORD', message), wrongRecords: this.#keylessIndexes }
    }
    if (this.#maxMs === this.#declaredMaxMs || this.#count === 0) return 'sound'
    const found = `its header says ${this.#declaredMaxMs}, its records ${this.#maxMs}`
    return rejectBatch(
      'INVALID_TIMESTAMP',
      `has an incorrect max timestamp, ${found}: correct the header`,
    )
  }
}
