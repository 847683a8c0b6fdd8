/** The headers that tie the record of an occurrence to its schedule. */
import { textOf, utf8 } from '../../../../../base/bytes.ts'
import { occurrenceHeaderNames } from '../../api/schedules.ts'
import { type RecordHeader } from '../../../../../protocol/core/record/batch-writer.ts'
import { type Entry } from '../entry.ts'

/** Returns all headers of the schedule's occurrence at `atMs`. */
export function occurrenceHeaders(schedule: Entry, atMs: number): readonly RecordHeader[] {
  return [
    ...schedule.headers,
    { name: occurrenceHeaderNames.name, value: utf8(schedule.name ?? '') },
    { name: occurrenceHeaderNames.time, value: utf8(String(atMs)) },
  ]
}

/** Returns the occurrence that an entry claims to be. Any producer can send these headers. */
export function occurrenceIn({
  headers,
}: Entry): { readonly name: string; readonly atMs: number } | undefined {
  const [name, time] = [headers.at(-2), headers.at(-1)]
  if (name?.name !== occurrenceHeaderNames.name || time?.name !== occurrenceHeaderNames.time)
    return undefined
  return name.value && time.value && { name: textOf(name.value), atMs: Number(textOf(time.value)) }
}
