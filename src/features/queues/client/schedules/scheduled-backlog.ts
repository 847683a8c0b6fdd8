/** Reads the scheduled records that share groups will receive, for the SDK, the CLI and the JSON API. */
import { scheduledBacklog } from '../../core/schedule/backlog.ts'
import { isCancelledOrClosed, SluiceError } from '../../../../client/errors.ts'
import { type CallOptions } from '../../../../client/records.ts'
import { type ScheduledAdmin } from './scheduled-admin.ts'
import { type ScheduledBacklog } from '../../../../client/client-hooks.ts'

/** A group's description must not wait long for a partition of `__scheduled` that has no leader. */
const timeoutMsMax = 3000

/** Returns a function from a group's topics to its backlog, or undefined if scheduled records cannot be counted. */
export async function readScheduledBacklogs(
  scheduled: Pick<ScheduledAdmin, 'counts'>,
  { signal, timeoutMs = timeoutMsMax }: CallOptions = {},
): Promise<((topics: readonly string[]) => readonly ScheduledBacklog[]) | undefined> {
  try {
    const limits = { timeoutMs: Math.min(timeoutMs, timeoutMsMax), ...(signal && { signal }) }
    const counts = await scheduled.counts(limits)
    return (topics) => scheduledBacklog(counts, topics)
  } catch (cause) {
    if (cause instanceof SluiceError && !isCancelledOrClosed(cause)) return undefined
    throw cause
  }
}
