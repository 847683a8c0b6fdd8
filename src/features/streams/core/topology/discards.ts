/**
 * Counts the records for which a task's operators gave no result. The counts are committed in the metadata of the
 * task's offsets, so they survive restarts, and tools can read them without reaching the application.
 *
 * Format: `d=OPERATOR:LATE:DROPPED:UNMATCHED:CAUSE,OPERATOR...`.
 */
import { entryOf } from './offset-metadata.ts'
import { type Gap, isTimeGap, timeGaps } from './time/time-gaps.ts'

/** The first offset gives the counts this much space, even if that displaces changelog ranges. */
const entryBytesMin = 700
/** Stands for the operators that do not fit, and has the sums of their counts. */
const overflowName = 'other.operators'
const overflowBytesMax = 100

/** The recognized causes of missing results, each with its explanation and remedy. */
export const missCauses = {
  ...timeGaps,
  // Only release 0.5.0 commits this cause.
  'unknown-delay':
    'it has used stream time, because a processor before it buffers records or changes their timestamps. Set delayMsMax on each processor before it: its longest delay, or Infinity to keep stream time',
  'lagging-input':
    "its new records are more than 10 s older than those of a topic that it is joined with, so that topic waits. Let its producer catch up. For reference data, use builder.table(topic, { timestamp: () => 0 }). To join without waiting, set time: 'stream-time'",
  'newer-table':
    'its table rows have later timestamps than the records that look them up, and a record sees only older rows. For reference data, use builder.table(topic, { timestamp: () => 0 }) or globalTable',
  partitioner:
    'its input topics were written with different partitioners, so equal keys are in different partitions. Set partitioner=murmur2_random in librdkafka clients, or send the topic through repartition()',
  overflow:
    'these are the sums for the operators that do not fit in the metadata of the committed offsets. To see each one, shorten the operator names, or divide the subtopology with repartition()',
} as const

export type MissCause = keyof typeof missCauses

export interface OperatorDiscards {
  readonly operator: string
  lateCount: number
  /** Records that lacked a key or a value, were too far in the future, or failed and were skipped. */
  droppedCount: number
  unmatchedCount: number
  cause: MissCause | null
}

export class Discards {
  readonly #operators = new Map<string, OperatorDiscards>()

  /** Returns an operator's counts, for the caller to update. */
  of(operator: string): OperatorDiscards {
    let counts = this.#operators.get(operator)
    if (counts === undefined) {
      counts = { operator, lateCount: 0, droppedCount: 0, unmatchedCount: 0, cause: null }
      this.#operators.set(operator, counts)
    }
    return counts
  }

  all(): readonly OperatorDiscards[] {
    return [...this.#operators.values()].filter(
      (each) => each.lateCount + each.droppedCount + each.unmatchedCount > 0 || each.cause !== null,
    )
  }

  /** Adds the counts in an offset's metadata. Any client can commit metadata, so malformed items are ignored. */
  addCommitted(metadata: string): void {
    for (const item of entryOf(metadata, 'd=')?.split(',') ?? []) {
      const [, operator, late, dropped, unmatched, cause = ''] =
        /^([\w.-]+):(\d{1,15}):(\d{1,15}):(\d{1,15}):(.*)$/.exec(item) ?? []
      if (operator === undefined) continue
      const counts = this.of(operator)
      counts.lateCount += Number(late)
      counts.droppedCount += Number(dropped)
      counts.unmatchedCount += Number(unmatched)
      if (isMissCause(cause)) counts.cause = cause
    }
  }

  /** Replaces the gaps of the topology that committed the counts with those of the current one. */
  setGaps(gaps: readonly Gap[]): void {
    for (const counts of this.#operators.values())
      if (
        isTimeGap(counts.cause) ||
        counts.cause === 'lagging-input' ||
        counts.cause === 'unknown-delay'
      )
        counts.cause = null
    for (const { operator, cause } of gaps) this.of(operator).cause = cause
  }

  /**
   * Distributes the counts among a task's offsets, given the free bytes in the metadata of each, and returns each one's
   * entries. Operators with a known cause or with lost records come first.
   */
  entries(freeBytes: readonly number[]): readonly (readonly string[])[] {
    const offsets = freeBytes.map((bytes, at) => ({
      bytes: (at === 0 ? Math.max(bytes, entryBytesMin) - overflowBytesMax : bytes) - 'd='.length,
      items: [] as string[],
    }))
    const overflow = new Discards().of(overflowName)
    for (const counts of this.all().toSorted((one, other) => rankOf(one) - rankOf(other))) {
      const item = itemOf(counts)
      const offset = offsets.find(({ bytes }) => bytes > item.length)
      if (offset !== undefined && counts.cause !== 'overflow') {
        offset.items.push(item)
        offset.bytes -= item.length + 1
        continue
      }
      overflow.cause = 'overflow'
      overflow.lateCount += counts.lateCount
      overflow.droppedCount += counts.droppedCount
      overflow.unmatchedCount += counts.unmatchedCount
    }
    if (overflow.cause !== null) offsets[0]?.items.push(itemOf(overflow))
    return offsets.map(({ items }) => (items.length === 0 ? [] : [`d=${items.join(',')}`]))
  }
}

function rankOf({ cause, lateCount, droppedCount }: OperatorDiscards): number {
  if (cause !== null) return 0
  return lateCount + droppedCount > 0 ? 1 : 2
}

function itemOf(counts: OperatorDiscards): string {
  const { operator, lateCount, droppedCount, unmatchedCount, cause } = counts
  return `${operator.replaceAll(/[^\w.-]/g, '_')}:${lateCount}:${droppedCount}:${unmatchedCount}:${cause ?? ''}`
}

function isMissCause(text: string): text is MissCause {
  return Object.hasOwn(missCauses, text)
}
