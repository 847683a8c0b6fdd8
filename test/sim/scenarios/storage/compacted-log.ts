/**
 * Checks a log that may have been compacted. It tracks how far compaction may have reached, and verifies that the log
 * has every appended record except those that compaction may remove.
 */
import { offset } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import {
  compactionTask,
  keyedBatch,
  keyedRecordsOf,
  valuesByKey,
  type KeyedRecord,
} from './keyed-log.ts'

const keyCount = 7
const tombstoneShare = 0.15
const foreverMs = 1e12

/** An offset range of a log, as it was appended and as it was found. */
export interface ComparedLog {
  /** The batches as they were appended. */
  readonly appended: Uint8Array
  readonly found: Uint8Array
  readonly start: number
}

/** The compaction state of one log. */
export class CompactedLog {
  readonly #keepsTombstones: boolean
  readonly #onCompact: (upTo: number) => void
  /** Records at or above this offset were never eligible for compaction. */
  compactedTo = 0

  /** `keepsTombstones` means that no tombstone ever expires. `onCompact` is called before each compaction starts. */
  constructor(keepsTombstones: boolean, onCompact: (upTo: number) => void = () => undefined) {
    this.#keepsTombstones = keepsTombstones
    this.#onCompact = onCompact
  }

  /** Compacts all eligible segments. From then on, the log is never truncated below their end. */
  async compact(log: PartitionLog, clock: Clock, rolls = false): Promise<void> {
    const segments = rolls ? await log.roll() : log.segments()
    const durable = log.durableOffset()
    const sealed = segments.filter(({ isActive, next }) => !isActive && next <= durable)
    const upTo = sealed.at(-1)?.next ?? offset(0)
    this.compactedTo = Math.max(this.compactedTo, upTo)
    this.#onCompact(this.compactedTo)
    const deleteRetentionMs = this.#keepsTombstones ? foreverMs : 0
    await log.compact(compactionTask(log, clock, { upTo, deleteRetentionMs }))
  }

  /** Describes how the log differs from the records that it must have. Returns undefined if it is correct. */
  mismatch({ appended, found, start }: ComparedLog): string | undefined {
    const before = recordsFrom(appended, start)
    const after = recordsFrom(found, start)
    const remaining = new Set(after.map((record) => record.offset))
    const mismatched = firstMismatch(before, after)
    if (mismatched !== undefined) return mismatched
    const untouched = before.find(
      (each) => each.offset >= this.compactedTo && !remaining.has(each.offset),
    )
    if (untouched !== undefined)
      return `@${untouched.offset} is missing, but compaction only reached ${this.compactedTo}`
    // Records above `compactedTo` do not supersede anything.
    const eligible = before.filter((record) => record.offset < this.compactedTo)
    const newest = new Map(eligible.map((record) => [record.key, record]))
    for (const record of newest.values()) {
      const mayExpire = record.value === undefined && !this.#keepsTombstones
      if (!remaining.has(record.offset) && !mayExpire)
        return `the newest record of ${record.key} is missing`
    }
    const values = valuesByKey(after)
    const expected = valuesByKey(before)
    const other = [...values].find(([key, value]) => expected.get(key) !== value)
    return other === undefined ? undefined : `${other[0]} has reappeared with ${other[1]}`
  }
}

/** Draws a batch of records with few distinct keys, including some tombstones. */
export function drawKeyedBatch(
  spec: {
    readonly base: number
    readonly tag: string
    readonly bytes: number
    readonly epoch: number
  },
  random: Random,
): Uint8Array {
  const count = 1 + random.below(3)
  const records = Array.from({ length: count }, () => {
    const value = spec.tag.repeat(Math.ceil(spec.bytes / count / spec.tag.length))
    const isTombstone = random.chance(tombstoneShare)
    return [`key ${random.below(keyCount)}`, isTombstone ? undefined : value] as const
  })
  return keyedBatch(spec.base, records, spec.epoch)
}

/** Describes the first record of `after` that is missing from `before` or differs there. */
export function firstMismatch(
  before: readonly KeyedRecord[],
  after: readonly KeyedRecord[],
): string | undefined {
  const known = new Map(before.map((record) => [record.offset, record]))
  const mismatched = after.find((record) => {
    const appended = known.get(record.offset)
    return appended?.key !== record.key || appended.value !== record.value
  })
  return mismatched && `the record at ${mismatched.offset} differs from the appended one`
}

/** Returns the records at or above offset `from`. */
export function recordsFrom(batches: Uint8Array, from: number): readonly KeyedRecord[] {
  return keyedRecordsOf([batches]).filter((record) => record.offset >= offset(from))
}
