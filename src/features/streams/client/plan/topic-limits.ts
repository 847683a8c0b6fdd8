/**
 * Checks output records against their topic's size and timestamp limits before they are sent. A record that the broker
 * would reject can then be attributed to its operator and handled by `onError`.
 */
import { formatTimestamp } from '../../../../base/timestamp.ts'
import { type BytesRecord } from '../../core/topology/record.ts'
import { type Admin } from '../../../../client/admin/admin.ts'
import { type Clock } from '../../../../ports/clock.ts'
import { SluiceError } from '../../../../client/errors.ts'

/** The size of a single-record batch, excluding the key, value and headers. */
export const batchOverheadBytes = 90

/** A topic rejects records that exceed these limits. */
export interface TopicLimits {
  readonly recordBytesMax: number
  /** How far in the future a timestamp may be. */
  readonly aheadMsMax: number
  /** How far in the past a timestamp may be. */
  readonly behindMsMax: number
}

/** Reads the limits from a topic's configuration. */
export async function fetchLimits(
  name: string,
  admin: Pick<Admin, 'describeConfig'>,
): Promise<TopicLimits> {
  const entries = await admin.describeConfig({ type: 'topic', name })
  // With LogAppendTime, the broker overwrites the timestamp, so neither timestamp limit applies.
  const usesLogAppendTime = entries.some(({ value }) => value === 'LogAppendTime')
  const valueOf = (name: string): number => {
    const value = Number(entries.find(({ key }) => key === name)?.value)
    return value >= 0 ? value : Infinity
  }
  return {
    recordBytesMax: valueOf('max.message.bytes'),
    aheadMsMax: usesLogAppendTime ? Infinity : valueOf('message.timestamp.after.max.ms'),
    behindMsMax: usesLogAppendTime ? Infinity : valueOf('message.timestamp.before.max.ms'),
  }
}

/** Returns an upper estimate of the size of a batch that holds only this record. */
export function batchBytesOf({
  key,
  value,
  headers,
}: Pick<BytesRecord, 'key' | 'value' | 'headers'>): number {
  let bytes = (key?.length ?? 0) + (value?.length ?? 0) + batchOverheadBytes
  for (const header of headers) bytes += 3 * header.name.length + (header.value?.length ?? 0) + 10
  return bytes
}

/** Throws if the topic would reject the record, so that its operator fails and `onError` can skip it. */
export function checkLimits(
  record: BytesRecord,
  { topic, limits }: { readonly topic: string; readonly limits: TopicLimits | undefined },
  nowMs: number,
  clock: Clock,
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
  const time = formatTimestamp(timestampMs)
  const [where, key] = isAhead ? ['in the future', 'after'] : ['in the past', 'before']
  const message = `its timestamp ${time} is further ${where} than ${topic} accepts (message.timestamp.${key}.max.ms)`
  throw new SluiceError(
    'INVALID_TIMESTAMP',
    message + (clock.virtual?.adviceFor(timestampMs) ?? ''),
  )
}
