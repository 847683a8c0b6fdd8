/** Reads and verifies metadata snapshots without a running node. */
import { existsSync } from 'node:fs'
import { basename, dirname, resolve } from 'node:path'
import { type MetadataImage } from '../../cluster/metadata/core/image/image.ts'
import { StorageFault } from '../../ports/fault.ts'
import {
  SnapshotFiles,
  snapshotDirectoryName,
  snapshotIdOf,
} from '../../cluster/raft/snapshot-files.ts'
import { storagePorts } from '../server/storage-ports.ts'
import { type Finding } from './finding.ts'

/** The image in a snapshot file, or undefined if `path` is not named like a snapshot. */
export async function readSnapshotFile(path: string): Promise<MetadataImage | undefined> {
  const id = snapshotIdOf(basename(path))
  if (id === undefined) return undefined
  const { image } = await SnapshotFiles.at(storagePorts(), dirname(resolve(path))).read(id)
  return image
}

/** The image of the newest intact snapshot in a metadata directory, if any. */
export async function readNewestSnapshot(directory: string): Promise<MetadataImage | undefined> {
  const snapshots = snapshotsIn(directory)
  const ids = snapshots === undefined ? [] : await snapshots.list()
  for (const id of ids.toReversed()) {
    try {
      return (await snapshots?.read(id))?.image
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
    }
  }
  return undefined
}

/** Reports the corrupt snapshots of a log directory. Only a metadata directory has snapshots. */
export async function verifySnapshots(directory: string): Promise<readonly Finding[]> {
  const snapshots = snapshotsIn(directory)
  if (snapshots === undefined) return []
  const findings: Finding[] = []
  for (const id of await snapshots.list()) {
    try {
      await snapshots.read(id)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      // A running node deleted the snapshot after it was listed.
      if (cause.code === 'not-found') continue
      findings.push({ what: 'snapshot', name: snapshots.pathOf(id), problem: cause.message })
    }
  }
  return findings
}

function snapshotsIn(directory: string): SnapshotFiles | undefined {
  const snapshotDirectory = `${resolve(directory)}/${snapshotDirectoryName}`
  return existsSync(snapshotDirectory)
    ? SnapshotFiles.at(storagePorts(), snapshotDirectory)
    : undefined
}
