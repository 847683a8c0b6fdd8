/**
 * Completes a transactional request at whichever broker coordinates it by now. KafkaJS retries none of these requests,
 * and after one failed EndTxn its producer rejects every further transaction. Kafka's own clients retry the same requests
 * after the same errors, so the broker adds no duplicate that the protocol does not already have.
 */
import { type Apis } from '../../../protocol/core/api/apis.ts'
import {
  type ErrorCode,
  isRetriable,
  type Outcome,
  reject,
} from '../../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { coordinatorPartition } from '../../coordinators/core/coordinator-partition.ts'
import { type LeaderLookup } from '../../state-machine/leader-calls.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { coordinatorTopics, coordinatorTopic } from './find-coordinator.ts'

export type FollowedApi =
  | 'add-partitions-to-transaction'
  | 'add-offsets-to-transaction'
  | 'end-transaction'
  | 'commit-offsets'

/** Retriable errors that a change of the coordinator does not explain. */
const ownCodes: ReadonlySet<ErrorCode> = new Set([
  'THROTTLED',
  'UNKNOWN_TOPIC_OR_PARTITION',
  'UNKNOWN_TOPIC_ID',
])

/** `local` is this broker's own attempt. The request must already be authorized. */
export async function followCoordinator<A extends FollowedApi>(
  deps: BrokerDeps,
  call: { readonly api: A; readonly request: Apis[A]['request'] },
  local: Outcome<Apis[A]['response']> | PromiseLike<Outcome<Apis[A]['response']>>,
  context: RequestContext,
): Promise<Outcome<Apis[A]['response']>> {
  const { api } = call
  const named: Apis[FollowedApi]['request'] = call.request
  const [type, key] =
    'transactionalId' in named
      ? (['transaction', named.transactionalId] as const)
      : (['group', named.groupId] as const)
  const { clock } = deps.ports
  // Half of the time is left, so that the caller gets a response instead of a timeout.
  const deadlineAtMs = (clock.nowMs() + context.deadlineAtMs) / 2
  const first = await local
  if (first.ok || !isRetriable(first.code) || ownCodes.has(first.code)) return first
  const coordinator: LeaderLookup = () => {
    const partitions = coordinatorTopic(deps, coordinatorTopics[type])?.partitions
    return partitions?.[coordinatorPartition(key, partitions.length)]?.leader
  }
  const request = { ...call.request, followsCoordinator: undefined }
  const outcome = await deps.leaderCalls.call(coordinator, () => ({ api, request }), {
    deadlineAtMs,
  })
  return (
    outcome ?? reject('COORDINATOR_NOT_AVAILABLE', `The coordinator of “${key}” does not respond.`)
  )
}
