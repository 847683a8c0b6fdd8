/**
 * Determines the replica assignment of new partitions, and builds their records. The request either lists the replicas
 * or leaves placement to the controller.
 */
import { partitionIndex, type NodeId, type TopicId } from '../../../../base/id.ts'
import { present } from '../../../../base/assert.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isCordoned, minInsyncReplicas } from '../../../../config/effective-config.ts'
import { type BrokerRegistration, type MetadataImage } from '../../../metadata/core/image/image.ts'
import { countHosts } from '../../../metadata/core/hosts.ts'
import { type PartitionRecord } from '../../../metadata/core/records/partition.ts'
import { type ClusterView } from '../decision.ts'
import { type DirectoryPlacement } from '../placement/directories.ts'
import { placeReplicas } from '../placement/replica-placer.ts'
import { brokerSeverity, healthiest, isActive } from '../replication/eligibility.ts'

/** The new partitions of one topic. */
export interface AssignmentSpec {
  readonly topicName: string
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly assignments?: readonly (readonly NodeId[])[]
  readonly existing: readonly (readonly NodeId[])[]
  readonly seed: string
}

/** The replicas of each new partition, or a rejection. */
export type AssignmentPlan =
  | { readonly ok: true; readonly replicas: readonly (readonly NodeId[])[] }
  | Rejection

/** Places the replicas, or validates a manual assignment. */
export function planAssignment(view: ClusterView, spec: AssignmentSpec): AssignmentPlan {
  return spec.assignments === undefined
    ? placeAutomatically(view, spec)
    : validateManual(view.image, spec, spec.assignments)
}

function placeAutomatically(view: ClusterView, spec: AssignmentSpec): AssignmentPlan {
  const { image, isUnavailable } = view
  const brokers = brokersToPlaceOn(image)
  const isDraining = image.brokers.keys().some((id) => isCordoned(image, id))
  const { replicationFactor } = spec
  if (
    !Number.isSafeInteger(replicationFactor) ||
    replicationFactor < 1 ||
    replicationFactor > countHosts(brokers)
  ) {
    return reject(
      'INVALID_REPLICATION_FACTOR',
      `Replication factor ${replicationFactor} of topic ${spec.topicName} is not possible: ${describeBrokerCount(brokers.length)} registered${isDraining ? ' and not being drained' : ''}${describeHosts(brokers)}.`,
    )
  }
  if (!brokers.some(isActive)) {
    return reject(
      'INVALID_REPLICATION_FACTOR',
      `No unfenced broker is available for topic ${spec.topicName}. Wait for a broker to be unfenced.`,
    )
  }
  const canWrite = (broker: BrokerRegistration): boolean =>
    isActive(broker) && broker.directoryIds.some((id) => isUnavailable?.(broker.id, id) !== true)
  const isPreferred = brokers.some(canWrite) ? canWrite : isActive
  const candidates = brokers
    .map((broker) => ({
      id: broker.id,
      ...(broker.rack !== undefined && { rack: broker.rack }),
      ...(broker.machine !== undefined && { machine: broker.machine }),
      isActive: isPreferred(broker),
    }))
    .toSorted((left, right) => left.id - right.id)
  return { ok: true, replicas: placeReplicas(candidates, spec) }
}

/** The registered brokers that may receive new replicas. */
export function brokersToPlaceOn(image: MetadataImage): readonly BrokerRegistration[] {
  return [...image.brokers.values()].filter(
    (broker) => canStore(broker) && !isCordoned(image, broker.id),
  )
}

function describeBrokerCount(brokerCount: number): string {
  return brokerCount === 1 ? '1 broker is' : `${brokerCount} brokers are`
}

function describeHosts(brokers: readonly BrokerRegistration[]): string {
  const count = countHosts(brokers)
  if (count === brokers.length) return ''
  return `, on ${count === 1 ? 'one host' : `${count} hosts`}, and each replica needs a separate host`
}

function canStore(broker: BrokerRegistration): boolean {
  return broker.directoryIds.length > 0
}

function validateManual(
  image: MetadataImage,
  spec: AssignmentSpec,
  assignments: readonly (readonly NodeId[])[],
): AssignmentPlan {
  const invalid = (why: string): Rejection =>
    reject('INVALID_REPLICA_ASSIGNMENT', `The assignment of topic ${spec.topicName} ${why}.`)
  if (assignments.length !== spec.partitionCount) {
    return invalid(
      `lists ${assignments.length} partitions, but ${spec.partitionCount} are being created`,
    )
  }
  for (const [index, replicas] of assignments.entries()) {
    const which = `for its new partition ${index}`
    if (replicas.length !== spec.replicationFactor || replicas.length === 0) {
      return invalid(`lists ${replicas.length} replicas ${which}, not ${spec.replicationFactor}`)
    }
    if (new Set(replicas).size < replicas.length) return invalid(`lists a broker twice ${which}`)
    const brokers = replicas.map((id) => image.brokers.get(id))
    if (!brokers.every((broker) => broker !== undefined && canStore(broker))) {
      return invalid(`lists a broker that is not registered ${which}`)
    }
    if (replicas.some((id) => isCordoned(image, id)))
      return invalid(`lists a broker that is being drained ${which}`)
    if (!brokers.some(isActive)) return invalid(`lists no unfenced broker ${which}`)
  }
  return { ok: true, replicas: assignments }
}

/** Identifies a new partition, and provides its directory placement. */
export interface NewPartitionContext {
  readonly topicId: TopicId
  readonly topicName: string
  readonly index: number
  /** Shared by all partitions of one decision. */
  readonly directories: DirectoryPlacement
}

/**
 * Builds the record of a new partition. All active replicas are in the ISR, and the first healthy one leads. If they
 * are fewer than min ISR, nothing can be committed yet, so the inactive replicas miss no records and start in the ELR.
 */
export function newPartition(
  image: MetadataImage,
  context: NewPartitionContext,
  replicas: readonly NodeId[],
): PartitionRecord {
  const isr = replicas.filter((id) => isActive(image.brokers.get(id)))
  const minIsr = minInsyncReplicas(image, {
    name: context.topicName,
    replicaCount: replicas.length,
  })
  const leader = healthiest(isr, (id) => brokerSeverity(image, id))
  return {
    type: 'partition',
    topicId: context.topicId,
    partition: partitionIndex(context.index),
    replicas,
    directories: replicas.map((id) =>
      present(context.directories.take(id), `directory of broker ${id}`),
    ),
    isr,
    elr: isr.length < minIsr ? replicas.filter((id) => !isr.includes(id)) : [],
    lastKnownElr: [],
    addingReplicas: [],
    removingReplicas: [],
    ...(leader !== undefined && { leader }),
  }
}
