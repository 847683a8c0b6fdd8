/** The limits of topics, known before a record is sent, since its operator is to blame for one that its topic would refuse. */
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
  /** How far its time may lie back. */
  readonly behindMsMax: number
}

/** Asks for the limits of a topic. */
export async function limitsOf(
  name: string,
  admin: Pick<Admin, 'describeConfig'>,
): Promise<TopicLimits> {
  const entries = await admin.describeConfig({ type: 'topic', name })
  // The times of records do not count where the broker gives them its own.
  const hasOwnTimes = entries.some(({ value }) => value === 'LogAppendTime')
  const valueOf = (wanted: string): number => {
    const value = Number(entries.find(({ key }) => key === wanted)?.value)
    return value >= 0 ? value : Infinity
  }
  return {
    recordBytesMax: valueOf('max.message.bytes'),
    aheadMsMax: valueOf('message.timestamp.after.max.ms'),
    behindMsMax: hasOwnTimes ? Infinity : valueOf('message.timestamp.before.max.ms'),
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
    const message = `it has ${bytes} bytes, but ${topic} accepts at most ${limits.recordBytesMax} (max.message.bytes)`
    throw new SluiceError('MESSAGE_TOO_LARGE', message)
  }
  const isAhead = timestampMs > nowMs + limits.aheadMsMax
  if (!isAhead && (timestampMs < 0 || timestampMs >= nowMs - limits.behindMsMax)) return
  const time = new Date(timestampMs).toISOString()
  const [where, key] = isAhead ? ['in the future', 'after'] : ['in the past', 'before']
  const message = `its timestamp ${time} is further ${where} than ${topic} accepts (message.timestamp.${key}.max.ms)`
  throw new SluiceError('INVALID_TIMESTAMP', message)
}
