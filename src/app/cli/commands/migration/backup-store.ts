/**
 * Shared by `sluice backup list` and `sluice backup restore`: opens the object store from this host and lists its
 * backups.
 */
import { openObjectStore, storeAddressOf } from '../../../../edge/object-store/open-store.ts'
import { systemClock } from '../../../../edge/system/system-clock.ts'
import { BackupReader, type BackupListing } from '../../../../engine/backup/backup-reader.ts'
import { ObjectStoreFault } from '../../../../engine/ports/object-store.ts'
import { Bucket } from '../../../../engine/tiered/bucket.ts'
import { readConfig } from '../../../config/read-config.ts'
import { CommandError } from '../../../operations/failure.ts'
import { type Shell } from '../../shell.ts'

export interface StoreOptions {
  readonly store?: string
  readonly endpoint?: string
  readonly region?: string
  readonly nodeConfig?: string
  readonly cluster?: string
}

export const defaultTimeoutMs = 60_000

export async function findBackups(
  shell: Shell,
  options: StoreOptions,
): Promise<BackupListing & { readonly backups: BackupReader }> {
  const ofNode = storeAddressOf((await readConfig({ file: options.nodeConfig })).settings)
  const { store: url = ofNode.url, endpoint = ofNode.endpoint, region = ofNode.region } = options
  if (url === '')
    throw new CommandError(
      'USAGE',
      'Specify the object store: --store s3://BUCKET/PREFIX or --node-config FILE.',
    )
  const store = await openObjectStore({ url, endpoint, region }).catch((cause: unknown) => {
    throw cause instanceof ObjectStoreFault ? new CommandError('USAGE', cause.message) : cause
  })
  const clock = systemClock()
  const timeoutMs = shell.options.timeoutMs ?? defaultTimeoutMs
  const backups = new BackupReader(
    new Bucket({ store, clock, timeoutMs, signal: shell.signal }),
    clock,
  )
  const { topics, unreadable } = await backups.list()
  const { cluster } = options
  const isChosen = ({ clusterId }: { readonly clusterId: string }): boolean =>
    cluster === undefined || clusterId === cluster
  return { backups, topics: topics.filter(isChosen), unreadable: unreadable.filter(isChosen) }
}
