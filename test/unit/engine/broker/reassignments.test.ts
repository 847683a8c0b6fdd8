/** Tests what happens to logs when partitions are reassigned between brokers. */
import { expect, test, vi } from 'vitest'
import { nodeId, partitionIndex } from '../../../../src/base/id.ts'
import { type DescribedLog } from '../../../../src/core/api/log-directories.ts'
import { keyedBatch } from '../../../../src/sim/storage/keyed-log.ts'
import { LogDirectories } from '../../../../src/engine/storage/log-directories.ts'
import { LogDirectory } from '../../../../src/engine/storage/log-directory.ts'
import { alter, type BrokerStage, offsetsOf, onBrokers } from './stage.ts'

const dropCountMax = 10

async function startReassignment(
  stage: BrokerStage,
  on: number,
  replicas: readonly number[],
): Promise<void> {
  const reassignment = { topic: 't', partition: partitionIndex(0), replicas: replicas.map(nodeId) }
  const outcome = await stage.request(on, 'alter-reassignments', { partitions: [reassignment] })
  expect(outcome).toMatchObject({ ok: true })
}

async function move(stage: BrokerStage, replicas: readonly number[]): Promise<void> {
  await startReassignment(stage, 2, replicas)
  const isThere = (): boolean => {
    const { replicas: now, isr } = stage.replica(2, 't')?.state.registration() ?? {}
    return now?.join() === replicas.join() && isr?.length === replicas.length
  }
  await stage.until(isThere)
}

/** The log's ID in its directory. A recreated log has a different one. */
function logIdOn(stage: BrokerStage, id: number): number | undefined {
  const log = stage.replica(id, 't')?.log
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
async function fillMetadata(stage: BrokerStage, letter: string): Promise<void> {
  const changes = [{ key: 'producer_byte_rate', value: '1' }]
  const resources = Array.from({ length: 50 }, (_, index) => ({
    resource: { type: 'client' as const, name: `${index}`.padEnd(30_000, letter) },
    changes,
  }))
  const outcome = await stage.request(2, 'alter-configs', { resources, validateOnly: false })
  expect(outcome).toMatchObject({ ok: true })
}

async function logsOn(stage: BrokerStage, id: number): Promise<readonly DescribedLog[]> {
  const outcome = await stage.request(id, 'describe-log-dirs', { topics: ['t'] })
  return outcome.ok ? outcome.value.directories.flatMap(({ logs }) => logs) : []
}

test('reassigning the leader away during produces keeps all records and deletes its log', async () => {
  await onBrokers(4, async (stage) => {
    const id = await stage.topic('t', [1, 2, 3])
    const sent: number[] = []
    const send = async (): Promise<void> => {
      const response = await stage.produce(await stage.leaderOf('t'), id, { values: ['v'] })
      if ('baseOffset' in response && response.error === undefined) sent.push(response.baseOffset)
    }
    for (let count = 0; count < 20; count++) await send()
    const moving = move(stage, [4, 2, 3])
    for (let count = 0; count < 20; count++) await send()
    await moving
    await send()
    expect(await stage.leaderOf('t')).toBe(4)
    expect(offsetsOf(await stage.fetch(4, id))).toEqual(expect.arrayContaining(sent))
    while ((await logsOn(stage, 1)).length > 0) await stage.sleep(50)
    expect(await stage.produce(1, id)).toMatchObject({ error: { code: 'NOT_LEADER_OR_FOLLOWER' } })
  })
})

/**
 * Reassigns a replica away and back while its broker is partitioned, and checks that it rejoins the ISR with a new log.
 */
async function comesBackUnheard(policy: string, isFailed: boolean): Promise<void> {
  const work = async (stage: BrokerStage): Promise<void> => {
    const quorum = await stage.request(1, 'describe-quorum', {})
    const controller = quorum.ok ? Number(quorum.value.leaderId) : 0
    const [leader = 0, other = 0, away = 0] = [1, 2, 3, 4].filter((id) => id !== controller)
    const replicas = [leader, other, away]
    const id = await stage.topic('t', replicas, { 'cleanup.policy': policy })
    await stage.produce(leader, id, { bytes: keyedBatch(0, [['key', 'value']]) })
    const home = stage.replica(away, 't')?.log.directory()
    const before = [home?.path, logIdOn(stage, away)]
    if (isFailed) {
      const fault = {
        on: 'write',
        code: 'io',
        afterCount: 0,
        pathPrefix: `${home?.path}/`,
      } as const
      stage.node(away).machine.disk.faults.inject(fault)
      await stage.produce(leader, id, { bytes: keyedBatch(0, [['key', 'value']]) })
      await stage.until(() => home?.state() === 'offline')
    }
    const { links } = stage.cluster.network
    const [from, to] = [stage.node(controller).host, stage.node(away).host]
    links.cut(from, to)
    await startReassignment(stage, leader, [leader, other])
    const isRemoved = (): boolean =>
      stage.replica(leader, 't')?.state.leader()?.follower(nodeId(away)) === undefined
    await stage.until(isRemoved)
    if (!isFailed) await alter(stage, leader, 't', { key: 'cleanup.policy', value: 'compact' })
    await startReassignment(stage, leader, replicas)
    await stage.sleep(100)
    const dropCount = countDrops()
    links.heal(from, to)
    await stage.sleep(5000)
    expect(dropCount(), 'log deletions').toBeLessThan(dropCountMax)
    await stage.until(() => stage.replica(leader, 't')?.state.registration()?.isr.length === 3)
    const after = stage.replica(away, 't')?.log.directory().path
    expect([after, logIdOn(stage, away)]).not.toEqual(before)
  }
  await onBrokers(4, work, { 'log.dirs': '/data,/more' })
}

test('a compacted replica that was reassigned away and back while partitioned is refetched', async () => {
  await comesBackUnheard('compact', false)
})

test('a returning replica is refetched if its topic became compacted while it was away', async () => {
  await comesBackUnheard('delete', false)
})

test('a returning replica is refetched into another directory if its directory has failed', async () => {
  await comesBackUnheard('delete', true)
})

test('a replica that was reassigned away and back keeps its log when a restart replays that history', async () => {
  await onBrokers(4, async (stage) => {
    const id = await stage.topic('t', [1, 2, 3])
    await stage.produce(1, id, { values: ['first'] })
    await fillMetadata(stage, 'a')
    await move(stage, [1, 2, 4])
    await fillMetadata(stage, 'b')
    await move(stage, [1, 2, 3])
    const before = logIdOn(stage, 3)
    expect(before).toBeDefined()
    stage.cluster.stop(stage.node(3), 'kill')
    stage.cluster.start(stage.node(3))
    await stage.until(() => stage.isRunning(stage.node(3)))
    await stage.until(() => stage.replica(3, 't') !== undefined)
    expect(logIdOn(stage, 3)).toBe(before)
  })
})

// Simulator seed 3091598627, scenario `groups`.
test('a leader never relies on a compacted log that is left over from an earlier assignment', async () => {
  await onBrokers(4, async (stage) => {
    const id = await stage.topic('t', [1, 2, 3], { 'cleanup.policy': 'compact' })
    await stage.produce(1, id, { bytes: keyedBatch(0, [['key', 'value']]) })
    await stage.until(() => stage.replica(3, 't')?.state.highWatermark() === 1)
    stage.cluster.stop(stage.node(3), 'kill')
    // The node registers before it sees the reassignments, and sees its own registration much later.
    await fillMetadata(stage, 'a')
    await move(stage, [1, 2])
    await startReassignment(stage, 2, [1, 2, 3])
    for (const letter of 'bcdef') await fillMetadata(stage, letter)
    const ends: number[] = []
    stage.cluster.scheduler.afterEachEvent(() => {
      const counts = stage.replica(1, 't')?.state.leader()?.countsOn(nodeId(3)) === true
      if (counts) ends.push(stage.replica(3, 't')?.log.durableOffset() ?? 0)
    })
    stage.node(3).machine.disk.latencyFactor = 100
    stage.cluster.start(stage.node(3))
    await stage.until(() => stage.replica(1, 't')?.state.registration()?.isr.length === 3)
    expect(new Set(ends)).toEqual(new Set([1]))
  })
})

// Simulator seed 6, scenario `counters`: the broker deleted and rediscovered the log in a tight loop.
test('a broker keeps running when a compacted replica returns and its old log is in a failed directory', async () => {
  await onBrokers(
    3,
    async (stage) => {
      const id = await stage.topic('t', [1, 2, 3], { 'cleanup.policy': 'compact' })
      const produce = async (key: string): Promise<unknown> =>
        stage.produce(1, id, { bytes: keyedBatch(0, [[key, 'value']]) })
      await produce('one')
      await stage.until(() => stage.replica(3, 't')?.log.endOffset() === 1)
      const home = stage.replica(3, 't')?.log.directory()
      const fault = { code: 'io', afterCount: 0, isPersistent: true } as const
      const pathPrefix = `${home?.path}/`
      stage.node(3).machine.disk.faults.inject({ ...fault, on: 'write', pathPrefix })
      await produce('two')
      await stage.until(() => home?.state() === 'offline')
      await startReassignment(stage, 1, [1, 2])
      await stage.until(() => stage.replica(3, 't') === undefined)
      const dropCount = countDrops()
      await startReassignment(stage, 1, [1, 2, 3])
      await stage.sleep(1000)
      expect(dropCount(), 'log deletions').toBeLessThan(dropCountMax)
      await stage.until(() => stage.replica(3, 't') !== undefined)
      expect(await produce('three')).toMatchObject({ baseOffset: 2 })
    },
    { 'log.dirs': '/data,/more' },
  )
})

test('a broker that was down while a partition left it removes the log when it is back', async () => {
  const settings = { 'file.delete.delay.ms': '500' }
  await onBrokers(
    4,
    async (stage) => {
      await stage.topic('t', [1, 2, 3])
      stage.cluster.stop(stage.node(3), 'kill')
      await move(stage, [1, 2, 4])
      stage.cluster.start(stage.node(3))
      await stage.until(() => stage.isRunning(stage.node(3)))
      expect(await logsOn(stage, 3)).toHaveLength(1)
      await stage.sleep(1000)
      expect(await logsOn(stage, 3)).toEqual([])
    },
    settings,
  )
})
