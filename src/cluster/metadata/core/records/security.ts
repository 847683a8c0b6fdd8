/** The metadata records for ACLs and SCRAM credentials (KIP-801, KIP-900). */
import { copiedBytes, text, type Value } from '../../../../protocol/core/api/shape.ts'
import {
  mechanismNumbers,
  operationNumbers,
  patternTypeNumbers,
  permissionNumbers,
  resourceTypeNumbers,
} from '../../../../protocol/core/security/wire-codes.ts'
import { numbered, record, times } from './layout.ts'

const acl = {
  resourceType: numbered(resourceTypeNumbers),
  patternType: numbered(patternTypeNumbers),
  name: text,
  principal: text,
  host: text,
  operation: numbered(operationNumbers),
  permission: numbered(permissionNumbers),
}

/** Creates an ACL. */
export const accessControlEntry = record('access-control-entry', 18, acl)

/** Deletes the ACL with these fields. Kafka's record identifies the ACL by an ID instead. */
export const removeAccessControlEntry = record('remove-access-control-entry', 19, acl)

const credentialKey = {
  /** The user name, without the `User:` prefix. */
  name: text,
  mechanism: numbered(mechanismNumbers),
}

/** Sets a user's credential for one mechanism. */
export const userScramCredential = record('user-scram-credential', 11, {
  ...credentialKey,
  iterations: times,
  salt: copiedBytes,
  storedKey: copiedBytes,
  serverKey: copiedBytes,
})
export type UserScramCredentialRecord = Value<typeof userScramCredential>

/** Deletes a user's credential for one mechanism. */
export const removeUserScramCredential = record('remove-user-scram-credential', 22, credentialKey)
export type RemoveUserScramCredentialRecord = Value<typeof removeUserScramCredential>
