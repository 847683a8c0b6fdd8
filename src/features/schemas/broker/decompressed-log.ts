/**
 * Wraps the `_schemas` log so that the state machine reads it uncompressed. Sluice's state machines never write
 * compressed batches, but the registry that wrote the log before the takeover may have.
 */
import {
  compression,
  forEachBatch,
  withCompressedRecords,
} from '../../../protocol/core/record/batch-header.ts'
import { inflateBatch } from '../../../ports/compressor.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type Ports } from '../../../ports/ports.ts'
import { type ReplicaLog } from '../../../log/state-machine/replica-log.ts'

/**
 * Replay stops before a batch that cannot be decompressed. Skipping the batch would cause its schema IDs to be reused.
 */
export function decompressedLog(
  log: ReplicaLog,
  { compressor, telemetry }: Pick<Ports, 'compressor' | 'telemetry'>,
): ReplicaLog {
  let isLogged = false
  const decompress = async (batch: Uint8Array): Promise<Uint8Array> => {
    if (compression(batch, 0) === 'none') return batch
    const records = await inflateBatch(compressor, batch, 0)
    return withCompressedRecords(batch, 0, { codec: 'none', records })
  }
  return {
    ...log,
    read: async (from, upTo) => {
      const batches: Uint8Array[] = []
      for (const slice of await log.read(from, upTo))
        forEachBatch(slice, (at, length) => {
          batches.push(slice.subarray(at, at + length))
        })
      try {
        for (const [index, batch] of batches.entries()) batches[index] = await decompress(batch)
        return batches
      } catch (cause) {
        if (!(cause instanceof StorageFault)) throw cause
        if (!isLogged) telemetry.log('error', 'schemas-are-unreadable', { from, cause })
        isLogged = true
        return []
      }
    },
  }
}
