/**
 * The read-only view of a coordinator shard that every group decision takes as input, and the rules through which
 * decisions reach a group type or a feature.
 */
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type GroupRecord, type StoredOffset } from './records.ts'
import { type Decision } from '../../../state-machine/core/state-machine.ts'
import { type ClassicGroup } from './classic/classic-group.ts'
import { type GroupStateMachine } from './group-state-machine.ts'
import { type GroupSettings } from './settings.ts'
import { type SubscriptionResolver } from './subscription-resolver.ts'
import {
  type FeatureFormat,
  type GroupFormat,
  isReconciled,
  type ModernGroup,
  type ModernMember,
} from './group-format.ts'
import { type ReconcileTarget } from './reconcile.ts'
import {
  type DescribedGroup,
  type GroupState,
  type ListedGroup,
} from '../../../../protocol/core/api/consumer-groups.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type CommitOffsetsRequest,
  type CommitOffsetsResponse,
} from '../../../../protocol/core/api/group-offsets.ts'

/** Identifies a shard during one leader epoch. State that must end with the leadership goes in a `WeakMap` with this key. */
export type ShardKey = object

/** A shard's replicated and in-memory state at one instant. */
export interface GroupsView {
  readonly groups: GroupStateMachine
  readonly topics: SubscriptionResolver
  /** Classic groups that are active in memory. For all others, the persisted state is current. */
  readonly classic: ReadonlyMap<string, ClassicGroup>
  readonly shard: ShardKey
  readonly rulesOf: (group: ModernGroup) => GroupRules
  readonly commitRules: readonly CommitRule[]
  readonly settings: GroupSettings
  /** Returns a group's effective configuration. */
  readonly configOf: (groupId: string) => GroupConfig
  /** Monotonic time, for deadlines. */
  readonly nowMs: number
  /** Wall-clock time, for record timestamps. */
  readonly timeMs: number
}

/** The records to append and the response to send. */
export type GroupDecision<T> = Decision<GroupRecord, T>

/** What the coordinator needs of a group type besides its format. Heartbeats are left to the type's own handler. */
export interface GroupRules<G = ModernGroup, M = ModernMember, R = GroupRecord> extends GroupFormat<
  G,
  R
> {
  /** The clients of such a group, for error messages. */
  readonly usedBy: string
  sessionTimeoutMs(config: GroupConfig): number
  /** The records that remove a member whose session has ended. */
  removeMember(view: GroupsView, group: G, memberId: string): readonly R[]
  stateOf(group: G): GroupState
  describe(view: GroupsView, group: G): GroupDetails

  /** The group's history says that a member `reads` or `has` its labels. */
  readonly labelVerb: string
  labelsOf(member: M, topics: SubscriptionResolver): AssignmentLabels
  /** Causes of a rebalance other than changes of members and topics, in words. */
  causesBetween?(before: G, after: G): readonly string[]

  // A type whose groups are a `ReconciledGroup` has the next three.

  targetOf?(group: G, member: M): ReconcileTarget
  /** How long a pending target assignment must still wait. */
  assignmentDelayMs?(group: G, config: GroupConfig, timeMs: number): number
  /** By the ID of each topic that the group consumes: the key of its partitions in a member's assignment. */
  inputsOf?(group: G, topics: SubscriptionResolver): ReadonlyMap<string, string>

  // A type that keeps state outside the log has the next two.

  memoryBytes?(shard: ShardKey): number
  /** Called after a request of a client that is not, or is no longer, a member of a group of this type. */
  forgetMember?(shard: ShardKey, groupId: string, memberId: string): void
}

/** A group type that a feature brings. */
export type FeatureRules<G = ModernGroup, M = ModernMember, R = GroupRecord> = GroupRules<G, M, R> &
  FeatureFormat<G, R>

/** The fields of a described group that ListGroups does not include. */
export type GroupDetails = Omit<DescribedGroup, keyof ListedGroup | 'error'>

/** What a member consumes, as labels such as `orders-0`, each with the topic that it names, if it names one. */
export type AssignmentLabels = ReadonlyMap<string, string | undefined>

export type CommitItem = CommitOffsetsRequest['partitions'][number]

/** A feature's rule for offset commits. */
export interface CommitRule {
  /** Returns the response to a commit that must store nothing. */
  readonly fence: (
    view: GroupsView,
    request: CommitOffsetsRequest,
  ) => CommitOffsetsResponse | undefined
  /** Returns more fields to store with one offset, or `ignore` to acknowledge it without storing it. */
  readonly apply: (
    view: GroupsView,
    request: CommitOffsetsRequest,
    item: CommitItem,
  ) => Partial<StoredOffset> | 'ignore' | undefined
}

/**
 * Rejects a join or an offset commit with the ID of a group that commits no offsets. Such a group stores its progress
 * elsewhere, so a conversion would silently reset it.
 */
export function rejectReservedId(
  { groups, rulesOf }: Pick<GroupsView, 'groups' | 'rulesOf'>,
  groupId: string,
): Rejection | undefined {
  const group = groups.group(groupId)
  if (group === undefined || group.type === 'classic' || isReconciled(group)) return undefined
  const message = `Group ${groupId} is a ${group.type} group, which only ${rulesOf(group).usedBy} can use. Use another group ID, or run: sluice group delete ${groupId}`
  return reject('INCONSISTENT_GROUP_PROTOCOL', message)
}

/** Whether the group exists. A join of an unknown member also leaves an entry in `classic`, so that map alone does not decide. */
export function hasGroup(view: GroupsView, groupId: string): boolean {
  if (view.classic.get(groupId)?.isListed === true) return true
  return view.groups.has(groupId) || hasMembers(view, groupId)
}

/** Whether the group has members, including members that are still joining. */
export function hasMembers({ groups, classic }: GroupsView, groupId: string): boolean {
  const active = classic.get(groupId)
  if (active !== undefined) return active.state() !== 'Empty'
  return hasStoredMembers(groups, groupId)
}

/** Whether the replicated state has members for the group. */
export function hasStoredMembers(groups: GroupStateMachine, groupId: string): boolean {
  const group = groups.group(groupId)
  if (group === undefined) return false
  return group.type === 'classic' ? group.members.length > 0 : group.members.size > 0
}
