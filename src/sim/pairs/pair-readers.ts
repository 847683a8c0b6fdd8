/** Reads a partition with a consumer, or one replica as its scrubber would. Both continue after an unreadable offset. */
import { concatBytes } from '../../base/bytes.ts'
import { offset } from '../../base/id.ts'
import { type ClusterClient } from '../../engine/client/client.ts'
import { SluiceError } from '../../engine/client/errors.ts'
import { type Clock } from '../../engine/ports/clock.ts'
import { StorageFault } from '../../engine/ports/fault.ts'
import { type PartitionLog } from '../../engine/storage/partition-log.ts'
import { type SeenRecord } from '../checker/history.ts'
import { recordsIn } from '../cluster/final-state.ts'
import { sentValueOf } from '../cluster/keyed-values.ts'
import { type PlacedPartition } from './injections.ts'

/** The records that a consumer received from an offset on, without an error in between. */
export interface ConsumedRun {
  readonly from: number
  readonly records: readonly SeenRecord[]
}

/** Consumes the offsets below `end`, for at most `msMax`. */
export async function consume(
  client: ClusterClient,
  { topic, partition }: PlacedPartition,
  limits: { readonly end: number; readonly msMax: number; readonly clock: Clock },
): Promise<readonly ConsumedRun[]> {
  const abort = new AbortController()
  const timer = limits.clock.after(limits.msMax, () => {
    abort.abort()
  })
  const runs: ConsumedRun[] = []
  for (let from = 0; from < limits.end && !abort.signal.aborted;) {
    const records: SeenRecord[] = []
    runs.push({ from, records })
    const consumer = client.consumer()
    const options = { partitions: [partition], from, until: 'end', signal: abort.signal } as const
    try {
      for await (const record of consumer.subscribe(topic, options))
        records.push({ offset: record.offset, value: sentValueOf(record) })
      from = limits.end
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      from = Math.max(from, (records.at(-1)?.offset ?? -1) + 1) + 1
    }
    await consumer.close()
  }
  timer.cancel()
  return runs
}

/** Returns the records of a replica that pass their checksums. A failed read quarantines the range. */
export async function scrub(log: PartitionLog): Promise<readonly SeenRecord[]> {
  const records: SeenRecord[] = []
  for (let from = log.startOffset(); from < log.endOffset();) {
    try {
      const read = await log.read({ from, bytesMax: 65_536, verifiesBodies: true })
      const found = await recordsIn(concatBytes(read.slices))
      records.push(...found.filter((record) => record.offset >= from))
      from = offset(Math.max(read.nextOffset, from + 1))
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      from = offset(from + 1)
    }
  }
  return records
}
