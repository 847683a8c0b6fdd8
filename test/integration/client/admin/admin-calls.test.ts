/**
 * Tests rules that apply to every admin call: a request is retried after a lost response, and all calls accept the same
 * topic handles and options.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type ApiName, apiNames, operationOf } from '../../../../src/protocol/core/api/apis.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type MetadataResponse } from '../../../../src/protocol/core/api/metadata.ts'
import { PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type CallOptions } from '../../../../src/client/records.ts'
import { type NamedTopic, topic } from '../../../../src/client/topic-handle.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { simKafkaAddress } from '../../../sim/scenarios/mirror/sim-kafka.ts'
import { withKafkaSource, type MirrorFixture } from '../../features/mirrors/mirror-fixture.ts'
import { interceptedClient, startCluster, interceptedTransport } from '../start-cluster.ts'

type Admin = Client['admin']

const secured = {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
}
const entry = { principal: 'User:ann', operation: 'read', resourceType: 'topic' } as const
const text = { text: '"string"' }

interface Change {
  readonly api: ApiName
  /** `name` names a topic with one partition on broker 1, a group with an offset in that topic, and a user. */
  readonly perform: (admin: Admin, name: string) => Promise<unknown>
  readonly isApplied: (admin: Admin, name: string) => Promise<boolean>
  /** The error code of the retry, for calls that cannot know that the first attempt succeeded. */
  readonly retryCode?: string
}

const hasTopic = async (admin: Admin, name: string): Promise<boolean> =>
  (await admin.listTopics()).some((one) => one.name === name)
const isVoter = async (admin: Admin): Promise<boolean> =>
  (await admin.describeQuorum()).voters.some(({ nodeId }) => nodeId === 3)

const changes: Readonly<Record<string, Change>> = {
  createTopic: {
    api: 'create-topics',
    perform: async (admin, name) => admin.createTopic(`${name}-2`),
    isApplied: async (admin, name) => hasTopic(admin, `${name}-2`),
  },
  ifNotExists: {
    api: 'create-topics',
    perform: async (admin, name) => admin.createTopic(`${name}-2`, { ifNotExists: true }),
    isApplied: async (admin, name) => hasTopic(admin, `${name}-2`),
  },
  createPartitions: {
    api: 'create-partitions',
    perform: async (admin, name) => admin.createPartitions(name, 2),
    isApplied: async (admin, name) => (await admin.describeTopic(name)).partitions.length === 2,
    retryCode: 'INVALID_PARTITIONS',
  },
  alterConfig: {
    api: 'alter-configs',
    perform: async (admin, name) =>
      admin.alterConfig({ type: 'topic', name }, { 'segment.ms': '9999' }),
    isApplied: async (admin, name) => 'segment.ms' in (await admin.describeTopic(name)).config,
  },
  start: {
    api: 'alter-reassignments',
    perform: async (admin, name) =>
      admin.reassignments.start([{ topic: name, partition: 0, replicas: [2] }]),
    isApplied: async (admin, name) => (await admin.describeTopic(name)).partitions[0]?.leader === 2,
  },
  electLeaders: {
    api: 'elect-leaders',
    perform: async (admin, name) => admin.electLeaders([{ topic: name, partition: 0 }]),
    isApplied: async (admin, name) => (await admin.describeTopic(name)).partitions[0]?.leader === 1,
  },
  updateFeatures: {
    api: 'update-features',
    perform: async (admin) =>
      admin.updateFeatures({ 'transaction.version': 1 }, { mayLower: true }),
    isApplied: async (admin) => (await admin.describeFeatures()).some(({ level }) => level === 1),
  },
  addAcl: {
    api: 'create-acls',
    perform: async (admin, name) => admin.acls.add([{ ...entry, name }]),
    isApplied: async (admin, name) => (await admin.acls.list({ name })).length === 1,
  },
  removeUser: {
    api: 'alter-users',
    perform: async (admin, name) => admin.users.remove(name),
    isApplied: async (admin, name) => (await admin.users.list()).every((one) => one.name !== name),
  },
  deleteGroup: {
    api: 'delete-groups',
    perform: async (admin, name) => admin.groups.delete(name),
    isApplied: async (admin, name) =>
      (await admin.groups.list()).every((one) => one.groupId !== name),
  },
  setQuota: {
    api: 'alter-configs',
    perform: async (admin, user) => admin.quotas.set({ user }, { producer_byte_rate: 9999 }),
    isApplied: async (admin, name) => (await admin.quotas.list()).some(({ user }) => user === name),
  },
  takeOver: {
    api: 'take-over-schemas',
    perform: async (admin) => admin.schemas.takeOver(),
    isApplied: async (admin) => (await admin.listTopics()).some(({ name }) => name === '_schemas'),
  },
  registerSchema: {
    api: 'register-schema',
    perform: async (admin, name) => admin.schemas.register(name, text),
    isApplied: async (admin, subject) => (await admin.schemas.list({ subject })).length === 1,
  },
  configureSchemas: {
    api: 'configure-schemas',
    perform: async (admin) => admin.schemas.configure({ compatibility: 'FULL' }),
    isApplied: async (admin) =>
      (await admin.schemas.describe()).configured.compatibility === 'FULL',
  },
  removeVoter: {
    api: 'remove-voter',
    perform: async (admin) => admin.removeVoter(3),
    isApplied: async (admin) => !(await isVoter(admin)),
    retryCode: 'INVALID_REQUEST',
  },
  addVoter: {
    api: 'add-voter',
    perform: async (admin) => admin.addVoter(3),
    isApplied: isVoter,
    retryCode: 'INVALID_REQUEST',
  },
  unregisterBroker: {
    api: 'unregister-broker',
    perform: async (admin) => admin.unregisterBroker(4),
    isApplied: async (admin) => (await admin.describeCluster()).brokers.length === 3,
  },
}

async function prepare(cluster: TestCluster, { api }: Change, name: string): Promise<void> {
  await using client = cluster.client()
  const { admin } = client
  await admin.createTopic(name, { assignments: [[1]] })
  await cluster.advance(100)
  if (api === 'delete-groups') await admin.groups.resetOffsets(name, 'earliest', { topic: name })
  if (api === 'alter-users') await admin.users.set(name, 'secret')
}

test.each(['before it happened', 'after it happened'] as const)(
  'a change whose response is lost %s is applied, with no follow-up by the caller',
  async (when) => {
    await using cluster = await startCluster(4, { settings: secured })
    await cluster
      .client()
      .admin.alterConfig({ type: 'broker', name: '4' }, { 'cordoned.log.dirs': '*' })
    await cluster.kill(4)
    for (const [index, [name, change]] of Object.entries(changes).entries()) {
      await prepare(cluster, change, name)
      let isLost = false
      await using client = interceptedClient(cluster, async (api, forward) => {
        if (api !== change.api || isLost) return forward()
        if (when === 'after it happened') await forward()
        isLost = true
        if (index % 2 === 0) return reject('UNKNOWN_OUTCOME', 'The controller is another one.')
        throw new TransportFault('disconnected', 'the broker is gone')
      })
      const result = await change.perform(client.admin, name).then(
        () => 'resolves',
        (cause: unknown) =>
          cause instanceof SluiceError && cause.outcome === 'unknown' ? cause.code : String(cause),
      )
      await cluster.advance(1000)
      const expected = when === 'after it happened' ? (change.retryCode ?? 'resolves') : 'resolves'
      expect([name, result, await change.isApplied(client.admin, name)]).toEqual([
        name,
        expected,
        true,
      ])
    }
  },
)

test.each([
  { between: 'a controller failover', result: 'the first topic' },
  { between: 'its deletion', result: 'a new topic' },
  { between: 'its replacement by another client', result: 'TOPIC_ALREADY_EXISTS' },
])('a creation that is retried after $between gives $result', async ({ between, result }) => {
  await using cluster = await startCluster(3)
  const { admin } = cluster.client()
  let firstId: string | undefined
  await using client = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'create-topics' || firstId !== undefined) return forward()
    await forward()
    await cluster.advance(100)
    firstId = (await admin.describeTopic('t')).id
    if (between.includes('failover')) await cluster.kill((await admin.describeQuorum()).leaderId)
    else await admin.deleteTopic('t')
    if (between.includes('replacement')) await admin.createTopic('t')
    return reject('UNKNOWN_OUTCOME', 'The controller is another one.')
  })
  const outcome = await client.admin.createTopic('t').then(
    ({ id, isNew }) => isNew && (id === firstId ? 'the first topic' : 'a new topic'),
    (cause: unknown) => cause instanceof SluiceError && cause.code,
  )
  expect(outcome).toBe(result)
})

test('a reset or deletion of the offsets of one topic requests no other metadata', async () => {
  await using cluster = await startCluster(1)
  for (const name of ['t', 'other']) await cluster.client().admin.createTopic(name)
  const described = new Set<string>()
  await using client = interceptedClient(cluster, async (api, forward) => {
    const outcome = await forward()
    if (api === 'metadata' && outcome.ok)
      for (const { name } of (outcome.value as MetadataResponse).topics) described.add(name)
    return outcome
  })
  const { groups } = client.admin
  await groups.applyReset(
    'g',
    await groups.resetOffsets('g', 'earliest', { topic: 't', dryRun: true }),
  )
  await groups.deleteOffsets('g', 't')
  expect([...described]).toEqual(['t'])
})

type Mirrors = MirrorFixture['mirrors']

const copying = { from: simKafkaAddress, topics: 'a,b,c', syncMs: 200 }

/** Consecutive mirror changes, each with the resulting phases of the mirror and its topics. */
const mirrorChanges: readonly (readonly [(mirrors: Mirrors) => Promise<unknown>, string])[] = [
  [async (mirrors) => mirrors.start(copying), 'running: copying,copying,copying'],
  [async (mirrors) => mirrors.promote({ topics: 'a' }), 'running: promoted,copying,copying'],
  [async (mirrors) => mirrors.stop(), 'stopped: promoted,copying,copying'],
  [
    async (mirrors) => mirrors.promote({ topics: 'b', now: true }),
    'stopped: promoted,promoted,copying',
  ],
  [async (mirrors) => mirrors.start(copying), 'running: promoted,promoted,copying'],
  [async (mirrors) => mirrors.promote(), 'stopped: promoted,promoted,promoted'],
]

test.each(['before it happened', 'after it happened'] as const)(
  'a mirror change whose response is lost %s is applied, and only a restart is not retried',
  async (when) => {
    await withKafkaSource(1, async (fixture) => {
      for (const name of ['a', 'b', 'c']) fixture.fill(fixture.log(name), 1)
      let isLost = false
      const ports = fixture.brokers.cluster.clientPorts()
      const transport = interceptedTransport(ports.transport, async (api, forward) => {
        if (isLost || (api !== 'start-mirror' && api !== 'alter-mirror')) return forward()
        isLost = true
        if (when === 'after it happened') await forward()
        throw new TransportFault('disconnected', 'the broker is gone')
      })
      const bootstrap = fixture.brokers.cluster
        .bootstrap()
        .map(({ host, port }) => `${host}:${port}`)
      await using client = new PortableClient({ ...ports, transport }, { bootstrap })
      const { mirrors } = client.admin
      const phases = async (): Promise<string> =>
        (await mirrors.list())
          .map(({ phase, topics }) => `${phase}: ${topics.map((one) => one.phase).join()}`)
          .join()
      const withLostResponse = async (call: () => Promise<unknown>): Promise<void> => {
        isLost = false
        await call()
        await fixture.brokers.sleep(1000)
      }
      for (const [perform, after] of mirrorChanges) {
        await withLostResponse(async () => perform(mirrors))
        expect([isLost, await phases()]).toEqual([true, after])
      }
      for (const name of ['a', 'b', 'c']) await client.admin.deleteTopic(name)
      await withLostResponse(async () => mirrors.stop())
      expect(await phases()).toBe('')
      await mirrors.start(copying)
      await expect(withLostResponse(async () => mirrors.restart('a'))).rejects.toMatchObject({
        outcome: 'unknown',
      })
    })
  },
)

test('only deletions are not retried, because a retry could delete something created since', () => {
  const unrepeatable = apiNames.filter((api) => {
    const { viaBrokers, isRead, isIdempotent } = operationOf(api)
    return viaBrokers === true && isRead !== true && isIdempotent !== true
  })
  // Restarting a mirror deletes its mirror topics. The SDK retries the other actions of that request.
  expect(unrepeatable.filter((api) => !api.startsWith('delete-'))).toEqual(['alter-mirror'])
})

/** Calls that take the topic `t`, which has one partition. */
const calls: Readonly<
  Record<string, (admin: Admin, t: NamedTopic, options: CallOptions) => Promise<unknown>>
> = {
  createTopic: async (admin, t, options) => admin.createTopic(t, { ...options, ifNotExists: true }),
  describeTopic: async (admin, t, options) => admin.describeTopic(t, options),
  listOffsets: async (admin, t, options) => admin.listOffsets(t, { type: 'latest' }, options),
  deleteRecords: async (admin, t, options) =>
    admin.deleteRecords(t, [{ partition: 0, before: 0 }], options),
  electLeaders: async (admin, t, options) =>
    admin.electLeaders([{ topic: t, partition: 0 }], options),
  describeLogDirs: async (admin, t, options) =>
    (await admin.describeLogDirs(1, { ...options, topics: [t] })).map(({ logs }) => logs.length),
  moveReplica: async (admin, t, options) =>
    admin.moveReplica({ broker: 1, topic: t, partition: 0, path: '/data' }, options),
  start: async (admin, t, options) =>
    admin.reassignments.start([{ topic: t, partition: 0, replicas: [1] }], options),
  cancel: async (admin, t, options) =>
    admin.reassignments.cancel([{ topic: t, partition: 0 }], options),
  resetOffsets: async (admin, t, options) =>
    admin.groups.resetOffsets('g', 'earliest', { ...options, topic: t, dryRun: true }),
  deleteOffsets: async (admin, t, options) => admin.groups.deleteOffsets('g', t, options),
  'scheduled.list': async (admin, t, options) => admin.scheduled.list(t, options),
  'deadLetters.list': async (admin, t, options) => admin.deadLetters.list(t, options),
  'deadLetters.retry': async (admin, t, options) => admin.deadLetters.retry(t, options),
  'deadLetters.delete': async (admin, t, options) => admin.deadLetters.delete(t, options),
}

test('every call that takes a topic accepts its handle, honours its signal, and fails once the client is closed', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  for (const name of ['t', 'u']) await admin.createTopic(name, { partitions: 1 })
  await admin.groups.resetOffsets('g', 'earliest', { topic: 'u' })
  const closed = cluster.client()
  await closed.close()
  const codeOf = (cause: unknown): unknown => (cause instanceof SluiceError ? cause.code : cause)
  for (const [name, call] of Object.entries(calls)) {
    const byName = await call(admin, 't', {})
    expect([
      name,
      await call(admin, topic('t'), {}).catch(codeOf),
      await call(admin, 't', { signal: AbortSignal.abort() }).catch(codeOf),
      await call(closed.admin, 't', {}).catch(codeOf),
    ]).toEqual([name, byName, 'CANCELLED', 'CLOSED'])
  }
  const noPartition = admin.electLeaders([{ topic: 't', partition: -1 }])
  await expect(noPartition).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
})

/** Calls that take no topic. */
const otherCalls: Readonly<
  Record<string, (admin: Admin, options: CallOptions) => Promise<unknown>>
> = {
  listTopics: async (admin, options) => admin.listTopics(options),
  describeCluster: async (admin, options) => admin.describeCluster(options),
  describeQuorum: async (admin, options) => admin.describeQuorum(options),
  describeFeatures: async (admin, options) => admin.describeFeatures(options),
  eraseDeletedRecords: async (admin, options) => admin.eraseDeletedRecords(1, options),
  describeHealth: async (admin, options) => admin.describeHealth(1, options),
  'groups.list': async (admin, options) => admin.groups.list(options),
  'groups.describe': async (admin, options) => admin.groups.describe('g', options),
  'transactions.list': async (admin, options) => admin.transactions.list({}, options),
  'transactions.abort': async (admin, options) => admin.transactions.abort('x', options),
  'users.list': async (admin, options) => admin.users.list(options),
  'quotas.list': async (admin, options) => admin.quotas.list(options),
  'scheduled.counts': async (admin, options) => admin.scheduled.counts(options),
  'scheduled.cancel': async (admin, options) => admin.scheduled.cancel('0-0', options),
  'schedules.list': async (admin, options) => admin.schedules.list(options),
  'schedules.upsert': async (admin, options) =>
    admin.schedules.upsert('t', 'a', { everyMs: 1000, value: 'x' }, options),
  'schedules.remove': async (admin, options) => admin.schedules.remove('t', 'a', options),
  'schedules.get': async (admin, options) => admin.schedules.get('t', 'a', options),
  'queues.pause': async (admin, options) => admin.queues.pause('g', options),
  'queues.resume': async (admin, options) => admin.queues.resume('g', options),
  'queues.limits': async (admin, options) => admin.queues.limits('g', options),
  'queues.setLimits': async (admin, options) =>
    admin.queues.setLimits('g', { concurrency: 1 }, options),
  'queues.purge': async (admin, options) => admin.queues.purge('t', { ...options, group: 'g' }),
  'schemas.list': async (admin, options) => admin.schemas.list(options),
  'schemas.register': async (admin, options) => admin.schemas.register('s', text, options),
  'tables.list': async (admin, options) => admin.tables.list(options),
  'tables.flush': async (admin, options) => admin.tables.flush('t', options),
  'mirrors.list': async (admin, options) => admin.mirrors.list(options),
  'mirrors.promote': async (admin, options) => admin.mirrors.promote(options),
  'mirrors.stop': async (admin, options) => admin.mirrors.stop(options),
}

test('every other call honours its signal, and fails once the client is closed', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 1 })
  await client.producer().send('t', { value: 'x', delayMs: 60_000 })
  const closed = cluster.client()
  await closed.close()
  const codeOf = (cause: unknown): unknown => (cause instanceof SluiceError ? cause.code : cause)
  for (const [name, call] of Object.entries(otherCalls))
    expect([
      name,
      await call(client.admin, { signal: AbortSignal.abort() }).catch(codeOf),
      await call(closed.admin, {}).catch(codeOf),
    ]).toEqual([name, 'CANCELLED', 'CLOSED'])
})

test.each([{}, { group: 'g' }])(
  'a consumer with %j accepts topic handles in partition arguments',
  async (of) => {
    await using cluster = await startCluster(1)
    await using client = cluster.client()
    await client.admin.createTopic('t', { partitions: 1 })
    await client.producer().send('t', { value: 'x' })
    await using consumer = client.consumer({ from: 'earliest', ...of })
    const records = consumer.subscribe('t')
    await records.next()
    const topicPartition = { topic: topic('t'), partition: 0 }
    expect(consumer.position(topicPartition)).toBe(1)
    consumer.pause([topicPartition])
    consumer.seek(topicPartition, 'earliest')
    consumer.resume([topicPartition])
    expect(await records.next()).toMatchObject({ value: { offset: 0 } })
    await records.return?.()
  },
)

test.each(['User:bob', 'bob ', ' bob'])('no user is created with the name %j', async (name) => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { users } = client.admin
  await expect(users.set(name, 'secret')).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
  expect(await users.list()).toEqual([])
})
