/** Tests that a broker's work is proportional to what changes, not to how many partitions it hosts. */
import { expect, test } from 'vitest'
import { alter, type BrokerStage, onBrokers } from './stage.ts'

const partitionCount = 40

async function wideTopic(stage: BrokerStage): Promise<void> {
  const assignments = Array.from({ length: partitionCount }, () => [1, 2]) as never
  const topics = [{ name: 'wide', assignments, configs: {} }]
  await stage.request(1, 'create-topics', { topics, validateOnly: false })
  await stage.until(() => stage.replica(2, 'wide', partitionCount - 1) !== undefined)
  await stage.sleep(3000)
}

test('the partitions of a topic share one configuration object, also after a change', async () => {
  await onBrokers(2, async (stage) => {
    await wideTopic(stage)
    const configOf = (partition: number): unknown => stage.replica(2, 'wide', partition)?.config()
    expect(configOf(0)).toBe(configOf(partitionCount - 1))
    await alter(stage, 1, 'wide', { key: 'retention.ms', value: '1234' })
    await stage.until(() => stage.replica(2, 'wide')?.config()['retention.ms'] === 1234)
    expect(configOf(0)).toBe(configOf(partitionCount - 1))
  })
})

test('a new topic is fetched immediately, without resending the positions of other topics', async () => {
  await onBrokers(2, async (stage) => {
    await wideTopic(stage)
    const [servedCount, beganAtMs] = [stage.served.length, stage.nowMs()]
    const topicId = await stage.topic('new', [1, 2])
    expect(await stage.produce(1, topicId)).toMatchObject({ baseOffset: 0 })
    expect(stage.nowMs() - beganAtMs).toBeLessThan(500)
    await stage.sleep(3000)
    const sent = stage.served
      .slice(servedCount)
      .flatMap(({ request }) => ('positions' in request ? request.positions : []))
    expect(new Set(sent.map((position) => position.topicId))).toEqual(new Set([topicId]))
  })
})
