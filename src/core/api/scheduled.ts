/**
 * Records for later: how a producer says when and where one is due, and the operations that list and change
 * those that wait. A producer writes such a record to `__scheduled` as it writes any other, with one header
 * before its own; the leaders of that topic answer the operations.
 */
import { ByteReader, ByteWriter } from '../../base/bytes.ts'
import { type RecordHeader } from '../record/batch-writer.ts'
import {
  count,
  error,
  flag,
  list,
  offset,
  optional,
  ownBytes,
  partition,
  shape,
  text,
  word,
  type Value,
} from './shape.ts'

/** When a record is due: at a time of day in ms since the Unix epoch, or so many ms after a broker took it. */
export interface Due {
  readonly kind: 'at' | 'delay'
  readonly ms: number
  /** The record has a timestamp of its own; otherwise it gets the time of its delivery. */
  readonly keepsTimestamp: boolean
}

/** Where and when a producer wants a record. */
export interface Wish extends Due {
  readonly topic: string
  readonly partition: number
  /** The producer knows the topic from the metadata up to here: a broker that is behind asks it to come again. */
  readonly metadataOffset: number
}

const wishName = 'later'

/** The header that stands first in a record for later. */
export function wishHeader(wish: Wish): RecordHeader {
  const flags = (wish.kind === 'delay' ? 1 : 0) | (wish.keepsTimestamp ? 2 : 0)
  const writer = new ByteWriter(64).uint8(flags).int64(wish.ms).text(wish.topic)
  const value = writer.varint(wish.partition).varint(wish.metadataOffset).finish()
  return { name: wishName, value }
}

/** The wish in a record's first header; undefined when that is another header. Throws `MalformedBytesError`. */
export function wishOf(header: RecordHeader | undefined): Wish | undefined {
  if (header?.name !== wishName || header.value === undefined) return undefined
  const reader = new ByteReader(header.value)
  const flags = reader.uint8()
  return {
    kind: (flags & 1) === 0 ? 'at' : 'delay',
    keepsTimestamp: (flags & 2) !== 0,
    ms: reader.int64(),
    topic: reader.text(),
    partition: reader.varint(),
    metadataOffset: reader.varint(),
  }
}

/** The id by which users name a record for later: its partition of `__scheduled` and its offset there, `2-1517`. */
export function scheduleIdOf(keptIn: number, id: number): string {
  return `${keptIn}-${id}`
}

/** Most records that one request lists or changes. */
export const scheduledCountMax = 1000

const scheduledTopicCounts = shape({
  topic: text,
  waitingCount: count,
  deadCount: count,
})
export type ScheduledTopicCounts = Value<typeof scheduledTopicCounts>

const scheduledEntry = shape({
  id: offset,
  /** The partition of its topic to which it goes. */
  partition,
  /** In ms since the Unix epoch: when it is due; for a dead letter, when it became one. */
  atMs: count,
  principal: text,
  /** Why it is a dead letter. */
  reason: optional(text),
  /** The key and value are truncated to 1024 bytes. */
  key: optional(ownBytes),
  value: optional(ownBytes),
  valueBytes: count,
})
export type ScheduledEntry = Value<typeof scheduledEntry>

export const listScheduled = {
  request: shape({
    /** The partition of `__scheduled`. */
    partition,
    /** The topic whose records are listed. Absent: only the counts. */
    topic: optional(text),
    isDead: flag,
    countMax: count,
    /** The list goes on behind this dead letter. */
    after: optional(shape({ atMs: count, id: offset })),
  }),
  response: shape({ topics: list(scheduledTopicCounts), entries: list(scheduledEntry) }),
}
export type ListScheduledRequest = Value<typeof listScheduled.request>
export type ListScheduledResponse = Value<typeof listScheduled.response>

const scheduledChange = shape({
  /** False when no such record is kept any more, or it is on its way to its topic. */
  isDone: flag,
  /** Why it was left as it is. */
  error: optional(error),
})
export type ScheduledChange = Value<typeof scheduledChange>

export const changeScheduled = {
  /** `cancel` deletes records, `retry` makes them due now. Both take waiting ones and dead letters. */
  request: shape({
    partition,
    action: word(['cancel', 'retry']),
    ids: list(offset),
    /** Records for other topics count as not there. */
    topic: optional(text),
    /** Records that may have arrived are left as they are; `cancel` answers `UNKNOWN_OUTCOME` for them. */
    sparesDoubtful: optional(flag),
  }),
  /** An answer for each of the first ids, at least one: the caller asks again for the rest. */
  response: shape({ changes: list(scheduledChange) }),
}
export type ChangeScheduledRequest = Value<typeof changeScheduled.request>
export type ChangeScheduledResponse = Value<typeof changeScheduled.response>
