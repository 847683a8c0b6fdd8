/** Which access entries of a source come along with a mirror. */
import { type Acl, covers, wildcard } from '../security/acl.ts'
import {
  operationNumbers,
  patternTypeNumbers,
  permissionNumbers,
  resourceTypeNumbers,
  wordOf,
} from '../security/numbers.ts'
import { type Read } from '../wire/schema.ts'
import { type describeAclsApi } from '../wire/schemas/security.ts'
import { type Matches } from './names.ts'

export interface PlannedRights {
  readonly acls: readonly Acl[]
  /** Entries about the cluster itself, and about things that do not exist here, such as delegation tokens. */
  readonly leftOutCount: number
  /** The name of the resource that the first of those is about. */
  readonly firstLeftOut: string | undefined
}

/**
 * The entries that have a say about one of `topics`, or about a group that `groups` takes, and those about transactional ids.
 * Entries about the cluster stay behind: who runs the source must not get rights over this cluster by it.
 */
export function planRights(
  resources: Read<typeof describeAclsApi.response>['resources'],
  taken: { readonly topics: readonly string[]; readonly groups: Matches },
): PlannedRights {
  const acls: Acl[] = []
  const leftOut: string[] = []
  for (const { resourceName: name, acls: entries, ...resource } of resources) {
    const resourceType = wordOf(resourceTypeNumbers, resource.resourceType)
    const patternType = wordOf(patternTypeNumbers, resource.patternType)
    if (resourceType === undefined || resourceType === 'cluster' || patternType === undefined) {
      leftOut.push(...entries.map(() => name))
      continue
    }
    const isLiteral = patternType === 'literal'
    const isCovered: Matches = (topic) => covers({ patternType, name }, topic)
    if (resourceType === 'topic' && !taken.topics.some(isCovered)) continue
    if (resourceType === 'group' && isLiteral && name !== wildcard && !taken.groups(name)) continue
    for (const { principal, host, ...entry } of entries) {
      const operation = wordOf(operationNumbers, entry.operation)
      const permission = wordOf(permissionNumbers, entry.permissionType)
      if (operation === undefined || permission === undefined) leftOut.push(name)
      else acls.push({ resourceType, patternType, name, principal, host, operation, permission })
    }
  }
  return { acls, leftOutCount: leftOut.length, firstLeftOut: leftOut[0] }
}
