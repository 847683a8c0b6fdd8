/**
 * Tells what an operator wants to know afterwards of a request: everything that it changed, with the entry that allowed it, and
 * everything that was refused. Requests that only read or write records leave no trace when they are allowed.
 */
import { type TopicId } from '../../base/id.ts'
import { type ApiName, type Apis } from '../api/apis.ts'
import { type ErrorCode, type ItemError, type Outcome } from '../api/error-code.ts'
import { scheduledTopic } from '../api/internal-topics.ts'
import { scheduleIdOf } from '../api/scheduled.ts'
import { type Acl, type AskedOperation, clusterName, type Resource } from '../security/acl.ts'
import { type Authorizer } from './authorizer.ts'
import { topicOfSubject } from './guards/schemas.ts'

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

interface Deed {
  readonly operation: AskedOperation
  readonly resource: Resource
  readonly detail?: string
}

type DeedsOf<A extends ApiName> = (
  request: Apis[A]['request'],
  nameOf: AnsweredRequest['nameOf'],
) => readonly Deed[]

const cluster: Resource = { type: 'cluster', name: clusterName }

function onTopic(operation: AskedOperation, name: string, detail?: string): Deed {
  return { operation, resource: { type: 'topic', name }, ...(detail !== undefined && { detail }) }
}

function onCluster(operation: AskedOperation, detail: string): Deed {
  return { operation, resource: cluster, detail }
}

function onSubject(operation: AskedOperation, subject: string | undefined, what: string): Deed {
  const [topic, detail] = [topicOfSubject(subject ?? ''), `${subject ?? 'all subjects'}: ${what}`]
  return topic === undefined ? onCluster('alter', detail) : onTopic(operation, topic, detail)
}

/** The changes that each request asks for, in the order of its answer. */
const deeds: { readonly [A in ApiName]?: DeedsOf<A> } = {
  'create-topics': ({ topics, validateOnly }) =>
    validateOnly ? [] : topics.map(({ name }) => onTopic('create', name)),
  'delete-topics': ({ names }) => names.map((name) => onTopic('delete', name)),
  'create-partitions': ({ topics, validateOnly }) =>
    validateOnly
      ? []
      : topics.map(({ name, partitionCount }) =>
          onTopic('alter', name, `${partitionCount} partitions`),
        ),
  'alter-configs': ({ resources, validateOnly }) =>
    validateOnly
      ? []
      : resources.map(({ resource: { type, name }, changes }) => {
          const keys = changes.map(({ key }) => key).join(', ')
          return type === 'topic' || type === 'group'
            ? { operation: 'alter-configs', resource: { type, name }, detail: keys }
            : onCluster('alter-configs', `${type} ${name}: ${keys}`)
        }),
  'delete-records': ({ partitions }, nameOf) =>
    partitions.map(({ topicId, partition, before }) =>
      onTopic('delete', nameOf(topicId) ?? topicId, `partition ${partition} before ${before}`),
    ),
  // Once for each partition, at its end: the requests before are as many as those of a producer.
  'restore-records': ({ topicId, partition, finalStart }, nameOf) =>
    finalStart === undefined
      ? []
      : [onTopic('write', nameOf(topicId) ?? topicId, `partition ${partition} restored`)],
  'change-scheduled': ({ partition, action, ids, topic = scheduledTopic }) =>
    ids.map((id) => onTopic('delete', topic, `${action} ${scheduleIdOf(partition, id)}`)),
  'delete-groups': ({ groupIds }) =>
    groupIds.map((name) => ({ operation: 'delete', resource: { type: 'group', name } })),
  'delete-offsets': ({ groupId: name }) => [
    { operation: 'delete', resource: { type: 'group', name }, detail: 'offsets' },
  ],
  'alter-share-offsets': ({ groupId: name }) => [
    { operation: 'alter', resource: { type: 'group', name }, detail: 'offsets' },
  ],
  'abort-transaction': ({ transactionalId: name }) => [
    { operation: 'write', resource: { type: 'transactional-id', name }, detail: 'abort' },
  ],
  'alter-replica-log-dirs': ({ moves }) =>
    moves.map(({ topic, partition, path }) =>
      onCluster('alter', `${topic}-${partition} to ${path}`),
    ),
  'alter-reassignments': ({ partitions }) =>
    partitions.map(({ topic, partition, replicas }) =>
      onCluster('alter', `${topic}-${partition} to ${replicas?.join(', ') ?? 'where it was'}`),
    ),
  'elect-leaders': ({ isUnclean }) => [
    onCluster('alter', isUnclean ? 'unclean leader election' : 'leader election'),
  ],
  'unregister-broker': ({ brokerId }) => [onCluster('alter', `broker ${brokerId} unregistered`)],
  'update-features': ({ updates, validateOnly }) =>
    validateOnly ? [] : updates.map(({ name, level }) => onCluster('alter', `${name}=${level}`)),
  'create-acls': ({ acls }) => acls.map((acl) => onCluster('alter', `added: ${entryText(acl)}`)),
  'delete-acls': ({ filters }) =>
    filters.map((filter) => onCluster('alter', `entries removed: ${JSON.stringify(filter)}`)),
  'alter-users': ({ changes }) =>
    changes.map(({ name, mechanism, credential }) =>
      onCluster(
        'alter',
        `user ${name}: ${mechanism} ${credential === undefined ? 'removed' : 'set'}`,
      ),
    ),
  'start-mirror': ({ settings: { from, topics } }) => [
    onCluster('alter', `mirror of ${topics} at ${from}`),
  ],
  'alter-mirror': ({ sourceId, action, topics }) => [
    onCluster('alter', `mirror of ${sourceId}: ${[action, ...topics].join(' ')}`),
  ],
  'register-schema': ({ subject }) => [onSubject('write', subject, 'schema registered')],
  'delete-schemas': ({ subject, version = 'all', isPermanent }) => [
    onSubject(
      'delete',
      subject,
      `versions deleted${isPermanent ? ' permanently' : ''}: ${version}`,
    ),
  ],
  'configure-schemas': ({ subject, settings, unset }) => [
    onSubject(
      'alter-configs',
      subject,
      unset === undefined ? JSON.stringify(settings) : `${unset} removed`,
    ),
  ],
  'take-over-schemas': ({ isUndone }) => [
    onCluster('alter', `schema registry ${isUndone ? 'off' : 'on'}`),
  ],
  'add-voter': ({ nodeId }) => [onCluster('alter', `voter ${nodeId} added`)],
  'remove-voter': ({ nodeId }) => [onCluster('alter', `voter ${nodeId} removed`)],
}

const refusals: ReadonlySet<ErrorCode> = new Set([
  'TOPIC_AUTHORIZATION_FAILED',
  'GROUP_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'TRANSACTIONAL_ID_AUTHORIZATION_FAILED',
])

interface Item {
  readonly error?: ItemError
}

/** Without an authorizer, everybody may do everything. */
export function auditEvents<A extends ApiName>(
  { api, request, outcome, principal, peer, nameOf }: AnsweredRequest<A>,
  authorizer: Authorizer | undefined,
): readonly AuditEvent[] {
  if (!outcome.ok) return refusals.has(outcome.code) ? [refused(outcome)] : []
  const items = itemsIn(outcome.value)
  const events = items.flatMap(({ error }) =>
    error !== undefined && refusals.has(error.code) ? [refused(error)] : [],
  )
  const asked = deeds[api]?.(request, nameOf) ?? []
  asked.forEach(({ operation, resource, detail }, index) => {
    if (items[index]?.error !== undefined) return
    events.push({
      isAllowed: true,
      operation,
      resource: resource.type === 'cluster' ? 'cluster' : `${resource.type} ${resource.name}`,
      ...(detail !== undefined && { detail }),
      by: reasonFor(authorizer, { principal, peer, operation, resource }),
    })
  })
  return events
}

/** The list of an answer, which goes by the items of the request. */
function itemsIn(answer: object): readonly Item[] {
  for (const value of Object.values(answer) as readonly unknown[])
    if (Array.isArray(value)) return value as readonly Item[]
  return []
}

const lackedRight = / lacks the right (\S+) on the (cluster|(?:topic|group|transactional id) .*)$/s

/** The sentence of `authorizer.ts` without its command, and the right that it names. */
function refused({ message }: Pick<ItemError, 'message'>): AuditEvent {
  const reason = message.replace(/\. This grants it: .*$/s, '')
  const [, operation, what = ''] = lackedRight.exec(reason) ?? []
  const resource = what.replace(/^transactional id/, 'transactional-id')
  return { isAllowed: false, ...(operation !== undefined && { operation, resource }), reason }
}

function reasonFor(
  authorizer: Authorizer | undefined,
  asked: Deed & { readonly principal: string; readonly peer: string },
): string {
  if (authorizer === undefined) return 'no authorizer'
  const found = authorizer.reasonFor(asked)
  if (typeof found === 'string') return found
  return entryText(found)
}

function entryText({ principal, permission, operation, host, ...of }: Acl): string {
  const name = of.patternType === 'prefixed' ? `${of.name}*` : of.name
  const from = host === '*' ? '' : ` from ${host}`
  return `${principal} ${permission} ${operation} ${of.resourceType} ${name}${from}`
}
