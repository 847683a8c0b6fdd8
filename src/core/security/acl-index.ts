/**
 * Evaluates ACLs like Kafka's `StandardAuthorizer`: a deny ACL overrides all allow ACLs. ACLs are indexed by resource
 * name, so a decision costs one lookup per distinct prefix length, regardless of the number of ACLs.
 */
import {
  type Acl,
  type AclOperation,
  type RequestOperation,
  everybody,
  type Resource,
  type ResourceType,
  wildcard,
} from './acl.ts'
import { plainAddress } from './address.ts'

/** The principal and host that a request comes from. */
export interface Caller {
  readonly principal: string
  /** The IP address, without the port. */
  readonly host: string
}

/** The result of evaluating ACLs. `none` means that the resource has no ACL for any principal. */
export type Verdict = 'allowed' | 'denied' | 'none'

/** The ACLs of one resource type, by resource name. */
interface OfType {
  readonly literal: Map<string, Acl[]>
  readonly prefixed: Map<string, Acl[]>
  readonly prefixLengths: Set<number>
}

/** Maps an operation to the operations whose permission implies it. */
const implied: { readonly [O in RequestOperation]?: readonly AclOperation[] } = {
  describe: ['read', 'write', 'delete', 'alter'],
  'describe-configs': ['alter-configs'],
}

export class AclIndex {
  readonly #types = new Map<ResourceType, OfType>()

  constructor(acls: Iterable<Acl>) {
    for (const acl of acls) this.#add(acl)
  }

  /** Decides whether the caller may perform an operation on a resource. */
  decide(caller: Caller, operation: RequestOperation, { type, name }: Resource): Verdict {
    let hasEntries = false
    let isAllowed = false
    for (const acls of this.#about(type, name)) {
      hasEntries = true
      const theirs = acls.filter((acl) => matches(acl, caller, operation))
      if (theirs.some(({ permission }) => permission === 'deny')) return 'denied'
      isAllowed ||= theirs.length > 0
    }
    if (isAllowed) return 'allowed'
    return hasEntries ? 'denied' : 'none'
  }

  /** Whether a deny ACL matches. In contrast, `decide` also denies an operation that no ACL allows. */
  forbids(caller: Caller, operation: RequestOperation, { type, name }: Resource): boolean {
    return this.#about(type, name)
      .flat()
      .some((acl) => acl.permission === 'deny' && matches(acl, caller, operation))
  }

  /** Returns an allow ACL that matches, if there is one. */
  allowing(caller: Caller, operation: RequestOperation, { type, name }: Resource): Acl | undefined {
    return this.#about(type, name)
      .flat()
      .find((acl) => acl.permission === 'allow' && matches(acl, caller, operation))
  }

  /** Whether a deny ACL matches, in which case no allow ACL can grant the operation. */
  isDenied(caller: Caller, operation: RequestOperation, { type, name }: Resource): boolean {
    return this.#about(type, name)
      .flat()
      .some((acl) => acl.permission === 'deny' && matches(acl, caller, operation))
  }

  /**
   * Whether the operation is allowed on at least one existing or future resource of a type, like Kafka's
   * `authorizeByResourceType`.
   */
  allowsSome(caller: Caller, operation: RequestOperation, type: ResourceType): boolean {
    const ofType = this.#types.get(type)
    if (ofType === undefined) return false
    const theirs = [...ofType.literal.values(), ...ofType.prefixed.values()]
      .flat()
      .filter((acl) => matches(acl, caller, operation))
    const denials = theirs.filter(({ permission }) => permission === 'deny')
    return theirs.some(
      (acl) => acl.permission === 'allow' && !denials.some((denial) => isWithin(acl, denial)),
    )
  }

  #add(entry: Acl): void {
    const acl = { ...entry, host: plainAddress(entry.host) ?? entry.host }
    const ofType = this.#types.get(acl.resourceType) ?? {
      literal: new Map<string, Acl[]>(),
      prefixed: new Map<string, Acl[]>(),
      prefixLengths: new Set<number>(),
    }
    this.#types.set(acl.resourceType, ofType)
    const { name, patternType } = acl
    const named = ofType[patternType].get(name)
    if (named === undefined) ofType[patternType].set(name, [acl])
    else named.push(acl)
    if (patternType === 'prefixed') ofType.prefixLengths.add(name.length)
  }

  #about(type: ResourceType, name: string): readonly (readonly Acl[])[] {
    const ofType = this.#types.get(type)
    if (ofType === undefined) return []
    const { literal, prefixed, prefixLengths } = ofType
    const found = [literal.get(name), name === wildcard ? undefined : literal.get(wildcard)]
    for (const length of prefixLengths) {
      if (length <= name.length) found.push(prefixed.get(name.slice(0, length)))
    }
    return found.filter((acls) => acls !== undefined)
  }
}

function matches(acl: Acl, { principal, host }: Caller, operation: RequestOperation): boolean {
  if (acl.principal !== principal && acl.principal !== everybody) return false
  if (acl.host !== host && acl.host !== wildcard) return false
  if (acl.operation === operation || acl.operation === 'all') return true
  // Only allow ACLs imply other operations: denying Read does not deny Describe.
  return acl.permission === 'allow' && implied[operation]?.includes(acl.operation) === true
}

/** Whether a deny ACL covers every resource that an allow ACL matches. */
function isWithin(allowed: Acl, denial: Acl): boolean {
  if (denial.patternType === 'prefixed') return allowed.name.startsWith(denial.name)
  if (denial.name === wildcard) return true
  return allowed.patternType === 'literal' && allowed.name === denial.name
}
