/**
 * Holds back the changes of a table. Until a window closes: then only its final result is sent. Or until a
 * time limit: the latest change of a row is sent once stream time is that much later than the first one held
 * for the row, or earlier when too many rows wait.
 */
import { type Serde } from '../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type Change, type StreamRecord } from '../record.ts'
import { textFromBytes, timeOfText, timeText } from '../stores/order-text.ts'
import { heldData } from '../stores/held-data.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf, RowCache } from '../stores/row-cache.ts'
import { type StoreSpec } from '../stores/store.ts'
import { type OpenRows } from '../stores/time-rows.ts'
import { recordSerde } from './record-serde.ts'
import { changeSerde } from './table-aggregate.ts'
import { type TablePlan } from './table.ts'

type SuppressedRecord<K, V> = StreamRecord<K, Change<V>>

const placePrefix = new Uint8Array([2])

/** Changes that wait, ordered by the time from which they wait and by key. */
export class ChangeBuffer<K, V> {
  readonly #key: Serde<K>
  readonly #rows: OrderedRows<SuppressedRecord<K, V>>
  /** The text under which each row's change waits. */
  readonly #places: RowCache<K, string>
  #size: number | undefined

  constructor(open: OpenRows, key: Serde<K>, value: Serde<V>) {
    this.#key = key
    this.#rows = new OrderedRows(open, recordSerde(key, changeSerde(value)))
    const codec = { write: bytesOfText, read: textFromBytes }
    this.#places = new RowCache({ ...open, prefix: placePrefix, key, codec })
  }

  get size(): number {
    this.#size ??= [...this.#rows.range()].length // counted once, after a restart
    return this.#size
  }

  /** Holds the latest change of a row, in the place of the first one. */
  hold(timeMs: number, record: SuppressedRecord<K, V>): void {
    const size = this.size
    const place = this.#places.get(record.key)
    const first = place === undefined ? undefined : this.#rows.get(place)
    if (place !== undefined && first !== undefined) {
      this.#rows.set(place, { ...record, value: { ...record.value, old: first.value.old } })
      return
    }
    const text = timeText(timeMs) + textFromBytes(bytesOf(this.#key, record.key))
    this.#places.put(record.key, text)
    this.#rows.set(text, record)
    this.#size = size + 1
  }

  /** Takes out the first change if it waits from `timeMs` or earlier. */
  take(timeMs: number): SuppressedRecord<K, V> | undefined {
    const first = this.#rows.next('')
    if (first === undefined || timeOfText(first.text) > timeMs) return undefined
    const size = this.size
    this.#rows.delete(first.text)
    this.#places.put(first.value.key, undefined)
    this.#size = size - 1
    return first.value
  }

  flush(): void {
    this.#rows.flush()
    this.#places.flush()
  }

  /** Queries find no rows here, since these changes are only waiting. */
  readRow(): readonly [] {
    return []
  }
}

function bytesOfText(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0))
}

export function changeBuffer<K, V>(
  name: string,
  key: Serde<K>,
  value: Serde<V>,
): StoreSpec<ChangeBuffer<K, V>> {
  const open = (rows: OpenRows): ChangeBuffer<K, V> => new ChangeBuffer(rows, key, value)
  const holds = heldData('changes that wait', { key, value })
  return { name, isOrdered: true, holds, retentionMs: undefined, open, written: { key, value } }
}

export function suppress<K, V>(options: {
  readonly store: StoreSpec<ChangeBuffer<K, V>>
  readonly parent: Pick<TablePlan<K, V>, 'sendsOld'>
  /** The time from which a change waits: its own, or the end of its window. */
  readonly timeOf: (record: SuppressedRecord<K, V>) => number
  readonly waitMs: number
  readonly recordCountMax: number
  readonly swallowsDeletions: boolean
}): Operator<K, Change<V>, K, Change<V>> {
  return (context) => {
    const buffer = context.open(options.store)
    let streamTimeMs = -1
    const send = (record: SuppressedRecord<K, V>): void => {
      if (record.value.value !== undefined || !options.swallowsDeletions) context.forward(record)
    }
    return (record) => {
      streamTimeMs = Math.max(streamTimeMs, record.timestampMs)
      buffer.hold(options.timeOf(record), record)
      const dueMs = streamTimeMs - options.waitMs
      for (let held = buffer.take(dueMs); held !== undefined; held = buffer.take(dueMs)) send(held)
      while (buffer.size > options.recordCountMax) {
        const held = buffer.take(Number.MAX_SAFE_INTEGER)
        if (held !== undefined) send(held)
      }
    }
  }
}
