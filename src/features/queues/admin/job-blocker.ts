/** Explains why a job is still waiting, for the CLI and the console. */
import { lenientTextOf } from '../../../base/bytes.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { SluiceError } from '../../../client/errors.ts'
import { keepsKeyOrder } from '../core/settings/queue-settings.ts'
import { type JobInfo } from '../client/admin/jobs/job-types.ts'

/** Returns a sentence, or undefined unless the job is waiting. `topic` is the queue's own. */
export async function blockerOf(
  admin: Admin,
  { topic, group }: { readonly topic: string; readonly group: string },
  job: JobInfo,
): Promise<string | undefined> {
  if (job.state !== 'waiting') return undefined
  const { queues, groups } = admin
  try {
    const limits = await queues.limits(group)
    const { isPaused, keyConcurrency, concurrency, rateLimit, keyRateLimit } = limits
    if (isPaused) return 'The queue is paused.'
    if (keyConcurrency !== undefined && job.key !== undefined) {
      const key = lenientTextOf(job.key)
      const states = ['running', 'retrying'] as const
      const lists = states
        .slice(0, keepsKeyOrder(limits) ? 2 : 1)
        .map(async (state) => queues.listJobs(topic, { group, state, key, countMax: 1000 }))
      const holder = (await Promise.all(lists)).flat()[keyConcurrency - 1]
      if (holder !== undefined) return `Job ${holder.id} has the same key, and is ${holder.state}.`
    }
    if ((await groups.describe(group)).members.length === 0) return 'The queue has no workers.'
    if (
      concurrency !== undefined &&
      (await queues.countJobs(topic, { group, exact: ['running'] })).running >= concurrency
    )
      return `The queue has reached its concurrency of ${concurrency}.`
    const limit =
      rateLimit &&
      `, or the rate limit of ${rateLimit.max} per ${rateLimit.intervalMs} ms is reached`
    const keyLimit =
      keyRateLimit &&
      `, or its key has reached its rate limit of ${keyRateLimit.max} per ${keyRateLimit.intervalMs} ms`
    return `The workers are busy with other jobs${limit ?? ''}${keyLimit ?? ''}.`
  } catch (cause) {
    // The caller may be allowed to see the job, but not the limits.
    if (cause instanceof SluiceError) return undefined
    throw cause
  }
}
