/** Notes in a schedule what has become of its latest record: why it is a dead letter, and where it was delivered. */
import { type Offset } from '../../../../base/id.ts'
import { deadOccurrencePrefix, type Entry } from './entry.ts'
import { type Overlap } from './repeat.ts'

export type OccurrenceOutcome =
  | { readonly outcome: 'delivered'; readonly offset: Offset | undefined }
  | { readonly outcome: 'dead'; readonly reason: string }
  | { readonly outcome: 'cancelled' | 'retried' }

/** Returns the schedule itself if nothing changes. */
export function withOutcome(schedule: Entry, record: Entry, outcome: OccurrenceOutcome): Entry {
  const reason = reasonAfter(schedule, record, outcome)
  const { repeat } = schedule
  if (repeat?.overlap === undefined)
    return reason === schedule.reason ? schedule : { ...schedule, reason }
  const overlap = { ...repeat.overlap, latest: latestAfter(record, outcome) }
  return { ...schedule, reason, topicId: record.topicId, repeat: { ...repeat, overlap } }
}

function reasonAfter(schedule: Entry, record: Entry, outcome: OccurrenceOutcome): string {
  const { principal, reason } = schedule
  if (outcome.outcome !== 'dead') return reason.startsWith(deadOccurrencePrefix) ? '' : reason
  const isOwn = reason === '' && principal === record.principal
  return isOwn ? deadOccurrencePrefix + outcome.reason : reason
}

function latestAfter({ partition }: Entry, outcome: OccurrenceOutcome): Overlap['latest'] {
  if (outcome.outcome === 'retried') return 'undelivered'
  const offset = outcome.outcome === 'delivered' ? outcome.offset : undefined
  return offset === undefined ? undefined : { partition, offset }
}
