/**
 * Finds missing ACLs from the denials in the audit log, for `sluice acl suggest`. Audit records are untrusted, because
 * any user who may write to the audit topic can forge one. Commands are therefore built from validated fields and never
 * copied from a record.
 */
import {
  type Acl,
  type RequestOperation,
  requestOperations,
  clusterName,
  wildcardPrincipal,
  type Resource,
  type ResourceType,
  resourceTypes,
  wildcard,
} from '../../../protocol/core/security/acl.ts'
import { AclIndex, type Caller } from '../../../protocol/core/security/acl-index.ts'
import { grantCommand, hostOf } from './authorizer.ts'

/** A permission that was denied and is still missing. */
export interface Suggestion {
  readonly principal: string
  readonly operation: RequestOperation
  readonly resourceType: ResourceType
  readonly name: string
  readonly refusalCount: number
  /** A deny ACL matches, so running the command would not help. */
  readonly isDenied: boolean
  readonly command: string
}

export class Suggestions {
  readonly #acls: AclIndex
  readonly #principal: string | undefined
  readonly #byCommand = new Map<string, Suggestion>()

  /** `acls` are the current ACLs. If `principal` is undefined, the denials of all principals are collected. */
  constructor(acls: readonly Acl[], principal: string | undefined) {
    this.#acls = new AclIndex(acls)
    this.#principal = principal
  }

  /** Adds one audit record. Anything other than a denial for a missing permission is ignored. */
  add(line: string): void {
    const denial = parseDenial(line)
    if (denial === undefined) return
    const { principal, operation, resource } = denial
    if (principal !== (this.#principal ?? principal)) return
    if (this.#acls.decide(denial, operation, resource) === 'allowed') return
    const command = grantCommand(principal, operation, resource)
    this.#byCommand.set(command, {
      principal,
      operation,
      resourceType: resource.type,
      name: resource.name,
      refusalCount: (this.#byCommand.get(command)?.refusalCount ?? 0) + 1,
      isDenied: this.#acls.isDenied(denial, operation, resource),
      command,
    })
  }

  /** Returns the suggestions, sorted by command. */
  all(): readonly Suggestion[] {
    return [...this.#byCommand.values()].sort((left, right) =>
      left.command < right.command ? -1 : 1,
    )
  }
}

interface DeniedAccess extends Caller {
  readonly operation: RequestOperation
  readonly resource: Resource
}

function parseDenial(line: string): DeniedAccess | undefined {
  const { isAllowed, principal, host, operation: operationName, resource: text } = fieldsOf(line)
  if (isAllowed !== false || typeof principal !== 'string' || principal === wildcardPrincipal)
    return undefined
  if (typeof host !== 'string' || typeof text !== 'string') return undefined
  // Reject control characters, so that a command stays on one line.
  if (/\p{Cc}/u.test(principal + text)) return undefined
  const operation = requestOperations.find((name) => name === operationName)
  const resource = parseResource(text)
  if (operation === undefined || resource === undefined) return undefined
  return { principal, host: hostOf(host), operation, resource }
}

/** Rejects the name `*`: a group can have that name, but an ACL for it would match every group. */
function parseResource(text: string): Resource | undefined {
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
