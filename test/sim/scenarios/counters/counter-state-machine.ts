/**
 * A small replicated state machine whose history is easy to check: named counters in a compacted partition, which can
 * be incremented or removed. Each change writes a second record with its ID in the same batch, so that every response
 * can name the preceding change.
 */
import { textOf, utf8 } from '../../../../src/base/bytes.ts'
import {
  decided,
  type Decision,
  type StateMachine,
  type RecordCodec,
} from '../../../../src/log/state-machine/core/state-machine.ts'

/** A `counter` record without a count removes the counter. A `last` record names the newest change. */
export type CounterRecord =
  | { readonly type: 'counter'; readonly name: string; readonly count: number | undefined }
  | { readonly type: 'last'; readonly change: string }

/** An operation on a counter. `read` changes nothing. */
export interface CounterOperation {
  readonly type: 'add' | 'remove' | 'read'
  readonly name: string
}

/** The count after an operation, and the ID of the newest change before it. */
export interface CounterResult {
  readonly count: number
  readonly after: string
}

const lastKey = 'last'
const counterPrefix = 'counter/'
/** Values are padded, so that segments fill up and are compacted. */
const valueBytes = 1500

/** The counters of one partition. */
export class Counters implements StateMachine<CounterRecord> {
  readonly #counts = new Map<string, number>()
  #last = ''

  replay(record: CounterRecord): void {
    if (record.type === 'last') this.#last = record.change
    else if (record.count === undefined) this.#counts.delete(record.name)
    else this.#counts.set(record.name, record.count)
  }

  /** Decides on an operation. `change` is the ID to give the change. */
  decide({ type, name }: CounterOperation, change: string): Decision<CounterRecord, CounterResult> {
    const before = this.#counts.get(name) ?? 0
    const after = this.#last
    if (type === 'read') return decided([], { count: before, after })
    const count = type === 'add' ? before + 1 : 0
    const counter = { type: 'counter', name, count: count === 0 ? undefined : count } as const
    return decided([counter, { type: 'last', change }], { count, after })
  }
}

/** Encodes counter records as text. */
export const counterCodec: RecordCodec<CounterRecord> = {
  encode: (record) => {
    if (record.type === 'last') return { key: utf8(lastKey), value: utf8(record.change) }
    const key = utf8(counterPrefix + record.name)
    return record.count === undefined
      ? { key }
      : { key, value: utf8(String(record.count).padEnd(valueBytes)) }
  },
  decode: ({ key, value }) => {
    const text = key === undefined ? '' : textOf(key)
    const content = value === undefined ? undefined : textOf(value)
    if (text === lastKey) return { type: 'last', change: content ?? '' }
    const count = content === undefined ? undefined : Number(content)
    return { type: 'counter', name: text.slice(counterPrefix.length), count }
  },
}
