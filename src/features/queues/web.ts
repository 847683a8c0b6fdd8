/** What queues and schedules add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type queueEndpoints } from './endpoints.ts'
import { type ClusterAccess } from '../../app/web/cluster-access.ts'
import { type ShareGroupHooks } from '../../app/web/web-hooks.ts'
import { readScheduledBacklogs } from './client/schedules/scheduled-admin.ts'
import { authorizeScheduledChange, authorizeScheduledWrite } from './web/scheduled-writes.ts'

const shareGroups: ShareGroupHooks<ClusterAccess> = {
  offsetsOf: async (access, { groupId, coordinator }, timeoutMs) => {
    const call = { api: 'describe-share-offsets', request: { groupId } } as const
    const outcome = await access.requestBroker(coordinator, call, timeoutMs)
    if (!outcome.ok) return outcome
    const value = outcome.value.partitions.map(
      ({ topicId, partition, startOffset: committed, lag, ...counts }) => {
        const shared = {
          inFlight: counts.inFlightCount,
          retrying: counts.retryCount,
          dead: counts.deadCount,
        }
        return { topicId, partition, committed, lag, shared }
      },
    )
    return { ok: true, value }
  },
  isPaused: (configs) => configs['sluice.share.paused'] === 'true',
  readBacklogs: async (access, timeoutMs) =>
    readScheduledBacklogs(access.client().admin.scheduled, { timeoutMs }),
}

export const queues: WebFeature<keyof typeof queueEndpoints> = {
  loadHandlers: async () => ({
    ...(await import('./web/queues.ts')).queueHandlers,
    ...(await import('./web/dead-letter-topics.ts')).deadLetterTopicHandlers,
    ...(await import('./web/jobs.ts')).jobHandlers,
    ...(await import('./web/schedules.ts')).scheduleHandlers,
  }),
  hooks: {
    shareGroups,
    beforeRequest: {
      produce: authorizeScheduledWrite,
      'change-scheduled': authorizeScheduledChange,
    },
    authorizesScheduled: true,
  },
}
