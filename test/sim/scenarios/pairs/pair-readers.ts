/** Reads a partition with a consumer, or one replica as its scrubber would. Both continue after an unreadable offset. */
import { concatBytes } from '../../../../src/base/bytes.ts'
import { offset } from '../../../../src/base/id.ts'
import { type PortableClient } from '../../../portable-client.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type Clock } from '../../../../src/ports/clock.ts'
import { StorageFault } from '../../../../src/ports/fault.ts'
import { type PartitionLog } from '../../../../src/log/storage/partition-log.ts'
import { type SeenRecord } from '../../../../src/testkit/sim/history.ts'
import { recordsIn } from '../cluster/final-state.ts'
import { sentValueOf } from '../cluster/keyed-values.ts'
import { type PlacedPartition } from './injections.ts'

/** The records that a consumer received from an offset on, without an error in between. */
export interface ConsumedRun {
  readonly from: number
  readonly records: readonly SeenRecord[]
}

/** A consumer rightly waits at a record that only an unreachable replica may have, so each attempt is limited. */
const attemptMs = 1500

/** Consumes a partition to its end. After an error or a timeout, it seeks to the next of the `expected` offsets. */
export async function consume(
  client: PortableClient,
  { topic, partition }: PlacedPartition,
  { expected, clock }: { readonly expected: readonly number[]; readonly clock: Clock },
): Promise<readonly ConsumedRun[]> {
  const runs: ConsumedRun[] = []
  for (let from: number | undefined = 0; from !== undefined;) {
    const records: SeenRecord[] = []
    runs.push({ from, records })
    const abort = new AbortController()
    const timer = clock.after(attemptMs, () => {
      abort.abort()
    })
    const consumer = client.consumer()
    const options = { partitions: [partition], from, until: 'end', signal: abort.signal } as const
    try {
      for await (const record of consumer.subscribe(topic, options))
        records.push({ offset: record.offset, value: sentValueOf(record) })
      from = undefined
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      const last = records.at(-1)?.offset
      const reached: number = last ?? from ?? 0
      // After two attempts without a record, the partition is unavailable, and the caller starts again.
      from =
        last === undefined && runs.at(-2)?.records.length === 0
          ? undefined
          : expected.find((one) => one > reached)
    }
    timer.cancel()
    await consumer.close()
  }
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
