/** Tests that a long-polled heartbeat shows a broker to be alive only while its connection is open. */
import { expect, test } from 'vitest'
import { withBrokers, type BrokerFixture } from '../broker/broker-fixture.ts'

test('a killed leader is replaced before the wait of its last heartbeat would end', async () => {
  const body = async (fixture: BrokerFixture): Promise<void> => {
    await fixture.topic('t', [4, 1, 2])
    await fixture.sleep(2000)
    fixture.cluster.stop(fixture.node(4), 'kill')
    await fixture.sleep(1500)
    expect(await fixture.describe('t')).toMatchObject({ leader: 1 })
  }
  await withBrokers(4, body, {
    'broker.heartbeat.interval.ms': '10000',
    'broker.session.timeout.ms': '60000',
  })
})
