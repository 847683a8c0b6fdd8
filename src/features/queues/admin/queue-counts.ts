/** Finds the job queues of share groups and counts their jobs, for the CLI and the console. */
import { queuesAmong } from '../../../cluster/ownership/core/names.ts'
import { type QueueCountsView } from '../core/views/job-views.ts'
import { missingPermissions } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import { type JobCountOptions } from '../client/admin/jobs/job-types.ts'
import { mapBounded } from '../../../runtime/semaphore.ts'
import { type Client } from '../../../app/sdk/client.ts'

const concurrencyMax = 4

/** A queue that cannot be counted has a `problem`, so that it does not hide the others. */
export async function countQueues(
  client: Pick<Client, 'admin' | 'connection'>,
  groups: readonly { readonly group: string; readonly topics: readonly string[] }[],
  call: JobCountOptions = {},
): Promise<readonly QueueCountsView[]> {
  const queues = groups.flatMap(({ group, topics }) =>
    queuesAmong(topics, group).map((topic) => ({ topic, group })),
  )
  return mapBounded(concurrencyMax, queues, async ({ topic, group }) => {
    try {
      // Unlike a denied request, this check is not audited, which matters to a page that polls.
      const denial = await missingPermissions(client.connection(), { topics: [topic] }, call.signal)
      if (denial !== undefined) throw denial
      return {
        topic,
        group,
        counts: await client.admin.queues.countJobs(topic, { ...call, group }),
        problem: null,
      }
    } catch (cause) {
      if (!(cause instanceof SluiceError)) throw cause
      return { topic, group, counts: null, problem: cause.message }
    }
  })
}
