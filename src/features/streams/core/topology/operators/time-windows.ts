/**
 * The aggregation operator for tumbling and hopping windows `[start, end)` (`KStreamWindowAggregate` in Kafka Streams).
 * A window accepts records until the operator's time (`window-time.ts`) reaches its end plus the grace period.
 */
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { type TimeWindow } from '../builder/windows.ts'
import {
  type DropReason,
  type Operator,
  type OperatorContext,
  outOfOrderReason,
} from '../operator.ts'
import { type Change, type RecordHeader, type StreamRecord } from '../record.ts'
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
  return (context) => {
    const store = context.open(config.store)
    const sorter = RecordSorter.open(context, config)
    const sendClosed = finalResults(context, store, config)
    const sendFinal: typeof sendClosed = (toMs, headers) => {
      sorter?.applyDeferred(toMs)
      sendClosed(toMs, headers)
    }
    const closing = { afterMs: sizeMs + graceMs, sendFinal }
    const time = windowTime(context.watermark, store, config, closing)
    const add = windowAdder(context, config, sorter)
    return (record) => {
      const { key, value, timestampMs, headers } = record
      if (key === undefined) {
        context.drop('they have no key')
        return
      }
      // This record may make older windows expire.
      sorter?.applyDeferred(
        Math.max(timestampMs, context.watermark?.nowMs() ?? -1) - store.retentionMsSince(),
      )
      const nowMs = time.advance(timestampMs)
      time.emitClosed(nowMs, headers)
      const replay = context.replay()
      const retentionMs = store.retentionMsSince(replay?.retentionMs)
      let missed: Map<number, DropReason> | undefined
      let startMs = Math.max(0, timestampMs - offsetMs - sizeMs + advanceMs)
      startMs += offsetMs - (startMs % advanceMs)
      if (startMs > timestampMs) startMs = 0 // the record precedes the first complete window after the epoch
      for (; startMs <= timestampMs; startMs += advanceMs) {
        if (replay?.windowsMs?.includes(startMs) === false) continue
        let reason: DropReason | undefined
        if (replay === undefined && startMs + sizeMs + graceMs <= nowMs)
          reason = 'they arrived too late'
        else if (replay !== undefined && !store.retains(startMs, retentionMs))
          reason = 'their window is no longer stored'
        else {
          const own = startMs + advanceMs > timestampMs && !missed ? value : copyOf(value)
          // The key is present.
          if (!add(record as StreamRecord<K, V>, own, startMs, replay !== undefined))
            reason = outOfOrderReason
        }
        if (reason !== undefined) (missed ??= new Map()).set(startMs, reason)
      }
      if (replay !== undefined) time.emitClosed(nowMs, headers)
      if (missed === undefined) return
      const windowsMs = [...missed.keys()]
      for (const reason of missed.values()) context.drop(reason, record, { windowsMs, retentionMs })
    }
  }
}

/** Returns the function that adds a record to one window, or returns false if it is too far out of order. It may modify `value`. */
function windowAdder<K, V, A>(
  context: OperatorContext<Windowed<K>, Change<A>>,
  config: WindowConfig<K, V, A>,
  sorter: RecordSorter<K, A> | undefined,
): (record: StreamRecord<K, V>, value: V, startMs: number, isReplay: boolean) => boolean {
  const { sizeMs } = config.window
  const { isFinal, aggregation } = config
  const store = context.open(config.store)
  const output = aggregateOutput(context, config, isFinal ? undefined : config.windowed)
  const add: ReturnType<typeof windowAdder<K, V, A>> = (record, value, startMs, isReplay) => {
    const { key, timestampMs, headers } = record
    const row = store.get(key, startMs)
    const old = row?.value
    const sorted = sortedWindow(key, startMs, row)
    if (sorter?.accepts(sorted, timestampMs) === false) return false
    if (
      sorter?.defer(sorted, value, timestampMs, () => add(record, value, startMs, false)) === true
    )
      return true
    const timeMs = Math.max(sorter?.newestMs(sorted) ?? sorted.timestampMs, timestampMs)
    const state =
      sorter === undefined
        ? aggregation.add(output.forUpdate(old), value, key)
        : sorter.add(sorted, output.forUpdate(old), value, timestampMs)
    store.put(key, startMs, state, timeMs)
    if (isFinal) {
      if (row === undefined || isReplay) store.trackOpen(key, startMs, 0)
      return true
    }
    const sent = output.forEmit(state)
    output.send({
      key: { key: copyOf(key), startMs, endMs: startMs + sizeMs },
      value: { value: sent, old: output.needsOld ? old : undefined, isLatest: true },
      timestampMs: timeMs,
      headers,
    })
    return true
  }
  return add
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
