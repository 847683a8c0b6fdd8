/** Reads the records of a source's topic as writes to the columns that its table has now. */
import { type ChangeFormat } from './change-records.ts'
import { type RowWrite } from './sink-statements.ts'
import { type CapturedTable, type Column, currentFields, currentName } from './tables.ts'
import { postgresTextOf, type ValueForm, jsonFields, jsonItems, jsonString } from './values.ts'

export type SourceTable = Pick<CapturedTable, 'columns' | 'key' | 'keyFields'>

export interface SourceRecord {
  readonly key: string
  /** Null for a tombstone. */
  readonly value: string | null
  /** The header `jsonNullsHeader`. */
  readonly jsonNulls: string | null
}

/** PostgreSQL's text for the JSON text of a field. */
export function cellOf(json: string, form: ValueForm, isJsonNull: boolean): string | null {
  return json === 'null' && isJsonNull ? json : postgresTextOf(json, form)
}

/** The fields of a record key, by the names that their columns have now. */
export function currentKeyFields(
  { key, keyFields = key }: SourceTable,
  fields: ReadonlyMap<string, string>,
): Map<string, string> {
  return new Map(Array.from(fields, ([name, json]) => [key[keyFields.indexOf(name)] ?? name, json]))
}

export class SourceRows {
  readonly #table: SourceTable
  readonly #format: ChangeFormat
  readonly #keyColumns: readonly Column[]

  constructor(table: SourceTable, format: ChangeFormat) {
    this.#table = table
    this.#format = format
    this.#keyColumns = table.columns.filter(({ name }) => table.key.includes(name))
  }

  deleteOf({ key }: SourceRecord): RowWrite {
    const fields = currentKeyFields(this.#table, jsonFields(key))
    const cells = this.#keyColumns.map(
      ({ name, form }) =>
        [name, cellOf(fields.get(name) ?? 'null', form, form.scalar === 'json')] as const,
    )
    return { isDelete: true, cells: new Map(cells) }
  }

  /** The row that a record writes, if any. */
  rowOf({ value, jsonNulls }: SourceRecord): RowWrite | undefined {
    const row =
      value !== null && this.#format === 'debezium' ? jsonFields(value).get('after') : value
    return this.#writeOf(row ?? 'null', jsonNulls)
  }

  /** What consecutive records do to a table without a key, in the order of the result's fields. */
  netChangeOf(records: readonly SourceRecord[]): {
    readonly isTruncated: boolean
    readonly deleted: readonly RowWrite[]
    readonly inserted: readonly RowWrite[]
  } {
    // The old row of a change does not distinguish JSON's null from SQL's.
    const idOf = ({ cells }: RowWrite): string =>
      JSON.stringify(
        this.#table.columns.map(
          ({ name, form }) => cells.get(name) ?? (form.scalar === 'json' ? 'null' : null),
        ),
      )
    const inserted = new Map<string, RowWrite[]>()
    let deleted: RowWrite[] = []
    let isTruncated = false
    for (const record of records) {
      const envelope = this.#format === 'debezium' ? jsonFields(record.value ?? '{}') : undefined
      if (envelope?.get('op') === '"t"') {
        isTruncated = true
        inserted.clear()
        deleted = []
      }
      const before = this.#writeOf(envelope?.get('before') ?? 'null', null)
      if (before !== undefined && inserted.get(idOf(before))?.pop() === undefined)
        deleted.push(before)
      const after = this.rowOf(record)
      if (after === undefined) continue
      const id = idOf(after)
      inserted.getOrInsert(id, []).push(after)
    }
    return { isTruncated, deleted, inserted: [...inserted.values()].flat() }
  }

  #writeOf(row: string, jsonNulls: string | null): RowWrite | undefined {
    if (row === 'null') return undefined
    const { columns } = this.#table
    const fields = currentFields(columns, jsonFields(row))
    const nulls =
      jsonNulls === null
        ? []
        : jsonItems(jsonNulls).map((name) => currentName(columns, jsonString(name)))
    const cells = new Map<string, string | null>()
    for (const { name, form } of columns)
      cells.set(name, cellOf(fields.get(name) ?? 'null', form, nulls.includes(name)))
    return { isDelete: false, cells }
  }
}
