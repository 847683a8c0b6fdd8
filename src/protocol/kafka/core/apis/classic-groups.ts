/**
 * JoinGroup, SyncGroup, Heartbeat and LeaveGroup for classic groups. Subscription and assignment bytes are copied,
 * because the group retains them and a view would keep the entire frame in memory.
 */
import { type LeaveGroupRequest } from '../../../core/api/classic-groups.ts'
import { heartbeatApi, joinGroupApi, leaveGroupApi, syncGroupApi } from '../schemas/groups.ts'
import { coordinatorErrorNumber, coordinatorErrorOf } from './coordinator-error.ts'
import { kafkaApi } from './plan.ts'

/** The first version in which a new member must rejoin with a broker-assigned ID (KIP-394). */
const memberIdRequiredFrom = 4
/** The first version in which a leader can be instructed to skip the assignment (KIP-814). */
const assignmentSkippedFrom = 9
/** The first version in which several members can leave in one request (KIP-345). */
const leaveByListFrom = 3
/**
 * The coordinator responds to JoinGroup when the rebalance ends, which can take the entire rebalance timeout. The
 * request's timeout is longer by this margin.
 */
const graceMs = 10_000
/** SyncGroup carries no rebalance timeout. This is twice the Java client's default (`max.poll.interval.ms`). */
const syncTimeoutMs = 600_000

export const joinGroup = kafkaApi(joinGroupApi, {
  needs: ['join-group'],
  plan: (request, { version }) => {
    const { groupId, memberId, groupInstanceId, reason, sessionTimeoutMs, protocolType } = request
    const protocols = request.protocols.map(({ name, metadata }) => ({
      name,
      metadata: metadata.slice(),
    }))
    const rebalanceTimeoutMs =
      request.rebalanceTimeoutMs < 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs
    return {
      operation: 'join-group',
      request: {
        groupId,
        memberId,
        sessionTimeoutMs,
        rebalanceTimeoutMs,
        protocolType,
        protocols,
        ...instanceOf(groupInstanceId),
        ...(reason !== null && { reason }),
        isMemberIdRequired: version >= memberIdRequiredFrom,
        canSkipAssignment: version >= assignmentSkippedFrom,
      },
      timeoutMs: Math.max(0, rebalanceTimeoutMs) + graceMs,
      next: (outcome) => {
        const joined = outcome.ok ? outcome.value : undefined
        if (joined === undefined || joined.error !== undefined) {
          const errorCode = coordinatorErrorNumber(outcome.ok ? joined?.error?.code : outcome.code)
          const noGeneration = { generationId: -1, protocolName: null, leader: '', members: [] }
          return {
            response: { errorCode, memberId: joined?.memberId ?? memberId, ...noGeneration },
          }
        }
        return {
          response: {
            errorCode: 0,
            generationId: joined.generation,
            protocolType: joined.protocolType,
            protocolName: joined.protocol,
            leader: joined.leaderId,
            skipAssignment: joined.isAssignmentSkipped,
            memberId: joined.memberId,
            members: joined.members.map(({ instanceId = null, ...member }) => ({
              ...member,
              groupInstanceId: instanceId,
            })),
          },
        }
      },
    }
  },
})

export const syncGroup = kafkaApi(syncGroupApi, {
  needs: ['sync-group'],
  plan: (request, { version }) => {
    const { groupId, memberId, groupInstanceId, generationId: generation } = request
    const { protocolType, protocolName: protocol } = request
    // Both are required from version 5 (KIP-559).
    if (version >= 5 && (protocolType === null || protocol === null)) {
      const errorCode = coordinatorErrorNumber('INCONSISTENT_GROUP_PROTOCOL')
      return { response: { errorCode, assignment: new Uint8Array() } }
    }
    const assignments = request.assignments.map(({ memberId: id, assignment }) => ({
      memberId: id,
      assignment: assignment.slice(),
    }))
    return {
      operation: 'sync-group',
      request: {
        groupId,
        memberId,
        generation,
        assignments,
        ...instanceOf(groupInstanceId),
        ...(protocolType !== null && { protocolType }),
        ...(protocol !== null && { protocol }),
      },
      timeoutMs: syncTimeoutMs,
      next: (outcome) => {
        if (!outcome.ok) {
          const errorCode = coordinatorErrorOf(outcome)
          return { response: { errorCode, assignment: new Uint8Array() } }
        }
        const { protocol: protocolName, ...synced } = outcome.value
        return { response: { errorCode: 0, protocolName, ...synced } }
      },
    }
  },
})

export const heartbeat = kafkaApi(heartbeatApi, {
  needs: ['heartbeat'],
  plan: ({ groupId, memberId, groupInstanceId, generationId: generation }) => ({
    operation: 'heartbeat',
    request: { groupId, memberId, generation, ...instanceOf(groupInstanceId) },
    next: (outcome) => ({ response: { errorCode: coordinatorErrorOf(outcome) } }),
  }),
})

export const leaveGroup = kafkaApi(leaveGroupApi, {
  needs: ['leave-group'],
  plan: ({ groupId, memberId, members: listed }, { version }) => {
    const members: LeaveGroupRequest['members'] =
      version < leaveByListFrom
        ? [{ memberId }]
        : listed.map(({ memberId: id, groupInstanceId, reason }) => ({
            memberId: id,
            ...instanceOf(groupInstanceId),
            ...(reason !== null && { reason }),
          }))
    return {
      operation: 'leave-group',
      request: { groupId, members },
      next: (outcome) => {
        // A group that does not exist knows none of the members.
        if (!outcome.ok && outcome.code !== 'UNKNOWN_MEMBER_ID')
          return { response: { errorCode: coordinatorErrorOf(outcome), members: [] } }
        const results = outcome.ok
          ? outcome.value.members
          : members.map((member) => ({ ...member, error: outcome }))
        const left = results.map(({ memberId: id, instanceId = null, error }) => ({
          memberId: id,
          groupInstanceId: instanceId,
          errorCode: coordinatorErrorNumber(error?.code),
        }))
        const errorCode = version < leaveByListFrom ? (left[0]?.errorCode ?? 0) : 0
        return { response: { errorCode, members: left } }
      },
    }
  },
})

function instanceOf(groupInstanceId: string | null): { readonly instanceId?: string } {
  return groupInstanceId === null ? {} : { instanceId: groupInstanceId }
}
