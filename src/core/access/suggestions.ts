/**
 * Finds the rights that are missing, from the refusals in lines of the audit. A line is input like any other, since whoever may
 * write to the audit topic can make one up: commands are built here from its fields, and never taken from it.
 */
import {
  type Acl,
  type AskedOperation,
  askedOperations,
  clusterName,
  everybody,
  type Resource,
  type ResourceType,
  resourceTypes,
  wildcard,
} from '../security/acl.ts'
import { AclIndex, type Caller } from '../security/acl-index.ts'
import { grantCommand, hostOf } from './authorizer.ts'

/** A right that was refused and is still missing. */
export interface Suggestion {
  readonly principal: string
  readonly operation: AskedOperation
  readonly resourceType: ResourceType
  readonly name: string
  readonly refusalCount: number
  /** An entry denies it, so that the command would not help. */
  readonly isDenied: boolean
  readonly command: string
}

export class Suggestions {
  readonly #entries: AclIndex
  readonly #principal: string | undefined
  readonly #byCommand = new Map<string, Suggestion>()

  /** `acls` are the entries of now. Without `principal`, the refusals of everybody count. */
  constructor(acls: readonly Acl[], principal: string | undefined) {
    this.#entries = new AclIndex(acls)
    this.#principal = principal
  }

  /** Takes one line; any but a refusal for the lack of a right adds nothing. */
  add(line: string): void {
    const refusal = refusalIn(line)
    if (refusal === undefined) return
    const { principal, operation, resource } = refusal
    if (principal !== (this.#principal ?? principal)) return
    if (this.#entries.decide(refusal, operation, resource) === 'allowed') return
    const command = grantCommand(principal, operation, resource)
    this.#byCommand.set(command, {
      principal,
      operation,
      resourceType: resource.type,
      name: resource.name,
      refusalCount: (this.#byCommand.get(command)?.refusalCount ?? 0) + 1,
      isDenied: this.#entries.isDenied(refusal, operation, resource),
      command,
    })
  }

  /** Ordered by their commands. */
  all(): readonly Suggestion[] {
    return [...this.#byCommand.values()].sort((left, right) =>
      left.command < right.command ? -1 : 1,
    )
  }
}

interface RefusedRight extends Caller {
  readonly operation: AskedOperation
  readonly resource: Resource
}

function refusalIn(line: string): RefusedRight | undefined {
  const { isAllowed, principal, host, operation: word, resource: text } = fieldsOf(line)
  if (isAllowed !== false || typeof principal !== 'string' || principal === everybody)
    return undefined
  if (typeof host !== 'string' || typeof text !== 'string') return undefined
  // A command has to stay on its line.
  if (/\p{Cc}/u.test(principal + text)) return undefined
  const operation = askedOperations.find((name) => name === word)
  const resource = resourceOf(text)
  if (operation === undefined || resource === undefined) return undefined
  return { principal, host: hostOf(host), operation, resource }
}

/** A group may be called `*`, which an entry would take for all groups. */
function resourceOf(text: string): Resource | undefined {
  if (text === 'cluster') return { type: 'cluster', name: clusterName }
  const type = resourceTypes.find((each) => text.startsWith(`${each} `))
  const name = text.slice(text.indexOf(' ') + 1)
  return type === undefined || name === wildcard ? undefined : { type, name }
}

function fieldsOf(line: string): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(line)
    return typeof value === 'object' && value !== null ? { ...value } : {}
  } catch {
    return {}
  }
}
