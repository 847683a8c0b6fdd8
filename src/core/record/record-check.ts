/**
 * The deep look at a producer's batch, for when a leader opens it anyway: its records must be what
 * its header claims. Done in slices, as a batch may inflate to a million records and the event loop
 * has other work.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { baseOffset, maxTimestampMs, recordCount } from './batch-header.ts'
import { headerCountMax, readHeaders, RecordCursor } from './batch-reader.ts'
import { refuseClaim, tooOldAdvice, type ClaimRefusal } from './validate.ts'

/** The rules of a topic for each single record. */
export interface RecordRules {
  /** Records of compacted topics have keys. */
  readonly needsKeys: boolean
  /** The earliest time that a record may have, in ms since the Unix epoch; -1 is always taken. */
  readonly timestampMinMs: number
}

const anyRecord: RecordRules = { needsKeys: false, timestampMinMs: 0 }

/** A producer is told the first 1000 records that are wrong, and no more. */
const toldCountMax = 1000

/** This many headers take about as long to check as one more record. */
const headersPerRecord = 10

/** A check under way. */
export class RecordCheck {
  readonly #cursor: RecordCursor
  readonly #count: number
  readonly #baseOffset: number
  readonly #claimedMaxMs: number
  readonly #rules: RecordRules
  /** The records without a key, the first ones of them, where the topic needs keys. */
  readonly #withoutKey: number[] = []
  #seen = 0
  /** Records that were checked; one with many headers counts as several. */
  #workCount = 0
  #maxMs = -1

  /** Checks the verified batch at `at`, whose records were inflated to `plain`. */
  constructor(bytes: Uint8Array, at: number, plain: Uint8Array, rules = anyRecord) {
    this.#cursor = new RecordCursor().openInflated(bytes, at, plain)
    this.#rules = rules
    this.#count = recordCount(bytes, at)
    this.#baseOffset = baseOffset(bytes, at)
    this.#claimedMaxMs = maxTimestampMs(bytes, at)
  }

  /** Looks at up to `countMax` further records: `more` are left, all are `sound`, or the refusal. */
  step(countMax: number): 'more' | 'sound' | ClaimRefusal {
    try {
      for (const end = this.#workCount + countMax; this.#workCount < end;) {
        if (!this.#cursor.next()) return this.#end()
        const refused = this.#record()
        if (refused !== undefined) return refused
      }
      return 'more'
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError)) throw cause
      const message = `is malformed at record ${this.#seen}: ${cause.message}`
      return refuseClaim('INVALID_RECORD', `${message}; re-encode it`)
    }
  }

  #record(): ClaimRefusal | undefined {
    const { bytes, offset, timestampMs, keyBytes, headersAt, recordEnd } = this.#cursor
    const lacksKey = this.#rules.needsKeys && keyBytes < 0
    if (lacksKey && this.#withoutKey.length < toldCountMax) this.#withoutKey.push(this.#seen)
    if (offset !== this.#baseOffset + this.#seen) {
      const found = `record ${this.#seen} has offset delta ${offset - this.#baseOffset}`
      return refuseClaim(
        'INVALID_RECORD',
        `has invalid record offsets, ${found}: number them from 0`,
      )
    }
    if (timestampMs !== -1 && timestampMs < this.#rules.timestampMinMs) {
      const found = `has timestamp ${timestampMs} in record ${this.#seen}, too far in the past`
      return refuseClaim('INVALID_TIMESTAMP', `${found}: ${tooOldAdvice}`)
    }
    const headerCount = readHeaders(bytes, headersAt, recordEnd, headerCountMax + 1).length
    if (headerCount > headerCountMax) {
      const found = `has more than ${headerCountMax} headers in record ${this.#seen}`
      return refuseClaim('INVALID_RECORD', `${found}: send fewer`)
    }
    this.#workCount += 1 + Math.floor(headerCount / headersPerRecord)
    if (timestampMs > this.#maxMs) this.#maxMs = timestampMs
    this.#seen += 1
    return undefined
  }

  #end(): 'sound' | ClaimRefusal {
    const [first] = this.#withoutKey
    if (first !== undefined) {
      const message = `has no key in record ${first}: a compacted topic requires a key`
      return { ...refuseClaim('INVALID_RECORD', message), wrongRecords: this.#withoutKey }
    }
    if (this.#maxMs === this.#claimedMaxMs || this.#count === 0) return 'sound'
    const found = `its header says ${this.#claimedMaxMs}, its records ${this.#maxMs}`
    return refuseClaim(
      'INVALID_TIMESTAMP',
      `has an incorrect max timestamp, ${found}: correct the header`,
    )
  }
}
