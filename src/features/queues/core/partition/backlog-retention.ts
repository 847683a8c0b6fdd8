/** What a size limit means for the unfinished jobs of a share-partition. */
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type RetainedSegment } from '../../../../log/partitions/core/retention-plan.ts'

const fullMarker = ' is full: '

/** Estimates the size of the records from `start` on. */
export function bytesFrom(segments: readonly RetainedSegment[], start: number): number {
  let total = 0
  for (const { base, next, bytes } of segments)
    if (next > Math.max(base, start))
      total += (bytes * (next - Math.max(base, start))) / (next - base)
  return total
}

export function queueFullMessage(
  queue: string,
  { topicName, partition }: { readonly topicName: string; readonly partition: number },
  limitBytes: number,
): string {
  return `queue ${queue}${fullMarker}${topicName}-${partition} has reached retention.bytes (${limitBytes}), counted from its oldest unfinished job. Let the workers catch up, cancel that job, or raise retention.bytes`
}

/** Kafka's protocol has no error code for it. */
export function isQueueFull({ code, message }: ItemError): boolean {
  return code === 'POLICY_VIOLATION' && message.includes(fullMarker)
}
