/** The endpoints for the individual jobs of a queue, and for pausing and limiting its share group. */
import { present } from '../../../base/assert.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type JobView, type QueueLimitsView } from '../core/views/job-views.ts'
import { keepsKeyOrder } from '../core/settings/queue-settings.ts'
import { type JobInfo } from '../client/admin/jobs/job-types.ts'
import { listedCountMax } from '../client/admin/jobs/job-lister.ts'
import { configsOf } from '../client/admin/queue-limit-configs.ts'
import { SluiceError } from '../../../client/errors.ts'
import { jobJson, jobSelectorOf } from '../admin/job-json.ts'
import { withReadableFields } from '../../../app/operations/readable-previews.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { requirePermission, VisibleStatus } from '../../../app/web/status/visible-status.ts'
import { planConfigs } from '../../../app/web/api/topics.ts'
import { type Handlers, type PlannedChange, withoutResult } from '../../../app/web/api/handlers.ts'
import { blockerOf } from '../admin/job-blocker.ts'
import { countQueues } from '../admin/queue-counts.ts'
import { requireScheduledChange } from './scheduled-writes.ts'

/** One unavailable queue must not keep the page of all queues waiting. */
const countTimeoutMs = 5000

const limitLabels = {
  concurrency: 'the concurrency',
  rateLimit: 'the rate',
  keyConcurrency: 'the concurrency per key',
  keyRateLimit: 'the rate per key',
} as const
const limitNames = Object.keys(limitLabels) as readonly (keyof typeof limitLabels)[]

export const jobHandlers = {
  'GET /jobs/counts': async ({ access }) => {
    const status = await VisibleStatus.of(access)
    const groups = status.groups
      .map((group) => status.groupRow(group))
      .filter(({ shared }) => shared !== null)
    return countQueues(access.client(), groups, {
      signal: AbortSignal.timeout(countTimeoutMs),
      timeoutMs: countTimeoutMs / 2,
      quick: true,
    })
  },

  'GET /topics/{topic}/jobs/counts': async ({ access, name: topic, input: { group } }) => {
    await requireQueue(access, topic, group)
    return access
      .client()
      .admin.queues.countJobs(topic, { group, timeoutMs: countTimeoutMs, quick: true })
  },

  'GET /topics/{topic}/jobs': async ({
    access,
    name: topic,
    input: { group, state, max = 100, skip = 0, key },
  }) => {
    await requireQueue(access, topic, group)
    const countMax = Math.min(skip + max, listedCountMax)
    const jobs = await access.client().admin.queues.listJobs(topic, { group, state, countMax, key })
    return viewsOf(access, jobs.slice(skip))
  },

  'GET /topics/{topic}/jobs/status': async ({ access, name: topic, input }) => {
    const job = await jobOf(access, topic, input)
    const [view] = await viewsOf(access, [job])
    const blockedBy = await blockerOf(access.client().admin, { topic, group: input.group }, job)
    const flow = await flowOf(access, topic, { group: input.group, id: job.id })
    return {
      ...present(view, 'the view of a job'),
      ...(blockedBy !== undefined && { blockedBy }),
      ...(flow && { flow }),
    }
  },

  'POST /topics/{topic}/jobs/retry': async ({ access, name: topic, input, isDryRun }) => {
    const { group, allGroups = false } = input
    await requirePermission(access, 'read', 'group', [group])
    const job = await jobOf(access, topic, input)
    const { id, state, topic: level } = job
    const { queues } = access.client().admin
    const isInFlow = state === 'dead' && (await flowOf(access, topic, { group, id })) !== undefined
    const whyDead = isInFlow
      ? 'its parent no longer waits for it'
      : 'an unfinished job has its uniqueId'
    const notRetried = (current = 'gone'): SluiceError =>
      new SluiceError(
        'INVALID_ARGUMENT',
        `Job ${id} cannot be retried: ${current === 'dead' ? whyDead : `it is ${current}`}.`,
      )
    if (state !== 'scheduled' && state !== 'retrying' && state !== 'dead') throw notRetried(state)
    if (state === 'dead' && !isInFlow) await requirePermission(access, 'write', 'topic', [level])
    if (isDryRun) {
      const preview = await queues.retryJob(topic, id, { group, allGroups, validateOnly: true })
      if (!preview.isRetried) throw notRetried(preview.state)
    }
    if (state === 'scheduled' && (await flowOf(access, topic, { group, id })) === undefined)
      await requireScheduledChange(access, level, 'retry')
    return {
      summary: isInFlow
        ? `Runs the dead job ${id} again, after those of its descendants that have failed.`
        : state === 'dead'
          ? `Adds the dead job ${id} to ${level} again, with the same ID. ${allGroups ? 'Every group that reads that topic receives it.' : 'No other group receives it.'}`
          : `Ends the wait of job ${id}, which is ${state}.`,
      command: commandLine('job retry', [topic, id], { group, 'all-groups': allGroups }),
      target: targetOf(job, group),
      run: withoutResult(async () => {
        const done = await queues.retryJob(topic, id, { group, allGroups })
        if (!done.isRetried) throw notRetried(done.state)
      }),
    }
  },

  'POST /topics/{topic}/jobs/cancel': async ({ access, name: topic, input, isDryRun }) => {
    const { group } = input
    await requirePermission(access, 'read', 'group', [group])
    const job = await jobOf(access, topic, input)
    const { id, state } = job
    const ended = (final = 'gone'): SluiceError =>
      new SluiceError('INVALID_ARGUMENT', `Job ${id} cannot be cancelled: it is already ${final}.`)
    const isInFlow = (await flowOf(access, topic, { group, id })) !== undefined
    if (state === 'completed' || (state === 'dead' && !isInFlow)) throw ended(state)
    if (state === 'scheduled' && !isInFlow)
      await requireScheduledChange(access, job.topic, 'cancel')
    const { queues } = access.client().admin
    if (isDryRun && isInFlow) await queues.cancelJob(topic, id, { group, validateOnly: true })
    const effects: Partial<Record<typeof state, string>> = {
      scheduled: ' No group will receive it.',
      running: ' Its handler is signaled to stop, and may still finish.',
    }
    return {
      summary: `Cancels job ${id}, which is ${state} in group ${group}.${effects[state] ?? ''}${isInFlow ? ' Its descendants are cancelled too, and its parent fails unless the job is optional.' : ''}`,
      command: commandLine('job cancel', [topic, id], { group }),
      target: targetOf(job, group),
      run: withoutResult(async () => {
        const done = await queues.cancelJob(topic, id, { group })
        if (!done.isCancelled) throw ended(done.state)
      }),
    }
  },

  'GET /groups/{group}/limits': async ({ access, name }) => {
    const limits = await access.client().admin.queues.limits(name)
    const { isPaused, concurrency = null, rateLimit = null, keyConcurrency = null } = limits
    const { keyRateLimit = null, keyOrdered = true } = limits
    return { isPaused, concurrency, rateLimit, keyConcurrency, keyRateLimit, keyOrdered }
  },

  'PATCH /groups/{group}/limits': async ({ access, name: group, input }) => {
    const { concurrency, rateLimit, keyConcurrency, keyRateLimit } = input
    const rateFlag = (rate: typeof rateLimit): string | undefined =>
      rate === null ? 'off' : rate && `${rate.max}/${rate.intervalMs}ms`
    await planConfigs(access, { type: 'group', name: group }, configsOf(input))
    const limits = await access.client().admin.queues.limits(group)
    const changes = limitNames.flatMap((name) => {
      const after = input[name]
      if (after === undefined) return []
      return `${limitLabels[name]} from ${limitText(limits[name] ?? null)} to ${limitText(after)}`
    })
    const endsOrder =
      limits.keyConcurrency === 1 &&
      keepsKeyOrder(limits) &&
      keyConcurrency !== undefined &&
      keyConcurrency !== 1
    // @warning requested: The preview of a queue's limits says that the jobs of a key no longer run in order.
    const warnings = endsOrder
      ? [
          `Queue ${group} is ordered by key. After this change, the jobs of one key run concurrently and in any order.`,
        ]
      : []
    const flags = {
      concurrency: concurrency === null ? 'off' : concurrency,
      rate: rateFlag(rateLimit),
      'key-rate': rateFlag(keyRateLimit),
      'key-concurrency': keyConcurrency === null ? 'off' : keyConcurrency,
    }
    return {
      summary:
        changes.length === 0
          ? `Keeps the limits of group ${group}.`
          : `Changes ${changes.join(', and ')}. The limits of group ${group} apply to all its workers together.`,
      ...(endsOrder && { warnings }),
      target: { changes, endsOrder },
      command: commandLine('queue limits', [group], flags),
      run: withoutResult(async () => access.client().admin.queues.setLimits(group, input)),
    }
  },

  'POST /groups/{group}/pause': async ({ access, name }) => planPause(access, 'pause', name),
  'POST /groups/{group}/resume': async ({ access, name }) => planPause(access, 'resume', name),
} satisfies Partial<Handlers>

async function planPause(
  access: ClusterAccess,
  verb: 'pause' | 'resume',
  group: string,
): Promise<PlannedChange> {
  const paused = { 'sluice.share.paused': verb === 'pause' ? 'true' : undefined }
  const { before } = await planConfigs(access, { type: 'group', name: group }, paused)
  return {
    summary:
      verb === 'pause'
        ? `Stops delivering jobs to the workers of group ${group}. Running jobs finish.`
        : `Delivers jobs to the workers of group ${group} again.`,
    command: commandLine(`queue ${verb}`, [group]),
    target: { before },
    run: withoutResult(async () => access.client().admin.queues[verb](group)),
  }
}

function limitText(limit: QueueLimitsView[keyof typeof limitLabels]): string {
  if (limit === null) return 'no limit'
  return typeof limit === 'number' ? String(limit) : `${limit.max} per ${limit.intervalMs} ms`
}

/** A `uniqueId` may lead to another job by now, and a dead job may have been retried and died again. */
function targetOf(job: JobInfo, group: string): PlannedChange['target'] {
  const { id, state, partition, offset, finishedAtMs } = job
  return { group, id, state, partition, offset, finishedAtMs }
}

/** Every job is waiting for a group that does not exist, so a mistyped name must not get that far. */
async function requireQueue(access: ClusterAccess, topic: string, group: string): Promise<void> {
  await requirePermission(access, 'read', 'topic', [topic])
  if ((await access.client().admin.groups.describe(group)).type !== 'share')
    throw new SluiceError('GROUP_ID_NOT_FOUND', `Group ${group} is not a share group.`)
}

async function jobOf(
  access: ClusterAccess,
  topic: string,
  {
    group,
    id,
    unique,
  }: { readonly group: string; readonly id: string; readonly unique?: boolean | undefined },
): Promise<JobInfo> {
  await requireQueue(access, topic, group)
  const job = await access.client().admin.queues.getJob(topic, jobSelectorOf(id, unique), { group })
  if (job !== undefined) return job
  throw new SluiceError(
    'RESOURCE_NOT_FOUND',
    `Topic ${topic} has no job ${id}, or its status is no longer kept.`,
  )
}

async function flowOf(
  access: ClusterAccess,
  topic: string,
  { group, id }: { readonly group: string; readonly id: string },
): Promise<JobView['flow']> {
  return access.client().admin.queues.getFlow(topic, id, { group })
}

async function viewsOf(
  access: ClusterAccess,
  jobs: readonly JobInfo[],
): Promise<readonly JobView[]> {
  const previews = jobs.map((job) => ({
    job,
    key: job.key,
    value: job.value,
    valueBytes: job.valueBytes ?? 0,
  }))
  const decoded = await withReadableFields(access.client(), previews, { logicalTypes: true })
  return decoded.map(({ job, readableKey, readableValue }) => ({
    ...jobJson(job),
    ...(readableKey && { readableKey }),
    ...(readableValue && { readableValue }),
  }))
}
