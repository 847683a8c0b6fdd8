/** What the producer, `admin.groups` and `admin.describeDependents` call for scheduled records and share groups. */
import { type ClientHooks } from '../../../client/client-hooks.ts'
import { type ClusterView } from '../../../client/cluster/cluster-view.ts'
import { CoordinatorClient } from '../../../client/cluster/coordinator-client.ts'
import { alterShareOffsets } from './admin/alter-share-offsets.ts'
import { warnOfKeptLimits } from './admin/queue-limit-configs.ts'
import { newScheduler } from './producer/scheduled-router.ts'
import { ScheduleAdmin } from './schedules/schedule-admin.ts'
import {
  ScheduledAdmin,
  ScheduledClient,
  readScheduledBacklogs,
} from './schedules/scheduled-admin.ts'

export function queueHooks(cluster: ClusterView, timeoutMs: number): ClientHooks {
  const client = new ScheduledClient(cluster, timeoutMs)
  const scheduled = new ScheduledAdmin(client)
  return {
    newScheduler: (deps) => newScheduler(cluster, deps),
    scheduledCounts: async (call) => scheduled.counts(call),
    schedulesOf: async (topic, call) => {
      const schedules = await new ScheduleAdmin(cluster, client).list(call)
      return schedules.filter((one) => one.topic === topic).map(({ name }) => name)
    },
    shareGroups: {
      offsets: async (groupId, deadline) => {
        const target = { type: 'group', key: groupId, createsNothing: true } as const
        return new CoordinatorClient(cluster, target).request(
          'describe-share-offsets',
          { groupId },
          deadline,
        )
      },
      alterOffsets: async (request, deadline) => {
        const calls = new CoordinatorClient(cluster, { type: 'group', key: request.groupId })
        return alterShareOffsets(calls, request, deadline)
      },
      backlogOf: async (topics, call) => (await readScheduledBacklogs(scheduled, call))?.(topics),
      onDeleted: async (groupId, deadline) => warnOfKeptLimits(cluster, groupId, deadline),
    },
  }
}
