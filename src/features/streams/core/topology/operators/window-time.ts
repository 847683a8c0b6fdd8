/** The time of a windowed aggregation: its watermark or, without one, the highest timestamp that it has received. */
import { type Watermark } from '../operator.ts'
import { noHeaders, type RecordHeader } from '../record.ts'
import { type WindowStore } from '../stores/window-store.ts'

interface WindowTime {
  /** Accounts for a record, and returns the time that decides which windows still accept it. */
  readonly advance: (timestampMs: number) => number
  /** Emits the final results that are due at the time that `advance` returned, unless a timer does so. */
  readonly emitClosed: (timeMs: number, headers: readonly RecordHeader[]) => void
}

export function windowTime<K, A>(
  watermark: Watermark | undefined,
  store: WindowStore<K, A>,
  config: { readonly isFinal: boolean; readonly input: number | undefined },
  closing: {
    /** A window closes this long after the time by which the store orders it. */
    readonly afterMs: number
    readonly sendFinal: (toMs: number, headers: readonly RecordHeader[]) => void
  },
): WindowTime {
  const { isFinal } = config
  const { afterMs, sendFinal } = closing
  const input = isFinal ? 0 : config.input // final results need one stream time for all inputs
  if (watermark === undefined) {
    return {
      advance: (timestampMs) => store.advanceStreamTime(timestampMs, input),
      emitClosed: (timeMs, headers) => {
        if (isFinal) sendFinal(timeMs - afterMs, headers)
      },
    }
  }
  if (isFinal) {
    watermark.setTimer({
      dueMs: () => store.firstOpenMs + afterMs,
      fire: (timeMs) => {
        store.rows.advance(timeMs, input)
        sendFinal(timeMs - afterMs, noHeaders)
      },
    })
  }
  return {
    advance: () =>
      Math.max(store.advanceWatermark(watermark.nowMs(), input), watermark.ofRecordMs()),
    emitClosed: () => undefined,
  }
}
