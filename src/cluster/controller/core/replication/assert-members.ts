/**
 * Asserts the invariants of the ISR, ELR and leader that `plan-change.ts` has planned. Only the plan is checked, never
 * the state that it replaces, so no stored metadata and no request can fail an assertion.
 */
import { assert } from '../../../../base/assert.ts'
import { type NodeId } from '../../../../base/id.ts'
import {
  type MetadataImage,
  type PartitionRegistration,
} from '../../../metadata/core/image/image.ts'
import { isRecovering } from '../cluster/recovery.ts'
import { type ElectionResult } from '../election/election-context.ts'

export interface PlannedMembers {
  readonly isr: readonly NodeId[]
  readonly elr: readonly NodeId[]
  readonly lastKnownElr: readonly NodeId[]
  readonly elected: ElectionResult | undefined
}

interface PlanInputs {
  readonly image: MetadataImage
  /** The partition before the change, with its new assignment. */
  readonly partition: PartitionRegistration
  readonly minIsr: number
  /** The ISR that the leader proposes, or else the current one. */
  readonly proposed: readonly NodeId[]
  readonly unclean: NodeId | undefined
}

export function assertMembers(planned: PlannedMembers, inputs: PlanInputs): void {
  const { isr, elr, lastKnownElr, elected } = planned
  const { image, partition, minIsr, proposed, unclean } = inputs
  for (const id of isr) {
    const broker = image.brokers.get(id)
    assert(partition.replicas.includes(id), 'an ISR member is not a replica')
    assert(
      broker !== undefined && !broker.isFenced && !broker.inControlledShutdown,
      'an ISR member is fenced or shutting down',
    )
    assert(
      id === elected?.leader || (proposed.includes(id) && id !== unclean),
      'a follower is in the ISR although it is unclean or was not proposed',
    )
  }
  assert(elr.length === 0 || isr.length < minIsr, 'the ELR is not empty at min ISR')
  for (const id of elr) {
    assert(!isr.includes(id), 'a replica is in both the ISR and the ELR')
    assert(id !== unclean && wasMember(partition, id), 'an ELR member may lack committed records')
  }
  for (const id of lastKnownElr)
    assert(!isr.includes(id) && !elr.includes(id), 'a last known ELR member is in the ISR or ELR')
  if (elected === undefined) return
  const { leader, isUnclean } = elected
  assert(isr.includes(leader), 'the leader is not in the ISR')
  if (isUnclean) assert(elr.length === 0, 'the ELR outlives an unclean election')
  // After a quorum recovery, the longest log wins even if the recovered metadata does not list it.
  else if (!isRecovering(partition))
    assert(
      leader !== unclean && (proposed.includes(leader) || wasMember(partition, leader)),
      'the winner of a clean election may lack committed records',
    )
}

function wasMember({ isr, elr }: PartitionRegistration, id: NodeId): boolean {
  return isr.includes(id) || elr.includes(id)
}
