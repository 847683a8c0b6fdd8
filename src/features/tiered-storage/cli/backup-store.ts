/**
 * Shared by the `sluice backup` commands: opens the object store from this host and finds its backups.
 */
import { decodeLeniently } from '../../../host/system/text-file.ts'
import { type CredentialsDocument } from '../core/backup/restore-point.ts'
import { openObjectStore, storeAddressOf } from '../host/open-store.ts'
import { systemCipher } from '../../../host/system/security/system-cipher.ts'
import { systemClock } from '../../../host/system/system-clock.ts'
import { systemEntropy } from '../../../host/system/system-entropy.ts'
import { BackupReader, type BackupListing } from '../restore/backup-reader.ts'
import {
  choosePoint,
  decryptCredentials,
  type FoundSeries,
  listSeries,
  pointsUntil,
  readPointOrAdvice,
  type RestorePoint,
} from '../restore/point-reader.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { Bucket } from '../broker/tiered/bucket.ts'
import { readNodeConfig } from '../../../app/cli/node-config.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseTime } from '../../../app/operations/times.ts'
import { readSecret } from '../../../app/cli/credentials.ts'
import { type Shell } from '../../../app/cli/shell.ts'

export interface StoreOptions {
  readonly store?: string
  readonly endpoint?: string
  readonly region?: string
  readonly nodeConfig?: readonly string[]
  readonly cluster?: string
  readonly keyFile?: string
  readonly point?: string
  readonly at?: string
}

export const defaultTimeoutMs = 60_000

/** An object store, limited to the cluster that `--cluster` names. */
export interface BackupStore {
  readonly backups: BackupReader
  /** The key for credentials, or an empty string if none was given. */
  readonly key: string
  /** Lists the topics in tiered storage. */
  readonly topics: () => Promise<BackupListing>
  /** With `--at`, lists only the restore points up to that time, and fails if there is none. */
  readonly series: () => Promise<readonly FoundSeries[]>
}

export async function openBackupStore(shell: Shell, options: StoreOptions): Promise<BackupStore> {
  const atMs = timeOf(options)
  const { settings } = await readNodeConfig(shell, { file: options.nodeConfig })
  const ofNode = storeAddressOf(settings)
  const { store: url = ofNode.url, endpoint = ofNode.endpoint, region = ofNode.region } = options
  if (url === '')
    throw new CommandError(
      'USAGE',
      'Specify the object store: --store s3://BUCKET/PREFIX or --node-config FILE.',
    )
  const store = await openObjectStore({ url, endpoint, region }).catch((cause: unknown) => {
    throw cause instanceof ObjectStoreFault ? new CommandError('USAGE', cause.message) : cause
  })
  const [clock, entropy] = [systemClock(), systemEntropy()]
  const timeoutMs = shell.options.timeoutMs ?? defaultTimeoutMs
  const bucket = new Bucket({ store, clock, entropy, timeoutMs, signal: shell.signal })
  const backups = new BackupReader(bucket)
  const { cluster, keyFile } = options
  const isChosen = ({ clusterId }: { readonly clusterId: string }): boolean =>
    cluster === undefined || clusterId === cluster
  return {
    backups,
    key:
      keyFile === undefined
        ? settings['backup.encryption.key']
        : decodeLeniently(readSecret(keyFile)),
    topics: async () => {
      const { topics, unreadable } = await backups.list()
      return { topics: topics.filter(isChosen), unreadable: unreadable.filter(isChosen) }
    },
    series: async () => {
      const found = (await listSeries(bucket)).filter(({ series }) => isChosen(series.location))
      return atMs === undefined ? found : requirePointsUntil(found, atMs, options.point)
    },
  }
}

function timeOf({ at, point }: StoreOptions): number | undefined {
  if (at === undefined) return undefined
  const atMs = parseTime(at)
  if (atMs === undefined)
    throw new CommandError(
      'USAGE',
      `--at ${at} is not a time. Use ISO 8601, such as 2026-03-01T14:30:00+01:00, or @ and Unix time in milliseconds.`,
    )
  // A local time without its offset would otherwise select a restore point from after the mistake.
  if (atMs > Date.now())
    throw new CommandError(
      'USAGE',
      `--at ${at} is ${new Date(atMs).toISOString()}, which is in the future. A time without an offset, such as +01:00, is in UTC.`,
    )
  if (point?.includes('/') === true)
    throw new CommandError(
      'USAGE',
      'Specify either --at or --point SERIES/NUMBER. With --at, --point can name only a series.',
    )
  return atMs
}

function requirePointsUntil(
  found: readonly FoundSeries[],
  atMs: number,
  seriesId: string | undefined,
): readonly FoundSeries[] {
  const named = found.filter(
    ({ series }) => (seriesId ?? series.location.seriesId) === series.location.seriesId,
  )
  const earlier = pointsUntil(named, atMs)
  if (earlier.length > 0 || named.length === 0) return earlier
  const oldestMs = Math.min(...named.map(({ points }) => points[0]?.atMs ?? Infinity))
  throw new CommandError(
    'FAILED',
    `No restore point is from ${new Date(atMs).toISOString()} or earlier. The oldest is from ${new Date(oldestMs).toISOString()}.`,
  )
}

export function requirePoint(
  found: readonly FoundSeries[],
  id: string | undefined,
): Exclude<ReturnType<typeof choosePoint>, string> {
  const chosen = choosePoint(found, id)
  if (typeof chosen === 'string') throw new CommandError('FAILED', chosen)
  return chosen
}

/** Reads a restore point, or fails with the ID of an intact one. */
export async function requireIntactPoint(
  ...call: Parameters<typeof readPointOrAdvice>
): Promise<RestorePoint> {
  const point = await readPointOrAdvice(...call)
  if (typeof point === 'string') throw new CommandError('FAILED', point)
  return point
}

export function describeEmptyPoint(id: string): string {
  return `Restore point ${id} has no topics, so it is not a backup. Check that backup.topics matches whole topic names. In a .properties file, double each backslash.`
}

/** Returns undefined if the restore point has no credentials. A string says why they cannot be decrypted. */
export function decryptUsers(
  { id, document }: RestorePoint,
  key: string,
): CredentialsDocument | string | undefined {
  if (document.credentials === undefined) return undefined
  const problem = key === '' ? 'are encrypted' : 'were encrypted with another key'
  return (
    decryptCredentials(document.credentials, { cipher: systemCipher, key }) ??
    `The credentials in restore point ${id} ${problem}. Pass the source cluster's backup.encryption.key with --key-file.`
  )
}
