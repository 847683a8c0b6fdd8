/** Code shared by the APIs that describe groups. Kafka has a separate describe API for each group type. */
import { type DescribedGroup, type GroupType } from '../../../core/api/consumer-groups.ts'
import { type Outcome } from '../../../core/api/error-code.ts'
import { topLevelErrorOf } from './plan.ts'

interface GroupResult {
  readonly groupId: string
  readonly group?: DescribedGroup
  readonly error?: DescribedGroup['error']
}

/**
 * Returns the result for each requested group. A group of another type gets GROUP_ID_NOT_FOUND, after which clients try
 * that type's API.
 */
export function groupsOfType(
  groupIds: readonly string[],
  outcome: Outcome<{ readonly groups: readonly DescribedGroup[] }>,
  type: GroupType,
): readonly GroupResult[] {
  const rejection = topLevelErrorOf(outcome)
  return groupIds.map((groupId, index): GroupResult => {
    const group = outcome.ok ? outcome.value.groups[index] : undefined
    if (groupId === '' && type !== 'classic')
      return { groupId, error: { code: 'INVALID_GROUP_ID', message: 'The group ID is empty.' } }
    const error = rejection ?? group?.error
    if (error !== undefined) return { groupId, error }
    if (group?.type === type) return { groupId, group }
    const message = `Group ${groupId} is not a ${type} group.`
    return { groupId, error: { code: 'GROUP_ID_NOT_FOUND', message } }
  })
}

/** As in Kafka, the assignment of a group without members is always current. */
export function assignmentEpochOf(group: DescribedGroup | undefined): number {
  if (group === undefined) return 0
  return group.members.length === 0 ? group.epoch : group.assignmentEpoch
}

/** Formats a member's host as Kafka does: `10.0.0.1:53422` becomes `/10.0.0.1`. */
export function clientHostOf({ host }: { readonly host: string }): string {
  return `/${host.replace(/^::ffff:/, '').replace(/:\d+$/, '')}`
}
