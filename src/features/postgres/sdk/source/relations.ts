/** Keeps the relations that the stream has described, and the encoder of each. A relation has the columns of its time. */
import { isDeepStrictEqual } from 'node:util'
import { ChangeEncoder, type EncodedColumn } from '../../core/change-records.ts'
import { type LabelCheck, labelCheckOf } from '../../core/enum-labels.ts'
import { type Relation, type RowChange } from '../../core/pgoutput.ts'
import { isKnownRelation } from '../../core/table-evolution.ts'
import { type CapturedTable, currentName } from '../../core/tables.ts'
import { type SourceLog } from './source-log.ts'
import { type SourceSession } from './source-session.ts'

export interface Resolution {
  readonly table: CapturedTable
  /** Undefined if its changes do not have the table's key. */
  readonly encoder: ChangeEncoder | undefined
  /** False if its changes are missing, or do not fit the column history. */
  readonly isFaithful: boolean
}

export class Relations {
  readonly #session: SourceSession
  readonly #log: SourceLog
  readonly #relations = new Map<number, Relation>()
  readonly #encoders = new Map<number, ChangeEncoder | null>()
  readonly #labelChecks = new Map<number, LabelCheck | undefined>()
  #topics: Map<number, string> | undefined

  constructor(session: SourceSession, log: SourceLog) {
    this.#session = session
    this.#log = log
  }

  /** Returns whether DDL may have caused the message. PostgreSQL also sends it before a session's first change. */
  async define(relation: Relation): Promise<boolean> {
    const { relationId } = relation
    const isRepeated = this.#relations.has(relationId)
    this.#relations.set(relationId, relation)
    this.#encoders.delete(relationId)
    if (isRepeated) return true
    // A sink must learn of a wider type, such as a larger scale, before its first value.
    const { columns } = relation
    const described = await this.#session.database.query(
      'SELECT name, format_type(id, modifier) AS type FROM unnest($1::text[], $2::oid[], $3::int[]) given (name, id, modifier)',
      [
        columns.map(({ name }) => name),
        columns.map(({ typeId }) => typeId),
        columns.map(({ typeModifier }) => typeModifier),
      ],
    )
    const stored = this.tableOf(relationId)?.columns.map(({ name, type }) => ({ name, type }))
    return !isDeepStrictEqual(described, stored)
  }

  /** Call it when a stored definition has changed. */
  forget(): void {
    this.#encoders.clear()
    this.#topics = undefined
  }

  /** Undefined unless the relation holds, or held, rows of a table that is being captured. */
  tableOf(relationId: number): CapturedTable | undefined {
    const tables = [...(this.#topics === undefined ? this.#log.tables.values() : [])].filter(
      ({ problem }) => problem === undefined,
    )
    // A partition that has moved between two tables belongs to the later one.
    this.#topics ??= new Map([
      ...tables.flatMap(({ topic, retiredLeafIds }) =>
        retiredLeafIds.map((id) => [id, topic] as const),
      ),
      ...tables.flatMap(({ topic, leafIds }) => leafIds.map((id) => [id, topic] as const)),
    ])
    return this.#log.tables.get(this.#topics.get(relationId) ?? '')
  }

  /** Null if the relation's changes are skipped. Undefined if it needs `resolve`. */
  encoderOf(relationId: number): ChangeEncoder | null | undefined {
    return this.#encoders.get(relationId)
  }

  /** Whether a change has an enum label that the stored definition lacks. Its relation must have an encoder. */
  hasUnknownLabel({ relationId, before, after }: RowChange): boolean {
    const isKnown = this.#labelChecks.get(relationId)
    return isKnown !== undefined && !(isKnown(before) && isKnown(after))
  }

  async resolve(relationId: number): Promise<Resolution | undefined> {
    const relation = this.#relations.get(relationId)
    const table = this.tableOf(relationId)
    this.#encoders.set(relationId, null)
    if (relation === undefined || table === undefined) return undefined
    const columns = await this.#columnsOf(relation)
    if (!hasKey(table, relation)) return { table, encoder: undefined, isFaithful: false }
    const encoder = new ChangeEncoder(table, columns, this.#session.context, relationId)
    this.#encoders.set(relationId, encoder)
    this.#labelChecks.set(relationId, labelCheckOf(table.columns, columns))
    const names = columns.map(({ name }) => name)
    const isFaithful =
      isKnownRelation(table, names) ||
      (relationId !== table.id &&
        isKnownRelation(table, names, await this.#orderOf(table, relation)))
    return { table, encoder, isFaithful }
  }

  async #columnsOf({ columns }: Relation): Promise<readonly EncodedColumn[]> {
    const encoded: EncodedColumn[] = []
    for (const column of columns)
      encoded.push({ ...column, form: await this.#session.catalog.formOf(column.typeId) })
    return encoded
  }

  /** A table that was attached keeps its own order of columns. The rows of one that is gone are deleted anyway. */
  async #orderOf(
    table: CapturedTable,
    { relationId, columns }: Relation,
  ): Promise<readonly string[]> {
    const current = table.leafIds.includes(relationId)
      ? await this.#session.database.query<{ readonly name: string }>(
          'SELECT attname AS name FROM pg_attribute WHERE attrelid = $1 AND attnum > 0 ORDER BY attnum',
          [relationId],
        )
      : []
    return (current.length > 0 ? current : columns).flatMap(
      ({ name }) => currentName(table.columns, name) ?? [],
    )
  }
}

/** Without a replica identity PostgreSQL allows only inserts, which have every column. */
function hasKey(
  { key, columns: known }: CapturedTable,
  { columns, hasFullIdentity }: Relation,
): boolean {
  const identity = columns.filter(({ isIdentity }) => isIdentity)
  const sent = (identity.length === 0 ? columns : identity).map(({ name }) =>
    currentName(known, name),
  )
  const isKey = hasFullIdentity || identity.length === 0 || identity.length === key.length
  return isKey && key.every((name) => sent.includes(name))
}
