/**
 * The time of a window, join or `suppress` after a processor without `delayMsMax`. The operator uses its watermark until
 * it receives a retimed record, and stream time from then on.
 *
 * A processor that buffers looks like a filter until it forwards its first old record. The operator's state therefore
 * expires by stream time from the start, and still accepts every record that stream time alone would accept.
 */
import { type JoinMisses, type RecordHandler, type Watermark } from '../operator.ts'
import { retimedStampMs } from './clock-input.ts'

type Handler = RecordHandler<unknown, unknown>

/** The sides of a join or cogroup share one instance. */
export class TimeFallback {
  readonly #clock: { stampMs: number }
  readonly #misses: JoinMisses | undefined
  #streamTimeMs = -1
  /** Undefined until the first use, when the task has read its committed warnings. */
  #isActive: boolean | undefined

  constructor(clock: { stampMs: number }, misses: JoinMisses | undefined) {
    this.#clock = clock
    this.#misses = misses
  }

  /** `start` initializes the operator, with stream time if it gets no watermark. */
  run(watermark: Watermark, start: (watermark: Watermark | undefined) => Handler): Handler {
    const clock = this.#clock
    const byWatermark = start(this.#provisional(watermark))
    const byStreamTime = start(undefined)
    return (record) => {
      const { stampMs } = clock
      if (stampMs === retimedStampMs && this.#isActive !== true) {
        this.#isActive = true
        this.#misses?.explain('unknown-delay')
      }
      if (!this.#usesStreamTime()) {
        this.#streamTimeMs = Math.max(this.#streamTimeMs, record.timestampMs)
        byWatermark(record)
        return
      }
      clock.stampMs = retimedStampMs // the results no longer follow the watermark either
      try {
        byStreamTime(record)
      } finally {
        clock.stampMs = stampMs
      }
    }
  }

  #usesStreamTime(): boolean {
    return (this.#isActive ??= this.#misses?.cause() === 'unknown-delay')
  }

  #provisional({ nowMs, ofRecordMs, setTimer, guard }: Watermark): Watermark {
    return {
      nowMs: () => Math.min(nowMs(), this.#streamTimeMs),
      ofRecordMs: () => Math.max(nowMs(), ofRecordMs()),
      guard,
      setTimer: ({ dueMs, fire }) => {
        setTimer({ dueMs: () => (this.#usesStreamTime() ? Infinity : dueMs()), fire })
      },
    }
  }
}
