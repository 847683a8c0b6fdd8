/** Tests what happens to logs when partitions are reassigned between brokers. */
import { expect, test, vi } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type DescribedLog } from '../../../../src/protocol/core/api/log-directories.ts'
import { keyedBatch } from '../../../sim/scenarios/storage/keyed-log.ts'
import { LogDirectories } from '../../../../src/log/storage/log-directories.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { alter, type BrokerFixture, offsetsOf, withBrokers } from '../broker/broker-fixture.ts'

const dropCountMax = 10

async function startReassignment(
  fixture: BrokerFixture,
  on: number,
  replicas: readonly number[],
): Promise<void> {
  const reassignment = { topic: 't', partition: partitionIndex(0), replicas: replicas.map(nodeId) }
  const outcome = await fixture.request(on, 'alter-reassignments', { partitions: [reassignment] })
  expect(outcome).toMatchObject({ ok: true })
}

async function reassign(fixture: BrokerFixture, replicas: readonly number[]): Promise<void> {
  await startReassignment(fixture, 2, replicas)
  const isComplete = (): boolean => {
    const { replicas: now, isr } = fixture.replica(2, 't')?.state.registration() ?? {}
    return now?.join() === replicas.join() && isr?.length === replicas.length
  }
  await fixture.until(isComplete)
}

/** The log's ID in its directory. A recreated log has a different one. */
function logIdOn(fixture: BrokerFixture, id: number): number | undefined {
  const log = fixture.replica(id, 't')?.log
  const home = log?.directory()
  const copies = home instanceof LogDirectory ? home.copies() : []
  return copies.find(({ state }) => state.topicId === log?.topicId)?.state.row.logId
}

/**
 * Counts log deletions, and blocks those beyond `dropCountMax` forever. A deletion in a failed directory does no I/O,
 * so a broker that kept retrying it would hang the test.
 */
function countDrops(): () => number {
  // eslint-disable-next-line @typescript-eslint/unbound-method -- it is called with its object below
  const { dropLog } = LogDirectories.prototype
  let count = 0
  vi.spyOn(LogDirectories.prototype, 'dropLog').mockImplementation(async function (
    this: LogDirectories,
    ...what
  ) {
    count += 1
    return count > dropCountMax ? new Promise(() => undefined) : dropLog.apply(this, what)
  })
  return () => count
}

/** Writes more metadata than a starting node replays at once, so that it will see an image of this moment. */
async function fillMetadata(fixture: BrokerFixture, letter: string): Promise<void> {
  const changes = [{ key: 'producer_byte_rate', value: '1' }]
  const resources = Array.from({ length: 50 }, (_, index) => ({
    resource: { type: 'client' as const, name: `${index}`.padEnd(30_000, letter) },
    changes,
  }))
  const outcome = await fixture.request(2, 'alter-configs', { resources, validateOnly: false })
  expect(outcome).toMatchObject({ ok: true })
}

async function logsOn(fixture: BrokerFixture, id: number): Promise<readonly DescribedLog[]> {
  const outcome = await fixture.request(id, 'describe-log-dirs', { topics: ['t'] })
  return outcome.ok ? outcome.value.directories.flatMap(({ logs }) => logs) : []
}

test('reassigning the leader away during produces keeps all records and deletes its log', async () => {
  await withBrokers(4, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    const sent: number[] = []
    const send = async (): Promise<void> => {
      const response = await fixture.produce(await fixture.leaderOf('t'), id, { values: ['v'] })
      if ('baseOffset' in response && response.error === undefined) sent.push(response.baseOffset)
    }
    for (let count = 0; count < 20; count++) await send()
    const moving = reassign(fixture, [4, 2, 3])
    for (let count = 0; count < 20; count++) await send()
    await moving
    await send()
    expect(await fixture.leaderOf('t')).toBe(4)
    expect(offsetsOf(await fixture.fetch(4, id))).toEqual(expect.arrayContaining(sent))
    while ((await logsOn(fixture, 1)).length > 0) await fixture.sleep(50)
    expect(await fixture.produce(1, id)).toMatchObject({
      error: { code: 'NOT_LEADER_OR_FOLLOWER' },
    })
  })
})

/**
 * Reassigns a replica away and back while its broker is partitioned, and checks that it rejoins the ISR with a new log.
 * `failure` says whether the log's directory fails, and whether the controller learns of it before the reassignments.
 */
async function returnsWhilePartitioned(
  policy: string,
  failure?: 'reported' | 'unreported',
): Promise<void> {
  const work = async (fixture: BrokerFixture): Promise<void> => {
    const quorum = await fixture.request(1, 'describe-quorum', {})
    const controller = quorum.ok ? Number(quorum.value.leaderId) : 0
    const [leader = 0, other = 0, away = 0] = [1, 2, 3, 4].filter((id) => id !== controller)
    const replicas = [leader, other, away]
    const id = await fixture.topic('t', replicas, { 'cleanup.policy': policy })
    await fixture.produce(leader, id, { bytes: keyedBatch(0, [['key', 'value']]) })
    const home = fixture.replica(away, 't')?.log.directory()
    const before = [home?.path, logIdOn(fixture, away)]
    const { links } = fixture.cluster.network
    const [from, to] = [fixture.node(controller).host, fixture.node(away).host]
    if (failure === 'unreported') links.cut(to, from)
    if (failure !== undefined) {
      const fault = {
        on: 'write',
        code: 'io',
        afterCount: 0,
        pathPrefix: `${home?.path}/`,
      } as const
      fixture.node(away).machine.disk.faults.inject(fault)
      await fixture.produce(leader, id, { bytes: keyedBatch(0, [['key', 'value']]) })
      await fixture.until(() => home?.state() === 'offline')
    }
    links.cut(from, to)
    await startReassignment(fixture, leader, [leader, other])
    const isRemoved = (): boolean =>
      fixture.replica(leader, 't')?.state.leader()?.follower(nodeId(away)) === undefined
    await fixture.until(isRemoved)
    if (failure === undefined)
      await alter(fixture, leader, 't', { key: 'cleanup.policy', value: 'compact' })
    await startReassignment(fixture, leader, replicas)
    await fixture.sleep(100)
    const dropCount = countDrops()
    links.heal(from, to)
    links.heal(to, from)
    await fixture.sleep(5000)
    expect(dropCount(), 'log deletions').toBeLessThan(dropCountMax)
    if (failure === 'unreported') {
      const { directories } = fixture.replica(leader, 't')?.state.registration() ?? {}
      expect(directories).toContain(home?.directoryId)
      expect(fixture.replica(away, 't') !== undefined, 'hosts the old log').toBe(false)
      // The assigned directory cannot hold a new log, so only another reassignment restores the replica.
      await startReassignment(fixture, leader, [leader, other])
      await fixture.until(isRemoved)
      await startReassignment(fixture, leader, replicas)
    }
    await fixture.until(() => fixture.replica(leader, 't')?.state.registration()?.isr.length === 3)
    const after = fixture.replica(away, 't')?.log.directory().path
    expect([after, logIdOn(fixture, away)]).not.toEqual(before)
  }
  await withBrokers(4, work, { 'log.dirs': '/data,/more' })
}

test('a compacted replica that was reassigned away and back while partitioned is refetched', async () => {
  await returnsWhilePartitioned('compact')
})

test('a returning replica is refetched if its topic became compacted while it was away', async () => {
  await returnsWhilePartitioned('delete')
})

test('a returning replica is refetched into another directory if its directory has failed', async () => {
  await returnsWhilePartitioned('delete', 'reported')
})

test('a returning replica releases its old log if it is assigned to the same directory, which has failed', async () => {
  await returnsWhilePartitioned('delete', 'unreported')
})

test('a replica that was reassigned away and back keeps its log when a restart replays that history', async () => {
  await withBrokers(4, async (fixture) => {
    const id = await fixture.topic('t', [1, 2, 3])
    await fixture.produce(1, id, { values: ['first'] })
    await fillMetadata(fixture, 'a')
    await reassign(fixture, [1, 2, 4])
    await fillMetadata(fixture, 'b')
    await reassign(fixture, [1, 2, 3])
    const before = logIdOn(fixture, 3)
    expect(before).toBeDefined()
    fixture.cluster.stop(fixture.node(3), 'kill')
    fixture.cluster.start(fixture.node(3))
    await fixture.until(() => fixture.isRunning(fixture.node(3)))
    await fixture.until(() => fixture.replica(3, 't') !== undefined)
    expect(logIdOn(fixture, 3)).toBe(before)
  })
})

// Simulator seed 3091598627, scenario `groups`.
test(
  'a leader never relies on a compacted log that is left over from an earlier assignment',
  { tags: 'release' },
  async () => {
    await withBrokers(4, async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3], { 'cleanup.policy': 'compact' })
      await fixture.produce(1, id, { bytes: keyedBatch(0, [['key', 'value']]) })
      await fixture.until(() => fixture.replica(3, 't')?.state.highWatermark() === 1)
      fixture.cluster.stop(fixture.node(3), 'kill')
      // The node registers before it sees the reassignments, and sees its own registration much later.
      await fillMetadata(fixture, 'a')
      await reassign(fixture, [1, 2])
      await startReassignment(fixture, 2, [1, 2, 3])
      for (const letter of 'bcdef') await fillMetadata(fixture, letter)
      const ends: number[] = []
      fixture.cluster.scheduler.afterEachEvent(() => {
        const isElectable = fixture.replica(1, 't')?.state.leader()?.isElectable(nodeId(3)) === true
        if (isElectable) ends.push(fixture.replica(3, 't')?.log.durableOffset() ?? 0)
      })
      fixture.node(3).machine.disk.latencyFactor = 100
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => fixture.replica(1, 't')?.state.registration()?.isr.length === 3)
      expect(new Set(ends)).toEqual(new Set([1]))
    })
  },
)

// Simulator seed 6, scenario `counters`: the broker deleted and rediscovered the log in a tight loop.
test('a broker keeps running when a compacted replica returns and its old log is in a failed directory', async () => {
  await withBrokers(
    3,
    async (fixture) => {
      const id = await fixture.topic('t', [1, 2, 3], { 'cleanup.policy': 'compact' })
      const produce = async (key: string): Promise<unknown> =>
        fixture.produce(1, id, { bytes: keyedBatch(0, [[key, 'value']]) })
      await produce('one')
      await fixture.until(() => fixture.replica(3, 't')?.log.endOffset() === 1)
      const home = fixture.replica(3, 't')?.log.directory()
      const fault = { code: 'io', afterCount: 0, isPersistent: true } as const
      const pathPrefix = `${home?.path}/`
      fixture.node(3).machine.disk.faults.inject({ ...fault, on: 'write', pathPrefix })
      await produce('two')
      await fixture.until(() => home?.state() === 'offline')
      await startReassignment(fixture, 1, [1, 2])
      await fixture.until(() => fixture.replica(3, 't') === undefined)
      const dropCount = countDrops()
      await startReassignment(fixture, 1, [1, 2, 3])
      await fixture.sleep(1000)
      expect(dropCount(), 'log deletions').toBeLessThan(dropCountMax)
      await fixture.until(() => fixture.replica(3, 't') !== undefined)
      expect(await produce('three')).toMatchObject({ baseOffset: 2 })
    },
    { 'log.dirs': '/data,/more' },
  )
})

test('a broker that was down while a partition left it removes the log when it is back', async () => {
  const settings = { 'file.delete.delay.ms': '500' }
  await withBrokers(
    4,
    async (fixture) => {
      await fixture.topic('t', [1, 2, 3])
      fixture.cluster.stop(fixture.node(3), 'kill')
      await reassign(fixture, [1, 2, 4])
      fixture.cluster.start(fixture.node(3))
      await fixture.until(() => fixture.isRunning(fixture.node(3)))
      expect(await logsOn(fixture, 3)).toHaveLength(1)
      await fixture.sleep(1000)
      expect(await logsOn(fixture, 3)).toEqual([])
    },
    settings,
  )
})
