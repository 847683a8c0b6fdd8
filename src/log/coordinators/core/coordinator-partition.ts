/**
 * Maps a group ID or transactional ID to a partition of the coordinator's internal topic. The leader of that partition
 * is the coordinator. The mapping is the same as Kafka's `partitionFor`, so every client finds the same coordinator.
 */
import { partitionIndex, type PartitionIndex } from '../../../base/id.ts'

/** Computes the absolute value of Java's `String.hashCode` (over UTF-16 code units), modulo the partition count. */
export function coordinatorPartition(id: string, partitionCount: number): PartitionIndex {
  let hash = 0
  for (let index = 0; index < id.length; index++) {
    hash = (Math.imul(hash, 31) + id.charCodeAt(index)) | 0
  }
  // The smallest int32 has no positive counterpart. Kafka's `Utils.abs` maps it to 0.
  const positive = hash === -0x80000000 ? 0 : Math.abs(hash)
  return partitionIndex(positive % partitionCount)
}
