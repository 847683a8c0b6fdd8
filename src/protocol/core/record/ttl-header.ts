/** The header with a job's time to live, in decimal milliseconds. Any client can set it, and queue workers enforce it. */
import { lenientTextOf, utf8 } from '../../../base/bytes.ts'
import { type RecordHeader } from './batch-writer.ts'

const ttlHeaderName = 'sluice-ttl-ms'

/** Replaces any earlier time to live, which a forwarded record may have among its headers. */
export function withTtl(headers: readonly RecordHeader[], ttlMs: number): readonly RecordHeader[] {
  const others = headers.filter(({ name }) => name !== ttlHeaderName)
  return [...others, { name: ttlHeaderName, value: utf8(String(ttlMs)) }]
}

/** Returns undefined unless the header is a positive integer, so a malformed one never expires a job. */
export function ttlMsOf(headers: readonly RecordHeader[]): number | undefined {
  for (const { name, value } of headers) {
    if (name !== ttlHeaderName || value === undefined) continue
    const text = lenientTextOf(value)
    return /^[1-9]\d{0,15}$/.test(text) ? Number(text) : undefined
  }
  return undefined
}
