/** Corrupts the batches in a simulated broker's segment files. It avoids the padding, which nothing reads. */
import { present } from '../../../../src/base/assert.ts'
import { offset } from '../../../../src/base/id.ts'
import { pageBytes } from '../../../../src/ports/file-store.ts'
import { segmentHeaderBytes } from '../../../../src/log/storage/files/segment-files.ts'
import { decodeExtent } from '../../../../src/log/storage/table/extent.ts'
import { type SimDisk } from '../../../../src/testkit/sim/disk/sim-disk.ts'
import { type KeyedRecord, keyedRecordsOf } from '../../../sim/scenarios/storage/keyed-log.ts'
import { type BrokerFixture } from './broker-fixture.ts'
import { verifyBatch } from '../../../../src/protocol/core/record/verify-batch.ts'

export type CorruptedPart = 'header' | 'body' | 'last body'

/** Corrupts every segment file in the header or the body of its first batch, or in the body of its last. */
export function corruptSegments(disk: SimDisk, where: CorruptedPart): void {
  for (const path of disk.filePaths()) {
    const entry = /\/data\/.*\.segment$/.test(path) ? disk.find(path) : undefined
    if (entry?.type !== 'file') continue
    const bytes = entry.inode.read(0, entry.inode.size)
    const isPadded = bytes.subarray(segmentHeaderBytes, pageBytes).every((byte) => byte === 0)
    const start = isPadded ? pageBytes : segmentHeaderBytes
    const end = bytes.findLastIndex((byte) => byte !== 0)
    disk.flipBit(path, { header: start + 20, body: start + 500, 'last body': end - 500 }[where])
    // With less damage, the header would be corrected, or the other batches salvaged.
    if (where === 'header') for (const at of [17, 18, 19, 30]) disk.flipBit(path, start + at)
  }
}

/** Corrupts the batch that contains a text, in each of a broker's segment files. A `header` gets many flipped bits. */
export function corruptRecord(
  fixture: BrokerFixture,
  broker: number,
  text: string,
  part: 'body' | 'length' | 'base offset' | 'header bits' | 'header' = 'body',
): void {
  const { disk } = fixture.node(broker).machine
  let count = 0
  for (const path of disk.filePaths()) {
    const entry = /\/data\/.*\.segment$/.test(path) ? disk.find(path) : undefined
    if (entry?.type !== 'file') continue
    const bytes = Buffer.from(entry.inode.read(0, entry.inode.size))
    for (let at = -1; (at = bytes.indexOf(text, at + 1)) >= 0; count++) {
      let start = at
      while (start > 0 && verifyBatch(bytes, start) !== undefined) start -= 1
      const header = Array.from({ length: 61 }, (_, index) => start + index)
      const positions = {
        body: [at + 50],
        length: [start + 10],
        'base offset': [start + 7],
        'header bits': [7, 10, 15, 18, 25, 40].map((index) => start + index),
        header,
      }
      for (const position of positions[part]) disk.flipBit(path, position)
    }
  }
  if (count === 0) throw new Error(`No segment file of broker ${broker} has ${text}`)
}

/** Flips bits in the table row of the extent that has an offset of the topic `t`. Up to two can be corrected. */
export function corruptRow(
  fixture: BrokerFixture,
  broker: number,
  at: number,
  bitCount: number,
): void {
  const table = fixture.node(broker).machine.disk.find('/data/table')
  if (table?.type !== 'database') throw new Error(`Broker ${broker} has no table`)
  const row = table.database.rows.find(({ entry }) => (decodeExtent(entry)?.next ?? 0) > at)
  for (let count = 0; count < bitCount; count++)
    table.database.flipBit(present(row, 'a row').entry.key, 5 + 8 * count)
}

/** Flips a bit of the record that contains a text, in a stopped broker's journal. */
export function corruptJournal(fixture: BrokerFixture, broker: number, text: string): void {
  const { disk } = fixture.node(broker).machine
  for (const path of disk.filePaths()) {
    const entry = /\/data\/.*\.journal$/.test(path) ? disk.find(path) : undefined
    if (entry?.type !== 'file') continue
    const at = Buffer.from(entry.inode.read(0, entry.inode.size)).indexOf(text)
    if (at < 0) continue
    disk.flipBit(path, at)
    return
  }
  throw new Error(`No journal file of broker ${broker} has ${text}`)
}

/** The records of a broker's replica of the topic `t`, without the offsets that it cannot read. */
export async function readableRecords(
  fixture: BrokerFixture,
  broker: number,
): Promise<readonly KeyedRecord[]> {
  const { log } = present(fixture.replica(broker, 't'), 'a replica')
  const records: KeyedRecord[] = []
  for (let from = log.startOffset(); from < log.endOffset();)
    try {
      const { slices, nextOffset } = await log.read({
        from,
        bytesMax: 65_536,
        verifiesBodies: true,
      })
      records.push(...keyedRecordsOf(slices))
      from = nextOffset
    } catch {
      from = offset(from + 1)
    }
  return records
}
