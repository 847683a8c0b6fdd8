/**
 * ListGroups, DescribeGroups, ConsumerGroupDescribe and DeleteGroups. DescribeGroups finds only classic groups, and
 * ConsumerGroupDescribe only consumer groups.
 */
import {
  type DescribedMember,
  type GroupState,
  groupStates,
  type GroupType,
  type TopicPartitionList,
  type DescribedGroup,
} from '../../../../core/api/consumer-groups.ts'
import { fitsKafkaString } from '../../../../core/api/request-limits.ts'
import { type TopicNames } from '../../../../core/api/topic-names.ts'
import { type Written } from '../../schema.ts'
import {
  consumerGroupDescribeApi,
  deleteGroupsApi,
  describeGroupsApi,
  listGroupsApi,
} from '../../schemas/groups.ts'
import { authorizedOperations } from '../authorized-operations.ts'
import { coordinatorErrorNumber, coordinatorErrorOf } from '../coordinator-error.ts'
import { kafkaApi, topLevelErrorOf } from '../plan.ts'
import { type Outcome } from '../../../../core/api/error-code.ts'

const groupTypes: readonly GroupType[] = ['consumer', 'classic', 'streams', 'share']

export const listGroups = kafkaApi(listGroupsApi, {
  needs: ['list-groups'],
  plan: ({ statesFilter, typesFilter }) => ({
    operation: 'list-groups',
    request: {
      knowsShareGroups: true,
      ...(statesFilter.length > 0 && { states: namedIn<GroupState>(groupStates, statesFilter) }),
      ...(typesFilter.length > 0 && { types: namedIn(groupTypes, typesFilter) }),
    },
    next: (outcome) => ({
      response: {
        errorCode: coordinatorErrorOf(outcome),
        // Earlier releases stored longer IDs. They are omitted, because a truncated ID would name another group.
        groups: (outcome.ok ? outcome.value.groups : [])
          .filter(({ groupId }) => fitsKafkaString(groupId))
          .map(({ groupId, protocolType, state, type }) => ({
            groupId,
            protocolType,
            groupState: state,
            groupType: type,
          })),
      },
    }),
  }),
})

/** Returns the known names that a filter selects, ignoring case as Kafka does. Unknown names match nothing. */
function namedIn<T extends string>(known: readonly T[], names: readonly string[]): readonly T[] {
  const requested = new Set(names.map((name) => name.toLowerCase()))
  return known.filter((each) => requested.has(each.toLowerCase()))
}

/** The first version that returns an error for an unknown group. Earlier versions describe it as Dead. */
const notFoundFrom = 6

export const describeGroups = kafkaApi(describeGroupsApi, {
  needs: ['describe-groups'],
  plan: ({ groups: groupIds, includeAuthorizedOperations }, { version, topics }) => ({
    operation: 'describe-groups',
    request: { groupIds },
    next: (outcome) => ({
      response: {
        groups: groupsOfType(groupIds, outcome, 'classic').map(({ groupId, group, error }) => {
          const isNotFound = error?.code === 'GROUP_ID_NOT_FOUND' && version < notFoundFrom
          // During a rebalance, the protocol and the subscriptions are those of the generation that is ending.
          const isStable = group?.state === 'Stable'
          return {
            errorCode: isNotFound ? 0 : coordinatorErrorNumber(error?.code),
            errorMessage: error?.message ?? null,
            groupId,
            groupState: group?.state ?? (error?.code === 'GROUP_ID_NOT_FOUND' ? 'Dead' : ''),
            protocolType: group?.protocolType ?? '',
            protocolData: isStable ? group.assignor : '',
            ...(includeAuthorizedOperations &&
              (isNotFound || group) &&
              operationsOn(topics, groupId)),
            members: (group?.members ?? []).map((member) => ({
              memberId: member.memberId,
              groupInstanceId: member.instanceId ?? null,
              clientId: member.clientId,
              clientHost: clientHostOf(member),
              memberMetadata: (isStable ? member.classic?.metadata : undefined) ?? new Uint8Array(),
              memberAssignment: member.classic?.assignment ?? new Uint8Array(),
            })),
          }
        }),
      },
    }),
  }),
})

export const consumerGroupDescribe = kafkaApi(consumerGroupDescribeApi, {
  needs: ['describe-groups'],
  plan: ({ groupIds, includeAuthorizedOperations }, { topics }) => ({
    operation: 'describe-groups',
    request: { groupIds },
    next: (outcome) => ({
      response: {
        groups: groupsOfType(groupIds, outcome, 'consumer').map(({ groupId, group, error }) => ({
          errorCode: coordinatorErrorNumber(error?.code),
          errorMessage: error?.message ?? null,
          groupId,
          groupState: group?.state ?? '',
          groupEpoch: group?.epoch ?? 0,
          assignmentEpoch: assignmentEpochOf(group),
          assignorName: group?.assignor ?? '',
          ...(includeAuthorizedOperations && group && operationsOn(topics, groupId)),
          members: (group?.members ?? []).map((member) => memberFields(topics, member)),
        })),
      },
    }),
  }),
})

/** Returns the caller's authorized operations on a group, as a response field. */
export function operationsOn(
  names: TopicNames,
  name: string,
): { readonly authorizedOperations: number } {
  return { authorizedOperations: authorizedOperations(names, { type: 'group', name }) }
}

type MemberFields = Written<
  typeof consumerGroupDescribeApi.response
>['groups'][number]['members'][number]

/** Converts a consumer group member to the fields of Kafka's response. Share group members use a subset of them. */
export function memberFields(topics: TopicNames, member: DescribedMember): MemberFields {
  const assignmentOf = (list: readonly TopicPartitionList[]): MemberFields['assignment'] => ({
    topicPartitions: list.map(({ topicId, partitions }) => ({
      topicId,
      partitions,
      topicName: topics.nameOf(topicId) ?? '',
    })),
  })
  return {
    memberId: member.memberId,
    instanceId: member.instanceId ?? null,
    rackId: member.rackId ?? null,
    memberEpoch: member.memberEpoch,
    clientId: member.clientId,
    clientHost: clientHostOf(member),
    subscribedTopicNames: member.topicNames,
    subscribedTopicRegex: member.topicPattern ?? '',
    assignment: assignmentOf(member.owned ?? member.assignment),
    targetAssignment: assignmentOf(member.target),
    memberType: member.isClassic ? 0 : 1,
  }
}

export const deleteGroups = kafkaApi(deleteGroupsApi, {
  needs: ['delete-groups'],
  plan: ({ groupsNames }) => ({
    operation: 'delete-groups',
    request: { groupIds: [...new Set(groupsNames)] },
    next: (outcome) => {
      const rejection = topLevelErrorOf(outcome)
      return {
        response: {
          results: [...new Set(groupsNames)].map((groupId, index) => {
            const error = rejection ?? (outcome.ok ? outcome.value.groups[index]?.error : undefined)
            return { groupId, errorCode: coordinatorErrorNumber(error?.code) }
          }),
        },
      }
    },
  }),
})

interface GroupResult {
  readonly groupId: string
  readonly group?: DescribedGroup
  readonly error?: DescribedGroup['error']
}

/**
 * Returns the result for each requested group. Kafka has a separate describe API for each group type. A group of
 * another type gets GROUP_ID_NOT_FOUND, after which clients try that type's API.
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
