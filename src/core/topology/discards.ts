/**
 * Counts the records for which a task's operators gave no result. The counts are committed in the metadata of the
 * task's offsets, so they survive restarts, and tools can read them without reaching the application.
 *
 * Format: `d=OPERATOR:LATE:DROPPED:UNMATCHED:CAUSE,OPERATOR...`.
 */
import { entryOf } from './offset-metadata.ts'

/** The first offset gives the counts this much space, even if that displaces changelog ranges. */
const entryBytesMin = 700
/** Stands for the operators that do not fit, and has the sums of their counts. */
const overflowName = 'other.operators'
const overflowBytesMax = 100

/** The places in a topology that watermarks do not fully cross. `TimePlan.gaps` has those that are known at startup. */
const timeGaps = {
  'intermediate-topic':
    'it has written a record out of event-time order to a topic that this topology reads again. The topic cannot carry its position, so a backlog can change what joins and suppress make of it. Keep writing the topic, but continue from repartition() instead of reading it',
  'reread-timestamp':
    'it reads a topic that this topology also writes, with a timestamp function. If that returns a time before the record timestamp, a backlog can make records late. Remove the function, and set the time before writing: in the first source, or in a processor with delayMsMax',
  'topic-cycle':
    'its records lead to further records in the topic that it reads, which may be late or change a table too late. Write each pass to a separate topic, or keep the state in an aggregate',
  'chosen-topic':
    'it reads a topic that a function in to() has chosen, so it does not wait for that writer, and a backlog can make records late. Separate those records with split(), and pass the topic itself to to()',
  'unknown-delay':
    'its timestamps do not follow the watermark, so windows and joins from here on use stream time. They may drop records, or close only when newer records reach their task. Set delayMsMax on the processor that buffers records or changes their timestamps',
  'unstorable-record':
    'a record could not wait for its turn, so a backlog can change the results. It contains a class instance and has no serde that restores it. Use plain data, or pass such a serde to the operator that produces it',
  'late-row':
    'a table row arrived after a newer record had looked up its key. To make the stream wait longer for the table, raise idlePartitionMs. For rows that are out of order, use historyMs and graceMs',
  'newer-row':
    'an out-of-order record has looked up a row that a newer record may have changed or deleted, so the result can depend on the partition count and the backlog. Read the table with builder.table(topic, { store, historyMs }). For reference data, use { timestamp: () => 0 }',
  'lagging-input':
    "its new records are more than 10 s older than those of a topic that it is joined with, so that topic waits. Let its producer catch up. For reference data, use builder.table(topic, { timestamp: () => 0 }). To join without waiting, set time: 'stream-time'",
  'own-global-table':
    'it looks up a global table that this topology writes, and does not wait for those rows, so a backlog can change the results. Read the topic with builder.table(), and set the lookup key with selectKey()',
  'equal-times':
    'more than 50,000 of its records have the same time, so those of different partitions are processed in arrival order. If their order matters, give them distinct timestamps',
} as const

export type TimeGap = keyof typeof timeGaps

export function isTimeGap(cause: string | null): cause is TimeGap {
  return Object.hasOwn(timeGaps, cause ?? '')
}

/** The recognized causes of missing results, each with its explanation and remedy. */
export const missCauses = {
  ...timeGaps,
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
  setGaps(
    gaps: readonly { readonly node: { readonly name: string }; readonly cause: TimeGap }[],
  ): void {
    for (const counts of this.#operators.values()) if (isTimeGap(counts.cause)) counts.cause = null
    for (const { node, cause } of gaps) this.of(node.name).cause = cause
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
