/**
 * The header that reserves a retried dead-letter record for the group that failed. Its value is `TOPIC GROUP`, so it has
 * no effect in a copy in another topic. It counts only as the first header, which spares readers a scan of all headers.
 */
import { equalBytes, utf8 } from '../../../base/bytes.ts'
import { readHeaders, type RecordCursor } from './batch-reader.ts'
import { type RecordHeader } from './batch-writer.ts'

const name = 'sluice-retry-group'
/** The name as a record encodes it, after its length as a zigzag varint. */
const encodedName = Uint8Array.of(2 * name.length, ...utf8(name))

export function retryGroupHeader(topic: string, group: string): RecordHeader {
  return { name, value: utf8(`${topic} ${group}`) }
}

export function withoutRetryGroup(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  return headers[0]?.name === name ? headers.slice(1) : headers
}

/** Whether `group` must skip the record at the cursor, because it was retried in `topic` for another group. */
export function isRetryOfOtherGroup(cursor: RecordCursor, topic: string, group: string): boolean {
  const { bytes, headersAt, recordEnd } = cursor
  if (recordEnd - headersAt <= encodedName.length) return false
  const nameAt = headersAt + ((bytes[headersAt] ?? 0) < 128 ? 1 : 2)
  for (let index = 0; index < encodedName.length; index++)
    if (bytes[nameAt + index] !== encodedName[index]) return false
  const value = readHeaders(bytes, headersAt, recordEnd, Infinity)[0]?.value
  const prefix = utf8(`${topic} `)
  if (value === undefined || !equalBytes(value.subarray(0, prefix.length), prefix)) return false
  return !equalBytes(value.subarray(prefix.length), utf8(group))
}
