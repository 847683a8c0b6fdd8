/**
 * One step of a topic search. A step ends at its time or byte limit, or when it has enough records, and returns the
 * remaining ranges. Each record appears in exactly one step. Records of one partition keep their order, and partitions
 * are merged by timestamp.
 */
import { Heap } from '../../../base/heap.ts'
import { type OffsetRange } from '../../../protocol/http/core/offset-ranges.ts'
import { type RecordView, type StepView } from '../../../protocol/http/core/views.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { partitionLeadersOf, type VisibleTopic } from '../visible-topics.ts'
import { Scanner } from '../scanner.ts'
import { PartitionSearch, type Search } from './partition-search.ts'
import { type FoundRecord, pageBytesMax } from './shown-record.ts'

export interface StepLimits {
  readonly msMax: number
  readonly bytesMax: number
}

export interface Step {
  readonly records: readonly RecordView[]
  /** The remainder of each input range, possibly empty. The least-read partitions come first, for fairness. */
  readonly left: readonly OffsetRange[]
  readonly problems: StepView['problems']
}

/** Maximum number of partitions that are read concurrently. */
const concurrencyMax = 8
/** Maximum number of records that a step buffers before it merges them. */
const bufferedCountMax = 50_000

export async function runStep(
  search: Search,
  topic: VisibleTopic,
  ranges: readonly OffsetRange[],
  limits: StepLimits,
): Promise<Step> {
  const targets = partitionLeadersOf(topic)
  const searches = ranges.flatMap((range) => {
    const target = targets[range.partition]
    return target === undefined ? [] : new PartitionSearch(search, target, range)
  })
  await search.access.shared
    .service(Scanner)
    .steps.run(async () => readAll(search, searches, limits))
  const { records, takenCounts } = merged(search, searches)
  const leastReadFirst = searches.toSorted((one, other) => one.readBytes - other.readBytes)
  const left = leastReadFirst.map((each) => each.remainingAfter(takenCounts.get(each) ?? 0))
  const problems = searches.flatMap((each) => {
    const { partition } = each.remainingAfter(0)
    return [...new Set(each.problems)].map((message) => ({ partition, message }))
  })
  return { records, left, problems }
}

async function readAll(
  search: Search,
  searches: readonly PartitionSearch[],
  { msMax, bytesMax }: StepLimits,
): Promise<void> {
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
  for (let open = searches; open.length > 0 && !isStepComplete();) {
    open = open.filter((each) => each.wantsMore())
    await mapBounded(concurrencyMax, open, async (each) => {
      if (isStepComplete() || !each.wantsMore()) return
      const bytesBefore = each.readBytes
      const added = await each.advance()
      readBytes += each.readBytes - bytesBefore
      bufferedCount += added.length
      for (const { bytes } of added) addedBytes += bytes
      if (addedBytes < pageBytesMax) return
      addedBytes = 0
      // Free the records that can no longer be in the page.
      const { takenCounts } = merged(search, searches)
      for (const one of searches) one.keepOnly(takenCounts.get(one) ?? 0)
    })
  }
}

function merged(
  { order, countMax }: Search,
  searches: readonly PartitionSearch[],
): {
  readonly records: readonly RecordView[]
  readonly takenCounts: ReadonlyMap<PartitionSearch, number>
} {
  const takenCounts = new Map<PartitionSearch, number>()
  const nextOf = (each: PartitionSearch): FoundRecord | undefined =>
    each.found[takenCounts.get(each) ?? 0]
  const sign = order === 'oldest' ? 1 : -1
  const timeOf = (each: PartitionSearch): number => sign * (nextOf(each)?.record.timestampMs ?? 0)
  const heads = new Heap<PartitionSearch>((one, other) => timeOf(one) < timeOf(other))
  for (const each of searches) if (each.found.length > 0) heads.push(each)
  const records: RecordView[] = []
  let bytes = 0
  for (let head = heads.pop(); head !== undefined; head = heads.pop()) {
    const next = nextOf(head)
    if (next === undefined || records.length >= countMax || bytes >= pageBytesMax) break
    records.push(next.record)
    bytes += next.bytes
    takenCounts.set(head, (takenCounts.get(head) ?? 0) + 1)
    if (nextOf(head) !== undefined) heads.push(head)
  }
  return { records, takenCounts }
}
