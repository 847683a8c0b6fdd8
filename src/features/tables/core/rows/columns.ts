/** The tree of a schema's columns, with what is needed to measure a row and to store it column by column. */
import { childrenOf, type Field, type IcebergType } from '../schema.ts'
import { type Cell, cellsOf, InexactCell } from '../../../schemas/core/index.ts'

export interface Column {
  readonly field: Field
  readonly kind: IcebergType['kind']
  readonly children: readonly Column[]
  /** The primitive columns are numbered in order. These are the ones in this column. */
  readonly firstLeaf: number
  readonly leafCount: number
  /** Parquet's definition level of a value that is not null. A list or map with an item has one more. */
  readonly definition: number
  /** The number of lists and maps around this column. */
  readonly repetition: number
}

/** Returns a struct column whose cells are rows. */
export function rootColumn(fields: readonly Field[]): Column {
  let leafCount = 0
  const build = (field: Field, definition: number, repetition: number): Column => {
    const { kind } = field.type
    const firstLeaf = leafCount
    const step = kind === 'struct' ? 0 : 1
    const children = childrenOf(field.type).map((child, at) =>
      build(child, definition + step + (kind === 'map' && at === 0 ? 0 : 1), repetition + step),
    )
    if (children.length === 0) leafCount++
    const count = leafCount - firstLeaf
    return { field, kind, children, firstLeaf, leafCount: count, definition, repetition }
  }
  return build({ id: 0, name: 'table', type: { kind: 'struct', fields } }, 0, 0)
}

export interface RowSize {
  valueCount: number
  /** The length of all strings and bytes. */
  bytes: number
  /** Whether the row has an `InexactCell`. */
  isInexact?: boolean
}

/** Adds the size that a cell has in a file to `size`. */
export function measure(column: Column, cell: Cell | undefined, size: RowSize): void {
  if (typeof cell === 'string' || cell instanceof Uint8Array) size.bytes += cell.length
  else if (cell instanceof InexactCell) size.isInexact = true
  const cells = cellsOf(cell)
  const [first] = column.children
  if (cells.length === 0 || first === undefined) size.valueCount += column.leafCount
  else if (column.kind === 'struct') measureParts(column, cells, size)
  else if (column.kind === 'list') for (const item of cells) measure(first, item, size)
  else for (const entry of cells) measureParts(column, cellsOf(entry), size)
}

function measureParts(column: Column, cells: readonly Cell[], size: RowSize): void {
  let at = 0
  for (const child of column.children) {
    if (at === cells.length) {
      size.valueCount += column.firstLeaf + column.leafCount - child.firstLeaf
      return
    }
    measure(child, cells[at++], size)
  }
}

/** Replaces each `InexactCell` in a cell, and reports it with its path. */
export function withoutInexact(
  column: Column,
  cell: Cell,
  path: string,
  report: (path: string, inexact: InexactCell) => void,
): Cell {
  if (cell instanceof InexactCell) {
    report(path, cell)
    return cell.cell
  }
  if (!Array.isArray(cell)) return cell
  return cellsOf(cell).map((part, at) => {
    const child = column.children[column.kind === 'struct' ? at : column.children.length - 1]
    if (child === undefined) return part
    if (column.kind !== 'map')
      return withoutInexact(
        child,
        part,
        `${path}.${column.kind === 'list' ? at : child.field.name}`,
        report,
      )
    const [key = null, value = null] = cellsOf(part)
    return [
      key,
      withoutInexact(child, value, `${path}.${typeof key === 'string' ? key : at}`, report),
    ]
  })
}

/** Whether the cells of a column are bigints. */
export function isWide({ kind }: Pick<Column, 'kind'>): boolean {
  return kind === 'long' || kind === 'decimal' || kind === 'timestamp' || kind === 'timestamptz'
}
