/**
 * Tests strings beyond the 32,767-byte limit of Kafka's protocol: responses must stay parsable, and records stored by
 * earlier releases must still decode.
 */
import { expect, test } from 'vitest'
import { concatBytes, utf8 } from '../../../../../src/base/bytes.ts'
import { codecOf } from '../../../../../src/protocol/kafka/core/codecs.ts'
import { listGroups } from '../../../../../src/protocol/kafka/core/apis/admin/group-admin.ts'
import { listTransactions } from '../../../../../src/protocol/kafka/core/apis/admin/transaction-admin.ts'
import { WireReader } from '../../../../../src/protocol/kafka/core/reader.ts'
import { decodeRecord, encodeRecord } from '../../../../../src/protocol/kafka/core/records.ts'
import { type Fields, type RecordSchemas } from '../../../../../src/protocol/kafka/core/schema.ts'
import { groupRecords } from '../../../../../src/protocol/kafka/core/schemas/group-records.ts'
import { shareGroupRecords } from '../../../../../src/features/queues/core/kafka/share-group-records.ts'
import { streamsGroupRecords } from '../../../../../src/features/streams/core/kafka/streams-group-records.ts'
import { transactionRecords } from '../../../../../src/protocol/kafka/core/schemas/transaction-records.ts'
import { WireWriter } from '../../../../../src/protocol/kafka/core/writer.ts'

/** As an int16, these lengths are negative, null, zero, short, and negative after seven wraps. */
const lengths = [40_000, 65_535, 65_536, 70_000, 500_000]

test.each(['none', '0+'])(
  'a message truncates a long string at a character boundary (flexible: %s)',
  (flexible) => {
    const codec = codecOf(
      { flexible },
      { message: ['string', '0+'], after: ['int32', '0+'] } as const,
      0,
    )
    for (const text of ['a'.repeat(32_768), '€'.repeat(11_000), '😀'.repeat(20_000)]) {
      const to = new WireWriter()
      codec.write(to, { message: text, after: 7 })
      const { message, after } = codec.read(new WireReader(concatBytes(to.finish())))
      expect(after).toBe(7)
      expect(utf8(message).length).toBeLessThanOrEqual(32_767)
      expect(message).toBe(`${text.slice(0, message.length - 3)}...`)
    }
  },
)

test.each([
  [listGroups, { statesFilter: [], typesFilter: [] }, 'groups', 'groupId'],
  [
    listTransactions,
    { stateFilters: [], producerIdFilters: [], transactionalIdPattern: null },
    'transactions',
    'transactionalId',
  ],
] as const)(
  'a list response omits an ID that Kafka’s protocol cannot carry (%#)',
  (api, request, list, id) => {
    const step = api.plan(request as never, {} as never)
    if (!('next' in step)) throw new Error('no operation')
    const value = {
      [list]: ['x'.repeat(40_000), 'billing'].map((name) => ({ [id]: name, state: 'Empty' })),
    }
    const next: (outcome: never) => unknown = step.next
    const response = JSON.stringify(next({ ok: true, value } as never))
    expect(response).toContain('billing')
    expect(response).not.toContain('xxx')
  },
)

test('an overlong key is encoded as in earlier releases, so that its tombstone compacts it away', () => {
  const group = 'g'.repeat(70_000)
  const { key } = encodeRecord(groupRecords, { type: 'group-metadata', key: { group } })
  expect(Buffer.from(key).equals(concatBytes([Uint8Array.of(0, 2, 0x11, 0x70), utf8(group)]))).toBe(
    true,
  )
})

/** Builds a structure with two elements in each array, and with strings from `textOf`. */
function structOf(fields: Fields, textOf: (name: string) => string): Record<string, unknown> {
  const entries = Object.entries(fields).flatMap(([name, field]): [string, unknown][] => {
    if ('each' in field)
      return [[name, [structOf(field.each, textOf), structOf(field.each, textOf)]]]
    return !('versions' in field) && field[0] === 'string' ? [[name, textOf(name)]] : []
  })
  return Object.fromEntries(entries)
}

const tables: readonly RecordSchemas[] = [
  groupRecords,
  shareGroupRecords,
  streamsGroupRecords,
  transactionRecords,
]
const recordTypes = tables.flatMap((table) =>
  Object.entries(table).map(([type, schema]) => [type, schema, table] as const),
)

function readBack(table: RecordSchemas, record: object): unknown {
  const encode: (schemas: RecordSchemas, record: never) => { key: Uint8Array } = encodeRecord
  return decodeRecord(table, encode(table, record as never))
}

test.each(recordTypes)(
  'a stored %s with overlong strings in its key round-trips',
  (type, schema, table) => {
    const names = Object.keys(structOf(schema.key.fields, String))
    for (const length of lengths)
      for (const long of [...names.map((name) => [name]), names]) {
        const key = structOf(schema.key.fields, (name) =>
          long.includes(name) ? name.padEnd(length, 'x') : name,
        )
        expect(readBack(table, { type, key })).toMatchObject({
          type,
          key,
        })
      }
  },
)

test.each([['clientId', 'memberId', 'leader'], ['groupInstanceId'], ['protocol', 'protocolType']])(
  'a stored classic group with an overlong %s round-trips',
  (...long) => {
    for (const length of lengths.slice(0, 4)) {
      const { fields } = groupRecords['group-metadata'].value
      const value = structOf(fields, (name) =>
        long.includes(name) ? name.padEnd(length, 'x') : name,
      )
      const record = { type: 'group-metadata', key: { group: 'g' }, value }
      expect(readBack(groupRecords, record)).toMatchObject(record)
    }
  },
)
