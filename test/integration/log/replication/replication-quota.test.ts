/** Tests replication quotas and their effect on clients. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type BrokerFixture, alter, batchOf, withBrokers } from '../broker/broker-fixture.ts'

const rateKeys = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']

async function limit(fixture: BrokerFixture, end: string, bytesPerSecond: number): Promise<void> {
  for (const node of fixture.cluster.nodes)
    for (const key of rateKeys.filter((one) => one.startsWith(end)))
      await alter(fixture, 2, String(node.planned.id), {
        key,
        value: String(bytesPerSecond),
        type: 'broker',
      })
}

/** Writes `count` batches of 100 kB. */
async function fill(
  fixture: BrokerFixture,
  topic: Parameters<BrokerFixture['produce']>[1],
  count: number,
): Promise<void> {
  const bytes = batchOf(['v'.repeat(100_000)])
  for (let sent = 0; sent < count; sent++)
    expect(await fixture.produce(1, topic, { bytes: bytes.slice() })).not.toHaveProperty('error')
}

async function start(fixture: BrokerFixture, replicas: readonly number[]): Promise<void> {
  const reassignment = { topic: 't', partition: partitionIndex(0), replicas: replicas.map(nodeId) }
  const outcome = await fixture.request(2, 'alter-reassignments', { partitions: [reassignment] })
  expect(outcome).toMatchObject({ ok: true })
}

function isInSync(fixture: BrokerFixture, id: number): boolean {
  return fixture.replica(2, 't')?.state.registration()?.isr.includes(nodeId(id)) === true
}

async function msUntilInSync(fixture: BrokerFixture, id: number): Promise<number> {
  const sinceMs = fixture.nowMs()
  await fixture.until(() => isInSync(fixture, id))
  return fixture.nowMs() - sinceMs
}

for (const end of ['leader', 'follower'])
  test(`a 4 MB reassignment throttled to 400 kB/s on the ${end} takes about 10 s and does not slow producers`, async () => {
    await withBrokers(4, async (fixture) => {
      const topic = await fixture.topic('t', [1, 2, 3])
      await fill(fixture, topic, 40)
      await limit(fixture, end, 400_000)
      await start(fixture, [1, 2, 4])
      const moving = msUntilInSync(fixture, 4)
      const latencies: number[] = []
      while (!isInSync(fixture, 4)) {
        const sentAtMs = fixture.nowMs()
        await fill(fixture, topic, 1)
        latencies.push(fixture.nowMs() - sentAtMs)
        await fixture.sleep(1000)
      }
      const movedMs = await moving
      expect(movedMs).toBeGreaterThan(9000)
      expect(movedMs).toBeLessThan(16_000)
      expect(Math.max(...latencies)).toBeLessThan(100)
    })
  })

test('a very low rate does not delay ISR members, and removing it ends the delay', async () => {
  await withBrokers(4, async (fixture) => {
    const topic = await fixture.topic('t', [1, 2, 3])
    await fill(fixture, topic, 40)
    await limit(fixture, '', 1)
    await start(fixture, [1, 2, 4])
    await fixture.sleep(20_000)
    const copied = fixture.replica(4, 't')?.log.endOffset() ?? 0
    expect(copied).toBeGreaterThan(0)
    expect(copied).toBeLessThan(40)
    const sinceMs = fixture.nowMs()
    await fill(fixture, topic, 20)
    expect(fixture.nowMs() - sinceMs).toBeLessThan(1000)
    expect(fixture.replica(2, 't')?.state.registration()?.isr).toEqual([1, 2, 3])
    await limit(fixture, '', -1)
    expect(await msUntilInSync(fixture, 4)).toBeLessThan(5000)
  })
})

test('a restarted broker catches up unthrottled, unless the topic lists the replica as throttled', async () => {
  await withBrokers(4, async (fixture) => {
    const topic = await fixture.topic('t', [1, 2, 3])
    await limit(fixture, '', 400_000)
    const msToCatchUp = async (): Promise<number> => {
      fixture.cluster.stop(fixture.node(3), 'kill')
      await fixture.until(() => !isInSync(fixture, 3))
      await fill(fixture, topic, 40)
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => fixture.isRunning(fixture.node(3)))
      return msUntilInSync(fixture, 3)
    }
    expect(await msToCatchUp()).toBeLessThan(2000)
    await alter(fixture, 2, 't', { key: 'leader.replication.throttled.replicas', value: '0:1' })
    expect(await msToCatchUp()).toBeGreaterThan(6000)
  })
})

test('a restarted broker reports ready only once it is back in the ISR', async () => {
  await withBrokers(3, async (fixture) => {
    const topic = await fixture.topic('t', [1, 2, 3])
    await limit(fixture, '', 400_000)
    await alter(fixture, 2, 't', { key: 'leader.replication.throttled.replicas', value: '0:1' })
    const back = fixture.node(3)
    fixture.cluster.stop(back, 'kill')
    await fixture.until(() => !isInSync(fixture, 3))
    await fill(fixture, topic, 15)
    fixture.cluster.start(back)
    await fixture.until(() => fixture.isRunning(back))
    expect(back.node?.whyNotServing()).toMatch(/catching up/)
    await fixture.until(() => back.node?.whyNotServing() === undefined)
    expect(fixture.replica(3, 't')?.state.registration()?.isr).toContain(3)
  })
})
