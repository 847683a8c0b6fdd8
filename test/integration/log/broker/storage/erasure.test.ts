/** Tests when a broker's erasure passes run, also after a restart. */
import { expect, test } from 'vitest'
import { type ClusterNode } from '../../../../../src/testkit/sim/sim-cluster.ts'
import { onCluster } from '../../../client/cluster-fixture.ts'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

async function erase(fixture: BrokerFixture, nodeId: number): Promise<readonly string[]> {
  for (let ticket = ''; ;) {
    const outcome = await fixture.request(nodeId, 'erase-deleted-records', { ticket })
    if (!outcome.ok) throw new Error(outcome.message)
    if (outcome.value.isDone) return outcome.value.problems
    ticket = outcome.value.ticket
  }
}

test('a broker that was down for longer than the delay is overdue, and erases at once', async () => {
  const delayMs = 100_000
  await withBrokers(
    1,
    async (fixture) => {
      const node = fixture.node(1)
      const ageMs = (): number => node.node?.internals().broker()?.erasureState().ageMs ?? NaN
      expect(await erase(fixture, 1)).toEqual([])
      await fixture.sleep(1000)
      fixture.cluster.stop(node, 'kill')
      await fixture.sleep(delayMs)
      fixture.cluster.start(node)
      await fixture.until(() => ageMs() >= 0)
      expect(ageMs()).toBeGreaterThan(delayMs)
      await fixture.sleep(delayMs / 5)
      expect(ageMs()).toBeLessThan(delayMs / 5)
    },
    { 'log.erasure.delay.ms': String(delayMs) },
  )
})

test.each([
  { delayMs: 15_000, problems: [] },
  { delayMs: 3_600_000, problems: [expect.stringContaining('file.delete.delay.ms')] },
])(
  'a requested pass keeps a stray log for a delete delay of $delayMs ms',
  async ({ delayMs, problems }) => {
    await withBrokers(
      3,
      async (fixture) => {
        const node = fixture.node(3)
        await fixture.produce(3, await fixture.topic('t', [3]))
        fixture.cluster.stop(node, 'kill')
        await fixture.sleep(5000)
        expect(await fixture.request(1, 'delete-topics', { names: ['t'] })).toMatchObject({
          ok: true,
        })
        const startMs = fixture.nowMs()
        fixture.cluster.start(node)
        await fixture.until(() => fixture.isRunning(node))
        expect(await erase(fixture, 3)).toEqual(problems)
        expect(fixture.nowMs() - startMs > delayMs).toBe(problems.length === 0)
      },
      { 'file.delete.delay.ms': String(delayMs) },
    )
  },
)

/** Returns what follows `SECRET-` anywhere in a node's files. */
function secretsOn({ machine: { disk } }: ClusterNode): readonly string[] {
  const found = disk.filePaths().flatMap((path) => {
    const entry = disk.find(path)
    if (entry?.type !== 'file') return []
    return (
      Buffer.from(entry.inode.read(0, entry.inode.size))
        .toString('latin1')
        .match(/(?<=SECRET-)[a-z]+(?=!)/g) ?? []
    )
  })
  return [...new Set(found)].toSorted()
}

test('removed records leave every file of every replica within log.erasure.delay.ms', async () => {
  const delayMs = 20_000
  const settings = {
    'log.erasure.delay.ms': String(delayMs),
    'log.retention.check.interval.ms': '500',
    'log.cleaner.backoff.ms': '500',
    'log.dir.ballast.bytes': '0',
  }
  const topics = {
    compacted: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1000' },
    dropped: {},
    expired: {},
    kept: {},
    truncated: {},
  }
  const partitions = [0, 1]
  await onCluster(
    3,
    async ({ cluster, newClient, sleep }) => {
      const client = newClient()
      const { admin } = client
      const producer = client.producer()
      for (const [name, config] of Object.entries(topics)) {
        await admin.createTopic(name, { partitions: partitions.length, config })
        for (const partition of partitions)
          await producer.send(name, { partition, key: 'k', value: `SECRET-${name}!` })
      }
      // The first pass comes early, so it says nothing about the interval.
      await sleep(delayMs / 3)
      for (const node of cluster.nodes) expect(secretsOn(node)).toEqual(Object.keys(topics))
      for (const partition of partitions)
        await producer.send('compacted', { partition, key: 'k', value: 'newer' })
      await admin.deleteTopic('dropped')
      await admin.alterConfig({ type: 'topic', name: 'expired' }, { 'retention.ms': '1' })
      await admin.deleteRecords(
        'truncated',
        partitions.map((partition) => ({ partition, before: 1 })),
      )
      await sleep(delayMs)
      for (const node of cluster.nodes) expect(secretsOn(node)).toEqual(['kept'])
    },
    { settings, wallSkewMsMax: 0 },
  )
})
