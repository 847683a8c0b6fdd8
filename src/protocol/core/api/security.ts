/**
 * ACLs and SCRAM users, which the controller stores, and authorization checks. These correspond to Kafka's
 * DescribeAcls, CreateAcls, DeleteAcls, DescribeUserScramCredentials, AlterUserScramCredentials and authorized
 * operations (KIP-430).
 */
import {
  count,
  error,
  list,
  trueOrAbsent,
  optional,
  copiedBytes,
  shape,
  text,
  type Value,
  enumOf,
} from './shape.ts'
import {
  requestOperations,
  operationNames,
  patternTypes,
  permissions,
  resourceTypes,
  formatAcl,
} from '../security/acl.ts'
import { scramMechanisms } from '../security/scram.ts'
import { describesCluster, altersCluster } from './guards.ts'
import { onCluster, succeeded } from './audited-change.ts'
import { defineOperation } from './operation.ts'
import { rejectRepeats, rejectCount } from './entry-limits.ts'

export const acl = shape({
  resourceType: enumOf(resourceTypes),
  /** literal, or prefixed for all names that begin with the name. */
  patternType: enumOf(patternTypes),
  /** Name of the resource; * for all, kafka-cluster for the cluster. */
  name: text,
  /** User:NAME, or User:* for any user. */
  principal: text,
  /** Address of the caller; * for any. */
  host: text,
  operation: enumOf(operationNames),
  permission: enumOf(permissions),
})

const aclFilter = shape({
  resourceType: optional(enumOf(resourceTypes)),
  /** `match` selects all ACLs that apply to the named resource. */
  patternType: optional(enumOf([...patternTypes, 'match'])),
  name: optional(text),
  principal: optional(text),
  host: optional(text),
  operation: optional(enumOf(operationNames)),
  permission: optional(enumOf(permissions)),
})

const scramMechanism = enumOf(scramMechanisms)

/** The bytes are copied on decoding, so that the metadata image does not retain the entire frame. */
const scramCredential = shape({
  salt: copiedBytes,
  /** The SCRAM iteration count, 4096 to 16384. */
  iterations: count,
  /** Hash of the client's key. */
  storedKey: copiedBytes,
  serverKey: copiedBytes,
})

export const describeAcls = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isRead: true,
  /** Lists the ACLs that match a filter. */
  request: shape({ filter: aclFilter }),

  response: shape({
    /** In no particular order. */
    acls: list(acl),
  }),
  permission: describesCluster,
})
export type DescribeAclsRequest = Value<typeof describeAcls.request>
export type DescribeAclsResponse = Value<typeof describeAcls.response>

export const checkRights = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  isRead: true,
  /** Checks whether the caller is authorized for each operation, without performing it. */
  request: shape({
    /** The permissions to check. */
    rights: list(
      shape({
        operation: enumOf(requestOperations),
        resourceType: enumOf(resourceTypes),
        /** Name of the resource; kafka-cluster for the cluster. */
        name: text,
      }),
    ),
  }),
  /**
   * In request order. Each error is the one that the operation would return, including the command that grants the
   * permission.
   */
  response: shape({
    /** One result per permission. */
    results: list(
      shape({
        /**
         * Absent if the caller is authorized. Otherwise the message includes the command that grants the permission.
         */
        error: optional(error),
      }),
    ),
  }),
  // Any caller may query its own permissions. The guard builds the entire response, because the broker's handler would
  // report everything as allowed.
  permission: (access, { rights }) => ({
    complete: () => ({
      results: rights.map(({ operation, resourceType: type, name }) => {
        const denial = access.denial(operation, { type, name })
        if (denial === undefined) return {}
        const { code, message } = denial
        return { error: { code, message } }
      }),
    }),
  }),
})
export type CheckRightsRequest = Value<typeof checkRights.request>
export type CheckRightsResponse = Value<typeof checkRights.response>

export const createAcls = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Creates ACLs. Creating an existing ACL has no effect. */
  request: shape({
    acls: list(acl),
    /** Also accepts operations that are never checked on the resource type, such as `write` on a group. */
    takesAnyOperation: optional(trueOrAbsent),
  }),
  /** In request order. */
  response: shape({ results: list(shape({ error: optional(error) })) }),
  permission: altersCluster,
  limit: ({ acls }) => rejectCount(acls.length, 'ACLs'),
  audit: ({ request, response }) =>
    succeeded(request.acls, response.results).map((acl) =>
      onCluster('alter', `added: ${formatAcl(acl)}`),
    ),
})
export type CreateAclsRequest = Value<typeof createAcls.request>
export type CreateAclsResponse = Value<typeof createAcls.response>

export const deleteAcls = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  /** Deletes the ACLs that match any of the filters. */
  request: shape({
    /** An ACL is deleted if any filter matches it. */
    filters: list(aclFilter),
  }),
  /** The ACLs that each filter deleted, in request order. */
  response: shape({
    /** One for each filter. */
    results: list(
      shape({
        /** The ACLs that were deleted. */
        deleted: list(acl),
      }),
    ),
  }),
  permission: altersCluster,
  limit: ({ filters }) =>
    rejectCount(filters.length, 'filters') ??
    rejectRepeats(filters, (filter) => JSON.stringify(filter)),
  audit: ({ response }) =>
    response.results.flatMap(({ deleted }) =>
      deleted.map((acl) => onCluster('alter', `removed: ${formatAcl(acl)}`)),
    ),
  acceptsAnyString: true,
})
export type DeleteAclsRequest = Value<typeof deleteAcls.request>
export type DeleteAclsResponse = Value<typeof deleteAcls.response>

/** A user and the SCRAM mechanisms for which it has credentials. */
export const userDescription = shape({
  /** The user name, without the `User:` prefix. */
  name: text,
  error: optional(error),
  /** The mechanisms for which the user has credentials. */
  mechanisms: list(
    shape({
      mechanism: scramMechanism,
      /** The SCRAM iteration count. */
      iterations: count,
    }),
  ),
})
export type UserDescription = Value<typeof userDescription>

export const describeUsers = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isRead: true,
  /** Describes the named users, or all users with credentials if `names` is absent. */
  request: shape({
    /** The users to describe. Absent: all users. */
    names: optional(list(text)),
  }),

  response: shape({
    /** In request order, or sorted by name if all users were requested. */
    users: list(userDescription),
  }),
  permission: describesCluster,
})
export type DescribeUsersRequest = Value<typeof describeUsers.request>
export type DescribeUsersResponse = Value<typeof describeUsers.response>

export const alterUsers = defineOperation({
  service: 'Cluster',
  handledBy: 'active-controller',
  viaBrokers: true,
  isIdempotent: true,
  /** Sets or deletes SCRAM credentials. The request never contains the password itself. */
  request: shape({
    /** The changes for each user are applied atomically. */
    changes: list(
      shape({
        /** The user name, without the `User:` prefix. */
        name: text,
        mechanism: scramMechanism,
        /** If absent, the user's credential for this mechanism is deleted. */
        credential: optional(scramCredential),
      }),
    ),
  }),
  /** In request order. The changes to one user are atomic. */
  response: shape({
    /** One for each user of the request. */
    users: list(shape({ name: text, error: optional(error) })),
  }),
  permission: altersCluster,
  limit: ({ changes }) => rejectCount(changes.length, 'changes'),
  audit: ({ request, response }) =>
    succeeded(request.changes, response.users).map(({ name, mechanism, credential }) =>
      onCluster(
        'alter',
        `user ${name}: ${mechanism} ${credential === undefined ? 'removed' : 'set'}`,
      ),
    ),
  stringCheckedByHandler: 'name',
})
export type AlterUsersRequest = Value<typeof alterUsers.request>
export type AlterUsersResponse = Value<typeof alterUsers.response>
