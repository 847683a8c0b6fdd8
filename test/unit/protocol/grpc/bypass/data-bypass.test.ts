/**
 * Follower fetches over real sockets, with the bypass on either side or both. The plain side is Node's own HTTP/2, which
 * ends the connection at any violation of framing or flow control.
 */
import { createHash, randomBytes } from 'node:crypto'
import { connect as connectTcp, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect, test, vi } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { brokerEpoch, nodeId, offset, partitionIndex } from '../../../../../src/base/id.ts'
import { seededRandom } from '../../../../../src/base/random.ts'
import { newCredential } from '../../../../../src/client/admin/security-admin.ts'
import { systemPasswords } from '../../../../../src/host/system/security/system-passwords.ts'
import { Certificates } from '../../../../../src/host/tls/certificates.ts'
import { NodeAuthenticator } from '../../../../../src/node/security/node-authenticator.ts'
import { type Channel } from '../../../../../src/ports/transport.ts'
import { type ReplicaFetchRequest } from '../../../../../src/protocol/core/api/replica-fetch.ts'
import { readPrincipalRules } from '../../../../../src/protocol/core/certificate/principal-rules.ts'
import { ScramAuthenticator } from '../../../../../src/protocol/grpc/auth/client-authenticator.ts'
import { streamRequestCountMax } from '../../../../../src/protocol/grpc/limits.ts'
import { TestCa } from '../../../../processes/certificates.ts'
import {
  connect,
  faultCodeOf,
  type Handlers,
  hostDeps,
  listenOn,
  serve,
  topic,
  waitTimeoutMs,
} from '../fixture.ts'

const mib = 1024 * 1024
const source = randomBytes(6 * mib)
const options = { timeoutMs: 60_000 }

/** Asks for `bytesMax` bytes of `source` from the position `sequence`. */
function requestOf(sequence: number, bytesMax: number, forgottenCount = 0): ReplicaFetchRequest {
  const forgotten = Array.from({ length: forgottenCount }, (_, index) => ({
    topicId: topic,
    partition: partitionIndex(index),
  }))
  const follower = { replicaId: nodeId(2), brokerEpoch: brokerEpoch(1) }
  const session = { sessionId: 1, sessionEpoch: 1, sequence, positions: [], forgotten }
  return { ...follower, ...session, waitMsMax: 0, bytesMax, copyAfterMs: 0 }
}

/** The high watermark reports the sum of the request's partitions. */
const echo: NonNullable<Handlers['replica-fetch']> = async ({ sequence, bytesMax, forgotten }) => {
  const middle = sequence + Math.floor(bytesMax / 3)
  const fetched = {
    topicId: topic,
    partition: partitionIndex(0),
    highWatermark: offset(forgotten.reduce((sum, { partition }) => sum + partition, 0)),
    logStartOffset: offset(0),
    records: [source.subarray(sequence, middle), source.subarray(middle, sequence + bytesMax)],
  }
  return Promise.resolve({ ok: true, value: { partitions: [fetched] } })
}

function digestOf(bytes: Uint8Array = new Uint8Array(0)): string {
  return createHash('sha1').update(bytes).digest('hex')
}

async function expectEcho(channel: Channel, request: ReplicaFetchRequest): Promise<void> {
  const { sequence, bytesMax, forgotten } = request
  const outcome = await channel.request('replica-fetch', request, options)
  const fetched = outcome.ok ? outcome.value.partitions[0] : expect.unreachable(outcome.message)
  expect(digestOf(fetched.records[0])).toBe(
    digestOf(source.subarray(sequence, sequence + bytesMax)),
  )
  expect(fetched.highWatermark).toBe(Math.max(0, (forgotten.length * (forgotten.length - 1)) / 2))
}

/** Exceeds every window several times in both directions, with single messages and with many small ones. */
async function exchange(channel: Channel, seed: string): Promise<void> {
  const random = seededRandom(seed)
  await expectEcho(channel, requestOf(1, 5 * mib, 4000))
  const lane = async (): Promise<void> => {
    for (let count = 0; count < 40; count++) {
      const bytes = random.below(random.chance(0.3) ? mib : 300)
      const forgottenCount = random.below(random.chance(0.6) ? 4000 : 3)
      await expectEcho(channel, requestOf(random.below(mib), bytes, forgottenCount))
    }
  }
  await Promise.all([lane(), lane(), lane(), lane()])
}

/** Forwards connections in pieces of random sizes, and changes a client's first bytes. */
async function proxy(
  port: number,
  edit: (first: Buffer) => Buffer,
): Promise<Disposable & { readonly port: number; readonly largestFrameBytes: () => number }> {
  const random = seededRandom('pieces')
  const sockets: Socket[] = []
  const responses: Buffer[] = []
  const copy = async (from: Socket, to: Socket, map: (chunk: Buffer) => Buffer): Promise<void> => {
    for await (const chunk of from) {
      let rest = map(chunk as Buffer)
      while (to.bytesWritten > 0 && rest.length > 0 && random.chance(0.6)) {
        const count = 1 + random.below(random.chance(0.7) ? 12 : rest.length)
        to.write(rest.subarray(0, count))
        rest = rest.subarray(count)
        await setImmediate()
      }
      to.write(rest)
    }
  }
  const server = createServer({ noDelay: true }, (client) => {
    const upstream = connectTcp({ port, host: '127.0.0.1', noDelay: true })
    sockets.push(client, upstream)
    const close = (): void => {
      client.destroy()
      upstream.destroy()
    }
    const editFirst = (chunk: Buffer): Buffer => (upstream.bytesWritten > 0 ? chunk : edit(chunk))
    const keep = (chunk: Buffer): Buffer => responses[responses.push(chunk) - 1]
    copy(client, upstream, editFirst).then(close, close)
    copy(upstream, client, keep).then(close, close)
  })
  return {
    port: await listenOn(server, 0),
    largestFrameBytes: () => {
      const bytes = Buffer.concat(responses)
      let largest = 0
      for (let at = 0; at + 3 <= bytes.length; at += 9 + bytes.readUIntBE(at, 3))
        largest = Math.max(largest, bytes.readUIntBE(at, 3))
      return largest
    },
    [Symbol.dispose]: () => {
      for (const socket of sockets) socket.destroy()
      server.close()
    },
  }
}

/** The preface has 24 bytes, and the header of the SETTINGS frame has 9. */
function withSetting(first: Buffer): Buffer {
  const bytes = Buffer.concat([
    first.subarray(0, 33),
    Buffer.from('f51c00000001', 'hex'),
    first.subarray(33),
  ])
  bytes.writeUIntBE(first.readUIntBE(24, 3) + 6, 24, 3)
  return bytes
}

function withoutSetting(first: Buffer): Buffer {
  const bytes = Buffer.concat([first.subarray(0, 33), first.subarray(39)])
  bytes.writeUIntBE(first.readUIntBE(24, 3) - 6, 24, 3)
  return bytes
}

test.each([
  { sides: 'both sides', edit: (first: Buffer) => first, isClientPlain: false, isLarge: true },
  { sides: 'only the follower', edit: withoutSetting, isClientPlain: false, isLarge: false },
  { sides: 'only the leader', edit: withSetting, isClientPlain: true, isLarge: false },
])('messages arrive whole with the bypass on $sides', async ({ edit, isClientPlain, isLarge }) => {
  const listener = await serve({ 'replica-fetch': echo })
  using link = await proxy(listener.endpoint.port, edit)
  const channel = connect(link.port)
  const callOther = async (): Promise<unknown> =>
    channel.request('unregister-broker', { brokerId: nodeId(1) }, options)
  if (isClientPlain) await callOther()
  // A probe's stream may open together with the fetches'.
  const probe = { brokerId: nodeId(2), paddingBytes: 0 }
  await Promise.all([exchange(channel, 'sides'), channel.request('probe-broker', probe, options)])
  expect(await callOther()).toMatchObject({ message: 'no handler for unregister-broker' })
  await expectEcho(channel, requestOf(0, 100))
  expect(link.largestFrameBytes() > 16_384).toBe(isLarge)
  await channel.close()
  await listener.close({ graceMs: 0 })
})

test('a bypassed TLS connection has the address and the principal of its follower', async () => {
  using ca = new TestCa()
  const certificatesOf = (name: string): Certificates => {
    const keystore = [{ path: ca.issue(name, { subject: `/CN=${name}` }), password: '' }]
    return new Certificates({ keystore, truststore: { path: ca.file, password: '' } }, hostDeps)
  }
  const callers = new Set<string>()
  const mapPrincipal = present(readPrincipalRules('DEFAULT'), 'the default rules')
  const listener = await serve(
    {
      'replica-fetch': async (request, context) => {
        callers.add(`${context.principal} ${context.peer}`)
        return echo(request, context)
      },
    },
    { tls: { certificates: certificatesOf('leader'), clientAuth: 'required', mapPrincipal } },
  )
  const tls = { certificates: certificatesOf('follower'), verifiesHostname: true }
  const channel = connect(listener.endpoint.port, { tls })
  await exchange(channel, 'tls')
  expect([...callers].join()).toMatch(/^User:CN=follower 127\.0\.0\.1:[1-9]\d+$/)
  await channel.close()
  await listener.close({ graceMs: 0 })
})

test('a follower authenticates and renews its SASL session on a bypassed connection', async () => {
  const { clock: hostClock } = hostDeps
  let elapsedMs = 0
  const clock = { ...hostClock, nowMs: () => hostClock.nowMs() + elapsedMs }
  const password = 'secret'
  const credential = await newCredential(systemPasswords, 'SCRAM-SHA-512', {
    password,
    iterations: 4096,
  })
  let lookupCount = 0
  const authenticator = new NodeAuthenticator({
    clock,
    passwords: systemPasswords,
    nodes: undefined,
    user: () => ({ 'SCRAM-SHA-512': credential }),
    awaitUsers: async () => Promise.resolve(true),
  }).accepting([])
  const loginMsMax = (): number => {
    lookupCount += 1
    return 1_000_000
  }
  const listener = await serve({ 'replica-fetch': echo }, { clock, authenticator, loginMsMax })
  const channel = connect(listener.endpoint.port, {
    clock,
    authenticator: new ScramAuthenticator({ username: 'ann', password }),
  })
  await expectEcho(channel, requestOf(0, mib))
  const firstCount = lookupCount
  elapsedMs += 950_000
  await exchange(channel, 'sasl')
  expect(lookupCount).toBeGreaterThan(firstCount)
  elapsedMs += 100_000
  await expectEcho(channel, requestOf(0, mib))
  await channel.close()
  await listener.close({ graceMs: 0 })
})

test('a paused stream starts no request, and then continues in order', async () => {
  const gate = Promise.withResolvers<undefined>()
  const sequences: number[] = []
  const listener = await serve({
    'replica-fetch': async (request, context) => {
      sequences.push(request.sequence)
      if (request.sequence > 0) await gate.promise
      return echo(request, context)
    },
  })
  const channel = connect(listener.endpoint.port)
  await expectEcho(channel, requestOf(0, 10))
  const all = Array.from({ length: 1000 }, (_, index) => index + 1)
  const responses = all.map(async (index) => expectEcho(channel, requestOf(index, 10, index % 50)))
  await vi.waitFor(() => {
    expect(sequences.length).toBeGreaterThan(30)
  }, waitTimeoutMs)
  // A round trip on another connection gives the stream time to read too far.
  const other = connect(listener.endpoint.port)
  await other.request('unregister-broker', { brokerId: nodeId(1) }, options)
  expect(sequences.length).toBeLessThan(streamRequestCountMax)
  gate.resolve(undefined)
  await Promise.all(responses)
  expect(sequences).toEqual([0, ...all])
  await Promise.all([channel.close(), other.close()])
  await listener.close({ graceMs: 0 })
})

test('each side notices when the other closes a bypassed connection', async () => {
  const signals: (AbortSignal | undefined)[] = []
  const listener = await serve({
    'replica-fetch': async (_, { signal }) => new Promise(() => signals.push(signal)),
  })
  const channels = [connect(listener.endpoint.port), connect(listener.endpoint.port)]
  const faults = channels.map(async (channel) =>
    faultCodeOf(channel.request('replica-fetch', requestOf(0, 1), options)),
  )
  const expectAborted = async (count: number): Promise<void> =>
    vi.waitFor(() => {
      expect(signals).toHaveLength(2)
      expect(signals.filter((signal) => signal?.aborted === true)).toHaveLength(count)
    }, waitTimeoutMs)
  await expectAborted(0)
  await channels[0].close()
  await expectAborted(1)
  await listener.close({ graceMs: 0 })
  expect(await Promise.all(faults)).toEqual(['closed', 'disconnected'])
  await channels[1].close()
})
