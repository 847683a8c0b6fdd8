/**
 * Authentication and authorization on a cluster of real processes. A user can do exactly what its ACLs allow, through
 * the SDK, HTTP and KafkaJS. Removing an ACL takes effect at once, including after a controller failover.
 */
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Client, serde, type SluiceError } from '../../src/app/sdk/index.ts'
import { utf8 } from '../../src/base/bytes.ts'
import { noTopicId } from '../../src/protocol/kafka/core/apis/plan.ts'
import { listOffsetsApi } from '../../src/protocol/kafka/core/schemas/log.ts'
import {
  saslAuthenticateApi,
  saslHandshakeApi,
} from '../../src/protocol/kafka/core/schemas/security.ts'
import { TestKafkaClient } from '../unit/protocol/kafka/test-kafka-client.ts'
import { waitForMetadata } from '../processes/wait-for-metadata.ts'
import { hasBrowser, launchBrowser, waitForLogin } from '../processes/browser.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../processes/temporary-cluster.ts'
import { WebApi } from '../processes/web-api.ts'
import { controllerApisByOutcome } from './controller-requests.ts'

const securitySettings = [
  'listener.security.protocol.map=CLIENT:SASL_PLAINTEXT,CONTROLLER:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512,PLAIN',
  'sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="top secret";',
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin',
  'connections.max.reauth.ms=3000',
  'audit.log.topic=audit',
]
const passwords = { admin: 'top secret', ann: 'ann’s own', bob: 'bob’s own' }

let running: TemporaryCluster
let admin: Client

beforeAll(async () => {
  running = await startTemporaryCluster({ set: securitySettings })
  admin = clientOf('admin')
  await admin.admin.createTopic('orders', { partitions: 3 })
  await admin.admin.createTopic('bills')
  await admin.admin.users.set('ann', passwords.ann)
  const ann = { principal: 'User:ann', resourceType: 'topic', name: 'orders' } as const
  await admin.admin.acls.add([
    { ...ann, operation: 'write' },
    { ...ann, operation: 'read' },
    { ...ann, resourceType: 'group', name: 'readers', operation: 'read' },
  ])
  await waitForMetadata(admin)
})

afterAll(async () => {
  await admin.close()
  await running[Symbol.asyncDispose]()
})

function clientOf(username: keyof typeof passwords, password = passwords[username]): Client {
  return new Client({ bootstrap: running.bootstrap, sasl: { username, password } })
}

/** Returns the error code of a call, or `done` if it succeeds. */
async function codeOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'done',
    (cause: unknown) => (cause as SluiceError).code,
  )
}

test('a user with ACLs on one topic can do only what they allow', async () => {
  await using ann = clientOf('ann')
  await using producer = ann.producer()
  expect(await codeOf(producer.send('orders', { value: 'one' }))).toBe('done')
  expect(await codeOf(producer.send('bills', { value: 'no' }))).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect((await ann.admin.listTopics()).map(({ name }) => name)).toEqual(['orders'])
  expect(await codeOf(ann.admin.createTopic('mine'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(await codeOf(ann.admin.deleteTopic('orders'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  expect(await codeOf(ann.admin.acls.list())).toBe('CLUSTER_AUTHORIZATION_FAILED')
  expect(await codeOf(ann.admin.users.set('ann', 'x'))).toBe('CLUSTER_AUTHORIZATION_FAILED')
})

test('the same ACLs apply over HTTP, whichever node is the leader or coordinator', async () => {
  const address = running.status.nodes[0]?.http ?? ''
  const [ann, root] = [
    new WebApi(address, `ann:${passwords.ann}`),
    new WebApi(address, `admin:${passwords.admin}`),
  ]
  await expect(new WebApi(address).call('GET /topics')).rejects.toThrow('401 LOGIN_REQUIRED')
  await expect(new WebApi(address, 'ann:wrong').call('GET /topics')).rejects.toThrow('401')
  for (const [group, topic] of [
    ['readers', 'bills'],
    ['others', 'orders'],
  ] as const)
    await admin.admin.groups.resetOffsets(group, 'earliest', { topic })
  await root.call('GET /groups/{group}', { name: 'others' })

  expect(await ann.call('GET /topics')).toMatchObject([
    { name: 'orders', bytes: null, readers: [] },
  ])
  await admin.producer().send('bills', { value: 'waits' })
  const lagsOf = async (api: WebApi): Promise<readonly unknown[]> => {
    await api.call('GET /groups')
    const { lag } = await api.call('GET /history', { input: { group: 'readers', range: 'recent' } })
    return lag.filter((point) => point !== null && point > 0)
  }
  await expect.poll(async () => lagsOf(root), { timeout: 60_000 }).not.toEqual([])
  expect(await lagsOf(ann)).toEqual([])
  expect(await ann.call('GET /groups')).toMatchObject([{ group: 'readers', topics: [], trend: [] }])
  expect((await ann.call('GET /brokers')).map(({ directories }) => directories)).toEqual([
    null,
    null,
    null,
  ])
  expect((await ann.call('GET /topics/{topic}/records', { name: 'orders' })).records).toMatchObject(
    [{ value: 'one' }],
  )
  const timeline = await ann.call('GET /why')
  expect(timeline.events.filter(({ name }) => !['orders', 'readers'].includes(name))).toEqual([])
  const records = [{ value: 'no' }]
  const denied = [
    async () => ann.call('GET /topics/{topic}', { name: 'bills' }),
    async () => ann.call('GET /topics/{topic}/records', { name: 'bills' }),
    async () => ann.call('GET /topics/{topic}/queue', { name: 'bills' }),
    async () => ann.call('POST /topics/{topic}/records', { name: 'bills', input: { records } }),
    async () => ann.call('DELETE /topics/{topic}', { name: 'orders', dryRun: true }),
    async () =>
      ann.call('PATCH /topics/{topic}/config', { name: 'orders', input: { 'retention.ms': '1' } }),
    async () => ann.call('GET /groups/{group}', { name: 'others' }),
    async () => ann.call('GET /why', { input: { type: 'group', name: 'others' } }),
    async () => ann.call('GET /history', { input: { group: 'others', topic: 'orders' } }),
    async () => ann.call('POST /groups/{group}/reset', { name: 'others', input: { to: 'latest' } }),
    async () => ann.call('DELETE /groups/{group}', { name: 'readers' }),
    async () => ann.call('PUT /users/{user}', { name: 'admin', input: { password: 'mine' } }),
    ...(
      ['doctor', 'clients', 'history', 'quorum', 'metadata', 'users', 'acls', 'quotas'] as const
    ).map((name) => async () => ann.call(`GET /${name}`)),
  ]
  for (const call of denied)
    await expect(call(), String(call)).rejects.toThrow(/^403 \w+_AUTHORIZATION_FAILED/)

  // The partition leader authorizes access to scheduled records, whichever node receives the request.
  await using sender = admin.producer()
  await sender.send('bills', { value: 'later', delayMs: 3_600_000 })
  const { scheduleId: id } = await sender.send('orders', { value: 'later', delayMs: 3_600_000 })
  for (const { http } of running.status.nodes) {
    const there = new WebApi(http, `ann:${passwords.ann}`)
    await expect
      .poll(async () => there.call('GET /queues'), { timeout: 60_000 })
      .toMatchObject([{ topic: 'orders' }])
    await expect(
      there.call('POST /topics/{topic}/queue/delete', { name: 'orders', input: { id } }),
    ).rejects.toThrow('lacks the permission delete')
  }
  await root.call('POST /topics/{topic}/queue/delete', { name: 'orders', input: { id } })

  const input = {
    principal: 'User:ann',
    permission: 'allow',
    operation: 'describe',
    resourceType: 'topic',
    patternType: 'prefixed',
    name: 'bi',
    host: '*',
  } as const
  await root.call('POST /acls', { input })
  expect(await root.call('GET /acls')).toContainEqual(input)
  await root.call('POST /acls/remove', { input })
  await waitForMetadata(admin)
  for (const name of ['readers', 'others']) await root.call('DELETE /groups/{group}', { name })
})

test('the audit log records HTTP denials with the client address, but not items filtered from lists', async () => {
  const address = running.status.nodes[0]?.http ?? ''
  await admin.admin.users.set('cy', 'own')
  await admin.admin.groups.resetOffsets('unseen', 'earliest', { topic: 'orders' })
  await new WebApi(address, `admin:${passwords.admin}`).call('GET /groups/{group}', {
    name: 'unseen',
  })
  const cy = new WebApi(address, 'cy:own')
  await expect.poll(async () => cy.call('GET /groups'), { timeout: 60_000 }).toEqual([])
  for (const name of ['topics', 'brokers', 'streams', 'why'] as const) await cy.call(`GET /${name}`)
  await expect(cy.call('DELETE /users/{user}', { name: 'ann' })).rejects.toThrow('403')
  await expect(new WebApi(address, 'mistyped:own').call('GET /node')).rejects.toThrow('401')

  const host: unknown = expect.stringMatching(/^127\.0\.0\.1:\d+$/)
  const lines: unknown[] = []
  const audit = admin.topic('audit', { value: serde.json<Record<string, unknown>>() })
  await using consumer = admin.consumer()
  for await (const { value } of consumer.subscribe(audit, { from: 'beginning' })) {
    const isLast = String(value['reason']).includes('"mistyped"')
    if (isLast || value['principal'] === 'User:cy') lines.push(value)
    if (isLast) break
  }
  expect(lines).toMatchObject([
    { isAllowed: false, operation: 'alter', resource: 'cluster', host },
    { isAllowed: false, request: 'login', host },
  ])
  await admin.admin.groups.delete('unseen')
  await admin.admin.users.remove('cy')
})

test.runIf(hasBrowser)(
  'the console requires a login, and the link from sluice console logs in only once',
  async () => {
    await using browser = await launchBrowser()
    const page = await browser.newPage()
    const args = ['console', '--no-open', '--dir', running.dir, '--user', 'admin']
    const link = (await sluice(args, { env: { SLUICE_PASSWORD: passwords.admin } })).stdout.trim()
    await page.goto(link)
    await waitForLogin(page, 'admin')
    await page.getByRole('button', { name: 'Log out' }).click()
    await page.getByLabel('User').waitFor()
    await Promise.all([page.waitForResponse(/v1\/node/), page.goto(link)])
    await page.getByLabel('User').fill('ann')
    await page.getByLabel('Password').fill('wrong')
    await page.keyboard.press('Enter')
    await page.getByText('the password is wrong').waitFor()
    await page.getByLabel('Password').fill(passwords.ann)
    await page.keyboard.press('Enter')
    await page
      .getByRole('navigation', { name: 'Pages' })
      .getByRole('link', { name: /^topics$/i })
      .click()
    await page.getByText('1 topic').waitFor()
  },
)

test('consumer.run reports every missing ACL at startup, with a command that grants it', async () => {
  await admin.admin.users.set('bob', passwords.bob)
  await waitForMetadata(admin)
  await using bob = clientOf('bob')
  await using transaction = bob.producer({ transactionalId: 'packing-1' })
  const stop = new AbortController()
  const run = async (): Promise<void> => {
    await using consumer = bob.consumer({ group: 'packing' })
    const options = { transaction, deadLetter: 'bills', signal: stop.signal }
    await consumer.run('orders', () => undefined, options)
  }
  const message = await run().catch((cause: unknown) => (cause as SluiceError).message)
  const commands = String(message)
    .split('\n')
    .map((line) => line.split(': sluice ')[1])
  expect(commands).toEqual([
    'acl add --principal User:bob --operation read --topic orders',
    'acl add --principal User:bob --operation read --group packing',
    'acl add --principal User:bob --operation write --transactional-id packing-1',
    'acl add --principal User:bob --operation write --topic bills',
  ])
  const env = { SLUICE_USER: 'admin', SLUICE_PASSWORD: passwords.admin }
  for (const command of commands) {
    const args = [...String(command).split(' '), '--bootstrap', running.bootstrap]
    expect(await sluice(args, { env })).toMatchObject({ status: 0 })
  }
  // Each broker learns of the last ACL separately, and the consumer may contact any broker.
  for (const { http } of running.status.nodes) {
    const there = new WebApi(http, `bob:${passwords.bob}`)
    await expect.poll(async () => there.call('GET /topics'), { timeout: 60_000 }).toHaveLength(2)
  }
  const working = run()
  const members = async (): Promise<number> =>
    (await admin.admin.groups.describe('packing')).members.length
  await expect.poll(members, { timeout: 60_000 }).toBe(1)
  stop.abort()
  expect(await codeOf(working)).toBe('done')
})

const settledAcls = ['read', 'write', 'create'].map(
  (operation) => `${operation} --topic lost.settled`,
)

/** A command line or an SDK call, followed by the missing ACLs that its error must list. */
// prettier-ignore
const denials: readonly (readonly [string | ((client: Client) => Promise<unknown>), ...string[]])[] = [
  ['consume closed',                       'read --topic closed'],
  ['consume closed --group h',             'read --topic closed', 'read --group h'],
  ['consume closed --group h --share',     'read --topic closed', 'read --group h'],
  ['produce closed',                       'write --topic closed'],
  ['produce closed --delay 1h',            'write --topic closed'],
  ['produce closed --transactional-id t',  'write --topic closed', 'write --transactional-id t'],
  ['produce closed --atomic',              'write --topic closed', 'write --transactional-id sluice-import-closed- --prefixed'],
  ['dlq list closed',                      'read --topic closed'],
  ['dlq retry closed --all',               'read --topic closed'],
  ['dlq delete closed --all --yes',        'read --topic closed'],
  ['dlq list lost',                        'read --topic lost.settled'],
  ['dlq retry lost --all',                 'write --topic closed', 'write --topic vault', ...settledAcls],
  ['dlq delete lost --all --yes',          ...settledAcls],
  [async (client) => client.admin.deadLetters.retry('lost', { reason: 'vault' }),   'write --topic vault', ...settledAcls],
  [async (client) => client.admin.deadLetters.delete('closed'),                     'read --topic closed'],
  [async (client) => client.producer().send('closed', { value: 'no' }),             'write --topic closed'],
  [async (client) => client.producer({ transactionalId: 't' }).transaction(async (tx) => tx.send('closed', { value: 'no' })), 'write --transactional-id t'],
  [async (client) => client.consumer().subscribe(['closed', 'vault']).next(),       'read --topic closed', 'read --topic vault'],
  [async (client) => client.consumer().batches(['closed', 'vault']).next(),         'read --topic closed', 'read --topic vault'],
  [async (client) => client.consumer({ group: 'h' }).batches('closed').next(),      'read --topic closed', 'read --group h'],
]

test('the first denial lists all ACLs that the operation needs, and no weaker ones', async () => {
  const credentials = { username: 'dee', password: 'own' }
  await admin.admin.users.set(credentials.username, credentials.password)
  await admin.admin.createTopic('lost', { partitions: 1 })
  await admin.admin.acls.add([
    { principal: 'User:dee', operation: 'read', resourceType: 'topic', name: 'lost' },
  ])
  for (const name of ['closed', 'vault']) {
    await admin.admin.createTopic(name, { partitions: 1 })
    await admin.producer().send(name, { value: 'secret' })
    const headers = { 'dead-letter-reason': `${name} failed`, 'dead-letter-topic': name }
    await admin.producer().send('lost', { value: 'letter', headers })
  }
  const env = { SLUICE_BOOTSTRAP: running.bootstrap, SLUICE_USER: 'dee', SLUICE_PASSWORD: 'own' }
  const denialOf = async (operation: (typeof denials)[number][0]): Promise<string> => {
    if (typeof operation === 'string')
      return (await sluice(operation.split(' '), { env, input: 'no\n' })).stderr
    await using client = new Client({ bootstrap: running.bootstrap, sasl: credentials })
    return await operation(client).then(() => 'done', String)
  }
  const expectNamed = async (when: string): Promise<void> => {
    await waitForMetadata(admin)
    for (const [operation, ...acls] of denials) {
      const named = (await denialOf(operation)).match(/(?<=--operation ).*/g)
      expect.soft(named, `${when}: ${String(operation)}`).toEqual(acls)
    }
  }
  await expectNamed('without any ACL')
  const describeAcl = {
    principal: 'User:dee',
    operation: 'describe',
    resourceType: 'topic',
  } as const
  await admin.admin.acls.add(['closed', 'vault'].map((name) => ({ ...describeAcl, name })))
  await expectNamed('with a describe ACL')
})

test('acl suggest lists the ACLs that denied requests still lack', async () => {
  const env = {
    SLUICE_BOOTSTRAP: running.bootstrap,
    SLUICE_USER: 'admin',
    SLUICE_PASSWORD: passwords.admin,
  }
  const suggested = async (): Promise<string> =>
    (await sluice(['acl', 'suggest', '--principal', 'User:ann'], { env })).stdout
  await using ann = clientOf('ann')
  expect(await codeOf(ann.admin.createTopic('wanted'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  await expect
    .poll(suggested, { timeout: 60_000 })
    .toContain('sluice acl add --principal User:ann --operation create --topic wanted\n')
})

test('a client with missing or wrong credentials fails immediately', async () => {
  await using wrong = clientOf('ann', 'a guess')
  expect(await codeOf(wrong.admin.listTopics())).toBe('SASL_AUTHENTICATION_FAILED')
  await using anonymous = new Client({ bootstrap: running.bootstrap })
  expect(await codeOf(anonymous.admin.listTopics())).toBe('SASL_AUTHENTICATION_FAILED')
  const result = await sluice(['topic', 'list', '--bootstrap', running.bootstrap])
  expect(result.status).toBe(1)
  expect(result.stderr).toContain('listener requires authentication')
})

test.each(['scram-sha-256', 'scram-sha-512', 'plain'] as const)(
  'KafkaJS authenticates with %s, and the same ACLs apply',
  async (mechanism) => {
    const kafka = (password: string): Kafka =>
      new Kafka({
        brokers: running.bootstrap.split(','),
        logLevel: logLevel.NOTHING,
        retry: { retries: 2 },
        sasl: { mechanism, username: 'ann', password } as never,
      })
    const producer = kafka(passwords.ann).producer({ retry: { retries: 0 } })
    await producer.connect()
    const send = async (topic: string): Promise<unknown> =>
      producer.send({ topic, messages: [{ value: mechanism }] })
    await send('orders')
    await expect(send('bills')).rejects.toThrow(/authorization failed/i)
    await producer.disconnect()
    await expect(kafka('a guess').producer().connect()).rejects.toThrow(/password is wrong/)
  },
)

test(
  'clients re-authenticate under load until their user is removed',
  { tags: 'release' },
  async () => {
    const user = { username: 'bob', password: 'bob’s own' }
    await admin.admin.users.set(user.username, user.password)
    await admin.admin.acls.add([
      { principal: 'User:bob', resourceType: 'topic', name: 'bills', operation: 'write' },
    ])
    await waitForMetadata(admin)
    await using client = new Client({ bootstrap: running.bootstrap, sasl: user })
    await using producer = client.producer()
    const kafka = new Kafka({
      brokers: running.bootstrap.split(','),
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
      sasl: { mechanism: 'scram-sha-256', ...user },
    })
    const other = kafka.producer()
    await other.connect()
    const send = async (): Promise<unknown> => producer.send('bills', { value: 'sdk' })
    const sendByKafkajs = async (): Promise<unknown> =>
      other.send({ topic: 'bills', messages: [{ value: 'kafkajs' }] })
    const startMs = performance.now()
    while (performance.now() - startMs < 7000) await Promise.all([send(), sendByKafkajs()])
    await admin.admin.users.remove(user.username)
    const polling = { timeout: 15_000 }
    await expect.poll(async () => codeOf(send()), polling).toBe('SASL_AUTHENTICATION_FAILED')
    await expect.poll(async () => codeOf(sendByKafkajs()), polling).not.toBe('done')
    await other.disconnect()
  },
)

test('a Kafka client is denied a topic that it may not describe, whether or not the topic exists', async () => {
  await using peer = await TestKafkaClient.connect(Number(/:(\d+)/.exec(running.bootstrap)?.[1]))
  peer.send(saslHandshakeApi, 1, 1, { mechanism: 'PLAIN' })
  await peer.next()
  peer.send(saslAuthenticateApi, 2, 2, { authBytes: utf8(`\0ann\0${passwords.ann}`) })
  expect((await peer.read(saslAuthenticateApi, 2)).errorCode).toBe(0)
  const topics = ['bills', 'nothing'].map((name) => ({
    name,
    topicId: noTopicId,
    partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp: -1 }],
  }))
  peer.send(listOffsetsApi, 5, 3, { replicaId: -1, isolationLevel: 0, topics, timeoutMs: 0 })
  const response = await peer.read(listOffsetsApi, 5)
  const codes = response.topics.map(({ partitions: [partition] }) => partition?.errorCode)
  expect(codes).toEqual([29, 29]) // TOPIC_AUTHORIZATION_FAILED
})

test('every change and every denial is recorded in the audit topic', async () => {
  await using ann = clientOf('ann')
  expect(await codeOf(ann.admin.deleteTopic('bills'))).toBe('TOPIC_AUTHORIZATION_FAILED')
  await admin.admin.createTopic('traced', { partitions: 1 })
  await admin.admin.acls.add([
    { principal: 'User:ann', resourceType: 'topic', name: 'traced', operation: 'delete' },
  ])
  // Ann's broker may learn of the ACL later than the broker that responded to the admin.
  await expect
    .poll(async () => codeOf(ann.admin.deleteTopic('traced')), { timeout: 30_000 })
    .toBe('done')
  const expected = [
    {
      principal: 'User:ann',
      isAllowed: false,
      reason: 'User:ann lacks the permission delete on the topic bills',
    },
    {
      principal: 'User:admin',
      isAllowed: true,
      operation: 'create',
      resource: 'topic traced',
      by: 'super user',
    },
    { request: 'create-acls', detail: 'added: User:ann allow delete topic traced' },
    {
      request: 'delete-topics',
      resource: 'topic traced',
      by: 'User:ann allow delete topic traced',
    },
  ]
  const audit = admin.topic('audit', { value: serde.json<Record<string, unknown>>() })
  const reading = { from: 'beginning', signal: AbortSignal.timeout(60_000) } as const
  // Each broker writes its own audit records, so those of different brokers have no defined order.
  for await (const { value } of admin.consumer().subscribe(audit, reading)) {
    expect(value).toMatchObject({
      time: expect.any(String) as string,
      host: expect.any(String) as string,
    })
    const at = expected.findIndex((one) =>
      Object.entries(one).every(([key, word]) => value[key] === word),
    )
    if (at >= 0) expected.splice(at, 1)
    if (expected.length === 0) break
  }
  expect(expected).toEqual([])
})

test('every Kafka API of a controller listener requires authentication and an ACL', async () => {
  const [address, all] = [running.status.nodes[0]?.quorum ?? '', expect.any(Array) as unknown]
  expect(await controllerApisByOutcome(address)).toEqual({ closed: all })
  // A session can expire before its request on a busy host. 31 is CLUSTER_AUTHORIZATION_FAILED.
  const asAnn = async (): Promise<unknown> => controllerApisByOutcome(address, 'ann', passwords.ann)
  await expect.poll(asAnn, { timeout: 60_000 }).toEqual({ 31: all })
})

test(
  'removing an ACL stops a running consumer, even after a controller failover',
  { tags: 'release' },
  async () => {
    await using ann = clientOf('ann')
    await using consumer = ann.consumer({ group: 'readers', from: 'earliest' })
    const values: unknown[] = []
    const reading = (async (): Promise<void> => {
      for await (const record of consumer.subscribe('orders')) values.push(record.value)
    })()
    const failure = codeOf(reading)
    await expect.poll(() => values.length, { timeout: 60_000 }).toBeGreaterThan(0)
    const { leaderId } = await admin.admin.describeQuorum()
    await running.cluster.kill(leaderId)
    // A change that is sent to the dying controller has an unknown outcome, so wait for the next controller.
    await expect
      .poll(async () => (await admin.admin.describeQuorum()).leaderId, { timeout: 60_000 })
      .not.toBe(leaderId)
    await admin.admin.acls.remove({ principal: 'User:ann', resourceType: 'topic' })
    expect(await failure).toBe('TOPIC_AUTHORIZATION_FAILED')
    await waitForMetadata(admin, leaderId)
    await using producer = ann.producer()
    expect(await codeOf(producer.send('orders', { value: 'late' }))).toBe(
      'TOPIC_AUTHORIZATION_FAILED',
    )
  },
)
