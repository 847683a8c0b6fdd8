/** Tests a leader whose outgoing messages all arrive late, as on a congested link. All timeouts have their defaults, and demotion is off. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { TransportFault } from '../../../../src/ports/fault.ts'
import { Channel } from '../../../../src/ports/transport.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type PortsHook } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type BrokerFixture, withBrokers } from './broker-fixture.ts'

const sessionMs = 9000
const settings = {
  'broker.session.timeout.ms': String(sessionMs),
  'auto.leader.rebalance.enable': 'false',
  'log.level': 'info',
}

async function controllerOf(fixture: BrokerFixture): Promise<number> {
  const described = await fixture.request(fixture.anyRunning(), 'describe-quorum', {})
  return present(described.ok ? described.value.leaderId : undefined, 'an active controller')
}

/** Creates a topic, and raises the latency of its leader gradually, so that no heartbeat is a whole session late. */
async function slowDownLeader(
  fixture: BrokerFixture,
  { latencyMs, isController }: { readonly latencyMs: number; readonly isController: boolean },
) {
  const controller = await controllerOf(fixture)
  const leader = isController ? controller : (controller % 3) + 1
  const others = [1, 2, 3].filter((id) => id !== leader)
  const id = await fixture.topic('t', [leader, ...others], { 'min.insync.replicas': '2' })
  await fixture.produce(leader, id)
  const { links } = fixture.cluster.network
  const { host } = fixture.node(leader)
  const transmit = links.transmit.bind(links)
  const startMs = fixture.nowMs()
  links.transmit = (stream, arrive) => {
    const delayMs = Math.min(latencyMs, Math.floor((fixture.nowMs() - startMs) / 2))
    if (stream.from === host && stream.to !== host)
      stream.lastAtMs = Math.max(stream.lastAtMs, fixture.nowMs() + delayMs)
    transmit(stream, arrive)
  }
  await fixture.sleep(2 * latencyMs)
  const state = () => fixture.replica(others[0] ?? 0, 't')?.state.registration()
  return { id, leader, state }
}

test.each(
  [2500, 4000, 8000, 12_000].flatMap((latencyMs) =>
    [false, true].map((isController) => ({ latencyMs, isController })),
  ),
)(
  'a leader with $latencyMs ms of latency keeps serving or is replaced (controller: $isController)',
  async (link) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const { id, state } = await slowDownLeader(fixture, link)
      await fixture.sleep(3 * sessionMs)
      for (let count = 0; count < 4; count++) {
        const leader = present(state()?.leader, 'a leader')
        expect((await fixture.produce(leader, id)).error).toBeUndefined()
        await fixture.sleep(1000)
      }
    }
    await withBrokers(3, work, settings)
  },
)

test('a leader whose followers keep up stays, although writes with a short timeout fail', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const link = { latencyMs: 1000, isController: false }
    const { id, leader, state } = await slowDownLeader(fixture, link)
    for (const endMs = fixture.nowMs() + 30_000; fixture.nowMs() < endMs;)
      expect((await fixture.produce(leader, id, { timeoutMs: 1700 })).error).toBeDefined()
    expect(state()).toMatchObject({ leader, leaderEpoch: 0, isr: { length: 3 } })
    expect((await fixture.produce(leader, id)).error).toBeUndefined()
  }
  await withBrokers(3, work, settings)
})

test('a broker that waits for a slow controller turns to its successor at once', async () => {
  const unresponsive = new Set<string>()
  const portsOf: PortsHook = (_, __, ports) => ({
    ...ports,
    transport: {
      probe: async (...target) => ports.transport.probe(...target),
      connect: (options) => {
        const channel = ports.transport.connect(options)
        const request = channel.request.bind(channel)
        const delayed: Channel['request'] = async (api, message, limits) => {
          if (api !== 'broker-heartbeat' || !unresponsive.has(options.host))
            return request(api, message, limits)
          await sleep(ports.clock, limits.timeoutMs, limits.signal)
          throw new TransportFault(limits.signal?.aborted === true ? 'cancelled' : 'timeout', api)
        }
        return Channel.from(channel, delayed)
      },
    },
  })
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const controller = fixture.node(await controllerOf(fixture))
    const brokers = fixture.cluster.nodes.filter((node) => node !== controller)
    unresponsive.add(controller.host)
    await fixture.until(() => brokers.every((node) => !fixture.isRunning(node)))
    await fixture.sleep(100)
    fixture.cluster.stop(controller, 'kill')
    const killedAtMs = fixture.nowMs()
    await fixture.until(() => brokers.every((node) => fixture.isRunning(node)))
    expect(fixture.nowMs() - killedAtMs).toBeLessThan(sessionMs / 2)
  }
  await withBrokers(3, work, settings, portsOf)
})
