/** What topics take: known before a record is sent, since its operator is to blame for one that its topic would refuse. */
import { type BytesRecord, type OutputRecord } from '../../core/topology/record.ts'
import { type Admin } from '../client/admin.ts'
import { SluiceError } from '../client/errors.ts'

/** Bytes of a batch with one record, besides key, value and headers. */
export const batchBytes = 90

/** A record beyond them is refused by its topic. */
export interface TopicLimits {
  readonly recordBytesMax: number
  /** How far its time may lie ahead. */
  readonly aheadMsMax: number
}

/** Asks for the limits of a topic. */
export async function limitsOf(
  name: string,
  admin: Pick<Admin, 'describeConfig'>,
): Promise<TopicLimits> {
  const entries = await admin.describeConfig({ type: 'topic', name })
  const valueOf = (wanted: string): number => {
    const value = Number(entries.find(({ key }) => key === wanted)?.value)
    return Number.isFinite(value) ? value : Infinity
  }
  return {
    recordBytesMax: valueOf('max.message.bytes'),
    aheadMsMax: valueOf('message.timestamp.after.max.ms'),
  }
}

/** The size of a batch with this record alone, or a little more. */
export function batchBytesOf({
  key,
  value,
  headers,
}: Pick<BytesRecord, 'key' | 'value' | 'headers'>): number {
  const headerBytes = headers.reduce(
    (sum, header) => sum + 3 * header.name.length + (header.value?.length ?? 0) + 10,
    0,
  )
  return (key?.length ?? 0) + (value?.length ?? 0) + headerBytes + batchBytes
}

/** Throws if the topic would refuse the record: its operator is to blame, and the user may skip the record. */
export function checkFits(
  record: OutputRecord,
  topic: string,
  limits: TopicLimits | undefined,
  nowMs: number,
): void {
  if (limits === undefined) return
  const { timestampMs } = record
  const bytes = batchBytesOf(record)
  if (bytes > limits.recordBytesMax) {
    const message = `it has ${bytes} bytes, and ${topic} takes ${limits.recordBytesMax} (max.message.bytes)`
    throw new SluiceError('MESSAGE_TOO_LARGE', message)
  }
  if (timestampMs <= nowMs + limits.aheadMsMax) return
  const time = new Date(timestampMs).toISOString()
  const message = `its time is ${time}, further ahead than ${topic} takes (message.timestamp.after.max.ms)`
  throw new SluiceError('INVALID_TIMESTAMP', message)
}
