/** Tests replication between brokers: ISR changes, failover, truncation and latency. */
import { expect, test } from 'vitest'
import { type Endpoint } from '../../../../src/protocol/core/api/endpoint.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { nodeId, type Offset } from '../../../../src/base/id.ts'
import { type ReplicaFetchRequest } from '../../../../src/protocol/core/api/replica-fetch.ts'
import { type HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { type Interceptor, interceptedTransport } from '../../client/start-cluster.ts'
import { alter, offsetsOf, withBrokers, type BrokerFixture } from '../broker/broker-fixture.ts'

async function bytesOf(hosted: HostedPartition | undefined): Promise<Uint8Array> {
  const slices: Uint8Array[] = []
  let from: Offset | undefined = hosted?.log.startOffset()
  while (hosted !== undefined && from !== undefined && from < hosted.log.endOffset()) {
    const read = await hosted.log.read({ from, bytesMax: 100_000 })
    slices.push(...read.slices)
    from = read.nextOffset
  }
  return concatBytes(slices)
}

async function inSync(fixture: BrokerFixture, topic: string, count: number): Promise<void> {
  while ((await fixture.describe(topic)).isr.length !== count) await fixture.sleep(10)
}

test('a killed follower is detected and leaves the ISR long before its session expires', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    fixture.cluster.stop(fixture.node(3), 'kill')
    const before = fixture.nowMs()
    expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 1 })
    expect(fixture.nowMs() - before).toBeLessThan(1500)
    expect((await fixture.describe('t')).isr).toEqual([1, 2])
  })
})

test('a restarted replica catches up, rejoins the ISR and has identical bytes', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    fixture.cluster.stop(fixture.node(3), 'power-loss')
    await inSync(fixture, 't', 2)
    for (let count = 0; count < 20; count++) {
      await fixture.produce(1, id, { values: ['x'.repeat(1000)] })
    }
    fixture.cluster.start(fixture.node(3))
    await inSync(fixture, 't', 3)
    const leading = await bytesOf(fixture.replica(1, 't'))
    expect(leading.length).toBeGreaterThan(20_000)
    expect(await bytesOf(fixture.replica(3, 't'))).toEqual(leading)
  })
})

test('acknowledged records survive a leader crash, and the next leader appends after them', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    for (let count = 0; count < 5; count++) await fixture.produce(1, id)
    fixture.cluster.stop(fixture.node(1), 'power-loss')
    while ((await fixture.describe('t')).leader === 1) await fixture.sleep(10)
    const next = await fixture.leaderOf('t')
    expect(await fixture.produce(next, id)).toMatchObject({ baseOffset: 5 })
    expect(offsetsOf(await fixture.fetch(next, id))).toEqual([0, 1, 2, 3, 4, 5])
  })
})

test('a partitioned leader truncates its uncommitted records when it returns', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    const { links } = fixture.cluster.network
    const [own, ...others] = fixture.cluster.nodes.map(({ host }) => host)
    for (const other of others) {
      links.cut(own ?? '', other)
      links.cut(other, own ?? '')
    }
    await fixture.produce(1, id, { acks: 1, values: ['lost'] })
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(2)
    await fixture.until(() => fixture.replica(2, 't')?.state.registration()?.leader !== 1)
    const next = fixture.replica(2, 't')?.state.registration()?.leader ?? 2
    await fixture.until(
      () => fixture.replica(next, 't')?.state.leader()?.hasEnoughInSync() === true,
    )
    expect(await fixture.produce(next, id, { values: ['kept'] })).toMatchObject({ baseOffset: 1 })
    links.healAll()
    await inSync(fixture, 't', 3)
    expect(await bytesOf(fixture.replica(1, 't'))).toEqual(
      await bytesOf(fixture.replica(next, 't')),
    )
  })
})

test('a broker that becomes leader with writes in flight commits them without a new produce', async () => {
  const settings = { 'auto.leader.rebalance.enable': 'false' }
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3])
      await fixture.produce(1, id)
      fixture.cluster.stop(fixture.node(1), 'kill')
      await inSync(fixture, 't', 2)
      fixture.cluster.start(fixture.node(1))
      await inSync(fixture, 't', 3)
      const { disk } = fixture.node(1).machine
      disk.latencyFactor = 20_000 // The next write takes about 400 ms.
      const sending = fixture.produce(await fixture.leaderOf('t'), id)
      await fixture.until(() => fixture.replica(1, 't')?.log.endOffset() === 2)
      disk.latencyFactor = 1
      await fixture.request(2, 'elect-leaders', {})
      await fixture.until(() => fixture.replica(1, 't')?.state.leader() !== undefined)
      expect(fixture.replica(1, 't')?.log.durableOffset()).toBe(1)
      await sending
      await fixture.until(() => fixture.replica(1, 't')?.state.highWatermark() === 2)
    },
    settings,
  )
})

test('a broker that was unregistered and returns without a restart is fetched from at once', async () => {
  await withBrokers(3, async (fixture) => {
    // Each topic wakes the idle fetcher of broker 1, which starts a new fetch session.
    for (let index = 0; index < 20; index++) {
      const name = `earlier-${index}`
      await fixture.produce(3, await fixture.topic(name, [3, 1]))
      await fixture.request(1, 'delete-topics', { names: [name] })
      await fixture.sleep(3000)
    }
    const { links } = fixture.cluster.network
    for (const id of [1, 2]) {
      links.cut(fixture.node(3).host, fixture.node(id).host)
      links.cut(fixture.node(id).host, fixture.node(3).host)
    }
    const unregister = async () => fixture.request(1, 'unregister-broker', { brokerId: nodeId(3) })
    while (!(await unregister()).ok) await fixture.sleep(500)
    links.healAll()
    await fixture.sleep(20_000)
    const id = await fixture.topic('t', [3, 1])
    const before = fixture.nowMs()
    expect(await fixture.produce(3, id)).toMatchObject({ baseOffset: 0 })
    expect(fixture.nowMs() - before).toBeLessThan(500)
  })
})

test('a controlled shutdown moves leadership before the broker stops', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    const before = fixture.nowMs()
    await fixture.node(1).node?.shutdown()
    expect(fixture.nowMs() - before).toBeLessThan(1500)
    fixture.cluster.stop(fixture.node(1), 'kill')
    const { leader = 0, isr } = await fixture.describe('t')
    expect(isr).not.toContain(1)
    expect(await fixture.produce(leader, id)).toMatchObject({ baseOffset: 1 })
  })
})

test('a deleted topic is removed from the broker, and a recreated one starts empty', async () => {
  await withBrokers(1, async (fixture) => {
    const first = await fixture.topic('t', [1])
    await fixture.produce(1, first)
    await fixture.request(1, 'delete-topics', { names: ['t'] })
    await fixture.until(() => fixture.replica(1, 't') === undefined)
    const second = await fixture.topic('t', [1])
    expect(second).not.toBe(first)
    expect(fixture.replica(1, 't')?.log.endOffset()).toBe(0)
    expect(await fixture.produce(1, first)).toMatchObject({
      error: { code: 'UNKNOWN_TOPIC_OR_PARTITION' },
    })
  })
})

test('a failed write ends leadership and reports an unknown outcome', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id)
    const { disk } = fixture.node(1).machine
    disk.faults.inject({ on: 'write', code: 'io', afterCount: 0, pathPrefix: '/data' })
    const outcome = await fixture.produce(1, id)
    expect(['KAFKA_STORAGE_ERROR', 'UNKNOWN_OUTCOME']).toContain(outcome.error?.code)
    while ((await fixture.describe('t')).leader === 1) await fixture.sleep(10)
    expect((await fixture.produce(await fixture.leaderOf('t'), id)).error).toBeUndefined()
  })
})

test('a flush=interval topic does not wait for the fsyncs of another topic', async () => {
  await withBrokers(3, async (fixture) => {
    const synced = await fixture.topic('synced', [1, 2, 3])
    const written = await fixture.topic('written', [1, 2, 3], { flush: 'interval' })
    for (const id of [synced, written]) await fixture.produce(1, id)
    fixture.cluster.slowDisks(500) // A write takes about 10 ms, and an fsync 100 ms.
    const completed: string[] = []
    const syncing = fixture.produce(1, synced).then(() => completed.push('synced'))
    await fixture.sleep(5)
    const writing = fixture.produce(1, written).then(() => completed.push('written'))
    await Promise.all([syncing, writing])
    expect(completed).toEqual(['written', 'synced'])
    await alter(fixture, 1, 'written', { key: 'flush', value: 'ack' })
    expect(await fixture.produce(1, written)).toMatchObject({ baseOffset: 2 })
  })
})

test('the high watermark reaches followers with the next records, or shortly after if none arrive', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.sleep(100)
    const before = fixture.served.length
    for (let count = 0; count < 100; count++) {
      await fixture.produce(1, id)
      await fixture.sleep(count % 10 === 0 ? 100 : 3) // Pauses between bursts cost no extra fetch.
    }
    const fetches = fixture.served.slice(before).filter(({ api }) => api === 'replica-fetch')
    expect(fetches).toHaveLength(200) // One per record and follower.
    await fixture.sleep(225)
    for (const follower of [2, 3])
      expect(fixture.replica(follower, 't')?.state.highWatermark()).toBe(100)
  })
})

test.each([
  ['interval', 2],
  ['ack', 5],
])(
  'no timer delays a record on its way from producer to consumer, with flush=%s',
  async (flush, latencyMsMax) => {
    await withBrokers(3, async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3], { flush })
      await fixture.sleep(100)
      for (let count = 0; count < 200; count++) {
        const sentAtMs = fixture.nowMs()
        const reading = fixture.fetch(1, id, { from: count, waitMs: 1000 })
        await fixture.produce(1, id)
        expect(offsetsOf(await reading)).toEqual([count])
        // Four hops of at most 0.3 ms, plus the slowest write of the simulated disk.
        expect(fixture.nowMs() - sentAtMs).toBeLessThan(latencyMsMax)
        await fixture.sleep((count * 0.37) % 16)
      }
    })
  },
)

const inLowerCase = (one: Endpoint): Endpoint => ({ ...one, listener: one.listener.toLowerCase() })

test.each([
  ['in a different case', (one: Endpoint) => [inLowerCase(one)]],
  [
    'exactly, after a listener that differs only in case',
    (one: Endpoint) => [{ ...inLowerCase(one), port: 1 }, one],
  ],
])(
  'a follower finds a leader that spells the inter-broker listener %s',
  async (_name, advertised) => {
    const between: Interceptor = async (api, forward, request) => {
      const { endpoints = [] } = request as { readonly endpoints?: readonly Endpoint[] }
      if (api === 'register-broker')
        Object.assign(request as object, { endpoints: endpoints.flatMap(advertised) })
      return forward()
    }
    await withBrokers(
      2,
      async (fixture) => {
        await fixture.produce(1, await fixture.topic('t', [1, 2]))
        expect(fixture.replica(2, 't')?.log.endOffset()).toBe(1)
      },
      {},
      (_, __, ports) => ({ ...ports, transport: interceptedTransport(ports.transport, between) }),
    )
  },
)

test('a record that a follower has fetched is not committed until the follower reports it as durable', async () => {
  let isSyncing = true
  const between: Interceptor = async (api, forward, request) => {
    if (api === 'replica-fetch' && isSyncing)
      for (const position of (request as ReplicaFetchRequest).positions)
        Object.assign(position, { durableOffset: 0 })
    return forward()
  }
  await withBrokers(
    2,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2])
      await fixture.produce(1, id, { acks: 1 })
      await fixture.sleep(100)
      expect(fixture.replica(2, 't')?.log.endOffset()).toBe(1)
      expect(fixture.replica(1, 't')?.state.highWatermark()).toBe(0)
      isSyncing = false
      await fixture.produce(1, id)
      expect(fixture.replica(1, 't')?.state.highWatermark()).toBe(2)
    },
    {},
    (_, __, ports) => ({ ...ports, transport: interceptedTransport(ports.transport, between) }),
  )
})
