import { describe, expect, test } from 'vitest'
import { concatBytes, utf8 } from '../../src/base/bytes.ts'
import { partitionValueOf } from '../../src/features/tables/core/rows/partitioning.ts'
import {
  childrenOf,
  type Field,
  initialSchema,
  schemaFromJson,
  schemaToJson,
} from '../../src/features/tables/core/schema.ts'
import { simCompressor } from '../../src/testkit/sim/runtime/sim-compressor.ts'
import { simTableEncoder } from '../../src/features/tables/sim/sim-table-encoder.ts'
import {
  batchOf,
  encodeAll,
  parquetEncoder,
  requestOf,
  rowsOf,
  valueColumns,
} from './tables/encoded-table.ts'
import { randomTopic } from './tables/random-topic.ts'

const seeds = Array.from({ length: 25 }, (_, seed) => seed)

const pathsOf = (fields: readonly Field[], parent = ''): string[] =>
  fields.flatMap(({ id, name, type }) => [
    `${id} ${parent}${name}`,
    ...pathsOf(childrenOf(type), `${parent}${name}.`),
  ])

describe.each(['AVRO', 'PROTOBUF', 'JSON'] as const)(
  'random %s schemas with evolution',
  (format) => {
    test('every record reads back exactly, also after its files are merged', async () => {
      for (const seed of seeds) {
        const { request, expected } = randomTopic(format, seed)
        const { schema, files } = await encodeAll(request)
        const rows = await rowsOf({ schema, files })
        expect(rows.map(valueColumns), `seed ${seed}`).toEqual(expected)
        const all = files.map(({ bytes }) => bytes)
        const merged = await parquetEncoder.merge({ schema, files: all, partitionValue: null })
        expect(await rowsOf({ schema, files: [merged] }), `seed ${seed}`).toEqual(rows)
      }
    })

    test('a field keeps its ID and name, and the stored schema already fits every version', async () => {
      for (const seed of seeds.slice(0, 10)) {
        const { request } = randomTopic(format, seed)
        const { schema, steps } = await encodeAll(request)
        const paths = pathsOf(schema.fields)
        expect(new Set(paths.map((path) => parseInt(path))).size).toBe(paths.length)
        for (const step of steps)
          expect(paths).toEqual(expect.arrayContaining(pathsOf(step.schema.fields)))
        const stored = schemaFromJson(JSON.parse(JSON.stringify(schemaToJson(schema))))
        expect(stored).toEqual(schema)
        const again = await encodeAll({ ...request, schema: stored ?? schema })
        expect(again.steps.map((step) => step.schema)).toEqual([schema])
      }
    })
  },
)

test.each(['AVRO', 'JSON'] as const)(
  'the simulator’s encoder gives the same %s rows',
  async (format) => {
    const encoder = simTableEncoder(simCompressor())
    for (const seed of seeds.slice(0, 10)) {
      const { request, expected } = randomTopic(format, seed)
      const rows = await rowsOf(await encodeAll(request, encoder), encoder)
      expect(rows.map(valueColumns)).toEqual(expected)
    }
  },
)

test('the month transform follows the calendar from the year 1 to 9999', () => {
  const wrong: number[] = []
  for (let month = -1969 * 12; month < 8030 * 12; month += 7) {
    const startMs = new Date(0).setUTCMonth(month)
    const found = [startMs - 1, startMs].map((ms) => partitionValueOf('month', ms))
    if (found[0] !== month - 1 || found[1] !== month) wrong.push(month)
  }
  expect(wrong).toEqual([])
  expect([partitionValueOf('day', -2), partitionValueOf('hour', 3_599_999)]).toEqual([-1, 0])
})

test('records that alternate between days keep their own key, value and offset', async () => {
  const records = Array.from({ length: 9000 }, (_, at) => ({
    key: utf8(`k${at}`),
    value: utf8(`v${at}`),
    timestampMs: (at % 3) * 86_400_000,
  }))
  const batches = concatBytes([batchOf(records.slice(0, 5000)), batchOf(records.slice(5000), 5000)])
  const schema = initialSchema({ mode: 'string', key: 'string' })
  const rows = await rowsOf(await encodeAll(requestOf(batches, [], { mode: 'string', schema })))
  expect(rows.map((row) => [row['_kafka_offset'], row['_kafka_key'], row['value']].join())).toEqual(
    records.map((_, at) => `${at},k${at},v${at}`),
  )
})
