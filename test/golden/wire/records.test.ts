/** Golden tests of coordinator records and the classic consumer protocol, against bytes that Kafka wrote. */
import { expect, test } from 'vitest'
import { type RecordSchemas, type Schema } from '../../../src/protocol/kafka/core/schema.ts'
import { decodeRecord, encodeRecord } from '../../../src/protocol/kafka/core/records.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../../src/protocol/kafka/core/schemas/consumer-protocol.ts'
import { groupRecords } from '../../../src/protocol/kafka/core/schemas/group-records.ts'
import { shareGroupRecords } from '../../../src/features/queues/core/kafka/share-group-records.ts'
import { streamsGroupRecords } from '../../../src/features/streams/core/kafka/streams-group-records.ts'
import { transactionRecords } from '../../../src/protocol/kafka/core/schemas/transaction-records.ts'
import { type Case, casesIn, checkCase, fromHex, toHex } from './cases.ts'

interface RecordCase {
  readonly recordType: number
  readonly key: Omit<Case, 'version'>
  readonly value: Case | null
}

const golden = casesIn('records.json') as {
  readonly __consumer_offsets: readonly RecordCase[]
  readonly __transaction_state: readonly RecordCase[]
  readonly ConsumerProtocolSubscription: readonly Case[]
  readonly ConsumerProtocolAssignment: readonly Case[]
}

/** Checks a structure that follows the int16 `prefix`. */
function checkAfter(prefix: number, schema: Schema, sample: Case): void {
  expect(Number.parseInt(sample.hex.slice(0, 4), 16)).toBe(prefix)
  checkCase(schema, schema.fields, { ...sample, hex: sample.hex.slice(4) })
}

test.each([
  ['__consumer_offsets', { ...groupRecords, ...shareGroupRecords, ...streamsGroupRecords }],
  ['__transaction_state', transactionRecords],
] as const)(
  'records of %s are decoded and encoded as in Kafka',
  (topic, schemas: RecordSchemas) => {
    for (const { recordType, key, value } of golden[topic]) {
      const schema = Object.values(schemas).find(({ type }) => type === recordType)
      if (schema === undefined) throw new Error(`no schema has record type ${recordType}`)
      checkAfter(recordType, schema.key, { ...key, version: 0 })
      if (value !== null) checkAfter(value.version, schema.value, value)

      const bytes = { key: fromHex(key.hex), ...(value && { value: fromHex(value.hex) }) }
      const record = decodeRecord(schemas, bytes)
      if (record === undefined) throw new Error('the record was not recognised')
      expect(toHex(encodeRecord(schemas, record).key)).toBe(key.hex)
      expect(record.value === undefined).toBe(value === null)
    }
  },
)

test('subscriptions and assignments are decoded and encoded as in Kafka', () => {
  for (const sample of golden.ConsumerProtocolSubscription) {
    checkAfter(sample.version, consumerSubscription, sample)
  }
  for (const sample of golden.ConsumerProtocolAssignment) {
    checkAfter(sample.version, consumerAssignment, sample)
  }
})

test('a record of an unknown type decodes to undefined', () => {
  expect(decodeRecord(groupRecords, { key: fromHex('7fff0001') })).toBeUndefined()
})

test('fields omitted from an offset commit are decoded with their defaults', () => {
  const commit = { offset: 42, metadata: '', commitTimestamp: 7 }
  const key = { group: 'billing', topic: 'orders', partition: 0 }
  const written = encodeRecord(groupRecords, { type: 'offset-commit', key, value: commit })
  const read = decodeRecord(groupRecords, written)
  expect(read?.type === 'offset-commit' && read.value?.leaderEpoch).toBe(-1)
  expect(read).toMatchObject({ type: 'offset-commit', key, value: commit })
})
