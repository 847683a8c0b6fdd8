/**
 * The rows that say which extents a shared file holds. Each table batch writes one for every file to which it adds
 * extents. Its value lists their keys, and it stays unchanged until the file is deleted.
 *
 * The rows are hints: a listed extent may have moved, and older releases list nothing. `files/file-index.ts` verifies them.
 */
import { ByteWriter } from '../../../base/bytes.ts'
import { type KeyValueEntry } from '../../../ports/key-value-store.ts'
import { contentsKey } from './keys.ts'
import { decodeChecked, formatNumber, withChecksum } from './rows.ts'

/** Identifies the row of an extent. */
export interface ExtentRef {
  readonly logId: number
  readonly lastOffset: number
}

export function contentsRow(
  fileId: number,
  batchNumber: number,
  refs: readonly ExtentRef[],
): KeyValueEntry {
  const writer = new ByteWriter(1 + 12 * refs.length).uint8(formatNumber)
  for (const { logId, lastOffset } of refs) writer.uint32(logId).int64(lastOffset)
  return withChecksum(contentsKey(fileId, batchNumber), writer)
}

export function decodeContentsRow(entry: KeyValueEntry): readonly ExtentRef[] | undefined {
  return decodeChecked(entry, (reader) => {
    const refs: ExtentRef[] = []
    while (reader.remaining > 0) refs.push({ logId: reader.uint32(), lastOffset: reader.int64() })
    return refs
  })
}
