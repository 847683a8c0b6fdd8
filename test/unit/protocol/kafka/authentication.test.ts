/** SASL authentication and reauthentication of old and new Kafka clients, over a real socket. */
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { concatBytes, utf8 } from '../../../../src/base/bytes.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { apiVersionsApi } from '../../../../src/protocol/kafka/core/schemas/cluster.ts'
import { produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import {
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../../../src/protocol/kafka/core/schemas/security.ts'
import { WireWriter } from '../../../../src/protocol/kafka/core/writer.ts'
import { type Authenticator } from '../../../../src/ports/security/authenticator.ts'
import { producedAt, serve, hostDeps } from '../grpc/fixture.ts'
import { TestKafkaClient } from './test-kafka-client.ts'

function textOf(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes)
}

/** A two-step mechanism: the server responds to `hello` with `secret?`, then accepts `ann` or `eve`. */
const authenticator: Authenticator = {
  mechanisms: ['TWO'],
  begin: (mechanism) =>
    mechanism === 'TWO'
      ? {
          evaluate: async (bytes) => {
            const token = textOf(bytes)
            if (token === 'hello')
              return Promise.resolve({ ok: true, value: { bytes: utf8('secret?') } })
            if (token === 'ann' || token === 'eve')
              return Promise.resolve({
                ok: true,
                value: { bytes: utf8('welcome'), principal: `User:${token}` },
              })
            return Promise.resolve(reject('SASL_AUTHENTICATION_FAILED', 'no'))
          },
        }
      : undefined,
}

const topics = { idOf: () => undefined, nameOf: () => undefined }

/** Sends a SASL message in the format that follows this SaslHandshake version, and returns the response. */
async function exchange(peer: TestKafkaClient, version: number, message: string): Promise<string> {
  if (version > 0) {
    peer.send(saslAuthenticateApi, 0, 2, { authBytes: utf8(message) })
    return textOf((await peer.read(saslAuthenticateApi, 0)).authBytes)
  }
  const length = new WireWriter()
  length.int32(message.length)
  peer.socket.write(concatBytes([...length.finish(), utf8(message)]))
  return textOf(await peer.frame())
}

test.each([0, 1])(
  'after SaslHandshake v%i, valid credentials are accepted and invalid ones close the connection',
  async (version) => {
    const listener = await serve(
      { produce: async () => Promise.resolve(producedAt(4)) },
      { authenticator, topics },
    )
    const peer = await TestKafkaClient.connect(listener.endpoint.port)
    peer.send(apiVersionsApi, 0, 1, { clientSoftwareName: 'old', clientSoftwareVersion: '1' })
    const { apiKeys } = await peer.read(apiVersionsApi, 0)
    expect(apiKeys.find(({ apiKey }) => apiKey === saslHandshakeApi.key)).toMatchObject({
      minVersion: 0,
      maxVersion: 1,
    })
    peer.send(saslHandshakeApi, version, 1, { mechanism: 'TWO' })
    expect(await peer.read(saslHandshakeApi, version)).toEqual({
      errorCode: 0,
      mechanisms: ['TWO'],
    })
    expect(await exchange(peer, version, 'hello')).toBe('secret?')
    expect(await exchange(peer, version, 'ann')).toBe('welcome')
    peer.send(produceApi, 9, 7, { acks: 1, timeoutMs: 1000, topicData: [] })
    expect((await peer.next()).correlationId).toBe(7)
    await peer[Symbol.asyncDispose]()

    const rejectedPeer = await TestKafkaClient.connect(listener.endpoint.port)
    rejectedPeer.send(saslHandshakeApi, version, 1, { mechanism: 'TWO' })
    await rejectedPeer.next()
    const closed = once(rejectedPeer.socket, 'close')
    exchange(rejectedPeer, version, 'bob').catch(() => undefined)
    await closed
    await listener.close({ graceMs: 0 })
  },
)

/** Opens a listener whose sessions last one second, and authenticates a client on it. */
async function authenticatedClient(): Promise<{
  readonly peer: TestKafkaClient
  readonly advance: (ms: number) => void
  readonly authenticate: (name?: string, mechanism?: string) => Promise<unknown>
  readonly [Symbol.asyncDispose]: () => Promise<void>
}> {
  let elapsedMs = 0
  const clock = { ...hostDeps.clock, nowMs: () => elapsedMs }
  const listener = await serve(
    { produce: async () => Promise.resolve(producedAt(4)) },
    {
      authenticator,
      topics,
      clock,
      loginMsMax: (mechanism: string) => (mechanism === 'TWO' ? 1000 : 0),
    },
  )
  const peer = await TestKafkaClient.connect(listener.endpoint.port)
  const authenticate = async (name = 'ann', mechanism = 'TWO'): Promise<unknown> => {
    peer.send(saslHandshakeApi, 1, 1, { mechanism })
    const { errorCode } = await peer.read(saslHandshakeApi, 1)
    if (errorCode !== 0) return errorCode
    peer.send(saslAuthenticateApi, 1, 2, { authBytes: utf8(name) })
    const response = await peer.read(saslAuthenticateApi, 1)
    return response.errorCode === 0 ? response.sessionLifetimeMs : response.errorCode
  }
  expect(await authenticate()).toBe(1000)
  return {
    peer,
    authenticate,
    advance: (ms) => {
      elapsedMs += ms
    },
    [Symbol.asyncDispose]: async () => {
      await peer[Symbol.asyncDispose]()
      await listener.close({ graceMs: 0 })
    },
  }
}

const produce = { acks: 1, timeoutMs: 1000, topicData: [] }

test('reauthentication keeps a connection open, and the first request after expiry closes it', async () => {
  await using client = await authenticatedClient()
  const { peer } = client
  client.advance(999)
  expect(await client.authenticate()).toBe(1000)
  client.advance(999)
  peer.send(produceApi, 9, 7, produce)
  expect((await peer.next()).correlationId).toBe(7)
  client.advance(1)
  expect(await client.authenticate()).toBe(1000)
  client.advance(1000)
  const closed = once(peer.socket, 'close')
  peer.send(produceApi, 9, 8, produce)
  await closed
})

test.each([
  ['user', 'eve', 'TWO', 58],
  ['mechanism', 'ann', 'OTHER', 34],
])(
  'reauthenticating with a different %s closes the connection',
  async (_, name, mechanism, code) => {
    await using client = await authenticatedClient()
    const closed = once(client.peer.socket, 'close')
    expect(await client.authenticate(name, mechanism)).toBe(code)
    await closed
  },
)
