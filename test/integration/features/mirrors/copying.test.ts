/** Tests mirroring from a simulated Kafka cluster: records, configs, ACLs, rate limits and source failures. */
import { expect, test } from 'vitest'
import { describeImage, type MetadataNode } from '../../../../src/cluster/metadata/core/describe.ts'
import { type Acl } from '../../../../src/protocol/core/security/acl.ts'
import { replicasOf } from '../../../sim/scenarios/mirror/mirror-checker.ts'
import { withKafkaSource, type MirrorFixture } from './mirror-fixture.ts'

test.each([
  ['Kafka 4.3', false],
  ['Kafka 2.4', true],
])(
  'every replica has the batches of %s at the same offsets, with their gaps, timestamps, codec and transactions',
  async (_, isOld) => {
    await withKafkaSource(3, async (fixture) => {
      fixture.kafka.isOld = isOld
      fixture.kafka.partitionBytesMax = 200
      const log = fixture.log()
      fixture.fill(log, 5)
      log.write({ values: ['5', '6'], timestampMs: 1234 })
      log.deleteBefore(6)
      log.write({ values: ['gone'], timestampMs: 1 }).isCompacted = true
      const producer = { id: 7, epoch: 0 }
      for (const isCommit of [false, true]) {
        log.write({ values: [String(isCommit)], timestampMs: 1, producer, isTransactional: true })
        log.writeMarker(producer, isCommit, 2)
      }
      expect(await fixture.start()).toEqual({
        sourceId: 'the-source',
        topics: ['orders'],
        problems: [],
      })
      await fixture.awaitState('caught-up')
      await fixture.eventually(async () =>
        Promise.resolve(fixture.brokers.replica(2, 'orders')?.log.startOffset() === 6),
      )
      expect(await fixture.read()).toEqual(['6:6', '10:true'])
      log.elect(2)
      log.write({ values: ['packed'], timestampMs: 3, compress: (plain) => plain.toReversed() })
      await fixture.awaitState('caught-up')
      expect(replicasOf(fixture.brokers.cluster, 'orders', 0)).toHaveLength(3)
      expect(await fixture.differences()).toEqual([])
    })
  },
)

test('a prefetched response is dropped when the previous one is corrupt, so that no gap appears', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.kafka.partitionBytesMax = 200
    fixture.kafka.chances.flip = 0.3
    fixture.fill(fixture.log(), 40)
    await fixture.start()
    await fixture.awaitState('caught-up')
    expect(await fixture.read()).toEqual(Array.from({ length: 40 }, (_, at) => `${at}:${at}`))
  })
})

test('a partition whose records were all deleted resumes at the source’s end offset, and so does its group', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.fill(fixture.log(), 9)
    fixture.log().deleteBefore(9)
    fixture.kafka.commit('billing', 'orders-0', 9)
    await fixture.start()
    await fixture.mirrors.promote()
    expect(await fixture.committed('billing')).toMatchObject({ offset: 9 })
    expect(await fixture.client.producer().send('orders', { value: 'new' })).toMatchObject({
      offset: 10,
    })
    expect(await fixture.read()).toEqual(['10:new'])
  })
})

test('a mirror topic rejects produces, transactions, record deletion and new partitions', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { client } = fixture
    fixture.fill(fixture.log(), 3)
    await fixture.start()
    await fixture.awaitState('caught-up')
    const record = { value: 'mine' }
    const tries = [
      async () => client.producer().send('orders', record),
      async () =>
        client
          .producer({ transactionalId: 't' })
          .transaction(async (open) => open.send('orders', record)),
      async () => client.admin.deleteRecords('orders', [{ partition: 0, before: 1 }]),
      async () => client.admin.createPartitions('orders', 2),
    ]
    for (const attempt of tries)
      await expect(attempt()).rejects.toThrow(
        /read-only mirror.*sluice mirror promote --topics orders/,
      )
    await fixture.brokers.sleep(1000)
    fixture.fill(fixture.log(), 1)
    await fixture.awaitState('caught-up')
    expect(await fixture.read()).toEqual(['0:0', '1:1', '2:2', '3:3'])
  })
})

const sourceFaults: readonly (readonly [string, (fixture: MirrorFixture) => void, RegExp])[] = [
  [
    'lost its tail and grew beyond the mirror',
    (fixture) => {
      fixture.log().elect(2, 3)
      fixture.fill(fixture.log(), 9)
    },
    /diverge at offset 7, and the mirror topic ends at 10/,
  ],
  [
    'lost an entire epoch',
    (fixture) => {
      fixture.log().elect(2, 7)
    },
    /diverge at offset 3,/,
  ],
  [
    'deleted records before they were mirrored',
    (fixture) => {
      fixture.fill(fixture.log(), 5)
      fixture.log().deleteBefore(13)
    },
    /deleted offsets 10 to 12 before/,
  ],
  [
    'was deleted and recreated',
    (fixture) => {
      fixture.kafka.create('orders', 1)
      fixture.fill(fixture.log(), 5)
      fixture.log().elect(1)
      fixture.fill(fixture.log(), 15)
    },
    /deleted and recreated/,
  ],
]

test.each(sourceFaults)(
  'a source that %s stops the partition with that reason, also under a new leader, until it is restarted',
  async (_, injectFault, why) => {
    await withKafkaSource(3, async (fixture) => {
      fixture.fill(fixture.log(), 5)
      fixture.log().elect(1)
      fixture.fill(fixture.log(), 5)
      fixture.fill(fixture.log('other'), 1)
      await fixture.start()
      await fixture.awaitState('caught-up')
      const leader = fixture.brokers.node(await fixture.brokers.leaderOf('orders'))
      fixture.brokers.cluster.stop(leader, 'power-loss')
      injectFault(fixture)
      fixture.brokers.cluster.start(leader)
      const stopped = await fixture.eventually(async () => {
        const found = await fixture.awaitState('stopped')
        return found.endOffset === 10 && found
      })
      expect(stopped.message).toMatch(why)
      await expect(fixture.mirrors.promote()).rejects.toThrow(/orders-0 has stopped/)
      fixture.fill(fixture.log('other'), 1)
      await fixture.awaitState('caught-up', 'other')
      expect(await fixture.mirrors.restart('orders')).toEqual(['orders'])
      await fixture.awaitState('caught-up')
      await fixture.eventually(async () => (await fixture.differences()).length === 0)
    })
  },
)

test('an unreachable, missing, corrupt or wrong source is reported, and mirroring resumes afterwards', async () => {
  await withKafkaSource(1, async (fixture) => {
    const { kafka } = fixture
    const topic = kafka.create('orders', 1)
    await fixture.start()
    const outages: readonly (readonly [RegExp, () => unknown, () => unknown])[] = [
      [/refuses connections/, () => kafka.outages.set(1, 'down'), () => kafka.outages.delete(1)],
      [/did not respond/, () => kafka.outages.set(1, 'silent'), () => kafka.outages.delete(1)],
      [
        /topic no longer exists/,
        () => kafka.topics.delete('orders'),
        () => kafka.topics.set('orders', topic),
      ],
      [/wrong CRC/, () => (kafka.chances.flip = 1), () => (kafka.chances.flip = 0)],
      [
        /not to the source cluster the-source/,
        () => (kafka.clusterId = 'other'),
        () => (kafka.clusterId = 'the-source'),
      ],
    ]
    for (const [expected, begin, end] of outages) {
      const log = fixture.log()
      begin()
      fixture.fill(log, 2)
      await fixture.eventually(async () =>
        expected.test(JSON.stringify(await fixture.mirrors.list())),
      )
      end()
      expect(await fixture.awaitState('caught-up')).toMatchObject({ endOffset: log.endOffset })
    }
    expect(await fixture.differences()).toEqual([])
  })
})

test('new topics, partitions and configs are mirrored, and a local config change stays until the source changes that config', async () => {
  const settings = { 'log.retention.ms': '1000' }
  await withKafkaSource(
    1,
    async (fixture) => {
      const { kafka, client } = fixture
      const own = {
        'segment.ms': '60000',
        'leader.replication.throttled.replicas': '0:1',
        'confluent.tier': 'x',
      }
      const topic = kafka.create('orders', 1, own)
      for (const name of ['__own', 'orders.secret', 'orders.left', 'others']) kafka.create(name, 1)
      kafka.deniedTopics.add('orders.secret')
      const { topics, problems } = await fixture.start({
        topics: 'orders.*,__own',
        except: '.*left',
      })
      expect(topics).toEqual(['orders'])
      expect(problems.join()).toMatch(
        /confluent.tier=x of orders is not copied.*configuration of orders.secret.*DescribeConfigs/,
      )
      const configs = async (): Promise<unknown> => {
        const entries = await client.admin.describeConfig({ type: 'topic', name: 'orders' })
        return Object.fromEntries(
          entries.filter(({ source }) => source === 'topic').map(({ key, value }) => [key, value]),
        )
      }
      expect(await configs()).toEqual({
        'cleanup.policy': 'delete',
        'retention.ms': '604800000',
        'segment.ms': '60000',
      })
      await client.admin.alterConfig({ type: 'topic', name: 'orders' }, { 'retention.ms': '-1' })
      topic.configs = { 'max.message.bytes': '5000000' }
      kafka.addPartition(topic)
      fixture.fill(fixture.log('orders', 1), 2)
      fixture.fill(fixture.log('orders.eu'), 2)
      await fixture.awaitState('caught-up', 'orders.eu')
      expect(await configs()).toEqual({
        'cleanup.policy': 'delete',
        'retention.ms': '-1',
        'max.message.bytes': '5000000',
      })
      await fixture.eventually(
        async () => (await fixture.mirrors.describe()).topics[0]?.partitions[1]?.endOffset === 2,
      )
      expect((await fixture.mirrors.describe()).missing).toEqual(['orders.secret'])
    },
    settings,
  )
})

test('an invalid start request is rejected and stores nothing', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.log('orders')
    fixture.log('taken')
    await fixture.client.admin.createTopic('taken')
    const wrong = [
      [{ from: 'kafka-9:9092' }, /kafka-9:9092 refuses connections/],
      [{ from: 'a b' }, /not an address/],
      [
        { topics: 'order' },
        /No topic .* matches order \(the pattern must match the whole name\). It has orders, taken/,
      ],
      [{ topics: '*' }, /To match any string, use \.\*/],
      [{ except: 'taken;audit' }, /No topic can match taken;audit/],
      [{ topics: 'orders,a b' }, /No topic can match a b/],
      [{ groups: 'billing,^a^b' }, /No group can match \^a\^b/],
      [{}, /taken already exists in this cluster/],
      [{ syncMs: 0 }, /must be 100 ms/],
    ] as const
    for (const [mirror, why] of wrong) await expect(fixture.start(mirror)).rejects.toThrow(why)
    expect(await fixture.mirrors.list()).toEqual([])
  })
})

test('starting a mirror reports each pattern that matches nothing yet', async () => {
  await withKafkaSource(1, async (fixture) => {
    for (const name of ['orders', 'orders.secret', '__own']) fixture.log(name)
    for (const group of ['billing', 'audit']) fixture.kafka.commit(group, 'orders-0', 0)
    const { problems } = await fixture.start({
      groups: 'billing,audit,billing;audit',
      topics: 'orders.*,audit,__own',
      except: '.*secret,secret*',
    })
    expect(problems.map((one) => one.split(/ no (?:topic|group)/)[0])).toEqual([
      'The pattern audit matches',
      'The pattern __own matches',
      'The pattern secret* excludes',
      'The pattern billing;audit matches',
    ])
  })
})

test('the bandwidth limit applies to all brokers together', async () => {
  await withKafkaSource(3, async (fixture) => {
    for (const log of fixture.kafka.create('orders', 3).logs)
      for (let count = 0; count < 100; count++)
        log.write({ values: ['x'.repeat(470)], timestampMs: fixture.wallMs() })
    const beganAtMs = fixture.brokers.nowMs()
    await fixture.start({ bytesPerSecondMax: 60_000 })
    await fixture.eventually(async () =>
      (await fixture.mirrors.describe()).topics[0]?.partitions.every(
        ({ state }) => state === 'caught-up',
      ),
    )
    const seconds = (fixture.brokers.nowMs() - beganAtMs) / 1000
    expect(seconds).toBeGreaterThan(4.4)
    expect(seconds).toBeLessThan(7)
  })
})

test('ACLs follow the source except for cluster ACLs, and users are listed by name', async () => {
  const settings = {
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:ANONYMOUS',
  }
  await withKafkaSource(
    1,
    async (fixture) => {
      const { kafka, client } = fixture
      const entry = (
        resourceType: Acl['resourceType'],
        name: string,
        patternType: Acl['patternType'] = 'literal',
      ): Acl => ({
        resourceType,
        name,
        patternType,
        principal: 'User:ann',
        host: '*',
        operation: 'all',
        permission: 'allow',
      })
      const here = entry('group', 'billing')
      await client.admin.acls.add([here])
      fixture.log()
      kafka.users = ['ann']
      kafka.acls = [
        here,
        entry('topic', 'ord', 'prefixed'),
        entry('topic', 'others'),
        entry('cluster', 'kafka-cluster'),
        entry('transactional-id', 't'),
      ]
      await fixture.start()
      const names = async (): Promise<string> =>
        (await client.admin.acls.list())
          .map(({ name }) => name)
          .toSorted()
          .join()
      expect(await names()).toBe('billing,ord,t')
      expect((await fixture.mirrors.describe()).usersWithoutPassword).toEqual(['ann'])
      kafka.acls = []
      await fixture.eventually(async () => (await names()) === 'billing')
    },
    settings,
  )
})

test('the source’s TLS key is never shown and is erased when the mirror stops, and a new start resumes mirroring', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.fill(fixture.log(), 2)
    await fixture.start({ tls: { key: 'MARKED', passphrase: 'MARKED' } })
    await fixture.awaitState('caught-up')
    const image = () => fixture.brokers.cluster.partsOf(fixture.brokers.node(1))?.metadata.current()
    const stored = (): string => JSON.stringify([...(image()?.mirrors.sources.values() ?? [])])
    const whole = (node: MetadataNode): unknown => [node.value, node.children().map(whole)]
    const now = image()
    const shown = [
      await fixture.mirrors.list(),
      now && whole(describeImage(now)),
      fixture.brokers.cluster.telemetry.lines(),
    ]
    expect(stored()).toContain('MARKED')
    expect(JSON.stringify(shown)).not.toContain('MARKED')
    await fixture.mirrors.stop()
    fixture.fill(fixture.log(), 2)
    await fixture.brokers.sleep(2000)
    expect(await fixture.awaitState('waiting')).toMatchObject({
      endOffset: 2,
      message: 'the mirror is stopped',
    })
    expect(stored()).not.toContain('MARKED')
    await fixture.start()
    expect(await fixture.awaitState('caught-up')).toMatchObject({ endOffset: 4 })
  })
})

test('records that the source accepted are mirrored, even if they exceed the size or timestamp limits for producers', async () => {
  await withKafkaSource(3, async (fixture) => {
    const limits = {
      'max.message.bytes': '1000',
      'message.timestamp.before.max.ms': '1000',
      'retention.ms': '-1',
    }
    fixture.kafka.create('orders', 1, limits)
    for (const timestampMs of [-1, 1, 2 * fixture.wallMs()])
      fixture.log().write({ values: ['v'], timestampMs })
    fixture.log().write({ values: ['x'.repeat(3_000_000)], timestampMs: 1 })
    await fixture.start()
    await fixture.awaitState('caught-up')
    expect(await fixture.differences()).toEqual([])
  })
})

test('records with timestamps in nanoseconds are mirrored, and survive a restart', async () => {
  await withKafkaSource(1, async (fixture) => {
    for (const timestampMs of [1.79e18, -1.79e18, 1.8e18, 1])
      fixture.log().write({ values: ['v'], timestampMs })
    await fixture.start()
    await fixture.awaitState('caught-up')
    const { cluster } = fixture.brokers
    for (const { log } of replicasOf(cluster, 'orders', 0)) await log.roll()
    fixture.fill(fixture.log(), 1)
    await fixture.brokers.sleep(2000)
    for (const { log } of replicasOf(cluster, 'orders', 0)) await log.roll()
    await fixture.brokers.sleep(60_000)
    cluster.stop(fixture.brokers.node(1), 'kill')
    cluster.start(fixture.brokers.node(1))
    expect(await fixture.read()).toEqual(['0:v', '1:v', '2:v', '3:v', '4:4'])
    const [latest] = await fixture.client.admin.listOffsets('orders', { type: 'max-timestamp' })
    expect(latest?.offset).toBe(2)
    expect(await fixture.differences()).toEqual([])
  })
})

test('hundreds of groups are mirrored, and an unavailable source broker delays only its own groups', async () => {
  await withKafkaSource(1, async (fixture) => {
    fixture.fill(fixture.log(), 3)
    const groups = Array.from({ length: 450 }, (_, index) => `group-${index}`)
    for (const group of groups) {
      fixture.kafka.commit(group, 'orders-0', 2)
      fixture.kafka.commit(group, 'orders-7', 2)
    }
    fixture.kafka.outages.set(2, 'down')
    await fixture.start()
    const count = async (): Promise<number> => (await fixture.client.admin.groups.list()).length
    await fixture.eventually(async () => (await count()) === 225)
    await expect(fixture.mirrors.promote({ timeoutMs: 4000 })).rejects.toThrow(
      /some groups are not copied: kafka-2:9092 refuses/,
    )
    fixture.kafka.outages.clear()
    await fixture.mirrors.promote()
    expect(await count()).toBe(450)
  })
})
