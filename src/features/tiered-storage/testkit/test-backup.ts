/** Finds a test cluster's restore points and restores them into another one. Loaded only when a test does so. */
import { storeAddressOf, openObjectStore } from '../host/open-store.ts'
import { type Settings } from '../../../config/settings.ts'
import { BackupReader } from '../restore/backup-reader.ts'
import { listSeries, readPoint } from '../restore/point-reader.ts'
import { restoreCluster, targetStateOf } from '../restore/restore-cluster.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { Bucket } from '../broker/tiered/bucket.ts'
import { frozenStore } from '../sim/sim-object-store.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { invalidArgument } from '../../../testkit/cluster-plan.ts'

/** A restore point of a test cluster. It can be restored after that cluster was closed. */
export interface TestBackup {
  /** `SERIES/NUMBER`, as `sluice backup status` shows it. */
  readonly id: string
  /** The topics in the restore point. */
  readonly topics: readonly string[]
}

export interface BackupSource {
  readonly client: Client
  readonly ports: Pick<Ports, 'clock' | 'entropy'>
  readonly settings: Settings
  /** The in-memory store. Undefined if the cluster uses a directory. */
  readonly objects: ReadonlyMap<string, Uint8Array> | undefined
}

const timeoutMs = 60_000
/** Opens each backup with the clock of the cluster that restores it. */
const openers = new WeakMap<
  TestBackup,
  (ports: BackupSource['ports']) => Promise<Parameters<typeof restoreCluster>[1]>
>()

export async function requireBackups({ client, settings }: BackupSource): Promise<void> {
  const config = await client.admin.describeConfig({ type: 'cluster', name: '' })
  const isOn = config.some(({ key, value }) => key === 'backup.topics' && value !== '')
  if (isOn && settings['remote.log.storage.url'] !== '') return
  throw invalidArgument(
    "this cluster takes no restore points: start it with the settings { 'remote.log.storage.url': 's3://test', 'backup.topics': '.*' }",
  )
}

/** Returns a complete restore point that began after `sinceMs`, if there is one yet. */
export async function findBackup(
  source: BackupSource,
  sinceMs: number,
): Promise<TestBackup | undefined> {
  const { seriesId } = await targetStateOf(source.client.admin)
  const store = source.objects
    ? frozenStore(new Map(source.objects))
    : await openObjectStore(storeAddressOf(source.settings))
  const locate = async (ports: BackupSource['ports']) => {
    const { signal } = new AbortController()
    const bucket = new Bucket({
      store,
      clock: ports.clock,
      entropy: ports.entropy,
      timeoutMs,
      signal,
    })
    const found = (await listSeries(bucket)).find(
      ({ series }) => series.location.seriesId === seriesId,
    )
    const entry = found?.points.find(({ atMs, isPartial }) => atMs > sinceMs && !isPartial)
    const point = found && entry && (await readPoint(found.series, entry))
    return point && { backups: new BackupReader(bucket), point }
  }
  const { point } = (await locate(source.ports)) ?? {}
  if (point === undefined) return undefined
  const backup = { id: point.id, topics: point.document.topics.map(({ name }) => name) }
  openers.set(backup, async (ports) => {
    const from = await locate(ports)
    if (from?.point.id === backup.id) return from
    throw new ObjectStoreFault(
      `${store.url} no longer has the restore point ${backup.id}`,
      'damaged',
    )
  })
  return backup
}

/** Returns one sentence for each thing that was not restored. */
export async function restoreBackup(
  { client, ports }: BackupSource,
  backup: TestBackup,
): Promise<readonly string[]> {
  const open = openers.get(backup)
  if (open === undefined)
    throw invalidArgument('restore needs the result of backup() of a test cluster')
  const notRestored = await restoreCluster(client, await open(ports), { timeoutMs })
  return notRestored.map(({ message }) => message)
}
