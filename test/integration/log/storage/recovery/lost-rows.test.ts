/** Tests recovery when LevelDB has silently lost a batch or a row of the directory's table. */
import { expect, test } from 'vitest'
import { offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { idKey, idOf } from '../../../../../src/log/storage/table/keys.ts'
import { type SimDatabase } from '../../../../../src/testkit/sim/disk/sim-database.ts'
import {
  appendTo,
  createLog,
  partition,
  StorageFixture,
  topicOf,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()
const logCount = 3

function databaseOf(world: StorageFixture): SimDatabase {
  const table = world.machine.disk.find(`${world.path}/table`)
  if (table?.type !== 'database') throw new Error('no table')
  return table.database
}

/**
 * Reopens a directory with three logs after a kill, once `lose` has removed rows from its table. Returns the result of
 * `lose`.
 */
async function afterLoss(
  lose: (database: SimDatabase) => boolean,
  check: (world: StorageFixture, directory: LogDirectory) => Promise<void>,
): Promise<boolean> {
  const world = new StorageFixture({ seed: 1, host, settings: { checkpointBytes: 2048 } })
  let wasLost = false
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    for (let index = 0; index < logCount; index++) {
      const log = await createLog(directory, index)
      for (let count = 0; count < 5; count++) await appendTo(log, `${count} `, { bytes: 1000 })
    }
    world.kill()
    wasLost = lose(databaseOf(world))
    if (wasLost) await check(world, await world.open())
  })
  return wasLost
}

test('whichever batch LevelDB loses, every log is unclean until the report is acknowledged', async () => {
  let missingCount = 0
  for (let index = 0; ; index++) {
    const wasLost = await afterLoss(
      (database) => database.loseBatch(index),
      async (world, directory) => {
        expect(directory.report).toMatchObject({ mayMissLogs: true })
        const unclean = directory.report.uncleanLogs.map(({ topicId }) => topicId)
        expect(unclean.sort()).toEqual(
          directory
            .logs()
            .map(({ topicId }) => topicId)
            .sort(),
        )
        missingCount += logCount - unclean.length
        expect(await directory.removeStrays()).toBe(0)
        world.kill()
        const again = await world.open()
        expect(again.report).toMatchObject({ mayMissLogs: true })
        await again.acknowledgeReport()
        await again.close()
        world.kill()
        const last = await world.open()
        expect(last.report).toMatchObject({ mayMissLogs: false, uncleanLogs: [] })
      },
    )
    if (!wasLost) break
  }
  expect(missingCount).toBe(logCount)
})

/**
 * Returns the state of a directory that lost table batch `lostBatch`, after it was reopened and its logs were dropped.
 * Returns undefined if there is no such batch.
 */
async function stateAfterDrops(lostBatch: number): Promise<string | undefined> {
  const shared = { directBytesMin: 1024, ownFileBytesMin: 1e9, checkpointBytes: 1024 }
  const settings = { ...shared, sharedFileBytes: 16 * 1024, topicWriterCount: 2 }
  const world = new StorageFixture({ seed: 1, host, settings })
  let state: string | undefined
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    for (let topic = 0; topic < 6; topic++) {
      const log = await createLog(directory, topic)
      for (let count = 0; count < 12; count++) await appendTo(log, `${count} `, { bytes: 1000 })
      await world.sleep(60)
      if (topic % 2 === 1) await log.truncateTo(offset(5))
      await world.sleep(60)
    }
    world.kill()
    if (!databaseOf(world).loseBatch(lostBatch)) return
    const holed = await world.open()
    await holed.acknowledgeReport()
    await holed.close()
    world.kill()
    const again = await world.open()
    await again.removeStrays()
    for (let topic = 0; topic < 6; topic++) await again.dropLog(topicOf(topic), partition)
    await world.sleep(2000)
    state = again.state()
  })
  return state
}

test('whichever batch is lost, the directory stays online, even when its logs are dropped after a restart', async () => {
  const states: string[] = []
  for (let state = await stateAfterDrops(0); state !== undefined;) {
    states.push(state)
    state = await stateAfterDrops(states.length)
  }
  expect(states.length).toBeGreaterThan(logCount)
  expect(new Set(states)).toEqual(new Set(['online']))
})

test('the loss of a single log row is detected', async () => {
  await afterLoss(
    () => true,
    async (world, directory) => {
      await directory.close()
      world.kill()
      const { ports } = world.machine.start()
      const store = await ports.stores.open(`${world.path}/table`, { create: false })
      const log = databaseOf(world).rows.find(({ entry }) => entry.key[0] === idKey('log', 0)[0])
      const key = log?.entry.key ?? new Uint8Array(0)
      await store.batch([{ type: 'delete', key }], { sync: true })
      await store.close()
      world.kill()
      const again = await world.open()
      expect(again.report).toMatchObject({ mayMissLogs: true })
      expect(again.report.uncleanLogs.length).toBe(logCount - 1)
      const logId = idOf(key)
      const { topicId } = await createLog(again, logCount)
      expect(topicId).toBe(topicOf(logCount))
      const ids = again.copies().map(({ state }) => state.logId)
      expect(ids).not.toContain(logId)
    },
  )
})
