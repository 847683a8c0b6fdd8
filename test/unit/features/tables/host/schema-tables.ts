/** Builds small schemas, and the table that their records become. */
import { expect } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { type SchemaType } from '../../../../../src/features/schemas/core/api/schemas.ts'
import { columnWarnings } from '../../../../../src/features/tables/core/column-warnings.ts'
import { builtInColumns, formatType } from '../../../../../src/features/tables/core/schema.ts'
import {
  batchOf,
  encodeAll,
  framed,
  requestOf,
  rowsOf,
  type ShownRow,
  valueColumns,
} from '../../../../property/tables/encoded-table.ts'

export type Body = Uint8Array | readonly number[] | string

/** Encodes one record of each version in order, and returns the table's columns and rows. */
export async function tableOf(
  type: SchemaType,
  ...versions: readonly (readonly [unknown, Body])[]
): Promise<{ columns: string; rows: ShownRow[]; warnings?: readonly string[] }> {
  const records = versions.map(([, body], at) => ({
    value: framed(
      at + 1,
      type === 'PROTOBUF' ? [0] : [],
      typeof body === 'string' ? utf8(body) : body,
    ),
  }))
  const schemas = versions.map(([schema]) => ({
    type,
    text: type === 'PROTOBUF' ? `syntax = "proto3"; ${String(schema)}` : JSON.stringify(schema),
  }))
  const table = await encodeAll(requestOf(batchOf(records), schemas))
  const rows = await rowsOf(table)
  for (const [at, row] of rows.entries())
    if ('_kafka_error' in row)
      expect(row['_kafka_raw_value']).toBe(Buffer.from(records[at]?.value ?? []).toString('hex'))
  const fields = table.schema.fields.slice(builtInColumns.length)
  const columns = fields.map(({ name, type: one }) => `${name} ${formatType(one)}`).join('; ')
  const warnings = columnWarnings(table.schema)
  return { columns, rows: rows.map(valueColumns), ...(warnings.length > 0 && { warnings }) }
}

export const record = (fields: Record<string, unknown>, name = 'R'): object => ({
  type: 'record',
  name,
  fields: Object.entries(fields).map(([field, type]) => ({ name: field, type })),
})
export const object = (properties: object, rest = {}): object => ({
  type: 'object',
  properties,
  ...rest,
})
export const closed = (properties: object): object =>
  object(properties, { additionalProperties: false })
export const array = (items: unknown): object => ({ type: 'array', items })
export const wide = (count: number, from = 0): Record<string, string> =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [`f${from + at}`, 'null']))
