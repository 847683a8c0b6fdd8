/**
 * The store of a versioned table (KIP-889). It keeps the latest value of each key, and older versions with their
 * validity intervals, so that a join can look up a row as of a record's timestamp.
 */
import { copyWith, defensiveSerde } from '../../../../../base/deep-copy.ts'
import { type Serde } from '../../../../../base/serde.ts'
import { type ValueAndTimestamp } from '../record.ts'
import { storeFormat } from './store-format.ts'
import { type LookupLog } from './lookup-log.ts'
import { bytesOf, identityOf, RowCache, type RowCodec } from './row-cache.ts'
import { storeSerdes, type StoreRow, type StoreSpec } from './store.ts'
import { TimeRows, storedKeySerde, type StoreBacking } from './time-rows.ts'
import { type Lookup, timestampedCodec } from './table-store.ts'
import { type PastRows, UndoLog } from './undo-log.ts'
import { textFromBytes } from './sort-key.ts'

const latestPrefix = new Uint8Array([2])

export class VersionedStore<K, V> {
  readonly undoLog = new UndoLog()
  /** One for each join that looks up the rows. */
  readonly lookupLogs: LookupLog[] = []
  /** While this is set, `read` returns the rows of its time. */
  lookup: Lookup | undefined
  readonly #key: Serde<K>
  readonly #value: Serde<V>
  readonly #historyMs: number
  readonly #codec: RowCodec<ValueAndTimestamp<V | undefined>>
  readonly #latest: RowCache<K, ValueAndTimestamp<V | undefined>>
  /** Older versions, ordered by the end of their validity. `secondaryMs` is the start. */
  readonly #history: TimeRows<K, V | undefined>

  constructor(open: StoreBacking, config: VersionedStoreConfig<K, V>) {
    const value = withTombstones(config.value)
    this.#key = defensiveSerde(config.key)
    this.#value = config.value
    this.#historyMs = config.historyMs
    this.#codec = timestampedCodec(value)
    this.#latest = new RowCache({
      ...open,
      prefix: latestPrefix,
      key: config.key,
      codec: this.#codec,
    })
    this.#history = new TimeRows(open, {
      key: config.key,
      value,
      bucketMs: bucketMsOf(config),
      undoLog: this.undoLog,
    })
  }

  get historyMs(): number {
    return this.#historyMs
  }

  /** Returns a copy of the latest version. */
  read(key: K, past?: PastRows): ValueAndTimestamp<V> | undefined {
    if (this.lookup !== undefined) return this.readAsOf(key, this.lookup.timeMs, past)
    return this.#copied(existing(this.#getLatest(key, past)))
  }

  /**
   * Returns a copy of the version that was valid at `timeMs`. Outside the history retention, only the latest is found.
   */
  readAsOf(key: K, timeMs: number, past?: PastRows): ValueAndTimestamp<V> | undefined {
    this.lookup?.log.add(identityOf(this.#key, key), this.lookup)
    return this.#copied(this.#getAsOf(key, timeMs, past))
  }

  #copied(row: ValueAndTimestamp<V> | undefined): ValueAndTimestamp<V> | undefined {
    return row && { value: copyWith(this.#value, row.value), timestampMs: row.timestampMs }
  }

  #getLatest(key: K, past?: PastRows): ValueAndTimestamp<V | undefined> | undefined {
    const undo = past?.find(this.#idOf(key))
    return undo === undefined ? this.#latest.get(key) : undo.row && this.#codec.read(undo.row)
  }

  #getAsOf(key: K, timeMs: number, past?: PastRows): ValueAndTimestamp<V> | undefined {
    const latest = this.#getLatest(key, past)
    if (latest !== undefined && latest.timestampMs <= timeMs) return existing(latest)
    const nowMs = Math.min(this.#history.streamTimeMs(), past?.timeMs() ?? Infinity)
    if (latest === undefined) return undefined
    if (timeMs < nowMs - this.#historyMs) {
      if (this.lookup !== undefined) this.lookup.isForgotten = true
      return undefined
    }
    const undo = past?.find(this.#idOf(key), timeMs)
    if (undo !== undefined) return existing(undo.row && this.#codec.read(undo.row))
    const version = this.#history.range(key, timeMs + 1, latest.timestampMs)[0]
    if (version === undefined || version.secondaryMs > timeMs || version.value === undefined) {
      return undefined
    }
    return { value: version.value, timestampMs: version.secondaryMs }
  }

  /**
   * Adds a version. Returns `latest` if it is the newest, `older` if it is out of order, and `expired` if it is outside
   * the history retention.
   */
  put(key: K, value: V | undefined, timestampMs: number): 'latest' | 'older' | 'expired' {
    if (timestampMs < this.#history.streamTimeMs() - this.#historyMs) return 'expired'
    for (const log of this.lookupLogs)
      log.check(identityOf(this.#key, key), key, value, timestampMs)
    if (this.undoLog.isUsed) this.#logUndo(key, timestampMs)
    const nowMs = Math.min(this.#history.advance(timestampMs), this.undoLog.readerMs)
    this.#history.dropBefore(nowMs - this.#historyMs)
    const latest = this.#latest.get(key)
    if (latest === undefined || latest.timestampMs <= timestampMs) {
      if (latest !== undefined && latest.timestampMs < timestampMs) {
        const secondaryMs = latest.timestampMs
        this.#history.put(key, { timeMs: timestampMs, secondaryMs, value: latest.value })
      }
      this.#latest.put(key, { value, timestampMs })
      return 'latest'
    }
    const next = this.#history.range(key, timestampMs + 1, latest.timestampMs)[0]
    const endMs = next === undefined ? latest.timestampMs : next.timeMs
    if (next !== undefined && next.secondaryMs > timestampMs) {
      // No version covers this time, so the new one is valid until the next one starts.
      this.#history.put(key, { timeMs: next.secondaryMs, secondaryMs: timestampMs, value })
      return 'older'
    }
    if (next !== undefined && next.secondaryMs < timestampMs) {
      this.#history.put(key, {
        timeMs: timestampMs,
        secondaryMs: next.secondaryMs,
        value: next.value,
      })
    }
    this.#history.put(key, { timeMs: endMs, secondaryMs: timestampMs, value })
    return 'older'
  }

  #logUndo(key: K, fromMs: number): void {
    this.undoLog.add(() => {
      const rowId = this.#idOf(key)
      const latest = this.#latest.get(key)
      if (latest === undefined || latest.timestampMs <= fromMs)
        return { rowId, row: latest && this.#codec.write(latest), fromMs }
      const [next] = this.#history.range(key, fromMs + 1, latest.timestampMs)
      const { secondaryMs: startMs = latest.timestampMs, timeMs: endMs } = next ?? {}
      const row = this.#getAsOf(key, fromMs)
      return {
        rowId,
        row: row && this.#codec.write(row),
        fromMs,
        toMs: startMs > fromMs ? startMs : endMs,
      }
    })
  }

  #idOf(key: K): string {
    return textFromBytes(bytesOf(this.#key, key))
  }

  find(key: K): readonly StoreRow[] {
    const row = this.#copied(existing(this.#latest.peek(key)))
    return row === undefined ? [] : [{ key, ...row }]
  }

  flush(): void {
    this.#latest.flush()
    this.#history.flush()
  }

  /** Interactive queries see only the latest versions. */
  readRow(key: Uint8Array, value: Uint8Array): readonly StoreRow[] {
    if (key[0] !== latestPrefix[0]) return []
    const row = existing(this.#codec.read(value))
    return row === undefined ? [] : [{ key: this.#key.deserialize(key.subarray(1)), ...row }]
  }
}

interface VersionedStoreConfig<K, V> {
  readonly key: Serde<K>
  readonly value: Serde<V>
  readonly historyMs: number
}

export function versionedStore<K, V>(
  name: string,
  config: VersionedStoreConfig<K, V>,
): StoreSpec<VersionedStore<K, V>> {
  const open = (rows: StoreBacking): VersionedStore<K, V> =>
    new VersionedStore(rows, { ...config, key: storedKeySerde(rows, config.key) })
  const serdes = storeSerdes(config.key, config.value)
  const holds = storeFormat(`versions of ${config.historyMs} ms`, config)
  return { name, isOrdered: false, holds, retentionMs: undefined, hasBuckets: true, open, serdes }
}

/**
 * A lookup reads all versions from its timestamp to the present. With this bucket length, that is at most five rows.
 */
function bucketMsOf({ historyMs }: { readonly historyMs: number }): number {
  return Math.max(1, Math.ceil(historyMs / 4))
}

function existing<V>(
  row: ValueAndTimestamp<V | undefined> | undefined,
): ValueAndTimestamp<V> | undefined {
  if (row?.value === undefined) return undefined
  return { value: row.value, timestampMs: row.timestampMs }
}

/**
 * Prefixes each value with a byte that distinguishes it from a tombstone, because the history must record deletions.
 */
function withTombstones<V>(value: Serde<V>): Serde<V | undefined> {
  return {
    serialize: (given) => {
      if (given === undefined) return new Uint8Array(1)
      const content = value.serialize(given) ?? new Uint8Array(0)
      const bytes = new Uint8Array(1 + content.length)
      bytes[0] = 1
      bytes.set(content, 1)
      return bytes
    },
    deserialize: (bytes) => (bytes?.[0] === 1 ? value.deserialize(bytes.subarray(1)) : undefined),
  }
}
