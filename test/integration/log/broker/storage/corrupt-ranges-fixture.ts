/** Fills the topic `t` with large records, and reads what is left of them after corruption. */
import { present } from '../../../../../src/base/assert.ts'
import { type TopicId } from '../../../../../src/base/id.ts'
import { keyedBatch, keyedRecordsOf } from '../../../../sim/scenarios/storage/keyed-log.ts'
import { type BrokerFixture } from '../broker-fixture.ts'
import { readableRecords } from '../corrupt-segments.ts'

export const settings = { 'log.tail.cache.bytes': '0' }
export const recordCount = 30
export const allOffsets = Array.from({ length: recordCount }, (_, at) => at)

export function valueOf(n: number): string {
  return `record-${n}-`.padEnd(20_000, 'x')
}

/** The records reach the segment files together, so that an extent has many batches. */
export async function fill(fixture: BrokerFixture, id: TopicId): Promise<void> {
  for (const n of allOffsets)
    await fixture.produce(1, id, { bytes: keyedBatch(0, [[`k${n}`, valueOf(n)]]) })
  await fixture.sleep(2500)
}

/** Reads like a consumer that checks CRCs. Returns the offsets with the right values, and those that fail permanently. */
export async function consume(
  fixture: BrokerFixture,
  id: TopicId,
  end = recordCount,
): Promise<{ read: number[]; lost: number[] }> {
  const read: number[] = []
  const lost: number[] = []
  for (let from = 0, left = 400; from < end && left > 0; left--) {
    const { leader } = await fixture.describe('t')
    const fetched = await fixture.fetch(leader ?? 1, id, { from, isSuspect: true })
    const records = keyedRecordsOf(fetched?.records ?? []).filter((one) => one.offset >= from)
    for (const { offset, value } of records) if (value === valueOf(offset)) read.push(offset)
    if (fetched?.error?.code === 'CORRUPT_MESSAGE') lost.push(from++)
    else if (records.length > 0) from = present(records.at(-1), 'a record').offset + 1
    else await fixture.sleep(50)
  }
  return { read, lost }
}

export async function offsetsOn(
  fixture: BrokerFixture,
  broker: number,
): Promise<readonly number[]> {
  return (await readableRecords(fixture, broker)).map(({ offset }) => offset)
}

export function without(...lost: number[]): number[] {
  return allOffsets.filter((at) => !lost.includes(at))
}

export async function problemsOn(
  fixture: BrokerFixture,
  broker: number,
): Promise<readonly unknown[]> {
  const outcome = await fixture.request(broker, 'describe-health', {})
  const duties = outcome.ok ? outcome.value.duties : []
  return duties.find(({ duty }) => duty === 'replication')?.problems ?? []
}

export async function stopAndShrink(fixture: BrokerFixture, broker: number): Promise<void> {
  fixture.cluster.stop(fixture.node(broker), 'kill')
  while ((await fixture.describe('t')).isr.some((id) => id === broker)) await fixture.sleep(50)
}
