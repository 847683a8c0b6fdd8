/** Tests that a broker's work is proportional to what changes, not to how many partitions it hosts. */
import { expect, test } from 'vitest'
import { alter, type BrokerFixture, withBrokers } from './broker-fixture.ts'

const partitionCount = 40

async function wideTopic(fixture: BrokerFixture): Promise<void> {
  const assignments = Array.from({ length: partitionCount }, () => [1, 2]) as never
  const topics = [{ name: 'wide', assignments, configs: {} }]
  await fixture.request(1, 'create-topics', { topics, validateOnly: false })
  await fixture.until(() => fixture.replica(2, 'wide', partitionCount - 1) !== undefined)
  await fixture.sleep(3000)
}

test('the partitions of a topic share one configuration object, also after a change', async () => {
  await withBrokers(2, async (fixture) => {
    await wideTopic(fixture)
    const configOf = (partition: number): unknown => fixture.replica(2, 'wide', partition)?.config()
    expect(configOf(0)).toBe(configOf(partitionCount - 1))
    await alter(fixture, 1, 'wide', { key: 'retention.ms', value: '1234' })
    await fixture.until(() => fixture.replica(2, 'wide')?.config()['retention.ms'] === 1234)
    expect(configOf(0)).toBe(configOf(partitionCount - 1))
  })
})

test('a new topic is fetched immediately, without resending the positions of other topics', async () => {
  await withBrokers(2, async (fixture) => {
    await wideTopic(fixture)
    const [servedCount, beganAtMs] = [fixture.served.length, fixture.nowMs()]
    const topicId = await fixture.topic('new', [1, 2])
    expect(await fixture.produce(1, topicId)).toMatchObject({ baseOffset: 0 })
    expect(fixture.nowMs() - beganAtMs).toBeLessThan(500)
    await fixture.sleep(3000)
    const sent = fixture.served
      .slice(servedCount)
      .flatMap(({ request }) => ('positions' in request ? request.positions : []))
    expect(new Set(sent.map((position) => position.topicId))).toEqual(new Set([topicId]))
  })
})
