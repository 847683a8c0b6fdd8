/**
 * The sliding window aggregation operator (KIP-450). There is one window `[start, end]` for each distinct set of
 * records that are at most the time difference d apart.
 *
 * A record at time t is added to every window with start ≤ t ≤ end. It creates its left window `[t − d, t]` and, if
 * there are later records, its right window `[t + 1, t + 1 + d]`. It also creates the right window of the previous
 * record at time p, `[p + 1, p + 1 + d]`, which is no longer empty. No window starts before 0: records earlier than d
 * share the window `[0, d]`.
 *
 * For example, with d = 10, a record at 20 creates `[10, 20]`. A second record at 25 creates `[15, 25]`, which contains
 * both, and `[21, 31]`, which contains only the second.
 *
 * A new window starts from the one before it. A late record is therefore in exactly the windows from the first one that
 * accepted it, and a replay adds it to those before.
 */
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import {
  type DropReason,
  type Operator,
  type OperatorContext,
  outOfOrderReason,
} from '../operator.ts'
import { type Change, type StreamRecord } from '../record.ts'
import { type TimeEntry } from '../stores/time-rows.ts'
import { type Windowed } from '../../../../../base/serde.ts'
import { aggregateOutput } from './aggregate.ts'
import { RecordSorter, sortedWindow } from './record-sorter.ts'
import { windowTime } from './window-time.ts'
import { finalResults, type WindowConfig } from './time-windows.ts'

interface RecordWithKey<K, V> extends StreamRecord<K, V> {
  readonly key: K
}

interface WindowWrite<A> {
  readonly value: A | undefined
  readonly old: A | undefined
  readonly timeMs: number
  readonly isNew: boolean
}

/** Adds the record to the window that starts at `startMs`. `from` supplies the aggregate so far. */
type Update<K, V, A> = (
  record: RecordWithKey<K, V>,
  startMs: number,
  from: TimeEntry<A> | undefined,
) => void

export function aggregateSliding<K, V, A>(
  config: WindowConfig<K, V, A>,
): Operator<K | undefined, V, Windowed<K>, Change<A>> {
  const { sizeMs, graceMs } = config.window
  return (context) => {
    const store = context.open(config.store)
    const sendFinal = finalResults(context, store, config)
    const closing = { afterMs: sizeMs + graceMs + 1, sendFinal }
    const time = windowTime(context.watermark, store, config, closing)
    const sorter = RecordSorter.open(context, config)
    const { update, rightWindowOf } = windowWrites(context, config, sorter)
    // With stream time, the windows around a late record are those of Kafka Streams, which a replay cannot correct.
    const isExact = context.watermark !== undefined
    return (record) => {
      const { key, value, timestampMs, headers } = record
      if (key === undefined || value === undefined) {
        context.drop(key === undefined ? 'they have no key' : 'they have no value')
        return
      }
      const nowMs = time.advance(timestampMs)
      const replay = context.replay()
      const retentionMs = store.retentionMsSince(replay?.retentionMs)
      const openMs = replay === undefined ? nowMs - graceMs - sizeMs : 0
      const lacksBeforeMs = replay?.beforeMs ?? timestampMs + 1
      const accepts = (startMs: number): boolean => startMs >= openMs && startMs < lacksBeforeMs
      const drop = (reason: DropReason, beforeMs = lacksBeforeMs): void => {
        context.drop(reason, record, isExact || replay ? { beforeMs, retentionMs } : undefined)
      }
      if (timestampMs < openMs) {
        drop('they arrived too late')
        return
      }
      const nearbyMs = Math.max(0, timestampMs - 2 * sizeMs)
      if (replay !== undefined && !store.retains(nearbyMs, retentionMs)) {
        drop('their window is no longer stored')
        return
      }
      const present = { ...record, key }
      const nearby = store.range(key, nearbyMs, timestampMs + 1)
      if (sorter !== undefined && !isSortable(sorter, present, nearby, accepts)) {
        drop(outOfOrderReason)
        return
      }
      let firstMs = lacksBeforeMs
      let closedCount = 0
      const add: Update<K, V, A> = (own, startMs, from) => {
        if (startMs < openMs) closedCount++
        if (!accepts(startMs)) return
        firstMs = Math.min(firstMs, startMs)
        update(own, startMs, from)
      }
      const createRightWindow = rightWindowOf(present, nearby)
      if (timestampMs < sizeMs) addEarly(present, nearby, add, createRightWindow)
      else {
        time.emitClosed(nowMs, headers)
        addSliding(present, { nearby, sizeMs }, add, createRightWindow)
      }
      for (const startMs of isExact ? emptyStartsOf(nearby, timestampMs, sizeMs) : [])
        if (accepts(startMs) && store.get(key, startMs) === undefined)
          add(present, startMs, undefined)
      if (replay !== undefined) time.emitClosed(nowMs, headers)
      for (; closedCount > 0; closedCount--) drop('they arrived too late', firstMs)
    }
  }
}

/**
 * Returns the starts of the right windows that were empty, and that contain a record of this time. `addSliding` finds only
 * that of the previous record, and misses one whose record was too late for the windows before.
 */
function emptyStartsOf(
  nearby: readonly TimeEntry<unknown>[],
  timestampMs: number,
  sizeMs: number,
): readonly number[] {
  const startsMs: number[] = []
  for (const [at, { secondaryMs }] of nearby.entries()) {
    const startMs = secondaryMs + 1
    const nextMs = Math.min(nearby[at + 1]?.timeMs ?? Infinity, timestampMs + 1)
    if (startMs > timestampMs - sizeMs && startMs < nextMs) startsMs.push(startMs)
  }
  return startsMs
}

/** Returns the functions that write a record's windows. */
function windowWrites<K, V, A>(
  context: OperatorContext<Windowed<K>, Change<A>>,
  config: WindowConfig<K, V, A>,
  sorter: RecordSorter<K, A> | undefined,
) {
  const { sizeMs } = config.window
  const { isFinal, aggregation } = config
  const store = context.open(config.store)
  const output = aggregateOutput(context, config, isFinal ? undefined : config.windowed)
  const write = (record: RecordWithKey<K, V>, startMs: number, row: WindowWrite<A>): void => {
    const { key, headers } = record
    if (isFinal && (row.isNew || context.replay() !== undefined)) store.trackOpen(key, startMs, 0)
    store.put(key, startMs, row.value, row.timeMs)
    if (isFinal) return
    const change = { value: output.forEmit(row.value), old: row.old, isLatest: true }
    const window = { key: copyOf(key), startMs, endMs: startMs + sizeMs }
    output.send({ key: window, value: change, timestampMs: row.timeMs, headers })
  }
  const update: Update<K, V, A> = (record, startMs, from) => {
    const isNew = from?.timeMs !== startMs
    // A new window starts from a copy of the aggregate, because the other window keeps the original.
    const state = isNew ? from && copyWith(config.value, from.value) : output.forUpdate(from.value)
    const { key, timestampMs } = record
    if (isNew && from !== undefined) sorter?.copy(sortedWindow(key, from.timeMs, from), startMs)
    const value =
      sorter === undefined
        ? aggregation.add(state, copyOf(record.value), key)
        : sorter.add(sortedWindow(key, startMs, from), state, copyOf(record.value), timestampMs)
    // Kafka Streams gives a new window the old value of the one that it starts from, which a later aggregate then subtracts.
    const hasOld = output.needsOld && (!isNew || context.watermark === undefined)
    const old = hasOld ? from?.value : undefined
    const timeMs = Math.max(from?.secondaryMs ?? 0, record.timestampMs)
    write(record, startMs, { value, old, timeMs, isNew })
  }
  /** Returns the function that creates the record's right window, from the later records of the window before it. */
  const rightWindowOf = (record: RecordWithKey<K, V>, nearby: readonly TimeEntry<A>[]) => {
    const { key, timestampMs } = record
    const from = nearby.at(-1)
    if (from === undefined || from.timeMs > timestampMs || from.secondaryMs <= timestampMs)
      return undefined
    // It is copied before the record is added, which may modify it.
    const value = copyWith(config.value, from.value)
    sorter?.copy(sortedWindow(key, from.timeMs, from), timestampMs + 1)
    return (): void => {
      write(record, timestampMs + 1, {
        value,
        old: undefined,
        timeMs: from.secondaryMs,
        isNew: true,
      })
    }
  }
  return { update, rightWindowOf }
}

/** True if the record can take its place in each window that accepts it. */
function isSortable<K, A>(
  sorter: RecordSorter<K, A>,
  { key, timestampMs }: RecordWithKey<K, unknown>,
  nearby: readonly TimeEntry<A>[],
  accepts: (startMs: number) => boolean,
): boolean {
  return nearby.every(
    (window) =>
      !accepts(window.timeMs) ||
      sorter.accepts(sortedWindow(key, window.timeMs, window), timestampMs),
  )
}

/** Adds the record to the existing windows that contain it, newest first, and then creates the new windows. */
function addSliding<K, V, A>(
  record: RecordWithKey<K, V>,
  windows: { readonly nearby: readonly TimeEntry<A>[]; readonly sizeMs: number },
  update: Update<K, V, A>,
  createRightWindow: (() => void) | undefined,
): void {
  const { nearby, sizeMs } = windows
  const { timestampMs } = record
  let before: TimeEntry<A> | undefined // the newest window that ended before the record
  let hasLeftWindow = false
  let previousRecordMs: number | undefined
  for (let at = nearby.length - 1; at >= 0; at--) {
    const window = nearby[at]
    if (window === undefined || window.timeMs > timestampMs) continue
    const endMs = window.timeMs + sizeMs
    if (endMs < timestampMs) {
      before = window
      previousRecordMs = window.secondaryMs
      break
    }
    update(record, window.timeMs, window)
    if (endMs === timestampMs) {
      hasLeftWindow = true
      if (window.secondaryMs >= timestampMs) return // a second record with this timestamp creates no window
      previousRecordMs = window.secondaryMs
    }
  }
  const leftStartMs = timestampMs - sizeMs
  const has = (startMs: number): boolean => nearby.some(({ timeMs }) => timeMs === startMs)
  if (previousRecordMs !== undefined) {
    const startMs = previousRecordMs + 1
    // If this window starts where the record's left window does, they are the same window.
    if (startMs > leftStartMs && !has(startMs)) update(record, startMs, undefined)
  }
  if (!hasLeftWindow) {
    const isNear = previousRecordMs !== undefined && previousRecordMs >= leftStartMs
    update(record, leftStartMs, isNear ? before : undefined)
  }
  createRightWindow?.()
}

/** Like `addSliding`, for a record whose timestamp is below the time difference d. `[0, d]` is updated last. */
function addEarly<K, V, A>(
  record: RecordWithKey<K, V>,
  nearby: readonly TimeEntry<A>[],
  update: Update<K, V, A>,
  createRightWindow: (() => void) | undefined,
): void {
  const { timestampMs } = record
  const first = nearby[0]?.timeMs === 0 ? nearby[0] : undefined
  for (const window of nearby) {
    if (window.timeMs === 0 || window.timeMs > timestampMs) continue
    update(record, window.timeMs, window)
  }
  const has = (startMs: number): boolean => nearby.some(({ timeMs }) => timeMs === startMs)
  createRightWindow?.()
  if (first !== undefined && first.secondaryMs < timestampMs && !has(first.secondaryMs + 1)) {
    update(record, first.secondaryMs + 1, undefined)
  }
  update(record, 0, first)
}
