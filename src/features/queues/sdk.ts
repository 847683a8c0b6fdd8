/** Adds job queues, scheduled records and schedules to a client. */
import { type SdkFeature } from '../../app/sdk/sdk-feature.ts'
import { type ClusterClient } from '../../client/client.ts'
import { type TopicHandle } from '../../client/topic-handle.ts'
import { keepFreedMemory } from '../../host/system/memory/fetch-buffers.ts'
import { DeadLetterAdmin } from './client/admin/dead-letters/dead-letter-admin.ts'
import { QueueAdmin } from './client/admin/queue-admin.ts'
import { type JobQueue } from './client/jobs/job-queue.ts'
import { type JobQueueOptions } from './client/jobs/job-queue-types.ts'
import { openJobs, openQueue } from './client/open-queue.ts'
import { queueHooks } from './client/queue-hooks.ts'
import { ScheduleAdmin } from './client/schedules/schedule-admin.ts'
import { ScheduledAdmin, ScheduledClient } from './client/schedules/scheduled-admin.ts'
import { type Queue } from './client/worker/queue.ts'
import { type QueueOptions } from './client/worker/queue-options.ts'
import { queuePorts } from './sdk/queue-ports.ts'

declare module '../../app/sdk/client.ts' {
  interface Client {
    /**
     * Opens a job queue with values of type `T` and results of type `R`, and creates it if necessary. Without options, it
     * uses those that the queue has, and only `work` and `schedule` create a missing queue. Rejects with `INVALID_CONFIG` if
     * the queue has other options of the same `version`, and with `TOPIC_ALREADY_EXISTS` for a topic that is no queue.
     *
     * @example
     * const mails = await client.jobs<Mail>('mails', { retry: { attempts: 8 } })
     */
    jobs<T = unknown, R = unknown>(
      name: string,
      options?: JobQueueOptions<T>,
    ): Promise<JobQueue<T, R>>

    /**
     * Opens a topic as a queue: any number of workers in a share group process individual records, without ordering.
     * Sends no request before `run`. Throws `INVALID_ARGUMENT` without a `group`.
     */
    queue<K = Uint8Array, V = Uint8Array | undefined>(
      jobs: TopicHandle<K, V> | string,
      options: QueueOptions,
    ): Queue<K, V>
  }
}

declare module '../../client/admin/admin.ts' {
  interface Admin {
    /** Scheduled records (delayed messages). */
    readonly scheduled: ScheduledAdmin
    /** Schedules (repeating jobs). */
    readonly schedules: ScheduleAdmin
    /** Dead-letter records: list, retry and delete. */
    readonly deadLetters: DeadLetterAdmin
    /** Job queues: pause, limits and purge. */
    readonly queues: QueueAdmin
  }
}

/** @internal */
export const queues: SdkFeature = {
  methods: {
    jobs: async (client: ClusterClient, name: string, options?: JobQueueOptions) => {
      keepFreedMemory()
      return openJobs(client, name, options)
    },
    queue: (
      client: ClusterClient,
      jobs: TopicHandle<unknown, unknown> | string,
      options: QueueOptions,
    ) => {
      keepFreedMemory()
      return openQueue(client, jobs, options)
    },
  },
  adminOf: (deps) => {
    const { cluster, timeoutMs } = deps
    const scheduledClient = new ScheduledClient(cluster, timeoutMs)
    const scheduled = new ScheduledAdmin(scheduledClient)
    return {
      scheduled,
      schedules: new ScheduleAdmin(cluster, scheduledClient),
      deadLetters: new DeadLetterAdmin(cluster, scheduledClient, timeoutMs),
      queues: new QueueAdmin({ ...deps, scheduled, scheduledClient }),
    }
  },
  adminOptions: {
    'scheduled.counts': [0],
  },
  hooksOf: queueHooks,
  portsOf: queuePorts,
}
