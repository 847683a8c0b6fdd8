/**
 * Cancels a scheduled record for the CLI and the JSON API. A record in a retry topic is the next attempt of a job, whose
 * status would stay `retrying` indefinitely without it. Such a job is therefore cancelled first.
 */
import { type Client } from '../../../app/sdk/client.ts'
import { isAuthorizationError } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import { parseRecordId } from '../../../protocol/core/record/record-id.ts'
import { type DeduplicatedRecord, ScheduledClient } from '../client/schedules/scheduled-admin.ts'
import { type ScheduledEntry } from '../core/api/scheduled.ts'

const timeoutMs = 10_000
const goneCodes = ['UNKNOWN_TOPIC_OR_PARTITION', 'GROUP_ID_NOT_FOUND']

/** Resolves with undefined unless the record is pending or dead-lettered, and the caller may read it. */
export async function findScheduled(
  client: Client,
  topic: string,
  selector: string | DeduplicatedRecord,
): Promise<ScheduledEntry | undefined> {
  const scheduled = new ScheduledClient(client.connection(), timeoutMs)
  const outcome = await (typeof selector === 'string'
    ? scheduled.describe(topic, selector, {})
    : scheduled.describeNamed(topic, selector.deduplicationId, {}))
  return outcome?.record
}

/** The job whose next attempt a record is. `retryQueueOf` and `retryNameOf` define the two fields. */
export function retriedJobOf({
  retryQueue = '',
  deduplicationId = '',
}: Pick<ScheduledEntry, 'retryQueue' | 'deduplicationId'>):
  | { readonly topic: string; readonly group: string; readonly id: string }
  | undefined {
  const [, topic, group] = /^(\S+) (.+)$/s.exec(retryQueue) ?? []
  const [id = ''] = deduplicationId.split(' ')
  if (topic === undefined || group === undefined || parseRecordId(id) === undefined)
    return undefined
  return { topic, group, id }
}

/** Resolves with false if the record was already delivered or cancelled. */
export async function cancelScheduled(
  client: Client,
  topic: string,
  selector: string | DeduplicatedRecord,
): Promise<boolean> {
  const { queues, scheduled } = client.admin
  // A sender may cancel its records without the permission to read them.
  const record = await findScheduled(client, topic, selector).catch((cause: unknown) => {
    if (!isAuthorizationError(cause)) throw cause
  })
  const job = record && retriedJobOf(record)
  // The record may have outlived its queue.
  const cancelled =
    job &&
    (await queues.cancelJob(job.topic, job.id, { group: job.group }).catch((cause: unknown) => {
      if (!(cause instanceof SluiceError) || !goneCodes.includes(cause.code)) throw cause
    }))
  return (await scheduled.cancel(selector, { topic })) || cancelled?.isCancelled === true
}
