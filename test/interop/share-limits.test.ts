/** Runs Kafka's Java share consumer under order per key and the limits of a group. Part of `npm run interop`. */
import { expect, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { startJava } from './java-process.ts'

const isFullRun = process.env['INTEROP'] === 'all'
const patiently = { timeout: 120_000, interval: 100 }
const program = new URL('LimitedShareConsumers.java', import.meta.url).pathname

const groups = {
  ordered: { limits: { keyConcurrency: 1 }, compression: 'none', count: 600 },
  compressed: { limits: { keyConcurrency: 1 }, compression: 'gzip', count: 600 },
  concurrent: { limits: { concurrency: 4 }, compression: 'none', count: 300 },
  rated: { limits: { rateLimit: { max: 20, intervalMs: 3000 } }, compression: 'none', count: 90 },
} as const

const keyOf = (value: string): string => value.split(':')[0] ?? ''
const valuesOf = (count: number): string[] =>
  Array.from({ length: count }, (_, index) => `k${(index * index) % 17}:${index}:${'x'.repeat(60)}`)

function eventsOf(output: string, group: string) {
  return output
    .split('\n')
    .slice(0, -1)
    .map((line) => line.split(' '))
    .filter(([name]) => name === group)
    .map(([, type, value = '', atMs]) => ({ type, value, atMs: Number(atMs) }))
}

function peakOf(events: ReturnType<typeof eventsOf>): number {
  let count = 0
  return Math.max(...events.map(({ type }) => (count += type === 'start' ? 1 : -1)))
}

test.skipIf(!isFullRun)(
  "Kafka's share consumers obey a pause, order per key, concurrency and a rate limit, also when a broker is killed (only in `npm run interop`)",
  async () => {
    await using running = await startTemporaryCluster({
      set: ['share.coordinator.state.topic.num.partitions=3', 'offsets.topic.num.partitions=3'],
    })
    await using client = new Client({ bootstrap: running.bootstrap })
    const { admin } = client
    for (const [name, { limits, compression, count }] of Object.entries(groups)) {
      await admin.createTopic(name, { partitions: 3 })
      await admin.alterConfig(
        { type: 'group', name },
        { 'share.auto.offset.reset': 'earliest', 'share.record.lock.duration.ms': '15000' },
      )
      await admin.queues.setLimits(name, limits)
      await using producer = client.producer({ compression })
      await producer.sendMany(
        name,
        valuesOf(count).map((value) => ({ key: keyOf(value), value })),
      )
    }
    await admin.queues.pause('compressed')
    using java = await startJava([program, running.bootstrap, ...Object.keys(groups)])
    // A record is accepted twice if its first acknowledgement was lost with the broker.
    const accepted = (group: string): string[] => [
      ...new Set(
        eventsOf(java.stdout(), group).flatMap(({ type, value }) =>
          type === 'accept' ? value : [],
        ),
      ),
    ]
    await expect.poll(() => accepted('ordered').length, patiently).toBeGreaterThan(100)
    expect(eventsOf(java.stdout(), 'compressed')).toEqual([])
    await admin.queues.resume('compressed')
    await running.cluster.kill(2)
    for (const [name, { count }] of Object.entries(groups))
      await expect.poll(() => accepted(name).length, patiently).toBe(count)

    for (const name of ['ordered', 'compressed'] as const) {
      expect(Map.groupBy(accepted(name), keyOf)).toEqual(
        Map.groupBy(valuesOf(groups[name].count), keyOf),
      )
      const byKey = Map.groupBy(eventsOf(java.stdout(), name), ({ value }) => keyOf(value))
      expect(Math.max(...Array.from(byKey.values(), peakOf))).toBe(1)
    }
    expect(peakOf(eventsOf(java.stdout(), 'concurrent'))).toBeLessThanOrEqual(4)
    const starts = eventsOf(java.stdout(), 'rated').filter(({ type }) => type === 'start')
    // The limit counts deliveries, which a consumer sees a little later. Without it, this takes under a second.
    expect((starts.at(-1)?.atMs ?? 0) - (starts[0]?.atMs ?? 0)).toBeGreaterThan(9000)
  },
  400_000,
)
