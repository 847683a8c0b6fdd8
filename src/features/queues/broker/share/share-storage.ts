/**
 * The client of the share coordinator, like Kafka's Persister. A group's share coordinator is the leader of the group's
 * partition of `__share_group_state`.
 */
import { type Apis } from '../../../../protocol/core/api/apis.ts'
import { isRetriable, type Outcome, reject } from '../../../../protocol/core/api/error-code.ts'
import { shareStateTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { coordinatorPartition } from '../../../../log/coordinators/core/coordinator-partition.ts'
import { type ShareStorage } from '../share-offsets.ts'
import { type LeaderLookup } from '../../../../log/state-machine/leader-calls.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { fetchOffsetBounds } from '../../../../log/broker/group-positions.ts'
import {
  type CoordinatorTopic,
  coordinatorTopic,
  createCoordinatorTopic,
} from '../../../../log/broker/handlers/find-coordinator.ts'

type ShareCoordinatorApi =
  | 'claim-share-state'
  | 'save-share-state'
  | 'reset-share-state'
  | 'read-jobs'

export const shareCoordinatorTopic: CoordinatorTopic = {
  name: shareStateTopic,
  stores: 'share group',
  partitionCount: (settings) => settings['share.coordinator.state.topic.num.partitions'],
  replicationFactor: (settings) => settings['share.coordinator.state.topic.replication.factor'],
}

/** How long a request is retried. This covers an election, and ends before the client's own request times out. */
const timeoutMs = 4000

/** Returns the share coordinator's response, or `COORDINATOR_NOT_AVAILABLE`. `newCall` runs once per attempt. */
export async function callShareCoordinator<A extends ShareCoordinatorApi>(
  deps: BrokerDeps,
  groupId: string,
  newCall: () => { readonly api: A; readonly request: Apis[A]['request'] },
  untilMs = Infinity,
): Promise<Outcome<Apis[A]['response']>> {
  const deadlineAtMs = Math.min(untilMs, deps.ports.clock.nowMs() + timeoutMs)
  const coordinator: LeaderLookup = () => {
    const partitions = coordinatorTopic(deps, shareCoordinatorTopic)?.partitions
    return partitions?.[coordinatorPartition(groupId, partitions.length)]?.leader
  }
  const outcome = await deps.leaderCalls.call(coordinator, newCall, { deadlineAtMs })
  if (outcome === undefined) {
    const message = `The leader of the group's partition of ${shareStateTopic} does not respond.`
    return reject('COORDINATOR_NOT_AVAILABLE', message)
  }
  if (outcome.ok || !isRetriable(outcome.code)) return outcome
  // The caller must not mistake the share coordinator's NOT_COORDINATOR for this broker's.
  return reject('COORDINATOR_NOT_AVAILABLE', `${shareStateTopic}: ${outcome.message}`)
}

/** The group coordinator's interface to the stored state of share groups. */
export function shareStorage(deps: BrokerDeps): ShareStorage {
  return {
    prepare: async (context) => {
      if (coordinatorTopic(deps, shareCoordinatorTopic) !== undefined) return undefined
      const created = await createCoordinatorTopic(deps, shareCoordinatorTopic, context)
      return 'id' in created ? undefined : created
    },
    reset: async (request, { deadlineAtMs }) => {
      const isChange = request.partitions.length > 0 || request.forgetsAll === true
      const withId = isChange ? { ...request, changeId: deps.ports.entropy.uuid() } : request
      const call = { api: 'reset-share-state', request: withId } as const
      return callShareCoordinator(deps, request.groupId, () => call, deadlineAtMs)
    },
    listOffsets: async (partitions, type) => fetchOffsetBounds(deps, partitions, type),
  }
}
