/**
 * Tests that coordinator reads are linearizable: a deposed leader never serves state that a newer leader has changed.
 */
import { expect, test, vi } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { partitionIndex } from '../../../../src/base/id.ts'
import { LeaderTerm } from '../../../../src/log/state-machine/leader-term.ts'
import {
  counterCodec,
  Counters,
  type CounterOperation,
} from '../../../sim/scenarios/counters/counter-state-machine.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

const partition = partitionIndex(0)

interface Scenario {
  readonly fixture: BrokerFixture
  /** The replicas, leader first. None of them is the active controller. */
  readonly ids: readonly [number, number, number]
  readonly controller: number
  /** Returns the count that a broker reports, or its error code. */
  readonly request: (id: number, type: CounterOperation['type']) => Promise<number | string>
  readonly cut: (id: number, others: readonly number[], how?: 'cut' | 'heal') => void
}

/** Runs a test on five nodes, three of which replicate a counter that starts at 1. */
async function onCounter(work: (scenario: Scenario) => Promise<void>): Promise<void> {
  const settings = {
    'replica.lag.time.max.ms': '1000',
    'min.insync.replicas': '2',
    'log.dir.reserve.bytes': '8000000',
    'log.dir.ballast.bytes': '1000000',
  }
  await withBrokers(
    5,
    async (fixture) => {
      const described = await fixture.request(1, 'describe-quorum', {})
      const controller = present(
        described.ok ? described.value.leaderId : undefined,
        'a controller',
      )
      const [first = 0, second = 0, third = 0] = [1, 2, 3, 4].filter((id) => id !== controller)
      const ids = [first, second, third] as const
      await fixture.topic('counters', ids, { 'cleanup.policy': 'compact' })
      const plan = {
        topic: 'counters',
        createStateMachine: () => new Counters(),
        codec: counterCodec,
      }
      const coordinators = new Map(
        ids.map((id) => [id, fixture.node(id).node?.internals().broker()?.coordinate(plan)]),
      )
      const request: Scenario['request'] = async (id, type) => {
        const shardOf = () => present(coordinators.get(id), 'a coordinator').shardFor(partition)
        if (type === 'add') await fixture.until(() => shardOf().ok)
        const shard = shardOf()
        const decide = (counters: Counters) => counters.decide({ type, name: 'c' }, 'change')
        const outcome = shard.ok
          ? await shard.value.execute(decide, { deadlineAtMs: Infinity })
          : shard
        return outcome.ok ? outcome.value.count : outcome.code
      }
      const setLinks: Scenario['cut'] = (id, others, how = 'cut') => {
        for (const other of others) {
          fixture.cluster.network.links[how](fixture.node(id).host, fixture.node(other).host)
          fixture.cluster.network.links[how](fixture.node(other).host, fixture.node(id).host)
        }
      }
      expect(await request(first, 'add')).toBe(1)
      await work({ fixture, ids, controller, request, cut: setLinks })
    },
    settings,
  )
}

test('a read takes one round trip to the followers, without waiting out their long polls', async () => {
  await onCounter(async ({ fixture, ids: [leader], request }) => {
    await fixture.sleep(100)
    const fromMs = fixture.nowMs()
    for (let count = 0; count < 5; count++) expect(await request(leader, 'read')).toBe(1)
    expect(fixture.nowMs() - fromMs).toBeLessThan(10)
  })
})

test('a leader that was replaced without its knowledge serves no read, even within its session', async () => {
  await onCounter(
    async ({ fixture, ids: [old, next, third], controller, request, cut: setLinks }) => {
      setLinks(old, [controller])
      const replicas = [next, third, old].map((id) => fixture.node(id).planned.id) as never
      await fixture.request(controller, 'alter-reassignments', {
        partitions: [{ topic: 'counters', partition, replicas }],
      })
      await fixture.request(controller, 'elect-leaders', {
        partitions: [{ topic: 'counters', partition }],
      })
      expect(await request(next, 'add')).toBe(2)
      expect(await request(old, 'read')).toMatch(/COORDINATOR/)
    },
  )
})

test('a follower that stops confirming leaves the ISR despite having every record, and rejoins later', async () => {
  await onCounter(async ({ fixture, ids: [leader, follower], request, cut: setLinks }) => {
    const isrCount = () => fixture.replica(leader, 'counters')?.state.registration()?.isr.length
    setLinks(follower, [leader])
    expect(await request(leader, 'read')).toBe(1)
    expect(isrCount()).toBe(2)
    setLinks(follower, [leader], 'heal')
    await fixture.until(() => isrCount() === 3)
  })
})

test('a leader alone in the ISR serves no read after a pause longer than its session', async () => {
  await onCounter(async ({ fixture, ids: [old, ...others], request, cut: setLinks }) => {
    setLinks(old, others)
    expect(await request(old, 'read')).toBe(1)
    const process = present(fixture.node(old).machine.process(), 'its process')
    process.pause()
    const next = () =>
      others.find(
        (id) => fixture.replica(id, 'counters')?.state.leader()?.hasEnoughInSync() === true,
      )
    await fixture.until(() => next() !== undefined)
    expect(await request(next() ?? 0, 'add')).toBe(2)
    process.resume()
    expect(await request(old, 'read')).toBe('NOT_COORDINATOR')
  })
})

test.each([
  ['one follower', 1],
  ['all replicas', 3],
])('reads continue without shrinking the ISR while the disk is full on %s', async (_, count) => {
  await onCounter(async ({ fixture, ids, request }) => {
    const [leader] = ids
    const nodes = ids.slice(-count).map((id) => fixture.node(id))
    const areAll = (state: string): boolean =>
      nodes.every(({ node }) => node?.status().broker?.directories[0]?.state === state)
    for (const { machine } of nodes) machine.disk.capacityBytes = machine.disk.usedBytes() + 500_000
    await fixture.until(() => areAll('full'))
    for (let round = 0; round < 5; round++) {
      const fromMs = fixture.nowMs()
      expect(await request(leader, 'read')).toBe(1)
      expect(fixture.nowMs() - fromMs).toBeLessThan(500)
      await fixture.sleep(round * 300)
    }
    expect(fixture.replica(leader, 'counters')?.state.registration()?.isr.length).toBe(3)
    for (const { machine } of nodes) machine.disk.capacityBytes = Infinity
    await fixture.until(() => areAll('online'))
    expect(await request(leader, 'add')).toBe(2)
  })
})

test('a leader does not mistake its own append for a lost leadership', async () => {
  await onCounter(async ({ ids: [leader], request }) => {
    using isActive = vi.spyOn(LeaderTerm.prototype, 'isActive')
    expect(await request(leader, 'add')).toBe(2)
    expect(isActive).toHaveReturnedWith(true)
    expect(isActive).not.toHaveReturnedWith(false)
  })
})
