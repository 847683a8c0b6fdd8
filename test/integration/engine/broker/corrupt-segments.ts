/** Corrupts the batches in a simulated broker's segment files. It avoids the padding, which nothing reads. */
import { pageBytes } from '../../../../src/engine/ports/file-store.ts'
import { segmentHeaderBytes } from '../../../../src/engine/storage/files/segment-files.ts'
import { type SimDisk } from '../../../../src/sim/disk/sim-disk.ts'

export type CorruptedPart = 'header' | 'body' | 'last body'

/** Flips one bit in every segment file: in the header or the body of its first batch, or in the body of its last. */
export function corruptSegments(disk: SimDisk, where: CorruptedPart): void {
  for (const path of disk.filePaths()) {
    const entry = /\/data\/.*\.segment$/.test(path) ? disk.find(path) : undefined
    if (entry?.type !== 'file') continue
    const bytes = entry.inode.read(0, entry.inode.size)
    const isPadded = bytes.subarray(segmentHeaderBytes, pageBytes).every((byte) => byte === 0)
    const start = isPadded ? pageBytes : segmentHeaderBytes
    const end = bytes.findLastIndex((byte) => byte !== 0)
    disk.flipBit(path, { header: start + 20, body: start + 500, 'last body': end - 500 }[where])
  }
}
