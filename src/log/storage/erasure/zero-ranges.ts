/** Overwrites dead ranges of a segment file with zeros. This is the only code that changes bytes that a file already has. */
import { assert } from '../../../base/assert.ts'
import { freeBuffer } from '../../../base/buffer-refcount.ts'
import { StorageFault } from '../../../ports/fault.ts'
import { type File, writeAt } from '../../../ports/file-store.ts'
import { type Throttle } from '../../../runtime/throttle.ts'
import { segmentHeaderBytes } from '../files/segment-files.ts'
import { put, remove } from '../table/log-table.ts'
import { zeroingRow } from '../table/rows.ts'
import { type TableDeps } from '../table/segment-table.ts'

export interface ZeroingDeps extends TableDeps {
  readonly throttle: Throttle
  /** See `TableImage.hasLostRows`. */
  readonly hasLostRows: boolean
}

export interface ByteRange {
  readonly from: number
  readonly to: number
}

const stepBytes = 256 * 1024
/** The journal's writes wait behind a sync, so each one is small. */
const syncBytes = 2 * 1024 * 1024

/** No row may refer to the ranges, now or later. The zeros are durable when this resolves. A missing file is no error. */
export async function zeroRanges(
  deps: ZeroingDeps,
  fileId: number,
  ranges: readonly ByteRange[],
): Promise<void> {
  const { fileStore, files, mark, table } = deps
  if (ranges.every(({ from, to }) => from >= to)) return
  if (deps.hasLostRows)
    throw new StorageFault(
      'corrupt',
      `the segment table of ${deps.path} has lost rows, so no bytes are overwritten: restart the broker once its files are no longer needed to recover records`,
    )
  // After a failed sync, the page cache shows zeros that the disk lacks, and no later sync writes them.
  const row = zeroingRow(fileId)
  const wasInterrupted = (await table.store.get(row.key)) !== undefined
  table.enqueue({ rows: [put(row)] })
  await table.flush()
  // If LevelDB loses the batch that removed the rows, recovery must notice.
  await mark.write()
  // A cached handle would be reused by the file's writer, which may need O_DSYNC.
  const file = await fileStore
    .open(files.pathOf(fileId), { mode: 'write' })
    .catch((cause: unknown) => {
      if (cause instanceof StorageFault && cause.code === 'not-found') return undefined
      throw cause
    })
  try {
    if (file !== undefined) await overwrite(deps, file, ranges, wasInterrupted)
    table.enqueue({ rows: [remove(row)] })
  } finally {
    await file?.close()
  }
}

async function overwrite(
  { guard, throttle, lifecycle }: ZeroingDeps,
  file: File,
  ranges: readonly ByteRange[],
  rewritesZeros: boolean,
): Promise<void> {
  let unsyncedBytes = 0
  for (const { from, to } of ranges)
    for (let at = from; at < to; at += stepBytes) {
      assert(at >= segmentHeaderBytes, 'erasure overwrites the header of a file')
      const bytes = await file.read(at, Math.min(stepBytes, to - at))
      await throttle.take(bytes.length, lifecycle.signal)
      guard.assertWritable()
      const { first, end } = rewritesZeros ? { first: 0, end: bytes.length } : nonZeroPart(bytes)
      if (first < end) {
        const zeros = new Uint8Array(end - first)
        await guard.run(async () => writeAt(file, at + first, [zeros]))
      }
      freeBuffer(bytes.buffer)
      unsyncedBytes += end - first
      if (unsyncedBytes < syncBytes) continue
      unsyncedBytes = 0
      await guard.run(async () => file.sync())
    }
  await guard.run(async () => file.sync())
}

/** Padding, and what an earlier pass erased, is not written again. */
function nonZeroPart(bytes: Uint8Array): { readonly first: number; readonly end: number } {
  let first = 0
  let end = bytes.length
  while (first < end && bytes[first] === 0) first += 1
  while (first < end && bytes[end - 1] === 0) end -= 1
  return { first, end }
}
