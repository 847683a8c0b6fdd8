/**
 * What a reader does when its topic was deleted and recreated under the same name. The old log is gone, so only the
 * reader's last fetch can show that it had unread records.
 */
import { type PartitionReader } from '../core/partition-reader.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { SluiceError } from '../errors.ts'
import { type OutOfRangeOptions } from './out-of-range.ts'
import { type StartSpec } from './start-spec.ts'

/** All records of the new topic were written after the consumer started, so `from` does not apply. */
export function startOfRecreated(telemetry: Telemetry, topic: string): StartSpec {
  const reason = `Topic ${topic} was deleted and recreated: consuming from the beginning.`
  telemetry.log('warn', 'topic-was-recreated', { topic, reason })
  return { type: 'earliest' }
}

/** The error with which the reader stops if its topic turns out to be recreated. Undefined if it may continue. */
export function unreadRecordsError(
  reader: PartitionReader,
  { outOfRange }: Pick<OutOfRangeOptions, 'outOfRange'>,
): SluiceError | undefined {
  const { topic, partition, lastStableOffset: end = 0 } = reader
  const next = reader.resumeOffset() ?? end
  if (outOfRange !== 'fail' || next >= end) return undefined
  const message = `Offsets ${next} to ${end - 1} of ${topic}-${partition} were deleted with their topic before they were read. To continue with the new topic of that name, start reading again`
  return new SluiceError('OFFSET_OUT_OF_RANGE', message)
}
