import { describe, expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { initialSchema } from '../../../../../src/features/tables/core/schema.ts'
import {
  batchOf,
  encodeAll,
  framed,
  requestOf,
  rowsOf,
  valueColumns,
} from '../../../../property/tables/encoded-table.ts'
import { avroLong as long } from '../../../../property/tables/scalars.ts'
import { array, closed, record, tableOf, wide } from './schema-tables.ts'

describe('schema evolution', () => {
  const renamed = {
    type: 'record',
    name: 'R',
    fields: [{ name: 'b', aliases: ['a'], type: 'int' }],
  }

  test('an alias joins two names in one column, whichever version comes first', async () => {
    const original = [record({ a: 'int' }), [2]] as const
    expect(await tableOf('AVRO', original, [renamed, [4]])).toEqual({
      columns: 'a int',
      rows: [{ a: '1' }, { a: '2' }],
    })
    expect(await tableOf('AVRO', [renamed, [4]], original)).toEqual({
      columns: 'b int',
      rows: [{ b: '2' }, { b: '1' }],
    })
  })

  test('a field keeps its column when an alias for it becomes a field', async () => {
    const { columns, rows } = await tableOf(
      'AVRO',
      [record({ a: 'int' }), [2]],
      [renamed, [4]],
      [record({ b: 'int', a: 'int' }), [6, 8]],
    )
    expect([columns, rows[2]]).toEqual(['a int; b int', { a: '4', b: '3' }])
  })

  test('a field that is added inside a list gets its column while it is null, and the old version still fits', async () => {
    const version = (item: Record<string, unknown>) =>
      record({ items: array(record(item, 'Item')), n: 'int' })
    const old = [version({ a: 'int' }), [2, 2, 0, 4]] as const
    const added = version({ b: ['null', record({ c: 'int' }, 'Inner')], a: 'int' })
    expect(await tableOf('AVRO', old, [added, [2, 0, 2, 0, 4]], old)).toEqual({
      columns: 'items list<struct<a: int, b: struct<c: int>>>; n int',
      rows: Array<object>(3).fill({ items: [{ a: '1' }], n: '2' }),
    })
  })

  test('a type that changes back returns to its first column', async () => {
    const types = ['int', 'boolean', 'long', array('int')]
    const { columns } = await tableOf(
      'AVRO',
      ...types.map((type) => [record({ a: type }), [0]] as const),
    )
    expect(columns).toBe('a long; a_2 boolean; a_3 list<int>')
  })

  test('a field cannot take the name of the partition field', async () => {
    const { columns } = await tableOf('AVRO', [record({ _kafka_timestamp_day: 'int' }), [2]])
    expect(columns).toBe('_kafka_timestamp_day_2 int')
  })

  test('JSON text does not share a column with plain strings', async () => {
    const types = ['string', ['string', 'integer']]
    const { rows } = await tableOf(
      'JSON',
      ...types.map((type) => [closed({ a: { type } }), '{"a":"x"}'] as const),
    )
    expect(rows).toEqual([{ a: 'x' }, { a_2: '"x"' }])
  })

  test('an empty message can gain fields', async () => {
    const version = (fields: string) => `message M { E e = 1; } message E { ${fields} }`
    expect(
      await tableOf('PROTOBUF', [version(''), [10, 0]], [version('int32 n = 1;'), [10, 2, 8, 7]]),
    ).toEqual({
      columns: 'e string; e_2 struct<n: int>',
      warnings: [expect.stringContaining('e (string) and e_2 (struct)')],
      rows: [{ e: '{}' }, { e_2: { n: '7' } }],
    })
  })

  test('two messages of one Protobuf schema do not share the column of a field number', async () => {
    const text = 'syntax = "proto3"; message A { int32 a = 1; } message B { int32 b = 1; }'
    const records = [{ value: framed(1, [0, 8, 1]) }, { value: framed(1, [2, 2, 8, 2]) }]
    const rows = await rowsOf(
      await encodeAll(requestOf(batchOf(records), [{ type: 'PROTOBUF', text }])),
    )
    expect(rows.map(valueColumns)).toEqual([{ a: '1' }, { b: '2' }])
  })

  test('a version that would exceed 1,000 fields makes only its own records invalid', async () => {
    const first = [record({ n: 'int', ...wide(600) }), [2]] as const
    const { rows } = await tableOf('AVRO', first, [record(wide(600, 600)), []], first)
    expect(rows).toEqual([
      { n: '1' },
      { _kafka_error: expect.stringContaining('more than 1000 fields') as string },
      { n: '1' },
    ])
  })

  test('the nulls for the fields of other versions count as values', async () => {
    const items = [...long(1000), ...Array<number>(1001).fill(0)]
    const { rows } = await tableOf(
      'AVRO',
      [array(record(wide(900))), [0]],
      [array(record({ n: 'int' })), items],
    )
    expect(rows[1]).toEqual({ _kafka_error: 'the record has more than 250000 values' })
  })

  test('a change of the mode adds a column', async () => {
    const schema = initialSchema({ mode: 'bytes', key: 'bytes' })
    const table = await encodeAll(
      requestOf(batchOf([{ value: utf8('x') }]), [], { schema, mode: 'string' }),
    )
    expect((await rowsOf(table)).map(valueColumns)).toEqual([{ value_2: 'x' }])
  })
})
