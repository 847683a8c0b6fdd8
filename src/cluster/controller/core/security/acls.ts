/** Describes, creates and deletes ACLs. The counterpart of Kafka's `AclControlManager`. */
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type CreateAclsRequest,
  type CreateAclsResponse,
  type DeleteAclsRequest,
  type DeleteAclsResponse,
  type DescribeAclsRequest,
  type DescribeAclsResponse,
} from '../../../../protocol/core/api/security.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'
import {
  type Acl,
  type AclFilter,
  aclKey,
  matchesFilter,
} from '../../../../protocol/core/security/acl.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { validateAcl } from './validate-acl.ts'

export function decideDescribeAcls(
  view: ClusterView,
  { filter }: DescribeAclsRequest,
): Decision<DescribeAclsResponse> {
  const disabled = requireAuthorizer(view)
  if (disabled !== undefined) return disabled
  return decided([], { acls: aclsMatching(view, filter) })
}

/** Creates each ACL independently. Creating an existing ACL succeeds without a record. */
export function decideCreateAcls(
  view: ClusterView,
  { acls, takesAnyOperation }: CreateAclsRequest,
): Decision<CreateAclsResponse> {
  const rejection = requireAuthorizer(view)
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
  const removed = new Set<Acl>()
  const records: MetadataRecord[] = []
  const results = filters.map((filter) => {
    const deleted = aclsMatching(view, filter).filter((acl) => !removed.has(acl))
    for (const acl of deleted) {
      removed.add(acl)
      records.push({ type: 'remove-access-control-entry', ...acl })
    }
    return { deleted }
  })
  return decided(records, { results })
}

/** A filter that names one ACL completely needs no scan. */
function aclsMatching({ image }: ClusterView, filter: AclFilter): readonly Acl[] {
  const named = aclNamedBy(filter)
  if (named === undefined)
    return [...image.acls.values()].filter((acl) => matchesFilter(filter, acl))
  const found = image.acls.get(aclKey(named))
  return found === undefined ? [] : [found]
}

function aclNamedBy(filter: AclFilter): Acl | undefined {
  const { resourceType, patternType, name, principal, host, operation, permission } = filter
  if (resourceType === undefined || name === undefined) return undefined
  if (patternType === undefined || patternType === 'match') return undefined
  if (principal === undefined || host === undefined) return undefined
  if (operation === undefined || permission === undefined) return undefined
  return { resourceType, patternType, name, principal, host, operation, permission }
}

/** Without an authorizer, ACLs would appear to protect resources but never be enforced. */
function requireAuthorizer({ nodeConfig }: ClusterView): Rejection | undefined {
  if (nodeConfig.settings['authorizer.class.name'] !== '') return undefined
  return reject(
    'SECURITY_DISABLED',
    'Authorization is disabled. To enforce ACLs, set authorizer.class.name on every node.',
  )
}
