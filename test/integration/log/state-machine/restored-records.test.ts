/**
 * Tests a coordinator whose full log directory reopens and restores records whose writes were reported as failed. Those
 * records may be on no other replica.
 */
import { expect, test } from 'vitest'
import { assert, present } from '../../../../src/base/assert.ts'
import { partitionIndex } from '../../../../src/base/id.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import {
  counterCodec,
  Counters,
  type CounterOperation,
} from '../../../sim/scenarios/counters/counter-state-machine.ts'
import { type BrokerFixture, withBrokers } from '../broker/broker-fixture.ts'

const settings = { 'log.dir.reserve.bytes': '0', 'log.dir.ballast.bytes': '0' }

/**
 * Replicates a counter on these brokers. Reads allow stale results, like the maintenance reads that send transaction
 * markers.
 */
async function counterOn(fixture: BrokerFixture, ids: readonly number[]) {
  await fixture.topic('counters', ids, { 'cleanup.policy': 'compact' })
  const plan = { topic: 'counters', createStateMachine: () => new Counters(), codec: counterCodec }
  const coordinators = new Map(
    ids.map((id) => [id, fixture.node(id).node?.internals().broker()?.coordinate(plan)]),
  )
  const replica = (id: number) => present(fixture.replica(id, 'counters'), 'a replica')
  const shardOf = (id: number) =>
    present(coordinators.get(id), 'a coordinator').shardFor(partitionIndex(0))
  const request = async (id: number, type: CounterOperation['type']): Promise<number | string> => {
    const shard = shardOf(id)
    const decide = (counters: Counters) => counters.decide({ type, name: 'c' }, 'change')
    const options = { deadlineAtMs: fixture.nowMs() + 1000, allowsStale: true } as const
    const outcome = shard.ok ? await shard.value.execute(decide, options) : shard
    return outcome.ok ? outcome.value.count : outcome.code
  }
  /** Makes another write in the directory hit a full disk while the next append is being synced. */
  const fillDuringAppend = async (id: number): Promise<void> => {
    const { log } = replica(id)
    const { disk } = fixture.node(id).machine
    const home = log.directory()
    assert(home instanceof LogDirectory, 'a log lives in a directory')
    disk.latencyFactor = 2000
    await fixture.until(() => log.endOffset() > log.durableOffset())
    await fixture.sleep(1)
    home.copyOf(log)?.deps.guard.fail(new StorageFault('no-space', 'the disk is full'))
    disk.capacityBytes = disk.usedBytes()
    disk.latencyFactor = 1
  }
  const freeSpace = async (id: number): Promise<void> => {
    fixture.node(id).machine.disk.capacityBytes = Infinity
    await fixture.until(() => replica(id).isWritable())
  }
  const first = present(ids[0], 'a leader')
  await fixture.until(() => shardOf(first).ok)
  expect(await request(first, 'add')).toBe(1)
  await fixture.sleep(1000)
  return { replica, shardOf, request, fillDuringAppend, freeSpace }
}

test('a coordinator serves nothing from restored records until they are committed', async () => {
  await withBrokers(
    5,
    async (fixture) => {
      const described = await fixture.request(1, 'describe-quorum', {})
      const controller = described.ok ? described.value.leaderId : undefined
      const [old = 0, next = 0, third = 0] = [1, 2, 3, 4].filter((id) => id !== controller)
      const counter = await counterOn(fixture, [old, next, third])
      const setLinks = (id: number, options: 'cut' | 'heal'): void => {
        fixture.cluster.network.links[options](fixture.node(id).host, fixture.node(third).host)
        fixture.cluster.network.links[options](fixture.node(third).host, fixture.node(id).host)
      }
      setLinks(old, 'cut')
      const filled = [old, next].map(counter.fillDuringAppend)
      await Promise.all([...filled, counter.request(old, 'add')])
      await fixture.until(() => counter.shardOf(next).ok)
      await fixture.sleep(500)
      const { state, log } = counter.replica(next)
      const leader = state.leader()
      const endBefore = log.endOffset()
      setLinks(next, 'cut')
      await counter.freeSpace(next)
      expect(state.leader()).toBe(leader)
      expect(log.endOffset()).toBeGreaterThan(endBefore)
      await counter.request(next, 'read')
      await fixture.sleep(100)
      expect(state.highWatermark()).toBe(endBefore)
      expect(await counter.request(next, 'read')).toBe('COORDINATOR_LOAD_IN_PROGRESS')
      setLinks(next, 'heal')
      await fixture.sleep(3000)
      expect(await counter.request(next, 'read')).toBe(2)
    },
    settings,
  )
})

test('a sole replica becomes the coordinator again after records are restored', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const counter = await counterOn(fixture, [1])
      await Promise.all([counter.fillDuringAppend(1), counter.request(1, 'add')])
      await fixture.until(() => counter.shardOf(1).ok)
      const { log } = counter.replica(1)
      const endBefore = log.endOffset()
      await counter.freeSpace(1)
      expect(log.endOffset()).toBeGreaterThan(endBefore)
      await counter.request(1, 'read')
      await fixture.sleep(100)
      expect(await counter.request(1, 'read')).toBe(2)
    },
    settings,
  )
})
