/** Limits on pending (unauthenticated) connections, mostly tested over real loopback sockets. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { expect, test } from 'vitest'
import { WireWriter } from '../../../../src/protocol/kafka/core/writer.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { apiVersionsApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import {
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../../../src/protocol/kafka/core/schemas/security.ts'
import {
  pendingConnectionCountMax,
  authenticationTimeoutMs,
} from '../../../../src/protocol/listener/limits.ts'
import { PendingConnections } from '../../../../src/protocol/listener/pending-connections.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { type Authenticator } from '../../../../src/ports/security/authenticator.ts'
import { producedAt, serve } from '../grpc/fixture.ts'
import { TestKafkaClient } from '../kafka/test-kafka-client.ts'

/** A mechanism that accepts any message. */
const authenticator: Authenticator = {
  mechanisms: ['ANY'],
  begin: () => ({
    evaluate: async () =>
      Promise.resolve({ ok: true, value: { bytes: utf8('welcome'), principal: 'User:ann' } }),
  }),
}
const topics = { idOf: () => undefined, nameOf: () => undefined }

async function closed(socket: Socket): Promise<void> {
  if (!socket.closed)
    await new Promise<void>((resolve) =>
      socket.once('close', () => {
        resolve()
      }),
    )
}

async function authenticate(peer: TestKafkaClient): Promise<void> {
  peer.send(saslHandshakeApi, 1, 1, { mechanism: 'ANY' })
  await peer.next()
  peer.send(saslAuthenticateApi, 0, 2, { authBytes: utf8('me') })
  await peer.next()
}

async function produce(peer: TestKafkaClient): Promise<number> {
  peer.send(produceApi, 9, 7, { acks: 1, timeoutMs: 1000, topicData: [] })
  return (await peer.next()).correlationId
}

test('a flood of idle connections neither locks out new clients nor evicts authenticated ones', async () => {
  const events: string[] = []
  const listener = await serve(
    { produce: async () => Promise.resolve(producedAt(4)) },
    { authenticator, topics, telemetry: { log: (_, event) => events.push(event) } },
  )
  const { port } = listener.endpoint
  const early = await TestKafkaClient.connect(port)
  await authenticate(early)
  const idle: Socket[] = []
  const extraCount = 200
  for (let count = 0; count < pendingConnectionCountMax + extraCount; count++) {
    const socket = connect({ port, host: '127.0.0.1' })
    idle.push(socket)
    await once(socket, 'connect')
    socket.on('error', () => undefined)
  }
  await Promise.all(idle.slice(0, extraCount).map(closed))
  const late = await TestKafkaClient.connect(port)
  await authenticate(late)
  expect(await produce(late)).toBe(7)
  expect(await produce(early)).toBe(7)
  expect(idle.filter(({ destroyed }) => !destroyed).length).toBeGreaterThan(
    pendingConnectionCountMax / 2,
  )
  expect(events).toEqual(['connection-rejected'])
  for (const socket of idle) socket.destroy()
  for (const peer of [early, late]) await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('unauthenticated clients that stall in a large frame take no memory from authenticated ones', async () => {
  const listener = await serve({}, { authenticator, topics, heldBytesMax: 8 * 1024 * 1024 })
  const { port } = listener.endpoint
  const half = Buffer.alloc(20_000)
  half.writeInt32BE(500_000)
  const pending: TestKafkaClient[] = []
  for (let count = 0; count < 40; count++) {
    const unauthenticated = await TestKafkaClient.connect(port)
    unauthenticated.socket.write(half)
    pending.push(unauthenticated)
  }
  const authenticated = await TestKafkaClient.connect(port)
  await authenticate(authenticated)
  const long = longRequest(900_000)
  authenticated.socket.write(long)
  expect((await authenticated.next()).correlationId).toBe(3)
  // If the request had waited for memory, stalled connections would have been closed to free it.
  expect(pending.filter(({ socket }) => socket.destroyed)).toEqual([])
  for (const peer of [authenticated, ...pending]) await peer[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test('an unauthenticated client may send only small frames', async () => {
  const listener = await serve({}, { authenticator, topics })
  const long = longRequest(600_000)
  const unauthenticated = await TestKafkaClient.connect(listener.endpoint.port)
  unauthenticated.socket.write(long)
  await closed(unauthenticated.socket)
  const authenticated = await TestKafkaClient.connect(listener.endpoint.port)
  await authenticate(authenticated)
  authenticated.socket.write(long)
  expect((await authenticated.next()).correlationId).toBe(3)
  await authenticated[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

test("a connection over its address's rate quota is closed after a delay, without a response", async () => {
  const waits = [0, 20]
  const listener = await serve(
    { produce: async () => Promise.resolve(producedAt(4)) },
    { topics, earlyMs: () => waits.shift() ?? 0 },
  )
  const { port } = listener.endpoint
  const [first, second] = [await TestKafkaClient.connect(port), await TestKafkaClient.connect(port)]
  await closed(second.socket)
  expect(await produce(first)).toBe(7)
  await first[Symbol.asyncDispose]()
  await listener.close({ graceMs: 0 })
})

/** Creates a tracker on a manual clock, and records the peers that it closes. */
function createTracker(): {
  readonly pending: PendingConnections
  readonly ended: string[]
  readonly add: (peer: string) => void
  readonly advance: (ms: number) => void
} {
  let nowMs = 0
  const timers = new Set<{ readonly atMs: number; readonly work: () => void }>()
  const ended: string[] = []
  const clock: Clock = {
    nowMs: () => nowMs,
    wallMs: () => 0,
    after: (delayMs, work) => {
      const timer = { atMs: nowMs + delayMs, work }
      timers.add(timer)
      return { cancel: () => timers.delete(timer) }
    },
  }
  const pending = new PendingConnections(clock, () => undefined)
  return {
    pending,
    ended,
    add: (peer) => {
      pending.add(peer, () => ended.push(peer))
    },
    advance: (ms) => {
      nowMs += ms
      for (const timer of timers) if (timer.atMs <= nowMs && timers.delete(timer)) timer.work()
    },
  }
}

test('a client must authenticate before a deadline, which calls without authentication extend', () => {
  const { pending, ended, add, advance } = createTracker()
  for (const peer of ['a:1', 'a:2', '::1:3']) add(peer)
  pending.remove('a:1')
  advance(authenticationTimeoutMs - 1)
  pending.renew('::1:3')
  advance(1)
  expect(ended).toEqual(['a:2'])
  advance(authenticationTimeoutMs)
  expect(ended).toEqual(['a:2', '::1:3'])
})

test('at the limit, the address with the most pending connections loses its oldest one', () => {
  const { pending, ended, add } = createTracker()
  add('rare:1')
  for (let port = 1; port < pendingConnectionCountMax; port++) add(`busy:${port}`)
  expect(ended).toEqual([])
  add('rare:2')
  add('other:1')
  expect(ended).toEqual(['busy:1', 'busy:2'])
  expect(pending.has('rare:1')).toBe(true)
  expect(pending.has('busy:2')).toBe(false)
})

/** An ApiVersions request with correlation ID 3. A string cannot be this long, so its header has an unknown tagged field. */
function longRequest(tagBytes: number): Buffer {
  const to = new WireWriter()
  to.int16(apiVersionsApi.key)
  to.int16(3)
  to.int32(3)
  to.text('test', false)
  for (const value of [1, 0, tagBytes]) to.uvarint(value)
  const body = Buffer.from([2, 120, 2, 49, 0]) // software name "x", version "1", no tags
  const frame = Buffer.concat([Buffer.alloc(4), ...to.finish(), Buffer.alloc(tagBytes), body])
  frame.writeInt32BE(frame.length - 4)
  return frame
}
