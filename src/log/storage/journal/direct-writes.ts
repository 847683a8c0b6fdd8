/**
 * Writes the part of a group that bypasses the journal. Each segment file gets one write per cache mode, because those
 * appends are contiguous, and at most one sync.
 */
import { present } from '../../../base/assert.ts'
import { type CacheMode, type File, type WriteListener } from '../../../ports/file-store.ts'
import { padded } from '../files/page-alignment.ts'
import { type FlushMode } from '../log-policy.ts'
import { isShared } from '../table/extent.ts'
import { type DirectWrite } from './group-planner.ts'

interface SegmentWrite {
  readonly position: number
  readonly cacheMode: CacheMode
  readonly slices: Uint8Array[]
  bytes: number
}

interface FileWrites {
  readonly file: File
  /** A dedicated file is opened for durable writes if its log needs them, but a shared one is not. */
  readonly needsSync: boolean
  /** The writes that have not started, in order. */
  readonly writes: SegmentWrite[]
}

/** Starts the writes, and returns the number of files. `listener` is called once for each, in a later turn. */
export function writeDirect(
  direct: readonly DirectWrite[],
  mode: FlushMode,
  listener: WriteListener,
): number {
  const byFile = new Map<File, FileWrites>()
  for (const { handle, extents, entries, cacheMode } of direct) {
    const { file } = handle
    const first = present(extents[0], 'an extent of a direct write')
    const needsSync = isShared(first) && mode === 'ack'
    const planned = byFile.get(file) ?? { file, needsSync, writes: [] }
    byFile.set(file, planned)
    let write = planned.writes.at(-1)
    if (write?.cacheMode !== cacheMode) {
      write = { position: first.position, cacheMode, slices: [], bytes: 0 }
      planned.writes.push(write)
    }
    for (const { bytes } of entries) {
      write.slices.push(bytes)
      write.bytes += bytes.length
    }
  }
  for (const planned of byFile.values()) writeFile(planned, listener)
  return byFile.size
}

function writeFile({ file, needsSync, writes }: FileWrites, listener: WriteListener): void {
  const writeNext = (failure?: unknown): void => {
    const write = writes.shift()
    if (failure !== undefined) listener(failure)
    else if (write !== undefined) {
      const { position, slices, bytes, cacheMode } = write
      file.submit({ position, slices: padded(slices, bytes, cacheMode), cacheMode }, writeNext)
    } else if (needsSync) file.sync().then(listener, listener)
    else listener()
  }
  writeNext()
}
