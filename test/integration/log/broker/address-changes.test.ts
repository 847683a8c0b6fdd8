/** Tests restarts at a new address while DNS caches keep the former one for 30 s. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { type ClusterNode } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type ClusterFixture, onCluster } from '../../client/cluster-fixture.ts'

const cacheMs = 30_000

interface Disruption {
  readonly settings?: Record<string, string>
  /** How long a host's cache keeps the former address. */
  readonly cacheMsOf?: (host: string) => number
  readonly waitAfterReadyMs?: number
  readonly stop?: (node: ClusterNode, fixture: ClusterFixture) => Promise<void> | void
}

/** Restarts each node as soon as the previous one is ready, and returns the longest time that a write took. */
async function longestStallMs(disruption: Disruption): Promise<number> {
  const { cacheMsOf = () => cacheMs, stop = async ({ node }) => node?.shutdown() } = disruption
  const settings = {
    'broker.session.timeout.ms': '9000',
    'broker.reachability.check.enable': 'true',
    ...disruption.settings,
  }
  let longestMs = 0
  const work = async (fixture: ClusterFixture): Promise<void> => {
    const { cluster, nowMs, sleep, until } = fixture
    const client = fixture.newClient()
    await client.admin.createTopic('t', { partitions: 3, replicationFactor: 3 })
    const producer = client.producer()
    const done = new AbortController()
    const load = async (): Promise<void> => {
      while (!done.signal.aborted) {
        await sleep(500)
        const startMs = nowMs()
        await Promise.all(
          [0, 1, 2].map(async (partition) => producer.send('t', { partition, value: 'x' })),
        )
        longestMs = Math.max(longestMs, nowMs() - startMs)
      }
    }
    const roll = async (): Promise<void> => {
      await sleep(1000)
      for (const node of cluster.nodes) {
        await stop(node, fixture)
        cluster.stop(node, 'kill')
        cluster.network.dns.changeAddress(node.host, cacheMsOf)
        await sleep(1000)
        cluster.start(node)
        await until(() => node.node !== undefined && node.node.whyNotServing() === undefined)
        await sleep(disruption.waitAfterReadyMs ?? 0)
      }
      await until(() => cluster.nodes.every(({ node }) => node?.status().broker?.leaderCount === 1))
      await sleep(1000)
      done.abort()
    }
    await Promise.all([load(), roll()])
    await client.close()
  }
  await onCluster(3, work, { settings })
  return longestMs
}

test('a rolling restart stalls no write for more than 2 s', async () => {
  expect(await longestStallMs({})).toBeLessThan(2000)
})

test('without the reachability check, it stalls writes until the caches expire', async () => {
  const settings = { 'broker.reachability.check.enable': 'false' }
  expect(await longestStallMs({ settings })).toBeGreaterThan(20_000)
})

test('leader.imbalance.delay.ms covers clients whose caches expire after those of the brokers', async () => {
  const stallMs = await longestStallMs({
    settings: { 'leader.imbalance.delay.ms': String(cacheMs) },
    cacheMsOf: (host) => (host.startsWith('client') ? cacheMs : 0),
    waitAfterReadyMs: cacheMs,
  })
  expect(stallMs).toBeLessThan(2000)
})

test('a node that vanishes and returns at a new address stalls no write for more than 15 s', async () => {
  const stop = async (node: ClusterNode, { cluster, sleep }: ClusterFixture): Promise<void> => {
    await sleep(3000) // It has its leadership back by then.
    cluster.stop(node, 'power-loss')
  }
  expect(await longestStallMs({ stop })).toBeLessThan(15_000)
})

test('after a request has failed, the metadata refresh does not wait for the same broker', async () => {
  const work = async ({ cluster, newClient, nowMs }: ClusterFixture): Promise<void> => {
    const client = newClient()
    const view = client.connection()
    await view.refreshUntilReached({ atMs: Infinity })
    const gone = present(cluster.nodes[0], 'a node')
    const { id } = present(
      view.cache.brokers.find(({ endpoints }) => endpoints[0]?.host === gone.host),
      'its broker',
    )
    cluster.stop(gone, 'power-loss')
    await expect(
      view.request(id, 'metadata', { topics: 'none' }, { timeoutMs: 100 }),
    ).rejects.toThrow()
    // Each refresh starts at a random broker.
    for (let round = 0; round < 20; round++) {
      const startMs = nowMs()
      await view.refresh({ atMs: Infinity })
      expect(nowMs() - startMs).toBeLessThan(100)
    }
    await client.close()
  }
  await onCluster(3, work, { settings: { 'broker.session.timeout.ms': '9000' } })
})
