/**
 * The ACL model, with Kafka's names and semantics. An ACL allows or denies one principal one operation on the resources
 * that match a pattern.
 */

/** The types of resources that ACLs protect. The cluster is a single resource named `kafka-cluster`. */
export const resourceTypes = ['topic', 'group', 'cluster', 'transactional-id'] as const

export type ResourceType = (typeof resourceTypes)[number]

/**
 * `literal` matches one name, or every name if it is `*`. `prefixed` matches the names that start with the pattern's
 * name.
 */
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

/** An operation that a request can require: any except `all`. */
export type AskedOperation = (typeof askedOperations)[number]

export const operationNames = ['all', ...askedOperations] as const

/** The operation that an ACL allows or denies. `all` matches every operation. */
export type AclOperation = (typeof operationNames)[number]

export const permissions = ['allow', 'deny'] as const

/** The resources that an ACL applies to. */
export interface ResourcePattern {
  readonly resourceType: ResourceType
  readonly patternType: PatternType
  readonly name: string
}

/** An access control list entry, which allows or denies one principal one operation on the matching resources. */
export interface Acl extends ResourcePattern {
  /** The principal as `User:NAME`, or `User:*` for all users. */
  readonly principal: string
  /** The IP address that the client must connect from, or `*` for any. */
  readonly host: string
  readonly operation: AclOperation
  readonly permission: (typeof permissions)[number]
}

/** A resource that a request accesses. */
export interface Resource {
  readonly type: ResourceType
  readonly name: string
}

/** The name of the only resource of type `cluster`. */
export const clusterName = 'kafka-cluster'

export const wildcard = '*'

/** The principal that matches all users. */
export const everybody = 'User:*'

/** Selects ACLs. An ACL must match every field that is set, and an absent field matches any value. */
export interface AclFilter {
  readonly resourceType?: ResourceType
  readonly name?: string
  readonly patternType?: PatternType | 'match'
  readonly principal?: string
  readonly host?: string
  readonly operation?: AclOperation
  readonly permission?: Acl['permission']
}

/** Whether a pattern matches a resource name. */
export function covers(
  { patternType, name }: Omit<ResourcePattern, 'resourceType'>,
  of: string,
): boolean {
  return patternType === 'prefixed' ? of.startsWith(name) : name === of || name === wildcard
}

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

/** A string that uniquely identifies an ACL. */
export function aclKey(acl: Acl): string {
  const { resourceType, patternType, name, principal, host, operation, permission } = acl
  return JSON.stringify([resourceType, patternType, name, principal, host, operation, permission])
}
