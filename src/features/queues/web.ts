/** What queues and schedules add to a node's HTTP port. */
import { type WebFeature } from '../../app/web/web-feature.ts'
import { type queueEndpoints } from './endpoints.ts'
import { type ClusterAccess } from '../../app/web/cluster-access.ts'
import { type ShareGroupHooks } from '../../app/web/web-hooks.ts'
import { type Outcome, reject } from '../../protocol/core/api/error-code.ts'
import { readScheduledBacklogs } from './client/schedules/scheduled-admin.ts'
import { type ChangeScheduledRequest } from './core/api/scheduled.ts'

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
      'change-scheduled': authorizeScheduledChange,
      // A schedule belongs to the caller, also if this node forwards the request with its own credentials.
      'change-schedule': async (access, request) => {
        const { principal, peer } = access.context()
        return Promise.resolve({ ok: true, value: { ...request, onBehalfOf: { principal, peer } } })
      },
    },
  },
}

/**
 * The leader of `__scheduled` authorizes each record itself, but for a forwarded request it would check this node's
 * permissions. So require here the permissions that changing another user's records needs.
 */
async function authorizeScheduledChange(
  access: ClusterAccess,
  request: ChangeScheduledRequest,
): Promise<Outcome<ChangeScheduledRequest>> {
  const { topic: name, action } = request
  if (name === undefined) return reject('INVALID_REQUEST', 'Specify the topic of the records.')
  const operations = action === 'retry' ? (['delete', 'write'] as const) : (['delete'] as const)
  const rights = operations.map((operation) => ({
    operation,
    resourceType: 'topic' as const,
    name,
  }))
  const outcome = await access.request('check-rights', { rights })
  if (!outcome.ok) return outcome
  const error = outcome.value.results.find((result) => result.error !== undefined)?.error
  return error === undefined ? { ok: true, value: request } : reject(error.code, error.message)
}
