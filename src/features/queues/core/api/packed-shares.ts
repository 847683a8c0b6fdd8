/**
 * The short form of first deliveries and their accepts in a share fetch. In a group that is ordered by key, nearly every
 * record is a separate range, and a message for each would cost more than running an empty job. Only the sender and
 * the receiver of a request see this form.
 */
import { offset } from '../../../../base/id.ts'
import {
  type AcquiredRange,
  type Acknowledgement,
  type OffsetRange,
  type OffsetRuns,
  type SharePartitionFetch,
  type SharePartitionFetched,
} from './share-groups.ts'

const lengthMax = 2 ** 32 - 1

/** Moves the plain accepts of first deliveries to `accepted`. */
export function packAccepts(entry: SharePartitionFetch): SharePartitionFetch {
  const isPlain = ({ type, deliveryCount, report }: Acknowledgement): boolean =>
    type === 'accept' && deliveryCount === 1 && report === undefined
  const accepted = runsOf(entry.acknowledgements.filter(isPlain).sort(byOffset))
  if (accepted === undefined) return entry
  const acknowledgements = entry.acknowledgements.filter((ack) => !isPlain(ack))
  return { ...entry, acknowledgements, accepted }
}

export function unpackAccepts(packed: SharePartitionFetch): SharePartitionFetch {
  if (packed.accepted === undefined) return packed
  const { accepted, ...entry } = packed
  const acknowledgements = [...entry.acknowledgements]
  forEachRun(accepted, (first, last) => {
    acknowledgements.push({ first, last, type: 'accept', deliveryCount: 1 })
  })
  return { ...entry, acknowledgements }
}

/** Moves the first deliveries to `firstDeliveries`. */
export function packAcquired(fetched: SharePartitionFetched): SharePartitionFetched {
  const firstDeliveries = runsOf(fetched.acquired.filter((one) => one.deliveryCount === 1))
  if (firstDeliveries === undefined) return fetched
  const acquired = fetched.acquired.filter((one) => one.deliveryCount !== 1)
  return { ...fetched, acquired, firstDeliveries }
}

export function unpackAcquired(packed: SharePartitionFetched): SharePartitionFetched {
  if (packed.firstDeliveries === undefined) return packed
  const { firstDeliveries, ...fetched } = packed
  const acquired: AcquiredRange[] = [...fetched.acquired]
  forEachRun(firstDeliveries, (first, last) => {
    acquired.push({ first, last, deliveryCount: 1 })
  })
  if (fetched.acquired.length > 0) acquired.sort(byOffset)
  return { ...fetched, acquired }
}

/** Returns undefined if there are no ranges, or they overlap, descend or lie too far apart. */
function runsOf(ranges: readonly OffsetRange[]): OffsetRuns | undefined {
  const first = ranges[0]?.first
  if (first === undefined) return undefined
  const lengths: number[] = []
  let next: number = first
  for (const range of ranges) {
    if (range.first < next || range.last - next >= lengthMax) return undefined
    if (lengths.length > 0) lengths.push(range.first - next)
    lengths.push(range.last + 1 - range.first)
    next = range.last + 1
  }
  return { first, lengths }
}

/** Ignores empty runs, and those beyond the largest offset. */
function forEachRun(
  { first, lengths }: OffsetRuns,
  visit: (first: OffsetRange['first'], last: OffsetRange['last']) => void,
): void {
  let next: number = first
  for (let index = 0; index < lengths.length; index += 2) {
    const end = next + (lengths[index] ?? 0)
    if (end > Number.MAX_SAFE_INTEGER) return
    if (end > next) visit(offset(next), offset(end - 1))
    next = end + (lengths[index + 1] ?? 0)
  }
}

function byOffset(one: OffsetRange, other: OffsetRange): number {
  return one.first - other.first
}
