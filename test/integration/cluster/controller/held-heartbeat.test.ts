/** Tests that a long-polled heartbeat shows a broker to be alive only while its connection is open. */
import { expect, test } from 'vitest'
import { withBrokers, type BrokerFixture } from '../../log/broker/broker-fixture.ts'

test('a killed leader is replaced before the wait of its last heartbeat would end', async () => {
  const body = async (fixture: BrokerFixture): Promise<void> => {
    // A new controller would hold no heartbeat, so the controller must survive.
    const controller = Number(fixture.node(1).node?.internals().quorum.leadership().leaderId)
    const [victim, next] = [3, 2, 1].filter((id) => id !== controller)
    await fixture.topic('t', [victim, next, controller])
    await fixture.sleep(2000)
    fixture.cluster.stop(fixture.node(victim), 'kill')
    await fixture.sleep(1500)
    expect(fixture.replica(next, 't')?.state.registration()?.leader).toBe(next)
  }
  await withBrokers(3, body, {
    'broker.heartbeat.interval.ms': '10000',
    'broker.session.timeout.ms': '60000',
  })
})
