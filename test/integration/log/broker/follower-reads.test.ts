/** Tests fetch from follower (KIP-392), with single requests and with the SDK. Broker 1 leads, and broker 2 is in rack b. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { epoch, offset, partitionIndex, type TopicId } from '../../../../src/base/id.ts'
import {
  type FetchRequest,
  type FetchResponse,
  type PartitionFetched,
} from '../../../../src/protocol/core/api/fetch.ts'
import { rackAwareSelector } from '../../../../src/config/settings/replication-settings.ts'
import { type ClientOptions } from '../../../../src/client/client.ts'
import { Channel } from '../../../../src/ports/transport.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'
import {
  numbers,
  storeSettings,
  TieredFixture,
} from '../../features/tiered-storage/tiered/tiered-fixture.ts'
import { BrokerFixture, offsetsOf } from './broker-fixture.ts'
import { corruptSegments } from './corrupt-segments.ts'

async function withRacks(
  work: (fixture: RackFixture) => Promise<void>,
  settings: Readonly<Record<string, string>> = {},
): Promise<void> {
  await onCluster(
    3,
    async (cluster) => {
      const brokers = new BrokerFixture(cluster.cluster, [])
      await work(new RackFixture(cluster, brokers, await brokers.topic('t', [1, 2, 3])))
    },
    {
      isSplit: true,
      racks: ['a', 'b', 'c'],
      settings: {
        'replica.selector.class': rackAwareSelector,
        'replica.lag.time.max.ms': '3000',
        'auto.leader.rebalance.enable': 'false',
        ...settings,
      },
    },
  )
}

/** What a consumer has received, and the broker of each response with records. */
interface Reading extends AsyncDisposable {
  readonly offsets: readonly number[]
  readonly sources: readonly string[]
  readonly errors: readonly unknown[]
}

type FetchOptions = Partial<FetchRequest> & { readonly leaderEpoch?: number }

class RackFixture {
  readonly on: ClusterFixture
  readonly brokers: BrokerFixture
  readonly topicId: TopicId

  constructor(on: ClusterFixture, brokers: BrokerFixture, topicId: TopicId) {
    this.on = on
    this.brokers = brokers
    this.topicId = topicId
  }

  /** Produces batches of one record, and waits until the followers know that they are committed. */
  async produce(count: number, value = 'value'): Promise<void> {
    for (let left = count; left > 0; left--)
      expect(await this.brokers.produce(1, this.topicId, { values: [value] })).not.toHaveProperty(
        'error',
      )
    await this.on.sleep(50)
  }

  /** The request of a consumer in rack b. */
  requestAt(from: number, { leaderEpoch, ...request }: FetchOptions = {}): FetchRequest {
    const entry = {
      topicId: this.topicId,
      partition: partitionIndex(0),
      fetchOffset: offset(from),
      bytesMax: 1e6,
      ...(leaderEpoch !== undefined && { leaderEpoch: epoch(leaderEpoch) }),
    }
    const limits = { waitMsMax: 0, bytesMin: 1, bytesMax: 1e6, isolation: 'committed' } as const
    return { ...limits, rack: 'b', partitions: [entry], ...request }
  }

  async fetch(
    broker: number,
    from: number,
    options?: FetchOptions,
  ): Promise<PartitionFetched | undefined> {
    const body = this.requestAt(from, options)
    const outcome = await this.brokers.request(broker, 'fetch', body)
    if (!outcome.ok) throw new Error(outcome.message)
    return outcome.value.partitions[0]
  }

  /** Starts an SDK consumer in rack b that fails rather than resets. `isReachable` can hide brokers from it. */
  consume(
    topic = 't',
    options: ClientOptions & { isReachable?: (host: string) => boolean } = {},
  ): Reading {
    const { isReachable = () => true, ...clientOptions } = options
    const [offsets, sources, errors] = [[] as number[], [] as string[], [] as unknown[]]
    const { transport } = this.on.cluster.clientPorts()
    const connect: typeof transport.connect = (to) => {
      const channel = transport.connect(isReachable(to.host) ? to : { ...to, port: 1 })
      const request = async (...call: Parameters<Channel['request']>) => {
        const outcome = await channel.request(...call)
        const isFetched = call[0] === 'fetch' && outcome.ok
        if (
          isFetched &&
          (outcome.value as FetchResponse).partitions.some(({ records }) => records.length > 0)
        )
          sources.push(to.host)
        return outcome
      }
      return Channel.from(channel, request as Channel['request'])
    }
    const client = this.on.newClient(
      { rack: 'b', ...clientOptions },
      { transport: { ...transport, connect } },
    )
    const reading = (async () => {
      const consumer = client.consumer({ from: 'earliest', outOfRange: 'fail' })
      for await (const record of consumer.subscribe(topic)) offsets.push(record.offset)
    })().catch((cause: unknown) => errors.push(cause))
    const close = async (): Promise<void> => {
      await client.close()
      await reading
    }
    return { offsets, sources, errors, [Symbol.asyncDispose]: close }
  }

  /** Produces one more record, and returns the broker from which the consumer receives it. */
  async sourceOfNext({ offsets, sources }: Reading): Promise<string | undefined> {
    await this.produce(1)
    const end = this.brokers.replica(1, 't')?.log.endOffset()
    await this.on.until(() => offsets.length === end)
    expect(offsets).toEqual(offsets.map((_, index) => index))
    return sources.at(-1)
  }

  cut(one: number, other: number): void {
    this.on.cluster.network.links.cut(`node-${one}`, `node-${other}`)
    this.on.cluster.network.links.cut(`node-${other}`, `node-${one}`)
  }
}

const sentBack = { preferredReadReplica: 1, records: [] }

test('the leader redirects only a consumer whose rack has a follower, and that follower serves it', async () => {
  await withRacks(async (fixture) => {
    await fixture.produce(2)
    const before = fixture.on.nowMs()
    const redirect = await fixture.fetch(1, 2, { waitMsMax: 5000 })
    expect(redirect).toMatchObject({ preferredReadReplica: 2, highWatermark: 2, records: [] })
    expect(fixture.on.nowMs() - before).toBeLessThan(10)
    expect(offsetsOf(await fixture.fetch(2, 0))).toEqual([0, 1])
    for (const rack of ['a', 'unknown', ''])
      expect(offsetsOf(await fixture.fetch(1, 0, { rack }))).toEqual([0, 1])
    expect((await fixture.fetch(2, 0, { rack: '' }))?.error?.code).toBe('NOT_LEADER_OR_FOLLOWER')
    expect((await fixture.brokers.fetch(2, fixture.topicId))?.error?.code).toBe(
      'NOT_LEADER_OR_FOLLOWER',
    )
    // A full response of Kafka's protocol lists idle partitions too.
    expect(await fixture.fetch(2, 2)).toBeUndefined()
    expect(await fixture.fetch(2, 2, { needsAllOffsets: true })).toMatchObject({ highWatermark: 2 })

    // The only record of a quiet partition reaches a waiting consumer without another produce.
    const waiting = fixture.fetch(2, 2, { waitMsMax: 20_000 })
    await fixture.on.sleep(3000)
    await fixture.brokers.produce(1, fixture.topicId)
    const committedAtMs = fixture.on.nowMs()
    expect(offsetsOf(await waiting)).toEqual([2])
    expect(fixture.on.nowMs() - committedAtMs).toBeLessThan(25)

    // Only the leader reports an offset as out of range.
    await using client = fixture.on.newClient()
    await client.admin.deleteRecords('t', [{ partition: 0, before: 1 }])
    for (const from of [0, 4]) {
      const fetched = await fixture.fetch(2, from)
      expect(fetched).toMatchObject(sentBack)
      expect(fetched).not.toHaveProperty('error')
      expect((await fixture.fetch(1, from))?.error?.code).toBe('OFFSET_OUT_OF_RANGE')
    }
    expect((await fixture.fetch(2, 1, { leaderEpoch: 9 }))?.error?.code).toBe(
      'NOT_LEADER_OR_FOLLOWER',
    )
  })
})

test('a former leader serves the consumers that were sent back to it, whatever their rack', async () => {
  await withRacks(async (fixture) => {
    const { brokers, on } = fixture
    await fixture.produce(2)
    await using client = on.newClient()
    await client.admin.reassignments.start([{ topic: 't', partition: 0, replicas: [3, 1, 2] }])
    await client.admin.electLeaders()
    await on.until(() => brokers.replica(1, 't')?.state.following()?.leaderId === 3)
    await on.sleep(100)
    // Like kafkajs, which keeps a preferred replica for minutes, this consumer sends no leader epoch.
    expect(offsetsOf(await fixture.fetch(1, 0))).toEqual([0, 1])
    expect(await fixture.fetch(1, 9)).toMatchObject({ preferredReadReplica: 3 })
  })
})

test('with the default selector, the leader serves every rack', async () => {
  await withRacks(
    async (fixture) => {
      await using reading = fixture.consume()
      expect(await fixture.sourceOfNext(reading)).toBe('node-1')
    },
    { 'replica.selector.class': '' },
  )
})

test('a follower never serves records that a new leader truncates, and a failover ends its long polls', async () => {
  await withRacks(async (fixture) => {
    const { brokers, on, topicId } = fixture
    await fixture.produce(1)
    fixture.cut(1, 3)
    await brokers.produce(1, topicId, { acks: 1 })
    await on.until(() => brokers.replica(2, 't')?.log.endOffset() === 2)
    expect(offsetsOf(await fixture.fetch(2, 0, { isolation: 'uncommitted' }))).toEqual([0])
    const leaderEpoch = present(brokers.replica(2, 't')?.state.registration(), 'state').leaderEpoch
    const waiting = fixture.fetch(2, 1, { leaderEpoch, waitMsMax: 25_000 })
    on.cluster.stop(brokers.node(1), 'kill')
    await on.until(() => brokers.replica(2, 't')?.state.registration()?.leaderEpoch !== leaderEpoch)
    expect(offsetsOf(await waiting)).toEqual([])
    expect((await fixture.fetch(2, 1, { leaderEpoch }))?.error?.code).toBe('FENCED_LEADER_EPOCH')
  })
})

test('a follower discards what it was reading while its log was truncated', async () => {
  await withRacks(async (fixture) => {
    await fixture.produce(2)
    const follower = present(fixture.brokers.replica(2, 't'), 'the follower')
    const read = follower.log.read.bind(follower.log)
    // A read from disk can outlast a truncation. This one removes nothing, so the follower is healthy afterwards.
    follower.log.read = async (query) => {
      follower.log.read = read
      const result = await read(query)
      await follower.truncate(async (log) => log.truncateTo(log.endOffset()))
      return result
    }
    const fetched = await fixture.fetch(2, 0)
    expect(fetched).toMatchObject({ records: [] })
    expect(fetched).not.toHaveProperty('preferredReadReplica')
    expect(offsetsOf(await fixture.fetch(2, 0))).toEqual([0, 1])
  })
})

test('a follower holds back an open transaction, and hides an aborted one', async () => {
  await withRacks(
    async (fixture) => {
      await using client = fixture.on.newClient()
      await using reading = fixture.consume()
      const producer = client.producer({ transactionalId: 'x' })
      const aborting = producer.transaction(async (transaction) => {
        await transaction.send('t', { value: 'aborted' })
        await fixture.produce(1)
        expect(await fixture.fetch(2, 0)).toMatchObject({
          highWatermark: 2,
          lastStableOffset: 0,
          records: [],
        })
        expect(offsetsOf(await fixture.fetch(2, 0, { isolation: 'uncommitted' }))).toEqual([0, 1])
        throw new Error('abort this transaction')
      })
      await expect(aborting).rejects.toThrow('abort this transaction')
      await fixture.on.until(() => reading.offsets.length > 0)
      expect(reading).toMatchObject({ offsets: [1], sources: ['node-2'] })
      expect(await fixture.fetch(2, 0, { skipsAborted: true })).toMatchObject({
        aborted: [{ first: 0 }],
      })
    },
    { 'transaction.state.log.num.partitions': '1' },
  )
})

test('a consumer leaves a follower that falls out of sync, dies or is reassigned, and returns to it', async () => {
  await withRacks(async (fixture) => {
    const { brokers, on } = fixture
    await using admin = on.newClient()
    await fixture.produce(1)
    await using reading = fixture.consume()
    const reassign = async (replicas: readonly number[]): Promise<unknown> =>
      admin.admin.reassignments.start([{ topic: 't', partition: 0, replicas }])
    const outages: readonly (readonly [() => unknown, () => unknown])[] = [
      [
        () => {
          fixture.cut(1, 2)
        },
        () => {
          on.cluster.network.links.healAll()
        },
      ],
      [
        () => {
          on.cluster.stop(brokers.node(2), 'kill')
        },
        () => {
          on.cluster.start(brokers.node(2))
        },
      ],
      [async () => reassign([1, 3]), async () => reassign([1, 2, 3])],
    ]
    for (const [begin, end] of outages) {
      expect(await fixture.sourceOfNext(reading)).toBe('node-2')
      await begin()
      await on.sleep(500)
      expect(await fixture.sourceOfNext(reading)).toBe('node-1')
      await end()
      await on.until(() => brokers.replica(1, 't')?.state.registration()?.isr.length === 3)
      await on.sleep(6000)
    }
    expect(await fixture.sourceOfNext(reading)).toBe('node-2')
    expect(reading.errors).toEqual([])
  })
})

test('a follower outside the ISR sends consumers back, after a short delay', async () => {
  await withRacks(async (fixture) => {
    const { brokers, on } = fixture
    await fixture.produce(1)
    // Only replication stops, so the follower keeps its session and its metadata.
    const paused = brokers.replica(2, 't')?.whilePaused(async () => on.sleep(20_000))
    const waiting = fixture.fetch(2, 1, { waitMsMax: 25_000 })
    const before = on.nowMs()
    await fixture.produce(2)
    expect(await waiting).toMatchObject(sentBack)
    expect(on.nowMs() - before).toBeLessThan(6000)
    const again = on.nowMs()
    expect(await fixture.fetch(2, 0, { waitMsMax: 500 })).toMatchObject(sentBack)
    expect(on.nowMs() - again).toBeGreaterThanOrEqual(100)
    expect(offsetsOf(await fixture.fetch(1, 0))).toEqual([0, 1, 2])
    await paused
  })
})

test('an in-sync follower that misses the high watermark sends consumers back, and the leader keeps them', async () => {
  await withRacks(async (fixture) => {
    const { brokers, on } = fixture
    await fixture.produce(1)
    await brokers.produce(1, fixture.topicId)
    const paused = brokers.replica(2, 't')?.whilePaused(async () => on.sleep(20_000))
    await on.sleep(5000)
    expect(brokers.replica(2, 't')?.state.registration()?.isr).toContain(2)
    expect(brokers.replica(2, 't')?.state.highWatermark()).toBe(1)
    expect(await fixture.fetch(2, 1)).toMatchObject(sentBack)
    expect(offsetsOf(await fixture.fetch(1, 1))).toEqual([1])
    await paused
  })
})

test('a follower that only clients can reach sends them back, although its metadata shows it in sync', async () => {
  await withRacks(async (fixture) => {
    await fixture.produce(1)
    for (const other of [1, 3, 4, 5, 6]) fixture.cut(2, other)
    await fixture.produce(1)
    await fixture.on.sleep(1000)
    expect(fixture.brokers.replica(2, 't')?.state.registration()?.isr).toContain(2)
    expect(await fixture.fetch(2, 1)).toMatchObject(sentBack)
    expect(offsetsOf(await fixture.fetch(1, 1))).toEqual([1])
  })
})

test('the SDK reads from the leader if it cannot reach a healthy follower', async () => {
  await withRacks(async (fixture) => {
    await fixture.produce(1)
    await using reading = fixture.consume('t', { isReachable: (host) => host !== 'node-2' })
    expect(await fixture.sourceOfNext(reading)).toBe('node-1')
  })
})

test('a consumer that meets corruption on a follower loses nothing, and the follower repairs its log', async () => {
  await withRacks(
    async (fixture) => {
      const { brokers, on } = fixture
      await fixture.produce(60, 'x'.repeat(24_000))
      await on.sleep(1500)
      corruptSegments(brokers.node(2).machine.disk, 'body')
      await using reading = fixture.consume()
      await fixture.sourceOfNext(reading)
      expect(on.cluster.telemetry.lines()).toContainEqual(
        expect.objectContaining({ node: 'node-2', event: 'range-repaired' }),
      )
      await on.sleep(6000)
      await using later = fixture.consume()
      await fixture.sourceOfNext(later)
      expect(new Set(later.sources)).toEqual(new Set(['node-2']))
    },
    { 'log.tail.cache.bytes': '100000' },
  )
})

test('the leader serves tiered records, and the follower the local ones after them', async () => {
  await withRacks(async (fixture) => {
    const store = new TieredFixture(fixture.on)
    await store.create([1, 2, 3], {}, 'old')
    await store.send(0, 20, 'old')
    await store.awaitLocalStart([1, 2, 3], 20, 'old')
    await using reading = fixture.consume('old')
    await fixture.on.until(() => reading.offsets.length === 20)
    expect(new Set(reading.sources)).toEqual(new Set(['node-1']))
    await store.send(20, 21, 'old')
    await fixture.on.until(() => reading.offsets.length === 21)
    expect(reading.offsets.map(String)).toEqual(numbers(0, 21))
    expect(reading.sources.at(-1)).toBe('node-2')
  }, storeSettings)
})

test('a follower enforces quotas and ACLs', async () => {
  await withRacks(
    async (fixture) => {
      const { on } = fixture
      await using client = on.newClient()
      const acl = {
        resourceType: 'topic',
        patternType: 'literal',
        name: 't',
        principal: 'User:ann',
        host: '*',
        operation: 'read',
      } as const
      await client.admin.acls.add([{ ...acl, permission: 'allow' }])
      await client.admin.quotas.set({ user: 'ann' }, { consumer_byte_rate: 10_000 })
      await fixture.produce(10, 'x'.repeat(10_000))
      const before = on.nowMs()
      await using reading = fixture.consume('t', { clientId: 'User:ann' })
      await on.until(() => reading.offsets.length === 10)
      expect(on.nowMs() - before).toBeGreaterThan(5000)
      expect(new Set(reading.sources)).toEqual(new Set(['node-2']))
      await client.admin.acls.add([{ ...acl, permission: 'deny' }])
      await on.until(() => reading.errors.length > 0)
      expect(reading.errors).toMatchObject([{ code: 'TOPIC_AUTHORIZATION_FAILED' }])
      const hello = { protocolMin: 1, protocolMax: 1, clientId: 'User:ann', features: [] }
      const denied = await fixture.brokers.request(2, 'fetch', fixture.requestAt(0), { hello })
      expect(denied).toMatchObject({
        value: { partitions: [{ error: { code: 'TOPIC_AUTHORIZATION_FAILED' }, records: [] }] },
      })
    },
    {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ANONYMOUS',
    },
  )
})

test('a follower that shuts down sends a waiting consumer back before it exits', async () => {
  await withRacks(async (fixture) => {
    await fixture.produce(1)
    const waiting = fixture.fetch(2, 1, { waitMsMax: 5000 })
    await fixture.on.sleep(10)
    await fixture.brokers.node(2).node?.shutdown()
    expect(await waiting).toMatchObject(sentBack)
  })
})
