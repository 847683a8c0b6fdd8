/**
 * Users and access control lists, kept by the controller, and what a caller may do by them. Sources: Kafka DescribeAcls,
 * CreateAcls, DeleteAcls, DescribeUserScramCredentials, AlterUserScramCredentials; KIP-430.
 */
import {
  count,
  error,
  list,
  mark,
  optional,
  ownBytes,
  shape,
  text,
  type Value,
  word,
} from './shape.ts'
import {
  askedOperations,
  operationNames,
  patternTypes,
  permissions,
  resourceTypes,
} from '../security/acl.ts'
import { scramMechanisms } from '../security/scram.ts'

export const acl = shape({
  resourceType: word(resourceTypes),
  patternType: word(patternTypes),
  name: text,
  principal: text,
  host: text,
  operation: word(operationNames),
  permission: word(permissions),
})

const aclFilter = shape({
  resourceType: optional(word(resourceTypes)),
  patternType: optional(word([...patternTypes, 'match'])),
  name: optional(text),
  principal: optional(text),
  host: optional(text),
  operation: optional(word(operationNames)),
  permission: optional(word(permissions)),
})

const scramMechanism = word(scramMechanisms)

/** Its bytes are copied: the state of the cluster must not keep the whole frame in memory. */
const scramCredential = shape({
  salt: ownBytes,
  iterations: count,
  storedKey: ownBytes,
  serverKey: ownBytes,
})

export const describeAcls = {
  /** Asks for the entries that a filter selects. */
  request: shape({ filter: aclFilter }),

  response: shape({ acls: list(acl) }),
}
export type DescribeAclsRequest = Value<typeof describeAcls.request>
export type DescribeAclsResponse = Value<typeof describeAcls.response>

export const checkRights = {
  /** Asks whether the caller may do each of these, without doing it. */
  request: shape({
    rights: list(
      shape({ operation: word(askedOperations), resourceType: word(resourceTypes), name: text }),
    ),
  }),
  /** In the request's order. An error is the one that the caller would get, with the command that grants the right. */
  response: shape({ results: list(shape({ error: optional(error) })) }),
}
export type CheckRightsRequest = Value<typeof checkRights.request>
export type CheckRightsResponse = Value<typeof checkRights.response>

export const createAcls = {
  /** Adds entries. One that is there already stays. */
  request: shape({
    acls: list(acl),
    /** Takes a right that nobody asks for on its type of resource, too: `write` on a group. */
    takesAnyOperation: optional(mark),
  }),
  /** In the request's order. */
  response: shape({ results: list(shape({ error: optional(error) })) }),
}
export type CreateAclsRequest = Value<typeof createAcls.request>
export type CreateAclsResponse = Value<typeof createAcls.response>

export const deleteAcls = {
  /** Removes the entries that any of the filters selects. */
  request: shape({ filters: list(aclFilter) }),
  /** For each filter, in the request's order, the entries that are gone because of it. */
  response: shape({ results: list(shape({ deleted: list(acl) })) }),
}
export type DeleteAclsRequest = Value<typeof deleteAcls.request>
export type DeleteAclsResponse = Value<typeof deleteAcls.response>

/** A user and the mechanisms by which it can log in. */
export const userDescription = shape({
  name: text,
  error: optional(error),
  mechanisms: list(shape({ mechanism: scramMechanism, iterations: count })),
})
export type UserDescription = Value<typeof userDescription>

export const describeUsers = {
  /** Asks for users who can log in; without names, for all. */
  request: shape({ names: optional(list(text)) }),

  response: shape({ users: list(userDescription) }),
}
export type DescribeUsersRequest = Value<typeof describeUsers.request>
export type DescribeUsersResponse = Value<typeof describeUsers.response>

export const alterUsers = {
  /** Sets what users log in with. The password itself never gets here. */
  request: shape({
    changes: list(
      shape({
        name: text,
        mechanism: scramMechanism,
        /** Absent: the user can no longer log in by this mechanism. */
        credential: optional(scramCredential),
      }),
    ),
  }),
  /** In the request's order. All changes of a user are made, or none. */
  response: shape({ users: list(shape({ name: text, error: optional(error) })) }),
}
export type AlterUsersRequest = Value<typeof alterUsers.request>
export type AlterUsersResponse = Value<typeof alterUsers.response>
