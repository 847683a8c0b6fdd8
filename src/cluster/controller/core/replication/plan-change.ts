/**
 * Computes every change to a partition's ISR, ELR and leader, like Kafka's `PartitionChangeBuilder`. The caller
 * (fencing, registration, AlterPartition, a config change) states only its intent, and the rest follows from the image.
 *
 * Invariants of the resulting record (P1, P2, P5, P6):
 * - The leader is in the ISR, and no fenced or shutting-down broker is.
 * - The ISR and ELR are disjoint, and an unclean replica is in neither.
 * - The ELR is empty when the ISR has at least min ISR members.
 * - When a leader epoch must end, a new one begins, with the same leader if necessary.
 * - The leader epoch ends when a replica is removed. What that replica acknowledged must not count for the empty log
 *   that it may return with.
 * - A reassignment deletes an original replica only if the leader reports that the target replicas are verified.
 */
import { assert } from '../../../../base/assert.ts'
import { type NodeId } from '../../../../base/id.ts'
import { minInsyncReplicas } from '../../../../config/effective-config.ts'
import { verifiesRemovals } from '../../../metadata/core/features.ts'
import {
  type PartitionRegistration,
  type MetadataImage,
} from '../../../metadata/core/image/image.ts'
import {
  isReassigning,
  originalReplicas,
  removesOriginal,
  targetReplicas,
} from '../../../metadata/core/image/reassignment.ts'
import { type PartitionChangeRecord } from '../../../metadata/core/records/partition.ts'
import { type ClusterView } from '../decision.ts'
import { electionContextOf, type ElectionResult } from '../election/election-context.ts'
import { elect } from '../election/election.ts'
import { isEligible, registrationAt, type ImagePartition } from './eligibility.ts'
import { isRecovering } from '../cluster/recovery.ts'

/** What the caller wants changed. An absent field requests nothing. */
export interface ChangeIntent {
  /** The ISR that the leader proposes. */
  readonly newIsr?: readonly NodeId[]
  /** The leader reports that the target replicas of the reassignment can read what the removed ones may have. */
  readonly isVerified?: boolean
  /** A replica whose log is unclean. It leaves the ISR and the ELR. */
  readonly unclean?: NodeId
  /**
   * The leader resigns. Another replica takes over or, if none can, the same one continues in a higher epoch. `whole`
   * means that its log has every committed record, so it may join the ELR.
   */
  readonly leaderResigns?: 'unclean' | 'whole'
  /** A replica that leaves the ISR and must not be elected now. */
  readonly leaving?: NodeId
  /** The leader has no precedence over the other ISR members. */
  readonly replacesLeader?: boolean
  /** Ranks the replicas for an election. Default: the severity of their brokers. */
  readonly severityOf?: (id: NodeId) => number
  readonly wantsPreferred?: boolean
  /** An administrator requests the best live replica as leader, even if committed records may be lost. */
  readonly mayBeUnclean?: boolean
  /** Used with `mayBeUnclean`. See `ElectionContext.isForced`. */
  readonly isForced?: boolean
  /** Used with `mayBeUnclean`. This live replica becomes the leader and the whole ISR. */
  readonly designated?: NodeId | undefined
  /** The fields of the replica assignment that change. */
  readonly assignment?: Partial<Assignment>
}

/** Returns the partition change record, or undefined if nothing changes. */
export function planChange(
  view: ClusterView,
  target: ImagePartition,
  intent: ChangeIntent,
): PartitionChangeRecord | undefined {
  const before = registrationAt(target)
  const { assignment } = intent
  const requested = {
    target,
    partition: assignment === undefined ? before : { ...before, ...assignment },
  }
  const resigned = intent.leaderResigns === undefined ? undefined : before.leader
  if (resigned !== undefined && isEligible(view.image, before, resigned)) {
    const left = intent.leaderResigns === 'whole' ? { leaving: resigned } : { unclean: resigned }
    const without = outcomeOf(view, requested, { ...intent, ...left })
    if (without.elected?.isUnclean === false) return recordOf(target, before, without)
    // An ELR member whose log is in doubt is compared with the other logs, which are reported only without a leader.
    const canCompare =
      without.elr.length > 0 && before.replicas.every((id) => isEligible(view.image, before, id))
    if (intent.leaderResigns === 'unclean' && without.elected === undefined && canCompare)
      return recordOf(target, before, without)
    // No other replica can lead without data loss. The same broker continues, in a higher epoch than the one whose
    // records it failed to write.
    const kept = outcomeOf(view, requested, intent)
    return { ...recordOf(target, before, kept), ...emptyChange(target), leader: resigned }
  }
  return recordOf(target, before, outcomeOf(view, requested, intent))
}

/** A partition with the requested assignment applied. */
interface ChangeTarget {
  readonly target: ImagePartition
  readonly partition: PartitionRegistration
}

interface ChangeOutcome extends PlannedMembers {
  readonly assignment: Assignment
}

function outcomeOf(view: ClusterView, target: ChangeTarget, intent: ChangeIntent): ChangeOutcome {
  const outcome = membersOf(view, target, intent)
  const { target: imagePartition, partition } = target
  if (!isReassigning(partition)) return outcome
  const leader = outcome.elected && view.image.brokers.get(outcome.elected.leader)
  const isVerified =
    intent.isVerified === true || (leader !== undefined && !verifiesRemovals(leader))
  const completed = completeReassignment(
    partition,
    { isr: outcome.isr, isVerified },
    (replicaCount) =>
      minInsyncReplicas(view.image, { name: imagePartition.topic.name, replicaCount }),
  )
  if (completed === undefined) return outcome
  return membersOf(
    view,
    { target: imagePartition, partition: { ...partition, ...completed } },
    intent,
  )
}

function membersOf(
  view: ClusterView,
  { target, partition }: ChangeTarget,
  intent: ChangeIntent,
): ChangeOutcome {
  const { replicas } = partition
  const minIsr = minInsyncReplicas(view.image, {
    name: target.topic.name,
    replicaCount: originalReplicas(partition).length,
  })
  const mayStay = (id: NodeId): boolean =>
    id !== intent.unclean && id !== intent.leaving && isEligible(view.image, partition, id)
  const proposed = intent.designated === undefined ? (intent.newIsr ?? partition.isr) : []
  const isr = replicas.filter((id) => proposed.includes(id) && mayStay(id))
  const members = replicas.filter((id) => partition.isr.includes(id) || partition.elr.includes(id))
  const elrOf = (withIsr: readonly NodeId[]): readonly NodeId[] =>
    withIsr.length >= minIsr
      ? []
      : members.filter((id) => id !== intent.unclean && !withIsr.includes(id))
  const elr = elrOf(isr)
  const lost = replicas.filter(
    (id) => partition.lastKnownElr.includes(id) || (id === intent.unclean && members.includes(id)),
  )
  const planned = { isr, elr, lastKnownElr: lost }
  const elected = elect(electionContextOf(view, { target, partition, planned }, intent))
  const nextIsr =
    elected === undefined || isr.includes(elected.leader)
      ? isr
      : replicas.filter((id) => id === elected.leader || isr.includes(id))
  const nextElr = elected?.isUnclean === true ? [] : elrOf(nextIsr)
  // Only a leader's own proposal proves that the ISR members are really in sync. After a power loss the brokers return
  // one by one, and until the last is back the ISR lists members that are down.
  const clearsLastKnownElr =
    elected?.isUnclean === true || (intent.newIsr !== undefined && nextIsr.length >= minIsr)
  const lastKnownElr = clearsLastKnownElr
    ? []
    : lost.filter((id) => !nextIsr.includes(id) && !nextElr.includes(id))
  const outcome = { assignment: partition, isr: nextIsr, elr: nextElr, lastKnownElr, elected }
  const { unclean } = intent
  assertMembers(outcome, { image: view.image, partition, minIsr, proposed, unclean })
  return outcome
}

const emptyChangeFieldCount = 3

function emptyChange(
  target: ImagePartition,
): Pick<PartitionChangeRecord, 'type' | 'topicId' | 'partition'> {
  return { type: 'partition-change', topicId: target.topic.id, partition: target.partition }
}

/** Avoids object spread for speed, because fencing a broker plans a change for each of its partitions. */
function recordOf(
  target: ImagePartition,
  before: PartitionRegistration,
  outcome: ChangeOutcome,
): PartitionChangeRecord | undefined {
  const { assignment } = outcome
  const leader = outcome.elected?.leader
  const isReplicaRemoved = before.replicas.some((id) => !assignment.replicas.includes(id))
  const record: { -readonly [K in keyof PartitionChangeRecord]: PartitionChangeRecord[K] } =
    emptyChange(target)
  if (assignment !== before) Object.assign(record, changedLists(before, assignment))
  if (!areSame(before.isr, outcome.isr)) record.isr = outcome.isr
  if (!areSame(before.elr, outcome.elr)) record.elr = outcome.elr
  if (!areSame(before.lastKnownElr, outcome.lastKnownElr))
    record.lastKnownElr = outcome.lastKnownElr
  if (leader !== before.leader || isReplicaRemoved) record.leader = leader ?? 'none'
  if (outcome.elected?.isUnclean === true) {
    // A new epoch begins even if the leader stays, so that followers compare their logs again.
    record.leader = outcome.elected.leader
    record.isUnclean = true
  }
  assert(
    record.leader !== undefined || (leader === before.leader && !isReplicaRemoved),
    'a leader epoch outlives its leader or one of its replicas',
  )
  return Object.keys(record).length === emptyChangeFieldCount ? undefined : record
}

function changedLists(before: Assignment, after: Assignment): Partial<Assignment> {
  const { replicas, directories, addingReplicas, removingReplicas } = after
  return {
    ...(!isSameList(before.replicas, replicas) && { replicas }),
    ...(!isSameList(before.directories, directories) && { directories }),
    ...(!isSameList(before.addingReplicas, addingReplicas) && { addingReplicas }),
    ...(!isSameList(before.removingReplicas, removingReplicas) && { removingReplicas }),
  }
}

function isSameList<T>(left: readonly T[], right: readonly T[]): boolean {
  if (left === right) return true
  return left.length === right.length && left.every((item, at) => item === right[at])
}

// Compares two lists as sets, because the order of an ISR is irrelevant.
function areSame(left: readonly NodeId[], right: readonly NodeId[]): boolean {
  return left.length === right.length && left.every((id) => right.includes(id))
}

interface PlannedMembers {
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

/**
 * Asserts the invariants of the ISR, ELR and leader that `plan-change.ts` has planned. Only the plan is checked, never
 * the state that it replaces, so no stored metadata and no request can fail an assertion.
 */
function assertMembers(planned: PlannedMembers, inputs: PlanInputs): void {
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

/** The fields of a partition that describe its replica assignment. */
export type Assignment = Pick<
  PartitionRegistration,
  'replicas' | 'directories' | 'addingReplicas' | 'removingReplicas'
>

/**
 * Completes a partition reassignment as soon as the target replicas are in sync and verified.
 *
 * Returns the final assignment, or undefined while the reassignment must continue. It completes when every target
 * replica is in sync, and the leader has verified them. If none of the original replicas is being removed, it waits
 * only for the new replicas and for min ISR, so that a cancellation completes even if an original replica is down.
 */
function completeReassignment(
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
