/**
 * Tells what an operator wants to know afterwards of a request: everything that it changed (`deeds.ts`), with the entry that allowed it, and
 * everything that was refused. Requests that only read or write records leave no trace when they are allowed.
 */
import { type TopicId } from '../../base/id.ts'
import { type ApiName, type Apis } from '../api/apis.ts'
import { type ErrorCode, type ItemError, type Outcome } from '../api/error-code.ts'
import { type Authorizer } from './authorizer.ts'
import { type Deed, deedsOf, entryText, onTopic } from './deeds.ts'

/** One change, or one refusal. */
export interface AuditEvent {
  readonly isAllowed: boolean
  /** The right that was used, or lacked. */
  readonly operation?: string
  /** The thing that was changed, or refused: `topic orders`. */
  readonly resource?: string
  readonly detail?: string
  /** The entry that allowed it, in words. */
  readonly by?: string
  /** Why it was refused. */
  readonly reason?: string
}

/** A request that was answered. */
export interface AnsweredRequest<A extends ApiName = ApiName> {
  readonly api: A
  readonly request: Apis[A]['request']
  readonly outcome: Outcome<Apis[A]['response']>
  readonly principal: string
  readonly peer: string
  readonly nameOf: (topicId: TopicId) => string | undefined
}

const refusals: ReadonlySet<ErrorCode> = new Set([
  'TOPIC_AUTHORIZATION_FAILED',
  'GROUP_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
])

type Caller = Pick<AnsweredRequest, 'principal' | 'peer'>

/** Without an authorizer, everybody may do everything. */
export function auditEvents<A extends ApiName>(
  answered: AnsweredRequest<A>,
  authorizer: Authorizer | undefined,
): readonly AuditEvent[] {
  const { api, request, outcome, nameOf } = answered
  if (!outcome.ok) return refusals.has(outcome.code) ? [refused(outcome)] : []
  const deeds = deedsOf(api, { request, response: outcome.value, nameOf })
  return [...refusalsIn(outcome.value), ...deeds.map((deed) => allowed(deed, answered, authorizer))]
}

/** A topic was made because the caller used it, or named it in a topology. */
export function topicMade(
  name: string,
  caller: Caller,
  authorizer: Authorizer | undefined,
): AuditEvent {
  return allowed(onTopic('create', name, 'created automatically on first use'), caller, authorizer)
}

/** The refused items in all lists of an answer. */
function refusalsIn(answer: object): readonly AuditEvent[] {
  const events: AuditEvent[] = []
  for (const list of Object.values(answer) as readonly unknown[]) {
    if (!Array.isArray(list)) continue
    for (const { error } of list as readonly { readonly error?: ItemError }[])
      if (error !== undefined && refusals.has(error.code)) events.push(refused(error))
  }
  return events
}

function allowed(
  { operation, resource, detail }: Deed,
  { principal, peer }: Caller,
  authorizer: Authorizer | undefined,
): AuditEvent {
  const found = authorizer?.reasonFor({ principal, peer, operation, resource }) ?? 'no authorizer'
  return {
    isAllowed: true,
    operation,
    resource: resource.type === 'cluster' ? 'cluster' : `${resource.type} ${resource.name}`,
    ...(detail !== undefined && { detail }),
    by: typeof found === 'string' ? found : entryText(found),
  }
}

/** A controller of an older release says "right" and "This grants it" in its responses to forwarded requests. */
const lackedRight =
  / lacks the (?:permission|right) (\S+) on the (cluster|(?:topic|group|transactional id) .*)$/s

/** The sentence of `authorizer.ts` without its command, and the right that it names. */
export function refused({ message }: Pick<ItemError, 'message'>): AuditEvent {
  const reason = message.replace(/\. (?:To grant it, run|This grants it): .*$/s, '')
  const [, operation, what = ''] = lackedRight.exec(reason) ?? []
  const resource = what.replace(/^transactional id/, 'transactional-id')
  return { isAllowed: false, ...(operation !== undefined && { operation, resource }), reason }
}
