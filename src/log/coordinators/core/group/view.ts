/** The read-only view of a coordinator shard that every group decision takes as input. */
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { type GroupRecord } from './records.ts'
import { type Decision } from '../../../state-machine/core/state-machine.ts'
import { type StoreReports } from '../../../../features/streams/core/coordinator/store-reports.ts'
import { type ClassicGroup } from './classic/classic-group.ts'
import { type GroupStateMachine } from './group-state-machine.ts'
import { type GroupSettings } from './settings.ts'
import { type SubscriptionResolver } from './subscription-resolver.ts'

/** A shard's replicated and in-memory state at one instant. */
export interface GroupsView {
  readonly groups: GroupStateMachine
  readonly topics: SubscriptionResolver
  /** Classic groups that are active in memory. For all others, the persisted state is current. */
  readonly classic: ReadonlyMap<string, ClassicGroup>
  /** The changelog offsets that members of streams groups have reported. */
  readonly storeReports: StoreReports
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
