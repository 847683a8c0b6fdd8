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
} from '../security/acl.ts'
import { scramMechanisms } from '../security/scram.ts'

export const acl = shape({
  resourceType: enumOf(resourceTypes),
  patternType: enumOf(patternTypes),
  name: text,
  principal: text,
  host: text,
  operation: enumOf(operationNames),
  permission: enumOf(permissions),
})

const aclFilter = shape({
  resourceType: optional(enumOf(resourceTypes)),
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
  iterations: count,
  storedKey: copiedBytes,
  serverKey: copiedBytes,
})

export const describeAcls = {
  /** Lists the ACLs that match a filter. */
  request: shape({ filter: aclFilter }),

  response: shape({ acls: list(acl) }),
}
export type DescribeAclsRequest = Value<typeof describeAcls.request>
export type DescribeAclsResponse = Value<typeof describeAcls.response>

export const checkRights = {
  /** Checks whether the caller is authorized for each operation, without performing it. */
  request: shape({
    rights: list(
      shape({
        operation: enumOf(requestOperations),
        resourceType: enumOf(resourceTypes),
        name: text,
      }),
    ),
  }),
  /**
   * In request order. Each error is the one that the operation would return, including the command that grants the
   * permission.
   */
  response: shape({ results: list(shape({ error: optional(error) })) }),
}
export type CheckRightsRequest = Value<typeof checkRights.request>
export type CheckRightsResponse = Value<typeof checkRights.response>

export const createAcls = {
  /** Creates ACLs. Creating an existing ACL has no effect. */
  request: shape({
    acls: list(acl),
    /** Also accepts operations that are never checked on the resource type, such as `write` on a group. */
    takesAnyOperation: optional(trueOrAbsent),
  }),
  /** In request order. */
  response: shape({ results: list(shape({ error: optional(error) })) }),
}
export type CreateAclsRequest = Value<typeof createAcls.request>
export type CreateAclsResponse = Value<typeof createAcls.response>

export const deleteAcls = {
  /** Deletes the ACLs that match any of the filters. */
  request: shape({ filters: list(aclFilter) }),
  /** The ACLs that each filter deleted, in request order. */
  response: shape({ results: list(shape({ deleted: list(acl) })) }),
}
export type DeleteAclsRequest = Value<typeof deleteAcls.request>
export type DeleteAclsResponse = Value<typeof deleteAcls.response>

/** A user and the SCRAM mechanisms for which it has credentials. */
export const userDescription = shape({
  name: text,
  error: optional(error),
  mechanisms: list(shape({ mechanism: scramMechanism, iterations: count })),
})
export type UserDescription = Value<typeof userDescription>

export const describeUsers = {
  /** Describes the named users, or all users with credentials if `names` is absent. */
  request: shape({ names: optional(list(text)) }),

  response: shape({ users: list(userDescription) }),
}
export type DescribeUsersRequest = Value<typeof describeUsers.request>
export type DescribeUsersResponse = Value<typeof describeUsers.response>

export const alterUsers = {
  /** Sets or deletes SCRAM credentials. The request never contains the password itself. */
  request: shape({
    changes: list(
      shape({
        name: text,
        mechanism: scramMechanism,
        /** If absent, the user's credential for this mechanism is deleted. */
        credential: optional(scramCredential),
      }),
    ),
  }),
  /** In request order. The changes to one user are atomic. */
  response: shape({ users: list(shape({ name: text, error: optional(error) })) }),
}
export type AlterUsersRequest = Value<typeof alterUsers.request>
export type AlterUsersResponse = Value<typeof alterUsers.response>
