/** Tests group members whose requests reach the coordinator late, or whose responses are lost. */
import { expect, test } from 'vitest'
import { type ConsumerGroupHeartbeatResponse } from '../../../../src/protocol/core/api/consumer-groups.ts'
import { type GroupEvent } from '../../../../src/client/group/group-options.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import { type Interceptor, interceptedClient, startCluster } from '../start-cluster.ts'

/** Drops the first response that carries an assignment for a member that has already joined. */
function dropAssignment(lost: string[]): Interceptor {
  return async (api, forward, request) => {
    const outcome = await forward()
    const isLater = (request as { readonly memberEpoch?: number }).memberEpoch !== 0
    if (api !== 'consumer-group-heartbeat' || !outcome.ok || !isLater) return outcome
    const { assignment } = outcome.value as ConsumerGroupHeartbeatResponse
    if (assignment === undefined || lost.length > 0) return outcome
    lost.push(JSON.stringify(assignment))
    throw new TransportFault('disconnected', 'the response is lost')
  }
}

test('a member whose heartbeat response is lost still gets its assignment, and keeps its partitions', async () => {
  await using cluster = await startCluster(1)
  await using admin = cluster.client()
  await admin.admin.createTopic('shared', { partitions: 4 })
  const lost: [string[], string[]] = [[], []]
  const events: GroupEvent[] = []
  const members = lost.map((ofOne) => {
    const client = interceptedClient(cluster, dropAssignment(ofOne))
    return client.consumer({ group: 'g', onEvent: (event) => events.push(event) })
  })
  const reading: Promise<unknown>[] = []
  for (const [index, member] of members.entries()) {
    reading.push(member.run('shared', () => undefined))
    await cluster.waitUntil(() => member.assignment().length === (index === 0 ? 4 : 2))
  }
  expect(lost.map(({ length }) => length)).toEqual([1, 1])
  expect(events.filter(({ type }) => type === 'lost')).toEqual([])
  for (const member of members) await member.close()
  await Promise.all(reading)
})

// Found by seed 179826960650287 of the `groups` scenario: the connection was reset, and the broker read the request
// much later.
test('a heartbeat that was overtaken by a newer one releases no partition', async () => {
  await using cluster = await startCluster(1)
  await using admin = cluster.client()
  await admin.admin.createTopic('shared', { partitions: 4 })
  const heartbeats: Parameters<Interceptor>[1][] = []
  const network = { holdsResponses: false, hasAssignment: false, isBack: new Notifier() }
  const first = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'consumer-group-heartbeat') return forward()
    heartbeats.push(forward)
    const outcome = await forward()
    const response = outcome.ok ? (outcome.value as ConsumerGroupHeartbeatResponse) : undefined
    if (!network.holdsResponses || response?.assignment?.[0]?.partitions.length !== 2)
      return outcome
    network.hasAssignment = true
    await network.isBack.wait({})
    return outcome
  }).consumer({ group: 'g' })
  const reading = [first.run('shared', () => undefined)]
  await cluster.waitUntil(() => first.assignment().length === 4 && heartbeats.length > 1)
  network.holdsResponses = true
  const second = cluster.client().consumer({ group: 'g' })
  reading.push(second.run('shared', () => undefined))
  await cluster.waitUntil(() => network.hasAssignment)
  const join = await heartbeats[0]?.()
  const { members } = await admin.admin.groups.describe('g')
  expect(members.flatMap(({ assignment }) => assignment).length).toBe(2)
  expect(join).toMatchObject({ ok: false, code: 'STALE_MEMBER_EPOCH' })
  network.holdsResponses = false
  network.isBack.notify()
  await cluster.waitUntil(() => second.assignment().length === 2)
  for (const member of [first, second]) await member.close()
  await Promise.all(reading)
})

// Found by seed 179828441255858 of the `groups` scenario: only the previous coordinator knew the heartbeat sequence
// numbers.
test('a late heartbeat that is the first to reach a new coordinator releases no partition', async () => {
  await using cluster = await startCluster(1)
  await using admin = cluster.client()
  await admin.admin.createTopic('shared', { partitions: 4 })
  const heartbeats: Parameters<Interceptor>[1][] = []
  const events: GroupEvent[] = []
  const network = { isHeld: false, isBack: new Notifier() }
  const first = interceptedClient(cluster, async (api, forward) => {
    if (api !== 'consumer-group-heartbeat') return forward()
    heartbeats.push(forward)
    if (network.isHeld) await network.isBack.wait({})
    return forward()
  }).consumer({ group: 'g', instanceId: 'one', onEvent: (event) => events.push(event) })
  const reading = [first.run('shared', () => undefined)]
  await cluster.waitUntil(() => first.assignment().length === 4 && heartbeats.length > 1)
  network.isHeld = true
  await cluster.kill(1)
  await cluster.start(1)
  const second = cluster.client().consumer({ group: 'g' })
  reading.push(second.run('shared', () => undefined))
  const members = async () => (await admin.admin.groups.describe('g')).members
  await cluster.waitUntil(async () => (await members()).length === 2)
  expect(await heartbeats[0]?.()).toMatchObject({ ok: true })
  const holder = (await members()).find(({ instanceId }) => instanceId === 'one')
  expect(holder?.assignment).toHaveLength(4)
  network.isHeld = false
  network.isBack.notify()
  await cluster.waitUntil(() => second.assignment().length === 2)
  expect(events.filter(({ type }) => type === 'lost')).toEqual([])
  for (const member of [first, second]) await member.close()
  await Promise.all(reading)
})

test.each([0, 2])(
  'after a commit whose responses were all lost, a seek back to %i rewinds the committed offset',
  async (to) => {
    await using cluster = await startCluster(1)
    let dropsResponses = false
    await using client = interceptedClient(cluster, async (api, forward) => {
      const outcome = await forward()
      if (dropsResponses && api === 'commit-offsets')
        throw new TransportFault('timeout', 'it is lost')
      return outcome
    })
    await client.admin.createTopic('t', { partitions: 1 })
    await client.producer().sendMany('t', [{ value: '0' }, { value: '1' }, { value: '2' }])
    const options = { from: 'earliest', commitIntervalMs: 60_000, requestTimeoutMs: 2000 } as const
    const consumer = client.consumer({ group: 'g', ...options })
    const topicPartition = { topic: 't', partition: 0 }
    for await (const record of consumer.subscribe('t')) {
      if (record.offset < 2) continue
      await cluster.waitUntil(() => consumer.committed(topicPartition) === 0)
      dropsResponses = true
      await expect(record.commit()).rejects.toMatchObject({ code: 'COORDINATOR_NOT_AVAILABLE' })
      break
    }
    dropsResponses = false
    consumer.seek(topicPartition, to)
    await cluster.waitUntil(() => consumer.position(topicPartition) === to)
    await consumer.commit()
    expect((await client.admin.groups.describe('g')).partitions[0]?.committed).toBe(to)
  },
)

test.each([
  { name: 'does not undo a rewind', late: 0, last: 1 },
  { name: 'does not repeat an earlier rewind', late: 1, last: 2 },
])('a commit that arrives after newer ones $name', async ({ late, last }) => {
  await using cluster = await startCluster(1)
  const commits: Parameters<Interceptor>[1][] = []
  await using client = interceptedClient(cluster, async (api, forward) => {
    if (api === 'commit-offsets') commits.push(forward)
    return forward()
  })
  await client.admin.createTopic('t', { partitions: 1 })
  await client.producer().sendMany('t', [{ value: '0' }, { value: '1' }, { value: '2' }])
  const consumer = client.consumer({ group: 'g', from: 'earliest', commitIntervalMs: 60_000 })
  const topicPartition = { topic: 't', partition: 0 }
  for await (const record of consumer.subscribe('t')) if (record.offset === 0) break
  const offsets = [3, 1, 2].slice(0, last + 1)
  const requests = []
  for (const to of offsets) {
    consumer.seek(topicPartition, to)
    await cluster.waitUntil(() => consumer.position(topicPartition) === to)
    await consumer.commit()
    requests.push(commits.at(-1))
  }
  await requests[late]?.()
  expect((await client.admin.groups.describe('g')).partitions[0]?.committed).toBe(offsets.at(-1))
})

test('a rewind in a deleted topic does not block commits for other topics', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  for (const name of ['gone', 'kept']) await client.admin.createTopic(name, { partitions: 1 })
  await client.producer().send('gone', { value: 'v' })
  const options = { instanceId: 'one', from: 'earliest', commitIntervalMs: 60_000 } as const
  const consumer = client.consumer({ group: 'g', ...options })
  const readOne = async (): Promise<void> => {
    for await (const record of consumer.subscribe(['gone', 'kept'])) {
      record.done()
      break
    }
  }
  await readOne()
  await consumer.commit()
  await client.producer().send('kept', { value: 'v' })
  await readOne()
  const topicPartition = { topic: 'gone', partition: 0 }
  consumer.seek(topicPartition, 0)
  await cluster.waitUntil(() => consumer.position(topicPartition) === 0)
  await cluster.client().admin.deleteTopic('gone') // a static member only learns of this with its next heartbeat
  await expect(consumer.commit()).rejects.toMatchObject({ code: 'UNKNOWN_TOPIC_ID' })
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions.find(({ topic }) => topic === 'kept')?.committed).toBe(1)
})
