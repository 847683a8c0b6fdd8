/** The ballast on real files: it must hold the resources that its release is meant to free. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { storagePorts } from '../../src/app/server/storage-ports.ts'
import { Notifier } from '../../src/runtime/notifier.ts'
import { DirectorySpace } from '../../src/log/storage/directory/directory-space.ts'
import { smallStorage } from '../sim/scenarios/storage/storage-fixture.ts'

const ballastBytes = 200_000

/** A directory on a volume with plenty of space, and `volume.inodeCount` inodes. */
function spaceOf(volume: { inodeCount: number }): { path: string; space: DirectorySpace } {
  const path = mkdtempSync(`${tmpdir()}/sluice-ballast-`)
  onTestFinished(() => {
    rmSync(path, { recursive: true })
  })
  const ports = storagePorts()
  const files = {
    ...ports.files,
    space: async () => {
      const freeInodeCount = Math.max(
        0,
        volume.inodeCount - readdirSync(path, { recursive: true }).length,
      )
      return Promise.resolve({ freeBytes: 1e9, totalBytes: 1e9, freeInodeCount })
    },
  }
  const settings = { ...smallStorage, ballastBytes }
  return {
    path,
    space: new DirectorySpace({ ...ports, files, path, settings, changed: new Notifier() }),
  }
}

test('a ballast of zeros is replaced with one that cannot be compressed', async () => {
  const { path, space } = spaceOf({ inodeCount: 1000 })
  writeFileSync(`${path}/ballast`, new Uint8Array(ballastBytes))
  await space.poll()
  expect(gzipSync(readFileSync(`${path}/ballast`)).length).toBeGreaterThan(ballastBytes)
})

test('without free inodes, the ballast frees enough to open the directory, but not for producers', async () => {
  const volume = { inodeCount: 1000 }
  const { path, space } = spaceOf(volume)
  await space.poll()
  volume.inodeCount = readdirSync(path, { recursive: true }).length
  await space.poll()
  expect([space.level(), await space.hasSpaceToOpen()]).toEqual(['full', false])
  await space.freeSpaceToOpen()
  await space.poll()
  expect([space.level(), await space.hasSpaceToOpen()]).toEqual(['low', true])
})

test('a file system that never reports a free inode is not full', async () => {
  const { space } = spaceOf({ inodeCount: 0 })
  await space.poll()
  expect(space.level()).toBe('roomy')
})
