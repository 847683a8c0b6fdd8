/** What queues add to the command line. */
import type { CliFeature } from '../../app/cli/cli-feature.ts'

export const queues: CliFeature = {
  commands: {
    job: {
      group: 'jobs',
      summary: 'Find, list, count, retry or cancel the jobs of a queue',
      load: async () => import('./cli/job.ts'),
    },
    queue: {
      group: 'jobs',
      summary: 'Pause, limit or purge a job queue',
      load: async () => import('./cli/queue.ts'),
    },
    dlq: {
      group: 'jobs',
      summary: 'List, retry or delete dead-letter records',
      load: async () => import('./cli/dlq.ts'),
    },
    schedule: {
      group: 'jobs',
      summary: 'Manage schedules (repeating jobs)',
      load: async () => import('./cli/schedule.ts'),
    },
    scheduled: {
      group: 'jobs',
      summary: 'List, cancel or deliver scheduled (delayed) records',
      load: async () => import('./cli/scheduled.ts'),
    },
  },
  consumeShared: async (topic, options, shell) =>
    (await import('./cli/consume-share.ts')).consumeAsShareMember(topic, options, shell),
  onGroupDescribed: async (shell, group) => {
    if (group.type === 'share')
      await (await import('./cli/job-counts.ts')).noteCountsOf(shell, group)
  },
}
