/** Provokes the events that the operational metrics count, on one node with TLS, SASL, ACLs and quotas. */
// @module-tag release
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { connect } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { connect as connectTls } from 'node:tls'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { metricCatalog } from '../../src/ports/metric-catalog.ts'
import { TestCa } from '../processes/certificates.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'

const password = 'test password'
const polling = { timeout: 60_000 }
const ca = new TestCa()
const failures = 'kafka_server_socketservermetrics_failed_authentication_total'
let running: TemporaryCluster
let root: Client

beforeAll(async () => {
  running = await startTemporaryCluster({
    nodeCount: 1,
    set: [
      'listener.security.protocol.map=CLIENT:SASL_SSL,CONTROLLER:SASL_SSL',
      `ssl.keystore.location=${ca.issue('node', { subject: '/CN=node', days: 1 })}`,
      `ssl.truststore.location=${ca.file}`,
      'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512',
      `sasl.jaas.config=ScramLoginModule required username="admin" password="${password}";`,
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin',
    ],
  })
  root = clientOf('admin')
  for (const name of ['orders', 'payroll']) await root.admin.createTopic(name, { partitions: 1 })
  await root.admin.users.set('chosen-user', password)
  const principal = 'User:chosen-user'
  await root.admin.acls.add([
    { principal, resourceType: 'topic', name: 'orders', operation: 'write' },
    { principal, resourceType: 'topic', name: 'payroll', operation: 'describe' },
  ])
  await waitForMetadata(root)
})

afterAll(async () => {
  await root.close()
  await running[Symbol.asyncDispose]()
  ca[Symbol.dispose]()
})

function clientOf(username: string): Client {
  const sasl = { username, password }
  return new Client({ bootstrap: running.bootstrap, tls: { ca: ca.text }, sasl })
}

function kafkaOf(sasl: object): Kafka {
  return new Kafka({
    brokers: [running.bootstrap],
    clientId: 'chosen-client',
    ssl: { ca: [ca.text] },
    sasl: { mechanism: 'plain', username: 'chosen-user', password, ...sasl },
    retry: { retries: 0 },
    connectionTimeout: polling.timeout,
    logLevel: logLevel.NOTHING,
  })
}

async function scrape(): Promise<string> {
  return (await fetch(`http://${running.status.nodes[0]?.http ?? ''}/metrics`)).text()
}

/** Returns NaN unless a series starts with `prefix`. */
async function valueOf(prefix: string): Promise<number> {
  const line = (await scrape()).split('\n').find((each) => each.startsWith(prefix))
  return Number(line?.split(' ').at(-1))
}

/** Expects that a counter exists before `work`, and has increased after it. */
async function expectCounted(series: string, work: () => Promise<unknown>): Promise<void> {
  const before = await valueOf(series)
  expect(before, series).toBeGreaterThanOrEqual(0)
  await work().catch(() => undefined)
  await expect
    .poll(async () => valueOf(series), { ...polling, message: series })
    .toBeGreaterThan(before)
}

test('the connection count follows gRPC and Kafka connections as they open and close', async () => {
  const count = async (): Promise<number> =>
    valueOf('kafka_server_socketservermetrics_connection_count{listener="CLIENT"}')
  const before = await count()
  const client = clientOf('admin')
  await client.admin.listTopics()
  const admin = kafkaOf({}).admin()
  await admin.connect()
  expect(await count()).toBeGreaterThanOrEqual(before + 2)
  await Promise.all([client.close(), admin.disconnect()])
  await expect.poll(count, polling).toBeLessThanOrEqual(before)
})

test('failed authentications are counted by mechanism, on every protocol', async () => {
  const by = (mechanism: string): string =>
    `${failures}{listener="CLIENT",mechanism="${mechanism}"}`
  await expectCounted(by('PLAIN'), async () => kafkaOf({ password: 'wrong' }).admin().connect())
  await expectCounted(by('unsupported'), async () =>
    kafkaOf({ mechanism: 'chosen-mechanism', authenticationProvider: () => ({}) })
      .admin()
      .connect(),
  )
  await expectCounted(by('SCRAM-SHA-256'), async () => {
    await using client = clientOf('chosen-nobody')
    await client.admin.listTopics()
  })
  await expectCounted(by('PLAIN'), async () =>
    fetch(`http://${running.status.nodes[0]?.http ?? ''}/api/v1/topics`, {
      headers: { authorization: `Basic ${btoa('chosen-nobody:wrong')}` },
    }),
  )
  await expectCounted(by('SSL'), async () => {
    const socket = connect(Number(running.bootstrap.split(':')[1]), '127.0.0.1')
    await once(socket.end('plaintext').resume(), 'close')
  })
})

test('ACL denials are counted for entire requests and for partitions, but not for listings', async () => {
  const by = (type: string): string => `sluice_acl_denials_total{resource_type="${type}"}`
  await using client = clientOf('chosen-user')
  await client.admin.listTopics()
  expect(await valueOf(by('topic'))).toBe(0)
  await expectCounted(by('cluster'), async () => client.admin.users.set('chosen-other', password))
  await expectCounted(by('group'), async () => client.admin.groups.describe('chosen-group'))
  await expectCounted(by('topic'), async () => client.admin.describeTopic('chosen-topic'))
  await expectCounted(by('topic'), async () => client.producer().send('payroll', { value: 'v' }))
})

test('latency is recorded by protocol and API, and throttling by quota', async () => {
  const options = ['--bootstrap', running.bootstrap, '--tls-ca', ca.file]
  const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: password }
  const quota = ['quota', 'set', 'user', 'chosen-user', 'producer_byte_rate=10000']
  expect(await sluice([...quota, ...options], { env })).toMatchObject({ status: 0 })
  await waitForMetadata(root)
  const producer = kafkaOf({}).producer()
  await producer.connect()
  await expectCounted(
    'sluice_quota_throttled_requests_total{quota="producer_byte_rate"}',
    async () => producer.send({ topic: 'orders', messages: [{ value: 'x'.repeat(50_000) }] }),
  )
  await producer.disconnect()
  const throttled = await valueOf('sluice_quota_throttle_seconds_total{quota="producer_byte_rate"}')
  expect(throttled).toBeGreaterThan(0)
  await root.producer().send('orders', { value: 'v' })
  const count = async (protocol: string): Promise<number> =>
    valueOf(`sluice_request_duration_seconds_count{protocol="${protocol}",request="produce"}`)
  expect(await count('kafka')).toBe(1)
  expect(await valueOf('kafka_network_requestmetrics_totaltimems_count{request="produce"}')).toBe(
    1 + (await count('grpc')),
  )
})

test('the node reports its version, files and syncs, and a pause as event-loop delay', async () => {
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { version: string }
  expect(await valueOf(`sluice_build_info{version="${version}",`)).toBe(1)
  expect(await valueOf('process_open_fds')).toBeGreaterThan(10)
  expect(await valueOf('process_max_fds')).toBeGreaterThan(await valueOf('process_open_fds'))
  const syncs = (await scrape()).match(/^sluice_disk_sync_duration_seconds_count\S+ [1-9]/gm)
  expect(syncs).toHaveLength(2)
  const pid = running.status.nodes[0]?.pid ?? NaN
  const lateCount = async (): Promise<number> => {
    const text = await scrape()
    const upTo = (le: string): number =>
      Number(new RegExp(`loop_delay_seconds_bucket\\{le="${le}"\\} (\\d+)`).exec(text)?.[1])
    return upTo('\\+Inf') - upTo('0.2')
  }
  const before = await lateCount()
  process.kill(pid, 'SIGSTOP')
  await new Promise((resolve) => setTimeout(resolve, 1500))
  process.kill(pid, 'SIGCONT')
  await expect.poll(lateCount, polling).toBeGreaterThan(before)
})

test('the certificate expiry follows a renewal, without a new connection', async () => {
  const daysLeft = async (store: string): Promise<number> => {
    const series = `sluice_certificate_expiry_timestamp_seconds{listener="CLIENT",store="${store}"}`
    return Math.round(((await valueOf(series)) - Date.now() / 1000) / 86_400)
  }
  expect([await daysLeft('keystore'), await daysLeft('truststore')]).toEqual([1, 2])
  ca.issue('node', { subject: '/CN=node', days: 90 })
  await expect.poll(async () => daysLeft('keystore'), polling).toBe(90)
})

test('connection_creation_rate admits its burst and its rate, and rejects the other connections', async () => {
  const perSecond = 2
  const burstCount = 10 * perSecond
  const series = 'sluice_rejected_connections_total{listener="CLIENT",reason="quota"}'
  // The SDK's own connections come from 127.0.0.1, and must not count.
  const localAddress = process.platform === 'linux' ? '127.0.0.2' : '127.0.0.1'
  await root.admin.quotas.set({ ip: localAddress }, { connection_creation_rate: perSecond })
  await waitForMetadata(root)
  const port = Number(running.bootstrap.split(':')[1])
  const isAdmitted = async (): Promise<boolean> => {
    const tcp = connect({ host: '127.0.0.1', port, localAddress })
    const socket = connectTls({ socket: tcp, host: '127.0.0.1', ca: ca.text })
    return once(socket, 'secureConnect')
      .then(
        () => true,
        () => false,
      )
      .finally(() => socket.destroy())
  }
  const admittedOf = async (count: number): Promise<number> =>
    (await Promise.all(Array.from({ length: count }, isAdmitted))).filter(Boolean).length
  expect(await valueOf(series)).toBe(0)

  const startMs = performance.now()
  const allowedCount = (): number =>
    burstCount + 1 + (perSecond * (performance.now() - startMs)) / 1000
  const first = await admittedOf(100)
  // A node that started less than ten seconds ago has earned only a part of the burst.
  expect(first).toBeGreaterThanOrEqual(perSecond)
  expect(first).toBeLessThanOrEqual(allowedCount())
  expect(await valueOf(series)).toBe(100 - first)

  // Rejected connections cost nothing, so each second of rest earns one second of the rate.
  await pause(1500)
  const second = await admittedOf(100)
  expect(second).toBeGreaterThanOrEqual(1.5 * perSecond)
  expect(first + second).toBeLessThanOrEqual(allowedCount())
})

test('no label value is chosen by a client, and every label is in the catalog', async () => {
  // The tests above sent user names, client IDs, a mechanism, a topic and a group that all start with `chosen`.
  const text = await scrape()
  expect(text).not.toMatch(/chosen|127\.0\.0\.1/i)
  const catalog: Record<string, { labels: readonly string[] } | undefined> = metricCatalog
  for (const [, name = '', labels = ''] of text.matchAll(/^(\w+)(\{.*\})? /gm)) {
    const declared = catalog[name] ?? catalog[name.replace(/_(bucket|sum|count)$/, '')]
    const names = Array.from(labels.matchAll(/(\w+)="/g), ([, label]) => label)
    expect(
      names.filter((label) => label !== 'le'),
      name,
    ).toEqual(declared?.labels)
  }
  // A new label must have a bounded set of values, which no request can extend.
  const bounded = [
    ...['topic', 'partition', 'consumergroup', 'directory', 'listener', 'process', 'request'],
    ...['protocol', 'reason', 'mechanism', 'resource_type', 'quota', 'store', 'kind', 'version'],
    ...['nodejs_version', 'duty', 'condition', 'node_id', 'coordinator'],
    ...['cause', 'detail'], // One value for each demoted broker.
  ]
  const all = Object.values(metricCatalog).flatMap(({ labels }) => labels)
  expect(all.filter((label) => !bounded.includes(label))).toEqual([])
})
