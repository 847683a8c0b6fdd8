/** Clients read their own metadata changes, although one broker applies them late. */
import { expect, test } from 'vitest'
import { serde } from '../../../../src/features/schemas/sdk/serde.ts'
import { utf8 } from '../../../../src/base/bytes.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { encodeBatch } from '../../../../src/protocol/core/record/batch-writer.ts'
import {
  alterConfigs,
  incrementalAlterConfigs,
} from '../../../../src/protocol/kafka/core/apis/admin/configs.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { runPlan } from '../../../unit/protocol/kafka/core/run-plan.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'
import { numbers, topologyOf } from '../../features/streams/app-fixture.ts'
import { delayMetadata } from './delay-metadata.ts'

function isolateFirstBroker({ nodes, network }: ClusterFixture['cluster']): void {
  const [first = '', ...others] = nodes.map(({ host }) => host)
  for (const other of others) {
    network.links.cut(first, other)
    network.links.cut(other, first)
  }
}

/** Each request goes to a random broker, so `work` is repeated. */
async function withLag(
  work: (client: ReturnType<ClusterFixture['newClient']>, name: string) => Promise<void>,
): Promise<void> {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    delayMetadata({ cluster }, 1, 150)
    for (let round = 0; round < 12; round++) {
      await client.admin.createTopic(`t${round}`, { partitions: 1 })
      await work(client, `t${round}`)
    }
  }
  await onCluster(3, run, { isSplit: true })
}

test('the configuration of a new topic can be described, and shows the last change', async () => {
  await withLag(async ({ admin }, name) => {
    const topic = { type: 'topic', name } as const
    await admin.describeConfig(topic)
    await admin.alterConfig(topic, { 'cleanup.policy': 'compact' })
    const entries = await admin.describeConfig(topic)
    expect(entries.find(({ key }) => key === 'cleanup.policy')?.value).toBe('compact')
  })
})

test('a lookup that creates nothing finds a new topic', async () => {
  await withLag(async ({ admin }, name) => {
    await expect(admin.describeDependents(name)).resolves.toBeDefined()
  })
})

test('a Streams application starts with the topics that it has just created', async () => {
  await withLag(async (client, name) => {
    const topology = topologyOf((builder) =>
      builder.stream(numbers(name)).groupByKey().count({ store: 'counts' }),
    )
    const app = new StreamsApp(client, topology, { applicationId: `${name}-app` })
    await expect(app.start()).resolves.toBeUndefined()
    await app.close()
  })
})

test('no record is acknowledged by the deleted topic after it is recreated', async () => {
  await withLag(async (client, prefix) => {
    const topic = numbers(`${prefix}-again`)
    await client.admin.createTopic(topic, { assignments: [[1]] })
    await using producer = client.producer()
    await producer.send(topic, { value: 1 })
    await client.admin.deleteTopic(topic)
    const { id } = await client.admin.createTopic(topic, { assignments: [[2], [2]] })
    for (const partition of [0, 1]) await producer.send(topic, { value: 2, partition })
    const partitions = [{ highWatermark: 1 }, { highWatermark: 1 }]
    expect(await client.admin.describeTopic(topic)).toMatchObject({ id, partitions })
  })
})

/** Each keeps the deletion of a topic from broker 1, which clients can still reach. */
const faults: Record<string, (fixture: ClusterFixture) => Promise<void>> = {
  'is a minute behind': async ({ cluster, sleep }) => {
    delayMetadata({ cluster }, 1, 60_000)
    await sleep(1)
  },
  'has just been cut off': async ({ cluster, sleep }) => {
    isolateFirstBroker(cluster)
    await sleep(1)
  },
  // With this timing, the controller fences the broker before the broker's last heartbeat has timed out.
  'was cut off while idle': async ({ cluster, sleep }) => {
    await sleep(4200)
    isolateFirstBroker(cluster)
  },
  'was cut off a session ago': async ({ cluster, sleep }) => {
    isolateFirstBroker(cluster)
    await sleep(8500)
  },
}

test.each(Object.entries(faults))(
  'a leader that %s acknowledges no record once its topic is deleted',
  async (_, inject) => {
    const run = async (fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      const view = client.connection()
      const request = async (id: number, api: string, body: unknown): Promise<unknown> =>
        view.requestAt(view.addressOfBroker(id), api as never, body as never, { timeoutMs: 30_000 })
      const { id: topicId } = await client.admin.createTopic('t', { assignments: [[1]] })
      await client.admin.describeTopic('t')
      const produce = async (): Promise<unknown> => {
        const batch = {
          records: [{ value: utf8('x'), timestampMs: 1 }],
          baseOffset: 0,
          leaderEpoch: 0,
        }
        const partitions = [{ topicId, partition: 0, records: encodeBatch(batch as never) }]
        return request(1, 'produce', { acks: 'all', partitions })
      }
      expect(await produce()).toMatchObject({ value: { partitions: [{ baseOffset: 0 }] } })
      await inject(fixture)
      const deleted = await request(2, 'delete-topics', { names: ['t'] })
      expect(deleted).toEqual({ ok: true, value: { topics: [{ name: 't' }] } })
      const partitions = [{ error: { code: 'NOT_LEADER_OR_FOLLOWER' } }]
      expect(await produce()).toMatchObject({ value: { partitions } })
    }
    await onCluster(3, run, { isSplit: true, settings: { 'broker.session.timeout.ms': '9000' } })
  },
)

test('a deletion times out if a broker that is cut off may still acknowledge records', async () => {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    const view = client.connection()
    await client.admin.createTopic('t', { assignments: [[1]] })
    await client.admin.describeTopic('t')
    isolateFirstBroker(cluster)
    const request = { names: ['t', 'absent'] }
    const deleted = await view.requestAt(view.addressOfBroker(2), 'delete-topics', request, {
      timeoutMs: 3000,
    })
    const error = {
      code: 'REQUEST_TIMED_OUT',
      message: expect.stringContaining('broker 1 ') as unknown,
    }
    const topics = [{ error }, { error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' } }]
    expect(deleted).toMatchObject({ value: { topics } })
  }
  await onCluster(3, run, { isSplit: true, settings: { 'broker.session.timeout.ms': '9000' } })
})

test('a recreated topic has the record that is sent while its old leader is 5 s behind', async () => {
  const run = async ({ cluster, newClient, sleep }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    await using other = newClient()
    await using producer = other.producer()
    await client.admin.createTopic('t', { assignments: [[1]] })
    await producer.send('t', { value: 'old' })
    delayMetadata({ cluster }, 1, 5000)
    await client.admin.deleteTopic('t')
    await client.admin.createTopic('t', { assignments: [[2]] })
    expect(await producer.send('t', { value: 'new' })).toMatchObject({ offset: 0 })
    await sleep(20_000)
    const partitions = [{ leader: 2, highWatermark: 1 }]
    expect(await client.admin.describeTopic('t')).toMatchObject({ partitions })
  }
  await onCluster(3, run, { isSplit: true })
})

test('a running producer can use the partitions that its client has just added', async () => {
  await withLag(async (client, name) => {
    await using producer = client.producer()
    await producer.send(name, { value: 'x' })
    await client.admin.createPartitions(name, 2)
    expect(await producer.send(name, { value: 'x', partition: 1 })).toMatchObject({ offset: 0 })
  })
})

test('a broker that is more than 2 s behind describes known topics, and rejects others as retriable', async () => {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    const view = client.connection()
    const describeConfig = async (name: string): Promise<unknown> => {
      const request = { resources: [{ type: 'topic', name }] } as const
      return view.requestAt(view.addressOfBroker(1), 'describe-configs', request, {
        timeoutMs: 10_000,
      })
    }
    await client.admin.createTopic('old')
    const before = await describeConfig('old')
    expect(before).toMatchObject({ ok: true })
    delayMetadata({ cluster }, 1, 5000)
    await client.admin.createTopic('new')
    expect(await describeConfig('new')).toMatchObject({ ok: false, code: 'NOT_READY' })
    expect(await describeConfig('old')).toEqual(before)
  }
  await onCluster(3, run, { isSplit: true })
})

test('describeConfig works without a controller, and stops waiting once the broker notices', async () => {
  const run = async ({ cluster, newClient, sleep, nowMs }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    const topic = { type: 'topic', name: 't' } as const
    await client.admin.createTopic('t')
    const entries = await client.admin.describeConfig(topic)
    for (const { machine } of cluster.nodes.slice(1)) machine.process()?.pause()
    expect(await client.admin.describeConfig(topic, { timeoutMs: 500 })).toEqual(entries)
    await sleep(10_000)
    const startMs = nowMs()
    expect(await client.admin.describeConfig(topic)).toEqual(entries)
    expect(nowMs() - startMs).toBeLessThan(100)
  }
  await onCluster(1, run, { isSplit: true })
})

test.each([
  {
    name: 'IncrementalAlterConfigs appends to',
    api: incrementalAlterConfigs,
    configs: [{ name: 'cleanup.policy', value: 'delete', configOperation: 2 }],
    changes: [{ key: 'cleanup.policy', value: 'compact,delete' }],
  },
  {
    name: 'AlterConfigs resets',
    api: alterConfigs,
    configs: [],
    changes: [{ key: 'cleanup.policy' }],
  },
])('$name the latest value on a broker that is 5 s behind', async ({ api, configs, changes }) => {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    const view = client.connection()
    const topic = { type: 'topic', name: 't' } as const
    await client.admin.createTopic('t')
    await client.admin.describeTopic('t')
    const options = { timeoutMs: 30_000 }
    const body = {
      resources: [{ resourceType: 2, resourceName: 't', configs }],
      validateOnly: false,
    }
    const [read] = runPlan(api, body, reject('NOT_READY', 'only the request is needed'))
    const describeConfigs = async () =>
      view.requestAt(view.addressOfBroker(1), 'describe-configs', read as never, options)
    await describeConfigs()
    delayMetadata({ cluster }, 1, 5000)
    await client.admin.alterConfig(topic, { 'cleanup.policy': 'compact' })
    const [, write] = runPlan(api, body, await describeConfigs())
    expect(write).toMatchObject({ request: { resources: [{ changes }] } })
  }
  await onCluster(3, run, { isSplit: true })
})

test('a lagging broker registers the first schema of a cluster', async () => {
  const run = async ({ cluster, newClient }: ClusterFixture): Promise<void> => {
    await using client = newClient()
    await using producer = client.producer()
    const topic = client.topic('t', { value: serde.avro('string') })
    await client.admin.createTopic(topic)
    delayMetadata({ cluster }, 1, 600)
    expect(await producer.send(topic, { value: 'x' })).toMatchObject({ offset: 0 })
  }
  await onCluster(1, run, { isSplit: true })
})
