/** Reads the records of a backup, for the topics whose contents a restore must understand. */
import { offset } from '../../base/id.ts'
import {
  compression,
  forEachBatch,
  isControl,
  withCompressedRecords,
} from '../../core/record/batch-header.ts'
import { readRecords } from '../../core/record/batch-reader.ts'
import { type KeyedRecord } from '../../core/state-machine/state-machine.ts'
import { type Compressor, inflateBatch } from '../ports/compressor.ts'
import { ObjectStoreFault } from '../ports/object-store.ts'
import { type BackupReader, type TopicBackup } from './backup-reader.ts'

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

function recordsOf(batch: Uint8Array, partition: number): readonly BackupRecord[] {
  return (isControl(batch, 0) ? [] : readRecords(batch, 0)).map((record) => {
    const [key, value] = [record.key(), record.value()]
    return { partition, ...(key && { key }), ...(value && { value }) }
  })
}
