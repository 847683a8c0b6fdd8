/** Golden tests of the record batch reader against record sets that Kafka wrote with every compression codec. */
import { expect, test } from 'vitest'
import * as header from '../../../src/protocol/core/record/batch-header.ts'
import { RecordCursor } from '../../../src/protocol/core/record/batch-reader.ts'
import { sequencePlus } from '../../../src/protocol/core/record/sequence.ts'
import { verifyBatch } from '../../../src/protocol/core/record/verify-batch.ts'
import { endTransactionMarker } from '../../../src/protocol/kafka/core/schemas/transaction-records.ts'
import { decodeVersioned } from '../../../src/protocol/kafka/core/versioned.ts'
import { nativeCompressor } from '../../../src/host/compression/codecs.ts'
import { casesIn, fromHex, toHex } from './cases.ts'

interface Repeated {
  readonly repeat: string
  readonly times: number
}

interface Marker {
  readonly type: string
  readonly coordinatorEpoch: number
}

interface GoldenRecord {
  readonly offset: number
  readonly timestamp: number
  readonly sequence: number
  readonly key: string | null
  readonly value: string | Repeated | null
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
  /** Present for a control record that ends a transaction. */
  readonly marker?: Marker
}

interface GoldenBatch {
  readonly compression: string
  readonly records: readonly GoldenRecord[]
}

interface BatchesCase {
  readonly name: string
  readonly hex: string
  readonly batches?: readonly GoldenBatch[]
  /** Present only for corrupt record sets: whether each batch passes its checksum. */
  readonly valid?: readonly boolean[]
}

const plainBytesMax = 10_000_000

function hexOf(bytes: Uint8Array | undefined): string | null {
  return bytes === undefined ? null : toHex(bytes)
}

async function cursorOver(bytes: Uint8Array, at: number): Promise<RecordCursor> {
  const codec = header.compression(bytes, at)
  if (codec === 'none') return new RecordCursor().open(bytes, at)
  const compressed = bytes.subarray(at + header.batchHeaderBytes, at + header.batchBytes(bytes, at))
  const plain = await nativeCompressor().decompress(codec, compressed, plainBytesMax)
  return new RecordCursor().openInflated(bytes, at, plain)
}

function markerOf(key: Uint8Array | undefined, value: Uint8Array): Marker {
  const type = key?.[3] === 0 ? 'ABORT' : 'COMMIT'
  return { type, ...decodeVersioned(endTransactionMarker, value) }
}

async function readBatch(bytes: Uint8Array, at: number): Promise<unknown> {
  const sequence = header.baseSequence(bytes, at)
  const base = header.baseOffset(bytes, at)
  const last = header.lastOffset(bytes, at)
  const horizon = header.deleteHorizonMs(bytes, at)
  const sequenceOf = (offset: number): number =>
    sequence < 0 ? -1 : sequencePlus(sequence, offset - base)
  const records: GoldenRecord[] = []
  const cursor = await cursorOver(bytes, at)
  while (cursor.next()) {
    const record = cursor.view()
    const value = record.value()
    records.push({
      offset: record.offset,
      timestamp: record.timestampMs,
      sequence: sequenceOf(record.offset),
      key: hexOf(record.key()),
      value: hexOf(value),
      headers: record.headers().map((field) => ({ key: field.name, value: hexOf(field.value) })),
      ...(header.isControl(bytes, at) && value && { marker: markerOf(record.key(), value) }),
    })
  }
  return {
    baseOffset: base,
    lastOffset: last,
    sizeInBytes: header.batchBytes(bytes, at),
    partitionLeaderEpoch: header.leaderEpoch(bytes, at),
    magic: 2,
    crc: Number.parseInt(toHex(bytes.subarray(at + 17, at + 21)), 16),
    compression: header.compression(bytes, at),
    timestampType: header.hasLogAppendTime(bytes, at) ? 'LogAppendTime' : 'CreateTime',
    isTransactional: header.isTransactional(bytes, at),
    isControl: header.isControl(bytes, at),
    baseTimestamp: header.baseTimestampMs(bytes, at),
    maxTimestamp: header.maxTimestampMs(bytes, at),
    producerId: header.producerId(bytes, at),
    producerEpoch: header.producerEpoch(bytes, at),
    baseSequence: sequence,
    lastSequence: sequenceOf(last),
    count: header.recordCount(bytes, at),
    ...(horizon !== undefined && { deleteHorizonMs: horizon }),
    records,
  }
}

/** Expands long values, which the case files store as a repeated string. */
function expandRepeats(batch: GoldenBatch): unknown {
  const records = batch.records.map(({ value, ...record }) => ({
    ...record,
    value: value !== null && typeof value === 'object' ? value.repeat.repeat(value.times) : value,
  }))
  return { ...batch, records }
}

test.each(casesIn('batches.json') as readonly BatchesCase[])(
  'batches.json: $name',
  async ({ hex, batches = [], valid }) => {
    const bytes = fromHex(hex)
    const found: unknown[] = []
    const passes: boolean[] = []
    for (let at = 0; ;) {
      const length = header.completeBatchBytes(bytes, at)
      if (length === undefined) break
      const isValid = verifyBatch(bytes, at) === undefined
      passes.push(isValid)
      if (valid === undefined) found.push(await readBatch(bytes, at))
      at += length
    }
    expect(passes).toEqual(valid ?? batches.map(() => true))
    expect(found).toEqual(batches.map(expandRepeats))
  },
)
