/** Reads the records of a backup, for the topics whose contents a restore must understand. */
import { offset } from '../../../base/id.ts'
import { scheduledTopic, schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import {
  compression,
  forEachBatch,
  isControl,
  withCompressedRecords,
} from '../../../protocol/core/record/batch-header.ts'
import { readRecords } from '../../../protocol/core/record/batch-reader.ts'
import { type KeyedRecord } from '../../../log/state-machine/core/state-machine.ts'
import { type Compressor, inflateBatch } from '../../../ports/compressor.ts'
import { ObjectStoreFault } from '../../../ports/fault.ts'
import { type BackupReader, type TopicBackup } from './backup-reader.ts'
import { type RestorePoint, topicBackupOf } from './point-reader.ts'
import { ScheduledTally } from '../../queues/core/index.ts'
import { Registry, registryCodec } from '../../schemas/core/index.ts'

type BackupRecord = KeyedRecord & { readonly partition: number }

export function splitBatches(bytes: Uint8Array): readonly Uint8Array[] {
  const batches: Uint8Array[] = []
  forEachBatch(bytes, (at, length) => {
    batches.push(bytes.subarray(at, at + length))
  })
  return batches
}

export async function decompressed(compressor: Compressor, batch: Uint8Array): Promise<Uint8Array> {
  if (compression(batch, 0) === 'none') return batch
  const records = await inflateBatch(compressor, batch, 0)
  return withCompressedRecords(batch, 0, { codec: 'none', records })
}

/** Includes the records of aborted transactions. Rejects with `ObjectStoreFault` at the first loss. */
export async function* backupRecords(
  compressor: Compressor,
  { backups, backup }: { readonly backups: BackupReader; readonly backup: TopicBackup },
): AsyncGenerator<BackupRecord> {
  const [damage] = backup.damaged
  if (damage !== undefined) throw new ObjectStoreFault(damage.reason, 'damaged')
  for (const [partition, { start }] of backup.manifests)
    for await (const { bytes, loss } of backups.batches(backup, partition, offset(start))) {
      if (loss !== undefined) throw new ObjectStoreFault(loss.reason, 'damaged')
      for (const batch of splitBatches(bytes))
        yield* recordsOf(await decompressed(compressor, batch), partition)
    }
}

interface PointSource {
  readonly backups: BackupReader
  readonly point: RestorePoint
}

/** Counts the scheduled records and schedules that a restore point has for these topics. */
export async function scheduledOf(
  compressor: Compressor,
  from: PointSource,
  topics: Iterable<string>,
): Promise<ScheduledTally> {
  const tally = new ScheduledTally(new Set(topics))
  for await (const record of pointRecords(compressor, from, scheduledTopic))
    tally.replay(record.partition, record)
  return tally
}

/** Replays a restore point's copy of `_schemas`. */
export async function registryOf(compressor: Compressor, from: PointSource): Promise<Registry> {
  const registry = new Registry()
  for await (const keyed of pointRecords(compressor, from, schemasTopic)) {
    const record = registryCodec.decode(keyed)
    if (record !== undefined) registry.replay(record, offset(0))
  }
  return registry
}

async function* pointRecords(
  compressor: Compressor,
  { backups, point }: PointSource,
  name: string,
): AsyncGenerator<BackupRecord> {
  const topic = point.document.topics.find((one) => one.name === name)
  if (topic !== undefined)
    yield* backupRecords(compressor, { backups, backup: await topicBackupOf(point, topic) })
}

function recordsOf(batch: Uint8Array, partition: number): readonly BackupRecord[] {
  return (isControl(batch, 0) ? [] : readRecords(batch, 0)).map((record) => {
    const [key, value] = [record.key(), record.value()]
    return { partition, ...(key && { key }), ...(value && { value }) }
  })
}
