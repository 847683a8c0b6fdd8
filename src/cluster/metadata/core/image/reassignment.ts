/**
 * Reads the replica lists of a partition that is being reassigned (KIP-455). Until the new replicas are in sync,
 * `replicas` contains both the old and the new ones. A reassignment from [1, 2, 3] to [4, 2, 3] has:
 *
 *     replicas [1, 4, 2, 3]   addingReplicas [4]   removingReplicas [1]
 */
import { type NodeId } from '../../../../base/id.ts'
import { type PartitionRegistration } from './image.ts'

type ReplicaLists = Pick<PartitionRegistration, 'replicas' | 'addingReplicas' | 'removingReplicas'>

export function isReassigning({ addingReplicas, removingReplicas }: ReplicaLists): boolean {
  return addingReplicas.length > 0 || removingReplicas.length > 0
}

/**
 * The replicas from before the reassignment. The effective `min.insync.replicas` depends only on their number, so that
 * replicas that are still catching up do not block writes.
 */
export function originalReplicas({ replicas, addingReplicas }: ReplicaLists): readonly NodeId[] {
  return without(replicas, addingReplicas)
}

/** The replicas after the reassignment, with the preferred leader first. */
export function targetReplicas({ replicas, removingReplicas }: ReplicaLists): readonly NodeId[] {
  return without(replicas, removingReplicas)
}

/** Whether the reassignment deletes a replica from before it. A cancellation does not. */
export function removesOriginal({ addingReplicas, removingReplicas }: ReplicaLists): boolean {
  return removingReplicas.some((id) => !addingReplicas.includes(id))
}

/** Whether the reassignment deletes a replica as soon as the leader has verified the target replicas. */
export function awaitsVerification(
  partition: ReplicaLists & Pick<PartitionRegistration, 'isr'>,
): boolean {
  return (
    removesOriginal(partition) &&
    targetReplicas(partition).every((id) => partition.isr.includes(id))
  )
}

/**
 * Whether a replica that saw `before` and now sees `now` may have been removed and added again in between. In that
 * time, compaction on the other replicas could have dropped tombstones that its log lacks, which would resurrect
 * deleted keys. `before` is absent if unknown. A replica in the ISR or ELR has already caught up, so the result is
 * false.
 */
export function mayHaveLeft(
  id: NodeId,
  before: PartitionRegistration | undefined,
  now: PartitionRegistration,
): boolean {
  const { addingReplicas, isr, elr } = now
  if (!addingReplicas.includes(id) || isr.includes(id) || elr.includes(id)) return false
  if (before?.addingReplicas.includes(id) !== true) return true
  // Removing and adding a replica takes two changes, and the first one starts a new leader epoch.
  return now.leaderEpoch > before.leaderEpoch && now.partitionEpoch > before.partitionEpoch + 1
}

function without(all: readonly NodeId[], some: readonly NodeId[]): readonly NodeId[] {
  return some.length === 0 ? all : all.filter((id) => !some.includes(id))
}
