/** Maps a table's columns to a Parquet schema, as Appendix A of Iceberg's specification prescribes. */
import type { SchemaElement } from 'hyparquet'
import { type Column, rootColumn } from '../core/rows/columns.ts'
import { type IcebergType, type TableSchema } from '../core/schema.ts'

/** A primitive column. */
export interface Leaf {
  readonly column: Column
  readonly element: SchemaElement
  /** The elements from the root to this one. */
  readonly path: SchemaElement[]
}

export interface ParquetSchema {
  readonly root: Column
  readonly elements: SchemaElement[]
  readonly leaves: readonly Leaf[]
}

const known = new WeakMap<TableSchema, ParquetSchema>()

export function parquetSchemaOf(schema: TableSchema): ParquetSchema {
  return known.getOrInsertComputed(schema, () => build(rootColumn(schema.fields)))
}

function build(root: Column): ParquetSchema {
  const top = { name: root.field.name, num_children: root.children.length }
  const elements: SchemaElement[] = [top]
  const leaves: Leaf[] = []
  const add = (column: Column, parents: SchemaElement[], isRequired: boolean): void => {
    const { field, kind, children } = column
    const element: SchemaElement = {
      name: field.name,
      field_id: field.id,
      repetition_type: isRequired ? 'REQUIRED' : 'OPTIONAL',
      ...annotationOf(field.type),
    }
    const own = [element]
    if (kind === 'list' || kind === 'map') {
      const name = kind === 'list' ? 'list' : 'key_value'
      own.push({ name, repetition_type: 'REPEATED', num_children: children.length })
    }
    elements.push(...own)
    const path = [...parents, ...own]
    if (children.length === 0) leaves.push({ column, element, path })
    for (const [at, child] of children.entries()) add(child, path, kind === 'map' && at === 0)
  }
  for (const column of root.children) add(column, [top], false)
  return { root, elements, leaves }
}

function annotationOf(type: IcebergType): Omit<SchemaElement, 'name'> {
  switch (type.kind) {
    case 'struct':
      return { num_children: type.fields.length }
    case 'list':
      return { num_children: 1, converted_type: 'LIST', logical_type: { type: 'LIST' } }
    case 'map':
      return { num_children: 1, converted_type: 'MAP', logical_type: { type: 'MAP' } }
    case 'boolean':
      return { type: 'BOOLEAN' }
    case 'int':
      return { type: 'INT32' }
    case 'long':
      return { type: 'INT64' }
    case 'float':
      return { type: 'FLOAT' }
    case 'double':
      return { type: 'DOUBLE' }
    case 'binary':
      return { type: 'BYTE_ARRAY' }
    case 'string':
      return { type: 'BYTE_ARRAY', converted_type: 'UTF8', logical_type: { type: 'STRING' } }
    case 'date':
      return { type: 'INT32', converted_type: 'DATE', logical_type: { type: 'DATE' } }
    case 'timestamp':
    case 'timestamptz': {
      const isAdjustedToUTC = type.kind === 'timestamptz'
      return {
        type: 'INT64',
        converted_type: 'TIMESTAMP_MICROS',
        logical_type: { type: 'TIMESTAMP', isAdjustedToUTC, unit: 'MICROS' },
      }
    }
    case 'decimal':
      return decimalAnnotationOf(type.precision, type.scale)
  }
}

function decimalAnnotationOf(precision: number, scale: number): Omit<SchemaElement, 'name'> {
  const logical = { type: 'DECIMAL', precision, scale } as const
  const decimal = { converted_type: 'DECIMAL', precision, scale, logical_type: logical } as const
  if (precision <= 18) return { ...decimal, type: precision <= 9 ? 'INT32' : 'INT64' }
  const bitCount = (10n ** BigInt(precision) - 1n).toString(2).length + 1
  return { ...decimal, type: 'FIXED_LEN_BYTE_ARRAY', type_length: Math.ceil(bitCount / 8) }
}
