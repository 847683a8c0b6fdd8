/** A connection on which bytes move is alive. Each transfer outlasts its timeout and the silence limit of brokers. */
import { createServer as createHttp2Server } from 'node:http2'
import { createServer } from 'node:net'
import { expect, test, vi } from 'vitest'
import { offset, partitionIndex } from '../../../../../src/base/id.ts'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { slowLink } from '../../../../processes/slow-link.ts'
import {
  connect,
  listenOn,
  producedAt,
  produceOf,
  serve,
  topic,
  waitTimeoutMs,
} from '../fixture.ts'

const bytes = 300_000
const options = { timeoutMs: 4000 }
const fetch = {
  waitMsMax: 0,
  bytesMin: 1,
  bytesMax: 1 << 20,
  isolation: 'committed',
  partitions: [],
} as const
const offsets = { highWatermark: offset(1), lastStableOffset: offset(1), logStartOffset: offset(0) }

async function overSlowLink(role: 'broker' | 'client') {
  const requestedBytes: number[] = []
  const listener = await serve({
    produce: async () => Promise.resolve(producedAt(7)),
    metadata: async () => Promise.resolve(reject('INVALID_REQUEST', 'x'.repeat(bytes))),
    fetch: async ({ bytesMax }) => {
      const records = [new Uint8Array(requestedBytes.push(bytesMax) === 1 ? bytes : 1)]
      const partitions = [{ topicId: topic, partition: partitionIndex(0), records, ...offsets }]
      return Promise.resolve({ ok: true, value: { partitions } })
    },
  })
  const link = await slowLink(listener.endpoint.port, 50_000)
  const channel = connect(link.port, { role })
  const dispose = async (): Promise<void> => {
    await channel.close()
    link[Symbol.dispose]()
    await listener.close({ graceMs: 0 })
  }
  await channel.request('produce', produceOf(1), { timeoutMs: waitTimeoutMs })
  return { link, channel, requestedBytes, [Symbol.asyncDispose]: dispose }
}

test.concurrent('a slow request completes', async () => {
  await using on = await overSlowLink('broker')
  expect(await on.channel.request('produce', produceOf(bytes), options)).toEqual(producedAt(7))
  expect(on.link.connectionCount).toBe(1)
})

test.concurrent('a slow response completes, and the next fetch requests less', async () => {
  await using on = await overSlowLink('broker')
  expect((await on.channel.request('fetch', fetch, options)).ok).toBe(true)
  await on.channel.request('fetch', fetch, options)
  expect(on.requestedBytes[0]).toBe(fetch.bytesMax)
  expect(on.requestedBytes[1]).toBeLessThan(bytes)
})

test.concurrent.each([true, false])(
  'a slow unary call outlives its timeout: %s',
  async (excludesTransfer) => {
    await using on = await overSlowLink('broker')
    const call = on.channel.request('metadata', { topics: 'all' }, { ...options, excludesTransfer })
    expect(await call.catch((fault: unknown) => fault)).toMatchObject({
      code: excludesTransfer ? 'INVALID_REQUEST' : 'timeout',
    })
  },
)

test.concurrent('the other requests of a client overtake its records', async () => {
  await using on = await overSlowLink('client')
  const fetched = on.channel.request('fetch', fetch, options).catch(() => undefined)
  await vi.waitUntil(on.channel.isSlow, waitTimeoutMs)
  const other = on.channel.request('describe-health', {}, { timeoutMs: waitTimeoutMs })
  expect(await Promise.race([fetched, other])).toMatchObject({ code: 'INVALID_REQUEST' })
})

test.concurrent.each(['produce', 'fetch'] as const)(
  'a peer that disappears during a slow %s is detected',
  async (api) => {
    await using on = await overSlowLink('broker')
    const call = on.channel.request(api, api === 'fetch' ? fetch : produceOf(bytes), {
      timeoutMs: 600_000,
    })
    await vi.waitUntil(on.channel.isSlow, waitTimeoutMs)
    on.link.bytesPerSecond = 0
    await expect(call).rejects.toThrow('no bytes arrived for 5000 ms')
  },
)

test.each([
  [413, 'client_max_body_size'],
  [502, 'cannot reach the broker'],
  [503, 'cannot reach the broker'],
  [504, 'timed out waiting for the broker'],
  [403, 'access rules'],
  ['a closed connection', 'a proxy that cannot reach the broker'],
])('%s from a proxy is explained', async (status, cause) => {
  const proxy =
    typeof status === 'number'
      ? createHttp2Server((_, response) => response.writeHead(status).end())
      : createServer((socket) => socket.destroy())
  const channel = connect(await listenOn(proxy, 0))
  const limits = { timeoutMs: waitTimeoutMs }
  await expect(channel.request('metadata', { topics: 'all' }, limits)).rejects.toThrow(cause)
  await expect(channel.request('produce', produceOf(1), limits)).rejects.toThrow(cause)
  await channel.close()
  proxy.close()
})
