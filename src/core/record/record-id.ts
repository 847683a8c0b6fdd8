/**
 * The ID that a queue gives a record: `TOPIC-ID:PARTITION:OFFSET` of the place where it was first written. A retried
 * dead-letter record is written to a new offset, so it carries its ID in a header.
 */
import { utf8 } from '../../base/bytes.ts'
import { type RecordHeader } from './batch-writer.ts'
import { contentChecksum } from './dead-letter-headers.ts'

type Content = Parameters<typeof contentChecksum>[0]

/** Its value is `ID TOPIC-ID CHECKSUM`. */
const recordIdHeaderName = 'sluice-record-id'

const idPattern = /^[\w-]{22}:\d{1,9}:\d{1,15}$/

export function recordIdOf(originId: string, partition: number, offset: number): string {
  return `${originId}:${partition}:${offset}`
}

export function topicIdOf(recordId: string): string {
  return recordId.slice(0, recordId.indexOf(':'))
}

/**
 * Returns the headers with which a record keeps `id` when it is written to the topic `topicId`. Consumers may copy the
 * header to other records, so it is valid only in that topic and with this key and value.
 */
export function withRecordId(
  record: Content & { readonly headers: readonly RecordHeader[] },
  { id, topicId }: { readonly id: string | undefined; readonly topicId: string },
): readonly RecordHeader[] {
  if (id === undefined) return record.headers
  const value = utf8(`${id} ${topicId} ${contentChecksum(record)}`)
  return [...withoutRecordId(record.headers), { name: recordIdHeaderName, value }]
}

export function withoutRecordId(headers: readonly RecordHeader[]): readonly RecordHeader[] {
  return headers.some(isIdHeader) ? headers.filter((header) => !isIdHeader(header)) : headers
}

/** Returns the ID in the header of a record that was first written to the topic `originId`, if that header is valid. */
export function carriedRecordId(
  record: { readonly headers: readonly RecordHeader[]; readonly raw: () => Content },
  originId: string,
): string | undefined {
  const value = record.headers.findLast(isIdHeader)?.value
  if (value === undefined) return undefined
  // Any producer can write this header, and `TextDecoder` tolerates invalid UTF-8.
  const [id = '', rest] = new TextDecoder().decode(value).split(/ (.*)/s)
  return idPattern.test(id) && rest === `${originId} ${contentChecksum(record.raw())}`
    ? id
    : undefined
}

function isIdHeader({ name }: RecordHeader): boolean {
  return name === recordIdHeaderName
}
