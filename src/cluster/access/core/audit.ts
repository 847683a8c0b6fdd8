/**
 * Derives the audit events of a completed request: every administrative change (its operation's `audit`) with the ACL that allowed
 * it, and every authorization failure. An allowed request that only produces or consumes records has no events.
 */
import { type TopicId } from '../../../base/id.ts'
import { type ApiName, type Apis, operationOf } from '../../../protocol/core/api/apis.ts'
import { type ItemError, type Outcome } from '../../../protocol/core/api/error-code.ts'
import { type Authorizer, resourceTypeOfDenial } from './authorizer.ts'
import { formatAcl } from '../../../protocol/core/security/acl.ts'
import { type AuditedChange, onTopic } from '../../../protocol/core/api/audited-change.ts'

/** One administrative change or one denied access. */
export interface AuditEvent {
  readonly isAllowed: boolean
  /** The ACL operation that was used or missing. */
  readonly operation?: string
  /** The resource that was changed or denied, such as `topic orders`. */
  readonly resource?: string
  readonly detail?: string
  /** The ACL that allowed the change, as text, or the reason why none was needed. */
  readonly by?: string
  /** Why access was denied. */
  readonly reason?: string
}

/** A request with its outcome and its caller. */
export interface CompletedRequest<A extends ApiName = ApiName> {
  readonly api: A
  readonly request: Apis[A]['request']
  readonly outcome: Outcome<Apis[A]['response']>
  readonly principal: string
  readonly peer: string
  readonly nameOf: (topicId: TopicId) => string | undefined
}

type Caller = Pick<CompletedRequest, 'principal' | 'peer'>

/** Returns the audit events of a request. `authorizer` is undefined if authorization is disabled. */
export function auditEvents<A extends ApiName>(
  completed: CompletedRequest<A>,
  authorizer: Authorizer | undefined,
): readonly AuditEvent[] {
  const { api, request, outcome, nameOf } = completed
  if (!outcome.ok) return isDenial(outcome) ? [deniedEvent(outcome)] : []
  const changes = operationOf(api).audit?.({ request, response: outcome.value, nameOf }) ?? []
  return [
    ...deniedItems(outcome.value).map(deniedEvent),
    ...changes.map((change) => allowedEvent(change, completed, authorizer)),
  ]
}

/**
 * The event for a topic that was created automatically because the caller used it or named it in a Streams topology.
 */
export function topicCreatedEvent(
  name: string,
  caller: Caller,
  authorizer: Authorizer | undefined,
): AuditEvent {
  return allowedEvent(
    onTopic('create', name, 'created automatically on first use'),
    caller,
    authorizer,
  )
}

/** Returns the authorization errors of the items in a response's arrays. */
export function deniedItems(response: object): readonly ItemError[] {
  const denials: ItemError[] = []
  for (const list of Object.values(response) as readonly unknown[]) {
    if (!Array.isArray(list)) continue
    for (const { error } of list as readonly { readonly error?: ItemError }[])
      if (error !== undefined && isDenial(error)) denials.push(error)
  }
  return denials
}

function isDenial({ code }: ItemError): boolean {
  return resourceTypeOfDenial(code) !== undefined
}

function allowedEvent(
  { operation, resource, detail }: AuditedChange,
  { principal, peer }: Caller,
  authorizer: Authorizer | undefined,
): AuditEvent {
  const grant = authorizer?.reasonFor({ principal, peer, operation, resource }) ?? 'no authorizer'
  return {
    isAllowed: true,
    operation,
    resource: resource.type === 'cluster' ? 'cluster' : `${resource.type} ${resource.name}`,
    ...(detail !== undefined && { detail }),
    by: typeof grant === 'string' ? grant : formatAcl(grant),
  }
}

const missingPermissionPattern =
  / lacks the permission (\S+) on the (cluster|(?:topic|group|transactional id) .*)$/s

/**
 * Turns an error message of `authorizer.ts` into an event: strips the suggested command and extracts the missing
 * permission.
 */
export function deniedEvent({ message }: Pick<ItemError, 'message'>): AuditEvent {
  const reason = message.replace(/\. To grant it, run: .*$/s, '')
  const [, operation, resourceText = ''] = missingPermissionPattern.exec(reason) ?? []
  const resource = resourceText.replace(/^transactional id/, 'transactional-id')
  return { isAllowed: false, ...(operation !== undefined && { operation, resource }), reason }
}
