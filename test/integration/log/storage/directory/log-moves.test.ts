/**
 * Tests moving a log between the log directories of a broker (KIP-113), with disk faults and crashes, and which log
 * wins when two directories hold the same partition.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { clusterId, nodeId } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { LogDirectories } from '../../../../../src/log/storage/log-directories.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createBatch,
  createLog,
  partition,
  smallStorage,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const owner = { clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
const paths = ['/a', '/b']

async function openBoth(world: StorageFixture): Promise<LogDirectories> {
  const { ports } = world.machine.start()
  const opened = await LogDirectories.open({ ports, paths, ...owner, settings: smallStorage })
  if (!(opened instanceof LogDirectories)) throw opened.fault
  return opened
}

test('a promotion of a future log succeeds after one failure, and later appends survive', async () => {
  for (const afterCount of [0, 1, 2, 3]) {
    const world = new StorageFixture({ seed: afterCount, host })
    await world.scheduler.run(async () => {
      const { ports, process } = world.machine.start()
      for (const path of paths) await LogDirectory.format({ ...ports, ...owner, path })
      process.kill()
      const directories = await openBoth(world)
      const [from, to] = directories.all()
      const log = await createLog(present(from, 'a'), 0)
      await appendTo(log, 'before')
      const futureLog = await directories.createFutureLog(log, present(to, 'b'))
      await futureLog.append(createBatch({ base: 0, tag: 'before' }))
      const fault = { on: 'write', code: 'no-space', afterCount, pathPrefix: '/b' } as const
      world.machine.disk.faults.inject(fault)
      const failed = await directories
        .promoteFutureLog(log, present(to, 'b'))
        .catch((cause: unknown) => cause)
      if (failed !== undefined) {
        await new Promise<void>((resolve) => world.scheduler.after(3000, resolve))
        expect(to?.state()).toBe('online')
        expect(directories.find(log.topicId, log.partition)).toBe(log)
        const again = await directories.createFutureLog(log, present(to, 'b'))
        if (again.endOffset() === 0) await again.append(createBatch({ base: 0, tag: 'before' }))
        await directories.promoteFutureLog(log, present(to, 'b'))
      }
      world.machine.disk.faults.clear()
      await appendTo(log, 'after')
      world.powerOff()
      const after = await openBoth(world)
      expect(after.reports().flatMap(({ uncleanLogs }) => uncleanLogs)).toEqual([])
      const found = after.find(topicOf(0), partition)
      expect(found?.directory().path).toBe('/b')
      expect(found?.endOffset()).toBe(2)
      await after.close()
    })
  }
})

/** Restarts a node that crashed during a log move, while a write to one directory fails. */
async function restartWithFault(
  path: string,
  afterCount: number,
  isPromoted: boolean,
): Promise<void> {
  const world = new StorageFixture({ seed: afterCount, host })
  await world.scheduler.run(async () => {
    const { ports, process } = world.machine.start()
    for (const each of paths) await LogDirectory.format({ ...ports, ...owner, path: each })
    process.kill()
    const directories = await openBoth(world)
    const [from, to] = directories.all()
    const log = await createLog(present(from, 'a'), 0)
    await appendTo(log, 'moved')
    const futureLog = await directories.createFutureLog(log, present(to, 'b'))
    await futureLog.append(createBatch({ base: 0, tag: 'moved' }))
    if (isPromoted) await directories.promoteFutureLog(log, present(to, 'b'))
    else await from?.setRole(present(from.copies()[0], 'the log'), 'leaving')
    world.kill()
    const fault = { on: 'write', code: 'io', afterCount, pathPrefix: path } as const
    world.machine.disk.faults.inject(fault)
    const after = await openBoth(world)
    const home = isPromoted ? '/b' : '/a'
    const found = after.find(topicOf(0), partition)
    // Only `/b` knows whether the future log was promoted.
    const isOpen = after.unopened.every((each) => each.path !== home && each.path !== '/b')
    if (isOpen) expect([found?.directory().path, found?.endOffset()]).toEqual([home, 1])
    else expect(found).toBeUndefined()
    expect(after.logs().length).toBeLessThan(2)
    await after.close()
    world.kill()
    world.machine.disk.faults.clear()
    const again = await openBoth(world)
    expect(again.logs().map((each): string => each.directory().path)).toEqual([home])
    const uncleanLogs = again.reports().flatMap((report) => report.uncleanLogs)
    if (path !== home) expect(uncleanLogs).toEqual([])
  })
}

for (const isPromoted of [true, false])
  for (const path of paths)
    test(`a node starts with ${path} failing after a move whose future log was ${isPromoted ? '' : 'not '}promoted`, async () => {
      for (let afterCount = 0; afterCount < 15; afterCount++)
        await restartWithFault(path, afterCount, isPromoted)
    })

test('an unclean log that one startup did not report is reported by the startup that serves it', async () => {
  const world = new StorageFixture({ seed: 1, host })
  await world.scheduler.run(async () => {
    const { ports, process } = world.machine.start()
    for (const path of paths) await LogDirectory.format({ ...ports, ...owner, path })
    process.kill()
    const directories = await openBoth(world)
    const [from, to] = directories.all()
    const log = await createLog(present(from, 'a'), 0)
    await directories.createFutureLog(log, present(to, 'b'))
    const opened = present(from?.copyOf(log), 'the log')
    await from?.markUnclean(opened, 'corrupt')
    await from?.setRole(opened, 'leaving')
    world.kill()
    const { faults } = world.machine.disk
    faults.inject({
      on: 'read',
      code: 'io',
      afterCount: 0,
      isPersistent: true,
      pathPrefix: '/b/journal',
    })
    const without = await openBoth(world)
    expect(without.reports().map(({ uncleanLogs }) => uncleanLogs)).toEqual([[]])
    await without.all()[0]?.acknowledgeReport()
    world.kill()
    faults.clear()
    const after = await openBoth(world)
    expect(after.logs()).toHaveLength(1)
    expect(after.reports()[0]?.uncleanLogs).toMatchObject([{ reason: 'corrupt' }])
  })
})

test('appends survive after both disks were full during a promotion', async () => {
  const world = new StorageFixture({ seed: 1, host })
  await world.scheduler.run(async () => {
    const { ports, process } = world.machine.start()
    for (const path of paths) await LogDirectory.format({ ...ports, ...owner, path })
    process.kill()
    const directories = await openBoth(world)
    const [from, to] = directories.all()
    const log = await createLog(present(from, 'a'), 0)
    await appendTo(log, 'before')
    const futureLog = await directories.createFutureLog(log, present(to, 'b'))
    await futureLog.append(createBatch({ base: 0, tag: 'before' }))
    const fault = { on: 'write', code: 'no-space' } as const
    // The future log becomes current on disk although the call fails. The write that would give the source log a higher
    // copy number then fails too.
    world.machine.disk.faults.inject({ ...fault, afterCount: 1, pathPrefix: '/b' })
    world.machine.disk.faults.inject({ ...fault, afterCount: 2, pathPrefix: '/a' })
    await expect(directories.promoteFutureLog(log, present(to, 'b'))).rejects.toThrow('/a/table')
    await new Promise<void>((resolve) => world.scheduler.after(3000, resolve))
    await appendTo(log, 'after')
    world.powerOff()
    const after = await openBoth(world)
    expect(after.find(topicOf(0), partition)?.endOffset()).toBe(2)
  })
})

test('a log created in a directory that held a future log of the same partition is served and kept', async () => {
  const world = new StorageFixture({ seed: 1, host })
  await world.scheduler.run(async () => {
    const { ports, process } = world.machine.start()
    for (const path of paths) await LogDirectory.format({ ...ports, ...owner, path })
    process.kill()
    const directories = await openBoth(world)
    const [from, to] = directories.all().map((each) => present(each, 'a directory'))
    const earlier = await createLog(present(from, '/a'), 0)
    await appendTo(earlier, 'earlier')
    await directories.createFutureLog(earlier, present(to, '/b'))
    await from?.dropLog(earlier.topicId, earlier.partition)
    const log = await createLog(present(to, '/b'), 0)
    await appendTo(log, 'new')
    expect(directories.futureLogs()).toEqual([])
    await directories.dropMoveSources(log)
    world.powerOff()
    const after = await openBoth(world)
    expect(after.find(topicOf(0), partition)?.endOffset()).toBe(1)
  })
})

const policy = sizeOnlyPolicy('ack', 64 * 1024)

/**
 * A partition left a broker while the failed directory `/a` kept its log, and then came back to `/b`. Returns what the
 * next startup finds: the log's directory, its end offset, and the reasons why it is unclean.
 */
async function recoverDuplicate(of: {
  readonly countBefore: number
  readonly countAfter: number
  readonly isKnown: boolean
  /** How often the log in `/a` had moved between directories. Default 0. */
  readonly moveCount?: number
}): Promise<unknown> {
  const world = new StorageFixture({ seed: 1, host })
  return world.scheduler.run(async () => {
    const { ports, process } = world.machine.start()
    for (const path of paths) await LogDirectory.format({ ...ports, ...owner, path })
    process.kill()
    const directories = await openBoth(world)
    const [a, b] = directories.all().map((each) => present(each, 'a directory'))
    const fill = async (log: PartitionLog, count: number, epoch: number): Promise<void> => {
      for (let base = 0; base < count; base++)
        await log.append(createBatch({ base, tag: 'a record', epoch }))
    }
    const what = { topicId: topicOf(0), partition, policy }
    const earlier = await present(a, '/a').createLog({ ...what, copy: of.moveCount ?? 0 })
    await fill(earlier, of.countBefore, 1)
    const home = present(b, '/b')
    // A directory that was not open when the log was created has not reported its copy number.
    const log = await (of.isKnown ? directories.createLog(home, what) : home.createLog(what))
    await fill(log, of.countAfter, 2)
    world.powerOff()
    const after = await openBoth(world)
    const reasons = after.reports().flatMap(({ uncleanLogs }) => uncleanLogs)
    return after
      .logs()
      .map((found) => [
        found.directory().path,
        found.endOffset(),
        ...reasons.map(({ reason }) => reason),
      ])
  })
}

test('the log of a returning replica wins over the stale one that a failed directory kept', async () => {
  const [countBefore, countAfter] = [3, 2]
  expect(await recoverDuplicate({ countBefore, countAfter, isKnown: true })).toEqual([['/b', 2]])
  const unsure = await recoverDuplicate({ countBefore, countAfter, isKnown: false })
  expect(unsure).toEqual([['/b', 2, 'interval']])
})

test('the log with the newest records wins, even if the stale one had moved more often', async () => {
  const found = await recoverDuplicate({
    countBefore: 3,
    countAfter: 2,
    isKnown: false,
    moveCount: 2,
  })
  expect(found).toEqual([['/b', 2, 'interval']])
})

test('an empty duplicate does not make the other log of its partition unclean', async () => {
  expect(await recoverDuplicate({ countBefore: 0, countAfter: 2, isKnown: false })).toEqual([
    ['/b', 2],
  ])
})
