/** The gRPC transport over real sockets: responses, ordering, timeouts, cancellation and rejections. */
import { createServer } from 'node:net'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type ApiName, type Apis, apiNames } from '../../../../../src/protocol/core/api/apis.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { type Hello } from '../../../../../src/protocol/core/api/hello.ts'
import { type RequestContext } from '../../../../../src/protocol/core/api/request-context.ts'
import {
  brokerEpoch,
  clusterId,
  directoryId,
  incarnationId,
  nodeId,
  offset,
  partitionIndex,
  topicId,
} from '../../../../../src/base/id.ts'
import { arbitraries } from '../arbitraries.ts'
import {
  hangingHandlers,
  listenOn,
  clientHello,
  cluster,
  connect,
  deferred,
  faultCodeOf,
  pair,
  produceOf,
  producedAt,
  serve,
  hostDeps,
} from '../fixture.ts'

const soon = { timeoutMs: 10_000 }

test.each(apiNames)('a %s request and its response cross the transport unchanged', async (api) => {
  await expectRoundTrip(api)
})

test('a rejection arrives as a value, on streams and on unary calls', async () => {
  await using both = await pair({
    produce: async () => Promise.resolve(reject('NOT_LEADER_OR_FOLLOWER', 'node 2 leads')),
    metadata: async () => Promise.resolve(reject('NOT_READY', 'starting')),
  })
  expect(await both.channel.request('produce', produceOf(1), soon)).toEqual(
    reject('NOT_LEADER_OR_FOLLOWER', 'node 2 leads'),
  )
  expect(await both.channel.request('metadata', { topics: 'all' }, soon)).toEqual(
    reject('NOT_READY', 'starting'),
  )
})

test('a submitted request calls its listener once, with the response or with the fault', async () => {
  await using both = await pair({
    produce: async () => Promise.resolve(reject('NOT_READY', 'starting')),
  })
  const results: unknown[] = []
  const submit = async (): Promise<void> =>
    new Promise((resolve) => {
      const onResult = (result: unknown): void => {
        results.push(result)
        resolve()
      }
      both.channel.submit('produce', produceOf(1), soon, { onOutcome: onResult, onFault: onResult })
    })
  await submit()
  const inFlight = submit()
  await both.channel.close()
  await inFlight
  await submit()
  expect(results).toMatchObject([{ code: 'NOT_READY' }, { code: 'closed' }, { code: 'closed' }])
})

test('a handler exception becomes UNKNOWN_SERVER_ERROR, and the stream continues', async () => {
  let calls = 0
  await using both = await pair({
    produce: async () => {
      calls += 1
      return calls === 1
        ? Promise.reject(new Error('disk on fire'))
        : Promise.resolve(producedAt(1))
    },
  })
  const first = await both.channel.request('produce', produceOf(1), soon)
  expect(first).toMatchObject({
    code: 'UNKNOWN_SERVER_ERROR',
    message: 'Node 1 failed: disk on fire',
  })
  expect(await both.channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
})

test('requests reach the handler in order, and responses may arrive in any order', async () => {
  const order: number[] = []
  const holds = Array.from({ length: 20 }, () => deferred<undefined>())
  await using both = await pair({
    produce: async ({ partitions }) => {
      const index = partitions[0]?.records[0] ?? 0
      order.push(index)
      await holds[index]?.promise
      return producedAt(index)
    },
  })
  const completed: number[] = []
  const requests = holds.map(async (_, index) => {
    await both.channel.request('produce', produceOf(100, index), soon)
    completed.push(index)
    holds[index - 1]?.resolve(undefined)
  })
  holds[19]?.resolve(undefined)
  await Promise.all(requests)
  expect(order).toEqual(Array.from({ length: 20 }, (_, index) => index))
  expect(completed).toEqual([...order].reverse())
})

test("the request context has the caller's identity, the listener and the deadline", async () => {
  const broker = {
    brokerId: nodeId(7),
    brokerEpoch: brokerEpoch(3),
    incarnationId: incarnationId('CCCCCCCCCCCCCCCCCCCCCC'),
    directoryIds: [directoryId('DDDDDDDDDDDDDDDDDDDDDD')],
  }
  const seen: RequestContext[] = []
  await using both = await pair(
    {
      produce: async (_, context) => {
        seen.push(context)
        return Promise.resolve(producedAt(1))
      },
      metadata: async (_, context) => {
        seen.push(context)
        return Promise.resolve(reject('NOT_READY', ''))
      },
    },
    { hello: { ...clientHello, broker }, role: 'broker' },
  )
  const nowMs = hostDeps.clock.nowMs()
  await both.channel.request('produce', produceOf(1), { timeoutMs: 5000 })
  await both.channel.request('metadata', { topics: 'none' }, { timeoutMs: 5000 })
  expect(seen).toHaveLength(2)
  for (const context of seen) {
    expect(context).toMatchObject({
      principal: 'User:ANONYMOUS',
      listener: 'CLIENT',
      clientId: 'test',
      broker,
    })
    expect(context.peer).toMatch(/^127\.0\.0\.1:\d+$/)
    expect(context.deadlineAtMs).toBeGreaterThan(nowMs + 4000)
    expect(context.deadlineAtMs).toBeLessThan(nowMs + 10_000)
  }
})

test('the channel knows its peer after a stream request or a unary call', async () => {
  for (const api of ['produce', 'metadata'] as const) {
    await using both = await pair({ produce: async () => Promise.resolve(producedAt(1)) })
    expect(both.channel.peer()).toBeUndefined()
    if (api === 'produce') await both.channel.request('produce', produceOf(1), soon)
    else await both.channel.request('metadata', { topics: 'none' }, soon)
    expect(both.channel.peer()).toEqual({
      clusterId: cluster,
      nodeId: 1,
      protocol: 1,
      features: [],
    })
  }
})

test('a request without a response fails with timeout, and its handler is aborted', async () => {
  const aborted = deferred<string>()
  let startedCount = 0
  await using both = await pair(hangingHandlers(aborted.resolve, () => (startedCount += 1)))
  // On a busy host the timeout may expire before the connection is established, in which case no handler runs.
  for (let timeoutMs = 50; startedCount === 0; timeoutMs *= 2) {
    const requested = both.channel.request('metadata', { topics: 'all' }, { timeoutMs })
    expect(await faultCodeOf(requested)).toBe('timeout')
  }
  expect(await aborted.promise).toBe('metadata')
})

test('a late response on a stream is dropped, and the stream continues', async () => {
  const hold = deferred<undefined>()
  let calls = 0
  await using both = await pair({
    produce: async () => {
      calls += 1
      if (calls === 2) await hold.promise
      return producedAt(calls)
    },
  })
  await both.channel.request('produce', produceOf(1), soon)
  expect(await faultCodeOf(both.channel.request('produce', produceOf(1), { timeoutMs: 50 }))).toBe(
    'timeout',
  )
  hold.resolve(undefined)
  expect(await both.channel.request('produce', produceOf(1), soon)).toEqual(producedAt(3))
})

test('an aborted request fails with cancelled and aborts its handler, on streams and on unary calls', async () => {
  for (const api of ['produce', 'metadata'] as const) {
    const started = deferred<undefined>()
    const aborted = deferred<string>()
    await using both = await pair(
      hangingHandlers(
        (which) => {
          aborted.resolve(which)
        },
        () => {
          started.resolve(undefined)
        },
      ),
    )
    const controller = new AbortController()
    const options = { timeoutMs: 10_000, signal: controller.signal }
    const request =
      api === 'produce'
        ? both.channel.request('produce', produceOf(1), options)
        : both.channel.request('metadata', { topics: 'all' }, options)
    await started.promise
    controller.abort()
    expect(await faultCodeOf(request)).toBe('cancelled')
    expect(await aborted.promise).toBe(api)
    expect(await faultCodeOf(both.channel.request('produce', produceOf(1), options))).toBe(
      'cancelled',
    )
  }
})

test('a Hello for another cluster is rejected, on streams and on unary calls', async () => {
  const other = { ...clientHello, clusterId: clusterId('ZZZZZZZZZZZZZZZZZZZZZZ') }
  await using both = await pair(
    { produce: async () => Promise.resolve(producedAt(1)) },
    { hello: other },
  )
  for (let turn = 0; turn < 2; turn++) {
    expect(await faultCodeOf(both.channel.request('produce', produceOf(1), soon))).toBe('rejected')
    expect(await faultCodeOf(both.channel.request('metadata', { topics: 'all' }, soon))).toBe(
      'rejected',
    )
  }
  await expect(both.channel.request('produce', produceOf(1), soon)).rejects.toThrow(
    /belongs to cluster AAAA/,
  )
})

test('a Hello without a common protocol version is rejected with both ranges', async () => {
  await using both = await pair({}, { hello: { ...clientHello, protocolMin: 2, protocolMax: 5 } })
  await expect(both.channel.request('produce', produceOf(1), soon)).rejects.toThrow(
    'Node 1 speaks protocol 1 to 1, the caller 2 to 5: upgrade the older of the two.',
  )
})

test('a Hello without a cluster ID is accepted', async () => {
  const clusterless: Hello = { protocolMin: 1, protocolMax: 1, clientId: 'test', features: [] }
  await using both = await pair(
    { produce: async () => Promise.resolve(producedAt(1)) },
    { hello: clusterless },
  )
  expect(await both.channel.request('produce', produceOf(1), soon)).toEqual(producedAt(1))
})

test('an operation that the listener does not serve is rejected', async () => {
  const listener = await serve({}, { apis: ['produce', 'metadata'] })
  const channel = connect(listener.endpoint.port)
  expect(
    await channel.request('create-topics', { topics: [], validateOnly: true }, soon),
  ).toMatchObject({
    code: 'INVALID_REQUEST',
  })
  expect(await channel.request('describe-quorum', {}, soon)).toMatchObject({
    code: 'UNSUPPORTED_VERSION',
  })
  expect(
    await faultCodeOf(
      channel.request(
        'fetch',
        (await fc.sample(arbitraries.fetch.request, { numRuns: 1 }))[0] as never,
        soon,
      ),
    ),
  ).toBe('rejected')
  await channel.close()
  await listener.close({ graceMs: 0 })
})

test('concurrent 1 MiB frames with many partitions arrive intact in both directions', async () => {
  await using both = await pair({
    produce: async (request) => {
      const intact = request.partitions.every(({ records }) =>
        records.every((byte) => byte === records[0]),
      )
      return Promise.resolve(
        intact ? producedAt(request.partitions.length) : reject('CORRUPT_MESSAGE', ''),
      )
    },
    fetch: async () => {
      const [entry] = produceOf(1024 * 1024, 9).partitions
      if (entry === undefined) return reject('INVALID_REQUEST', '')
      const { topicId, partition, records } = entry
      const zero = await fc.sample(
        arbitraries.fetch.response.map(({ partitions }) => partitions[0]?.highWatermark),
        { numRuns: 1 },
      )
      const highWatermark = zero[0] ?? (0 as never)
      const fetched = {
        topicId,
        partition,
        highWatermark,
        lastStableOffset: highWatermark,
        logStartOffset: highWatermark,
        records: [records.subarray(0, 1000), records.subarray(1000)],
      }
      return Promise.resolve({ ok: true, value: { partitions: [fetched] } })
    },
  })
  const entry = produceOf(16 * 1024, 3).partitions
  const many = { acks: 'all' as const, partitions: Array.from({ length: 64 }, () => entry).flat() }
  const handlers = await Promise.all(
    Array.from({ length: 8 }, async () => both.channel.request('produce', many, soon)),
  )
  for (const response of handlers) expect(response).toEqual(producedAt(64))
  const request = {
    waitMsMax: 1,
    bytesMin: 1,
    bytesMax: 1 << 20,
    isolation: 'committed' as const,
    partitions: [],
  }
  const fetched = await both.channel.request('fetch', request, soon)
  expect(fetched.ok && fetched.value.partitions[0]?.records[0]?.length).toBe(1024 * 1024)
})

test('an oversized request gets MESSAGE_TOO_LARGE, and later requests succeed', async () => {
  await using both = await pair({ produce: async () => Promise.resolve(producedAt(1)) })
  const response = await both.channel.request('produce', produceOf(3 * 1024 * 1024), soon)
  expect(response).toMatchObject({ ok: false, code: 'MESSAGE_TOO_LARGE' })
  expect(await both.channel.request('produce', produceOf(10), soon)).toEqual(producedAt(1))
})

test('a controller accepts the registration of a broker with 40,000 unclean logs', async () => {
  const id = 'A'.repeat(22)
  const registered = { ok: true, value: { brokerEpoch: brokerEpoch(7) } } as const
  const handlers = { 'register-broker': async () => Promise.resolve(registered) }
  const listener = await serve(handlers, { apis: ['register-broker'] })
  const channel = connect(listener.endpoint.port)
  const log = {
    topicId: topicId(id),
    partition: partitionIndex(1000),
    reason: 'interval',
    endOffset: offset(1e9),
  } as const
  const uncleanLogs = Array.from({ length: 40_000 }, () => log)
  const request = {
    brokerId: nodeId(2),
    clusterId: cluster,
    incarnationId: incarnationId(id),
    endpoints: [],
    features: [],
    directories: [
      { directoryId: directoryId(id), wasClean: false, uncleanLogs, mayMissLogs: false },
    ],
    hasUnopenedDirectory: false,
  }
  const response = await channel.request('register-broker', request, { timeoutMs: 60_000 })
  await channel.close()
  await listener.close({ graceMs: 0 })
  expect(response).toEqual(registered)
})

test('requests to a peer that does not read fail with overloaded instead of queueing without limit', async () => {
  const silentServer = createServer(() => undefined)
  const port = await listenOn(silentServer, 0)
  const channel = connect(port)
  const requests = Array.from({ length: 40 }, async () =>
    faultCodeOf(channel.request('produce', produceOf(1024 * 1024), { timeoutMs: 300 })),
  )
  const codes = await Promise.all(requests)
  expect(codes.filter((code) => code === 'overloaded').length).toBeGreaterThan(5)
  // The first timeout closes the connection, on which none of the others was sent.
  expect(codes[0]).toBe('timeout')
  expect(codes.filter((code) => code === 'unreachable').length).toBeGreaterThan(20)
  silentServer.close()
  await channel.close()
})

// eslint-disable-next-line @typescript-eslint/no-unnecessary-type-parameters -- A ties the parts inside together
async function expectRoundTrip<A extends ApiName>(api: A): Promise<void> {
  const [request] = await fc.sample(arbitraries[api].request, { numRuns: 1, seed: 42 })
  const [response] = await fc.sample(arbitraries[api].response, { numRuns: 1, seed: 43 })
  if (request === undefined || response === undefined) throw new Error('no sample')
  const seen: unknown[] = []
  const handlers = {
    [api]: async (received: Apis[A]['request']) => {
      seen.push(received)
      return Promise.resolve({ ok: true, value: response })
    },
  }
  await using both = await pair(handlers)
  const result = await both.channel.request(api, request, soon)
  expect(plain(result)).toEqual(plain({ ok: true, value: response }))
  expect(plain(seen)).toEqual(plain([request]))
}

function plain(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value]
  if (Array.isArray(value)) return value.map(plain)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, part]) => [key, plain(part)]))
}
