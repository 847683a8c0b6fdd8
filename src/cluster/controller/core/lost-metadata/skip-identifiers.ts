/**
 * The first decision of a controller whose election may have lost committed metadata. The lost changes may have assigned
 * the next leader epochs and producer IDs. With a reused epoch, two different logs would look equal to replication. With
 * a reused producer ID, new records would look like duplicates.
 */
import { epoch, partitionEpoch, partitionIndex, type TopicId } from '../../../../base/id.ts'
import { nextProducerIdRecord } from '../../../metadata/core/snapshot/image-records.ts'
import { type PartitionRegistration } from '../../../metadata/core/image/image.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { isRecovering, producerIdStep } from '../cluster/recovery.ts'
import { type ClusterView, type Decision } from '../decision.ts'

/** Exceeds the number of leaders that a partition has while a voter is down. */
const epochStep = 1000

export function decideSkipIdentifiers({ image }: ClusterView): Decision<undefined> {
  if (image.topics.size === 0) return decided([], undefined)
  const records = [nextProducerIdRecord(image.nextProducerId + producerIdStep)]
  for (const { id, partitions } of image.topics.values())
    for (const [index, partition] of partitions.entries())
      if (!isRecovering(partition))
        records.push(raiseLeaderEpoch(id, index, partition, partition.leaderEpoch + epochStep))
  return decided(records, undefined)
}

/** The partition keeps its leader, in a new epoch. */
export function raiseLeaderEpoch(
  topicId: TopicId,
  index: number,
  partition: PartitionRegistration,
  leaderEpoch: number,
): MetadataRecord {
  return {
    type: 'partition-state',
    topicId,
    partition: partitionIndex(index),
    leaderEpoch: epoch(leaderEpoch),
    partitionEpoch: partitionEpoch(partition.partitionEpoch + 1),
    uncleanElectionCount: partition.uncleanElectionCount,
  }
}
