/**
 * Evaluates ACLs like Kafka's `StandardAuthorizer`: a deny ACL overrides all allow ACLs. ACLs are indexed by resource
 * name, so a decision costs one lookup per distinct prefix length, regardless of the number of ACLs.
 */
import { present } from '../../../base/assert.ts'
import {
  type Acl,
  type AclOperation,
  type RequestOperation,
  wildcardPrincipal,
  type Resource,
  type ResourceType,
  wildcard,
} from './acl.ts'
import { normalizeAddress } from './address.ts'

/** The principal and host that a request comes from. */
export interface Caller {
  readonly principal: string
  /** The IP address, without the port. */
  readonly host: string
}

/** The result of evaluating ACLs. `none` means that the resource has no ACL for any principal. */
export type AclDecision = 'allowed' | 'denied' | 'none'

/** The ACLs of one resource type. `literal` and `prefixed` are keyed by resource name. No set is empty. */
interface AclsOfType {
  readonly literal: Map<string, Set<Acl>>
  readonly prefixed: Map<string, Set<Acl>>
  readonly byPrefixLength: Map<number, Set<Acl>>
  readonly byPrincipal: Map<string, Set<Acl>>
}

/** Maps an operation to the operations whose permission implies it. */
const impliedBy: { readonly [O in RequestOperation]?: readonly AclOperation[] } = {
  describe: ['read', 'write', 'delete', 'alter'],
  'describe-configs': ['alter-configs'],
}

export class AclIndex {
  readonly #types = new Map<ResourceType, AclsOfType>()
  /** Maps each added ACL to its copy with a normalized host. */
  readonly #indexed = new Map<Acl, Acl>()
  #hostCount = 0

  constructor(acls: Iterable<Acl>) {
    for (const acl of acls) this.add(acl)
  }

  /** Decides whether the caller may perform an operation on a resource. */
  decide(caller: Caller, operation: RequestOperation, { type, name }: Resource): AclDecision {
    const acls = this.#aclsFor(type, name)
    if (acls.length === 0) return 'none'
    const matching = acls.filter((acl) => matches(acl, caller, operation))
    const isDenied =
      matching.length === 0 || matching.some(({ permission }) => permission === 'deny')
    return isDenied ? 'denied' : 'allowed'
  }

  /** Returns an allow ACL that matches, if there is one. */
  findAllowAcl(
    caller: Caller,
    operation: RequestOperation,
    { type, name }: Resource,
  ): Acl | undefined {
    return this.#aclsFor(type, name).find(
      (acl) => acl.permission === 'allow' && matches(acl, caller, operation),
    )
  }

  /**
   * Whether a deny ACL matches, in which case no allow ACL can grant the operation. In contrast, `decide` also denies
   * an operation that no ACL allows.
   */
  isDenied(caller: Caller, operation: RequestOperation, { type, name }: Resource): boolean {
    return this.#aclsFor(type, name).some(
      (acl) => acl.permission === 'deny' && matches(acl, caller, operation),
    )
  }

  /**
   * Whether the operation is allowed on at least one existing or future resource of a type, like Kafka's
   * `authorizeByResourceType`.
   */
  allowsAny(caller: Caller, operation: RequestOperation, type: ResourceType): boolean {
    const byPrincipal = this.#types.get(type)?.byPrincipal
    const matching = [caller.principal, wildcardPrincipal]
      .flatMap((principal) => [...(byPrincipal?.get(principal) ?? [])])
      .filter((acl) => matches(acl, caller, operation))
    const denials = matching.filter(({ permission }) => permission === 'deny')
    return matching.some(
      (acl) => acl.permission === 'allow' && !denials.some((denial) => isWithin(acl, denial)),
    )
  }

  /** Adds an ACL that is not in the index. */
  add(entry: Acl): void {
    const acl = { ...entry, host: normalizeAddress(entry.host) ?? entry.host }
    const { resourceType, patternType, name, principal } = acl
    const ofType = this.#types.getOrInsertComputed(resourceType, () => ({
      literal: new Map<string, Set<Acl>>(),
      prefixed: new Map<string, Set<Acl>>(),
      byPrefixLength: new Map<number, Set<Acl>>(),
      byPrincipal: new Map<string, Set<Acl>>(),
    }))
    this.#indexed.set(entry, acl)
    addTo(ofType[patternType], name, acl)
    addTo(ofType.byPrincipal, principal, acl)
    if (patternType === 'prefixed') addTo(ofType.byPrefixLength, name.length, acl)
    if (acl.host !== wildcard) this.#hostCount += 1
  }

  /** Removes an ACL. `entry` must be the object that was added. */
  remove(entry: Acl): void {
    const acl = present(this.#indexed.get(entry), 'the ACL to remove')
    const { resourceType, patternType, name, principal } = acl
    const ofType = present(this.#types.get(resourceType), 'the ACLs of its type')
    this.#indexed.delete(entry)
    removeFrom(ofType[patternType], name, acl)
    removeFrom(ofType.byPrincipal, principal, acl)
    if (patternType === 'prefixed') removeFrom(ofType.byPrefixLength, name.length, acl)
    if (acl.host !== wildcard) this.#hostCount -= 1
  }

  /** Whether any ACL is restricted to one host. */
  dependsOnHost(): boolean {
    return this.#hostCount > 0
  }

  #aclsFor(type: ResourceType, name: string): readonly Acl[] {
    const ofType = this.#types.get(type)
    if (ofType === undefined) return []
    const { literal, prefixed, byPrefixLength } = ofType
    const found = [literal.get(name), name === wildcard ? undefined : literal.get(wildcard)]
    for (const length of byPrefixLength.keys()) {
      if (length <= name.length) found.push(prefixed.get(name.slice(0, length)))
    }
    return found.flatMap((acls) => [...(acls ?? [])])
  }
}

function addTo<K>(index: Map<K, Set<Acl>>, key: K, acl: Acl): void {
  index.getOrInsertComputed(key, () => new Set()).add(acl)
}

function removeFrom<K>(index: Map<K, Set<Acl>>, key: K, acl: Acl): void {
  const acls = index.get(key)
  acls?.delete(acl)
  if (acls?.size === 0) index.delete(key)
}

function matches(acl: Acl, { principal, host }: Caller, operation: RequestOperation): boolean {
  if (acl.principal !== principal && acl.principal !== wildcardPrincipal) return false
  if (acl.host !== host && acl.host !== wildcard) return false
  if (acl.operation === operation || acl.operation === 'all') return true
  // Only allow ACLs imply other operations: denying Read does not deny Describe.
  return acl.permission === 'allow' && impliedBy[operation]?.includes(acl.operation) === true
}

/** Whether a deny ACL covers every resource that an allow ACL matches. */
function isWithin(allowed: Acl, denial: Acl): boolean {
  if (denial.patternType === 'prefixed') return allowed.name.startsWith(denial.name)
  if (denial.name === wildcard) return true
  return allowed.patternType === 'literal' && allowed.name === denial.name
}
