/**
 * The records of `TOPIC.settled`, which list the retried and deleted records of a dead-letter topic. The SDK writes them
 * and omits those offsets from its lists. Partition leaders read them, because retention spares all other dead letters.
 */
import { textOf, utf8 } from '../../../base/bytes.ts'
import { partitionOrigins, type TopicOrigin } from '../../../config/record-origins.ts'

export type HandledRange = [from: number, to: number]

/** Stored as JSON: `{"topicId":"…","action":"retry","partition":0,"ranges":[[3,5]]}` for offsets 3 and 4. */
export interface HandledRanges {
  readonly topicId: string
  readonly action: string
  readonly partition: number
  readonly ranges: readonly HandledRange[]
}

export function encodeHandledRanges(handled: HandledRanges): Uint8Array {
  return utf8(JSON.stringify(handled))
}

/** Returns undefined for any other value. */
export function decodeHandledRanges(value: Uint8Array | undefined): HandledRanges | undefined {
  try {
    const handled = JSON.parse(textOf(value ?? new Uint8Array(0))) as HandledRanges // decoder: checked below
    const isValid = handled.ranges.every(
      ([from, to]) => Number.isInteger(from) && Number.isInteger(to),
    )
    return isValid ? handled : undefined
  } catch {
    return undefined
  }
}

/** The handled offsets of one dead-letter topic. Add all ranges before the first query. */
export class HandledOffsets {
  readonly #topicId: string
  readonly #origins: readonly TopicOrigin[]
  /** In descending order once queried, so that passed ranges are popped from the end. */
  readonly #ranges = new Map<number, HandledRange[]>()
  #isSorted = false

  /** The ranges of an earlier topic apply only if this one is a copy of it. */
  constructor(topicId: string, origins: readonly TopicOrigin[]) {
    this.#topicId = topicId
    this.#origins = origins
  }

  add({ topicId, partition, ranges }: HandledRanges): void {
    const end =
      topicId === this.#topicId
        ? Infinity
        : (partitionOrigins(this.#origins, partition).find((one) => one.topicId === topicId)
            ?.endOffset ?? 0)
    const known = this.#ranges.getOrInsert(partition, [])
    for (const [from, to] of ranges) if (from < end) known.push([from, Math.min(to, end)])
  }

  /** The offsets of a partition must be queried in ascending order. */
  has(partition: number, offset: number): boolean {
    if (!this.#isSorted)
      for (const ranges of this.#ranges.values()) ranges.sort(([left], [right]) => right - left)
    this.#isSorted = true
    const ranges = this.#ranges.get(partition) ?? []
    while ((ranges.at(-1)?.[1] ?? Infinity) <= offset) ranges.pop()
    return offset >= (ranges.at(-1)?.[0] ?? Infinity)
  }
}
