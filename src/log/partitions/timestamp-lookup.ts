/**
 * Finds records by timestamp for ListOffsets. The log locates a candidate batch by its max timestamp, and this class
 * scans its records. The header may overstate them, if the batch was not validated on produce or compaction emptied it,
 * and the search then continues with later batches.
 *
 * Invariants:
 * - At most `widthMax` batches are decompressed at a time, each limited to `inflatedBytesMax`. The scan yields to the
 *   event loop every `recordsPerTurn` records.
 * - A batch that cannot be decoded counts as a match, so that consumers hit its error instead of silently skipping it.
 */
import { MalformedBytesError } from '../../base/bytes.ts'
import { type Offset } from '../../base/id.ts'
import { baseOffset, maxTimestampMs, nextOffset } from '../../protocol/core/record/batch-header.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Compressor, openBatch } from '../../ports/compressor.ts'
import { StorageFault } from '../../ports/fault.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type PartitionLog } from '../storage/partition-log.ts'

/** The methods of a log that a lookup needs. */
export type TimedLog = Pick<PartitionLog, 'startOffset' | 'batchAtTime' | 'greatestTimestampMs'>

export interface TimestampAndOffset {
  readonly offset: Offset
  readonly timestampMs: number
}

/** A lookup searches below `upTo` and stops at the deadline. */
export interface LookupLimits {
  readonly upTo: Offset
  readonly deadlineAtMs: number
}

const widthMax = 2
/** A request has one lookup at a time, and the listeners' item budget limits the requests in flight. */
const waitingCountMax = 1_000_000
/** About a millisecond of work. */
const recordsPerTurn = 10_000

export class TimestampLookup {
  readonly #compressor: Compressor
  readonly #clock: Clock
  readonly #semaphore = new Semaphore({ concurrencyMax: widthMax, queueCountMax: waitingCountMax })

  constructor(ports: { readonly compressor: Compressor; readonly clock: Clock }) {
    this.#compressor = ports.compressor
    this.#clock = ports.clock
  }

  /** Finds the first record, in offset order, whose timestamp is at least `timestampMs`. Throws like a log read. */
  async firstAt(
    log: TimedLog,
    timestampMs: number,
    limits: LookupLimits,
  ): Promise<TimestampAndOffset | 'none' | 'late'> {
    const found = await this.#search(log, timestampMs, limits)
    return typeof found === 'number' ? 'none' : found
  }

  /** Finds the first record with the largest timestamp (KIP-734). Throws like a log read. */
  async maxTimestamp(
    log: TimedLog,
    limits: LookupLimits,
  ): Promise<TimestampAndOffset | 'none' | 'late'> {
    let earlierMs = -1
    for (let below = Infinity; ;) {
      const declaredMs = await log.greatestTimestampMs({ upTo: limits.upTo, below })
      // A batch whose header overstates its timestamps may still hold a later record than any other batch.
      const timestampMs = Math.max(declaredMs, earlierMs)
      if (timestampMs < 0) return 'none'
      const found = await this.#search(log, timestampMs, limits)
      if (typeof found !== 'number') return found
      earlierMs = found
      below = timestampMs
    }
  }

  /** Like `firstAt`, but without a match it returns the largest timestamp of the records that it scanned. */
  async #search(
    log: TimedLog,
    timestampMs: number,
    { upTo, deadlineAtMs }: LookupLimits,
  ): Promise<TimestampAndOffset | 'late' | number> {
    let maxMs = -1
    for (let from = log.startOffset(); ;) {
      const batch = await log.batchAtTime({ timestampMs, from, upTo })
      if (batch === undefined) return maxMs
      const found = await this.#semaphore.run(async () =>
        this.#clock.nowMs() > deadlineAtMs ? 'late' : this.#firstIn(batch, timestampMs, log),
      )
      if (typeof found !== 'number') return found
      if (this.#clock.nowMs() >= deadlineAtMs) return 'late'
      maxMs = Math.max(maxMs, found)
      from = nextOffset(batch, 0)
    }
  }

  async #firstIn(
    batch: Uint8Array,
    timestampMs: number,
    log: TimedLog,
  ): Promise<TimestampAndOffset | number> {
    let maxMs = -1
    try {
      const cursor = await openBatch(this.#compressor, batch, 0)
      for (let count = 1; cursor.next(); count++) {
        if (count % recordsPerTurn === 0) await sleep(this.#clock, 0)
        if (cursor.offset < log.startOffset()) continue
        if (cursor.timestampMs >= timestampMs) return cursor.view()
        maxMs = Math.max(maxMs, cursor.timestampMs)
      }
      return maxMs
    } catch (cause) {
      if (!(cause instanceof MalformedBytesError || cause instanceof StorageFault)) throw cause
      const [base, start] = [baseOffset(batch, 0), log.startOffset()]
      return { offset: base < start ? start : base, timestampMs: maxTimestampMs(batch, 0) }
    }
  }
}
