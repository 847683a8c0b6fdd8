/**
 * The aggregation operator for tumbling and hopping windows `[start, end)` (`KStreamWindowAggregate` in Kafka Streams).
 * A window accepts records until the operator's time (`window-time.ts`) reaches its end plus the grace period.
 */
import { copyOf, copyWith } from '../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../base/serde.ts'
import { type TimeWindow } from '../builder/windows.ts'
import { type Operator, type OperatorContext, outOfOrderReason } from '../operator.ts'
import { type Change, type RecordHeader } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type WindowStore } from '../stores/window-store.ts'
import { aggregateOutput, type AggregateConfig } from './aggregate.ts'
import { RecordSorter, sortedWindow } from './record-sorter.ts'
import { windowTime } from './window-time.ts'

export interface WindowConfig<K, V, A> extends AggregateConfig<
  K,
  V,
  A,
  StoreSpec<WindowStore<K, A>>
> {
  readonly window: Pick<TimeWindow, 'sizeMs' | 'advanceMs' | 'offsetMs' | 'graceMs'>
  /** True if each window emits a single final result when it closes. */
  readonly isFinal: boolean
  readonly windowed: Serde<Windowed<K>>
}

export function aggregateWindows<K, V, A>(
  config: WindowConfig<K, V, A>,
): Operator<K | undefined, V, Windowed<K>, Change<A>> {
  const { sizeMs, advanceMs, graceMs } = config.window
  const offsetMs = config.window.offsetMs % advanceMs
  const { isFinal, aggregation } = config
  return (context) => {
    const store = context.open(config.store)
    const output = aggregateOutput(context, config, isFinal ? undefined : config.windowed)
    const sendFinal = finalResults(context, store, config)
    const closing = { afterMs: sizeMs + graceMs, sendFinal }
    const time = windowTime(context.watermark, store, config, closing)
    const sorter = RecordSorter.open(context, config)
    return ({ key, value, timestampMs, headers }) => {
      if (key === undefined) {
        context.drop('they have no key')
        return
      }
      const nowMs = time.advance(timestampMs)
      const closedMs = nowMs - graceMs
      time.emitClosed(nowMs, headers)
      let startMs = Math.max(0, timestampMs - offsetMs - sizeMs + advanceMs)
      startMs += offsetMs - (startMs % advanceMs)
      if (startMs > timestampMs) startMs = 0 // the record precedes the first complete window after the epoch
      for (; startMs <= timestampMs; startMs += advanceMs) {
        const endMs = startMs + sizeMs
        if (endMs <= closedMs) {
          context.drop('they arrived too late')
          continue
        }
        const row = store.get(key, startMs)
        const old = row?.value
        const sorted = sortedWindow(key, startMs, row)
        if (sorter?.accepts(sorted, timestampMs) === false) {
          context.drop(outOfOrderReason)
          continue
        }
        const timeMs = Math.max(sorter?.newestMs(sorted) ?? sorted.timestampMs, timestampMs)
        const own = startMs + advanceMs > timestampMs ? value : copyOf(value)
        const state =
          sorter === undefined
            ? aggregation.add(output.forUpdate(old), own, key)
            : sorter.add(sorted, output.forUpdate(old), own, timestampMs)
        store.put(key, startMs, state, timeMs)
        if (isFinal) {
          if (row === undefined) store.trackOpen(key, startMs, 0)
          continue
        }
        const sent = output.forEmit(state)
        const change = { value: sent, old: output.needsOld ? old : undefined, isLatest: true }
        output.send({
          key: { key: copyOf(key), startMs, endMs },
          value: change,
          timestampMs: timeMs,
          headers,
        })
      }
    }
  }
}

/**
 * Returns a function that emits the final results of the windows that start at or before `toMs`, ordered by start time
 * and key.
 */
export function finalResults<K, A>(
  context: OperatorContext<Windowed<K>, Change<A>>,
  store: WindowStore<K, A>,
  { window: { sizeMs }, value }: Pick<WindowConfig<K, unknown, A>, 'window' | 'value'>,
): (toMs: number, headers: readonly RecordHeader[]) => void {
  return (toMs, headers) => {
    for (const { key, row } of store.takeClosed(toMs)) {
      const startMs = row.timeMs
      context.forward({
        key: { key, startMs, endMs: startMs + sizeMs },
        value: { value: copyWith(value, row.value), old: undefined, isLatest: true },
        timestampMs: row.secondaryMs,
        headers,
      })
    }
  }
}
