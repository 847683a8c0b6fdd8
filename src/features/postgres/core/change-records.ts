/** Turns the rows and changes of one relation into records: the row as JSON, or Debezium's envelope. */
import { present } from '../../../base/assert.ts'
import { type Lsn, type RowChange, type Tuple } from './pgoutput.ts'
import { type CapturedTable, keyFieldsOf, keyFormsOf, currentName } from './tables.ts'
import { jsonEncoderOf, type ValueForm } from './values.ts'

/** `row`: the value is the row. `debezium`: the value is Debezium's envelope, with `before`, `after` and `op`. */
export type ChangeFormat = 'row' | 'debezium'

/** The header with the OID of the partition that a row of a partitioned table is in. */
export const leafHeader = 'sluice-partition'

export interface ChangeRecord {
  readonly table: CapturedTable
  /** The table, or the partition that has the row. */
  readonly leafId: number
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
  /** Set while `value` lacks unchanged TOAST values. */
  readonly incomplete?: Incomplete
}

export interface Incomplete {
  /** The record key before the update. */
  readonly key: string
  /** The text of each key column after the update. */
  readonly keyCells: readonly string[]
  readonly transactionId: number | null
  readonly omittedNames: readonly string[]
  /** The row without the omitted fields. */
  readonly sentRow: () => string
  /** Takes the JSON of each omitted field, and returns the value of the record. */
  readonly complete: (fieldOf: (name: string) => string | undefined) => string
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
  readonly #leafId: number
  readonly #fields: readonly Field[]
  readonly #keyFields: readonly Field[]
  readonly #identityFields: readonly Field[]
  readonly #jsonFields: readonly Field[]
  readonly #source: string

  /** `columns` are in the order of the tuples. */
  constructor(
    table: CapturedTable,
    columns: readonly EncodedColumn[],
    context: RecordContext,
    leafId = table.id,
  ) {
    this.table = table
    this.#leafId = leafId
    this.#context = context
    this.#fields = columns.map((column, index) => ({
      ...column,
      index,
      label: `${JSON.stringify(column.name)}:`,
      encode: jsonEncoderOf(column.form),
    }))
    const [keyNames, keyForms] = [keyFieldsOf(table), keyFormsOf(table)]
    this.#keyFields = table.key.map((name, at) => {
      const field = present(
        this.#fields.find((one) => currentName(table.columns, one.name) === name),
        'a key column',
      )
      const label = `${JSON.stringify(keyNames[at])}:`
      return { ...field, label, encode: keyEncoderOf(keyForms[at] ?? field.form, field.form) }
    })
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

  /** Only for a table without a key, in Debezium's envelope, as are the next two. It takes the JSON of the row. */
  deleteRow(row: string, origin: Origin): ChangeRecord {
    const event = { op: 'd', origin, lsn: origin.commitLsn, before: row } as const
    return this.#record(undefined, this.#valueOf('null', event), origin)
  }

  /** The snapshot's record of a row, from its JSON. */
  readRow(row: string, origin: Origin): ChangeRecord {
    const event = { op: 'r', origin, lsn: origin.commitLsn, before: 'null' } as const
    return { ...this.#record(undefined, this.#valueOf(row, event), origin), isRow: true }
  }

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
    const incomplete: Incomplete = {
      key: oldKey ?? '',
      keyCells: this.#keyFields.map(({ index }) => row[index] ?? ''),
      transactionId: event.origin.transactionId,
      omittedNames: this.#fields
        .filter(({ index }) => row[index] === undefined)
        .map(({ name }) => name),
      sentRow: () => objectOf(this.#fields, row, () => undefined),
      complete: (fieldOf) => this.#valueOf(objectOf(this.#fields, row, fieldOf), event),
    }
    return { ...record, incomplete }
  }

  #record(
    key: string | undefined,
    value: string | undefined,
    { timestampMs }: Origin,
    row?: Tuple,
  ): ChangeRecord {
    return {
      table: this.table,
      leafId: this.#leafId,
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

const asNull = (): string => 'null'

function timesOf(ms: number, us = ms * 1000): string {
  return `"ts_ms":${ms},"ts_us":${us},"ts_ns":${us}000`
}

/** A key keeps its JSON when its integer column changes size. Only a number that a parser would round becomes a string. */
function keyEncoderOf(keyForm: ValueForm, form: ValueForm): (text: string) => string {
  if (keyForm.scalar === 'number' && form.scalar === 'string')
    return (text) => (Number.isSafeInteger(Number(text)) ? text : JSON.stringify(text))
  return jsonEncoderOf(keyForm.scalar === 'string' && form.scalar === 'number' ? keyForm : form)
}

/** `fieldOf` supplies the values that `row` lacks. A field for which it has none is omitted. */
function objectOf(
  fields: readonly Field[],
  row: Tuple,
  fieldOf: (name: string) => string | undefined = asNull,
): string {
  let json = '{'
  for (const { index, name, label, encode } of fields) {
    const cell = row[index]
    const value = cell === null ? 'null' : cell === undefined ? fieldOf(name) : encode(cell)
    if (value !== undefined) json += json.length === 1 ? label + value : `,${label}${value}`
  }
  return `${json}}`
}
