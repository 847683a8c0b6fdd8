/**
 * The session window aggregation operator (`KStreamSessionWindowAggregate` in Kafka Streams). Records of a key belong
 * to one session while they are at most the inactivity gap apart. A record within the gap of several sessions merges
 * them. A session accepts records until stream time exceeds its end plus the gap plus the grace period.
 */
import { copyOf, copyWith } from '../../../../../base/deep-copy.ts'
import { type Serde, type Windowed } from '../../../../../base/serde.ts'
import { type Operator, type OperatorContext, outOfOrderReason } from '../operator.ts'
import { noHeaders, type Change, type RecordHeader } from '../record.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type TimeEntry } from '../stores/time-rows.ts'
import { type WindowStore } from '../stores/window-store.ts'
import { aggregateOutput, type AggregateConfig } from './aggregate.ts'
import { RecordSorter, type SortedRow } from './record-sorter.ts'
import { windowTime } from './window-time.ts'

export interface SessionConfig<K, V, A> extends AggregateConfig<
  K,
  V,
  A,
  StoreSpec<WindowStore<K, A>>
> {
  readonly window: { readonly gapMs: number; readonly graceMs: number }
  readonly isFinal: boolean
  readonly windowed: Serde<Windowed<K>>
}

const tooOld = Symbol('too old')

export function aggregateSessions<K, V, A>(
  config: SessionConfig<K, V, A>,
): Operator<K | undefined, V, Windowed<K>, Change<A>> {
  const { gapMs, graceMs } = config.window
  const { isFinal } = config
  return (context) => {
    const store = context.open(config.store)
    const output = aggregateOutput(context, config, isFinal ? undefined : config.windowed)
    const send = (key: Windowed<K>, value: A | undefined, old: A | undefined): void => {
      if (isFinal) return
      const window = { ...key, key: copyOf(key.key) }
      const change = { value, old: output.needsOld ? old : undefined, isLatest: true }
      output.send({ key: window, value: change, timestampMs: key.endMs, headers: noHeaders })
    }
    const sendFinal = finalSessions(context, store, config.value)
    const closing = { afterMs: gapMs + graceMs + 1, sendFinal }
    const time = windowTime(context.watermark, store, config, closing)
    const sorter = RecordSorter.open(context, config)
    return ({ key, value, timestampMs, headers }) => {
      if (key === undefined) {
        context.drop('they have no key')
        return
      }
      const nowMs = time.advance(timestampMs)
      const replay = context.replay()
      const closedMs = replay === undefined ? nowMs - graceMs - gapMs : -1
      const missed = { retentionMs: store.retentionMsSince(replay?.retentionMs) }
      time.emitClosed(nowMs, headers)
      if (
        replay !== undefined &&
        (replay.isFinal || !store.retains(timestampMs - gapMs, missed.retentionMs))
      ) {
        // A final result has no tombstone, which a session needs when its bounds change.
        context.drop(
          replay.isFinal
            ? 'they would change a final result that is in use'
            : 'their window is no longer stored',
          undefined,
          missed,
        )
        return
      }
      const merging = sessionsToMerge(store, key, { timestampMs, gapMs, closedMs })
      let startMs = timestampMs
      let endMs = timestampMs
      for (const session of merging) {
        startMs = Math.min(startMs, session.secondaryMs)
        endMs = Math.max(endMs, session.timeMs)
      }
      if (endMs < closedMs) {
        context.drop('they arrived too late', undefined, missed)
        return
      }
      const result = mergedValue(config, sorter, { key, value, timestampMs, startMs }, merging)
      if (result === tooOld) {
        context.drop(outOfOrderReason, undefined, missed)
        return
      }
      if (startMs !== endMs) {
        for (const session of merging) {
          store.put(key, session.timeMs, undefined, 0)
          const window = { key, startMs: session.secondaryMs, endMs: session.timeMs }
          send(window, undefined, session.value)
        }
      }
      store.put(key, endMs, result, startMs)
      if (isFinal) store.trackOpen(key, endMs, startMs)
      send({ key, startMs, endMs }, output.forEmit(result), undefined)
    }
  }
}

/** Returns a function that emits the final results of the sessions that end at or before `toMs`. */
function finalSessions<K, A>(
  { forward }: OperatorContext<Windowed<K>, Change<A>>,
  store: WindowStore<K, A>,
  serde: Serde<A>,
): (toMs: number, headers: readonly RecordHeader[]) => void {
  return (toMs, headers) => {
    for (const { key, row } of store.takeClosed(toMs)) {
      const { timeMs: endMs, secondaryMs: startMs } = row
      const value = { value: copyWith(serde, row.value), old: undefined, isLatest: true }
      forward({ key: { key, startMs, endMs }, value, timestampMs: endMs, headers })
    }
  }
}

/** Returns the aggregate of the record and the sessions. With a sorter, the record precedes the sessions that start after it. */
function mergedValue<K, V, A>(
  { aggregation, value: serde }: SessionConfig<K, V, A>,
  sorter: RecordSorter<K, A> | undefined,
  record: {
    readonly key: K
    readonly value: V
    readonly timestampMs: number
    readonly startMs: number
  },
  sessions: readonly TimeEntry<A>[],
): A | undefined | typeof tooOld {
  const { key, value, timestampMs, startMs } = record
  const merged = (state: A | undefined, session: TimeEntry<A>): A | undefined =>
    aggregation.merge(state, copyWith(serde, session.value), key)
  if (sorter === undefined) return aggregation.add(sessions.reduce(merged, undefined), value, key)
  const earlier = sessions.filter(({ secondaryMs }) => secondaryMs <= timestampMs)
  let row: SortedRow<K, A> = {
    key,
    windowMs: startMs,
    value: earlier.reduce(merged, undefined),
    timestampMs: earlier.at(-1)?.timeMs ?? -1,
  }
  if (!sorter.accepts(row, timestampMs)) return tooOld
  const added = sorter.add(row, row.value, value, timestampMs)
  row = { ...row, value: added, timestampMs: Math.max(row.timestampMs, timestampMs) }
  for (const session of sessions.filter((each) => !earlier.includes(each))) {
    const { secondaryMs: windowMs, timeMs: endMs } = session
    const absorbed = sorter.absorb(row, { key, windowMs, value: session.value, timestampMs: endMs })
    row = {
      ...row,
      value: absorbed ? absorbed.value : merged(row.value, session),
      timestampMs: endMs,
    }
  }
  return row.value
}

/**
 * Returns the sessions within the gap of a record, oldest first. A late record is first compared with the open sessions
 * only, which avoids a search of the whole history.
 */
function sessionsToMerge<K, A>(
  store: WindowStore<K, A>,
  key: K,
  at: {
    readonly timestampMs: number
    readonly gapMs: number
    readonly closedMs: number
  },
): readonly TimeEntry<A>[] {
  const { timestampMs, gapMs, closedMs } = at
  const { lastMs } = store.rows // other inputs may be ahead, as may sessions that survived a crash
  const isWithinGap = (session: TimeEntry<A>): boolean => session.secondaryMs <= timestampMs + gapMs
  if (timestampMs < closedMs && !store.range(key, closedMs, lastMs).some(isWithinGap)) return []
  return store.range(key, timestampMs - gapMs, lastMs).filter(isWithinGap)
}
