/** Selects the ACLs of the source cluster that a mirror copies. */
import { type Acl, matchesResource, wildcard } from '../../../protocol/core/security/acl.ts'
import {
  operationNumbers,
  patternTypeNumbers,
  permissionNumbers,
  resourceTypeNumbers,
  nameOfCode,
} from '../../../protocol/core/security/wire-codes.ts'
import { type Read } from '../../../protocol/kafka/core/schema.ts'
import { type describeAclsApi } from '../../../protocol/kafka/core/schemas/security.ts'
import { type Matches } from './names.ts'

export interface PlannedAcls {
  readonly acls: readonly Acl[]
  /**
   * The number of ACLs on the cluster resource, or on resource types that do not exist here, such as delegation tokens.
   */
  readonly skippedCount: number
  /** The resource name of the first skipped ACL. */
  readonly firstSkipped: string | undefined
}

/**
 * Selects the ACLs that apply to one of `topics`, to a group that `groups` matches, or to a transactional ID. Cluster
 * ACLs are skipped, so that the source's operators do not gain permissions on this cluster.
 */
export function planAcls(
  resources: Read<typeof describeAclsApi.response>['resources'],
  selected: { readonly topics: readonly string[]; readonly groups: Matches },
): PlannedAcls {
  const acls: Acl[] = []
  const skipped: string[] = []
  for (const { resourceName: name, acls: entries, ...resource } of resources) {
    const resourceType = nameOfCode(resourceTypeNumbers, resource.resourceType)
    const patternType = nameOfCode(patternTypeNumbers, resource.patternType)
    if (resourceType === undefined || resourceType === 'cluster' || patternType === undefined) {
      skipped.push(...entries.map(() => name))
      continue
    }
    const isLiteral = patternType === 'literal'
    const isCovered: Matches = (topic) => matchesResource({ patternType, name }, topic)
    if (resourceType === 'topic' && !selected.topics.some(isCovered)) continue
    if (resourceType === 'group' && isLiteral && name !== wildcard && !selected.groups(name))
      continue
    for (const { principal, host, ...entry } of entries) {
      const operation = nameOfCode(operationNumbers, entry.operation)
      const permission = nameOfCode(permissionNumbers, entry.permissionType)
      if (operation === undefined || permission === undefined) skipped.push(name)
      else acls.push({ resourceType, patternType, name, principal, host, operation, permission })
    }
  }
  return { acls, skippedCount: skipped.length, firstSkipped: skipped[0] }
}
