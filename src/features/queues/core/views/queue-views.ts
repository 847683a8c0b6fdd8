/** The response schemas of the JSON API for the scheduled and dead-letter records of a topic. */
import {
  described,
  flag,
  integer,
  type Json,
  list,
  nullable,
  object,
  text,
} from '../../../../protocol/http/core/json-schema.ts'
import { jsonBytes, readableFields } from '../../../../protocol/http/core/views.ts'

export const queueRow = object({
  topic: text,
  waitingCount: described('Number of scheduled records.', integer),
  deadCount: described('Number of scheduled records that could not be delivered.', integer),
})

export const deadLetterTopicRow = object({
  topic: text,
  count: nullable(integer),
  isExact: described(
    'False if count is only an upper limit, as for a topic of over 10,000 records.',
    flag,
  ),
})
export type DeadLetterTopicRow = Json<typeof deadLetterTopicRow>

const previewFields = {
  key: described('Key and value are truncated to 1024 bytes.', jsonBytes),
  value: jsonBytes,
  valueBytes: integer,
}

const deadRecords = list(
  object(
    {
      id: text,
      reason: text,
      code: nullable(text),
      stack: nullable(text),
      atMs: integer,
      topic: text,
      group: nullable(text),
      ...previewFields,
    },
    {
      ...readableFields,
      jobId: described('The ID of the job, if a queue worker failed.', text),
      queue: described('With jobId: the queue. It differs from topic for a priority level.', text),
    },
  ),
)

export const queueView = object({
  topic: text,
  waiting: object({
    count: integer,
    records: list(
      object(
        { scheduleId: text, deliverAtMs: integer, partition: integer, ...previewFields },
        readableFields,
      ),
    ),
  }),
  dead: object({
    count: integer,
    reasons: list(object({ reason: text, count: integer })),
    records: deadRecords,
  }),
})
export type QueueView = Json<typeof queueView>
