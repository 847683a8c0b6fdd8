/**
 * Moves a member one step towards its target assignment (KIP-848, "Reconciliation of the member"; Kafka's
 * `CurrentAssignmentBuilder`). The member must first revoke the partitions that are not in its target. Only then does
 * it advance to the assignment epoch and acquire the target partitions that no other member owns. Streams groups
 * reconcile tasks with the same code.
 */
import { assert } from '../../../../base/assert.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import { type MemberProgress } from './member-progress.ts'
import {
  areSamePartitions,
  union,
  noPartitions,
  filterPartitions,
  without,
} from './topic-partitions.ts'

/** A member's target partitions or tasks, and which of them it can acquire now. */
export interface ReconcileTarget {
  readonly target: TopicPartitions
  /** Epoch of the latest target assignment. */
  readonly assignmentEpoch: number
  /** Exceeds `assignmentEpoch` until a new target assignment is computed. */
  readonly groupEpoch: number
  /** False while another member owns the partition. */
  readonly isFree: (topic: string, partition: number) => boolean
  /**
   * Returns the keys under which the target may contain the same task in another role, such as active instead of
   * standby. The member keeps the standby task until it is promoted, and need not revoke it first.
   */
  readonly successorsOf?: (topic: string) => readonly string[]
  /** Whether a completed revocation raises the member's epoch even if another follows, as in a streams group. */
  readonly countsRevocations?: boolean
}

/**
 * Returns the member's state after one step. `owned` is what the member reports as owned, or undefined if the request
 * omits it.
 */
export function reconcile(
  goal: ReconcileTarget,
  member: MemberProgress,
  owned: TopicPartitions | undefined,
): MemberProgress {
  switch (member.state) {
    case 'stable':
      return member.epoch === goal.assignmentEpoch ? member : towardsTarget(goal, member, owned)
    case 'unreleased':
      return towardsTarget(goal, member, owned)
    case 'unrevoked': {
      if (ownsAny(owned, member.revoking)) return member
      const step = goal.countsRevocations === true ? 1 : 0
      const epoch = Math.min(member.epoch + step, goal.assignmentEpoch)
      return { ...towardsTarget(goal, { ...member, epoch }, owned), previousEpoch: member.epoch }
    }
  }
}

/**
 * Asserts that a step of `reconcile` gives no partition a second owner. It checks only what the step changes, because
 * the members of an upgraded classic group may already share partitions.
 */
export function assertSafeStep(
  goal: ReconcileTarget,
  { before, after }: { readonly before: MemberProgress; readonly after: MemberProgress },
  owned: TopicPartitions | undefined,
): void {
  const acquired = without(after.assigned, before.assigned)
  assert(without(acquired, goal.target).size === 0, 'a member acquires more than its target')
  assert(
    areSamePartitions(filterPartitions(acquired, goal.isFree), acquired),
    'a member acquires a partition that another member owns',
  )
  const pending = before.state === 'unrevoked' ? before.revoking : noPartitions
  for (const held of [before.assigned, pending]) {
    const released = filterPartitions(
      without(without(held, after.assigned), after.revoking),
      (topic, partition) => !hasSuccessorIn(goal, after.assigned, topic, partition),
    )
    assert(
      released.size === 0 || !ownsAny(owned, released),
      'a partition is released before its owner has revoked it',
    )
  }
}

/** Adds to a pending revocation the topics to which the member no longer subscribes. */
export function revokeUnsubscribed(
  member: MemberProgress,
  topics: readonly string[],
): MemberProgress {
  if (member.state !== 'unrevoked') return member
  const dropped = filterPartitions(member.assigned, (topic) => !topics.includes(topic))
  if (dropped.size === 0) return member
  const assigned = without(member.assigned, dropped)
  const { epoch, state } = member
  return { epoch, previousEpoch: epoch, state, assigned, revoking: union(member.revoking, dropped) }
}

/** Whether other members still own part of the member's target assignment. */
export function waitsForOthers(
  { target, isFree }: ReconcileTarget,
  member: MemberProgress,
): boolean {
  if (member.state !== 'unreleased') return false
  const missing = without(target, member.assigned)
  return filterPartitions(missing, (topic, partition) => !isFree(topic, partition)).size > 0
}

/** Whether a heartbeat would change the member's epoch or assignment. */
export function hasAssignmentUpdate(goal: ReconcileTarget, member: MemberProgress): boolean {
  if (goal.assignmentEpoch < goal.groupEpoch) return true
  switch (member.state) {
    case 'stable':
      return member.epoch !== goal.assignmentEpoch
    case 'unreleased':
      return (
        member.epoch !== goal.assignmentEpoch ||
        filterPartitions(without(goal.target, member.assigned), goal.isFree).size > 0
      )
    case 'unrevoked':
      return false // The member already knows what to revoke.
  }
}

export function isSameProgress(left: MemberProgress, right: MemberProgress): boolean {
  return (
    left.epoch === right.epoch &&
    left.state === right.state &&
    areSamePartitions(left.assigned, right.assigned) &&
    areSamePartitions(left.revoking, right.revoking)
  )
}

function towardsTarget(
  goal: ReconcileTarget,
  member: MemberProgress,
  owned: TopicPartitions | undefined,
): MemberProgress {
  const { target, isFree } = goal
  const hasSuccessor = (by: TopicPartitions, topic: string, partition: number): boolean =>
    hasSuccessorIn(goal, by, topic, partition)
  const revoking = filterPartitions(
    without(member.assigned, target),
    (topic, partition) => !hasSuccessor(target, topic, partition),
  )
  const kept = without(member.assigned, revoking)
  const previousEpoch = member.epoch
  if (revoking.size > 0 && ownsAny(owned, revoking)) {
    return { epoch: member.epoch, previousEpoch, state: 'unrevoked', assigned: kept, revoking }
  }
  const missing = without(target, kept)
  const free = filterPartitions(missing, isFree)
  const rest = filterPartitions(kept, (topic, partition) => !hasSuccessor(free, topic, partition))
  return {
    epoch: goal.assignmentEpoch,
    previousEpoch,
    state: without(missing, free).size > 0 ? 'unreleased' : 'stable',
    assigned: union(rest, free),
    revoking: noPartitions,
  }
}

function hasSuccessorIn(
  goal: ReconcileTarget,
  tasks: TopicPartitions,
  topic: string,
  partition: number,
): boolean {
  const successors = goal.successorsOf?.(topic) ?? []
  return successors.some((successor) => tasks.get(successor)?.includes(partition) === true)
}

/** A member that does not report its owned partitions is assumed to still own all of them. */
function ownsAny(owned: TopicPartitions | undefined, partitions: TopicPartitions): boolean {
  if (owned === undefined) return true
  return (
    filterPartitions(partitions, (topic, index) => owned.get(topic)?.includes(index) === true)
      .size > 0
  )
}
