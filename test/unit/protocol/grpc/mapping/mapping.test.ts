/** Round trips of every request and response, through both the hand-written and the proto-loader codecs. */
import { isDeepStrictEqual } from 'node:util'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type ApiName, type Apis, apiNames } from '../../../../../src/protocol/core/api/apis.ts'
import { concatBytes } from '../../../../../src/base/bytes.ts'
import { errorCodes, outcomeOf } from '../../../../../src/protocol/core/api/error-code.ts'
import { errorNumbers } from '../../../../../src/protocol/grpc/codec/error-codec.ts'
import { helloBytes, readHello } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { ProtobufReader } from '../../../../../src/protocol/grpc/codec/protobuf-reader.ts'
import {
  encodeMessage,
  type WriteFields,
} from '../../../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { type Mapping } from '../../../../../src/protocol/grpc/mapping/mapping.ts'
import { messageCodec } from '../../../../../src/protocol/grpc/mapping/shape-codec.ts'
import { definitionsOf } from '../../../../../src/protocol/grpc/proto.ts'
import { arbitraries, hello } from '../arbitraries.ts'
import { runsPerApi } from '../../../../tuning/run-count.ts'

const runs = { numRuns: 200 }

test.each(apiNames)(
  'every field of a %s request and response survives a round trip',
  async (api) => {
    await expectRoundTrip(api)
  },
)

test.each([
  ['add-partitions-to-transaction', 'AddPartitionsToTransactionRequest'],
  ['add-offsets-to-transaction', 'AddOffsetsToTransactionRequest'],
  ['end-transaction', 'EndTransactionRequest'],
] as const)('a %s request with a negative producer ID is rejected', (api, message) => {
  const { serialize } = messageCodec<object, object>('transactions', message)
  const read = (producerId: number): unknown =>
    mappings[api].readRequest(serialize({ transactionalId: 'billing', producerId }))
  expect(read(5)).toMatchObject({ producerId: 5 })
  expect(() => read(-5)).toThrow('a producer ID')
})

test('every field of a Hello survives a round trip', async () => {
  await fc.assert(
    fc.property(hello, (value) => {
      expect(readHello('log', helloBytes('log', value))).toEqual(value)
    }),
    runs,
  )
})

test('the error code numbers match the enum in the .proto file exactly', () => {
  const definition = definitionsOf('sluice/v1/log.proto')['sluice.v1.ErrorCode']
  const { value } = definition?.type as { value: readonly { name: string; number: number }[] }
  const enumNumbers = Object.fromEntries(value.map(({ name, number }) => [name, number]))
  expect(enumNumbers).toEqual({ NO_ERROR: 0, ...errorNumbers })
  expect(Object.keys(errorNumbers).sort()).toEqual([...errorCodes].sort())
})

test('the hand-written codec agrees with proto-loader: produce request', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('log', 'ProduceRequest')
  const names = { all: 'ACKS_ALL', 0: 'ACKS_NONE', 1: 'ACKS_LEADER' } as const
  await compare('produce', 'request', codec, ({ acks, partitions, ...transaction }) => ({
    acks: names[acks],
    transactionalId: '',
    addsPartitions: false,
    ...transaction,
    partitions: partitions.map((entry) => ({ ...entry, records: Buffer.from(entry.records) })),
  }))
})

test('the hand-written codec agrees with proto-loader: produce response', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('log', 'ProduceResponse')
  await compare('produce', 'response', codec, ({ partitions }) => ({
    partitions: partitions.map((result) => ({
      ...result,
      error: errorOf(result.error),
      ...('logAppendTimeMs' in result && { _logAppendTimeMs: 'logAppendTimeMs' }),
    })),
  }))
})

test('the hand-written codec agrees with proto-loader: fetch request', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('log', 'FetchRequest')
  const names = { committed: 'ISOLATION_COMMITTED', uncommitted: 'ISOLATION_UNCOMMITTED' } as const
  await compare('fetch', 'request', codec, (request) => ({
    ...request,
    isolation: names[request.isolation],
    ...('rack' in request && { _rack: 'rack' }),
    partitions: request.partitions.map((entry) => ({
      ...entry,
      ...('leaderEpoch' in entry && { _leaderEpoch: 'leaderEpoch' }),
      ...('isSuspect' in entry && { _isSuspect: 'isSuspect' }),
      ...('isLeaderOnly' in entry && { _isLeaderOnly: 'isLeaderOnly' }),
      ...('hidesAborted' in entry && { _hidesAborted: 'hidesAborted' }),
    })),
  }))
})

test('the hand-written codec agrees with proto-loader: fetch response', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('log', 'FetchResponse')
  await compare('fetch', 'response', codec, ({ partitions }) => ({
    partitions: partitions.map((fetched) => ({
      ...fetched,
      ...('preferredReadReplica' in fetched && { _preferredReadReplica: 'preferredReadReplica' }),
      error: errorOf(fetched.error),
      records: Buffer.from(concatBytes(fetched.records)),
    })),
  }))
})

test('the hand-written codec agrees with proto-loader: replica fetch request', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('replication', 'ReplicaFetchRequest')
  await compare('replica-fetch', 'request', codec, (request) => ({
    ...request,
    positions: request.positions.map((entry) => ({
      ...entry,
      isDamaged: entry.isDamaged ?? false,
      isFull: entry.isFull ?? false,
      mayMissTombstones: entry.mayMissTombstones ?? false,
      ...('lastFetchedEpoch' in entry && { _lastFetchedEpoch: 'lastFetchedEpoch' }),
    })),
  }))
})

test('the hand-written codec agrees with proto-loader: replica fetch response', async () => {
  const codec = messageCodec<object, Record<string, unknown>>('replication', 'ReplicaFetchResponse')
  await compare('replica-fetch', 'response', codec, ({ partitions }) => ({
    partitions: partitions.map((fetched) => ({
      ...fetched,
      error: errorOf(fetched.error),
      diverging: fetched.diverging ?? null,
      hole: fetched.hole ?? null,
      mayRebuild: fetched.mayRebuild ?? false,
      appendTimes: fetched.appendTimes ?? [],
      records: Buffer.from(concatBytes(fetched.records)),
    })),
  }))
})

test('records sent as several slices arrive concatenated', async () => {
  const { writeResponse, readResponse } = mappings.fetch
  await fc.assert(
    fc.property(
      fc.array(fc.uint8Array({ maxLength: 50 })),
      arbitraries.fetch.response,
      (slices, { partitions }) => {
        const sliced = partitions.map((fetched) => ({ ...fetched, records: slices }))
        const read = readResponse(
          new ProtobufReader(bytesOf(writeResponse, { partitions: sliced })),
        )
        for (const { records } of read.partitions) {
          expect(concatBytes(records)).toEqual(concatBytes(slices))
        }
      },
    ),
    { numRuns: 50 },
  )
})

test('the records of a fetch response are Buffers, like the header values that the SDK slices from them', async () => {
  const { writeResponse, readResponse } = mappings.fetch
  const partitions = (await fc.sample(arbitraries.fetch.response, { numRuns: 10, seed: 1 }))
    .flatMap((response) => response.partitions)
    .map((fetched) => ({ ...fetched, records: [Uint8Array.of(1)] }))
  const read = readResponse(new ProtobufReader(bytesOf(writeResponse, { partitions })))
  const slices = read.partitions.flatMap(({ records }) => records)
  expect(new Set(slices.map((slice) => Buffer.isBuffer(slice)))).toEqual(new Set([true]))
})

test('records are views of the frame, not copies', async () => {
  const request = await fc.sample(arbitraries.produce.request, { numRuns: 50, seed: 1 })
  for (const value of request) {
    const bytes = bytesOf(mappings.produce.writeRequest, value)
    for (const { records } of mappings.produce.readRequest(bytes).partitions) {
      if (records.length > 0) expect(records.buffer).toBe(bytes.buffer)
    }
  }
})

test.each(apiNames)(
  'a corrupt %s request either decodes or throws a decoding error',
  async (api) => {
    const { readRequest, writeRequest } = mappings[api] as Mapping<ApiName>
    const request: fc.Arbitrary<Apis[ApiName]['request']> = arbitraries[api].request
    const corrupted = fc
      .tuple(request, fc.nat(), fc.nat(255), fc.boolean())
      .map(([value, at, byte, isTruncated]) => {
        const bytes = bytesOf(writeRequest, value)
        if (bytes.length === 0) return bytes
        if (isTruncated) return bytes.subarray(0, at % bytes.length)
        bytes[at % bytes.length] = byte
        return bytes
      })
    await fc.assert(
      fc.property(
        fc.oneof(
          corrupted,
          fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
        ),
        (bytes) => {
          try {
            readRequest(bytes)
          } catch (cause) {
            expect(['MalformedBytesError', 'RangeError', 'Error']).toContain((cause as Error).name)
          }
        },
      ),
      runs,
    )
  },
)

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
async function expectRoundTrip<A extends ApiName>(api: A): Promise<void> {
  const mapping: Mapping<A> = mappings[api]
  const { request, response } = arbitraries[api]
  await fc.assert(
    fc.property(request, (value) => {
      expectSame(mapping.readRequest(bytesOf(mapping.writeRequest, value)), value)
    }),
    runsPerApi,
  )
  await fc.assert(
    fc.property(response, (value) => {
      expectSame(
        mapping.readResponse(new ProtobufReader(bytesOf(mapping.writeResponse, value))),
        value,
      )
    }),
    runsPerApi,
  )
}

/**
 * Checks that each codec decodes what the other encodes. `expected` returns the message as proto-loader represents it.
 */
async function compare<A extends ApiName, S extends 'request' | 'response'>(
  api: A,
  side: S,
  codec: {
    readonly serialize: (message: object) => Buffer
    readonly deserialize: (bytes: Buffer) => object
  },
  expected: (value: Apis[A][S]) => object,
): Promise<void> {
  const mapping: Mapping<A> = mappings[api]
  const write = side === 'request' ? mapping.writeRequest : mapping.writeResponse
  const read =
    side === 'request'
      ? mapping.readRequest
      : (bytes: Buffer) => mapping.readResponse(new ProtobufReader(bytes))
  const values = arbitraries[api][side] as fc.Arbitrary<Apis[A][S]>
  await fc.assert(
    fc.property(values, (value) => {
      const message = expected(value)
      expectSame(codec.deserialize(bytesOf(write, value as never)), message)
      expectSame(read(codec.serialize(message)), value)
    }),
    runs,
  )
}

function errorOf(error: Apis['produce']['response']['partitions'][number]['error']): object | null {
  if (error === undefined) return null
  const outcome = outcomeOf(error.code) === 'refused' ? 'OUTCOME_REFUSED' : 'OUTCOME_UNKNOWN'
  return { ...error, outcome }
}

/** Compares by content. `expect` is slower than the codecs, so it runs only to report a difference. */
function expectSame(read: unknown, written: unknown): void {
  const [one, other] = [plain(read), plain(written)]
  if (!isDeepStrictEqual(one, other)) expect(one).toEqual(other)
}

/** Converts Buffers to arrays, so that only their contents are compared. */
function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value]
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, plain(part)]))
}

function bytesOf<T>(write: WriteFields<T>, value: T): Buffer {
  const message = encodeMessage(write, value)
  const bytes = Buffer.alloc(message.length)
  message.copy(bytes, 0)
  return bytes
}
