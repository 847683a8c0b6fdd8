/** Describes, creates and deletes ACLs. The counterpart of Kafka's `AclControlManager`. */
import { reject, type Rejection } from '../../api/error-code.ts'
import {
  type CreateAclsRequest,
  type CreateAclsResponse,
  type DeleteAclsRequest,
  type DeleteAclsResponse,
  type DescribeAclsRequest,
  type DescribeAclsResponse,
} from '../../api/security.ts'
import { supportsSecurity } from '../../metadata/features.ts'
import { type MetadataRecord } from '../../metadata/records/record.ts'
import { aclKey, matchesFilter } from '../../security/acl.ts'
import { decided } from '../../state-machine/state-machine.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { validateAcl } from './validate-acl.ts'

export function decideDescribeAcls(
  view: ClusterView,
  { filter }: DescribeAclsRequest,
): Decision<DescribeAclsResponse> {
  const disabled = requireAuthorizer(view)
  if (disabled !== undefined) return disabled
  const acls = [...view.image.acls.values()].filter((acl) => matchesFilter(filter, acl))
  return decided([], { acls })
}

/** Creates each ACL independently. Creating an existing ACL succeeds without a record. */
export function decideCreateAcls(
  view: ClusterView,
  { acls, takesAnyOperation }: CreateAclsRequest,
): Decision<CreateAclsResponse> {
  const rejection = requireAuthorizer(view) ?? requireSecurityLevel(view)
  if (rejection !== undefined) return rejection
  const draft = new Draft(view)
  const results = acls.map((acl) => {
    const invalid = validateAcl(takesAnyOperation ? { ...acl, operation: 'all' } : acl)
    if (invalid !== undefined) return { error: { code: invalid.code, message: invalid.message } }
    const isNew = !draft.view().image.acls.has(aclKey(acl))
    if (isNew) draft.add([{ type: 'access-control-entry', ...acl }])
    return {}
  })
  return decided(draft.records(), { results })
}

export function decideDeleteAcls(
  view: ClusterView,
  { filters }: DeleteAclsRequest,
): Decision<DeleteAclsResponse> {
  const disabled = requireAuthorizer(view)
  if (disabled !== undefined) return disabled
  const remaining = new Set(view.image.acls.values())
  const records: MetadataRecord[] = []
  const results = filters.map((filter) => {
    const deleted = [...remaining].filter((acl) => matchesFilter(filter, acl))
    for (const acl of deleted) {
      remaining.delete(acl)
      records.push({ type: 'remove-access-control-entry', ...acl })
    }
    return { deleted }
  })
  return decided(records, { results })
}

/** Users and ACLs are stored in records that older nodes cannot read. */
export function requireSecurityLevel({ image }: ClusterView): Rejection | undefined {
  if (supportsSecurity(image)) return undefined
  return reject(
    'UNSUPPORTED_VERSION',
    'Users and ACLs require metadata.version 3. Upgrade all nodes, then run: sluice features upgrade',
  )
}

/** Without an authorizer, ACLs would appear to protect resources but never be enforced. */
function requireAuthorizer({ viewer }: ClusterView): Rejection | undefined {
  if (viewer.settings['authorizer.class.name'] !== '') return undefined
  return reject(
    'SECURITY_DISABLED',
    'Authorization is disabled. To enforce ACLs, set authorizer.class.name on every node.',
  )
}
