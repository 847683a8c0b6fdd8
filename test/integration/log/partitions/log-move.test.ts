/** Tests a log directory move that races with changes to its partition. */
import { expect, test } from 'vitest'
import { present } from '../../../../src/base/assert.ts'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { clusterId, nodeId, offset } from '../../../../src/base/id.ts'
import { topicConfig } from '../../../../src/config/effective-config.ts'
import { parseBatches } from '../../../../src/protocol/core/record/parsed-batches.ts'
import { openSimHost } from '../../../../src/host/system/sim-host.ts'
import { HostedPartition } from '../../../../src/log/partitions/hosted-partition.ts'
import { moveLog } from '../../../../src/log/partitions/log-move-manager.ts'
import { LogDirectories } from '../../../../src/log/storage/log-directories.ts'
import { LogDirectory } from '../../../../src/log/storage/log-directory.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import {
  appendTo,
  createBatch,
  createLog,
  readAll,
  smallStorage,
  StorageFixture,
} from '../../../sim/scenarios/storage/storage-fixture.ts'
import { settingsWith } from '../../../golden/controller/controller-harness.ts'

/** Moves a log with one record from `/a` to `/b`. `meanwhile` runs once, after the record has been copied. */
async function moveWith(
  policy: 'delete' | 'compact',
  meanwhile: (hosted: HostedPartition, directories: LogDirectories) => Promise<void>,
  check: (isMoved: boolean, log: PartitionLog) => Promise<void> | void,
): Promise<void> {
  const world = new StorageFixture({ seed: 1, host: openSimHost() })
  await world.scheduler.run(async () => {
    const { ports } = world.machine.start()
    const options = { ports, clusterId: clusterId('C'.repeat(22)), nodeId: nodeId(1) }
    const paths = ['/a', '/b']
    for (const path of paths) await LogDirectory.format({ ...ports, ...options, path })
    const directories = await LogDirectories.open({ ...options, paths, settings: smallStorage })
    if (!(directories instanceof LogDirectories)) throw directories.fault
    const [from, to] = directories.all().map((each) => present(each, 'a directory'))
    const log = await createLog(present(from, '/a'), 0)
    await appendTo(log, 'a record')
    const nodeConfig = { nodeId: 1, settings: settingsWith() }
    const config = {
      ...topicConfig({ configs: new Map() }, nodeConfig, 't'),
      'cleanup.policy': policy,
    }
    const { clock } = ports
    const hosted = new HostedPartition({ localId: nodeId(1), topicName: 't', log, config, clock })
    let isFirst = true
    const isMoved = await moveLog({
      directories,
      hosted,
      to: present(to, '/b'),
      bytesPerSecondMax: () => 1_000_000,
      throttle: async () => {
        if (isFirst) await meanwhile(hosted, directories)
        isFirst = false
      },
      isActive: () => !hosted.isDropped(),
      onUnpaused: () => undefined,
    })
    await check(isMoved, log)
    await directories.close()
  })
}

// Simulator seed 10828995502, scenario `cluster`.
test('a move does not switch directories if the partition is dropped during the copy', async () => {
  await moveWith(
    'delete',
    async (hosted, directories) => {
      hosted.drop()
      await directories.dropLog(hosted.topicId, hosted.partition)
    },
    (isMoved) => {
      expect(isMoved).toBe(false)
    },
  )
})

test('when a compacted log is refetched, its future log keeps no record that the leader removed', async () => {
  const left = createBatch({ base: 2, tag: 'after the value and its tombstone' })
  await moveWith(
    'compact',
    async (hosted) => {
      await hosted.truncate(async (log) => log.restartAt(offset(0)))
      await new Promise((resolve) => {
        hosted.appendAsFollower(parseBatches(left.slice()), resolve)
      })
    },
    async (_, log) => {
      expect(log.directory().path).toBe('/b')
      expect(concatBytes(await readAll(log))).toEqual(left)
    },
  )
})

test('a future log is durable before it replaces the current log', async () => {
  const durableAtPromotion: number[] = []
  await moveWith(
    'delete',
    async (hosted, directories) => {
      // This record arrives after the bulk copy, so it is copied just before the promotion.
      await appendTo(hosted.log, 'a late record')
      const promote = directories.promoteFutureLog.bind(directories)
      directories.promoteFutureLog = async (log, to) => {
        const future = present(to.futureLog(log.topicId, log.partition), 'the future log')
        durableAtPromotion.push(future.state.durable)
        await promote(log, to)
      }
    },
    (isMoved) => {
      expect(isMoved).toBe(true)
      expect(durableAtPromotion).toEqual([2])
    },
  )
})
