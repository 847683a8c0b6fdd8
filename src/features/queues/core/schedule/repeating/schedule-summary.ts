/**
 * What a replica keeps in memory of each schedule: everything but the contents of its record. That is enough to tell
 * whether the schedule can deliver, and whom it belongs to, without reading the index.
 */
import { present } from '../../../../../base/assert.ts'
import { recordBytesMax } from '../../../../../protocol/core/record/batch-writer.ts'
import { schemaHeaderBytes } from '../../../../../protocol/core/record/schema-id.ts'
import { type Entry } from '../entry.ts'
import { declaredVersionIn } from './declared-schedules.ts'
import { occurrenceHeaders } from './occurrence-headers.ts'

export interface ScheduleSummary {
  /** The schedule without headers, and with only as much of its key and value as holds a schema ID. */
  readonly entry: Entry
  /** The size of the record of an occurrence. */
  readonly recordBytes: number
  readonly valueBytes: number
  /** Set for a schedule that `client.jobs` declares. */
  readonly declaredVersion: number | undefined
}

/** The result holds no reference to the buffer of `schedule`. */
export function summaryOf(schedule: Entry): ScheduleSummary {
  const { key, value, repeat } = schedule
  const { nextAtMs, lastAtMs = 0 } = present(repeat, 'the state of a schedule')
  const start = (bytes: Uint8Array | undefined): Uint8Array | undefined =>
    bytes && new Uint8Array(bytes.subarray(0, schemaHeaderBytes))
  return {
    entry: { ...schedule, key: start(key), value: start(value), headers: [] },
    recordBytes: recordBytesMax(key, value, occurrenceHeaders(schedule, nextAtMs ?? lastAtMs)),
    valueBytes: value?.length ?? 0,
    declaredVersion: declaredVersionIn(schedule),
  }
}
