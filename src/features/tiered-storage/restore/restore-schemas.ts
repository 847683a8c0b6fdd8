/**
 * Restores a backup's schema registry, before the topics whose records refer to its schema IDs. While the registry is
 * enabled, only the cluster may write to `_schemas`. So the restore disables the registry, writes the missing records
 * and enables it again. Each step is idempotent.
 */
import { offset } from '../../../base/id.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type ClusterClient } from '../../../client/client.ts'
import { SluiceError } from '../../../client/errors.ts'
import { sleep } from '../../../runtime/sleep.ts'
import { type BackupReader } from './backup-reader.ts'
import { registryOf } from './backup-records.ts'
import { type RestorePoint } from './point-reader.ts'
import { type RestoreOptions } from './restore.ts'
import {
  planRestore,
  recordsOf,
  Registry,
  registryCodec,
  type RegistryRecord,
  type RegistrySnapshot,
  type RestorePlan,
} from '../../schemas/core/index.ts'

type DryRun = Pick<RestoreOptions, 'isDryRun'>
type Client = Pick<ClusterClient, 'admin' | 'connection' | 'producer' | 'consumer'>

export interface RestoredSchemas {
  /** The number of schema versions that were added. */
  readonly versionCount: number
  /** See `SchemaRegistryDescription`. */
  readonly findings: readonly string[]
}

/** A schema of 1,000,000 bytes grows when it is escaped as a JSON string. */
const recordBytesMax = 8 * 1024 * 1024
const conflictsShownMax = 3
const attemptCountMax = 20
const retryBackoffMs = 250

/**
 * Returns undefined if the store has no schemas of that cluster, or the target registry already has them all. Rejects
 * with `SluiceError` or `ObjectStoreFault`. If an ID or version has a different meaning in the target, rejects with
 * `SCHEMA_OPERATION_NOT_PERMITTED` and changes nothing.
 */
export async function restoreSchemas(
  client: Client,
  from: { readonly backups: BackupReader; readonly clusterId: string },
  { isDryRun = false }: DryRun = {},
): Promise<RestoredSchemas | undefined> {
  let restored: RestoredSchemas | undefined
  for (const topicId of await from.backups.registryIds(from.clusterId)) {
    const existing = (await client.admin.listTopics()).find(({ name }) => name === schemasTopic)
    if (existing?.id === topicId) continue
    const copy = await from.backups.registry({ clusterId: from.clusterId, topicId })
    const incarnation = `restored from ${from.clusterId}/${topicId}`
    const one = await restoreCopy(client, {
      copy,
      life: incarnation,
      hasTopic: existing !== undefined,
      isDryRun,
    })
    if (one !== undefined)
      restored = { ...one, versionCount: one.versionCount + (restored?.versionCount ?? 0) }
  }
  return restored
}

/** Like `restoreSchemas`, from the copy of `_schemas` in a restore point. */
export async function restorePointSchemas(
  client: Client,
  { backups, point }: { readonly backups: BackupReader; readonly point: RestorePoint },
  { isDryRun = false }: DryRun = {},
): Promise<RestoredSchemas | undefined> {
  const topic = point.document.topics.find(({ name }) => name === schemasTopic)
  const existing = (await client.admin.listTopics()).find(({ name }) => name === schemasTopic)
  if (topic === undefined || existing?.id === topic.id) return undefined
  if (!point.document.hasRegistry)
    throw notPermitted(`another registry wrote ${schemasTopic}, so it must be restored as a topic`)
  const source = await registryOf(client.connection().ports.compressor, { backups, point })
  if (source.ids().length === 0) return undefined
  return restoreCopy(client, {
    copy: { leaderEpoch: 0, records: recordsOf(source) },
    life: `restored from ${point.series.location.clusterId}/${topic.id}`,
    hasTopic: existing !== undefined,
    isDryRun,
  })
}

async function restoreCopy(
  client: Client,
  {
    copy,
    life: incarnation,
    hasTopic,
    isDryRun,
  }: {
    readonly copy: RegistrySnapshot
    readonly life: string
    readonly hasTopic: boolean
  } & DryRun,
): Promise<RestoredSchemas | undefined> {
  const { schemas } = client.admin
  // The takeover creates `_schemas` with the replication factor that the registry needs.
  const isPlanned = !hasTopic && isDryRun === true
  if (!hasTopic && !isPlanned) await schemas.takeOver()
  const current = isPlanned ? new Registry() : await readRegistry(client)
  const { records, versionCount } = requireNoConflicts(planRestore(current, copy, incarnation))
  const wasEnabled = isPlanned || (await isRegistryEnabled(client))
  // A restore that was interrupted while the registry was disabled left its incarnation in the log.
  const isResumed = !wasEnabled && current.lastId().life === incarnation
  if (records.length === 0 && !isResumed) return undefined
  if (!wasEnabled && !isResumed)
    throw notPermitted(
      `another registry may be writing ${schemasTopic}. Stop it, and run: sluice schema takeover`,
    )
  if (isDryRun === true) return { versionCount, findings: [] }
  await schemas.undoTakeOver()
  let plan: RestorePlan
  try {
    // Read again, because a schema may have been registered before the registry was disabled.
    plan = requireNoConflicts(planRestore(await readRegistry(client), copy, incarnation))
    await write(client, plan.records)
  } finally {
    await schemas.takeOver()
  }
  return { versionCount: plan.versionCount, findings: (await schemas.describe()).findings }
}

function requireNoConflicts(plan: RestorePlan): RestorePlan {
  const { conflicts } = plan
  if (conflicts.length === 0) return plan
  const more = conflicts.length - conflictsShownMax
  throw notPermitted(
    conflicts.slice(0, conflictsShownMax).join('; ') + (more > 0 ? `; and ${more} more` : ''),
  )
}

function notPermitted(reason: string): SluiceError {
  return new SluiceError('SCHEMA_OPERATION_NOT_PERMITTED', reason)
}

async function isRegistryEnabled({ admin }: Client): Promise<boolean> {
  try {
    await admin.schemas.describe()
    return true
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'SCHEMA_REGISTRY_OFF') return false
    throw cause
  }
}

/** Reads the `_schemas` log directly, because another registry may be its writer. */
async function readRegistry(client: Client): Promise<Registry> {
  const registry = new Registry()
  const consumer = client.consumer({ from: 'earliest' })
  try {
    for await (const { key, value } of consumer.subscribe(schemasTopic, { until: 'end' })) {
      const record = registryCodec.decode({ ...(key && { key }), ...(value && { value }) })
      if (record !== undefined) registry.replay(record, offset(0))
    }
  } finally {
    await consumer.close()
  }
  return registry
}

async function write(client: Client, records: readonly RegistryRecord[]): Promise<void> {
  const keyed = records
    .map(registryCodec.encode)
    .map(({ key, value }) => ({ ...(key && { key }), value }))
  if (keyed.some(({ value }) => (value?.length ?? 0) > recordBytesMax / 16)) {
    const changes = { 'max.message.bytes': String(recordBytesMax) }
    await client.admin.alterConfig({ type: 'topic', name: schemasTopic }, changes)
  }
  for (let count = 1; ; count++) {
    const producer = client.producer()
    try {
      // The record with the last assigned ID is written first, so that no version exists without it.
      for (const part of [keyed.slice(0, 1), keyed.slice(1)])
        await Promise.all(part.map(async (record) => producer.send(schemasTopic, record)))
      return
    } catch (cause) {
      // The leader may learn slightly later than this client that the registry is disabled, or that the size limit was
      // raised.
      const isStaleMetadata =
        cause instanceof SluiceError &&
        ['INVALID_TOPIC_EXCEPTION', 'MESSAGE_TOO_LARGE'].includes(cause.code)
      if (!isStaleMetadata || count === attemptCountMax) throw cause
      await sleep(client.connection().ports.clock, retryBackoffMs)
    } finally {
      await producer.close()
    }
  }
}
