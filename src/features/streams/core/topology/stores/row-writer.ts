/**
 * Serializes rows and their parts with reused buffers. A new `ByteWriter` needs memory outside V8's heap as soon as it grows
 * or returns a view, which costs several times as much as writing a small row.
 */
import { ByteWriter } from '../../../../../base/bytes.ts'
import { copyOfBytes } from '../../../../../base/deep-copy.ts'

const keptBytesMax = 128 * 1024
/** A page needs one writer, and the entry that it is writing another. */
const idleWriters: ByteWriter[] = []

/** Returns the bytes that `write` writes for `value`. They may keep a shared block alive, so they are for immediate use. */
export function writtenBytes<T>(
  value: T,
  write: (writer: ByteWriter, value: T) => void,
): Uint8Array {
  const writer = idleWriters.pop() ?? new ByteWriter()
  write(writer, value)
  const bytes = writer.finish()
  if (bytes.length > keptBytesMax) return bytes
  idleWriters.push(writer.clear())
  return copyOfBytes(bytes)
}

/** Writes the bytes of a sort key (`sort-key.ts`), after their count. */
export function writeSortKey(writer: ByteWriter, sortKey: string): void {
  writer.varint(sortKey.length)
  for (let at = 0; at < sortKey.length; at++) writer.uint8(sortKey.charCodeAt(at))
}
