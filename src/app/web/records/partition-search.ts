/**
 * Searches an offset range of one partition during a step, one fetch at a time, oldest first or newest first. A log can
 * only be read forwards, so newest-first reads growing windows: for example the last 100 offsets, then the 400 before
 * them, up to about a megabyte each.
 */
import { offset } from '../../../base/id.ts'
import {
  isRetriable,
  outcomeOf,
  reject,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../protocol/core/api/fetch.ts'
import { type OffsetRange } from '../../../protocol/http/core/offset-ranges.ts'
import { errorOfRejection } from '../../../client/errors.ts'
import { brokerTimeoutMs, type PartitionWithLeader, noLeader } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { type RecordMatcher } from './record-matcher.ts'
import { type ScanResult, type ScanRequest } from './scan.ts'
import { type FoundRecord } from './shown-record.ts'

/** The parameters that all partitions of a step share. */
export interface Search extends Pick<ScanRequest, 'topic' | 'terms' | 'countMax' | 'order'> {
  readonly access: ClusterAccess
  readonly isolation: Isolation
  readonly matcher: RecordMatcher
}

/** Most reads need only a few records, so the first fetch is small. */
const firstFetchBytes = 64 * 1024
const fetchBytes = 1024 * 1024
/** A window that needs more fetches than this is restarted with a smaller size. */
const windowFetchCountMax = 4
const emptyFetch = reject(
  'REQUEST_TIMED_OUT',
  'The leader has not returned any records yet: resume from the cursor.',
)

export class PartitionSearch {
  /** The matches, in search order. */
  readonly found: FoundRecord[] = []
  readonly problems: string[] = []
  /** The bytes fetched or decompressed, whichever is larger. */
  readBytes = 0
  readonly #search: Search
  readonly #target: PartitionWithLeader
  readonly #range: OffsetRange
  /** The offsets that have not been scanned yet. */
  #remaining: OffsetRange
  #windowCount: number
  /** Set when the partition has failed, or has more matches than fit in the page. */
  #isDone = false

  constructor(search: Search, target: PartitionWithLeader, range: OffsetRange) {
    this.#search = search
    this.#target = target
    this.#range = range
    this.#remaining = range
    this.#windowCount = search.terms.length === 0 ? search.countMax : 256
  }

  wantsMore(): boolean {
    return (
      !this.#isDone &&
      this.#remaining.from < this.#remaining.to &&
      this.found.length < this.#search.countMax
    )
  }

  /** Reads one more fetch or window, and returns the records that it added to `found`. */
  async advance(): Promise<readonly FoundRecord[]> {
    if (this.#search.order === 'newest') return this.#readWindow()
    const scanned = await this.#read(this.#remaining)
    // `keepOnly` may have ended the search during the read.
    if (scanned === undefined || this.#isDone) return []
    this.found.push(...scanned.found)
    this.#remaining = { ...this.#remaining, from: scanned.reached }
    return scanned.found
  }

  /** The range that remains after the caller has taken the first `takenCount` matches. */
  remainingAfter(takenCount: number): OffsetRange {
    const next = this.found[takenCount]?.record.offset
    if (next === undefined) return this.#remaining
    return this.#search.order === 'newest'
      ? { ...this.#range, to: next + 1 }
      : { ...this.#range, from: next }
  }

  /** Drops the matches after the first `count`, and leaves their offsets to the next step. */
  keepOnly(count: number): void {
    if (count >= this.found.length) return
    this.#remaining = this.remainingAfter(count)
    this.found.length = count
    this.#isDone = true
  }

  async #readWindow(): Promise<readonly FoundRecord[]> {
    const { countMax, terms } = this.#search
    const { partition, to } = this.#remaining
    const start = Math.max(this.#remaining.from, to - this.#windowCount)
    const pieces: ScanResult[] = []
    for (let from = start; from < to; from = pieces.at(-1)?.reached ?? to) {
      if (pieces.length === windowFetchCountMax) {
        this.#windowCount = Math.ceil((to - start) / 8)
        return this.#readWindow()
      }
      const scanned = await this.#read({ partition, from, to })
      if (scanned === undefined || this.#isDone) return []
      pieces.push(scanned)
    }
    const lastPartial = pieces.findLastIndex(({ hasOlder }) => hasOlder)
    const found = pieces
      .slice(Math.max(0, lastPartial))
      .flatMap((piece) => piece.found)
      .slice(-countMax)
      .toReversed()
    this.found.push(...found)
    // If the match limit was reached, the window may hold older matches, so it is not finished.
    const isAll = found.length < countMax && lastPartial < 0
    const end = isAll ? start : (found.at(-1)?.record.offset ?? start)
    this.#remaining = { ...this.#remaining, to: end }
    const plainBytes = pieces.reduce((sum, piece) => sum + piece.plainBytes, 1)
    const growth = Math.min(terms.length === 0 ? 4 : 16, (0.9 * fetchBytes) / plainBytes)
    this.#windowCount = Math.ceil((to - start) * growth)
    return found
  }

  /** Returns undefined if the partition is temporarily unreadable. Throws `SluiceError` for a permanent error. */
  async #read(range: OffsetRange): Promise<ScanResult | undefined> {
    const { access, isolation, matcher, topic, countMax, order } = this.#search
    const { topicId, partition, leader } = this.#target
    const bytesMax = this.readBytes === 0 ? firstFetchBytes : fetchBytes
    const partitions = [{ topicId, partition, fetchOffset: offset(range.from), bytesMax }]
    const request = { waitMsMax: 500, bytesMin: 1, bytesMax, isolation, partitions }
    const outcome =
      leader === undefined
        ? noLeader
        : await access.requestBroker(leader, { api: 'fetch', request }, brokerTimeoutMs)
    const { error, records = [] } = outcome.ok
      ? (outcome.value.partitions[0] ?? {})
      : { error: outcome }
    const fetchedBytes = records.reduce((sum, batches) => sum + batches.length, 0)
    const scanned =
      fetchedBytes === 0
        ? undefined
        : await matcher.scan({ topic, range, countMax, order }, records)
    this.readBytes += Math.max(fetchedBytes, scanned?.plainBytes ?? 0)
    this.problems.push(...(scanned?.batchErrors ?? []))
    if (scanned !== undefined && scanned.reached > range.from) return scanned
    this.problems.push(
      transientErrorMessage(error === undefined ? emptyFetch : { ok: false, ...error }),
    )
    this.#isDone = true
    return undefined
  }
}

/** Returns the message of a transient error on one partition. Throws any other error, such as a missing ACL. */
export function transientErrorMessage(rejection: Rejection): string {
  const { code, message } = rejection
  if (isRetriable(code) || outcomeOf(code) === 'unknown' || code === 'OFFSET_OUT_OF_RANGE')
    return message
  throw errorOfRejection(rejection)
}
