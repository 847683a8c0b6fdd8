/** The request and response schemas of the JSON API for schedules (repeating jobs). */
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
import {
  headersView,
  jsonBytes,
  readableFields,
  schemaFields,
} from '../../../../protocol/http/core/views.ts'

const name = described('The name of the schedule, unique within its topic.', text)

export const scheduleSelector = object({ name })

const headerOrder = described(
  'The header names in order, if headers alone would lose it.',
  list(text),
)

export const scheduleQuery = object(
  { name },
  { logicalTypes: described('Shows Avro decimals, dates and times as readable strings.', flag) },
)

const timingOptions = {
  cron: described('A cron expression with five fields, or six with seconds first.', text),
  timeZone: described(
    'The IANA time zone of cron, or an offset such as +05:30. Default: UTC.',
    text,
  ),
  everyMs: described('Instead of cron: an interval of at least 1000.', integer),
  catchUpMs: described(
    'How late a missed occurrence may be and still get a record. Default: 366 days.',
    integer,
  ),
  startAtMs: described(
    'No occurrence is before this time. With everyMs, it is the first.',
    integer,
  ),
  endAtMs: described('No occurrence is after this time.', integer),
  countMax: described('The schedule ends after this many occurrences.', integer),
  skipIfUnfinishedIn: described(
    'A share group. An occurrence is skipped while the previous job is unfinished in it.',
    text,
  ),
}

const recordOptions = {
  key: jsonBytes,
  headers: headersView,
  headerOrder,
  ...schemaFields,
  valueSchemaId: described(
    "Encodes the value, a string that contains JSON, with this schema. Default for a string: the latest schema of the topic's subject, if it has one.",
    schemaFields.valueSchemaId,
  ),
  logicalTypes: described('Reads Avro decimals as numbers, and dates and times in ISO 8601.', flag),
}

export const newSchedule = object(
  { name, value: jsonBytes },
  { ...timingOptions, ...recordOptions },
)

export const scheduleEdit = object(
  { name },
  {
    cron: nullable(timingOptions.cron),
    timeZone: nullable(timingOptions.timeZone),
    everyMs: nullable(timingOptions.everyMs),
    catchUpMs: nullable(timingOptions.catchUpMs),
    startAtMs: nullable(timingOptions.startAtMs),
    endAtMs: nullable(timingOptions.endAtMs),
    countMax: nullable(timingOptions.countMax),
    skipIfUnfinishedIn: nullable(timingOptions.skipIfUnfinishedIn),
    value: jsonBytes,
    ...recordOptions,
  },
)

const scheduleFields = {
  topic: text,
  name,
  cron: nullable(text),
  timeZone: nullable(text),
  everyMs: nullable(integer),
  catchUpMs: integer,
  startAtMs: nullable(integer),
  endAtMs: nullable(integer),
  countMax: nullable(integer),
  count: described('The occurrences that count toward countMax.', nullable(integer)),
  skipIfUnfinishedIn: nullable(text),
  skippedCount: described(
    'The occurrences skipped since the latest record, because it was unfinished.',
    nullable(integer),
  ),
  isPaused: flag,
  isEnded: described('Whether the schedule has reached endAtMs or countMax.', flag),
  nextAtMs: described(
    'Null while the schedule is paused, and once it has ended.',
    nullable(integer),
  ),
  lastAtMs: described(
    'The latest occurrence or manual run that produced a record.',
    nullable(integer),
  ),
  principal: described('The owner, with whose ACLs the records are written.', text),
  problem: described('Why the schedule is not delivering now.', nullable(text)),
  valueBytes: integer,
}

export const scheduleView = object(scheduleFields, {
  key: described(
    'Key and value are listed only for one topic, truncated to 1024 bytes.',
    jsonBytes,
  ),
  value: jsonBytes,
  ...readableFields,
})
export type ScheduleView = Json<typeof scheduleView>

export const scheduleDetailView = object(
  {
    ...scheduleFields,
    key: jsonBytes,
    value: jsonBytes,
    headers: headersView,
    upcomingAtMs: described('The next five occurrences at most.', list(integer)),
  },
  { headerOrder, ...readableFields },
)
export type ScheduleDetailView = Json<typeof scheduleDetailView>
