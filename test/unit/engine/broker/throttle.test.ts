/** Tests replication quotas and their effect on clients. */
import { expect, test } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type BrokerStage, alter, batchOf, onBrokers } from './stage.ts'

const rateKeys = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']

async function limit(stage: BrokerStage, end: string, bytesPerSecond: number): Promise<void> {
  for (const node of stage.cluster.nodes)
    for (const key of rateKeys.filter((one) => one.startsWith(end)))
      await alter(stage, 2, String(node.planned.id), {
        key,
        value: String(bytesPerSecond),
        type: 'broker',
      })
}

/** Writes `count` batches of 100 kB. */
async function fill(
  stage: BrokerStage,
  topic: Parameters<BrokerStage['produce']>[1],
  count: number,
): Promise<void> {
  const bytes = batchOf(['v'.repeat(100_000)])
  for (let sent = 0; sent < count; sent++)
    expect(await stage.produce(1, topic, { bytes: bytes.slice() })).not.toHaveProperty('error')
}

async function start(stage: BrokerStage, replicas: readonly number[]): Promise<void> {
  const reassignment = { topic: 't', partition: partitionIndex(0), replicas: replicas.map(nodeId) }
  const outcome = await stage.request(2, 'alter-reassignments', { partitions: [reassignment] })
  expect(outcome).toMatchObject({ ok: true })
}

function isInSync(stage: BrokerStage, id: number): boolean {
  return stage.replica(2, 't')?.state.registration()?.isr.includes(nodeId(id)) === true
}

async function msUntilInSync(stage: BrokerStage, id: number): Promise<number> {
  const sinceMs = stage.nowMs()
  await stage.until(() => isInSync(stage, id))
  return stage.nowMs() - sinceMs
}

for (const end of ['leader', 'follower'])
  test(`a 4 MB reassignment throttled to 400 kB/s on the ${end} takes about 10 s and does not slow producers`, async () => {
    await onBrokers(4, async (stage) => {
      const topic = await stage.topic('t', [1, 2, 3])
      await fill(stage, topic, 40)
      await limit(stage, end, 400_000)
      await start(stage, [1, 2, 4])
      const moving = msUntilInSync(stage, 4)
      const latencies: number[] = []
      while (!isInSync(stage, 4)) {
        const sentAtMs = stage.nowMs()
        await fill(stage, topic, 1)
        latencies.push(stage.nowMs() - sentAtMs)
        await stage.sleep(1000)
      }
      const movedMs = await moving
      expect(movedMs).toBeGreaterThan(9000)
      expect(movedMs).toBeLessThan(16_000)
      expect(Math.max(...latencies)).toBeLessThan(100)
    })
  })

test('a very low rate does not delay ISR members, and removing it ends the delay', async () => {
  await onBrokers(4, async (stage) => {
    const topic = await stage.topic('t', [1, 2, 3])
    await fill(stage, topic, 40)
    await limit(stage, '', 1)
    await start(stage, [1, 2, 4])
    await stage.sleep(20_000)
    const copied = stage.replica(4, 't')?.log.endOffset() ?? 0
    expect(copied).toBeGreaterThan(0)
    expect(copied).toBeLessThan(40)
    const sinceMs = stage.nowMs()
    await fill(stage, topic, 20)
    expect(stage.nowMs() - sinceMs).toBeLessThan(1000)
    expect(stage.replica(2, 't')?.state.registration()?.isr).toEqual([1, 2, 3])
    await limit(stage, '', -1)
    expect(await msUntilInSync(stage, 4)).toBeLessThan(5000)
  })
})

test('a restarted broker catches up unthrottled, unless the topic lists the replica as throttled', async () => {
  await onBrokers(4, async (stage) => {
    const topic = await stage.topic('t', [1, 2, 3])
    await limit(stage, '', 400_000)
    const msToCatchUp = async (): Promise<number> => {
      stage.cluster.stop(stage.node(3), 'kill')
      await stage.until(() => !isInSync(stage, 3))
      await fill(stage, topic, 40)
      stage.cluster.start(stage.node(3))
      await stage.until(() => stage.isRunning(stage.node(3)))
      return msUntilInSync(stage, 3)
    }
    expect(await msToCatchUp()).toBeLessThan(2000)
    await alter(stage, 2, 't', { key: 'leader.replication.throttled.replicas', value: '0:1' })
    expect(await msToCatchUp()).toBeGreaterThan(6000)
  })
})

test('a restarted broker reports ready only once it is back in the ISR', async () => {
  await onBrokers(3, async (stage) => {
    const topic = await stage.topic('t', [1, 2, 3])
    await limit(stage, '', 400_000)
    await alter(stage, 2, 't', { key: 'leader.replication.throttled.replicas', value: '0:1' })
    const back = stage.node(3)
    stage.cluster.stop(back, 'kill')
    await stage.until(() => !isInSync(stage, 3))
    await fill(stage, topic, 15)
    stage.cluster.start(back)
    await stage.until(() => stage.isRunning(back))
    expect(back.node?.whyNotServing()).toMatch(/catching up/)
    await stage.until(() => back.node?.whyNotServing() === undefined)
    expect(stage.replica(3, 't')?.state.registration()?.isr).toContain(3)
  })
})
