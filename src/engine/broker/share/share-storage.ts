/** Reaches the broker that keeps a share group's states, which leads the group's partition of `__share_group_state`. */
import { type Apis } from '../../../core/api/apis.ts'
import { isRetriable, type Outcome, refuse } from '../../../core/api/error-code.ts'
import { shareStateTopic } from '../../../core/api/internal-topics.ts'
import { coordinatorPartition } from '../../../core/coordinator/coordinator-partition.ts'
import { refuseExtension } from '../../../core/metadata/features.ts'
import { type ShareStorage } from '../../coordinator/share-offsets.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { endsOf } from '../group-progress.ts'
import { coordinatorTopic, createCoordinatorTopic } from '../handlers/find-coordinator.ts'
import { knowsPresent } from '../handlers/not-hosted.ts'

type KeeperApi = 'claim-share-state' | 'save-share-state' | 'reset-share-state'

/** So long a request to the keeper is tried: that covers an election, and ends before a client gives up its own. */
const patienceMs = 4000
const pauseMs = 50

/** The keeper's answer, or why none came in time. `request` is called for each try. */
export async function askKeeper<A extends KeeperApi>(
  parts: BrokerParts,
  api: A,
  request: () => Apis[A]['request'],
  untilMs = Infinity,
): Promise<Outcome<Apis[A]['response']>> {
  const { ports, peerLinks, background } = parts
  const { signal } = background
  const deadlineAtMs = Math.min(untilMs, ports.clock.nowMs() + patienceMs)
  const message = `The leader of the group's partition of ${shareStateTopic} does not respond.`
  let last = refuse('COORDINATOR_NOT_AVAILABLE', message)
  while (!signal.aborted && ports.clock.nowMs() < deadlineAtMs) {
    const call = { api, request: request() }
    const partitions = coordinatorTopic(parts, 'share group')?.partitions ?? []
    const { leader } =
      partitions[coordinatorPartition(call.request.groupId, Math.max(1, partitions.length))] ?? {}
    const options = { timeoutMs: Math.ceil(deadlineAtMs - ports.clock.nowMs()), signal }
    const outcome =
      leader === undefined ? undefined : await peerLinks.request(leader, call, options)
    if (outcome !== undefined) {
      if (outcome.ok || !isRetriable(outcome.code)) return outcome
      // The caller must not take the keeper's NOT_COORDINATOR for this broker's.
      last = refuse('COORDINATOR_NOT_AVAILABLE', `${shareStateTopic}: ${outcome.message}`)
    }
    await sleep(ports.clock, pauseMs, signal)
  }
  return last
}

/** The group coordinator's way to the stored states of share groups. */
export function shareStorage(parts: BrokerParts): ShareStorage {
  return {
    prepare: async (context) => {
      if (coordinatorTopic(parts, 'share group') !== undefined) return undefined
      if (!knowsPresent(parts))
        return refuse('COORDINATOR_NOT_AVAILABLE', 'The broker is starting.')
      const made =
        refuseExtension(parts.metadata.current(), 'A share group') ??
        (await createCoordinatorTopic(parts, 'share group', context))
      return 'id' in made ? undefined : made
    },
    reset: async (request, { deadlineAtMs }) => {
      const isChange = request.partitions.length > 0 || request.forgetsAll === true
      const named = isChange ? { ...request, changeId: parts.ports.entropy.uuid() } : request
      return askKeeper(parts, 'reset-share-state', () => named, deadlineAtMs)
    },
    endsOf: async (places, type) => endsOf(parts, places, type),
  }
}
