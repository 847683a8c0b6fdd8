/** Each request has its own deadline, also on a connection whose peer has not responded yet. */
import { once } from 'node:events'
import { createServer as createHttp2Server } from 'node:http2'
import { createServer, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import {
  type ClientAuthenticator,
  ScramAuthenticator,
} from '../../../../../src/protocol/grpc/auth/client-authenticator.ts'
import { livenessLimits } from '../../../../../src/protocol/grpc/limits.ts'
import { TransportFault } from '../../../../../src/ports/fault.ts'
import { type Channel, type RequestOptions } from '../../../../../src/ports/transport.ts'
import {
  connect,
  deferred,
  faultCodeOf,
  hangingHandlers,
  hostDeps,
  listenOn,
  produceOf,
  serve,
  waitTimeoutMs,
} from '../fixture.ts'

const short = { timeoutMs: 300 }
const long = { timeoutMs: 60_000 }
const scram = new ScramAuthenticator({ username: 'ann', password: 'secret' })

const kinds = Object.entries({
  'unary call': async (channel: Channel, options: RequestOptions) =>
    faultCodeOf(channel.request('metadata', { topics: 'none' }, options)),
  'stream request': async (channel: Channel, options: RequestOptions) =>
    faultCodeOf(channel.request('produce', produceOf(1), options)),
})

/** Accepts TCP connections and sends nothing, as the kernel does for a stopped process. */
async function frozenPeer() {
  const sockets: Socket[] = []
  const server = createServer((socket) => sockets.push(socket.on('error', () => undefined)))
  return {
    port: await listenOn(server, 0),
    async [Symbol.asyncDispose]() {
      for (const socket of sockets) socket.destroy()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Completes the HTTP/2 handshake and acknowledges pings, but responds to no call. */
async function silentPeer() {
  const server = createHttp2Server()
  let connectionCount = 0
  server.on('session', () => connectionCount++)
  server.on('stream', (stream) => stream.on('error', () => undefined))
  return {
    port: await listenOn(server, 0),
    called: once(server, 'stream'),
    connectionCount: () => connectionCount,
    [Symbol.asyncDispose]: async () => server[Symbol.asyncDispose](),
  }
}

test.each(kinds)(
  'a %s that was never sent has had no effect when another request times out',
  async (_, send) => {
    await using peer = await frozenPeer()
    for (const [, sendOther] of kinds) {
      const channel = connect(peer.port)
      const codes = await Promise.all([send(channel, long), sendOther(channel, short)])
      expect(codes).toEqual(['unreachable', 'timeout'])
      await channel.close()
    }
  },
)

test.each(kinds)('a %s that was sent outlives the timeouts of other requests', async (_, send) => {
  await using peer = await silentPeer()
  const channel = connect(peer.port)
  const pending = send(channel, long)
  await peer.called
  for (const [, sendOther] of kinds) expect(await sendOther(channel, short)).toBe('timeout')
  await channel.close()
  expect(await pending).toBe('closed')
})

test.each(kinds)(
  'a pending %s does not keep a connection that stays without a response',
  async (_, send) => {
    await using peer = await silentPeer()
    let skippedMs = 0
    const clock = { ...hostDeps.clock, nowMs: () => hostDeps.clock.nowMs() + skippedMs }
    const channel = connect(peer.port, { clock })
    const pending = send(channel, long)
    await peer.called
    skippedMs = livenessLimits.client.silenceMsMax
    await faultCodeOf(channel.request('metadata', { topics: 'none' }, short))
    const closed = channel.close()
    expect(await pending).toBe('timeout')
    await closed
  },
)

test.each([
  ['the handshake', frozenPeer],
  ['authentication', silentPeer],
])('a request has had no effect if %s times out for an earlier one', async (_, open) => {
  await using peer = await open()
  const channel = connect(peer.port, { authenticator: scram })
  const codes = kinds.map(async ([, send], index) => send(channel, index === 0 ? short : long))
  expect(await Promise.all(codes)).toEqual(['timeout', 'unreachable'])
  await channel.close()
})

test.each(kinds)(
  'a %s times out or is cancelled while it waits for authentication',
  async (_, send) => {
    let handledCount = 0
    const listener = await serve(
      hangingHandlers(
        () => undefined,
        () => handledCount++,
      ),
    )
    const authenticated = deferred<Awaited<ReturnType<ClientAuthenticator['authenticate']>>>()
    const authenticator = { authenticate: async () => authenticated.promise }
    const channel = connect(listener.endpoint.port, { authenticator })
    const first = send(channel, long)
    const controller = new AbortController()
    const cancelled = send(channel, { ...long, signal: controller.signal })
    expect(await send(channel, short)).toBe('timeout')
    controller.abort()
    expect(await cancelled).toBe('cancelled')
    authenticated.resolve({ ok: true, value: { session: 'session', lifetimeMs: 0 } })
    await expect.poll(() => handledCount, { timeout: waitTimeoutMs }).toBe(1)
    await channel.close()
    expect(await first).toBe('closed')
    await listener.close({ graceMs: 0 })
  },
)

test.each(kinds)(
  'a lone %s that times out replaces a connection without a response',
  async (_, send) => {
    await using peer = await silentPeer()
    const channel = connect(peer.port)
    for (const excludesTransfer of [true, false, true])
      expect(await send(channel, { ...short, excludesTransfer })).toBe('timeout')
    await expect.poll(peer.connectionCount, { timeout: waitTimeoutMs }).toBe(3)
    await channel.close()
  },
)

test('the request whose timeout limited authentication fails with timeout, whichever timer fires first', async () => {
  const authenticate = async () => Promise.reject(new TransportFault('timeout', 'too slow'))
  await using peer = await frozenPeer()
  const channel = connect(peer.port, { authenticator: { authenticate } })
  const codes = await Promise.all(kinds.map(async ([, send]) => send(channel, long)))
  expect(codes).toEqual(['timeout', 'unreachable'])
  await channel.close()
})
