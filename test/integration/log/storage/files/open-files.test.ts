/** Checks that no file handle leaks when creating a journal or segment file fails. */
import { expect, test } from 'vitest'
import { clusterId, nodeId } from '../../../../../src/base/id.ts'
import { openSimHost } from '../../../../../src/host/system/sim-host.ts'
import { type FileStore } from '../../../../../src/ports/file-store.ts'
import { LogDirectory } from '../../../../../src/log/storage/log-directory.ts'
import {
  appendTo,
  createLog,
  smallStorage,
  StorageFixture,
} from '../../../../sim/scenarios/storage/storage-fixture.ts'

const host = openSimHost()

/** Wraps a file store so that `open` holds the paths of the files that are not closed. */
function watched(files: FileStore, open: Set<string>): FileStore {
  return {
    ...bound(files),
    open: async (path, options) => {
      const file = await files.open(path, options)
      open.add(path)
      return {
        read: async (position, length) => file.read(position, length),
        submit: file.submit.bind(file),
        sync: async () => file.sync(),
        size: async () => file.size(),
        allocate: async (length) => file.allocate(length),
        close: async () => {
          open.delete(path)
          await file.close()
        },
      }
    },
  }
}

function bound(files: FileStore): FileStore {
  return {
    open: async (path, options) => files.open(path, options),
    list: async (directory) => files.list(directory),
    makeDirectory: async (directory) => files.makeDirectory(directory),
    syncDirectory: async (directory) => files.syncDirectory(directory),
    truncate: async (path, length) => files.truncate(path, length),
    rename: async (from, to) => files.rename(from, to),
    remove: async (path) => files.remove(path),
    exists: async (path) => files.exists(path),
    space: async (path) => files.space(path),
    lock: async (directory) => files.lock(directory),
    bootId: async () => files.bootId(),
  }
}

for (const part of ['journal', 'segments'])
  test(`no file in ${part} stays open when creating one fails`, async () => {
    for (let afterCount = 0; afterCount < 12; afterCount++) {
      const world = new StorageFixture({ seed: afterCount, host })
      await world.scheduler.run(async () => {
        await world.format()
        const { ports } = world.machine.start()
        const open = new Set<string>()
        const directory = await LogDirectory.open({
          ports: { ...ports, files: watched(ports.files, open) },
          path: world.path,
          clusterId: clusterId('C'.repeat(22)),
          nodeId: nodeId(1),
          settings: smallStorage,
        })
        const log = await createLog(directory, 1)
        const pathPrefix = `${world.path}/${part}`
        world.machine.disk.faults.inject({ on: 'write', code: 'io', afterCount, pathPrefix })
        const append = async (): Promise<unknown> => appendTo(log, 'a', { bytes: 3000 })
        for (let count = 0; count < 60 && directory.state() === 'online'; count++)
          await append().catch(() => undefined)
        await directory.close()
        expect([...open]).toEqual([])
      })
    }
  })
