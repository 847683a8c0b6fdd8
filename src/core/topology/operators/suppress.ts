/**
 * Holds back the changes of a table. Until a window closes: then only its final result is sent. Or until a
 * time limit: the latest change of a row is sent once stream time is that much later than the first one held
 * for the row, or earlier when too many rows wait.
 */
import { copyOf } from '../../../base/copy-of.ts'
import { type Serde, type Windowed } from '../../../base/serde.ts'
import { type Operator } from '../operator.ts'
import { type Change, type StreamRecord } from '../record.ts'
import { textFromBytes, timeOfText, timeText } from '../stores/order-text.ts'
import { heldData } from '../stores/held-data.ts'
import { OrderedRows } from '../stores/ordered-rows.ts'
import { bytesOf, RowCache } from '../stores/row-cache.ts'
import { type Store, type StoreSpec } from '../stores/store.ts'
import { type OpenRows } from '../stores/time-rows.ts'
import { recordSerde } from './record-serde.ts'
import { changeSerde } from './table-aggregate.ts'
import { type TablePlan } from './table.ts'

type SuppressedRecord<K, V> = StreamRecord<K, Change<V>>

/** The aggregations in the same task whose windows are the rows of a table: one, or several after a join. */
export interface WindowSource {
  readonly stores: readonly StoreSpec<Store & { readonly rows: { readonly newestMs: number } }>[]
  readonly isSession: boolean
  /** Whether a joined table that is no aggregation also gives changes their times. */
  readonly hasOtherInput?: boolean
}

/** The source of the windows in a join of two tables. */
export function joinedWindows(
  left: WindowSource | undefined,
  right: WindowSource | undefined,
): WindowSource | undefined {
  const sides = [left, right].filter((side) => side !== undefined)
  if (sides.length === 0) return undefined
  return {
    stores: sides.flatMap(({ stores }) => stores),
    // A change of one side does not show that a session of the other side has grown.
    isSession: false,
    hasOtherInput: sides.length === 1 || sides.some((side) => side.hasOtherInput === true),
  }
}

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

  /** The waiting changes, in order. */
  *changes(): IterableIterator<SuppressedRecord<K, V>> {
    for (const { value } of this.#rows.range()) yield value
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
    // A crash may have kept the change without its place.
    if (this.#rows.get(text) === undefined) this.#size = size + 1
    this.#rows.set(text, record)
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
  const written = { key, value }
  return {
    name,
    isOrdered: true,
    isChangeBuffer: true,
    holds,
    retentionMs: undefined,
    open,
    written,
  }
}

export function suppress<K, V>(options: {
  readonly store: StoreSpec<ChangeBuffer<K, V>>
  readonly key: Serde<K>
  /** Present when changes wait until these windows close. */
  readonly windows: WindowSource | undefined
  readonly parent: Pick<TablePlan<K, V>, 'sendsOld'>
  /** The time from which a change waits: its own, or the end of its window. */
  readonly timeOf: (record: SuppressedRecord<K, V>) => number
  readonly waitMs: number
  readonly recordCountMax: number
  readonly swallowsDeletions: boolean
}): Operator<K, Change<V>, K, Change<V>> {
  return (context) => {
    const buffer = context.open(options.store)
    const { windows } = options
    const clocks = windows?.stores.map((store) => context.open(store).rows)
    const newestMs = (): number => {
      if (clocks === undefined) return Infinity
      let ms = windows?.hasOtherInput === true ? context.time.streamTimeMs : -1
      for (const clock of clocks) ms = Math.max(ms, clock.newestMs)
      return ms
    }
    const deleteParts = windows?.isSession === true ? partDeleter(buffer, options.key) : undefined
    let streamTimeMs = -1
    const send = (record: SuppressedRecord<K, V>): void => {
      if (record.value.value !== undefined || !options.swallowsDeletions) context.forward(record)
    }
    return (record) => {
      // A window that outlived a crash has the time of records that are still to come again. That time must not
      // close other windows, whose records are still to come too.
      const timeMs = Math.min(record.timestampMs, newestMs())
      streamTimeMs = Math.max(streamTimeMs, timeMs)
      deleteParts?.(record, streamTimeMs - options.waitMs)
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

/**
 * Returns a function that deletes the waiting sessions that are part of the session of a change. A session that grows
 * sends the deletions of its parts itself, but only once: when a crash keeps [0, 9] in the aggregation's store and
 * [0, 0] in the buffer, the record at 9 comes again and deletes only [0, 9]. So the function looks only at sessions that
 * were in the buffer when the task began, until all of them are due.
 */
function partDeleter<K, V>(
  buffer: ChangeBuffer<K, V>,
  serde: Serde<K>,
): (record: SuppressedRecord<K, V>, dueMs: number) => void {
  const windowOf = (key: K): Windowed<unknown> => key as Windowed<unknown> // the keys are sessions
  const ownerOf = (key: K): string =>
    textFromBytes(bytesOf(serde, { ...key, startMs: 0, endMs: 0 }))
  let restored: Map<string, K[]> | undefined
  let lastEndMs = -1
  return (record, dueMs) => {
    if (restored === undefined) {
      restored = new Map()
      for (const { key, value } of buffer.changes()) {
        if (value.value === undefined) continue
        const owner = ownerOf(key)
        restored.set(owner, [...(restored.get(owner) ?? []), copyOf(key)])
        lastEndMs = windowOf(key).endMs
      }
    }
    if (restored.size === 0) return
    const whole = windowOf(record.key)
    // The change itself is held after this, so it replaces a deletion of its own session.
    for (const key of restored.get(ownerOf(record.key)) ?? []) {
      const { startMs, endMs } = windowOf(key)
      if (startMs < whole.startMs || endMs > whole.endMs) continue
      buffer.hold(endMs, { ...record, key, value: { ...record.value, value: undefined } })
    }
    if (dueMs >= lastEndMs) restored.clear()
  }
}
