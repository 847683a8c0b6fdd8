/** Flips bits in chosen records of chosen replicas, so that the checker knows which copies of a record are intact. */
import { equalBytes, utf8 } from '../../../../src/base/bytes.ts'
import { type Random } from '../../../../src/base/random.ts'
import {
  baseOffset,
  batchBytes,
  batchHeaderBytes,
} from '../../../../src/protocol/core/record/batch-header.ts'
import { decodeExtent } from '../../../../src/log/storage/table/extent.ts'
import { rangeOfKind } from '../../../../src/log/storage/table/keys.ts'
import { type SimDisk } from '../../../../src/testkit/sim/disk/sim-disk.ts'
import { type AcknowledgedRecord } from './pair-checker.ts'
import { pick } from './pair-shape.ts'

/** The position of the format version in a batch, and its value. */
const magic = { at: 16, value: 2 }
/** The most bytes between the start of a batch of one record and that record's ID. */
const prefixBytesMax = 128

/**
 * Flips up to three bits of the header or of the body, in each copy of the record's batch in the segment files of a disk.
 * The batch must have no other record.
 * Returns false if there is none, as after compaction.
 */
export function flipRecord(
  disk: SimDisk,
  record: AcknowledgedRecord,
  part: 'header' | 'body',
  random: Random,
): boolean {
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
      const length = batchBytes(bytes, start)
      const [from, to] = part === 'header' ? [0, batchHeaderBytes] : [batchHeaderBytes, length]
      for (const position of drawPositions(random, to - from, 3))
        disk.flipBit(path, start + from + position, random.below(8))
      isFlipped = true
    }
  }
  return isFlipped
}

/** Flips one or two bits in any extent row of a log directory. That destroys no record. Returns false if it has no such row. */
export function flipRow(disk: SimDisk, directory: string, random: Random): boolean {
  const table = disk.find(`${directory}/table`)
  if (table?.type !== 'database') return false
  const [kind] = rangeOfKind('extent').from
  const rows = table.database.rows.filter(({ entry }) => entry.key[0] === kind)
  // More flipped bits in one row cannot be corrected.
  if (rows.length === 0 || rows.some(({ entry }) => decodeExtent(entry) === undefined)) return false
  const { key, value } = pick(random, rows).entry
  for (const position of drawPositions(random, value.length, 2))
    table.database.flipBit(key, position)
  return true
}

function drawPositions(random: Random, length: number, countMax: number): ReadonlySet<number> {
  return new Set(Array.from({ length: 1 + random.below(countMax) }, () => random.below(length)))
}

function batchStartBefore(bytes: Uint8Array, idAt: number, offset: number): number | undefined {
  for (let at = Math.max(0, idAt - prefixBytesMax); at <= idAt - batchHeaderBytes; at++) {
    if (bytes[at + magic.at] !== magic.value || bytes.subarray(at, at + 4).some(Boolean)) continue
    const end = at + batchBytes(bytes, at)
    if (baseOffset(bytes, at) === offset && end > idAt && end <= bytes.length) return at
  }
  return undefined
}
