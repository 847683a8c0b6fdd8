/** Tests when brokers are demoted and when they return, on simulated clusters. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { nodeId } from '../../../../src/base/id.ts'
import { type HealthReport } from '../../../../src/protocol/core/api/demotion.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { Channel } from '../../../../src/ports/transport.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { type PortsHook } from '../../../../src/testkit/sim/sim-cluster.ts'
import { type Degradation, degradations } from '../../../sim/scenarios/degraded/degradations.ts'
import { type BrokerFixture, withBrokers } from './broker-fixture.ts'
import { delayMetadata } from './delay-metadata.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import { sample } from '../../../sample.ts'

const enabled = {
  'broker.demotion.enable': 'true',
  'broker.session.timeout.ms': '9000',
  'log.level': 'info',
}

function brokersOf({ cluster }: BrokerFixture) {
  const images = cluster.nodes.flatMap((node) => cluster.partsOf(node)?.metadata.current() ?? [])
  return [
    ...present(
      images.sort((left, right) => right.offset - left.offset)[0],
      'an image',
    ).brokers.values(),
  ]
}

const demoted = (fixture: BrokerFixture): string =>
  brokersOf(fixture)
    .flatMap(({ id, demotion }) => (demotion === undefined ? [] : `${id} ${demotion.cause}`))
    .join()
const everDemoted = (fixture: BrokerFixture) =>
  brokersOf(fixture).filter(({ demotionHistory }) => demotionHistory !== undefined)
const order = async (fixture: BrokerFixture, id: number, isDemoted = true) =>
  fixture.request(1, 'demote-broker', { brokerId: nodeId(id), isDemoted })

function setSyncMs(fixture: BrokerFixture, id: number, ms: number): void {
  fixture.node(id).machine.disk.extraLatencyMs = (operation) => (operation === 'sync' ? ms : 0)
}

/** Only broker 1 leads, so the links and disks are unevenly loaded. */
async function produceFor(
  fixture: BrokerFixture,
  ms: number,
  replicas: readonly number[],
  fault: () => Promise<unknown>,
): Promise<void> {
  const id = await fixture.topic('t', replicas)
  await fixture.sleep(5000)
  const faulty = fault()
  for (const endAtMs = fixture.nowMs() + ms; fixture.nowMs() < endAtMs;) {
    await fixture.produce(1, id, { values: ['x'.repeat(16_000)], timeoutMs: 5000 })
    await fixture.sleep(200)
  }
  await faulty
}

test.each(sample(Object.keys(degradations) as Degradation[], 2))(
  'no broker is demoted if all have %s',
  async (name) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      const { cluster } = fixture
      const durationMs = 25_000
      await produceFor(fixture, durationMs, [1, 2, 3], async () =>
        Promise.all(
          cluster.nodes.map(async (node) =>
            degradations[name]({ cluster, node, durationMs, random: seededRandom(name) }),
          ),
        ),
      )
      await fixture.sleep(3000)
      expect(everDemoted(fixture)).toEqual([])
    }
    await withBrokers(3, work, enabled)
  },
)

const harmless: Readonly<Record<string, (fixture: BrokerFixture) => Promise<void> | void>> = {
  'the only busy one of three slow disks': (fixture) => {
    for (const id of [1, 2, 3]) setSyncMs(fixture, id, 300)
  },
  'two slow disks of three': (fixture) => {
    for (const id of [1, 2]) setSyncMs(fixture, id, 300)
  },
  'a round trip of 150 ms to one node': ({ cluster }) => {
    cluster.network.links.slowHosts.set('node-1', { delayMs: 75, bytesPerMs: Infinity })
  },
  'one pause of 6 s': async (fixture) => {
    fixture.node(2).machine.process()?.pause()
    await fixture.sleep(6000)
    fixture.node(2).machine.process()?.resume()
  },
  'one cut link': ({ cluster }) => {
    cluster.network.links.cut('node-2', 'node-3')
  },
}

test.each(Object.keys(harmless))('no broker is demoted for %s', async (name) => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    await produceFor(fixture, 15_000, [1], async () => {
      await harmless[name](fixture)
    })
    expect(everDemoted(fixture)).toEqual([])
  }
  await withBrokers(3, work, enabled)
})

test('a broker whose own work delays its event loop is not starved', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { cluster } = fixture
    await produceFor(fixture, 15_000, [1, 2, 3], async () =>
      degradations.starved({
        cluster,
        node: fixture.node(1),
        durationMs: 15_000,
        random: seededRandom('busy'),
      }),
    )
    expect(everDemoted(fixture)).toEqual([])
  }
  await withBrokers(3, work, enabled, (_, __, ports) => ({
    ...ports,
    cpuMs: () => ports.clock.nowMs() / 2,
  }))
})

test.each([1, 2, 3])('broker %i does not lead between two pauses of 12 s', async (id) => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    await fixture.topic('t', [id, ...[1, 2, 3].filter((other) => other !== id)])
    fixture.node(id).machine.process()?.pause()
    await fixture.sleep(12_000)
    fixture.node(id).machine.process()?.resume()
    await fixture.sleep(7000)
    expect(demoted(fixture)).toBe(`${id} starved`)
    expect((await fixture.describe('t')).isr).not.toContain(id)
  }
  await withBrokers(3, work, enabled)
})

test('the delay before a return doubles, and a restart does not shorten it', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const id = await fixture.topic('t', [1, 2, 3])
    for (const delayMs of [10_000, 20_000]) {
      setSyncMs(fixture, 3, 400)
      await fixture.produce(1, id)
      await fixture.until(() => demoted(fixture) === '3 slow-disk')
      setSyncMs(fixture, 3, 0)
      fixture.cluster.stop(fixture.node(3), 'kill')
      fixture.cluster.start(fixture.node(3))
      const repairedAtMs = fixture.nowMs()
      await fixture.until(() => demoted(fixture) === '')
      expect(fixture.nowMs() - repairedAtMs).toBeGreaterThan(delayMs)
      expect(fixture.nowMs() - repairedAtMs).toBeLessThan(delayMs + 9000)
    }
  }
  await withBrokers(3, work, enabled)
})

test('of two slow brokers in five, both are demoted, each returns on its own, and the setting ends a demotion', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const id = await fixture.topic('t', [1, 4, 5])
    setSyncMs(fixture, 4, 400)
    await fixture.produce(1, id)
    await fixture.until(() => demoted(fixture) !== '')
    setSyncMs(fixture, 5, 400)
    await fixture.sleep(10_000)
    expect(demoted(fixture).split(',').sort()).toEqual(['4 slow-disk', '5 slow-disk'])
    setSyncMs(fixture, 4, 0)
    await fixture.sleep(20_000)
    expect(demoted(fixture)).toBe('5 slow-disk')
    const changes = [{ key: 'broker.demotion.enable', value: 'false' }]
    await fixture.request(1, 'alter-configs', {
      resources: [{ resource: { type: 'cluster', name: '' }, changes }],
      validateOnly: false,
    })
    await fixture.sleep(5000)
    expect(demoted(fixture)).toBe('')
  }
  await withBrokers(5, work, enabled)
})

test('a demoted broker keeps only what no other replica can take, and rejoins when another broker fails', async () => {
  await withBrokers(3, async (fixture) => {
    const id = await fixture.topic('t', [3, 1, 2])
    await fixture.topic('strict', [3, 1, 2], { 'min.insync.replicas': '3' })
    await fixture.topic('alone', [3])
    expect(await order(fixture, 3)).toMatchObject({ value: { brokerIds: [3] } })
    expect(await order(fixture, 9)).toMatchObject({ code: 'BROKER_ID_NOT_REGISTERED' })
    await fixture.topic('new', [3, 1, 2])
    await fixture.sleep(6000)
    for (const name of ['t', 'new'])
      expect(await fixture.describe(name)).toMatchObject({
        leader: 1,
        leaderEpoch: name === 'new' ? 0 : 1,
        partitionEpoch: 1,
        isr: [1, 2],
      })
    expect(await fixture.describe('strict')).toMatchObject({
      leader: 1,
      leaderEpoch: 1,
      isr: [3, 1, 2],
    })
    expect(await fixture.describe('alone')).toMatchObject({ leader: 3, leaderEpoch: 0 })
    fixture.cluster.stop(fixture.node(2), 'kill')
    await fixture.sleep(2500)
    expect(await fixture.produce(1, id)).toMatchObject({ baseOffset: 0 })
    fixture.cluster.start(fixture.node(2))
    await fixture.sleep(4000)
    expect(await fixture.describe('t')).toMatchObject({ leader: 1, isr: [1, 2] })
    await order(fixture, 3, false)
    await fixture.sleep(4000)
    expect(await fixture.describe('t')).toMatchObject({ leader: 3, isr: [3, 1, 2] })
  })
})

test('a broker that cannot apply its own demotion still sends its clients to the new leader', async () => {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const next = present(
      [1, 2, 3].find((id) => fixture.node(id).node?.status().isActiveController === true),
      'a controller',
    )
    const [hung = 0, last = 0] = [1, 2, 3].filter((id) => id !== next)
    const id = await fixture.topic('t', [hung, next, last])
    setSyncMs(fixture, hung, 600_000)
    const hungAtMs = fixture.nowMs()
    expect((await fixture.produce(hung, id)).error).toBeDefined()
    expect(fixture.nowMs() - hungAtMs).toBeLessThan(10_000)
    expect(fixture.replica(hung, 't')?.state.registration()?.leader).toBe(hung)
    expect(await fixture.fetch(hung, id)).toMatchObject({
      error: { code: 'NOT_LEADER_OR_FOLLOWER' },
    })
    expect(await fixture.request(hung, 'metadata', { topics: ['t'] })).toMatchObject({
      value: { topics: [{ partitions: [{ leader: next }] }] },
    })
    expect(
      JSON.stringify(
        await fixture.request(hung, 'explain', { type: 'broker', name: String(hung) }),
      ),
    ).toMatch(/was demoted \(hung-disk\): I\/O on \/\w+ did not return for \d+ ms/)
  }
  await withBrokers(3, work, enabled)
})

test.each([
  { syncMs: 25, isDemoted: false },
  { syncMs: 300, isDemoted: true },
])(
  'a slow follower delays each write unless it is above the threshold: %j',
  async ({ syncMs, isDemoted }) => {
    const work = async (fixture: BrokerFixture): Promise<void> => {
      await produceFor(fixture, 25_000, [1, 2, 3], async () => {
        setSyncMs(fixture, 3, syncMs)
        return Promise.resolve()
      })
      expect(demoted(fixture)).toBe(isDemoted ? '3 slow-disk' : '')
      const startMs = fixture.nowMs()
      await fixture.produce(1, present(fixture.replica(1, 't'), 'the leader').topicId)
      expect(fixture.nowMs() - startMs < syncMs).toBe(isDemoted)
    }
    await withBrokers(3, work, enabled)
  },
)

test('a controller reports its long pause, although its heartbeats move to its successor meanwhile', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      // At this time, the first report after the pause is in flight when the connection is replaced.
      await fixture.sleep(3700)
      const node = fixture.cluster.nodes.find(
        (each) => each.node?.status().isActiveController === true,
      )
      const process = present(node?.machine.process(), 'the active controller')
      process.pause()
      await fixture.sleep(12_000)
      process.resume()
      await fixture.sleep(7000)
      expect(brokersOf(fixture).flatMap(({ demotion }) => demotion?.cause ?? [])).toEqual([
        'starved',
      ])
    },
    enabled,
  )
})

const listedIn = ({ unreplicated }: Partial<HealthReport>): number =>
  unreplicated?.partitions.length ?? 0

/** Replaces the requests of each connection that a node opens. */
function intercept(wrap: (channel: Channel, clock: Clock) => Channel['request']): PortsHook {
  return (_, __, ports) => ({
    ...ports,
    transport: {
      probe: async (...target) => ports.transport.probe(...target),
      connect: (options) => {
        const channel = ports.transport.connect(options)
        return Channel.from(channel, wrap(channel, ports.clock))
      },
    },
  })
}

/** Makes a broker that is not the active controller list 20 partitions in its reports. */
async function startLongReports(fixture: BrokerFixture) {
  const [leader, next] = [1, 2, 3].filter(
    (id) => fixture.node(id).node?.status().isActiveController === false,
  )
  const replicas = [leader, next, 6 - leader - next]
  for (let index = 0; index < 20; index++)
    await fixture.produce(leader, await fixture.topic(`t${index}`, replicas), { acks: 1 })
  await fixture.topic('strict', replicas)
  // Brokers send their lists while the controller compares them, which one pause starts.
  fixture.node(next).machine.process()?.pause()
  await fixture.sleep(2500)
  fixture.node(next).machine.process()?.resume()
  return { leader, next }
}

test('reports that list many partitions delay neither the heartbeats nor the move of other partitions', async () => {
  // Each connection sends its requests in order, and takes 250 ms for each listed partition.
  const portsOf = intercept((channel, clock) => {
    let freeAtMs = 0
    return async (api, request, limits) => {
      const nowMs = clock.nowMs()
      freeAtMs = Math.max(freeAtMs, nowMs) + 250 * listedIn(request)
      if (freeAtMs > nowMs) await sleep(clock, freeAtMs - nowMs, limits.signal)
      return channel.request(api, request, limits)
    }
  })
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { leader, next } = await startLongReports(fixture)
    for (let step = 0; step < 250; step++) {
      await fixture.sleep(100)
      expect(brokersOf(fixture).filter(({ isFenced }) => isFenced)).toEqual([])
    }
    expect(fixture.served.filter(({ request }) => listedIn(request) > 0).length).toBeGreaterThan(2)
    await order(fixture, leader)
    await fixture.sleep(6000)
    for (const name of ['strict', 't0']) expect(await fixture.leaderOf(name)).toBe(next)
  }
  await withBrokers(3, work, enabled, portsOf)
})

test('a late response to a long report does not end the transfer of a broker whose metadata lags', async () => {
  const sent: HealthReport[] = []
  const portsOf = intercept((channel, clock) => async (api, request, limits) => {
    if (api === 'report-health') sent.push(request as HealthReport)
    const outcome = await channel.request(api, request, limits)
    if (listedIn(request) > 0) await sleep(clock, 5000, limits.signal)
    return outcome
  })
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const { leader, next } = await startLongReports(fixture)
    await fixture.until(() => sent.some((report) => listedIn(report) > 0))
    delayMetadata(fixture, leader, 600_000)
    await fixture.request(next, 'demote-broker', { brokerId: nodeId(leader), isDemoted: true })
    await fixture.sleep(7000)
    const states = sent.flatMap((each) => (each.brokerId === leader ? each.isTransferring : []))
    expect(new Set(states.slice(states.indexOf(true)))).toEqual(new Set([true]))
  }
  await withBrokers(3, work, enabled, portsOf)
})
