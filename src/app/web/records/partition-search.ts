/**
 * Searches an offset range of one partition during a step, one fetch at a time, oldest first or newest first. A log can
 * only be read forwards, so newest-first reads growing windows: for example the last 100 offsets, then the 400 before
 * them, up to about a megabyte each.
 */
import { releaseSlice } from '../../../base/buffer-refcount.ts'
import { offset } from '../../../base/id.ts'
import {
  isRetriable,
  outcomeOf,
  reject,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import {
  type Isolation,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../protocol/core/api/fetch.ts'
import { type OffsetRange } from '../../../protocol/http/core/offset-ranges.ts'
import { errorOfRejection } from '../../../client/errors.ts'
import { brokerTimeoutMs, type PartitionWithLeader, noLeader } from '../partition-offsets.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { findAbortedBatches, noAbortedBatches } from './aborted-batches.ts'
import { type RecordMatcher } from './record-matcher.ts'
import { type ScanResult, type ScanRequest } from './scan.ts'
import { type FoundRecord, foundRecordsOf, pageBytesMax } from './shown-record.ts'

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
/** A partition that has filled its share of the page reads at most this many times as much next. */
const shareGrowth = 4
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
  /** The size of the JSON of all matches so far. */
  foundBytes = 0
  readonly #search: Search
  readonly #target: PartitionWithLeader
  readonly #range: OffsetRange
  /** The offsets that have not been scanned yet. */
  #remaining: OffsetRange
  /** The number and size of the matches at which reading pauses. */
  #countMax: number
  #bytesMax: number
  #windowCount: number
  /** Set when the partition has failed, or has more matches than fit in the page. */
  #isDone = false

  /** `share` is the part of the page that this partition is expected to fill. */
  constructor(search: Search, target: PartitionWithLeader, range: OffsetRange, share: number) {
    this.#search = search
    this.#target = target
    this.#range = range
    this.#remaining = range
    this.#countMax = Math.ceil(share * search.countMax)
    this.#bytesMax = Math.ceil(share * pageBytesMax)
    this.#windowCount = search.terms.length === 0 ? this.#countMax : 256
  }

  hasUnread(): boolean {
    return !this.#isDone && this.#remaining.from < this.#remaining.to
  }

  wantsMore(): boolean {
    return (
      this.hasUnread() && this.found.length < this.#countMax && this.foundBytes < this.#bytesMax
    )
  }

  /** Raises the share of a partition whose matches are all in the page, given the space that the page has left. */
  extend(left: { readonly count: number; readonly bytes: number }): void {
    const { found, foundBytes } = this
    this.#countMax = found.length + Math.min(left.count, shareGrowth * found.length + 1)
    this.#bytesMax = foundBytes + Math.min(left.bytes, shareGrowth * foundBytes + 1)
  }

  /** Reads one more fetch or window. */
  async advance(): Promise<void> {
    if (this.#search.order === 'newest') return this.#readWindow()
    const scanned = await this.#read(this.#remaining)
    // `keepOnly` may have ended the search during the read.
    if (scanned === undefined || this.#isDone) return
    this.#add(foundRecordsOf(scanned.found))
    this.#remaining = { ...this.#remaining, from: scanned.reached }
  }

  /** The range that remains after the caller has taken the first `takenCount` matches. */
  remainingAfter(takenCount: number): OffsetRange {
    const next = this.found[takenCount]?.offset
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

  #add(records: readonly FoundRecord[]): void {
    for (const record of records) {
      this.found.push(record)
      this.foundBytes += record.to - record.from
    }
  }

  async #readWindow(): Promise<void> {
    const { terms } = this.#search
    const countMax = this.#countMax - this.found.length
    const { partition, to } = this.#remaining
    const start = Math.max(this.#remaining.from, to - this.#windowCount)
    const pieces: ScanResult[] = []
    for (let from = start; from < to; from = pieces.at(-1)?.reached ?? to) {
      if (pieces.length === windowFetchCountMax) {
        this.#windowCount = Math.ceil((to - start) / 8)
        return this.#readWindow()
      }
      const scanned = await this.#read({ partition, from, to })
      if (scanned === undefined || this.#isDone) return
      pieces.push(scanned)
    }
    const lastPartial = pieces.findLastIndex(({ hasOlder }) => hasOlder)
    const found = pieces
      .slice(Math.max(0, lastPartial))
      .toReversed()
      .flatMap((piece) => foundRecordsOf(piece.found))
      .slice(0, countMax)
    this.#add(found)
    // If the match limit was reached, the window may hold older matches, so it is not finished.
    const isAll = found.length < countMax && lastPartial < 0
    const end = isAll ? start : (found.at(-1)?.offset ?? start)
    this.#remaining = { ...this.#remaining, to: end }
    const plainBytes = pieces.reduce((sum, piece) => sum + piece.plainBytes, 1)
    const growth = Math.min(terms.length === 0 ? 4 : 16, (0.9 * fetchBytes) / plainBytes)
    this.#windowCount = Math.ceil((to - start) * growth)
  }

  /** Returns undefined if the partition is temporarily unreadable. Throws `SluiceError` for a permanent error. */
  async #read(range: OffsetRange): Promise<ScanResult | undefined> {
    const { isolation, matcher, topic, order } = this.#search
    const limits = {
      countMax: this.#countMax - this.found.length,
      bytesMax: this.#bytesMax - this.foundBytes,
    }
    const position = { fetchOffset: offset(range.from), bytesMax: this.#nextFetchBytes(limits) }
    const { error, records } = await this.#fetch(position)
    const { ranges: aborted, knownTo } =
      isolation === 'committed'
        ? noAbortedBatches
        : await findAbortedBatches(
            records,
            async () => (await this.#fetch({ ...position, hidesAborted: true })).records,
          )
    const known = { ...range, to: Math.min(range.to, knownTo) }
    const fetchedBytes = records.reduce((sum, batches) => sum + batches.length, 0)
    const scanned =
      fetchedBytes === 0
        ? undefined
        : await matcher.scan({ topic, range: known, aborted, order, ...limits }, records)
    for (const slice of records) releaseSlice(slice)
    this.readBytes += Math.max(fetchedBytes, scanned?.plainBytes ?? 0)
    this.problems.push(...(scanned?.batchErrors ?? []))
    if (scanned !== undefined && scanned.reached > range.from) return scanned
    this.problems.push(
      transientErrorMessage(error === undefined ? emptyFetch : { ok: false, ...error }),
    )
    this.#isDone = true
    return undefined
  }

  async #fetch(
    position: Pick<PartitionFetch, 'fetchOffset' | 'bytesMax' | 'hidesAborted'>,
  ): Promise<Pick<PartitionFetched, 'error' | 'records'>> {
    const { access, isolation } = this.#search
    const { topicId, partition, leader } = this.#target
    const { bytesMax } = position
    const partitions = [{ topicId, partition, ...position }]
    const request = { waitMsMax: 500, bytesMin: 1, bytesMax, isolation, partitions }
    const outcome =
      leader === undefined
        ? noLeader
        : await access.requestBroker(leader, { api: 'fetch', request }, brokerTimeoutMs)
    if (!outcome.ok) return { error: outcome, records: [] }
    return outcome.value.partitions[0] ?? { records: [] }
  }

  /** Without terms, the records so far show how many bytes the rest of the share needs. */
  #nextFetchBytes({ countMax, bytesMax }: Pick<ScanRequest, 'countMax' | 'bytesMax'>): number {
    if (this.readBytes === 0) return firstFetchBytes
    const { terms, order } = this.#search
    if (terms.length > 0 || order === 'newest' || this.found.length === 0) return fetchBytes
    const neededBytes = Math.min(bytesMax, (countMax * this.foundBytes) / this.found.length)
    return Math.min(fetchBytes, firstFetchBytes + Math.ceil(neededBytes))
  }
}

/** Returns the message of a transient error on one partition. Throws any other error, such as a missing ACL. */
export function transientErrorMessage(rejection: Rejection): string {
  const { code, message } = rejection
  if (isRetriable(code) || outcomeOf(code) === 'unknown' || code === 'OFFSET_OUT_OF_RANGE')
    return message
  throw errorOfRejection(rejection)
}
