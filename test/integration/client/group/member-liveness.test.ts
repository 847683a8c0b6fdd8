/**
 * Tests how a group treats a member that loses its connection or stalls. The connection is a liveness signal: a dead
 * member is replaced quickly, and a member that reconnects in time keeps its partitions.
 */
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type GroupConsumer } from '../../../../src/client/group/group-consumer.ts'
import { type GroupEvent } from '../../../../src/client/group/group-options.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { Channel, type Transport } from '../../../../src/ports/transport.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import {
  type Interceptor,
  interceptedClient,
  startCluster,
  interceptedTransport,
} from '../start-cluster.ts'

/** Returns a client on a separate host. `disconnect` closes its connections and blocks new ones until `heal`. */
function flakyClient(cluster: TestCluster) {
  const parts = cluster.parts()
  const { transport, ...ports } = parts.clientPorts()
  const open = new Set<() => Promise<void>>()
  let isDisconnected = false
  let losesHeartbeatResponses = false
  const disconnected = new Notifier()
  const connect: Transport['connect'] = (to) => {
    let channel: Channel | undefined
    const disconnect = async (): Promise<void> => {
      const closing = channel
      channel = undefined
      await closing?.close()
    }
    open.add(disconnect)
    const current = { peer: () => channel?.peer(), close: async () => channel?.close() }
    return Channel.from(current, async (api, request, options) => {
      if (isDisconnected) throw new TransportFault('disconnected', 'the network is down')
      channel ??= transport.connect(to)
      const response = await channel.request(api, request, options)
      if (!losesHeartbeatResponses || api !== 'consumer-group-heartbeat') return response
      await disconnected.until(() => isDisconnected, {})
      throw new TransportFault('timeout', 'the broker does not respond')
    })
  }
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const client = new Client({ bootstrap }, { ...ports, transport: { ...transport, connect } })
  const disconnect = async (): Promise<void> => {
    isDisconnected = true
    disconnected.notify()
    await Promise.all(Array.from(open, async (each) => each()))
  }
  const heal = ({ isSlow = false } = {}): void => {
    isDisconnected = false
    losesHeartbeatResponses = isSlow
  }
  return { client, disconnect, heal }
}

/** Runs `work` with two members that share four partitions, and the events of the member with the flaky network. */
async function withTwoMembers(
  work: (parts: {
    readonly cluster: TestCluster
    readonly network: ReturnType<typeof flakyClient>
    readonly other: GroupConsumer
    readonly events: GroupEvent['type'][]
  }) => Promise<void>,
): Promise<void> {
  const settings = { 'group.consumer.session.timeout.ms': 45_000 }
  await using cluster = await startCluster(1, { settings })
  await using client = cluster.client()
  await client.admin.createTopic('t', { partitions: 4 })
  const network = flakyClient(cluster)
  const events: GroupEvent['type'][] = []
  const flaky = network.client.consumer({ group: 'g', onEvent: ({ type }) => events.push(type) })
  const other = client.consumer({ group: 'g' })
  const running = [flaky.run('t', () => undefined), other.run('t', () => undefined)]
  await cluster.waitUntil(() => flaky.assignment().length === 2 && other.assignment().length === 2)
  await cluster.advance(6000)
  events.length = 0
  await work({ cluster, network, other, events })
  network.heal()
  await network.client.close()
  await other.close()
  await Promise.all(running)
}

test('the partitions of a killed member are reassigned within two seconds', async () => {
  await withTwoMembers(async ({ cluster, network, other }) => {
    const startMs = cluster.nowMs()
    await network.disconnect()
    await cluster.waitUntil(() => other.assignment().length === 4)
    expect(cluster.nowMs() - startMs).toBeLessThan(2000)
  })
})

// The other member's leave takes about 350 ms to commit, and this member's heartbeat waits for that commit.
test.each([0, 100, 300, 500])(
  'a member that is killed %i ms into a rebalance is removed within two seconds',
  async (ms) => {
    await withTwoMembers(async ({ cluster, network, other }) => {
      cluster.parts().cluster.slowDisks(1000)
      const leaving = other.close()
      await cluster.advance(ms)
      await network.disconnect()
      await cluster.advance(2000)
      await leaving
      expect((await cluster.client().admin.groups.describe('g')).members).toEqual([])
    })
  },
)

test('a member that reconnects during a slow commit keeps its partitions', async () => {
  await withTwoMembers(async ({ cluster, network, other, events }) => {
    cluster.parts().cluster.slowDisks(5000)
    const leaving = other.close()
    await cluster.advance(100)
    await network.disconnect()
    await cluster.advance(100)
    network.heal()
    await cluster.advance(15_000)
    await leaving
    expect(events).toEqual(['assigned'])
  })
})

test.each([0, 100, 300, 500])(
  'a member whose connections break for %i ms keeps its partitions',
  async (ms) => {
    await withTwoMembers(async ({ cluster, network, other, events }) => {
      await network.disconnect()
      await cluster.advance(ms)
      network.heal()
      await cluster.advance(10_000)
      expect(events).toEqual([])
      expect(other.assignment()).toHaveLength(2)
    })
  },
)

/** Like the SDK with a slow coordinator: sends a heartbeat on a new connection, gets no response, and closes it. */
async function abandonNewConnection(cluster: TestCluster, network: ReturnType<typeof flakyClient>) {
  await network.disconnect()
  network.heal({ isSlow: true })
  await cluster.advance(1000)
  await network.disconnect()
}

test('a member that abandons a connection without a response keeps its partitions', async () => {
  await withTwoMembers(async ({ cluster, network, other, events }) => {
    await abandonNewConnection(cluster, network)
    await cluster.advance(5000)
    network.heal()
    await cluster.advance(15_000)
    expect(events).toEqual([])
    expect(other.assignment()).toHaveLength(2)
  })
})

test('a member that is killed before its first response is replaced before its session ends', async () => {
  await withTwoMembers(async ({ cluster, network, other }) => {
    await abandonNewConnection(cluster, network)
    await cluster.advance(11_000)
    expect(other.assignment()).toHaveLength(4)
  })
})

test('a member that is killed 5 s after it has reconnected is replaced within two seconds', async () => {
  await withTwoMembers(async ({ cluster, network, other }) => {
    await network.disconnect()
    network.heal()
    await cluster.advance(5000)
    await network.disconnect()
    await cluster.advance(2000)
    expect(other.assignment()).toHaveLength(4)
  })
})

/**
 * Returns a client whose clock is `stalledMs()` ahead of the cluster's, and whose requests pass through the
 * interceptor.
 */
function stalledClient(
  cluster: TestCluster,
  stalledMs: () => number,
  interceptor: Interceptor,
): Client {
  const parts = cluster.parts()
  const { clock, transport, ...ports } = parts.clientPorts()
  const bootstrap = parts.cluster.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const nowMs = (): number => clock.nowMs() + stalledMs()
  return new Client(
    { bootstrap },
    {
      ...ports,
      clock: { ...clock, nowMs },
      transport: interceptedTransport(transport, interceptor),
    },
  )
}

test.each(['partition', 'key'] as const)(
  'by %s, a member that stalled past its session timeout gets no record until it learns whether it is still a member',
  async (by) => {
    const settings = { 'group.consumer.session.timeout.ms': 6000 }
    await using cluster = await startCluster(1, { settings })
    await cluster.client().admin.createTopic('t', { partitions: 1 })
    const producer = cluster.client().producer()
    await producer.sendMany(
      't',
      Array.from({ length: 10 }, () => ({ value: 'x' })),
    )
    await producer.flush()
    let stalledMs = 0
    await using client = stalledClient(
      cluster,
      () => stalledMs,
      async (api, forward) => {
        const isEvicted =
          api === 'consumer-group-heartbeat' && stalledMs > 6000 && events.length === 0
        return isEvicted ? reject('UNKNOWN_MEMBER_ID', 'its session has ended') : forward()
      },
    )
    const events: string[] = []
    const onEvent = ({ type }: GroupEvent): void => {
      if (type === 'lost') events.push(`lost after ${seen.length}`)
    }
    const consumer = client.consumer({ group: 'g', from: 'earliest', onEvent })
    const seen: number[] = []
    const handler = ({ offset }: { readonly offset: number }): void => {
      // The first record takes long enough for the run to yield, so with concurrency by key all other records yield
      // together.
      if (seen.push(offset) === 1) stalledMs = 500
      if (seen.length === 3) stalledMs = 9000
    }
    const running = consumer.run('t', handler, { concurrency: { by } })
    await cluster.waitUntil(() => events.length === 1)
    expect(events).toEqual(['lost after 3'])
    await consumer.close()
    await running
  },
)

// Found by seed 7720002 of the `groups` scenario.
test('a record that arrives while others wait for a heartbeat response waits too', async () => {
  const settings = { 'group.consumer.session.timeout.ms': 6000 }
  await using cluster = await startCluster(1, { settings })
  await cluster.client().admin.createTopic('t', { partitions: 2 })
  const producer = cluster.client().producer()
  for (const value of ['x', 'y']) await producer.send('t', { partition: 0, value })
  const network = { stalledMs: 0, isHeld: false, isBack: new Notifier() }
  await using client = stalledClient(
    cluster,
    () => network.stalledMs,
    async (api, forward) => {
      if (api === 'consumer-group-heartbeat') await network.isBack.until(() => !network.isHeld)
      return forward()
    },
  )
  const consumer = client.consumer({ group: 'g', from: 'earliest' })
  const seen: string[] = []
  const running = consumer.run('t', ({ partition, offset }) => {
    if (seen.push(`${partition}:${offset}`) > 1) return
    network.stalledMs = 9000
    network.isHeld = true
  })
  await cluster.waitUntil(() => network.isHeld)
  await cluster.advance(100)
  await producer.send('t', { partition: 1, value: 'z' })
  await cluster.advance(1000)
  const seenBeforeResponse = [...seen]
  network.isHeld = false
  network.isBack.notify()
  await cluster.waitUntil(() => seen.length === 3)
  expect(seenBeforeResponse).toEqual(['0:0'])
  expect(seen).toEqual(['0:0', '0:1', '1:0'])
  await consumer.close()
  await running
})

test('a member that lost its partitions on a commit can switch topic, and its buffered records are discarded', async () => {
  // A busy loop would starve the timer that ends the test. `batches` checks its signal on each iteration, which can
  // break such a loop, so it runs first.
  await switchTopic(async (consumer) => {
    for await (const batch of consumer.batches('b', { signal: signalThatEndsSpinning() }))
      return [...batch][0]
    return undefined
  })
  await switchTopic(async (consumer) => {
    for await (const record of consumer.subscribe('b')) return record
    return undefined
  })
})

/** Returns a signal that never aborts, and throws the 1000th time that `aborted` is read. */
function signalThatEndsSpinning(): AbortSignal {
  let readCount = 0
  const get = (): boolean => {
    if (++readCount === 1000) throw new Error('the loop spins')
    return false
  }
  return Object.defineProperty(new AbortController().signal, 'aborted', { get })
}

/**
 * Makes a member lose topic `a` on a commit, with a record still buffered. `firstOf` must then return the first record
 * of `b`.
 */
async function switchTopic(firstOf: (consumer: GroupConsumer) => Promise<unknown>): Promise<void> {
  await using cluster = await startCluster(1)
  let isEvicted = false
  const heartbeatReleased = new Notifier()
  const client = interceptedClient(cluster, async (api, forward) => {
    if (!isEvicted || (api !== 'commit-offsets' && api !== 'consumer-group-heartbeat'))
      return forward()
    if (api === 'consumer-group-heartbeat') await heartbeatReleased.wait()
    return reject('UNKNOWN_MEMBER_ID', 'its session has ended')
  })
  for (const name of ['a', 'b']) {
    await client.admin.createTopic(name, { partitions: 1 })
    for (const value of ['x', 'y']) await client.producer().send(name, { value })
  }
  await using consumer = client.consumer({ group: 'g', from: 'earliest' })
  for await (const record of consumer.subscribe('a')) {
    record.done()
    break
  }
  isEvicted = true
  const committing = consumer.commit().catch(() => undefined)
  await cluster.waitUntil(() => consumer.assignment().length === 0)
  const next = firstOf(consumer)
  // The loop must wait without blocking other work.
  for (let count = 0; count < 5; count++) await client.admin.listOffsets('b', { type: 'latest' })
  isEvicted = false
  heartbeatReleased.notify()
  await committing
  expect(await next).toMatchObject({ topic: 'b', offset: 0 })
}

test('a member that is cut off loses its partitions without revoking them', async () => {
  await withTwoMembers(async ({ cluster, network, other, events }) => {
    await network.disconnect()
    await cluster.waitUntil(() => other.assignment().length === 4)
    network.heal()
    await cluster.waitUntil(() => events.includes('assigned'))
    expect(events).toEqual(['lost', 'assigned'])
  })
})
