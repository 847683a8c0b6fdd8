import { gzipSync } from 'node:zlib'
import { parquetMetadata, parquetReadObjects } from 'hyparquet'
import { describe, expect, test } from 'vitest'
import { concatBytes, utf8 } from '../../../../../src/base/bytes.ts'
import { epoch, offset } from '../../../../../src/base/id.ts'
import {
  type EncodedFile,
  type EncodeRequest,
} from '../../../../../src/features/tables/core/rows/requests.ts'
import { initialSchema } from '../../../../../src/features/tables/core/schema.ts'
import {
  batchHeaderBytes,
  withCompressedRecords,
} from '../../../../../src/protocol/core/record/batch-header.ts'
import { encodeBatch } from '../../../../../src/protocol/core/record/batch-writer.ts'
import { type AvroOutput } from '../../../../../src/features/schemas/core/avro/binary.ts'
import { nativeCompressor } from '../../../../../src/host/compression/codecs.ts'
import { inlineTableEncoder } from '../../../../../src/features/tables/host/inline-encoder.ts'
import { StorageFault } from '../../../../../src/ports/fault.ts'
import { simTableEncoder } from '../../../../../src/features/tables/sim/sim-table-encoder.ts'
import {
  batchOf,
  encodeAll,
  framed,
  parquetEncoder,
  recordsWithDeltas,
  requestOf,
  rowsOf,
  someTimeMs,
} from '../../../../property/tables/encoded-table.ts'
import { avroBytes, avroLong, writing } from '../../../../property/tables/scalars.ts'

const dayMs = 86_400_000
const hex = (bytes: Uint8Array | undefined): string | undefined =>
  bytes && Buffer.from(bytes).toString('hex')
const values = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ value: utf8(`v${at}`) }))
const gzipped = (
  batch: Uint8Array,
  records: Uint8Array = gzipSync(batch.subarray(batchHeaderBytes)),
) => withCompressedRecords(batch, 0, { codec: 'gzip', records })
const strings = {
  mode: 'string',
  schema: initialSchema({ mode: 'string', key: 'string' }),
} as const
const offsetsOf = async (request: EncodeRequest): Promise<number[]> =>
  (await rowsOf(await encodeAll(request))).map((row) => Number(row['_kafka_offset']))

describe('built-in columns', () => {
  test('hold the position, key and headers, and a tombstone has no value', async () => {
    const headers = [
      { name: 'h', value: utf8('1') },
      { name: 'h', value: undefined },
    ]
    const batches = batchOf([{ key: utf8('k'), value: utf8(''), headers }, { timestampMs: -1 }], 7)
    const table = await encodeAll(
      requestOf(batches, [], { ...strings, runs: [{ partition: 3, batches, fromOffset: 0 }] }),
    )
    expect(await rowsOf(table)).toEqual([
      {
        _kafka_partition: '3',
        _kafka_offset: '7',
        _kafka_timestamp: `${someTimeMs}000`,
        _kafka_key: 'k',
        _kafka_headers: [{ key: 'h', value: '31' }, { key: 'h' }],
        value: '',
      },
      { _kafka_partition: '3', _kafka_offset: '8', _kafka_headers: [] },
    ])
    expect(table.files.map((file) => file.partitionValue)).toEqual([20_833, null])
  })

  test.each([
    [
      'the key is not UTF-8',
      { key: Uint8Array.of(255) },
      { _kafka_raw_key: 'ff', _kafka_raw_value: '76' },
    ],
    [
      'the value is malformed: not UTF-8',
      { value: Uint8Array.of(255) },
      { _kafka_raw_value: 'ff' },
    ],
    [
      'is outside the years 1 to 9999',
      { timestampMs: someTimeMs * 1000 },
      { _kafka_raw_value: '76' },
    ],
    ['a table stores at most 33554432', { value: new Uint8Array(33_554_432) }, {}],
  ])('a row says that %s', async (error, fields, raw) => {
    const result = await parquetEncoder.encode(
      requestOf(batchOf([{ value: utf8('v'), ...fields }]), [], strings),
    )
    expect(result).toMatchObject({ invalidCount: 1, lastInvalid: { partition: 0, offset: 0 } })
    const [row] = result.type === 'encoded' ? await rowsOf(result) : []
    expect(row).toMatchObject({ _kafka_error: expect.stringContaining(error) as string, ...raw })
    expect(row?.['value']).toBe(row?.['_kafka_raw_value'] === '76' ? 'v' : undefined)
  })
})

describe('a request', () => {
  test('skips control batches and the records before its offset', async () => {
    const control = encodeBatch({
      records: [{ timestampMs: 1 }],
      baseOffset: offset(4),
      leaderEpoch: epoch(0),
      isControl: true,
    })
    const batches = concatBytes([
      batchOf(values(1)),
      gzipped(batchOf(values(3), 1)),
      control,
      batchOf(values(1), 5),
    ])
    const runs = [{ partition: 0, batches, fromOffset: 2 }]
    expect(await offsetsOf(requestOf(batches, [], { runs }))).toEqual([2, 3, 5])
  })

  test('has one invalid row for a batch that cannot be decompressed or parsed, and continues', async () => {
    const truncated = gzipSync(batchOf(values(3)).subarray(batchHeaderBytes, -3))
    const batches = concatBytes([
      gzipped(batchOf(values(2)), utf8('junk')),
      gzipped(batchOf(values(3), 2), truncated),
      batchOf(values(1), 5),
    ])
    const rows = await rowsOf(await encodeAll(requestOf(batches)))
    expect(
      rows.map((row) => [
        row['_kafka_offset'],
        ((row['_kafka_error'] ?? '') as string).split(':')[0],
      ]),
    ).toEqual([
      ['0', 'the offsets 0 to 1 cannot be read'],
      ['2', ''],
      ['3', ''],
      ['4', 'the offsets 4 to 4 cannot be read'],
      ['5', ''],
    ])
  })

  test.each([
    [
      [0, 0, 0],
      ['0', '1 invalid', '3'],
    ],
    [
      [0, 1, 9],
      ['0', '1', '2 invalid', '3'],
    ],
    [
      [2, 1, 0],
      ['0 invalid', '3'],
    ],
  ])('repeats no offset if a compressed batch has the deltas %j', async (deltas, expected) => {
    const records = recordsWithDeltas(deltas.map((delta) => [delta, utf8('v')]))
    const batches = concatBytes([
      gzipped(batchOf(values(3)), gzipSync(records)),
      batchOf(values(1), 3),
    ])
    const rows = await rowsOf(await encodeAll(requestOf(batches)))
    expect(
      rows
        .map((row) => `${String(row['_kafka_offset'])}${'_kafka_error' in row ? ' invalid' : ''}`)
        .toSorted(),
    ).toEqual(expected)
  })

  test('fails without a codec, instead of making records invalid', async () => {
    const decompress = async () => Promise.reject(new StorageFault('no-codec', 'missing'))
    const encoder = inlineTableEncoder({ ...nativeCompressor(), decompress })
    await expect(encoder.encode(requestOf(gzipped(batchOf(values(1)))))).rejects.toMatchObject({
      code: 'no-codec',
    })
  })

  test('pauses at the first invalid record, with all rows before it', async () => {
    const records = [{}, { timestampMs: 0 }, { value: Uint8Array.of(255) }, {}]
    const result = await parquetEncoder.encode(
      requestOf(batchOf(records), [], { ...strings, invalidRecords: 'pause' }),
    )
    expect(result).toMatchObject({
      invalidCount: 0,
      files: [{ rowCount: 1 }, { rowCount: 1 }],
      stop: { reason: 'invalid', runIndex: 0, offset: 2 },
    })
  })

  test('requests at most 1,000 schemas, and continues whatever the response is', async () => {
    const records = Array.from({ length: 1001 }, (_, at) => ({ value: framed(at) }))
    const request = requestOf(batchOf([...records, { value: utf8('plain') }]), [], {
      mode: 'schema',
    })
    expect(await parquetEncoder.encode(request)).toHaveProperty('schemaIds.length', 1000)
    const errors = (await rowsOf(await encodeAll(request))).map((row) => row['_kafka_error'])
    expect(errors.slice(1000)).toEqual([
      'the registry has no schema 1000',
      'the value does not start with a schema ID. For plain JSON, set sluice.iceberg.value.schema',
    ])
  })

  test('writes one file per table partition, and ends at 4,096 files', async () => {
    const records = Array.from({ length: 8200 }, (_, at) => ({
      timestampMs: (at < 8192 ? at % 4096 : at) * dayMs,
    }))
    const { steps } = await encodeAll(
      requestOf(batchOf(records)),
      simTableEncoder(nativeCompressor()),
    )
    expect(steps.map(({ files }) => files.length)).toEqual([4096, 8])
    expect(
      steps[0]?.files.every((file, at) => file.rowCount === 2 && file.partitionValue === at),
    ).toBe(true)
  })

  test('keeps only the metrics of positions and timestamps for hundreds of files', async () => {
    const records = Array.from({ length: 257 }, (_, at) => ({ timestampMs: at * dayMs }))
    const { files } = await encodeAll(requestOf(batchOf(records)))
    expect(files.at(-1)?.columns.map(({ fieldId }) => fieldId)).toEqual([1, 2, 3])
  })

  test('ends when tiny records have caused too much work', async () => {
    const value = framed(1, avroLong(9_000_000))
    const schemas = [{ type: 'AVRO', text: '{"type":"array","items":"null"}' }] as const
    const result = await parquetEncoder.encode(
      requestOf(batchOf(Array.from({ length: 200 }, () => ({ value }))), schemas),
    )
    expect(result).toMatchObject({ stop: { reason: 'full', offset: 128 } })
  })
})

describe('a file', () => {
  /** Encodes the values as the only column of a table. */
  async function fileOf<T>(
    type: unknown,
    all: readonly T[],
    write: (output: AvroOutput, value: T) => unknown,
  ) {
    const records = all.map((value) => ({
      value: framed(
        1,
        avroBytes((output) => write(output, value)),
      ),
    }))
    const { schema, files } = await encodeAll(
      requestOf(batchOf(records), [{ type: 'AVRO', text: JSON.stringify(type) }]),
    )
    return { schema, file: files[0] as EncodedFile }
  }
  const metadataOf = ({ bytes }: EncodedFile) => parquetMetadata(bytes.slice().buffer)
  const boundsOf = ({ columns }: EncodedFile) => [
    hex(columns.at(-1)?.lowerBound),
    hex(columns.at(-1)?.upperBound),
  ]
  const double = writing('double')
  const string = writing('string')
  const bytes = (output: AvroOutput, value: string) =>
    writing('bytes')(output, Buffer.from(value, 'hex'))

  test('is read by the library’s own reader', async () => {
    const { file } = await fileOf({ type: 'array', items: 'string' }, ['x'], (output, value) => {
      output.long(1)
      output.string(value)
      output.long(0)
    })
    const rows = await parquetReadObjects({ file: file.bytes.slice().buffer })
    expect(rows).toMatchObject([
      { _kafka_offset: 0n, _kafka_timestamp: new Date(someTimeMs), value: ['x'] },
    ])
  })

  test('stores booleans and floating-point numbers without run lengths or a dictionary', async () => {
    const booleans = await fileOf('boolean', Array<boolean>(100).fill(true), writing('boolean'))
    const zeros = await fileOf('double', [...Array<number>(100).fill(0), -0], double)
    for (const { file } of [booleans, zeros])
      expect(metadataOf(file).row_groups[0]?.columns.at(-1)?.meta_data?.encodings).toEqual([
        'PLAIN',
      ])
    expect((await parquetEncoder.read(zeros.file.bytes, zeros.schema)).at(-1)?.at(-1)).toBe(-0)
  })

  test('has bounds in Iceberg’s serialization, or none', async () => {
    const decimal = { type: 'bytes', logicalType: 'decimal', precision: 20, scale: 0 }
    const cases = [
      [await fileOf('int', [5, -2], writing('long')), 'feffffff', '05000000'],
      [await fileOf('double', [0], double), '0000000000000080', '0000000000000000'],
      [await fileOf('double', [1, NaN], double), undefined, undefined],
      [await fileOf(decimal, ['ff', '0080'], bytes), 'ff', '0080'],
      [await fileOf('string', ['😀', '\uFFFF'], string), 'efbfbf', 'f09f9880'],
      [
        await fileOf('string', [`a${'é'.repeat(9)}`], string),
        `61${'c3a9'.repeat(7)}`,
        `61${'c3a9'.repeat(6)}c3aa`,
      ],
      [await fileOf('bytes', ['ff'.repeat(17)], bytes), undefined, undefined],
    ] as const
    for (const [{ file }, ...bounds] of cases) expect(boundsOf(file)).toEqual(bounds)
    expect(cases[2][0].file.columns.at(-1)).toEqual({
      fieldId: 12,
      valueCount: 2,
      nullCount: 0,
      nanCount: 1,
    })
  })

  test('is merged by copying large row groups and combining small ones', async () => {
    const names = (count: number, prefix: string) =>
      Array.from({ length: count }, (_, at) => `${prefix}${at % 3}`)
    const parts = [names(2, 'b'), names(3, 'c'), names(10_001, 'a'), names(4, 'd')]
    const tables = await Promise.all(parts.map(async (part) => fileOf('string', part, string)))
    const { schema } = await fileOf('string', [''], string)
    const files = tables.map(({ file }) => file.bytes)
    const merged = await parquetEncoder.merge({ schema, files, partitionValue: 5 })
    expect(metadataOf(merged).row_groups.map((group) => group.num_rows)).toEqual([5n, 10_000n, 5n])
    expect((await parquetEncoder.read(merged.bytes, schema)).map((row) => row.at(-1))).toEqual(
      parts.flat(),
    )
    expect(merged).toMatchObject({ rowCount: 10_010, partitionValue: 5 })
    expect(boundsOf(merged)).toEqual([hex(utf8('a0')), hex(utf8('d2'))])
    expect(hex(merged.columns[1]?.upperBound)).toBe('1027000000000000')
  })

  test('is rejected by a merge if it is corrupt or has a column that the table lacks', async () => {
    const { file, schema } = await fileOf('string', ['a'], string)
    const requests = [
      { schema, files: [file.bytes.subarray(1)] },
      { schema, files: [file.bytes.subarray(0, 3)] },
      { schema: initialSchema({ mode: 'schema', key: 'bytes' }), files: [file.bytes] },
    ]
    for (const request of requests)
      await expect(
        parquetEncoder.merge({ ...request, partitionValue: null }),
      ).rejects.toMatchObject({ code: 'corrupt' })
  })
})
