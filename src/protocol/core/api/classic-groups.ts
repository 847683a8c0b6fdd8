/**
 * The classic group protocol: Kafka's JoinGroup, SyncGroup, Heartbeat and LeaveGroup. Members join, the coordinator
 * picks one as the group leader, and the leader computes the assignment. Member metadata and assignments are opaque
 * bytes, so any kind of client can form a group.
 */
import {
  bytes,
  error,
  flag,
  list,
  emptyMessage,
  optional,
  shape,
  text,
  type Value,
  integer,
} from './shape.ts'
import { readGroup } from './guards.ts'
import { onGroup, succeeded, notAudited } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { protocolCountMax } from './entry-limits.ts'
import { reject } from './error-code.ts'

/** An assignment strategy that a member supports, with the member's metadata for that strategy. */
export const classicProtocol = shape({
  name: text,
  /** Protocol metadata for the other members. Opaque to the coordinator. */
  metadata: bytes,
})
export type ClassicProtocol = Value<typeof classicProtocol>

export const joinGroup = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** The coordinator responds when all members have joined or the rebalance timeout expires. */
  request: shape({
    groupId: text,
    /** Empty on the first join. The coordinator then generates an ID. */
    memberId: text,
    /** Makes the member static. */
    instanceId: optional(text),
    /** Time without a heartbeat after which the member is removed. */
    sessionTimeoutMs: integer,
    /** Maximum time that the member may take to rejoin. */
    rebalanceTimeoutMs: integer,
    /** The kind of client, such as `consumer` or `connect`. */
    protocolType: text,
    /** Ordered by the member's preference, most preferred first. */
    protocols: list(classicProtocol),
    /** Why the member is joining. The coordinator logs it. */
    reason: optional(text),
    /**
     * Rejects a first join with MEMBER_ID_REQUIRED and a new ID, so that a lost response leaves no orphaned member
     * (KIP-394).
     */
    isMemberIdRequired: flag,
    /** The client understands `isAssignmentSkipped` (KIP-814). */
    canSkipAssignment: flag,
  }),
  /** The generation that the member has joined. */
  response: shape({
    /** Only MEMBER_ID_REQUIRED, with the ID to use in `memberId`. Any other error rejects the entire request. */
    error: optional(error),
    memberId: text,
    generation: integer,
    protocolType: text,
    /** The strategy that was chosen. */
    protocol: text,
    /** Member ID of the group leader, which computes the assignment. */
    leaderId: text,
    /** The leader must skip the assignment, because it is a static member that has rejoined (KIP-814). */
    isAssignmentSkipped: flag,
    /** All members in the leader's response, and empty in the followers' responses. */
    members: list(
      shape({
        memberId: text,
        /** Set for a static member. */
        instanceId: optional(text),
        /** The member's protocol metadata. */
        metadata: bytes,
      }),
    ),
  }),
  permission: readGroup,
  limit: ({ protocols }) =>
    protocols.length <= protocolCountMax
      ? undefined
      : reject(
          'INVALID_REQUEST',
          `A member may offer at most ${protocolCountMax} protocols (assignors): offer fewer.`,
        ),
  audit: notAudited,
})
export type JoinGroupRequest = Value<typeof joinGroup.request>
export type JoinGroupResponse = Value<typeof joinGroup.response>

export const syncGroup = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** The leader sends the assignments of all members. Followers send none and wait for theirs. */
  request: shape({
    groupId: text,
    memberId: text,
    /** Set for a static member. */
    instanceId: optional(text),
    /** The generation that the member joined. */
    generation: integer,
    /** Validated against the group if present. */
    protocolType: optional(text),
    /** Checked when present. */
    protocol: optional(text),
    /** The assignments of all members. Sent only by the leader. */
    assignments: list(
      shape({
        memberId: text,
        /** The assignment. Opaque to the coordinator. */
        assignment: bytes,
      }),
    ),
  }),
  /** The requesting member's assignment. */
  response: shape({
    protocolType: text,
    /** The strategy that was chosen. */
    protocol: text,
    /** The assignment. Opaque to the coordinator. */
    assignment: bytes,
  }),
  permission: readGroup,
  audit: notAudited,
})
export type SyncGroupRequest = Value<typeof syncGroup.request>
export type SyncGroupResponse = Value<typeof syncGroup.response>

export const heartbeat = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** Keeps the member's session alive. REBALANCE_IN_PROGRESS means that the member must rejoin. */
  request: shape({
    groupId: text,
    memberId: text,
    /** Set for a static member. */
    instanceId: optional(text),
    generation: integer,
  }),
  response: emptyMessage,
  permission: readGroup,
  audit: notAudited,
})
export type HeartbeatRequest = Value<typeof heartbeat.request>
export type HeartbeatResponse = Value<typeof heartbeat.response>

export const leaveGroup = defineOperation({
  service: 'Groups',
  handledBy: 'group-coordinator',
  /** Removes members immediately. A static member may be identified by its instance ID alone. */
  request: shape({
    groupId: text,
    members: list(
      shape({
        memberId: text,
        /** Set for a static member. */
        instanceId: optional(text),
        reason: optional(text),
      }),
    ),
  }),
  /** In request order. */
  response: shape({
    members: list(
      shape({
        /** The member ID from the request. */
        memberId: text,
        /** The instance ID from the request. */
        instanceId: optional(text),
        /** Absent if the member was removed. */
        error: optional(error),
      }),
    ),
  }),
  permission: readGroup,
  // An operator removes a static member by its instance ID, without a member ID.
  audit: ({ request, response }) =>
    succeeded(request.members, response.members)
      .filter(({ memberId }) => memberId === '')
      .map(({ instanceId = '' }) => onGroup('read', request.groupId, `${instanceId} removed`)),
  acceptsAnyString: true,
})
export type LeaveGroupRequest = Value<typeof leaveGroup.request>
export type LeaveGroupResponse = Value<typeof leaveGroup.response>
