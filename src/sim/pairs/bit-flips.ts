/** Flips bits in chosen records of chosen replicas, so that the checker knows which copies of a record are intact. */
import { equalBytes, utf8 } from '../../base/bytes.ts'
import { type Random } from '../../base/random.ts'
import { baseOffset, batchBytes, batchHeaderBytes } from '../../core/record/batch-header.ts'
import { type SimDisk } from '../disk/sim-disk.ts'
import { type AcknowledgedRecord } from './pair-checker.ts'

/** The position of the format version in a batch, and its value. */
const magic = { at: 16, value: 2 }
/** The most bytes between the start of a batch of one record and that record's ID. */
const prefixBytesMax = 128

/**
 * Flips one bit in each copy of the record's batch in the segment files of a disk. The batch must have no other record.
 * Returns false if there is none, as after compaction.
 */
export function flipRecord(disk: SimDisk, record: AcknowledgedRecord, random: Random): boolean {
  const id = utf8(record.id)
  let isFlipped = false
  for (const path of disk.filePaths()) {
    const entry = disk.find(path)
    if (!path.endsWith('.segment') || entry?.type !== 'file') continue
    const bytes = entry.inode.read(0, entry.inode.size)
    for (let at = bytes.indexOf(id[0] ?? 0); at >= 0; at = bytes.indexOf(id[0] ?? 0, at + 1)) {
      if (!equalBytes(bytes.subarray(at, at + id.length), id)) continue
      const start = batchStartBefore(bytes, at, record.offset)
      if (start === undefined) continue
      disk.flipBit(path, start + random.below(batchBytes(bytes, start)), random.below(8))
      isFlipped = true
    }
  }
  return isFlipped
}

function batchStartBefore(bytes: Uint8Array, idAt: number, offset: number): number | undefined {
  for (let at = Math.max(0, idAt - prefixBytesMax); at <= idAt - batchHeaderBytes; at++) {
    if (bytes[at + magic.at] !== magic.value || bytes.subarray(at, at + 4).some(Boolean)) continue
    const end = at + batchBytes(bytes, at)
    if (baseOffset(bytes, at) === offset && end > idAt && end <= bytes.length) return at
  }
  return undefined
}
