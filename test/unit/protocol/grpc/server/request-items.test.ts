/** The item limit of gRPC requests, for every list of every method that the .proto files declare. */
import { gzipSync } from 'node:zlib'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { partitionIndex } from '../../../../../src/base/id.ts'
import { apis, apiNames } from '../../../../../src/protocol/core/api/apis.ts'
import {
  itemCountMaxOf,
  requestItemCountMax,
} from '../../../../../src/protocol/core/api/request-limits.ts'
import { helloBytes } from '../../../../../src/protocol/grpc/codec/frame.ts'
import { smallRequestBytesMax } from '../../../../../src/protocol/grpc/limits.ts'
import { encodeMessage } from '../../../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { mappings } from '../../../../../src/protocol/grpc/mapping/table.ts'
import { type WireTypes, wireTypesOf } from '../../../../../src/protocol/grpc/mapping/wire-types.ts'
import { serviceFiles } from '../../../../../src/protocol/grpc/proto.ts'
import { type Listener } from '../../../../../src/ports/transport.ts'
import {
  grpcCall,
  protobufField,
  shapePaths,
  shapeValue,
  varint,
} from '../../../../limits/large-requests.ts'
import {
  clientHello,
  connect,
  deferred,
  waitTimeoutMs,
  producedAt,
  serve,
  topic,
} from '../fixture.ts'

interface Method {
  readonly requestType: string
  readonly requestStream?: boolean
}

let listener: Listener

beforeAll(async () => {
  listener = await serve({}, { hasPubSub: true })
})

afterAll(async () => {
  await listener.close({ graceMs: 0 })
})

/** For each repeated field or map below a message, an encoding of the message in which that field has `count` elements. */
function longLists(
  types: WireTypes,
  name: string,
): readonly (readonly [string, (count: number) => Buffer])[] {
  return Object.entries(types[name]?.fields ?? {}).flatMap(([key, { id, type, rule, keyType }]) => {
    const isDelimited =
      keyType !== undefined || /^(string|bytes)$/.test(type) || types[type]?.fields !== undefined
    const empty = protobufField(id, Buffer.alloc(0))
    const own = (count: number): Buffer =>
      isDelimited
        ? Buffer.alloc(count * empty.length, empty)
        : protobufField(id, Buffer.alloc(count))
    const inner = longLists(types, type).map(
      ([path, encode]) =>
        [`${key}.${path}`, (count: number) => protobufField(id, encode(count))] as const,
    )
    return rule === 'repeated' || keyType !== undefined ? [[key, own] as const, ...inner] : inner
  })
}

const cases = serviceFiles.flatMap((file) => {
  const types = wireTypesOf(file)
  const [service, { methods }] = Object.entries(types).find(
    ([name]) => name.toLowerCase() === file,
  ) as unknown as [string, { methods: Record<string, Method> }]
  return Object.entries(methods).flatMap(([method, { requestType, requestStream = false }]) => {
    const request = requestStream
      ? (types[requestType]?.fields?.['request']?.type ?? '')
      : requestType
    const path = `/sluice.v1.${service}/${method}`
    return longLists(types, request).map(([field, encode]) => ({
      file,
      path,
      request,
      requestStream,
      field,
      encode,
    }))
  })
})

test('the test cases cover unary, streaming and Publish/Subscribe methods', () => {
  expect(cases.map(({ path, field }) => `${path} ${field}`)).toEqual(
    expect.arrayContaining([
      '/sluice.v1.Log/Produce partitions',
      '/sluice.v1.Log/Publish records.headers',
      '/sluice.v1.Log/Subscribe partitions',
      '/sluice.v1.Cluster/CreateTopics topics.configs',
    ]),
  )
})

test.each(cases)(
  '$path rejects too many $field',
  async ({ file, path, request, requestStream, encode }) => {
    const countMax = itemCountMaxOf(request.replace(/Request$/, ''), requestItemCountMax)
    const body = encode(countMax + 1)
    const messages = requestStream
      ? [
          protobufField(3, helloBytes(file, clientHello)),
          Buffer.concat([Buffer.of(8, 1), protobufField(4, body)]),
        ]
      : [body]
    expect(await grpcCall(listener.endpoint.port, path, messages)).toContain(
      `Request too large: the request has more than ${countMax} items`,
    )
  },
)

test('each list element of a valid request counts as one item', () => {
  for (const api of apiNames)
    for (const path of shapePaths(apis[api].request, ({ is }) => is === 'list')) {
      const countOf = (length: number): number => {
        const request = shapeValue(apis[api].request, {
          path,
          leaf: (kind) =>
            Array.from({ length }, () => kind.is === 'list' && shapeValue(kind.of, undefined)),
        })
        const message = encodeMessage(mappings[api].writeRequest, request as never)
        const bytes = Buffer.alloc(message.length)
        message.copy(bytes, 0)
        return mappings[api].countItems(bytes, requestItemCountMax)
      }
      expect(countOf(12) - countOf(2), `${api} ${path.join('.')}`).toBe(10)
    }
})

test.each([
  [
    'long strings',
    protobufField(2, Buffer.alloc(64 * requestItemCountMax)),
    /more than 250000 items/,
  ],
  ['unknown fields', Buffer.alloc(8_000_002, Buffer.of(15 * 8, 0)), /more than 4000000 fields/],
  ['a list element with the wire type of a number', Buffer.of(2 * 8, 0), /wire type 0/],
  ['a group, which nests without a length', Buffer.alloc(1000, 15 * 8 + 3), /wire type 3/],
  [
    'a 32-bit number that protobufjs would read past',
    Buffer.concat([Buffer.of(8), varint(2 ** 36)]),
    /beyond 32 bits/,
  ],
])('a request with %s is rejected before it is decoded', (_, bytes, message) => {
  expect(() => mappings['find-coordinator'].countItems(bytes, requestItemCountMax)).toThrow(message)
})

test.each([
  '/grpc.health.v1.Health/Check',
  '/grpc.health.v1.Health/Watch',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
  '/sluice.v1.Login/Authenticate',
])('%s rejects a long request', async (path) => {
  const request = protobufField(1, Buffer.alloc(smallRequestBytesMax, 'a'))
  expect(await grpcCall(listener.endpoint.port, path, [request])).toBe(' status 13')
})

test('a long group ID counts once more for each offset that would be stored under it', () => {
  const offsets = Buffer.alloc(
    20_000,
    protobufField(
      wireTypesOf('groups')['CommitOffsetsRequest']?.fields?.['partitions']?.id ?? 0,
      Buffer.alloc(0),
    ),
  )
  const count = (bytes: number): number =>
    mappings['commit-offsets'].countItems(
      Buffer.concat([offsets, protobufField(1, Buffer.alloc(bytes))]),
      requestItemCountMax,
    )
  expect(count(20)).toBe(10_000)
  expect(() => count(30_000)).toThrow('more than 250000 items')
})

test('a Hello with too many features is rejected', async () => {
  const hello = helloBytes('log', {
    ...clientHello,
    features: Array.from({ length: 100_000 }, () => ''),
  })
  const response = await grpcCall(listener.endpoint.port, '/sluice.v1.Log/Produce', [
    protobufField(3, hello),
  ])
  expect(response).toContain('The first frame of a stream must be a Hello')
})

test('a compressed request is served, and has the same item limit', async () => {
  const call = async (keyCount: number): Promise<string> => {
    const request = Buffer.concat([Buffer.of(8, 1), Buffer.alloc(2 * keyCount, Buffer.of(18, 0))])
    return grpcCall(
      listener.endpoint.port,
      '/sluice.v1.Groups/FindCoordinator',
      [gzipSync(request)],
      'gzip',
    )
  }
  expect(await call(10)).toContain('no handler for find-coordinator')
  expect(await call(requestItemCountMax + 1)).toContain('Request too large')
})

test('large requests are throttled while the item budget is used up, and small ones are not', async () => {
  const done = deferred<undefined>()
  let largeCount = 0
  const busy = await serve({
    produce: async ({ partitions }) => {
      if (partitions.length === 1) return producedAt(0)
      largeCount += 1
      await done.promise
      return producedAt(0)
    },
    'list-transactions': async () => {
      largeCount += 1
      await done.promise
      return { ok: true, value: { transactions: [] } }
    },
  })
  const channel = connect(busy.endpoint.port)
  const other = connect(busy.endpoint.port)
  const produce = async (length: number) => {
    const entry = { topicId: topic, partition: partitionIndex(0), records: new Uint8Array(0) }
    const request = { acks: 'all', partitions: Array.from({ length }, () => entry) } as const
    return other.request('produce', request, { timeoutMs: waitTimeoutMs })
  }
  const producerIds = Array.from({ length: requestItemCountMax }, () => 1)
  const first = channel.request('list-transactions', { producerIds }, { timeoutMs: waitTimeoutMs })
  await vi.waitFor(() => {
    expect(largeCount).toBe(1)
  }, waitTimeoutMs)
  expect(await produce(2000)).toMatchObject({ code: 'THROTTLED' })
  expect(await produce(1)).toMatchObject({ ok: true })
  done.resolve(undefined)
  await first
  await vi.waitFor(async () => {
    expect(await produce(2000)).toMatchObject({ ok: true })
  }, waitTimeoutMs)
  await Promise.all([channel.close(), other.close()])
  await busy.close({ graceMs: 0 })
})
