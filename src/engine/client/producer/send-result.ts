/** The result of a send. Most callers never read its `id`, so that string is built on demand. */
import { type PartitionIndex } from '../../../base/id.ts'
import { recordIdOf } from '../../../core/record/record-id.ts'
import { type SendResult } from '../records.ts'

export class SentRecord implements SendResult {
  readonly partition: PartitionIndex
  readonly offset: SendResult['offset']
  declare logAppendTimeMs?: number
  declare scheduleId?: string
  readonly #topicId: string

  /** `topicId` may be empty if the result gets a `scheduleId`. */
  constructor(topicId: string, partition: PartitionIndex, offset: SendResult['offset']) {
    this.#topicId = topicId
    this.partition = partition
    this.offset = offset
  }

  get id(): string {
    if (this.offset < 0 || this.#topicId === '') return this.scheduleId ?? ''
    return recordIdOf(this.#topicId, this.partition, this.offset)
  }
}
