/**
 * Tests every kind of timeout and retention period while the wall clocks of the cluster jump. Each must last its
 * configured duration: it neither ends early nor overruns.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type Apis, type HandledBy } from '../../../../src/protocol/core/api/apis.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { CoordinatorClient } from '../../../../src/client/cluster/coordinator-client.ts'
import { storeSettings, tiered } from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { onCluster, type ClusterFixture } from '../cluster-fixture.ts'
import { SimObjectStore } from '../../../../src/features/tiered-storage/sim/sim-object-store.ts'

const hourMs = 3_600_000
const minuteMs = 60_000

/** A timed wait on the cluster, and its expected duration. */
interface Wait {
  readonly name: string
  readonly ms: number
  /** Starts the wait. Resolves with a function that reports whether it is still in progress. */
  readonly begin: (
    client: PortableClient,
    fixture: ClusterFixture,
  ) => Promise<() => Promise<boolean>>
  /** Node settings in addition to the shared ones. */
  readonly extraSettings?: Readonly<Record<string, string>>
  /** Default 1. */
  readonly nodeCount?: number
}

const settings = {
  'offsets.retention.minutes': '1',
  'offsets.retention.check.interval.ms': '1000',
  'log.retention.check.interval.ms': '1000',
}

const member = { groupId: 'g', memberId: 'ann', memberEpoch: 0, rebalanceTimeoutMs: minuteMs }

/** For each group type, a function that joins a member to the group `g`. The member then stays silent. */
const joins: Readonly<Record<string, (client: PortableClient) => Promise<unknown>>> = {
  consumer: async (client) =>
    requestCoordinator(client, 'consumer-group-heartbeat', { ...member, topicNames: ['orders'] }),
  share: async (client) =>
    requestCoordinator(client, 'share-group-heartbeat', { ...member, topicNames: ['orders'] }),
  streams: async (client) =>
    requestCoordinator(client, 'streams-group-heartbeat', {
      ...member,
      owned: { active: [], standby: [], warmup: [] },
      topology: {
        epoch: 0,
        subtopologies: [
          {
            id: '0',
            sourceTopics: ['orders'],
            sourcePatterns: [],
            repartitionSinkTopics: [],
            repartitionSourceTopics: [],
            changelogTopics: [],
            copartitionGroups: [],
          },
        ],
      },
    }),
  classic: async (client) => {
    const { memberId, generation } = await requestCoordinator(client, 'join-group', {
      groupId: 'g',
      memberId: '',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: minuteMs,
      protocolType: 'connect',
      protocols: [{ name: 'any', metadata: new Uint8Array() }],
      isMemberIdRequired: false,
      canSkipAssignment: false,
    })
    return requestCoordinator(client, 'sync-group', {
      groupId: 'g',
      memberId,
      generation,
      assignments: [],
    })
  },
}

const waits: readonly Wait[] = [
  // Found by container seed 22845.1: the clocks stepped back by 244 s, and a transaction stayed open that much longer.
  {
    name: 'the timeout of an abandoned transaction',
    ms: 10_000,
    begin: async (client) => {
      await client.admin.createTopic('ledger', { partitions: 1 })
      const options = { transactionalId: 'transfers', transactionTimeoutMs: 10_000 }
      const begun = new Promise<void>((resolve) => {
        const producer = client.producer(options)
        const open = producer.transaction(async (transaction) => {
          await transaction.send('ledger', { value: 'half' })
          resolve()
          return new Promise<never>(() => undefined)
        })
        open.catch(() => undefined)
      })
      await begun
      return async () => {
        const [stable] = await client.admin.listOffsets(
          'ledger',
          { type: 'latest' },
          { isolation: 'committed' },
        )
        return stable?.offset === 0
      }
    },
  },
  {
    name: 'the expiry of an unused transactional ID',
    ms: 20_000,
    extraSettings: { 'transactional.id.expiration.ms': '20000' },
    begin: async (client) => {
      await client.admin.createTopic('ledger', { partitions: 1 })
      const producer = client.producer({ transactionalId: 'transfers' })
      await producer.transaction(async (transaction) =>
        transaction.send('ledger', { value: 'all' }),
      )
      return async () => (await client.admin.transactions.list()).length > 0
    },
  },
  {
    name: 'the minimum compaction lag',
    ms: 20_000,
    extraSettings: { 'log.cleaner.backoff.ms': '500' },
    begin: async (client, fixture) => {
      const config = {
        'cleanup.policy': 'compact',
        'message.timestamp.type': 'LogAppendTime',
        'min.cleanable.dirty.ratio': '0',
        'min.compaction.lag.ms': '20000',
        'segment.ms': '500',
      }
      await client.admin.createTopic('prices', { partitions: 1, config })
      const producer = client.producer()
      await producer.send('prices', { key: 'tea', value: 'old' })
      await fixture.sleep(1000) // the next record rolls a new segment, so the first can be compacted
      await producer.send('prices', { key: 'tea', value: 'new' })
      const deps = fixture.cluster.partsOf(await fixture.leaderOf(client, 'prices', 0))
      const hosted = [...(deps?.hosted() ?? [])].find(({ topicName }) => topicName === 'prices')
      return async () => Promise.resolve(hosted?.log.cleanedTo() === 0)
    },
  },
  {
    name: 'the offset retention of an empty group',
    ms: minuteMs,
    begin: async (client) => {
      await client.admin.createTopic('orders', { partitions: 1 })
      await client.admin.groups.resetOffsets('billing', 'earliest', { topic: 'orders' })
      return async () => (await client.admin.groups.list()).length > 0
    },
  },
  {
    name: 'log retention',
    ms: 20_000,
    begin: async (client) => {
      const config = { 'retention.ms': '20000', 'message.timestamp.type': 'LogAppendTime' }
      await client.admin.createTopic('events', { partitions: 1, config })
      await client.producer().send('events', { value: 'old' })
      return async () => {
        const [start] = await client.admin.listOffsets('events', { type: 'earliest' })
        return start?.offset === 0
      }
    },
  },
  {
    name: 'the delay of a scheduled record',
    ms: 20_000,
    begin: async (client) => {
      await client.admin.createTopic('jobs', { partitions: 1 })
      await client.producer().send('jobs', { value: 'later', delayMs: 20_000 })
      return async () => {
        const [side] = await client.admin.listOffsets('jobs', { type: 'latest' })
        return side?.offset === 0
      }
    },
  },
  {
    name: 'the retry backoff of a queue',
    ms: 20_000,
    begin: async (client) => {
      await client.admin.createTopic('jobs', { partitions: 1 })
      await client.producer().send('jobs', { value: 'hard' })
      let attemptCount = 0
      await new Promise<void>((resolve, reject) => {
        const fail = (): void => {
          resolve()
          if (++attemptCount === 1) throw new Error('not yet')
        }
        const retry = { attempts: 2, backoff: { initialMs: 20_000, maxMs: 20_000 } }
        client.queue('jobs', { group: 'g' }).run(fail, { retry }).catch(reject)
      })
      return async () => Promise.resolve(attemptCount === 1)
    },
  },
  {
    name: 'retention in tiered storage',
    ms: 20_000,
    extraSettings: storeSettings,
    begin: async (client, fixture) => {
      await upload(client, fixture)
      return async () => {
        const [start] = await client.admin.listOffsets('events', { type: 'earliest' })
        return start?.offset === 0
      }
    },
  },
  {
    name: 'the retention of remote objects of a deleted topic',
    ms: 20_000,
    extraSettings: { ...storeSettings, 'remote.log.keep.after.delete.ms': '20000' },
    begin: async (client, fixture) => {
      await upload(client, fixture)
      await client.admin.deleteTopic('events')
      return async () => Promise.resolve(hasUploads(fixture))
    },
  },
  ...Object.entries(joins).map(([kind, join]): Wait => ({
    name: `the session of a silent member of a ${kind} group`,
    ms: 10_000,
    extraSettings: {
      'group.consumer.session.timeout.ms': '10000',
      'group.share.session.timeout.ms': '10000',
    },
    begin: async (client) => {
      await client.admin.createTopic('orders', { partitions: 1 })
      await join(client)
      return async () => (await client.admin.groups.list()).some(({ state }) => state !== 'Empty')
    },
  })),
  {
    name: 'the session of a broker after a power loss',
    ms: 10_000,
    nodeCount: 3,
    extraSettings: { 'broker.session.timeout.ms': '10000', 'broker.heartbeat.interval.ms': '500' },
    begin: async (client, { cluster }) => {
      // A new controller would restart all sessions, so the active controller stays up.
      const { leaderId } = await client.admin.describeQuorum()
      const lost = present(
        cluster.nodes.find(({ planned }) => planned.id !== leaderId),
        'a follower',
      )
      const controller = present(
        cluster.nodes.find(({ planned }) => planned.id === leaderId),
        'a controller',
      )
      cluster.stop(lost, 'power-loss')
      const { metadata } = present(cluster.partsOf(controller), 'a running node')
      return async () =>
        Promise.resolve(metadata.current().brokers.get(nodeId(lost.planned.id))?.isFenced === false)
    },
  },
  {
    name: 'the state of an idle producer',
    // Partitions check for idle producers every 10 s from node startup. The check at 20 s expires this one.
    ms: 19_000,
    extraSettings: { 'producer.id.expiration.ms': '19000' },
    begin: async (client, fixture) => {
      await client.admin.createTopic('orders', { partitions: 1 })
      await client.producer().send('orders', { value: 'only' })
      const deps = fixture.cluster.partsOf(await fixture.leaderOf(client, 'orders', 0))
      const hosted = [...(deps?.hosted() ?? [])].find(({ topicName }) => topicName === 'orders')
      return async () => Promise.resolve(hosted?.producers.describe()?.length === 1)
    },
  },
  ...['leader', 'follower'].map((side): Wait => ({
    name: `a reassignment that is throttled at the ${side}`,
    ms: 10_000,
    nodeCount: 2,
    begin: async (client) => {
      await client.admin.createTopic('orders', { assignments: [[1]] })
      const producer = client.producer()
      // A fetch holds one of the two records. The first is sent at once, and the second when the throttle has paid for
      // the first.
      for (const letter of 'ab') await producer.send('orders', { value: letter.repeat(600_000) })
      const rate = { [`${side}.replication.throttled.rate`]: '60000' }
      for (const name of ['1', '2']) await client.admin.alterConfig({ type: 'broker', name }, rate)
      await client.admin.reassignments.start([{ topic: 'orders', partition: 0, replicas: [2] }])
      return async () => (await client.admin.reassignments.list()).length > 0
    },
  })),
  {
    name: 'the metadata snapshot interval',
    ms: 20_000,
    extraSettings: { 'metadata.log.max.snapshot.interval.ms': '20000' },
    begin: async (client, { cluster }) => {
      await client.admin.createTopic('orders', { partitions: 1 })
      return async () =>
        Promise.resolve(cluster.telemetry.lines().every(({ event }) => event !== 'snapshot-taken'))
    },
  },
]

/** Sends a request to the coordinator of the group `g`, and throws if it is rejected. */
async function requestCoordinator<A extends HandledBy<'group-coordinator'>>(
  client: PortableClient,
  api: A,
  request: Apis[A]['request'],
): Promise<Apis[A]['response']> {
  const cluster = client.connection()
  const calls = new CoordinatorClient(cluster, { type: 'group', key: 'g' })
  const outcome = await calls.request(api, request, {
    atMs: cluster.ports.clock.nowMs() + minuteMs,
  })
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value
}

/** Uploads a record with a retention of 20 s to the object store. */
async function upload(client: PortableClient, fixture: ClusterFixture): Promise<void> {
  const config = { ...tiered, 'retention.ms': '20000', 'message.timestamp.type': 'LogAppendTime' }
  await client.admin.createTopic('events', { partitions: 1, config })
  await client.producer().send('events', { value: 'old' })
  await fixture.until(() => hasUploads(fixture))
}

function hasUploads({ cluster }: ClusterFixture): boolean {
  return [...cluster.find(SimObjectStore).objects.keys()].some((key) => key.endsWith('.records'))
}

test('records are accepted while the clocks of all brokers are temporarily an hour behind', async () => {
  await onCluster(1, async (fixture) => {
    await using client = fixture.newClient()
    await client.admin.createTopic('orders', { partitions: 1 })
    await using producer = client.producer()
    setClocks(fixture, 0)
    await producer.send('orders', { value: 'one' })
    setClocks(fixture, -hourMs - minuteMs)
    await producer.send('orders', { value: 'two' })
    const farMs = fixture.cluster.clock.wallMs() + 2 * hourMs
    const rejected = producer.send('orders', { value: 'far', timestampMs: farMs })
    await expect(rejected).rejects.toMatchObject({ code: 'INVALID_TIMESTAMP' })
  })
})

function setClocks({ cluster }: ClusterFixture, aheadMs: number): void {
  for (const { machine } of cluster.nodes) machine.wallSkewMs = aheadMs
}

for (const { name, ms, begin, extraSettings, nodeCount = 1 } of waits) {
  test(`${name}: ends on time even if all clocks were an hour ahead at its start`, async () => {
    await onCluster(
      nodeCount,
      async (fixture) => {
        setClocks(fixture, hourMs)
        await using client = fixture.newClient()
        const isWaiting = await begin(client, fixture)
        await fixture.sleep(ms / 2)
        setClocks(fixture, 0)
        expect(await isWaiting()).toBe(true)
        await fixture.sleep(ms / 2 + 4000)
        expect(await isWaiting()).toBe(false)
      },
      { settings: { ...settings, ...extraSettings } },
    )
  })

  test(`${name}: does not end early while all clocks are temporarily an hour ahead`, async () => {
    await onCluster(
      nodeCount,
      async (fixture) => {
        setClocks(fixture, 0)
        await using client = fixture.newClient()
        const isWaiting = await begin(client, fixture)
        await fixture.sleep(ms / 4)
        setClocks(fixture, hourMs)
        await fixture.sleep(ms / 2)
        expect(await isWaiting()).toBe(true)
        setClocks(fixture, 0)
        await fixture.sleep(ms / 4 + 4000)
        expect(await isWaiting()).toBe(false)
      },
      { settings: { ...settings, ...extraSettings } },
    )
  })
}
