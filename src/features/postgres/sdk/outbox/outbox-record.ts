/** The `record` of an outbox row: a job or an event as JSON. It is ASCII, so it fits a database of any encoding. */
import { isUtf8 } from 'node:buffer'
import { type EncodedJob } from '../../../queues/host/index.ts'
import { SluiceError } from '../../../../app/sdk/index.ts'

/** Text stays readable for an operator. */
type StoredBytes = string | { readonly base64: string }

export interface EncodedEvent {
  readonly key?: StoredBytes | undefined
  /** The producer orders the fields of such a key as its topic requires. */
  readonly hasJsonKey?: true | undefined
  readonly value?: StoredBytes | undefined
  readonly headers: readonly { readonly name: string; readonly value?: StoredBytes | undefined }[]
  readonly timestampMs?: number | undefined
}

export type OutboxRecord = { readonly job: EncodedJob } | { readonly event: EncodedEvent }

export const recordBytesMax = 8 * 1024 * 1024
const prefix = '{"version":1,'

export function encodeOutboxRecord(record: OutboxRecord): string {
  const text = JSON.stringify({ version: 1, ...record }).replaceAll(
    /[\u0080-\uffff]/g,
    (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`,
  )
  if (text.length <= recordBytesMax) return text
  const message = `a row of the outbox would have ${text.length} bytes, but the limit is ${recordBytesMax}: add a reference to the data instead`
  throw new SluiceError('MESSAGE_TOO_LARGE', message)
}

/** Throws for another format. The fields are checked where they are used, and any error fails only this row. */
export function decodeOutboxRecord(text: string): OutboxRecord {
  if (!text.startsWith(prefix))
    throw new SluiceError(
      'INVALID_RECORD',
      'its record has an unknown format: run the source with the version of Sluice that wrote it',
    )
  return JSON.parse(text) as OutboxRecord // decoder
}

export function storedBytesOf(bytes: Uint8Array | undefined): StoredBytes | undefined {
  if (bytes === undefined) return undefined
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  return isUtf8(buffer) ? buffer.toString() : { base64: buffer.toString('base64') }
}

export function bytesOf(stored: StoredBytes | undefined): Buffer | undefined {
  if (stored === undefined) return undefined
  if (typeof stored === 'string') return Buffer.from(stored)
  // `Buffer.from` would allocate whatever an object's `length` says.
  return Buffer.from(Uint8Array.fromBase64(stored.base64))
}
