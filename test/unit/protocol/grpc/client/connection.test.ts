/** Clients and handlers get the right error when a gRPC connection cannot be established, breaks or is closed. */
import { createServer } from 'node:net'
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { GrpcTransport } from '../../../../../src/protocol/grpc/client/transport.ts'
import { freePort } from '../../../../processes/free-port.ts'
import {
  connect,
  deferred,
  faultCodeOf,
  hangingHandlers,
  listenOn,
  pair,
  producedAt,
  produceOf,
  serve,
  hostDeps,
} from '../fixture.ts'

const soon = { timeoutMs: 10_000 }
/** The minimum backoff of grpc-js before its second connection attempt. */
const backoffMs = 800

/** The idle time of the event loop. It includes waiting for a timer, but not waiting for a CPU. */
function idleMs(): number {
  return performance.eventLoopUtilization().idle
}

test('requests to a closed port fail with refused every time, without backoff', async () => {
  const port = await freePort()
  const channel = connect(port)
  await channel.request('metadata', { topics: 'all' }, soon).catch(() => undefined)
  for (let turn = 0; turn < 5; turn++) {
    const startMs = idleMs()
    const request =
      turn % 2 === 0
        ? channel.request('produce', produceOf(1), soon)
        : channel.request('metadata', { topics: 'all' }, soon)
    expect(await faultCodeOf(request)).toBe('refused')
    expect(idleMs() - startMs).toBeLessThan(backoffMs)
  }
  await channel.close()
})

test('the next request reaches a restarted server without backoff', async () => {
  const port = await freePort()
  const channel = connect(port)
  for (let turn = 0; turn < 3; turn++) {
    expect(await faultCodeOf(channel.request('produce', produceOf(1), soon))).toBe('refused')
    const listener = await serve(
      { produce: async () => Promise.resolve(producedAt(turn)) },
      { port },
    )
    const startMs = idleMs()
    expect(await channel.request('produce', produceOf(1), soon)).toEqual(producedAt(turn))
    expect(idleMs() - startMs).toBeLessThan(backoffMs)
    await listener.close({ graceMs: 0 })
  }
  await channel.close()
})

test('a timeout that exceeds 32 bits of milliseconds does not fail the call', async () => {
  const handlers = { metadata: async () => Promise.resolve(reject('NOT_READY', 'starting')) }
  await using both = await pair(handlers)
  const requested = both.channel.request(
    'metadata',
    { topics: 'all' },
    { timeoutMs: 2 ** 31 + 1000 },
  )
  expect(await requested).toMatchObject({ code: 'NOT_READY' })
})

test('an unresolvable host name fails with unresolved', async () => {
  const channel = connect(1, { host: 'no-such-host.invalid' })
  expect(await faultCodeOf(channel.request('produce', produceOf(1), soon))).toBe('unresolved')
  await channel.close()
})

test('in-flight requests fail with disconnected when the server dies', async () => {
  const started = deferred<undefined>()
  const listener = await serve(
    hangingHandlers(
      () => undefined,
      () => {
        started.resolve(undefined)
      },
    ),
  )
  const channel = connect(listener.endpoint.port)
  const requests = [
    channel.request('produce', produceOf(1), soon),
    channel.request('produce', produceOf(1), soon),
    channel.request('metadata', { topics: 'all' }, soon),
  ]
  const codes = Promise.all(requests.map(faultCodeOf))
  await started.promise
  await listener.close({ graceMs: 0 })
  expect(await codes).toEqual(['disconnected', 'disconnected', 'disconnected'])
  await channel.close()
})

test('losing the connection aborts the handler', async () => {
  const started = deferred<undefined>()
  const aborted = deferred<string>()
  const listener = await serve(
    hangingHandlers(
      (api) => {
        aborted.resolve(api)
      },
      () => {
        started.resolve(undefined)
      },
    ),
  )
  const channel = connect(listener.endpoint.port)
  const request = faultCodeOf(channel.request('produce', produceOf(1), soon))
  await started.promise
  await channel.close()
  expect(await request).toBe('closed')
  expect(await aborted.promise).toBe('produce')
  expect(await faultCodeOf(channel.request('produce', produceOf(1), soon))).toBe('closed')
  await listener.close({ graceMs: 0 })
})

test('requests to a peer that accepts connections but never responds fail with timeout', async () => {
  const silentServer = createServer(() => undefined)
  const port = await listenOn(silentServer, 0)
  const channel = connect(port)
  expect(await faultCodeOf(channel.request('produce', produceOf(1), { timeoutMs: 50 }))).toBe(
    'timeout',
  )
  expect(await faultCodeOf(channel.request('metadata', { topics: 'all' }, { timeoutMs: 50 }))).toBe(
    'timeout',
  )
  silentServer.close()
  await channel.close()
})

test('a graceful close completes the in-flight requests', async () => {
  const hold = deferred<undefined>()
  const started = deferred<undefined>()
  const listener = await serve({
    produce: async () => {
      started.resolve(undefined)
      await hold.promise
      return producedAt(5)
    },
  })
  const channel = connect(listener.endpoint.port)
  const request = channel.request('produce', produceOf(1), soon)
  await started.promise
  const closed = listener.close({ graceMs: 10_000 })
  hold.resolve(undefined)
  expect(await request).toEqual(producedAt(5))
  await closed
  expect(await faultCodeOf(channel.request('produce', produceOf(1), soon))).toBe('refused')
  await channel.close()
})

test('a listener closes after its grace period even if a request hangs', async () => {
  const started = deferred<undefined>()
  const listener = await serve(
    hangingHandlers(
      () => undefined,
      () => {
        started.resolve(undefined)
      },
    ),
  )
  const channel = connect(listener.endpoint.port)
  const request = faultCodeOf(channel.request('produce', produceOf(1), soon))
  await started.promise
  await listener.close({ graceMs: 50 })
  expect(await request).toBe('disconnected')
  await channel.close()
})

test('a probe distinguishes an open port from a closed one', async () => {
  const listener = await serve({})
  const transport = new GrpcTransport(hostDeps)
  expect(await transport.probe('127.0.0.1', listener.endpoint.port, soon.timeoutMs)).toBe(
    'accepted',
  )
  await listener.close({ graceMs: 0 })
  expect(await transport.probe('127.0.0.1', listener.endpoint.port, soon.timeoutMs)).toBe('refused')
})
