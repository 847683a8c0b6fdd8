/**
 * One step of a topic search. A step ends at its time or byte limit, or when it has enough records, and returns the
 * remaining ranges. Each record appears in exactly one step. Records of one partition keep their order, and partitions
 * are merged by timestamp.
 */
import { Heap } from '../../../base/heap.ts'
import { type OffsetRange } from '../../../protocol/http/core/offset-ranges.ts'
import { type StepView } from '../../../protocol/http/core/views.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { partitionLeadersOf, type VisibleTopic } from '../visible-topics.ts'
import { RecordThreads } from '../record-threads.ts'
import { PartitionSearch, type Search } from './partition-search.ts'
import { type FoundRecord, pageBytesMax } from './shown-record.ts'

export interface StepLimits {
  readonly msMax: number
  readonly bytesMax: number
}

export interface Step {
  readonly records: readonly FoundRecord[]
  /** The remainder of each input range, possibly empty. The least-read partitions come first, for fairness. */
  readonly left: readonly OffsetRange[]
  readonly problems: StepView['problems']
}

/** Maximum number of partitions that are read concurrently. */
const concurrencyMax = 8
/** Maximum number of records that a step buffers before it merges them. */
const bufferedCountMax = 50_000
/** Without terms, each partition first reads this many times an equal share of the page. */
const shareMargin = 1.2

export async function runStep(
  search: Search,
  topic: VisibleTopic,
  ranges: readonly OffsetRange[],
  limits: StepLimits,
): Promise<Step> {
  const targets = partitionLeadersOf(topic)
  const openCount = ranges.filter(({ from, to }) => from < to).length
  const share = search.terms.length > 0 ? 1 : Math.min(1, shareMargin / openCount)
  const searches = ranges.flatMap((range) => {
    const target = targets[range.partition]
    return target === undefined ? [] : new PartitionSearch(search, target, range, share)
  })
  const { records, takenCounts } = await search.access.shared
    .service(RecordThreads)
    .steps.run(async () => readPage(search, searches, limits))
  const leastReadFirst = searches.toSorted((one, other) => one.readBytes - other.readBytes)
  const left = leastReadFirst.map((each) => each.remainingAfter(takenCounts.get(each) ?? 0))
  const problems = searches.flatMap((each) => {
    const { partition } = each.remainingAfter(0)
    return [...new Set(each.problems)].map((message) => ({ partition, message }))
  })
  return { records, left, problems }
}

async function readPage(
  search: Search,
  searches: readonly PartitionSearch[],
  { msMax, bytesMax }: StepLimits,
): Promise<Page> {
  const { access, terms, countMax } = search
  const { clock } = access.shared.started.ports
  const { deadlineAtMs, signal } = access.context(msMax)
  let readBytes = 0
  let bufferedCount = 0
  let addedBytes = 0
  // Without search terms, read every partition, so that the result is the newest or oldest records overall.
  const enoughCount = terms.length === 0 ? bufferedCountMax : countMax
  const isStepComplete = (): boolean =>
    readBytes >= bytesMax ||
    bufferedCount >= enoughCount ||
    clock.nowMs() >= deadlineAtMs ||
    signal?.aborted === true
  const advance = async (each: PartitionSearch): Promise<void> => {
    const before = { read: each.readBytes, found: each.foundBytes, count: each.found.length }
    await each.advance()
    readBytes += each.readBytes - before.read
    bufferedCount += Math.max(0, each.found.length - before.count)
    addedBytes += each.foundBytes - before.found
  }
  for (let open = searches; open.length > 0 && !isStepComplete();) {
    open = open.filter((each) => each.wantsMore())
    await mapBounded(concurrencyMax, open, async (each) => {
      if (isStepComplete() || !each.wantsMore()) return
      await advance(each)
      if (addedBytes < pageBytesMax) return
      addedBytes = 0
      // Free the records that can no longer be in the page.
      const { takenCounts } = new Page(search, searches).filled()
      for (const one of searches) one.keepOnly(takenCounts.get(one) ?? 0)
    })
  }
  const page = new Page(search, searches)
  while (terms.length === 0 && !isStepComplete()) {
    const behind = page.fill({ stopsAtUnread: true })
    if (behind === undefined) break
    behind.extend(page.spaceLeft())
    while (behind.wantsMore() && !isStepComplete()) await advance(behind)
    page.resume(behind)
  }
  return page.filled()
}

/** The next match of a partition. After its last match, the time of that match stands in for the unread records. */
interface Head {
  readonly search: PartitionSearch
  readonly record: FoundRecord | undefined
  /** Ascending in the order of the page. */
  readonly time: number
}

/** Merges the matches of the partitions by timestamp, up to the limits of a page. */
class Page {
  readonly records: FoundRecord[] = []
  readonly takenCounts = new Map<PartitionSearch, number>()
  readonly #countMax: number
  readonly #sign: number
  /** At equal times a match comes first, which may save a read. */
  readonly #heads = new Heap<Head>(
    (one, other) =>
      one.time < other.time ||
      (one.time === other.time && one.record !== undefined && other.record === undefined),
  )
  #bytes = 0

  constructor({ order, countMax }: Search, searches: readonly PartitionSearch[]) {
    this.#countMax = countMax
    this.#sign = order === 'oldest' ? 1 : -1
    for (const each of searches) this.resume(each)
  }

  spaceLeft(): { readonly count: number; readonly bytes: number } {
    return { count: this.#countMax - this.records.length, bytes: pageBytesMax - this.#bytes }
  }

  /** With `stopsAtUnread`, returns the partition whose unread records may come next. Read them, then call `resume`. */
  fill({ stopsAtUnread }: { readonly stopsAtUnread: boolean }): PartitionSearch | undefined {
    while (this.records.length < this.#countMax && this.#bytes < pageBytesMax) {
      const head = this.#heads.pop()
      if (head === undefined) break
      const { search, record, time } = head
      if (record === undefined) {
        if (stopsAtUnread && search.hasUnread()) return search
        continue
      }
      this.records.push(record)
      this.#bytes += record.to - record.from
      this.takenCounts.set(search, (this.takenCounts.get(search) ?? 0) + 1)
      if (!this.resume(search)) this.#heads.push({ search, record: undefined, time })
    }
    return undefined
  }

  filled(): this {
    this.fill({ stopsAtUnread: false })
    return this
  }

  /** Offers the partition's next match. Returns false if it has none. */
  resume(search: PartitionSearch): boolean {
    const record = search.found[this.takenCounts.get(search) ?? 0]
    if (record === undefined) return false
    this.#heads.push({ search, record, time: this.#sign * record.timestampMs })
    return true
  }
}
