/** Offsets by position or time, asked of partition leaders. Source: Kafka ListOffsets. */
import { isolation } from './fetch.ts'
import {
  either,
  epoch,
  error,
  exactly,
  kafkaOnly,
  list,
  mark,
  offset,
  optional,
  partition,
  shape,
  topicId,
  type Value,
  whole,
} from './shape.ts'

/**
 * `earliest`: log start; `latest`: end for readers; `max-timestamp`: the first of the records with the
 * greatest timestamp (KIP-734); a time: the first record, by offset, at or after it.
 */
export const offsetQuestion = either(
  shape({ type: exactly('earliest') }),
  shape({ type: exactly('latest') }),
  shape({ type: exactly('max-timestamp') }),
  shape({ type: exactly('at-time'), timestampMs: whole }),
)
/**
 * Which offset of a partition to look up.
 *
 * @useDeclaredType
 */
export type OffsetQuestion = Value<typeof offsetQuestion>

/** The answer for one partition. */
export const listedOffset = shape({
  topicId,
  partition,
  error: optional(error),
  /** Absent when no record is that late, or none has a timestamp. */
  offset: optional(offset),
  /** Timestamp of the record at that offset, when it was looked for by time. */
  timestampMs: optional(whole),
  leaderEpoch: epoch,
  highWatermark: offset,
})
export type ListedOffset = Value<typeof listedOffset>

export const listOffsets = {
  /** A question per partition. */
  request: shape({
    /** For readers of committed records `latest` is the last stable offset. Absent: the high watermark. */
    isolation: optional(isolation),
    partitions: list(
      shape({
        topicId,
        partition,
        question: offsetQuestion,
        /** `earliest` means the first record on the broker's own disk (KIP-405). */
        isLocal: kafkaOnly(mark),
        /** The leader epoch the client knows (KIP-320): another one is refused. Absent: not checked. */
        leaderEpoch: optional(epoch),
      }),
    ),
  }),
  /** One answer a question, in order. */
  response: shape({ partitions: list(listedOffset) }),
}
export type ListOffsetsRequest = Value<typeof listOffsets.request>
export type ListOffsetsResponse = Value<typeof listOffsets.response>
