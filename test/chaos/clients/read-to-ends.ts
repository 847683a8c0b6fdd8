/** Reads a topic from its beginning up to known end offsets. */
import { type Client } from '../../../src/app/sdk/client.ts'
import { type SeenRecord } from '../../../src/testkit/sim/history.ts'
import { sentValueOf } from '../../sim/scenarios/cluster/keyed-values.ts'

const readMsMax = 90_000

/** Returns all records below the end offsets, by partition. Rejects after 90 s. */
export async function readToEnds(
  client: Client,
  topic: string,
  ends: ReadonlyMap<number, number>,
): Promise<ReadonlyMap<number, readonly SeenRecord[]>> {
  const found = new Map([...ends.keys()].map((partition) => [partition, [] as SeenRecord[]]))
  const isDone = (): boolean =>
    [...ends].every(([partition, end]) => (found.get(partition)?.at(-1)?.offset ?? -1) >= end - 1)
  if (isDone()) return found
  const consumer = client.consumer({ from: 'beginning' })
  for await (const batch of consumer.batches(topic, { signal: AbortSignal.timeout(readMsMax) })) {
    const end = ends.get(batch.partition) ?? 0
    for (const record of batch)
      if (record.offset < end)
        found.get(batch.partition)?.push({ offset: record.offset, value: sentValueOf(record) })
    if (isDone()) break
  }
  await consumer.close()
  return found
}
