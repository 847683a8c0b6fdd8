/** The input of decisions about groups. */
import { type GroupRecord } from './records.ts'
import { type Decision } from '../../term/machine.ts'
import { type StoreReports } from '../streams/store-reports.ts'
import { type ClassicGroup } from './classic-group.ts'
import { type Groups } from './groups.ts'
import { type GroupSettings } from './settings.ts'
import { type Topics } from './topics.ts'

/** The state of a coordinator at one moment. */
export interface GroupsView {
  readonly groups: Groups
  readonly topics: Topics
  /** Classic groups that this coordinator serves now. All others are as they were stored. */
  readonly classic: ReadonlyMap<string, ClassicGroup>
  /** Positions of stores, as members of streams groups have told them. */
  readonly storeReports: StoreReports
  readonly settings: GroupSettings
  /** The monotonic time, for deadlines. */
  readonly nowMs: number
  /** The wall time, for records. */
  readonly timeMs: number
}

/** The records to write, and the answer. */
export type GroupDecision<T> = Decision<GroupRecord, T>

/** Whether there is such a group. A deleted one may still be served, until somebody joins or it is dropped. */
export function hasGroup(view: GroupsView, groupId: string): boolean {
  return view.groups.has(groupId) || hasMembers(view, groupId)
}

/** True when somebody is in the group, or about to be. */
export function hasMembers({ groups, classic }: GroupsView, groupId: string): boolean {
  const served = classic.get(groupId)
  if (served !== undefined) return served.state() !== 'Empty'
  const group = groups.group(groupId)
  if (group === undefined) return false
  return group.type === 'classic' ? group.members.length > 0 : group.members.size > 0
}
