/** What queues add to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const queues: CliFeature = {
  commands: {
    schedule: {
      summary: 'Manage schedules (repeating jobs)',
      load: async () => import('./cli/schedule.ts'),
    },
    scheduled: {
      summary: 'List, cancel or deliver scheduled (delayed) records',
      load: async () => import('./cli/scheduled.ts'),
    },
    dlq: {
      summary: 'List, retry or delete dead-letter records',
      load: async () => import('./cli/dlq.ts'),
    },
    queue: {
      summary: 'Purge a job queue, or manage scheduled and dead-letter records',
      load: async () => import('./cli/queue.ts'),
    },
    job: {
      summary: 'Find, list or cancel the jobs of a queue',
      load: async () => import('./cli/job.ts'),
    },
  },
  after: 'group',
  consumeShared: async (topic, options, shell) =>
    (await import('./cli/consume-share.ts')).consumeAsShareMember(topic, options, shell),
  onGroupDescribed: async (shell, group) => {
    if (group.type === 'share')
      await (await import('./cli/job-counts.ts')).noteCountsOf(shell, group)
  },
}
