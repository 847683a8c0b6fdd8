/**
 * Handles AlterPartitionReassignments and ListPartitionReassignments (KIP-455). During a reassignment the partition has
 * both its old and its new replicas, and `completion.ts` removes the old ones once the new ones are in sync. The state
 * is in the image, so a reassignment survives controller failover.
 */
import { present } from '../../../../base/assert.ts'
import { partitionIndex, type NodeId, type TopicId } from '../../../../base/id.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type AlterReassignmentsRequest,
  type AlterReassignmentsResponse,
  type ListReassignmentsRequest,
  type ListReassignmentsResponse,
  type NamedPartition,
} from '../../../../protocol/core/api/reassignments.ts'
import { isCordoned } from '../../../../config/effective-config.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../../metadata/core/image/image.ts'
import { isReassigning, originalReplicas } from '../../../metadata/core/image/reassignment.ts'
import { type PartitionChangeRecord } from '../../../metadata/core/records/partition.ts'
import { type TopicTargetFactorRecord } from '../../../metadata/core/records/topic.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision } from '../decision.ts'
import { DirectoryPlacement } from '../placement/directories.ts'
import { registrationAt, type ImagePartition } from '../replication/eligibility.ts'
import { partitionsWhere } from '../replication/partitions.ts'
import { planChange, type Assignment } from '../replication/plan-change.ts'
import { planTargetFactor } from './add-replicas.ts'

type RequestedReassignment = AlterReassignmentsRequest['partitions'][number]
type ReassignmentResult = AlterReassignmentsResponse['partitions'][number]

/** Limits the partitions of one request, because they become one batch of the metadata log. */
const requestPartitionCountMax = 10_000

/** Decides on each partition independently. A new target replaces a reassignment in progress. */
export function decideAlterReassignments(
  view: ClusterView,
  { partitions: reassignments, keepsReplicaCount = false }: AlterReassignmentsRequest,
): Decision<AlterReassignmentsResponse> {
  const rejection = validateRequest(reassignments.length)
  if (rejection !== undefined) return rejection
  const directories = new DirectoryPlacement(view)
  const seen = new Set<string>()
  const records: PartitionChangeRecord[] = []
  const factors = new Map<TopicId, TopicTargetFactorRecord>()
  const partitions = reassignments.map((reassignment): ReassignmentResult => {
    const { topic, partition } = reassignment
    const name = `${topic}-${partition}`
    const outcome = seen.has(name)
      ? reject('INVALID_REQUEST', `${name} is listed twice. Specify one target per partition.`)
      : assignmentFor(view.image, reassignment, { directories, keepsReplicaCount })
    seen.add(name)
    if ('code' in outcome)
      return { topic, partition, error: { code: outcome.code, message: outcome.message } }
    const { imagePartition, assignment } = outcome
    const before = originalReplicas(registrationAt(imagePartition)).length
    const after = reassignment.replicas?.length ?? before
    const factor = planTargetFactor(view, imagePartition.topic, { before, after })
    if (factor !== undefined && 'code' in factor)
      return { topic, partition, error: { code: factor.code, message: factor.message } }
    if (factor !== undefined) factors.set(factor.topicId, factor)
    const change = planChange(view, imagePartition, { assignment })
    if (change !== undefined) records.push(change)
    return { topic, partition }
  })
  return decided([...records, ...factors.values()], { partitions })
}

/** Lists the reassignments in progress. */
export function decideListReassignments(
  { image }: ClusterView,
  { partitions: requested }: ListReassignmentsRequest,
): Decision<ListReassignmentsResponse> {
  const targets =
    requested === undefined
      ? partitionsWhere(image, isReassigning)
      : requested.flatMap((one) => findPartition(image, one) ?? [])
  const partitions = targets.flatMap((target) => {
    const registration = registrationAt(target)
    if (!isReassigning(registration)) return []
    const { replicas, addingReplicas, removingReplicas } = registration
    const name = { topic: target.topic.name, partition: target.partition }
    return [{ ...name, replicas, addingReplicas, removingReplicas }]
  })
  return decided([], { partitions })
}

function validateRequest(count: number): Rejection | undefined {
  if (count <= requestPartitionCountMax) return undefined
  const most = `reassign at most ${requestPartitionCountMax} at a time`
  return reject('INVALID_REQUEST', `${count} partitions are too many for one request: ${most}.`)
}

function findPartition(
  image: MetadataImage,
  { topic: name, partition }: NamedPartition,
): ImagePartition | undefined {
  const id = image.topicIds.get(name)
  const topic = id === undefined ? undefined : image.topics.get(id)
  if (topic?.partitions[partition] === undefined) return undefined
  return { topic, partition: partitionIndex(partition) }
}

interface PlannedAssignment {
  readonly imagePartition: ImagePartition
  readonly assignment: Assignment
}

function assignmentFor(
  image: MetadataImage,
  reassignment: RequestedReassignment,
  options: { readonly directories: DirectoryPlacement; readonly keepsReplicaCount: boolean },
): PlannedAssignment | Rejection {
  const name = `${reassignment.topic}-${reassignment.partition}`
  const imagePartition = findPartition(image, reassignment)
  if (imagePartition === undefined)
    return reject('UNKNOWN_TOPIC_OR_PARTITION', `There is no partition ${name}.`)
  const partition = registrationAt(imagePartition)
  if (reassignment.replicas === undefined && !isReassigning(partition))
    return reject(
      'NO_REASSIGNMENT_IN_PROGRESS',
      `${name} has no reassignment in progress to cancel.`,
    )
  const original = originalReplicas(partition)
  const target = reassignment.replicas ?? original
  if (options.keepsReplicaCount && target.length !== original.length)
    return reject(
      'INVALID_REPLICATION_FACTOR',
      `${name} has ${original.length} replicas, not ${target.length}, and the request does not allow changing the replication factor.`,
    )
  const rejection = rejectTarget(image, { name, partition, target })
  return (
    rejection ?? {
      imagePartition,
      assignment: assignmentTo(target, partition, options.directories),
    }
  )
}

function rejectTarget(
  image: MetadataImage,
  reassignment: {
    readonly name: string
    readonly partition: PartitionRegistration
    readonly target: readonly NodeId[]
  },
): Rejection | undefined {
  const { name, partition, target } = reassignment
  const invalid = (why: string): Rejection =>
    reject(
      'INVALID_REPLICA_ASSIGNMENT',
      `${name} cannot be reassigned to [${target.join(', ')}]: ${why}.`,
    )
  if (target.length === 0) return invalid('specify at least one broker')
  if (new Set(target).size < target.length) return invalid('a broker is listed twice')
  for (const id of target) {
    if (partition.replicas.includes(id)) continue
    const broker = image.brokers.get(id)
    if (broker === undefined) return invalid(`broker ${id} is not registered`)
    if (broker.directoryIds.length === 0) return invalid(`broker ${id} has no usable log directory`)
    if (isCordoned(image, id))
      return invalid(
        `broker ${id} is being drained. To stop draining it, run: sluice broker undrain ${id}`,
      )
  }
  return undefined
}

/**
 * Returns the intermediate assignment that leads to `target`. Replicas that only an earlier target wanted are dropped
 * immediately, unless they are in the ISR, ELR or last known ELR and so may be the only complete ones. Those are
 * removed with the original replicas.
 */
function assignmentTo(
  target: readonly NodeId[],
  partition: PartitionRegistration,
  placement: DirectoryPlacement,
): Assignment {
  const { isr, elr, lastKnownElr, directories } = partition
  const original = originalReplicas(partition)
  const needed = new Set([...original, ...isr, ...elr, ...lastKnownElr])
  const replicas = merged(
    partition.replicas.filter((id) => needed.has(id)),
    target,
  )
  return {
    replicas,
    directories: replicas.map((id) => {
      const known = directories[partition.replicas.indexOf(id)]
      return known ?? present(placement.take(id), `directory of broker ${id}`)
    }),
    addingReplicas: replicas.filter((id) => !original.includes(id)),
    removingReplicas: replicas.filter((id) => !target.includes(id)),
  }
}

/**
 * Merges two replica lists, keeping the order of `target` and the positions of the other replicas: [1, 2, 3] and [4, 2,
 * 3] give [1, 4, 2, 3]. This way a cancelled reassignment keeps the original preferred leader.
 */
function merged(before: readonly NodeId[], target: readonly NodeId[]): readonly NodeId[] {
  const all: NodeId[] = []
  let placedCount = 0
  for (const id of before) {
    const at = target.indexOf(id)
    if (at < 0) all.push(id)
    else if (at >= placedCount) {
      all.push(...target.slice(placedCount, at + 1))
      placedCount = at + 1
    }
  }
  return [...all, ...target.slice(placedCount)]
}
