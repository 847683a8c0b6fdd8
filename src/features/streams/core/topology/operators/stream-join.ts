/**
 * The windowed stream-stream join operator (`KStreamKStreamJoin` in Kafka Streams) and its store. A left record matches
 * right records from `beforeMs` earlier to `afterMs` later.
 *
 * Left and outer joins also emit unmatched records, once no match can arrive: when the stream time, which both sides
 * share, has passed the record's window plus the grace period. A record that arrives later than that is dropped.
 * With watermarks, an unmatched result is final: a record that would have matched it is reported as late instead.
 */
import { copyOf, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import {
  type JoinMisses,
  type Operator,
  type OperatorContext,
  type RecordHandler,
} from '../operator.ts'
import { noHeaders, type RecordHeader } from '../record.ts'
import {
  bytesFromText,
  textFromBytes,
  timeOfEntry,
  timeOfSortKey,
  timeSortKey,
} from '../stores/sort-key.ts'
import { storeFormat } from '../stores/store-format.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf } from '../stores/row-cache.ts'
import { writtenBytes } from '../stores/row-writer.ts'
import { type StoreSpec } from '../stores/store.ts'
import { TimeRows, storedKeySerde, type StoreBacking } from '../stores/time-rows.ts'
import { requireSync } from '../topology-error.ts'
import { ByteReader, type ByteWriter } from '../../../../../base/bytes.ts'

export interface JoinWindow {
  readonly beforeMs: number
  readonly afterMs: number
  readonly graceMs: number
}

/** The records of one side that can still be matched, and an index of those that have no match yet. */
export class JoinStore<K, V> {
  /**
   * The records by timestamp. The stored stream time is that of both sides. `secondaryMs` differs from `timeMs` while
   * a record has no match. With stream time, a side that has the index does not mark its records.
   */
  readonly rows: TimeRows<K, V>
  readonly keepsUnmatched: boolean
  readonly #key: Serde<K>
  readonly #unmatched: OrderedRows<V[]> | undefined

  constructor(open: StoreBacking, config: JoinStoreConfig<K, V>) {
    this.#key = config.key
    this.keepsUnmatched = config.keepsUnmatched
    this.rows = new TimeRows(open, config)
    this.#unmatched = config.keepsUnmatched
      ? new OrderedRows(open, listSerde(defensiveSerde(config.value)))
      : undefined
  }

  addUnmatched(key: K, timeMs: number, value: V): void {
    const sortKey = timeSortKey(timeMs) + textFromBytes(bytesOf(this.#key, key))
    this.#unmatched?.set(sortKey, [...(this.#unmatched.get(sortKey) ?? []), value])
  }

  /** Removes the records with this key and timestamp from the unmatched index. */
  markMatched(key: K, timeMs: number): void {
    this.#unmatched?.delete(timeSortKey(timeMs) + textFromBytes(bytesOf(this.#key, key)))
  }

  /** The timestamp of the oldest unmatched record, or Infinity. */
  get firstUnmatchedMs(): number {
    return timeOfEntry(this.#unmatched?.next(''))
  }

  /** Removes and returns the unmatched records older than `beforeMs`, ordered by timestamp and key. */
  takeUnmatched(beforeMs: number): readonly UnmatchedRecords<K, V>[] {
    const taken: UnmatchedRecords<K, V>[] = []
    if (this.#unmatched === undefined || beforeMs <= 0) return taken
    for (const { sortKey, value } of this.#unmatched.range('', timeSortKey(beforeMs))) {
      this.#unmatched.delete(sortKey)
      const key = this.#key.deserialize(bytesFromText(sortKey.slice(8)))
      taken.push({ key, sortKey, timeMs: timeOfSortKey(sortKey), values: value })
    }
    return taken
  }

  flush(): void {
    this.rows.flush()
    this.#unmatched?.flush()
  }

  /** This store is a buffer and is not queryable. */
  readRow(): readonly [] {
    return []
  }
}

interface UnmatchedRecords<K, V> {
  readonly key: K
  readonly sortKey: string
  readonly timeMs: number
  readonly values: readonly V[]
}

interface JoinStoreConfig<K, V> {
  readonly key: Serde<K>
  readonly value: Serde<V>
  readonly bucketMs: number
  readonly keepsUnmatched: boolean
}

export function joinStore<K, V>(
  name: string,
  window: JoinWindow,
  config: Omit<JoinStoreConfig<K, V>, 'bucketMs'>,
): StoreSpec<JoinStore<K, V>> {
  const spanMs = window.beforeMs + window.afterMs
  const open = (rows: StoreBacking): JoinStore<K, V> =>
    new JoinStore(rows, { ...config, key: storedKeySerde(rows, config.key), bucketMs: spanMs + 1 })
  const holds = storeFormat(`records of a join within ${spanMs} ms`, config)
  const retentionMs = spanMs + window.graceMs + 1
  const isOrdered = config.keepsUnmatched
  return { name, isOrdered, holds, retentionMs, hasBuckets: true, open, written: config }
}

export interface StreamJoinSide<K, V, VO, V2> {
  readonly own: StoreSpec<JoinStore<K, V>>
  readonly other: StoreSpec<JoinStore<K, VO>>
  /** The window as seen from this side: matches are from `beforeMs` earlier to `afterMs` later. */
  readonly window: JoinWindow
  readonly joiner: (value: V | undefined, other: VO | undefined, key: K) => V2
  readonly isLeft: boolean
  /** The name of the other side's node. */
  readonly otherName: string
  /** True if unmatched records of this side are emitted. */
  readonly keepsUnmatched: boolean
}

export function joinStreams<K, V, VO, V2>(
  side: StreamJoinSide<K, V, VO, V2>,
): Operator<K | undefined, V, K | undefined, V2> {
  const { beforeMs, afterMs, graceMs } = side.window
  return (context) => {
    const own = context.open(side.own)
    const other = context.open(side.other)
    const { watermark } = context
    const otherMisses = context.missesOf?.(side.otherName)
    const advance = (timeMs: number): number =>
      own.rows.advance(Math.max(timeMs, other.rows.streamTimeMs()))
    if (side.isLeft && side.keepsUnmatched) {
      watermark?.setTimer({
        dueMs: () =>
          Math.min(own.firstUnmatchedMs + afterMs, other.firstUnmatchedMs + beforeMs) + graceMs + 1,
        fire: (streamTimeMs) => {
          advance(streamTimeMs)
          emitUnmatched(context, side, { own, other, streamTimeMs }, noHeaders)
        },
      })
    }
    return ({ key, value, timestampMs, headers }) => {
      const streamTimeMs = advance(watermark?.nowMs() ?? timestampMs)
      if (key === undefined || value === undefined) {
        if (value === undefined || !side.keepsUnmatched) {
          context.drop(value === undefined ? 'they have no value' : 'they have no key')
        } else {
          const joined = requireSync(side.joiner(value, undefined, key as K)) // the types do not cover a missing key
          context.forward({ key, value: joined, timestampMs, headers })
        }
        return
      }
      if (watermark === undefined)
        emitUnmatched(context, side, { own, other, streamTimeMs }, headers)
      if (timestampMs + afterMs + graceMs < Math.max(streamTimeMs, watermark?.ofRecordMs() ?? -1)) {
        context.drop('they arrived too late')
        return
      }
      let matches = other.rows.range(key, timestampMs - beforeMs, timestampMs + afterMs)
      if (watermark !== undefined && other.keepsUnmatched && timestampMs + graceMs < streamTimeMs) {
        const open = matches.filter(
          ({ timeMs, secondaryMs }) =>
            secondaryMs === timeMs || timeMs + beforeMs + graceMs >= streamTimeMs,
        )
        if (open.length < matches.length) context.drop('they arrived too late')
        matches = open
      }
      const isMarked = matches.length === 0 && (!side.keepsUnmatched || watermark !== undefined)
      if (matches.length === 0 && !side.keepsUnmatched) context.misses?.count()
      own.rows.add(key, {
        timeMs: timestampMs,
        secondaryMs: timestampMs - Number(isMarked),
        value,
      })
      own.rows.dropBefore(streamTimeMs - beforeMs - afterMs - graceMs)
      if (matches.length === 0 && side.keepsUnmatched) own.addUnmatched(key, timestampMs, value)
      for (const match of matches) {
        other.markMatched(key, match.timeMs)
        if (match.secondaryMs !== match.timeMs) {
          if (!other.keepsUnmatched) otherMisses?.retract()
          other.rows.setSecondary(key, match.timeMs, match.timeMs)
        }
        const joined = requireSync(side.joiner(copyOf(value), copyOf(match.value), copyOf(key)))
        const timeMs = Math.max(timestampMs, match.timeMs)
        context.forward({ key: copyOf(key), value: joined, timestampMs: timeMs, headers })
      }
    }
  }
}

/**
 * Emits the unmatched records of both sides whose windows have closed, ordered by timestamp, then right before left,
 * then by key.
 */
function emitUnmatched<K, V, VO, V2>(
  context: OperatorContext<K | undefined, V2>,
  side: StreamJoinSide<K, V, VO, V2>,
  stores: {
    readonly own: JoinStore<K, V>
    readonly other: JoinStore<K, VO>
    readonly streamTimeMs: number
  },
  headers: readonly RecordHeader[],
): void {
  const { beforeMs, afterMs, graceMs } = side.window
  const own = stores.own.takeUnmatched(stores.streamTimeMs - afterMs - graceMs)
  const other = stores.other.takeUnmatched(stores.streamTimeMs - beforeMs - graceMs)
  if (own.length === 0 && other.length === 0) return
  const emitterOf = <T>(misses: JoinMisses | undefined, join: (value: T, key: K) => V2) => {
    const emit: RecordHandler<K, T> = (record) => {
      misses?.count()
      const value = requireSync(join(copyOf(record.value), copyOf(record.key)))
      context.forward({ ...record, key: copyOf(record.key), value })
    }
    const guarded = context.watermark?.guard(emit) ?? emit
    return ({ key, timeMs, values }: UnmatchedRecords<K, T>) =>
      (): void => {
        for (const value of values) guarded({ key, value, timestampMs: timeMs, headers })
      }
  }
  const ofOwn = emitterOf<V>(context.misses, (value, key) => side.joiner(value, undefined, key))
  const ofOther = emitterOf<VO>(context.missesOf?.(side.otherName), (value, key) =>
    side.joiner(undefined, value, key),
  )
  const due = [
    ...own.map((each) => ({ ...each, isLeft: side.isLeft, emit: ofOwn(each) })),
    ...other.map((each) => ({ ...each, isLeft: !side.isLeft, emit: ofOther(each) })),
  ]
  due.sort((one, next) => {
    if (one.timeMs !== next.timeMs) return one.timeMs - next.timeMs
    if (one.isLeft !== next.isLeft) return one.isLeft ? 1 : -1
    return one.sortKey < next.sortKey ? -1 : 1
  })
  for (const { emit } of due) emit()
}

function listSerde<V>(value: Serde<V>): Serde<V[]> {
  const write = (writer: ByteWriter, values: readonly V[]): void => {
    for (const item of values) {
      const bytes = value.serialize(item) ?? new Uint8Array(0)
      writer.varint(bytes.length).bytes(bytes)
    }
  }
  return {
    serialize: (values) => writtenBytes(values, write),
    deserialize: (bytes) => {
      const reader = new ByteReader(bytes ?? new Uint8Array(0))
      const values: V[] = []
      while (reader.remaining > 0) values.push(value.deserialize(reader.bytes(reader.varint())))
      return values
    },
  }
}
