/** Turns the rows and changes of one relation into records: the row as JSON, or Debezium's envelope. */
import { present } from '../../base/assert.ts'
import { jsonFields } from './json-parts.ts'
import { type Lsn, type RowChange, type Tuple } from './pgoutput.ts'
import { type CapturedTable } from './tables.ts'
import { jsonEncoderOf, type ValueForm } from './values.ts'

/** `row`: the value is the row. `debezium`: the value is Debezium's envelope, with `before`, `after` and `op`. */
export type ChangeFormat = 'row' | 'debezium'

export interface ChangeRecord {
  readonly table: CapturedTable
  readonly key: string | undefined
  /** Undefined for a tombstone. */
  readonly value: string | undefined
  /** False for a tombstone, and for the envelope of a delete or a truncation. */
  readonly isRow: boolean
  readonly timestampMs: number
  /** The value of `jsonNullsHeader`. */
  readonly jsonNulls: string | undefined
  /** Debezium's header that links the delete and the insert of a changed key. */
  readonly keyHeader?: Readonly<Record<string, string | undefined>>
  /** Set while `value` lacks unchanged TOAST values. They are in the previous value of `key`. */
  readonly incomplete?: {
    readonly key: string
    readonly complete: (previous: string) => string | undefined
  }
}

/** The transaction or snapshot that a record belongs to. */
export interface Origin {
  readonly commitLsn: Lsn
  readonly timestampMs: number
  readonly timestampUs?: number
  readonly transactionId: number | null
}

export interface RecordContext {
  readonly format: ChangeFormat
  readonly connector: string
  readonly database: string
  readonly wallMs: () => number
}

export interface EncodedColumn {
  readonly name: string
  readonly form: ValueForm
  readonly isIdentity?: boolean
}

interface Field extends EncodedColumn {
  readonly index: number
  readonly label: string
  readonly encode: (text: string) => string
}

interface Event {
  readonly op: 'r' | 'c' | 'u' | 'd' | 't'
  readonly origin: Origin
  readonly lsn: Lsn
  readonly before: string
}

export class ChangeEncoder {
  readonly table: CapturedTable
  readonly #context: RecordContext
  readonly #fields: readonly Field[]
  readonly #keyFields: readonly Field[]
  readonly #identityFields: readonly Field[]
  readonly #jsonFields: readonly Field[]
  readonly #source: string

  /** `columns` are in the order of the tuples. */
  constructor(table: CapturedTable, columns: readonly EncodedColumn[], context: RecordContext) {
    this.table = table
    this.#context = context
    this.#fields = columns.map((column, index) => ({
      ...column,
      index,
      label: `${JSON.stringify(column.name)}:`,
      encode: jsonEncoderOf(column.form),
    }))
    this.#keyFields = table.key.map((name) =>
      present(
        this.#fields.find((field) => field.name === name),
        'a key column',
      ),
    )
    this.#identityFields = this.#fields.filter(({ isIdentity }) => isIdentity === true)
    this.#jsonFields = this.#fields.filter(({ form }) => form.scalar === 'json')
    const source = {
      connector: 'postgresql',
      name: context.connector,
      db: context.database,
      schema: table.schema,
      table: table.name,
    }
    this.#source = JSON.stringify(source).slice(1, -1)
  }

  snapshotRow(row: Tuple, origin: Origin): ChangeRecord {
    return this.#rowRecord(this.#keyOf(row), row, {
      op: 'r',
      origin,
      lsn: origin.commitLsn,
      before: 'null',
    })
  }

  /** An update of the key is a delete and an insert. */
  change({ type, lsn, before, after }: RowChange, origin: Origin): readonly ChangeRecord[] {
    const old =
      before === undefined || this.#context.format === 'row'
        ? 'null'
        : objectOf(this.#identityFields, before)
    const event: Event = { op: type === 'insert' ? 'c' : 'u', origin, lsn, before: old }
    if (after === undefined)
      return this.#deletion(this.#keyOf(present(before, 'the deleted row')), event)
    // A TOAST value is never NULL, so a null in `before` is a column outside the replica identity.
    const row =
      before === undefined
        ? after
        : after.map((cell, at) => (cell === undefined ? (before[at] ?? undefined) : cell))
    const key = this.#keyOf(row)
    const oldKey = before === undefined ? key : this.#keyOf(before)
    if (key === oldKey) return [this.#rowRecord(key, row, event)]
    const deletion = this.#deletion(oldKey, event)
    const insertion = this.#rowRecord(key, row, { ...event, op: 'c', before: 'null' }, oldKey)
    if (this.#context.format === 'row') return [...deletion, insertion]
    return [
      ...deletion.map((record) => ({ ...record, keyHeader: { '__debezium.newkey': key } })),
      { ...insertion, keyHeader: { '__debezium.oldkey': oldKey } },
    ]
  }

  /** For a row of which only the key is known. */
  deleteKey(key: string, origin: Origin): readonly ChangeRecord[] {
    return this.#deletion(key, { op: 'd', origin, lsn: origin.commitLsn, before: key })
  }

  /** Only for a table without a key, in Debezium's envelope. */
  truncation(origin: Origin): ChangeRecord {
    return this.#record(
      undefined,
      this.#valueOf('null', { op: 't', origin, lsn: origin.commitLsn, before: 'null' }),
      origin,
    )
  }

  #deletion(key: string | undefined, event: Event): readonly ChangeRecord[] {
    const tombstones = key === undefined ? [] : [this.#record(key, undefined, event.origin)]
    if (this.#context.format === 'row') return tombstones
    return [
      this.#record(key, this.#valueOf('null', { ...event, op: 'd' }), event.origin),
      ...tombstones,
    ]
  }

  #rowRecord(key: string | undefined, row: Tuple, event: Event, oldKey = key): ChangeRecord {
    const record = this.#record(
      key,
      this.#valueOf(objectOf(this.#fields, row), event),
      event.origin,
      row,
    )
    if (!row.includes(undefined)) return record
    const complete = (previous: string): string | undefined => {
      const kept = jsonFields(
        this.#context.format === 'row' ? previous : (jsonFields(previous).get('after') ?? '{}'),
      )
      const isKnown = this.#fields.every(
        ({ index, name }) => row[index] !== undefined || (kept.get(name) ?? 'null') !== 'null',
      )
      return isKnown ? this.#valueOf(objectOf(this.#fields, row, kept), event) : undefined
    }
    return { ...record, incomplete: { key: oldKey ?? '', complete } }
  }

  #record(
    key: string | undefined,
    value: string | undefined,
    { timestampMs }: Origin,
    row?: Tuple,
  ): ChangeRecord {
    return {
      table: this.table,
      key,
      value,
      isRow: row !== undefined,
      timestampMs,
      jsonNulls: row && this.#jsonNullsOf(row),
    }
  }

  #keyOf(row: Tuple): string | undefined {
    return this.#keyFields.length === 0 ? undefined : objectOf(this.#keyFields, row)
  }

  #jsonNullsOf(row: Tuple): string | undefined {
    if (this.#jsonFields.length === 0) return undefined
    const fields = this.#jsonFields.filter(({ index }) => row[index]?.trim() === 'null')
    return fields.length === 0 ? undefined : JSON.stringify(fields.map(({ name }) => name))
  }

  #valueOf(after: string, { op, origin, lsn, before }: Event): string {
    if (this.#context.format === 'row') return after
    const source = `{${this.#source},${timesOf(origin.timestampMs, origin.timestampUs)},"snapshot":"${String(op === 'r')}","sequence":"[\\"${origin.commitLsn}\\",\\"${lsn}\\"]","txId":${String(origin.transactionId)},"lsn":${lsn},"xmin":null}`
    return `{"before":${before},"after":${after},"source":${source},"transaction":null,"op":"${op}",${timesOf(Math.floor(this.#context.wallMs()))}}`
  }
}

function timesOf(ms: number, us = ms * 1000): string {
  return `"ts_ms":${ms},"ts_us":${us},"ts_ns":${us}000`
}

function objectOf(
  fields: readonly Field[],
  row: Tuple,
  kept?: ReadonlyMap<string, string>,
): string {
  let json = '{'
  for (const { index, name, label, encode } of fields) {
    const cell = row[index]
    const value =
      cell === null ? 'null' : cell === undefined ? (kept?.get(name) ?? 'null') : encode(cell)
    json += json.length === 1 ? label + value : `,${label}${value}`
  }
  return `${json}}`
}
