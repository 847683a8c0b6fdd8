/**
 * Shared by `sluice backup list` and `sluice backup restore`: opens the object store from this host and describes its
 * backups.
 */
import { bytesOf } from '../../../../core/tiered/manifest.ts'
import { openObjectStore, storeAddressOf } from '../../../../edge/object-store/open-store.ts'
import { systemClock } from '../../../../edge/system/system-clock.ts'
import {
  BackupReader,
  type BackupLoss,
  type BackupListing,
  type TopicBackup,
} from '../../../../engine/backup/backup-reader.ts'
import { describeBackupLoss } from '../../../../engine/backup/restore.ts'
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

export function describeLoss(name: string, corruption: BackupLoss): string {
  return `The backup of ${name} has lost ${describeBackupLoss(corruption)}.`
}

/**
 * The bytes of a backup that a topic with this configuration would delete immediately, because restored records keep
 * their timestamps.
 */
export function expiredBytes(
  { manifests }: TopicBackup,
  config: Readonly<Record<string, string>>,
): number {
  const { 'retention.ms': retention = '-1', 'cleanup.policy': policy = 'delete' } = config
  if (Number(retention) < 0 || !policy.includes('delete')) return 0
  const beforeMs = Date.now() - Number(retention)
  const objects = [...manifests.values()].flatMap((manifest) => manifest.objects)
  return bytesOf(
    objects.filter(({ maxTimestampMs }) => maxTimestampMs >= 0 && maxTimestampMs < beforeMs),
  )
}

export function hasSetAside({ manifests }: TopicBackup): boolean {
  return [...manifests.values()].some(({ setAside }) => setAside.length > 0)
}
