/** The end offsets at which a purge was planned. Records that arrive later are not purged. */
import { SluiceError } from '../../../../client/errors.ts'

export interface PurgeSnapshot {
  /** The ID of the queue's topic, which distinguishes it from a later one with the same name. */
  readonly topicId: string
  /** By partition of the queue's topic. */
  readonly ends: readonly number[]
  /** By partition of `__scheduled`. The ID of a scheduled record is its offset there. */
  readonly scheduledEnds: readonly number[]
}

const pattern = /^([\w-]+)\/(\d{1,15}(?:,\d{1,15})*)\/(\d{1,15}(?:,\d{1,15})*)?$/

export function formatSnapshot({ topicId, ends, scheduledEnds }: PurgeSnapshot): string {
  return `${topicId}/${ends.join()}/${scheduledEnds.join()}`
}

/** Throws `INVALID_ARGUMENT` unless `text` came from a dry run on the topic with this ID. */
export function parseSnapshot(text: unknown, currentTopicId: string): PurgeSnapshot {
  const [, topicId, ends, scheduledEnds] = (typeof text === 'string' && pattern.exec(text)) || []
  if (topicId !== currentTopicId) {
    const message = `snapshot is ${JSON.stringify(text)}, it must come from a dry run of queues.purge on the same topic`
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const offsetsOf = (list: string | undefined): number[] => list?.split(',').map(Number) ?? []
  return { topicId, ends: offsetsOf(ends), scheduledEnds: offsetsOf(scheduledEnds) }
}
