/**
 * Handles AlterPartition, a leader's request to change the ISR (KIP-497, KIP-841, KIP-903). The request must come from
 * the current leader with the current leader and partition epochs. Every proposed member must be active, with the same
 * broker epoch that the leader saw in its fetches.
 */
import { type NodeId, partitionKey } from '../../../../base/id.ts'
import {
  type AlterPartitionRequest,
  type AlterPartitionResponse,
  type PartitionAlteration,
} from '../../../../protocol/core/api/alter-partition.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { changedPartition } from '../../../metadata/core/delta/apply.ts'
import { type PartitionRegistration } from '../../../metadata/core/image/image.ts'
import { rejectStaleBroker } from '../cluster/heartbeat.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { isEligible, type ImagePartition } from './eligibility.ts'
import { planChange } from './plan-change.ts'

type PartitionResult = AlterPartitionResponse['partitions'][number]

/** Decides on each partition independently. A rejected partition's result has the error and the current state. */
export function decideAlterPartition(
  view: ClusterView,
  request: AlterPartitionRequest,
): Decision<AlterPartitionResponse> {
  const rejection = rejectStaleBroker(view.image.brokers.get(request.brokerId), request)
  if (rejection !== undefined) return rejection
  const draft = new Draft(view)
  const seen = new Set<string>()
  const partitions = request.partitions.map((alteration) => {
    // Only a partition that is listed twice depends on earlier records of this decision.
    const key = partitionKey(alteration)
    const known = seen.has(key) ? draft.view() : view
    seen.add(key)
    return alter(known, draft, request.brokerId, alteration)
  })
  return decided(draft.records(), { partitions })
}

function alter(
  view: ClusterView,
  draft: Draft,
  from: NodeId,
  alteration: PartitionAlteration,
): PartitionResult {
  const topic = view.image.topics.get(alteration.topicId)
  const before = topic?.partitions[alteration.partition]
  if (topic === undefined || before === undefined) {
    const code = topic === undefined ? 'UNKNOWN_TOPIC_ID' : 'UNKNOWN_TOPIC_OR_PARTITION'
    return {
      topicId: alteration.topicId,
      partition: alteration.partition,
      error: { code, message: 'The partition no longer exists.' },
      leaderEpoch: alteration.leaderEpoch,
      isr: [],
      partitionEpoch: alteration.partitionEpoch,
    }
  }
  const target = { topic, partition: alteration.partition }
  const rejection = validateAlteration(view, { target, before, alteration, from })
  if (rejection !== undefined) {
    const { code, message } = rejection
    return resultOf(target, before, { error: { code, message } })
  }
  const change = planChange(
    view,
    target,
    alteration.resigns
      ? { leaderResigns: alteration.hasAll === true ? 'whole' : 'unclean' }
      : {
          newIsr: alteration.newIsr.map(({ brokerId }) => brokerId),
          isVerified: alteration.isVerified === true,
          ...(alteration.lacking !== undefined && { unclean: alteration.lacking }),
        },
  )
  if (change === undefined) return resultOf(target, before, {})
  draft.add([change])
  return resultOf(target, changedPartition(before, change), {})
}

function resultOf(
  target: ImagePartition,
  partition: PartitionRegistration,
  error: Pick<PartitionResult, 'error'>,
): PartitionResult {
  return {
    topicId: target.topic.id,
    partition: target.partition,
    ...error,
    ...(partition.leader !== undefined && { leader: partition.leader }),
    leaderEpoch: partition.leaderEpoch,
    isr: partition.isr,
    partitionEpoch: partition.partitionEpoch,
  }
}

interface RequestedAlteration {
  readonly target: ImagePartition
  readonly before: PartitionRegistration
  readonly alteration: PartitionAlteration
  readonly from: NodeId
}

function validateAlteration(
  view: ClusterView,
  requested: RequestedAlteration,
): Rejection | undefined {
  return rejectStaleLeader(requested) ?? rejectInvalidIsr(view, requested)
}

function rejectStaleLeader({
  target,
  before,
  alteration,
  from,
}: RequestedAlteration): Rejection | undefined {
  const name = `${target.topic.name}-${target.partition}`
  if (alteration.leaderEpoch < before.leaderEpoch) {
    return reject(
      'FENCED_LEADER_EPOCH',
      `${name} is at leader epoch ${before.leaderEpoch}, but the request has ${alteration.leaderEpoch}.`,
    )
  }
  // The leader knows a newer state than this node, so another controller must be active.
  if (
    alteration.leaderEpoch > before.leaderEpoch ||
    alteration.partitionEpoch > before.partitionEpoch
  ) {
    return reject('NOT_CONTROLLER', `The controller does not know ${name} at that epoch yet.`)
  }
  if (before.leader !== from) {
    return reject('INVALID_REQUEST', `Broker ${from} is not the leader of ${name}.`)
  }
  if (alteration.partitionEpoch < before.partitionEpoch) {
    return reject(
      'INVALID_UPDATE_VERSION',
      `${name} is at partition epoch ${before.partitionEpoch}, but the request has ${alteration.partitionEpoch}.`,
    )
  }
  return undefined
}

function rejectInvalidIsr(
  { image }: ClusterView,
  { target, before, alteration, from }: RequestedAlteration,
): Rejection | undefined {
  if (alteration.resigns) return undefined
  const name = `${target.topic.name}-${target.partition}`
  const ids = alteration.newIsr.map(({ brokerId }) => brokerId)
  if (
    !ids.includes(from) ||
    new Set(ids).size < ids.length ||
    !ids.every((id) => before.replicas.includes(id))
  ) {
    return reject(
      'INVALID_REQUEST',
      `[${ids.join(', ')}] is not a valid ISR for ${name}: it must contain the leader, only replicas, and no duplicates.`,
    )
  }
  const ineligible = alteration.newIsr.find(
    ({ brokerId, brokerEpoch }) =>
      !isEligible(image, before, brokerId) || image.brokers.get(brokerId)?.epoch !== brokerEpoch,
  )
  if (ineligible === undefined) return undefined
  return reject(
    'INELIGIBLE_REPLICA',
    `Broker ${ineligible.brokerId} at epoch ${ineligible.brokerEpoch} cannot join the ISR of ${name}: it is fenced, is shutting down, or has registered again.`,
  )
}
