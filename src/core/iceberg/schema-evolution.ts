/**
 * Extends a table's schema so that it can hold the records of one more schema version. The table is the union of all
 * versions: columns are appended or widened, and never removed, renamed or reordered. So every change is legal in
 * Iceberg, versions can arrive in any order, and existing queries keep working.
 */
import { SchemaError, type StepBudget } from '../schema/limits.ts'
import { aliasCountMax, columnCountMax, fieldNameLengthMax } from './rows/limits.ts'
import { cellsOf, jsonText, type SourceField, type SourceType } from './rows/record-reader.ts'
import { type Cell, type Row } from './rows/requests.ts'
import {
  builtInColumns,
  type Field,
  type IcebergType,
  lastColumnId,
  type TableSchema,
} from './schema.ts'

export interface Evolution {
  /** The same object if nothing changed. */
  readonly schema: TableSchema
  /** Moves a reader's cells to the positions of their columns, counted after the built-in columns. */
  readonly project: (cells: Row, budget: StepBudget) => Row
}

/** Undefined stands for the identity. */
type Projection = ((cell: Cell, budget: StepBudget) => Cell) | undefined

/** The prefix of the built-in columns and the partition field, and Iceberg's metadata columns, which Spark reserves. */
const reservedName =
  /^_(kafka_(?!.*_\d+$).*|file|pos|deleted|spec_id|partition|row_id|last_updated_sequence_number|change_type|change_ordinal|commit_snapshot_id)$/

/** Throws `SchemaError` if the table would have too many columns. */
export function evolveSchema(schema: TableSchema, sources: readonly SourceField[]): Evolution {
  const merger = new SchemaMerger(lastColumnId(schema))
  const { fields, project } = merger.struct(
    schema.fields.slice(builtInColumns.length),
    sources,
    true,
  )
  const evolved = {
    id: schema.id + 1,
    fields: [...schema.fields.slice(0, builtInColumns.length), ...fields],
  }
  return {
    schema: merger.hasChanged ? evolved : schema,
    project: (cells, budget) => cellsOf(apply(project, cells, budget)),
  }
}

class SchemaMerger {
  hasChanged = false
  #lastId: number

  constructor(lastId: number) {
    this.#lastId = lastId
  }

  struct(
    existing: readonly Field[],
    sources: readonly SourceField[],
    isTopLevel = false,
  ): { fields: readonly Field[]; project: Projection } {
    const fields = [...existing]
    const matches = matchColumns(existing, sources)
    const names = new Set(existing.map(({ name }) => name.toLowerCase()))
    const moves = sources.map((source) => {
      const at = matches.get(source) ?? fields.length
      const column = fields[at]
      const name = column?.name ?? claimName(source.name, names, isTopLevel)
      const { field, project } = this.#field(column, name, source.type)
      const known = column === undefined ? [] : keysOf(column)
      const offered = keysOfSource(source).filter((key, index) => index === 0 || isShort(key))
      const keys = [...new Set([...known, ...offered])].slice(0, aliasCountMax)
      this.hasChanged ||= keys.length > known.length
      fields[at] = keys.length === 1 && keys[0] === name ? field : { ...field, sources: keys }
      return { at, project }
    })
    if (moves.every(({ at, project }, index) => at === index && project === undefined))
      return { fields, project: undefined }
    const empty: readonly Cell[] = fields.map(() => null)
    const project: Projection = (cell, budget) => {
      budget.spend(fields.length - moves.length)
      const [from, to] = [cellsOf(cell), empty.slice()]
      for (const [index, move] of moves.entries())
        to[move.at] = apply(move.project, from[index], budget)
      return to
    }
    return { fields, project }
  }

  #field(
    existing: Field | undefined,
    name: string,
    source: SourceType,
  ): { field: Field; project: Projection } {
    const id = existing?.id ?? this.#nextId()
    const { type, project } = this.#type(existing?.type, source)
    return { field: { id, name, type }, project }
  }

  #type(
    old: IcebergType | undefined,
    source: SourceType,
  ): { type: IcebergType; project: Projection } {
    if (source.kind === 'struct') {
      const { fields, project } = this.struct(
        old?.kind === 'struct' ? old.fields : [],
        source.fields,
      )
      return { type: { kind: 'struct', fields }, project }
    }
    if (source.kind === 'list') {
      const known = old?.kind === 'list' ? old.element : undefined
      const { field: element, project } = this.#field(known, 'element', source.element)
      return {
        type: { kind: 'list', element },
        project:
          project && ((cell, budget) => cellsOf(cell).map((item) => apply(project, item, budget))),
      }
    }
    if (source.kind === 'map') {
      const known = old?.kind === 'map' ? old : undefined
      const { field: key } = this.#field(known?.key, 'key', source.key)
      const { field: value, project } = this.#field(known?.value, 'value', source.value)
      const entryOf = ([name = null, item]: Row, budget: StepBudget): Cell => [
        name,
        apply(project, item, budget),
      ]
      return {
        type: { kind: 'map', key, value },
        project:
          project &&
          ((cell, budget) => cellsOf(cell).map((entry) => entryOf(cellsOf(entry), budget))),
      }
    }
    if (old !== undefined && widthOf(old) >= widthOf(source))
      return { type: old, project: undefined }
    this.hasChanged = true
    return { type: source, project: undefined }
  }

  #nextId(): number {
    if (this.#lastId >= columnCountMax)
      throw new SchemaError(`the table would have more than ${columnCountMax} fields`)
    return ++this.#lastId
  }
}

function apply(project: Projection, cell: Cell | undefined, budget: StepBudget): Cell {
  if (cell === undefined || cell === null) return null
  return project === undefined ? cell : project(cell, budget)
}

const isShort = (key: string): boolean => key.length <= fieldNameLengthMax
const keysOf = ({ name, sources }: Field): readonly string[] => sources ?? [name]

function keysOfSource({ keys, type }: SourceField): readonly string[] {
  return holdsJson(type) ? keys.map((key) => `${key} as JSON`) : keys
}

function holdsJson(type: SourceType): boolean {
  if (type.kind === 'list') return holdsJson(type.element)
  return type.kind === 'map' ? holdsJson(type.value) : type === jsonText
}

/** Finds the position of each field's column. A column's own field comes first, so that an alias cannot displace it. */
function matchColumns(
  columns: readonly Field[],
  sources: readonly SourceField[],
): ReadonlyMap<SourceField, number> {
  const matches = new Map<SourceField, number>()
  const taken = new Set<number>()
  for (const keyCount of [1, aliasCountMax]) {
    const byKey = new Map<string, { at: number; type: IcebergType }[]>()
    for (const [at, column] of columns.entries())
      for (const key of keysOf(column).slice(0, keyCount))
        byKey.set(key, [...(byKey.get(key) ?? []), { at, type: column.type }])
    for (const source of sources.filter((one) => !matches.has(one))) {
      const match = keysOfSource(source)
        .slice(0, keyCount)
        .flatMap((key) => byKey.get(key) ?? [])
        .find(({ at, type }) => !taken.has(at) && canHold(type, source.type))
      if (match === undefined) continue
      matches.set(source, match.at)
      taken.add(match.at)
    }
  }
  return matches
}

/** Whether a column can hold a type's values, if necessary after a change that Iceberg allows. */
function canHold(column: IcebergType, source: SourceType): boolean {
  if (column.kind === 'list' && source.kind === 'list')
    return canHold(column.element.type, source.element)
  // Iceberg does not allow a key to be widened.
  if (column.kind === 'map' && source.kind === 'map')
    return column.key.type.kind === source.key.kind && canHold(column.value.type, source.value)
  return familyOf(column) === familyOf(source)
}

function familyOf(type: IcebergType | SourceType): string {
  if (type.kind === 'decimal') return `decimal ${type.scale}`
  return type.kind === 'int' ? 'long' : type.kind === 'float' ? 'double' : type.kind
}

/** Orders the types of one family. */
function widthOf(type: IcebergType | SourceType): number {
  if (type.kind === 'decimal') return type.precision
  return type.kind === 'long' || type.kind === 'double' ? 1 : 0
}

/** SQL engines ignore case, and Iceberg joins nested names with dots. */
function claimName(wanted: string, taken: Set<string>, isTopLevel: boolean): string {
  const base = wanted.replaceAll(/[^\p{L}\p{N}_]|^$/gu, '_')
  for (let count = 1; ; count++) {
    const name = count === 1 ? base : `${base}_${count}`
    const folded = name.toLowerCase()
    if (taken.has(folded) || (isTopLevel && reservedName.test(folded))) continue
    taken.add(folded)
    return name
  }
}
