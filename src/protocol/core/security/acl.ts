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

export const requestOperations = [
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
export type RequestOperation = (typeof requestOperations)[number]

export const operationNames = ['all', ...requestOperations] as const

/** The operation that an ACL allows or denies. `all` matches every operation. */
export type AclOperation = (typeof operationNames)[number]

export const permissions = ['allow', 'deny'] as const

/** The resources that an ACL applies to. */
export interface ResourcePattern {
  /** The type of resource: `topic`, `group`, `cluster` or `transactional-id`. */
  readonly resourceType: ResourceType
  /** How `name` is matched: `literal` for that exact name, or `prefixed` for every name that starts with it. */
  readonly patternType: PatternType
  /** The resource name or prefix. The literal name `*` matches every resource. The cluster is named `kafka-cluster`. */
  readonly name: string
}

/** An access control list entry, which allows or denies one principal one operation on the matching resources. */
export interface Acl extends ResourcePattern {
  /** The principal as `User:NAME`, or `User:*` for all users. */
  readonly principal: string
  /** The IP address that the client must connect from, or `*` for any. */
  readonly host: string
  /**
   * The operation to allow or deny, or `all` for every operation. Allowing `read`, `write`, `delete` or `alter` also
   * allows `describe`, and allowing `alter-configs` also allows `describe-configs`.
   */
  readonly operation: AclOperation
  /** Whether the ACL allows or denies the operation. A matching `deny` overrides every `allow`. */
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
export const wildcardPrincipal = 'User:*'

/** Selects ACLs. An ACL must match every field that is set, and an absent field matches any value. */
export interface AclFilter {
  /** Selects the ACLs for this type of resource. */
  readonly resourceType?: ResourceType
  /** Selects the ACLs with exactly this resource name or prefix, unless `patternType` is `match`. */
  readonly name?: string
  /**
   * `literal` or `prefixed` selects the ACLs with that pattern type. `match` selects every ACL that applies to the
   * resource `name`: by its exact name, by a prefix of it, or by the wildcard `*`.
   */
  readonly patternType?: PatternType | 'match'
  /** Selects the ACLs with exactly this principal. `User:*` selects only the ACLs that are defined for all users. */
  readonly principal?: string
  /** Selects the ACLs with exactly this host. `*` selects only the ACLs that are defined for any host. */
  readonly host?: string
  /** Selects the ACLs with exactly this operation. `all` selects only the ACLs whose operation is `all`. */
  readonly operation?: AclOperation
  /** Selects only `allow` ACLs or only `deny` ACLs. */
  readonly permission?: Acl['permission']
}

/** Whether a pattern matches a resource name. */
export function matchesResource(
  { patternType, name }: Omit<ResourcePattern, 'resourceType'>,
  resourceName: string,
): boolean {
  return patternType === 'prefixed'
    ? resourceName.startsWith(name)
    : name === resourceName || name === wildcard
}

export function matchesFilter(filter: AclFilter, acl: Acl): boolean {
  const { patternType, name, ...others } = filter
  const isNamed =
    patternType === 'match'
      ? name === undefined || matchesResource(acl, name)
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

/** Formats an ACL, such as `User:ann allow read topic orders`. */
export function formatAcl({ principal, permission, operation, host, ...pattern }: Acl): string {
  const name = pattern.patternType === 'prefixed' ? `${pattern.name}*` : pattern.name
  const from = host === '*' ? '' : ` from ${host}`
  return `${principal} ${permission} ${operation} ${pattern.resourceType} ${name}${from}`
}
