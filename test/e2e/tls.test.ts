/**
 * A three-node cluster with mutual TLS on every listener, used over gRPC, the Kafka protocol and HTTP. Also checks the
 * errors that clients get without a valid certificate.
 */
import { readFileSync } from 'node:fs'
import { get } from 'node:https'
import { json } from 'node:stream/consumers'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, type TlsOptions } from '../../src/app/sdk/index.ts'
import { TestCa } from '../processes/certificates.ts'
import { sluice } from '../processes/command.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../processes/temporary-cluster.ts'

const authority = new TestCa()
const alice = authority.issue('alice', { subject: '/CN=alice' })
let running: TemporaryCluster

beforeAll(async () => {
  const node = authority.issue('node', { subject: '/CN=node' })
  running = await startTemporaryCluster({
    set: [
      longFetchTimeout,
      'listener.security.protocol.map=CLIENT:SSL,CONTROLLER:SSL',
      `ssl.keystore.location=${node}`,
      `ssl.truststore.location=${authority.file}`,
      'ssl.client.auth=required',
      'super.users=User:CN=node;User:CN=alice',
    ],
  })
}, 240_000)

afterAll(async () => {
  await running[Symbol.asyncDispose]()
  authority[Symbol.dispose]()
})

const text = (path: string): string => readFileSync(path, 'utf8')
const aliceTls: TlsOptions = { ca: authority.text, cert: text(alice) }

async function errorWith(tls: TlsOptions | undefined): Promise<string> {
  const limits = { connectTimeoutMs: 10_000, refusedTimeoutMs: 100 }
  await using client = new Client({ ...limits, bootstrap: running.bootstrap, ...(tls && { tls }) })
  return await client.admin.listTopics().then(
    () => 'none',
    (cause: unknown) => String(cause),
  )
}

test('SDK and Kafka clients exchange replicated records over TLS', async () => {
  await using client = new Client({ bootstrap: running.bootstrap, tls: aliceTls })
  await client.admin.createTopic('orders', { partitions: 3, replicationFactor: 3 })
  await using producer = client.producer()
  await producer.send('orders', { key: 'k', value: 'from the SDK' })
  const kafka = new Kafka({
    brokers: running.bootstrap.split(','),
    ssl: { ca: [authority.text], cert: text(alice), key: text(alice) },
    logLevel: logLevel.NOTHING,
  })
  const writer = kafka.producer()
  await writer.connect()
  await writer.send({ topic: 'orders', messages: [{ key: 'k', value: 'from kafkajs' }] })
  await writer.disconnect()
  const reader = kafka.consumer({ groupId: 'readers' })
  await reader.connect()
  await reader.subscribe({ topic: 'orders', fromBeginning: true })
  const values: string[] = []
  await new Promise<void>((resolve, reject) => {
    reader
      .run({
        eachMessage: async ({ message }) => {
          values.push(message.value?.toString() ?? '')
          if (values.length === 2) resolve()
          return Promise.resolve()
        },
      })
      .catch(reject)
  })
  await reader.disconnect()
  expect(values).toEqual(['from the SDK', 'from kafkajs'])
})

test('the CLI takes its certificates from options or the environment', async () => {
  const { bootstrap } = running
  const options = ['--bootstrap', bootstrap, '--tls-ca', authority.file, '--tls-cert', alice]
  expect(await sluice([...options, 'broker', 'list'])).toMatchObject({ status: 0, stderr: '' })
  const env = {
    SLUICE_BOOTSTRAP: bootstrap,
    SLUICE_TLS_CA: authority.file,
    SLUICE_TLS_CERT: alice,
  }
  expect(await sluice(['doctor', 'connect'], { env })).toMatchObject({ status: 0 })
  expect((await sluice(['topic', 'list', '--bootstrap', bootstrap])).stderr).toContain(
    'This port is encrypted',
  )
})

test('the HTTP port identifies callers by certificate, and rejects all others', async () => {
  const base = `${running.status.nodes[0]?.http ?? ''}/api/v1`
  const request = async (path: string, cert?: string): Promise<unknown> =>
    new Promise((resolve, reject) => {
      const options = { ca: authority.text, cert, key: cert, agent: false }
      get(`https://${base}${path}`, options, (response) => {
        resolve(json(response))
      }).on('error', reject)
    })
  expect(await request('/node', text(alice))).toMatchObject({ principal: 'User:CN=alice' })
  expect(await request('/topics/orders/records', text(alice))).toMatchObject({
    records: [{ value: 'from the SDK' }, { value: 'from kafkajs' }],
    problems: [],
  })
  const closed = /ECONNRESET|EPIPE|hang up|alert/
  await expect(request('/node')).rejects.toThrow(closed)
  expect(await (await fetch(`http://${base}/node`)).json()).toMatchObject({
    error: { code: 'CERTIFICATE_REQUIRED' },
  })
  using otherCa = new TestCa('somebody else')
  const untrusted = text(otherCa.issue('other', { subject: '/CN=alice' }))
  await expect(request('/node', untrusted)).rejects.toThrow(closed)
})

test('a client that is untrusted, or does not trust the cluster, gets the reason in its error', async () => {
  const plaintext = await errorWith(undefined)
  expect(plaintext).toMatch(/This port is encrypted: connect with TLS.*--tls-ca.*tls: \{ ca \}/)
  expect(plaintext).not.toContain('cluster up')
  expect(await errorWith({ ca: authority.text })).toContain('requires a client certificate')
  const otherCa = new TestCa('somebody else')
  expect(await errorWith({ ...aliceTls, ca: otherCa.text })).toContain('signed by an untrusted CA')
  const mallory = text(otherCa.issue('mallory', { subject: '/CN=alice' }))
  expect(await errorWith({ ...aliceTls, cert: mallory })).toContain(
    'may not trust the client certificate',
  )
  otherCa[Symbol.dispose]()
  expect(await errorWith({ ...aliceTls, serverName: 'elsewhere' })).toContain(
    'does not match the host name elsewhere',
  )
  expect(await errorWith(aliceTls)).toBe('none')
})
