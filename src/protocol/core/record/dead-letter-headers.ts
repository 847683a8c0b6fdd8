/**
 * Writes and reads the headers that mark a dead-letter record. The SDK writes `dead-letter-*`, and the broker writes
 * `__dlq.errors.*` for Kafka's share consumers (KIP-1191). Both are appended after the record's own headers.
 */
import { textOf, utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type RecordHeader } from './batch-writer.ts'

const sdkPrefix = 'dead-letter-'
const brokerPrefix = '__dlq.errors.'

/** Where a record was read, which group failed to process it, and why. */
interface DeadLetterInfo {
  readonly reason: string
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly group: string
}

/** The result of `readDeadLetter`. */
export interface ParsedDeadLetter {
  readonly reason: string
  readonly topic: string
  /** `NaN` if the header is missing or malformed. */
  readonly partition: number
  /** `NaN` if the header is missing or malformed. */
  readonly offset: number
  /** The `contentChecksum` of the original record, if it was stored in place of the content. */
  readonly checksum: string | undefined
  readonly group: string | undefined
  readonly jobId: string | undefined
  readonly attempts: number | undefined
  readonly code: string | undefined
  readonly stack: string | undefined
  /** False if only the location of the original record was stored. */
  readonly hasContent: boolean
  /** The headers of the original record. */
  readonly headers: readonly RecordHeader[]
}

/** The headers that the SDK adds. Each entry of `details`, such as `attempts`, becomes one more header. */
export function sdkDeadLetterHeaders(
  { reason, topic, partition, offset, group }: DeadLetterInfo,
  details: Readonly<Record<string, unknown>>,
): readonly RecordHeader[] {
  return headersOf(sdkPrefix, { reason, topic, partition, offset, ...details, group })
}

/** The headers that the broker adds. */
export function brokerDeadLetterHeaders(
  { reason, topic, partition, offset, group }: DeadLetterInfo,
  deliveryCount: number,
): readonly RecordHeader[] {
  const fields = {
    topic,
    partition,
    offset,
    group,
    'delivery.count': deliveryCount,
    message: reason,
  }
  return headersOf(brokerPrefix, fields)
}

/**
 * Parses a dead-letter record of either format, or returns undefined for any other record. A record that was
 * dead-lettered more than once has one set of headers for each time, and the last set applies.
 */
export function readDeadLetter(record: {
  readonly key: Uint8Array | undefined
  readonly value: Uint8Array | undefined
  readonly headers: readonly RecordHeader[]
}): ParsedDeadLetter | undefined {
  // Each format is recognized by the header that its writer puts first.
  const start = record.headers.findLastIndex(
    ({ name }) => name === `${sdkPrefix}reason` || name === `${brokerPrefix}topic`,
  )
  const first = record.headers[start]
  if (first === undefined) return undefined
  const isFromSdk = first.name.startsWith(sdkPrefix)
  const prefix = isFromSdk ? sdkPrefix : brokerPrefix
  const fields = new Map<string, string>()
  for (const { name, value } of record.headers.slice(start))
    if (name.startsWith(prefix) && value !== undefined)
      fields.set(name.slice(prefix.length), textOf(value))
  const headers = record.headers.filter(
    ({ name }, index) => index < start || !name.startsWith(prefix),
  )
  // KIP-1191 has no marker for omitted content, so an entirely empty record counts as omitted.
  const isEmpty = record.key === undefined && record.value === undefined && headers.length === 0
  return {
    reason: fields.get(isFromSdk ? 'reason' : 'message') ?? '',
    topic: fields.get('topic') ?? '',
    partition: Number(fields.get('partition')),
    offset: Number(fields.get('offset')),
    checksum: fields.get('checksum'),
    group: fields.get('group'),
    jobId: fields.get('job-id'),
    attempts: /^\d{1,9}$/.test(fields.get('attempts') ?? '')
      ? Number(fields.get('attempts'))
      : undefined,
    code: fields.get('code'),
    stack: fields.get('stack'),
    hasContent: isFromSdk ? !fields.has('lacks') : !isEmpty,
    headers,
  }
}

/** The length and CRC-32C of a record's key and value, to recognize the record when it is read again. */
export function contentChecksum(content: {
  readonly key?: Uint8Array | undefined
  readonly value: Uint8Array | undefined
}): string {
  return [content.key, content.value]
    .map((bytes) => (bytes === undefined ? 'null' : `${bytes.length}:${crc32c(bytes)}`))
    .join(' ')
}

function headersOf(
  prefix: string,
  fields: Readonly<Record<string, unknown>>,
): readonly RecordHeader[] {
  return Object.entries(fields).map(([name, value]) => {
    return { name: prefix + name, value: utf8(String(value)) }
  })
}
