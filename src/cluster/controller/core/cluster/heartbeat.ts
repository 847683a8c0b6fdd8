/**
 * Handles broker heartbeats (KIP-631). A heartbeat can unfence a broker that has applied all records about itself,
 * fence it on request, advance its controlled shutdown, or report offline log directories. Most heartbeats produce no
 * records.
 */
import { type NodeId } from '../../../../base/id.ts'
import {
  type BrokerHeartbeatRequest,
  type BrokerHeartbeatResponse,
  type LeaderlessLog,
} from '../../../../protocol/core/api/broker-heartbeat.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
} from '../../../metadata/core/image/image.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { isActive } from '../replication/eligibility.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { planChange } from '../replication/plan-change.ts'
import { type SoftState } from '../soft-state.ts'
import { fence, electForLeaderless, leaveIsrs } from './fencing.ts'
import { peersNotReaching, type ReachabilityReports } from './reachability.ts'
import { explainUnsupportedLevel } from './register.ts'

/** Returns the records of the broker's next state transition, if any, and its state afterwards. */
export function decideHeartbeat(
  view: ClusterView,
  request: BrokerHeartbeatRequest,
  context: ReachabilityReports,
): Decision<BrokerHeartbeatResponse> {
  const broker = view.image.brokers.get(request.brokerId)
  const rejection = rejectStaleBroker(broker, request)
  if (broker === undefined || rejection !== undefined) {
    return rejection ?? reject('BROKER_ID_NOT_REGISTERED', 'No such broker.')
  }
  // The level can be raised while a broker is unreachable. This error makes it register again, which tells it to stop.
  const unsupported = explainUnsupportedLevel(view.image, broker.id, broker.features)
  if (unsupported !== undefined) return reject('STALE_BROKER_EPOCH', unsupported)
  const draft = new Draft(view)
  const isCaughtUp = request.metadataOffset > broker.changeOffset
  recordMovedReplicas(draft, broker, request)
  recordOfflineDirectories(draft, broker, request)
  const mayShutdown = request.wantsShutdown && stepShutdown(draft, broker, context)
  if (!request.wantsShutdown) stepFence(draft, broker, { ...request, isCaughtUp })
  electByReports(draft, request.leaderless.logs)
  const after = draft.view().image.brokers.get(broker.id) ?? broker
  const brokerIds = peersNotReaching(view.image, broker.id, context)
  return decided(draft.records(), {
    isCaughtUp,
    isFenced: after.isFenced,
    mayShutdown,
    ...(brokerIds.length > 0 && { unreachedBy: { brokerIds } }),
  })
}

/** Rejects a request that does not come from the broker's current registration. */
export function rejectStaleBroker(
  broker: BrokerRegistration | undefined,
  request: Pick<BrokerHeartbeatRequest, 'brokerId' | 'brokerEpoch'>,
): Rejection | undefined {
  if (broker === undefined) {
    return reject('BROKER_ID_NOT_REGISTERED', `Broker ${request.brokerId} is not registered.`)
  }
  if (broker.epoch === request.brokerEpoch) return undefined
  return reject(
    'STALE_BROKER_EPOCH',
    `Broker ${request.brokerId} is registered with epoch ${broker.epoch}, not ${request.brokerEpoch}.`,
  )
}

/**
 * Records the new log directory of each moved replica. The controller needs this to know which replicas go offline, and
 * must leave the ISR, when a directory fails.
 */
function recordMovedReplicas(
  draft: Draft,
  broker: BrokerRegistration,
  { movedReplicas }: BrokerHeartbeatRequest,
): void {
  const { image } = draft.view()
  for (const { topicId, partition, directoryId, partitionEpoch } of movedReplicas) {
    const registration = image.topics.get(topicId)?.partitions[partition]
    const at = registration?.replicas.indexOf(broker.id) ?? -1
    if (registration === undefined || at < 0 || registration.directories[at] === directoryId)
      continue
    // A delayed heartbeat may name a directory that the log has since left. The broker repeats a report that is still
    // valid.
    if (partitionEpoch !== registration.partitionEpoch) continue
    const directories = registration.directories.with(at, directoryId)
    draft.add([{ type: 'partition-change', topicId, partition, directories }])
  }
  if (movedReplicas.length > 0) leaveIsrs(draft, broker)
}

/** Retries the elections that may have been waiting for this broker's log reports or for a grace period to end. */
function electByReports(draft: Draft, logs: readonly LeaderlessLog[]): void {
  const view = draft.view()
  const seen = new Set<PartitionRegistration>()
  for (const { topicId, partition } of logs) {
    const topic = view.image.topics.get(topicId)
    const known = topic?.partitions[partition]
    if (topic === undefined || known === undefined) continue
    if (known.leader !== undefined || seen.has(known)) continue
    seen.add(known)
    const change = planChange(view, { topic, partition }, {})
    if (change !== undefined) draft.add([change])
  }
}

function recordOfflineDirectories(
  draft: Draft,
  broker: BrokerRegistration,
  request: BrokerHeartbeatRequest,
): void {
  const online = broker.directoryIds.filter((id) => !request.offlineDirectoryIds.includes(id))
  if (online.length === broker.directoryIds.length) return
  draft.add([
    {
      type: 'broker-registration-change',
      brokerId: broker.id,
      brokerEpoch: broker.epoch,
      directoryIds: online,
    },
  ])
  leaveIsrs(draft, broker)
}

function stepFence(
  draft: Draft,
  broker: BrokerRegistration,
  intent: { readonly wantsFence: boolean; readonly isCaughtUp: boolean },
): void {
  if (intent.wantsFence) {
    if (!broker.isFenced) fence(draft, broker)
    return
  }
  if (!broker.isFenced || !intent.isCaughtUp) return
  draft.add([
    {
      type: 'broker-registration-change',
      brokerId: broker.id,
      brokerEpoch: broker.epoch,
      isFenced: false,
    },
  ])
  electForLeaderless(draft, broker)
}

/**
 * Advances a controlled shutdown. First the broker's leaderships move away. Once every other active broker has applied
 * that change, the broker is fenced and this returns true: the process may exit.
 */
function stepShutdown(
  draft: Draft,
  broker: BrokerRegistration,
  context: Pick<SoftState, 'appliedOffsetOf'>,
): boolean {
  if (broker.isFenced) return true
  if (!broker.inControlledShutdown) {
    draft.add([
      {
        type: 'broker-registration-change',
        brokerId: broker.id,
        brokerEpoch: broker.epoch,
        inControlledShutdown: true,
      },
    ])
    leaveIsrs(draft, broker)
    return false
  }
  const { image } = draft.view()
  if (!haveOthersApplied(image, broker, context)) return false
  fence(draft, broker)
  return true
}

function haveOthersApplied(
  image: MetadataImage,
  broker: BrokerRegistration,
  context: Pick<SoftState, 'appliedOffsetOf'>,
): boolean {
  const hasApplied = (id: NodeId): boolean =>
    (context.appliedOffsetOf(id) ?? 0) > broker.changeOffset
  for (const other of image.brokers.values()) {
    if (other.demotion !== undefined) continue // Its disk may keep it from applying anything.
    if (other.id !== broker.id && isActive(other) && !hasApplied(other.id)) return false
  }
  return partitionsWhere(image, ({ leader }) => leader === broker.id).length === 0
}
