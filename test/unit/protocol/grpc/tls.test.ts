/** One TLS port that serves both gRPC and Kafka clients, tested over real sockets with realistic certificates. */
import { once } from 'node:events'
import { renameSync } from 'node:fs'
import { connect as connectPlain } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { afterAll, expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { readPrincipalRules } from '../../../../src/protocol/core/certificate/principal-rules.ts'
import { type Settings } from '../../../../src/config/settings.ts'
import { produceApi } from '../../../../src/protocol/kafka/core/schemas/log.ts'
import { type ClientTls } from '../../../../src/host/tls/client-handshake.ts'
import { Certificates, type CertificateSource } from '../../../../src/host/tls/certificates.ts'
import { type Listener } from '../../../../src/ports/transport.ts'
import { TestCa } from '../../../processes/certificates.ts'
import { TestKafkaClient } from '../kafka/test-kafka-client.ts'
import { connect, producedAt, produceOf, serve, hostDeps, topic } from './fixture.ts'

const ca = new TestCa()
const untrustedCa = new TestCa('somebody else')
const node = ca.issue('node', { subject: '/CN=node-1' })
const alice = ca.issue('alice', { subject: '/O=Example/CN=alice' })
const mallory = untrustedCa.issue('mallory', { subject: '/CN=mallory' })

afterAll(() => {
  ca[Symbol.dispose]()
  untrustedCa[Symbol.dispose]()
})

const storeOf = (path: string): CertificateSource => ({ path, password: '' })
const topics = { idOf: () => topic, nameOf: () => 'orders' }
const request = { timeoutMs: 5000 }

function certificates(own?: string, trusted = ca.file): Certificates {
  const options = {
    keystore: own === undefined ? [] : [storeOf(own)],
    truststore: storeOf(trusted),
  }
  return new Certificates(options, hostDeps)
}

function clientTls(own?: string, trusted = ca.file): ClientTls {
  return { certificates: certificates(own, trusted), verifiesHostname: true }
}

interface TlsFixture {
  readonly listener: Listener
  readonly port: number
  readonly principals: string[]
  readonly rejections: unknown[]
  readonly [Symbol.asyncDispose]: () => Promise<void>
}

async function open(
  clientAuth: Settings['ssl.client.auth'] = 'none',
  own: string | Certificates = node,
  rules = 'DEFAULT',
): Promise<TlsFixture> {
  const principals: string[] = []
  const rejections: unknown[] = []
  const serverCertificates = typeof own === 'string' ? certificates(own) : own
  const listener = await serve(
    {
      produce: async (_, { principal }) => {
        principals.push(principal)
        return Promise.resolve(producedAt(5))
      },
    },
    {
      topics,
      tls: {
        certificates: serverCertificates,
        clientAuth,
        mapPrincipal: present(readPrincipalRules(rules), rules),
      },
      telemetry: {
        log: (_, event, fields) => {
          if (event === 'connection-rejected') rejections.push(fields?.['why'])
        },
      },
    },
  )
  const close = async (): Promise<void> => listener.close({ graceMs: 0 })
  const { port } = listener.endpoint
  return { listener, port, principals, rejections, [Symbol.asyncDispose]: close }
}

async function produce(port: number, tls?: ClientTls, host = '127.0.0.1'): Promise<unknown> {
  const channel = connect(port, { host, ...(tls && { tls }) })
  try {
    const outcome = await channel.request('produce', produceOf(100_000), request)
    return outcome.ok ? 'taken' : outcome
  } catch (cause) {
    return cause instanceof Error ? cause.message : cause
  } finally {
    await channel.close()
  }
}

test('gRPC and Kafka clients share a TLS port, and their certificates determine their principals', async () => {
  await using fixture = await open('requested')
  expect(await produce(fixture.port, clientTls())).toBe('taken')
  expect(await produce(fixture.port, clientTls(alice), 'localhost')).toBe('taken')
  const { pem } = certificates(alice).current()
  const socket = connectTls({ ...pem, port: fixture.port, host: 'localhost' })
  await once(socket, 'secureConnect')
  const peer = TestKafkaClient.over(socket)
  const partitionData = [{ index: 0, records: new Uint8Array(100_000) }]
  const topicData = [{ name: 'orders', topicId: 'A'.repeat(22), partitionData }]
  peer.send(produceApi, 9, 7, { acks: -1, timeoutMs: 1000, topicData })
  expect((await peer.next()).correlationId).toBe(7)
  await peer[Symbol.asyncDispose]()
  expect(fixture.principals).toEqual([
    'User:ANONYMOUS',
    'User:CN=alice,O=Example',
    'User:CN=alice,O=Example',
  ])
})

test('principal mapping rules apply to client certificates, and an unmatched subject is rejected', async () => {
  await using fixture = await open('required', node, 'RULE:^CN=(.*?),O=Example$/$1/U')
  expect(await produce(fixture.port, clientTls(alice))).toBe('taken')
  expect(fixture.principals).toEqual(['User:ALICE'])
  expect(await produce(fixture.port, clientTls(node))).not.toBe('taken')
  expect(fixture.rejections).toEqual([
    expect.stringMatching(/^no rule of ssl\.principal\.mapping\.rules/),
  ])
})

test('a failed TLS handshake gives the client a specific error message', async () => {
  await using fixture = await open()
  const address = `127.0.0.1:${fixture.port}`
  expect(await produce(fixture.port, clientTls(undefined, untrustedCa.file))).toContain(
    `The certificate of ${address} is signed by an untrusted CA`,
  )
  expect(await produce(fixture.port)).toBe(
    `${address} rejected the connection: This port is encrypted: connect with TLS.`,
  )
  const expired = ca.issue('expired', { subject: '/CN=old', days: -1 })
  await using old = await open('none', expired)
  expect(await produce(old.port, clientTls())).toBe(
    `The certificate of 127.0.0.1:${old.port} has expired.`,
  )
  const elsewhere = ca.issue('elsewhere', { subject: '/CN=node', hosts: 'DNS:example.org' })
  await using other = await open('none', elsewhere)
  expect(await produce(other.port, clientTls())).toContain('does not match the host name 127.0.0.1')
  const lenient = { ...clientTls(), verifiesHostname: false }
  expect(await produce(other.port, lenient)).toBe('taken')
  expect(await produce(other.port, { ...clientTls(), serverName: 'example.org' })).toBe('taken')
  const plain = await serve({}, { topics })
  expect(await produce(plain.endpoint.port, clientTls())).toContain('probably not encrypted')
  await plain.close({ graceMs: 0 })
})

test('a listener that requires client certificates accepts only those of its trusted CAs', async () => {
  await using fixture = await open('required')
  expect(await produce(fixture.port, clientTls(alice))).toBe('taken')
  expect(await produce(fixture.port, clientTls())).toContain('requires a client certificate')
  expect(await produce(fixture.port, clientTls(mallory))).toContain(
    'it may not trust the client certificate',
  )
  await using requested = await open('requested')
  expect(await produce(requested.port, clientTls(mallory))).toContain(
    'may not trust the client certificate',
  )
  expect(requested.rejections).toEqual([expect.stringContaining('its certificate is not trusted')])
})

test('a plaintext client is disconnected immediately, and the reason is logged', async () => {
  await using fixture = await open()
  const socket = connectPlain({ port: fixture.port, host: '127.0.0.1' })
  socket.on('error', () => undefined)
  socket.write(Buffer.from([0, 0, 0, 20, 0, 18, 0, 0]))
  socket.resume()
  await once(socket, 'close')
  expect(socket.bytesRead).toBe(0)
  expect(fixture.rejections).toEqual(['it sent plaintext to a TLS listener'])
})

test('new connections use a certificate that was replaced on disk', async () => {
  const file = ca.issue('renewed', { subject: '/CN=first' })
  const serverCertificates = certificates(file)
  await using fixture = await open('none', serverCertificates)
  const subject = async (): Promise<string | undefined> => {
    const socket = connectTls({ port: fixture.port, host: '127.0.0.1', ca: ca.text })
    await once(socket, 'secureConnect')
    const certificate = socket.getPeerX509Certificate()
    socket.destroy()
    return certificate?.subject
  }
  expect(await subject()).toBe('CN=first')
  renameSync(ca.issue('next', { subject: '/CN=second' }), file)
  await serverCertificates.reload(async () => Promise.resolve(undefined))
  expect(await subject()).toBe('CN=second')
})
