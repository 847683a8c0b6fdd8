/**
 * Describes, validates, creates and deletes ACLs, like Kafka's `AclControlManager`. The same validation reports the
 * entries of `super.users` that no request could match.
 */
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
  type AclOperation,
  clusterName,
  wildcardPrincipal,
  type ResourceType,
  wildcard,
} from '../../../../protocol/core/security/acl.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { fitsKafkaString, stringBytesMax } from '../../../../protocol/core/api/request-limits.ts'
import { normalizeAddress } from '../../../../protocol/core/security/address.ts'
import { validateTopicName } from '../../../../protocol/core/api/topic-name.ts'

/** The operations that apply to each resource type, as in Kafka's `AclEntry`. */
const operations: Readonly<Record<ResourceType, readonly AclOperation[]>> = {
  topic: [
    ...(['read', 'write', 'create', 'delete', 'alter', 'describe'] as const),
    ...(['describe-configs', 'alter-configs'] as const),
  ],
  group: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
  cluster: [
    ...(['create', 'alter', 'describe', 'cluster-action'] as const),
    ...(['describe-configs', 'alter-configs', 'idempotent-write'] as const),
  ],
  'transactional-id': ['write', 'describe'],
}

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

/**
 * Rejects an ACL that no request could match. An operator would assume that it is enforced, which is dangerous for a
 * deny rule. Each message suggests what was probably meant. Returns undefined if the ACL is valid.
 */
export function validateAcl(acl: Acl): Rejection | undefined {
  const problem = [acl.name, acl.principal, acl.host].some((text) => !fitsKafkaString(text))
    ? `Names in an ACL have at most ${stringBytesMax} bytes.`
    : (principalProblem(acl.principal) ??
      hostProblem(acl) ??
      nameProblem(acl) ??
      operationProblem(acl))
  return problem === undefined ? undefined : reject('INVALID_REQUEST', problem)
}

/** Explains why no client can have this principal, or returns undefined if one can. */
function principalProblem(principal: string): string | undefined {
  const shown = principal.slice(0, 100)
  const [, type = '', name = ''] = /^([^:]+):([^]*)$/.exec(principal) ?? []
  if (name === '') return `A principal must have the form User:NAME, not '${shown}'.`
  if (type !== 'User')
    return `The principal type must be User, as in User:${name.slice(0, 100)}, not ${type.slice(0, 100)}.`
  // OpenSSL prints `C = DE, O = Example, CN = ann`, but principals use Java's format.
  if (/(?:^|[^\\], ?)\w+ =|[^\\], \w+=/.test(name))
    return `A distinguished name must have no spaces between its parts and start with the most specific part, as in User:CN=ann,O=Example,C=DE, not '${shown}'.`
  if (principal !== wildcardPrincipal && /^[^=]*\*$/.test(name))
    return `A principal must be one user, or ${wildcardPrincipal} for all users, not '${shown}'.`
  return undefined
}

/** An entry of `super.users` that no principal can match. */
interface UnmatchableSuperUser {
  readonly name: string
  readonly reason: string
}

/** Parses the `super.users` setting. */
export function superUsersOf(setting: string): ReadonlySet<string> {
  const names = setting.split(';').map((name) => name.trim())
  return new Set(names.filter((name) => name !== ''))
}

/**
 * These entries are reported instead of rejected, because a node works with them as long as the other entries are
 * valid.
 */
export function unmatchableSuperUsers(setting: string): readonly UnmatchableSuperUser[] {
  return [...superUsersOf(setting)].flatMap((name) => {
    const reason = /^[^=]*\*$/.test(name)
      ? 'List each user by name: * is not a wildcard here.'
      : name.includes(',User:')
        ? 'Names are separated by semicolons.'
        : principalProblem(name)
    return reason === undefined ? [] : { name, reason }
  })
}

// @warning input: An entry of `super.users` matches no principal, so it grants nothing.
/** Formats `unmatchableSuperUsers` as warnings. */
export function superUserWarnings(setting: string): readonly string[] {
  return unmatchableSuperUsers(setting).map(
    ({ name, reason }) => `No principal can match ${name} in super.users. ${reason}`,
  )
}

function hostProblem({ host }: Acl): string | undefined {
  if (host === '') return 'The host of the ACL is empty. Use * for all hosts.'
  if (host === wildcard || normalizeAddress(host) !== undefined) return undefined
  return `The host of an ACL must be one IP address, or * for all hosts, not '${host.slice(0, 100)}'.`
}

function nameProblem({ resourceType, patternType, name }: Acl): string | undefined {
  if (name === '') return `The ${resourceType} name of the ACL is empty. Use * to match any name.`
  if (resourceType === 'cluster')
    return patternType === 'literal' && [clusterName, wildcard].includes(name)
      ? undefined
      : `The cluster resource must be named ${clusterName}.`
  if (name === wildcard && patternType === 'literal') return undefined
  const shown = name.slice(0, 100)
  if (name === wildcard)
    return `* already matches every ${resourceType}. Omit --prefixed (in Kafka's tools, use the pattern type literal).`
  if (name.endsWith(wildcard))
    return `To match names by prefix, use --${resourceType} ${shown.replace(/\*+$/, '')} --prefixed, not '${shown}'.`
  if (resourceType !== 'topic') return undefined
  // "." and ".." are not valid topic names, but they are valid prefixes.
  const possible = patternType === 'prefixed' ? name.padEnd(3, 'a') : name
  return validateTopicName(possible) && `'${shown}' is not a valid topic name.`
}

function operationProblem({ resourceType, operation }: Acl): string | undefined {
  const known = operations[resourceType]
  if (operation === 'all' || known.includes(operation)) return undefined
  return `The operation ${operation} does not apply to a ${resourceType}. Valid operations: ${known.join(', ')}.`
}
