/**
 * Access control lists, with Kafka's names and meanings: an entry allows or denies one principal one operation
 * on the resources that a pattern names.
 */

/** The kinds of things that rights are about. The cluster is one resource, named `kafka-cluster`. */
export const resourceTypes = ['topic', 'group', 'cluster', 'transactional-id'] as const

export type ResourceType = (typeof resourceTypes)[number]

/** `literal` names one resource, or all with the name `*`; `prefixed` names those that begin with it. */
export const patternTypes = ['literal', 'prefixed'] as const

export type PatternType = (typeof patternTypes)[number]

export const askedOperations = [
  'read',
  'write',
  'create',
  'delete',
  'alter',
  'describe',
  'cluster-action',
  'describe-configs',
  'alter-configs',
  'idempotent-write',
] as const

/** One operation that somebody asks for. */
export type AskedOperation = (typeof askedOperations)[number]

export const operationNames = ['all', ...askedOperations] as const

/** The operation that a right allows; `all` stands for each of the others. */
export type AclOperation = (typeof operationNames)[number]

export const permissions = ['allow', 'deny'] as const

/** A pattern of resources. */
export interface ResourcePattern {
  readonly resourceType: ResourceType
  readonly patternType: PatternType
  readonly name: string
}

/** An entry of the access control lists. */
export interface Acl extends ResourcePattern {
  /** `User:NAME`, or `User:*` for everybody. */
  readonly principal: string
  /** The address that the caller must have; `*` for any. */
  readonly host: string
  readonly operation: AclOperation
  readonly permission: (typeof permissions)[number]
}

/** A thing that somebody wants to use. */
export interface Resource {
  readonly type: ResourceType
  readonly name: string
}

/** The name of the one resource of the type `cluster`. */
export const clusterName = 'kafka-cluster'

export const wildcard = '*'

/** The principal that stands for everybody. */
export const everybody = 'User:*'

/**
 * Selects entries. An absent field selects every value. `match` selects the entries that have a say about the
 * resource `name`: those that name it, those with a prefix of it and those for all resources.
 */
export interface AclFilter {
  readonly resourceType?: ResourceType
  readonly name?: string
  readonly patternType?: PatternType | 'match'
  readonly principal?: string
  readonly host?: string
  readonly operation?: AclOperation
  readonly permission?: Acl['permission']
}

/** Whether a pattern is about the resource with this name. */
export function covers(
  { patternType, name }: Omit<ResourcePattern, 'resourceType'>,
  of: string,
): boolean {
  return patternType === 'prefixed' ? of.startsWith(name) : name === of || name === wildcard
}

/** Whether a filter selects an entry. */
export function selects(filter: AclFilter, acl: Acl): boolean {
  const { patternType, name, ...others } = filter
  const isNamed =
    patternType === 'match'
      ? name === undefined || covers(acl, name)
      : (name === undefined || name === acl.name) &&
        (patternType === undefined || patternType === acl.patternType)
  return (
    isNamed &&
    (others.resourceType ?? acl.resourceType) === acl.resourceType &&
    (others.principal ?? acl.principal) === acl.principal &&
    (others.host ?? acl.host) === acl.host &&
    (others.operation ?? acl.operation) === acl.operation &&
    (others.permission ?? acl.permission) === acl.permission
  )
}

/** A text that is the same for equal entries and for no others. */
export function aclKey(acl: Acl): string {
  const { resourceType, patternType, name, principal, host, operation, permission } = acl
  return JSON.stringify([resourceType, patternType, name, principal, host, operation, permission])
}
