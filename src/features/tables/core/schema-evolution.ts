/**
 * Extends a table's schema so that it can hold the records of one more schema version. The table is the union of all
 * versions: columns are appended or widened, and never removed, renamed or reordered. So every change is legal in
 * Iceberg, and versions can arrive in any order.
 */
import { SchemaError, type StepBudget } from '../../../base/step-budget.ts'
import { columnNameOf, keysOf, keysToStore, matchColumns, reservedName } from './column-matching.ts'
import { aliasCountMax } from './rows/limits.ts'
import {
  builtInColumns,
  type Field,
  type IcebergType,
  keyFieldsColumn,
  lastColumnId,
  type TableSchema,
} from './schema.ts'
import {
  type Cell,
  cellsOf,
  columnCountMax,
  fieldNameLengthMax,
  InexactCell,
  type PrimitiveType,
  type Row,
  type SourceField,
  type SourceType,
  type TextType,
} from '../../schemas/core/index.ts'

export interface Evolution {
  /** The same object if nothing changed. */
  readonly schema: TableSchema
  /** Moves a reader's cells to the positions of their columns, counted after the built-in columns. */
  readonly project: (cells: Row, budget: StepBudget) => Row
}

/** Undefined stands for the identity. */
type Projection = ((cell: Cell, budget: StepBudget) => Cell) | undefined

export interface EvolutionOptions {
  /** The fields are those of a key, and go into one struct. `project` then returns the cells of that struct. */
  readonly isKey?: boolean
}

/** Throws `SchemaError` if the table would have too many columns. */
export function evolveSchema(
  schema: TableSchema,
  sources: readonly SourceField[],
  { isKey = false }: EvolutionOptions = {},
): Evolution {
  const merger = new SchemaMerger(lastColumnId(schema))
  const existing = schema.fields.slice(builtInColumns.length)
  const { fields, project } = isKey
    ? merger.keyFields(existing, sources)
    : merger.struct(existing, sources, true)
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

  keyFields(
    existing: readonly Field[],
    fields: readonly SourceField[],
  ): { fields: readonly Field[]; project: Projection } {
    const at = existing.findIndex(({ name }) => name === keyFieldsColumn)
    const { field, project } = this.#field(existing[at], keyFieldsColumn, {
      kind: 'struct',
      fields,
    })
    return { fields: at < 0 ? [...existing, field] : existing.with(at, field), project }
  }

  struct(
    existing: readonly Field[],
    sources: readonly SourceField[],
    isTopLevel = false,
  ): { fields: readonly Field[]; project: Projection } {
    const fields = [...existing]
    const matches = matchColumns(existing, sources, isTopLevel)
    const names = new Set(existing.map(({ name }) => name.toLowerCase()))
    const moves = sources.map((source) => {
      const at = matches.get(source) ?? fields.length
      const column = fields[at]
      const name = column?.name ?? claimName(source.name, names, isTopLevel)
      const { field, project } = this.#field(column, name, source.type)
      const known = column === undefined ? [] : keysOf(column)
      const offered = keysToStore(source, name).filter((key, index) => index === 0 || isShort(key))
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
    return this.#primitive(old, source)
  }

  /** A string column stays one, also if its field has a format: queries depend on its type. */
  #primitive(
    old: IcebergType | undefined,
    source: PrimitiveType | TextType,
  ): { type: IcebergType; project: Projection } {
    if ('parse' in source) {
      const isParsed = old?.kind !== 'string'
      const { type } = this.#primitive(old, isParsed ? source.parsed : { kind: 'string' })
      const project: Projection = (cell) => (typeof cell === 'string' ? source.parse(cell) : cell)
      return { type, project: isParsed ? project : undefined }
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
  return project === undefined || cell instanceof InexactCell ? cell : project(cell, budget)
}

const isShort = (key: string): boolean => key.length <= fieldNameLengthMax

/** Orders the types of one family. */
function widthOf(type: IcebergType | SourceType): number {
  if (type.kind === 'decimal') return type.precision
  return type.kind === 'long' || type.kind === 'double' ? 1 : 0
}

/** SQL engines ignore case. */
function claimName(wanted: string, taken: Set<string>, isTopLevel: boolean): string {
  const base = columnNameOf(wanted)
  for (let count = 1; ; count++) {
    const name = count === 1 ? base : `${base}_${count}`
    const folded = name.toLowerCase()
    if (taken.has(folded) || (isTopLevel && reservedName.test(folded))) continue
    taken.add(folded)
    return name
  }
}
