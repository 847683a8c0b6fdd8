/**
 * Evaluates ACLs like Kafka's `StandardAuthorizer`: a deny ACL overrides all allow ACLs. ACLs are indexed by resource
 * name, so a decision costs one lookup per distinct prefix length, regardless of the number of ACLs.
 */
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

/** The ACLs of one resource type, by resource name. */
interface AclsByName {
  readonly literal: Map<string, Acl[]>
  readonly prefixed: Map<string, Acl[]>
  readonly prefixLengths: Set<number>
}

/** Maps an operation to the operations whose permission implies it. */
const impliedBy: { readonly [O in RequestOperation]?: readonly AclOperation[] } = {
  describe: ['read', 'write', 'delete', 'alter'],
  'describe-configs': ['alter-configs'],
}

export class AclIndex {
  readonly #types = new Map<ResourceType, AclsByName>()

  constructor(acls: Iterable<Acl>) {
    for (const acl of acls) this.#add(acl)
  }

  /** Decides whether the caller may perform an operation on a resource. */
  decide(caller: Caller, operation: RequestOperation, { type, name }: Resource): AclDecision {
    let hasEntries = false
    let isAllowed = false
    for (const acls of this.#aclsFor(type, name)) {
      hasEntries = true
      const matching = acls.filter((acl) => matches(acl, caller, operation))
      if (matching.some(({ permission }) => permission === 'deny')) return 'denied'
      isAllowed ||= matching.length > 0
    }
    if (isAllowed) return 'allowed'
    return hasEntries ? 'denied' : 'none'
  }

  /** Returns an allow ACL that matches, if there is one. */
  findAllowAcl(
    caller: Caller,
    operation: RequestOperation,
    { type, name }: Resource,
  ): Acl | undefined {
    return this.#aclsFor(type, name)
      .flat()
      .find((acl) => acl.permission === 'allow' && matches(acl, caller, operation))
  }

  /**
   * Whether a deny ACL matches, in which case no allow ACL can grant the operation. In contrast, `decide` also denies
   * an operation that no ACL allows.
   */
  isDenied(caller: Caller, operation: RequestOperation, { type, name }: Resource): boolean {
    return this.#aclsFor(type, name)
      .flat()
      .some((acl) => acl.permission === 'deny' && matches(acl, caller, operation))
  }

  /**
   * Whether the operation is allowed on at least one existing or future resource of a type, like Kafka's
   * `authorizeByResourceType`.
   */
  allowsAny(caller: Caller, operation: RequestOperation, type: ResourceType): boolean {
    const byName = this.#types.get(type)
    if (byName === undefined) return false
    const matching = [...byName.literal.values(), ...byName.prefixed.values()]
      .flat()
      .filter((acl) => matches(acl, caller, operation))
    const denials = matching.filter(({ permission }) => permission === 'deny')
    return matching.some(
      (acl) => acl.permission === 'allow' && !denials.some((denial) => isWithin(acl, denial)),
    )
  }

  #add(entry: Acl): void {
    const acl = { ...entry, host: normalizeAddress(entry.host) ?? entry.host }
    const byName = this.#types.get(acl.resourceType) ?? {
      literal: new Map<string, Acl[]>(),
      prefixed: new Map<string, Acl[]>(),
      prefixLengths: new Set<number>(),
    }
    this.#types.set(acl.resourceType, byName)
    const { name, patternType } = acl
    const named = byName[patternType].get(name)
    if (named === undefined) byName[patternType].set(name, [acl])
    else named.push(acl)
    if (patternType === 'prefixed') byName.prefixLengths.add(name.length)
  }

  #aclsFor(type: ResourceType, name: string): readonly (readonly Acl[])[] {
    const byName = this.#types.get(type)
    if (byName === undefined) return []
    const { literal, prefixed, prefixLengths } = byName
    const found = [literal.get(name), name === wildcard ? undefined : literal.get(wildcard)]
    for (const length of prefixLengths) {
      if (length <= name.length) found.push(prefixed.get(name.slice(0, length)))
    }
    return found.filter((acls) => acls !== undefined)
  }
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
