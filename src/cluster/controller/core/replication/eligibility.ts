/** Determines which replicas may be in an ISR or lead (KIP-841, KIP-858). */
import { type NodeId, type PartitionIndex } from '../../../../base/id.ts'
import { present } from '../../../../base/assert.ts'
import { severityOf } from '../../../../protocol/core/api/demotion.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../../metadata/core/image/image.ts'

/** Whether a broker is registered, unfenced and not in controlled shutdown. */
export function isActive(broker: BrokerRegistration | undefined): broker is BrokerRegistration {
  return broker !== undefined && !broker.isFenced && !broker.inControlledShutdown
}

export function isDemoted(image: MetadataImage, id: NodeId): boolean {
  return image.brokers.get(id)?.demotion !== undefined
}

export function brokerSeverity(image: MetadataImage, id: NodeId): number {
  return severityOf(image.brokers.get(id)?.demotion?.cause)
}

/** The first of the brokers with the lowest severity. */
export function healthiest(
  ids: readonly NodeId[],
  severity: (id: NodeId) => number,
): NodeId | undefined {
  let best: NodeId | undefined
  for (const id of ids) if (best === undefined || severity(id) < severity(best)) best = id
  return best
}

/** Whether a replica may be in the ISR: its broker is active and its log directory is online. */
export function isEligible(
  image: MetadataImage,
  partition: PartitionRegistration,
  replica: NodeId,
): boolean {
  return isActive(image.brokers.get(replica)) && hasDirectory(image, partition, replica)
}

/** Whether the replica's directory was online in its broker's last report. */
function hasDirectory(
  image: MetadataImage,
  partition: PartitionRegistration,
  replica: NodeId,
): boolean {
  const broker = image.brokers.get(replica)
  if (broker === undefined) return false
  const directoryId = partition.directories[partition.replicas.indexOf(replica)]
  return directoryId !== undefined && broker.directoryIds.includes(directoryId)
}

/** A reference to one partition of a topic in the image. */
export interface ImagePartition {
  readonly topic: TopicImage
  readonly partition: PartitionIndex
}

export function registrationAt(target: ImagePartition): PartitionRegistration {
  return present(
    target.topic.partitions[target.partition],
    `partition ${target.partition} of ${target.topic.name}`,
  )
}
