/** Completes a partition reassignment as soon as the target replicas are in sync and verified. */
import { type NodeId } from '../../../../base/id.ts'
import { type PartitionRegistration } from '../../../metadata/core/image/image.ts'
import { removesOriginal, targetReplicas } from '../../../metadata/core/image/reassignment.ts'

/** The fields of a partition that describe its replica assignment. */
export type Assignment = Pick<
  PartitionRegistration,
  'replicas' | 'directories' | 'addingReplicas' | 'removingReplicas'
>

/**
 * Returns the final assignment, or undefined while the reassignment must continue. It completes when every target
 * replica is in sync, and the leader has verified them. If none of the original replicas is being removed, it waits only
 * for the new replicas and for min ISR, so that a cancellation completes even if an original replica is down.
 */
export function completeReassignment(
  partition: Assignment,
  { isr, isVerified }: { readonly isr: readonly NodeId[]; readonly isVerified: boolean },
  minIsrOf: (replicaCount: number) => number,
): Assignment | undefined {
  const { replicas, directories, addingReplicas, removingReplicas } = partition
  const target = targetReplicas(partition)
  const missing = target.filter((id) => !isr.includes(id))
  const keepsAll = !removesOriginal(partition)
  const isReady = missing.length === 0 && (keepsAll || isVerified)
  const hasNew = !missing.some((id) => addingReplicas.includes(id))
  const hasEnough = target.length - missing.length >= minIsrOf(target.length)
  if (!isReady && !(keepsAll && hasNew && hasEnough)) return undefined
  return {
    replicas: target,
    directories: directories.filter((_, at) => !removingReplicas.some((id) => id === replicas[at])),
    addingReplicas: [],
    removingReplicas: [],
  }
}
