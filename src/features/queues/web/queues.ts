/** The endpoints for scheduled records and dead-letter records. */
import { counted } from '../../../base/counted.ts'
import { commandLine } from '../../../base/command-line.ts'
import {
  type DeadLetterSelector,
  type DeadLetterList,
  type DeadLetterRetryOptions,
} from '../client/admin/dead-letters/dead-letter-admin.ts'
import { undeletableAdvice } from '../client/admin/dead-letters/dead-flow-jobs.ts'
import { queueOf } from '../../../cluster/ownership/core/names.ts'
import { SluiceError } from '../../../client/errors.ts'
import { jsonBytes } from '../../../app/operations/json-record.ts'
import { withReadableFields } from '../../../app/operations/readable-previews.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import {
  type EndpointCall,
  type Handlers,
  type PlannedChange,
  withoutResult,
} from '../../../app/web/api/handlers.ts'
import { requirePermission } from '../../../app/web/status/visible-status.ts'
import { cancelScheduled, findScheduled, retriedJobOf } from '../admin/cancel-scheduled.ts'
import { requireScheduledChange } from './scheduled-writes.ts'

/** Dead-letter records are counted by reading them on the broker's event loop, so the count has a time limit. */
const countTimeoutMs = 5000
const listedCountMax = 100

export const queueHandlers = {
  // The guard of `list-scheduled` omits topics that the caller may not describe.
  'GET /queues': async ({ access }) => access.client().admin.scheduled.counts(),

  'GET /topics/{topic}/queue': async ({
    access,
    name,
    input: { reason, logicalTypes = false },
  }) => {
    const { scheduled } = access.client().admin
    const [counts, waiting, dead] = await Promise.all([
      scheduled.counts(),
      scheduled.list(name, { countMax: listedCountMax }),
      listDeadLetters(access, name, { reason }),
    ])
    const [waitingRecords, deadLetters] = await Promise.all([
      withReadableFields(access.client(), waiting, { logicalTypes }),
      withReadableFields(access.client(), dead.records, { logicalTypes }),
    ])
    const records = waitingRecords.map(
      ({
        scheduleId,
        deliverAtMs,
        partition,
        key,
        value,
        valueBytes,
        readableKey,
        readableValue,
      }) => {
        return {
          scheduleId,
          deliverAtMs,
          partition,
          key: jsonBytes(key),
          value: jsonBytes(value),
          valueBytes,
          ...(readableKey && { readableKey }),
          ...(readableValue && { readableValue }),
        }
      },
    )
    const deadRecords = deadLetters.map(
      ({ group = null, code = null, stack = null, key, value, ...deadLetter }) => {
        const job = deadLetter.jobId !== undefined && { queue: queueOf(deadLetter.topic) }
        return {
          ...deadLetter,
          ...job,
          group,
          code,
          stack,
          key: jsonBytes(key),
          value: jsonBytes(value),
        }
      },
    )
    const count = counts.find(({ topic }) => topic === name)?.waitingCount ?? 0
    return {
      topic: name,
      waiting: { count, records },
      dead: {
        count: dead.count,
        reasons: dead.reasons,
        records: deadRecords,
      },
    }
  },

  'POST /topics/{topic}/queue/retry': async (call) => planDeadLetterChange('retry', call),
  'POST /topics/{topic}/queue/delete': async (call) => planDeadLetterChange('delete', call),
} satisfies Partial<Handlers>

async function planDeadLetterChange(
  verb: 'retry' | 'delete',
  {
    access,
    name,
    input: requested,
    isDryRun,
  }: Omit<EndpointCall<'POST /topics/{topic}/queue/retry'>, 'request'>,
): Promise<PlannedChange> {
  const { id, reason, exactReason, group, all = false, allGroups = false } = requested
  const given = [id, reason, exactReason].filter((each) => each !== undefined)
  if (given.length + Number(all) !== 1 || reason === '') {
    const message = 'Select the records in exactly one way: by id, reason, exactReason or all.'
    throw new SluiceError('INVALID_ARGUMENT', message)
  }
  const { deadLetters } = access.client().admin
  const selection = { reason, exactReason, group, ids: id === undefined ? undefined : [id] }
  const listed = await listDeadLetters(access, name, { ...selection, snapshot: requested.snapshot })
  const { count, records, snapshot } = listed
  const choice = { ...selection, snapshot }
  const flags = { reason, 'exact-reason': exactReason, group, all, 'all-groups': allGroups }
  const command = commandLine(`dlq ${verb}`, [name, ...(choice.ids ?? [])], flags)
  if (count === 0 && group === undefined && id?.includes('-') === true)
    return planScheduledChange(access, verb === 'retry' ? verb : 'cancel', { topic: name, id })
  if (count === 0)
    throw new SluiceError('RESOURCE_NOT_FOUND', `Topic ${name} has no matching dead-letter record.`)
  const keptCount = verb === 'delete' ? (listed.undeletableCount ?? 0) : 0
  if (keptCount === count)
    throw new SluiceError('INVALID_ARGUMENT', `Nothing can be deleted. ${undeletableAdvice}`)
  if (isDryRun)
    await validateChange(
      access,
      verb,
      { topic: name, records },
      { ...choice, ...(allGroups && verb === 'retry' && { allGroups }) },
    )
  const origins = [...new Set(records.map(({ topic }) => topic))].join(', ')
  const which = `${counted(count - keptCount, 'dead-letter record')}${group === undefined ? '' : ` of group ${group}`}`
  return {
    summary:
      verb === 'retry'
        ? `Resends ${which} to ${origins}${count > records.length ? ' and any other source topics' : ''}. ${allGroups ? 'Every group that consumes those topics receives them.' : 'Only the group that failed receives each.'}`
        : `Deletes ${which}.${keptText('Keeps', keptCount)}`,
    command,
    snapshot,
    target: { count, keptCount, snapshot, reason, exactReason },
    run: async () => {
      if (verb === 'delete') {
        const deleted = counted(await deadLetters.delete(name, choice), 'dead-letter record')
        return { summary: `Deleted ${deleted}.${keptText('Kept', keptCount)}` }
      }
      const done = await deadLetters.retry(name, { ...choice, allGroups })
      const summary = `Retried ${counted(done.count, 'dead-letter record')}.`
      if (done.incompleteCount === 0) return { summary }
      throw new SluiceError(
        'MESSAGE_TOO_LARGE',
        `${summary} ${done.incompleteCount} not retried: they hold only the location of the original record, which was too large for ${name} or was not copied by its share group.`,
      )
    },
  }
}

/** Makes the checks of a retry or deletion. `records` are the first of the list, which begins with the scheduled ones. */
async function validateChange(
  access: ClusterAccess,
  verb: 'retry' | 'delete',
  { topic, records }: Pick<DeadLetterList, 'records'> & { readonly topic: string },
  options: DeadLetterRetryOptions,
): Promise<void> {
  if (records.some(({ id, group }) => group === undefined && !id.includes('@')))
    await requireScheduledChange(access, topic, verb === 'retry' ? verb : 'cancel')
  await access.client().admin.deadLetters[verb](topic, { ...options, validateOnly: true })
}

function keptText(verb: string, count: number): string {
  return count === 0 ? '' : ` ${verb} ${counted(count, 'job')}. ${undeletableAdvice}`
}

async function planScheduledChange(
  access: ClusterAccess,
  action: 'retry' | 'cancel',
  { topic, id }: { readonly topic: string; readonly id: string },
): Promise<PlannedChange> {
  await requireScheduledChange(access, topic, action)
  const client = access.client()
  const gone = new SluiceError(
    'RESOURCE_NOT_FOUND',
    `Record ${id} is no longer scheduled: it was already delivered or deleted.`,
  )
  const record = await findScheduled(client, topic, id)
  if (record === undefined) throw gone
  const job = action === 'cancel' ? retriedJobOf(record) : undefined
  if (job !== undefined) await requirePermission(access, 'read', 'group', [job.group])
  const ofJob =
    job === undefined ? '' : ` It is the next attempt of job ${job.id}, which is cancelled too.`
  return {
    summary:
      action === 'retry'
        ? `Delivers the record ${id} now.`
        : `Cancels the delivery of record ${id}.${ofJob}`,
    command: commandLine(`scheduled ${action === 'retry' ? 'deliver' : action}`, [topic, id]),
    target: { id },
    run: withoutResult(async () => {
      const isDone = await (action === 'retry'
        ? client.admin.scheduled.deliverNow(id, { topic })
        : cancelScheduled(client, topic, id))
      if (!isDone) throw gone
    }),
  }
}

async function listDeadLetters(
  access: ClusterAccess,
  topic: string,
  choice: DeadLetterSelector,
): Promise<DeadLetterList> {
  const signal = AbortSignal.timeout(countTimeoutMs)
  try {
    return await access
      .client()
      .admin.deadLetters.list(topic, { ...choice, countMax: listedCountMax, signal })
  } catch (cause) {
    if (!signal.aborted) throw cause
    const command = commandLine('dlq list', [topic])
    throw new SluiceError(
      'TIMED_OUT',
      `Counting the dead-letter records of ${topic} timed out after ${countTimeoutMs / 1000} s. Use the CLI instead: ${command}`,
      { cause },
    )
  }
}
