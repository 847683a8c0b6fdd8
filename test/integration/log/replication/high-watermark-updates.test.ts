/** Tests when followers learn the high watermark of a partition that gets no further records. */
import { expect, test } from 'vitest'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

// Simulator seed 25, scenario `later`: the update's delay of 200 ms ended between two fetches, again and again.
test.each([10, 50, 100, 195, 200, 2000])(
  'an idle follower learns the high watermark with replica.fetch.wait.max.ms=%i',
  async (waitMs) => {
    const body = async (fixture: BrokerFixture): Promise<void> => {
      const topic = await fixture.topic('t', [1, 2, 3])
      for (let round = 0; round < 5; round++) {
        expect(await fixture.produce(1, topic)).not.toHaveProperty('error')
        await fixture.sleep(300)
        const end = fixture.replica(1, 't')?.log.endOffset()
        expect([2, 3].map((id) => fixture.replica(id, 't')?.state.highWatermark())).toEqual([
          end,
          end,
        ])
      }
    }
    await withBrokers(3, body, { 'replica.fetch.wait.max.ms': String(waitMs) })
  },
)

test('a high watermark joins the records of another partition only near the end of its delay', async () => {
  await withBrokers(2, async (fixture) => {
    const quiet = await fixture.topic('quiet', [1, 2])
    const busy = await fixture.topic('busy', [1, 2])
    const watermark = (): number | undefined => fixture.replica(2, 'quiet')?.state.highWatermark()
    await fixture.produce(1, quiet)
    await fixture.produce(1, busy)
    await fixture.until(() => watermark() === 1)
    await fixture.sleep(1000)
    await fixture.produce(1, quiet)
    const committedAtMs = fixture.nowMs()
    while (watermark() === 1) await fixture.produce(1, busy)
    expect(fixture.nowMs() - committedAtMs).toBeGreaterThan(150)
    expect(fixture.nowMs() - committedAtMs).toBeLessThan(195)
  })
})

test('a high watermark waits for its own records even if that of another partition is due', async () => {
  await withBrokers(2, async (fixture) => {
    const [early, late, busy] = [
      await fixture.topic('early', [1, 2]),
      await fixture.topic('late', [1, 2]),
      await fixture.topic('busy', [1, 2]),
    ]
    const watermarkOf = (topic: string): unknown => fixture.replica(2, topic)?.state.highWatermark()
    for (const topic of [early, late, busy]) await fixture.produce(1, topic)
    await fixture.sleep(1000)
    await fixture.produce(1, early)
    await fixture.sleep(80)
    await fixture.produce(1, late)
    while (watermarkOf('early') === 1) await fixture.produce(1, busy)
    expect(watermarkOf('late')).toBe(1)
    await fixture.sleep(150)
    expect(watermarkOf('late')).toBe(2)
  })
})

test('a follower that writes for longer than the delay learns the high watermark of a quiet partition', async () => {
  await withBrokers(2, async (fixture) => {
    const quiet = await fixture.topic('quiet', [1, 2])
    const busy = await fixture.topic('busy', [1, 2])
    for (const topic of [quiet, busy]) await fixture.produce(1, topic)
    await fixture.sleep(1000)
    fixture.node(2).machine.disk.latencyMs = () => 250
    await fixture.produce(1, quiet)
    for (let count = 0; count < 3; count++) await fixture.produce(1, busy)
    expect(fixture.replica(2, 'quiet')?.state.highWatermark()).toBe(2)
  })
})
