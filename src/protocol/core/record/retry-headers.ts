/**
 * The headers of a record in a queue's retry topic. One holds the job's identity and attempt count, and a second one
 * names its queue. Workers write them (`features/queues/client/worker/retry-topic.ts`), and a purge checks them.
 */
import { utf8 } from '../../../base/bytes.ts'
import { crc32c } from '../../../base/crc32c.ts'
import { type RecordHeader } from './batch-writer.ts'

/** The queue that wrote a retry record. */
export interface RetryOwner {
  /** Differs from the ID of the topic that holds the record after mirroring or a restore, which change all topic IDs. */
  readonly retryTopicId: string
  /** The ID of the queue's topic, unless the record's ID contains it. */
  readonly topicId?: string | undefined
  readonly topic: string
  readonly group: string
}

export const retryHeaderName = 'sluice-retry'
/** Follows `retryHeaderName`. Older workers reject any addition to that header, but drop the headers after it. */
const ownerHeaderName = 'sluice-retry-queue'
/**
 * `RETRY-TOPIC-ID[/TOPIC-ID] TOPIC GROUP`. Only a group ID can contain spaces. With a topic ID, older workers take the
 * record for one from another cluster and run it, instead of concluding from its ID that the topic was deleted.
 */
const ownerPattern = /^([^\s/]+)(?:\/(\S+))? (\S+) (.+)$/s
/** Keeps a listing of scheduled records small, whatever headers a producer has written. */
const queueLengthMax = 1024

/** The deduplication ID of a job's scheduled retry record, by which that is found. A group ID can be too long for one. */
export function retryNameOf(recordId: string, group: string): string {
  return `${recordId} ${crc32c(utf8(group))}`
}

/** The headers to append to those of a job. `id` is the record ID of its position. */
export function retryHeadersOf(retry: {
  readonly id: string
  readonly priorAttempts: number
  readonly timestampMs: number
  readonly owner: RetryOwner | undefined
}): readonly RecordHeader[] {
  const { id, priorAttempts, timestampMs, owner } = retry
  const header = { name: retryHeaderName, value: utf8(`${id} ${priorAttempts} ${timestampMs}`) }
  return owner === undefined ? [header] : [header, ownerHeaderOf(owner)]
}

function ownerHeaderOf({ retryTopicId, topicId, topic, group }: RetryOwner): RecordHeader {
  const ids = topicId === undefined ? retryTopicId : `${retryTopicId}/${topicId}`
  return { name: ownerHeaderName, value: utf8(`${ids} ${topic} ${group}`) }
}

/** Decodes the header that follows the retry header. */
export function ownerOf(header: RecordHeader | undefined): RetryOwner | undefined {
  if (header?.name !== ownerHeaderName || header.value === undefined) return undefined
  // Any producer can write this header, and `TextDecoder` tolerates invalid UTF-8.
  const [, retryTopicId, topicId, topic, group] =
    ownerPattern.exec(new TextDecoder().decode(header.value)) ?? []
  if (retryTopicId === undefined || topic === undefined || group === undefined) return undefined
  return { retryTopicId, topicId, topic, group }
}

/**
 * Returns `TOPIC GROUP` of the queue that wrote a retry record, or an empty string for any other record. Returns
 * undefined for a retry record whose queue is unknown, as when a worker of release 0.1 wrote it.
 */
export function retryQueueOf(headers: readonly RecordHeader[]): string | undefined {
  const index = headers.findLastIndex(({ name }) => name === retryHeaderName)
  if (index < 0) return ''
  const owner = ownerOf(headers[index + 1])
  const queue = owner && `${owner.topic} ${owner.group}`
  return queue !== undefined && queue.length <= queueLengthMax ? queue : undefined
}
