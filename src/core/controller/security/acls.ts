/** Describes, creates and deletes ACLs. The counterpart of Kafka's `AclControlManager`. */
import { refuse, type Refusal } from '../../api/error-code.ts'
import {
  type CreateAclsRequest,
  type CreateAclsResponse,
  type DeleteAclsRequest,
  type DeleteAclsResponse,
  type DescribeAclsRequest,
  type DescribeAclsResponse,
} from '../../api/security.ts'
import { knowsSecurity } from '../../metadata/features.ts'
import { type MetadataRecord } from '../../metadata/records/record.ts'
import { aclKey, selects } from '../../security/acl.ts'
import { decided } from '../../term/machine.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { refuseEntry } from './check-entry.ts'

export function decideDescribeAcls(
  view: ClusterView,
  { filter }: DescribeAclsRequest,
): Decision<DescribeAclsResponse> {
  const disabled = refuseDisabled(view)
  if (disabled !== undefined) return disabled
  const acls = [...view.image.acls.values()].filter((acl) => selects(filter, acl))
  return decided([], { acls })
}

/** Creates each ACL independently. Creating an existing ACL succeeds without a record. */
export function decideCreateAcls(
  view: ClusterView,
  { acls, takesAnyOperation }: CreateAclsRequest,
): Decision<CreateAclsResponse> {
  const refusal = refuseDisabled(view) ?? refuseOld(view)
  if (refusal !== undefined) return refusal
  const draft = new Draft(view)
  const results = acls.map((acl) => {
    const wrong = refuseEntry(takesAnyOperation ? { ...acl, operation: 'all' } : acl)
    if (wrong !== undefined) return { error: { code: wrong.code, message: wrong.message } }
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
  const disabled = refuseDisabled(view)
  if (disabled !== undefined) return disabled
  const left = new Set(view.image.acls.values())
  const records: MetadataRecord[] = []
  const results = filters.map((filter) => {
    const deleted = [...left].filter((acl) => selects(filter, acl))
    for (const acl of deleted) {
      left.delete(acl)
      records.push({ type: 'remove-access-control-entry', ...acl })
    }
    return { deleted }
  })
  return decided(records, { results })
}

/** Users and ACLs are stored in records that older nodes cannot read. */
export function refuseOld({ image }: ClusterView): Refusal | undefined {
  if (knowsSecurity(image)) return undefined
  return refuse(
    'UNSUPPORTED_VERSION',
    'Users and ACLs require metadata.version 3. Upgrade all nodes, then run: sluice features upgrade',
  )
}

/** Without an authorizer, ACLs would appear to protect resources but never be enforced. */
function refuseDisabled({ viewer }: ClusterView): Refusal | undefined {
  if (viewer.settings['authorizer.class.name'] !== '') return undefined
  return refuse(
    'SECURITY_DISABLED',
    'Authorization is disabled. To enforce ACLs, set authorizer.class.name on every node.',
  )
}
