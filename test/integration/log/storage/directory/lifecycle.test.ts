/** Tests the lifecycle of a log directory: format, open, creating and dropping logs, stray files and low disk space. */
import { expect, test } from 'vitest'
import { utf8 } from '../../../../../src/base/bytes.ts'
import { clusterId, nodeId, offset } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { StorageFault } from '../../../../../src/ports/fault.ts'
import { type File, writeAt } from '../../../../../src/ports/file-store.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../../../src/log/storage/log-policy.ts'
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

test('format rejects a directory that is already formatted or not empty', async () => {
  const world = new StorageFixture({ seed: 1, host })
  await world.scheduler.run(async () => {
    const { ports } = world.machine.start()
    await LogDirectory.format({ ...ports, ...owner, path: '/a' })
    await expect(LogDirectory.format({ ...ports, ...owner, path: '/a' })).rejects.toThrow(
      '/a is already formatted',
    )
    await ports.files.makeDirectory('/b')
    const file = await ports.files.open('/b/letters', { mode: 'create' })
    await writeAt(file, 0, [utf8('dear')])
    await expect(LogDirectory.format({ ...ports, ...owner, path: '/b' })).rejects.toThrow(
      /^\/b is not empty: it contains letters/,
    )
    expect(await ports.files.list('/b')).toEqual(['letters'])
    for (const path of ['/ext4', '/ext4/lost+found']) await ports.files.makeDirectory(path)
    await LogDirectory.format({ ...ports, ...owner, path: '/ext4' })
    expect(await ports.files.list('/ext4')).toContain('lost+found')
  })
})

test('open rejects a directory that is unformatted, foreign or in another format, with the reason', async () => {
  const world = new StorageFixture({ seed: 2, host })
  await world.scheduler.run(async () => {
    const { ports } = world.machine.start()
    const open = async (path: string, identity = owner): Promise<LogDirectory> =>
      LogDirectory.open({ ports, path, ...identity, settings: smallStorage })
    await expect(open('/none')).rejects.toMatchObject({ code: 'not-found' })
    await LogDirectory.format({ ...ports, ...owner, path: '/a' })
    const other = { ...owner, clusterId: clusterId('D'.repeat(22)) }
    await expect(open('/a', other)).rejects.toThrow('/a belongs to cluster CCCC')
    await expect(open('/a', { ...owner, nodeId: nodeId(2) })).rejects.toThrow('belongs to node 1')
    const directory = await open('/a')
    await directory.close()
    const marker = await ports.files.open('/a/sluice.properties', { mode: 'write' })
    await writeAt(marker, 0, [utf8('format=7')])
    const newer = open('/a')
    await expect(newer).rejects.toThrow('has format 7')
    await expect(newer).rejects.toThrow('start it with the version that wrote it, or a later one')
    await writeAt(marker, 0, [utf8('format=1')])
    const older = open('/a')
    await expect(older).rejects.toThrow('has format 1')
    await expect(older).rejects.toThrow(
      'format a new one, which is replicated from the other nodes: sluice format --ignore-formatted',
    )
  })
})

test('creating a log that already exists returns the existing one', async () => {
  const world = new StorageFixture({ seed: 3, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const [one, two] = await Promise.all([createLog(directory, 5), createLog(directory, 5)])
    expect(one).toBe(two)
    expect(directory.find(topicOf(5), partition)).toBe(one)
    expect(directory.logs()).toEqual([one])
  })
})

test('a dropped log is removed with its files, and its successor starts empty', async () => {
  const world = new StorageFixture({ seed: 4, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    for (let left = 20; left > 0; left--) await appendTo(log, 'old', { bytes: 2000 })
    await directory.dropLog(topicOf(0), partition)
    await directory.dropLog(topicOf(1), partition)
    expect(directory.find(topicOf(0), partition)).toBeUndefined()
    expect((await createLog(directory, 0)).endOffset()).toBe(0)
    await world.sleep(500)
    await directory.close()
    world.kill()
    const again = await world.open()
    expect(again.logs().map((each): number => each.endOffset())).toEqual([0])
    await world.sleep(500)
    expect(world.machine.disk.filePaths().filter((path) => path.endsWith('.segment'))).toEqual([])
  })
})

test('segments roll by size, and all are found after a restart', async () => {
  const world = new StorageFixture({ seed: 5, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0, 'ack', 16 * 1024)
    for (let left = 60; left > 0; left--) await appendTo(log, 'roll', { bytes: 3000 })
    await directory.close()
    world.kill()
    const again = await world.open()
    expect(again.report.uncleanLogs).toEqual([])
    const same = await createLog(again, 0)
    expect(same.endOffset()).toBe(60)
    expect(same.segments().length).toBeGreaterThan(9)
  })
})

test('appends beyond the limit on uncheckpointed bytes wait for a checkpoint instead of growing memory', async () => {
  const settings = { uncheckpointedBytesMax: 16 * 1024, checkpointBytes: 1e9, directBytesMin: 1e9 }
  const world = new StorageFixture({ seed: 6, host, settings })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    const appended: Promise<unknown>[] = []
    for (let base = 0; base < 100; base++)
      appended.push(log.append(createBatch({ base, tag: 'wait', bytes: 2000 })))
    await Promise.all(appended)
    expect(log.durableOffset()).toBe(100)
    const inFiles = world.machine.disk.filePaths().filter((path) => path.endsWith('.segment'))
    expect(inFiles).not.toEqual([])
  })
})

test('a directory below its reserve reports low even when idle, and far below it rejects appends until space returns', async () => {
  const settings = { reserveBytes: 40 * 1024 * 1024 }
  const world = new StorageFixture({ seed: 7, host, settings })
  await world.scheduler.run(async () => {
    const { disk } = world.machine
    disk.capacityBytes = 64 * 1024 * 1024
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    const fill = async (): Promise<void> => {
      for (;;) await appendTo(log, 'fill', { bytes: 400_000 })
    }
    disk.capacityBytes = disk.usedBytes() + 39 * 1024 * 1024
    while (directory.state() !== 'low') await directory.stateChanged.wait()
    await expect(fill()).rejects.toMatchObject({ code: 'no-space' })
    expect(directory.state()).toBe('full')
    expect((await log.read({ from: offset(0), bytesMax: 1 })).nextOffset).toBe(1)
    disk.capacityBytes = Infinity
    while (directory.state() !== 'online') await directory.stateChanged.wait()
    await appendTo(log, 'again')
  })
})

test('the default reserve is 1 GiB, or 5 % of a large disk', async () => {
  const gib = 1024 ** 3
  const reserveOf = async (diskBytes: number, reserveBytes: number): Promise<number> => {
    const world = new StorageFixture({ seed: 14, host, settings: { reserveBytes } })
    let reserve = 0
    await world.scheduler.run(async () => {
      world.machine.disk.capacityBytes = diskBytes
      await world.format()
      const directory = await world.open()
      reserve = (await directory.space()).reserveBytes
      await directory.close()
    })
    return reserve
  }
  expect(await reserveOf(10 * gib, -1)).toBe(gib)
  expect(await reserveOf(100 * gib, -1)).toBe(5 * gib)
  expect(await reserveOf(100 * gib, 4096)).toBe(4096)
})

test('an unreferenced segment file is kept, and removed only on demand', async () => {
  const world = new StorageFixture({ seed: 9, host })
  await world.scheduler.run(async () => {
    await world.format()
    const directory = await world.open()
    await appendTo(await createLog(directory, 0), 'kept', { bytes: 9000 })
    await directory.close()
    world.kill()
    const { ports, process } = world.machine.start()
    const path = `${world.path}/segments/00ff00ff.segment`
    const file = await ports.files.open(path, { mode: 'create' })
    await writeAt(file, 0, [new Uint8Array(500)])
    process.kill()
    const again = await world.open()
    expect(world.machine.disk.filePaths()).toContain(path)
    expect(await again.removeStrays()).toBe(1)
    expect(await again.removeStrays()).toBe(0)
    expect(world.machine.disk.filePaths()).not.toContain(path)
    expect((await createLog(again, 0)).endOffset()).toBe(1)
  })
})

test('a log keeps its records when its flush mode changes back and forth', async () => {
  const world = new StorageFixture({ seed: 8, host })
  await world.scheduler.run(async () => {
    await world.format()
    const log = await createLog(await world.open(), 0)
    for (const mode of ['interval', 'ack', 'interval', 'ack'] as const) {
      await appendTo(log, mode, { bytes: 900 })
      await appendTo(log, mode, { bytes: 6000 })
      await log.configure(sizeOnlyPolicy(mode, 65_536))
    }
    world.powerOff()
    const again = await world.open()
    expect(again.report.uncleanLogs).toEqual([])
    expect((await createLog(again, 0)).endOffset()).toBe(8)
  })
})

test('on a full disk, a directory releases its ballast file so that logs can be dropped', async () => {
  const settings = { ballastBytes: 4 * 1024 * 1024 }
  const world = new StorageFixture({ seed: 12, host, settings })
  await world.scheduler.run(async () => {
    const { disk } = world.machine
    await world.format()
    const directory = await world.open()
    const log = await createLog(directory, 0)
    await world.sleep(2000)
    expect(disk.filePaths()).toContain('/sluice/data/ballast')
    await appendTo(log, 'kept', { bytes: 400_000 })
    disk.capacityBytes = disk.usedBytes()
    const fill = async (): Promise<void> => {
      for (;;) await appendTo(log, 'fill', { bytes: 400_000 })
    }
    await expect(fill()).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(2000)
    expect(disk.filePaths()).not.toContain('/sluice/data/ballast')
    await directory.dropLog(log.topicId, log.partition)
    disk.capacityBytes = Infinity
    await world.sleep(3000)
    expect(directory.state()).toBe('online')
    expect(disk.filePaths()).toContain('/sluice/data/ballast')
    await directory.close()
  })
})

test('a ballast file that cannot be allocated is closed, so that deleting it frees its space', async () => {
  const world = new StorageFixture({ seed: 12, host, settings: { ballastBytes: 4 * 1024 * 1024 } })
  await world.scheduler.run(async () => {
    await world.format()
    const pathPrefix = '/sluice/data/ballast'
    world.machine.disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0, pathPrefix })
    const ballasts: File[] = []
    const directory = await world.open(world.settings, ({ files, stores }) => {
      const open: typeof files.open = async (path, options) => {
        const file = await files.open(path, options)
        if (path === pathPrefix) ballasts.push(file)
        return file
      }
      return { stores, files: { ...files, open } }
    })
    await world.sleep(2000)
    await expect(ballasts[0].size()).rejects.toMatchObject({ code: 'closed' })
    await directory.close()
  })
})

test('a free space query that fails temporarily is retried', async () => {
  const settings = { reserveBytes: 40 * 1024 * 1024 }
  const world = new StorageFixture({ seed: 13, host, settings })
  await world.scheduler.run(async () => {
    const { disk } = world.machine
    await world.format()
    let isFailing = false
    const directory = await world.open(world.settings, ({ files, stores }) => {
      const space: typeof files.space = async (path) => {
        if (isFailing) throw new StorageFault('io', `statfs of ${path}`)
        return files.space(path)
      }
      return { stores, files: { ...files, space } }
    })
    const log = await createLog(directory, 0)
    disk.capacityBytes = disk.usedBytes() + 39 * 1024 * 1024
    await world.sleep(2000)
    expect(directory.state()).toBe('low')
    isFailing = true
    await world.sleep(2000)
    disk.faults.inject({ on: 'write', code: 'no-space', afterCount: 0 })
    await expect(appendTo(log, 'lost')).rejects.toMatchObject({ code: 'no-space' })
    await world.sleep(3000)
    isFailing = false
    disk.capacityBytes = Infinity
    await world.sleep(3000)
    expect(directory.state()).toBe('online')
    await appendTo(log, 'again')
    await directory.close()
  })
})
