/**
 * Decides by access control lists as Kafka's StandardAuthorizer does: an entry that denies wins over all that
 * allow. Entries are found by the name of the resource, so that a question costs one look-up for each length
 * of a prefix, however many entries there are.
 */
import {
  type Acl,
  type AclOperation,
  type AskedOperation,
  everybody,
  type Resource,
  type ResourceType,
  wildcard,
} from './acl.ts'
import { plainAddress } from './address.ts'

/** The principal that asks, and from where. */
export interface Caller {
  readonly principal: string
  /** The address without the port. */
  readonly host: string
}

/** The answer of the entries; `none` when no entry is about the resource, not even one for somebody else. */
export type Verdict = 'allowed' | 'denied' | 'none'

/** The entries about one type of resource, by their names. */
interface OfType {
  readonly literal: Map<string, Acl[]>
  readonly prefixed: Map<string, Acl[]>
  readonly prefixLengths: Set<number>
}

/** An operation, and those whose right includes the right to it. */
const implied: { readonly [O in AskedOperation]?: readonly AclOperation[] } = {
  describe: ['read', 'write', 'delete', 'alter'],
  'describe-configs': ['alter-configs'],
}

export class AclIndex {
  readonly #types = new Map<ResourceType, OfType>()

  constructor(acls: Iterable<Acl>) {
    for (const acl of acls) this.#add(acl)
  }

  /** Whether the caller may do one thing with one resource. */
  decide(caller: Caller, operation: AskedOperation, { type, name }: Resource): Verdict {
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

  /** Whether an entry forbids it: `decide` also denies what no entry allows. */
  forbids(caller: Caller, operation: AskedOperation, { type, name }: Resource): boolean {
    return this.#about(type, name)
      .flat()
      .some((acl) => acl.permission === 'deny' && matches(acl, caller, operation))
  }

  /** An entry that allows the caller to do something. */
  allowing(caller: Caller, operation: AskedOperation, { type, name }: Resource): Acl | undefined {
    return this.#about(type, name)
      .flat()
      .find((acl) => acl.permission === 'allow' && matches(acl, caller, operation))
  }

  /** Whether an entry denies it, so that none can allow it. */
  isDenied(caller: Caller, operation: AskedOperation, { type, name }: Resource): boolean {
    return this.#about(type, name)
      .flat()
      .some((acl) => acl.permission === 'deny' && matches(acl, caller, operation))
  }

  /** Whether entries allow the operation on any resource of a type at all: one that is there or may come. */
  allowsSome(caller: Caller, operation: AskedOperation, type: ResourceType): boolean {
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

function matches(acl: Acl, { principal, host }: Caller, operation: AskedOperation): boolean {
  if (acl.principal !== principal && acl.principal !== everybody) return false
  if (acl.host !== host && acl.host !== wildcard) return false
  if (acl.operation === operation || acl.operation === 'all') return true
  // Only what is allowed implies more: whoever may not read may still see the topic.
  return acl.permission === 'allow' && implied[operation]?.includes(acl.operation) === true
}

/** Whether a denial covers every resource that another entry allows. */
function isWithin(allowed: Acl, denial: Acl): boolean {
  if (denial.patternType === 'prefixed') return allowed.name.startsWith(denial.name)
  if (denial.name === wildcard) return true
  return allowed.patternType === 'literal' && allowed.name === denial.name
}
