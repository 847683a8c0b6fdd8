/** Tests that followers learn the high watermark when no further records arrive to carry it. */
import { expect, test } from 'vitest'
import { type BrokerFixture, withBrokers } from '../broker-fixture.ts'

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
