/**
 * Counts the records for which a task's operators gave no result. The counts are committed in the metadata of one of the
 * task's offsets, so they survive restarts, and tools can read them without reaching the application.
 *
 * Format: `d=OPERATOR:LATE:DROPPED:UNMATCHED:CAUSE,OPERATOR...`.
 */
import { entryOf } from './offset-metadata.ts'

/** Operators that do not fit are omitted. */
const entryBytesMax = 700

/** The places in a topology that watermarks do not fully cross (`TimePlan.gaps`). */
const timeGaps = {
  'own-repartition':
    'it may miss table rows or see them early, because its task also writes a repartition topic that the join depends on. Send both sides of the join through repartition()',
  'intermediate-topic':
    'it reads a topic that this topology also writes, whose records are not in event-time order. After a backlog, records may be late or see other table rows. Use repartition() instead of reading that topic',
  'unknown-delay':
    'it may forward any timestamp, so the windows and joins after it use stream time, and close only when newer records reach their task. For a processor, set delayMsMax, which is 0 if it keeps the timestamps',
  'second-timestamp':
    'another source reads its topic with another timestamp function, which sets the watermark. The windows and joins after this source use stream time. Pass the same function to both, or use two applications',
} as const

export type TimeGap = keyof typeof timeGaps

/** The recognized causes of missing results, each with its explanation and remedy. */
export const missCauses = {
  ...timeGaps,
  'newer-table':
    'its table rows have later timestamps than the records that look them up, and a record sees only older rows. For reference data, use builder.table(topic, { timestamp: () => 0 }) or globalTable',
  partitioner:
    'its input topics were written with different partitioners, so equal keys are in different partitions. Set partitioner=murmur2_random in librdkafka clients, or send the topic through repartition()',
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
  setGaps(
    gaps: readonly { readonly node: { readonly name: string }; readonly cause: TimeGap }[],
  ): void {
    for (const counts of this.#operators.values())
      if (Object.hasOwn(timeGaps, counts.cause ?? '')) counts.cause = null
    for (const { node, cause } of gaps) this.of(node.name).cause = cause
  }

  /** Returns the entry for an offset's metadata, or none if nothing was discarded. */
  entries(): readonly string[] {
    const items = this.all().map(({ operator, lateCount, droppedCount, unmatchedCount, cause }) => {
      return `${operator.replaceAll(/[^\w.-]/g, '_')}:${lateCount}:${droppedCount}:${unmatchedCount}:${cause ?? ''},`
    })
    const text = items.join('')
    const end = text.lastIndexOf(',', entryBytesMax)
    return end < 0 ? [] : [`d=${text.slice(0, end)}`]
  }
}

function isMissCause(text: string): text is MissCause {
  return Object.hasOwn(missCauses, text)
}
