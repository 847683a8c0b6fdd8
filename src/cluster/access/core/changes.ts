/**
 * Lists the administrative changes that a completed request made, for `audit.ts`. The table's type requires a row for
 * every API that is not read-only, so a new API cannot be left out of the audit log.
 */
import { type TopicId } from '../../../base/id.ts'
import { type ApiName, type Apis } from '../../../protocol/core/api/apis.ts'
import { type ItemError } from '../../../protocol/core/api/error-code.ts'
import { scheduledTopic } from '../../../protocol/core/api/internal-topics.ts'
import { partitionKeyOf } from '../../../protocol/core/api/entry-limits.ts'
import { type MutatingApi } from '../../../protocol/core/api/operations.ts'
import { scheduleIdOf } from '../../../features/queues/core/api/scheduled.ts'
import { topicOfTable } from '../../../features/tables/core/api/tables.ts'
import {
  formatAcl,
  type RequestOperation,
  clusterName,
  type Resource,
} from '../../../protocol/core/security/acl.ts'
import { topicOfSubject } from '../../../features/schemas/core/guards/schemas.ts'
import { tableActionOperations } from '../../../features/tables/core/guards/tables.ts'

/** An administrative change and the permission that it requires. */
export interface AuditedChange {
  readonly operation: RequestOperation
  readonly resource: Resource
  readonly detail?: string
}

/** A request whose response has no top-level error. */
interface SuccessfulRequest<A extends ApiName> {
  readonly request: Apis[A]['request']
  readonly response: Apis[A]['response']
  readonly nameOf: (topicId: TopicId) => string | undefined
}

type ChangesOf<A extends ApiName> = (completed: SuccessfulRequest<A>) => readonly AuditedChange[]

interface Item {
  readonly error?: ItemError
}

const cluster: Resource = { type: 'cluster', name: clusterName }

export function onTopic(operation: RequestOperation, name: string, detail?: string): AuditedChange {
  return { operation, resource: { type: 'topic', name }, ...(detail !== undefined && { detail }) }
}

function onCluster(operation: RequestOperation, detail: string): AuditedChange {
  return { operation, resource: cluster, detail }
}

function onSubject(
  operation: RequestOperation,
  subject: string | undefined,
  description: string,
): AuditedChange {
  const [topic, detail] = [
    topicOfSubject(subject ?? ''),
    `${subject ?? 'all subjects'}: ${description}`,
  ]
  return topic === undefined ? onCluster('alter', detail) : onTopic(operation, topic, detail)
}

function onGroup(operation: RequestOperation, name: string, detail?: string): AuditedChange {
  return { operation, resource: { type: 'group', name }, ...(detail !== undefined && { detail }) }
}

/** Returns the request items that succeeded. `results` is in the same order as the items. */
function succeeded<T>(items: readonly T[], results: readonly Item[]): readonly T[] {
  return items.slice(0, results.length).filter((_, index) => results[index]?.error === undefined)
}

interface ChangedOffset {
  readonly topicId: TopicId
  readonly partition: number
  readonly offset?: number | undefined
}

/**
 * One change that covers all partitions, such as `offsets: orders-0 to 17, orders-1 removed`. Empty if there are no
 * partitions.
 */
function onOffsets(
  operation: RequestOperation,
  changed: readonly ChangedOffset[],
  {
    request,
    nameOf,
  }: Pick<SuccessfulRequest<ApiName>, 'nameOf'> & {
    readonly request: { readonly groupId: string }
  },
): readonly AuditedChange[] {
  const descriptions = changed.map(({ topicId, partition, offset }) => {
    const to = offset === undefined ? 'removed' : `to ${offset}`
    return `${nameOf(topicId) ?? topicId}-${partition} ${to}`
  })
  return descriptions.length === 0
    ? []
    : [onGroup(operation, request.groupId, `offsets: ${descriptions.join(', ')}`)]
}

/** Routine client traffic is not audited. */
const notAudited = (): readonly AuditedChange[] => []
/** Requests that only nodes may send are not audited: they carry out changes that were already requested. */
const interNode = notAudited

const changesByApi: { readonly [A in MutatingApi]: ChangesOf<A> } = {
  produce: notAudited,
  'init-producer-id': notAudited,
  'delete-records': ({ request, response, nameOf }) =>
    succeeded(request.partitions, response.partitions).map(({ topicId, partition, before }) =>
      onTopic('delete', nameOf(topicId) ?? topicId, `partition ${partition} before ${before}`),
    ),
  // Only the last request for each partition is audited. The earlier ones are as frequent as produce requests.
  'restore-records': ({ request: { topicId, partition, finalStart }, nameOf }) =>
    finalStart === undefined
      ? []
      : [onTopic('write', nameOf(topicId) ?? topicId, `partition ${partition} restored`)],

  'consumer-group-heartbeat': notAudited,
  'streams-group-heartbeat': notAudited,
  'join-group': notAudited,
  'sync-group': notAudited,
  heartbeat: notAudited,
  // An operator removes a static member by its instance ID, without a member ID.
  'leave-group': ({ request, response }) =>
    succeeded(request.members, response.members)
      .filter(({ memberId }) => memberId === '')
      .map(({ instanceId = '' }) => onGroup('read', request.groupId, `${instanceId} removed`)),
  // An offset reset is a commit by a non-member. Kafka consumers with manually assigned partitions send the same
  // request.
  'commit-offsets': (completed) => {
    const { member, transaction, partitions } = completed.request
    if (member !== undefined || transaction !== undefined) return []
    return onOffsets('read', succeeded(partitions, completed.response.partitions), completed)
  },
  'delete-offsets': (completed) =>
    onOffsets(
      'delete',
      succeeded(completed.request.partitions, completed.response.partitions),
      completed,
    ),
  'delete-groups': ({ request, response }) =>
    succeeded(request.groupIds, response.groups).map((name) => onGroup('delete', name)),

  'share-group-heartbeat': notAudited,
  // Of all acknowledgements, only `discard` and `retry` are administrative. With a report, a discard cancels one job.
  'share-fetch': ({ request, response, nameOf }) => {
    const discards = request.partitions.flatMap((at) =>
      at.acknowledgements
        .filter(({ type }) => type === 'discard' || type === 'retry')
        .map((ack) => ({ at, ...ack })),
    )
    if (discards.length === 0) return []
    const failed = new Set(
      response.partitions.filter((one) => one.acknowledgeError !== undefined).map(partitionKeyOf),
    )
    return discards
      .filter(({ at }) => !failed.has(partitionKeyOf(at)))
      .map(({ at: { topicId, partition }, type, first, last, report }) => {
        const name = `${nameOf(topicId) ?? topicId}-${partition}`
        if (type === 'retry')
          return onGroup('read', request.groupId, `retry the job at ${name} offset ${first}`)
        const detail =
          report === undefined
            ? `purge ${name} offsets ${first} to ${last}`
            : `cancel the job at ${name} offset ${first}`
        return onGroup('read', request.groupId, detail)
      })
  },
  'alter-share-offsets': (completed) => {
    const changed = succeeded(completed.request.partitions, completed.response.partitions).map(
      ({ startOffset: offset, ...topicPartition }) => ({ ...topicPartition, offset }),
    )
    const isSet = changed.some(({ offset }) => offset !== undefined)
    return onOffsets(isSet ? 'read' : 'delete', changed, completed)
  },
  'claim-share-state': interNode,
  'save-share-state': interNode,
  'reset-share-state': interNode,

  'add-partitions-to-transaction': notAudited,
  'add-offsets-to-transaction': notAudited,
  'end-transaction': notAudited,
  'abort-transaction': ({ request: { transactionalId: name } }) => [
    { operation: 'write', resource: { type: 'transactional-id', name }, detail: 'abort' },
  ],
  // Requests from transaction coordinators do not get here, because requests from nodes are never audited.
  'write-transaction-markers': ({ request, response }) => {
    const failed = new Set(
      response.failed.map(
        ({ producerId, topic, partition }) => `${producerId} ${partition} ${topic}`,
      ),
    )
    return request.markers.flatMap(({ producerId, isCommit, topics }) => {
      const description = `transaction of producer ${producerId} ${isCommit ? 'committed' : 'aborted'}`
      return topics.flatMap(({ topic, partitions }) =>
        partitions
          .filter((index) => !failed.has(`${producerId} ${index} ${topic}`))
          .map((index) =>
            onCluster(isCommit ? 'cluster-action' : 'alter', `${topic}-${index}: ${description}`),
          ),
      )
    })
  },

  'change-scheduled': ({ request, response }) => {
    const { partition, action, ids, deduplicationId, topic = scheduledTopic } = request
    if (request.releases !== undefined && response.changes.some(({ isDone }) => isDone))
      return [onTopic('delete', topic, 'release the deduplication IDs of discarded jobs')]
    const selected =
      deduplicationId === undefined
        ? ids.map((id) => scheduleIdOf(partition, id))
        : [deduplicationId]
    return selected
      .filter((_, index) => response.changes[index]?.isDone === true)
      .map((id) => onTopic('delete', topic, `${action} ${id}`))
  },
  'change-schedule': ({ request: { action, topic, schedule, validateOnly }, response }) =>
    validateOnly || response.outcome === 'unchanged' || response.outcome === 'missing'
      ? []
      : [
          onTopic(
            action === 'upsert' || action === 'run' ? 'write' : 'delete',
            topic,
            `${action} schedule ${schedule}`,
          ),
        ],

  'register-schema': ({ request }) => [onSubject('write', request.subject, 'schema registered')],
  'delete-schemas': ({ request: { subject, version = 'all', isPermanent } }) => [
    onSubject(
      'delete',
      subject,
      `versions deleted${isPermanent ? ' permanently' : ''}: ${version}`,
    ),
  ],
  'configure-schemas': ({ request: { subject, settings, unset } }) => [
    onSubject(
      'alter-configs',
      subject,
      unset === undefined ? JSON.stringify(settings) : `${unset} removed`,
    ),
  ],
  'take-over-schemas': ({ request: { isUndone } }) => [
    onCluster('alter', `schema registry ${isUndone ? 'off' : 'on'}`),
  ],

  'alter-table': ({ request: { name, action }, response }) =>
    response.isChanged
      ? [onTopic(tableActionOperations[action], topicOfTable(name), `${action} table ${name}`)]
      : [],
  'call-table-writer': interNode,

  'create-topics': ({ request: { topics, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : topics, response.topics).map(({ name }) =>
      onTopic('create', name),
    ),
  'delete-topics': ({ request, response }) =>
    succeeded(
      request.names,
      // A deletion that a broker has not confirmed in time is committed nevertheless.
      response.topics.map((one) => (one.error?.code === 'REQUEST_TIMED_OUT' ? {} : one)),
    ).map((name) => onTopic('delete', name)),
  'create-partitions': ({ request: { topics, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : topics, response.topics).map(({ name, partitionCount }) =>
      onTopic('alter', name, `${partitionCount} partitions`),
    ),
  'alter-configs': ({ request: { resources, validateOnly }, response }) =>
    succeeded(validateOnly ? [] : resources, response.resources).map(
      ({ resource: { type, name }, changes }) => {
        const keys = changes.map(({ key }) => key).join(', ')
        return type === 'topic' || type === 'group'
          ? { operation: 'alter-configs', resource: { type, name }, detail: keys }
          : onCluster('alter-configs', `${type} ${name}: ${keys}`)
      },
    ),
  'alter-replica-log-dirs': ({ request, response }) =>
    succeeded(request.moves, response.moves).map(({ topic, partition, path }) =>
      onCluster('alter', `${topic}-${partition} to ${path}`),
    ),
  'erase-deleted-records': ({ request, response }) =>
    request.ticket === response.ticket ? [] : [onCluster('alter', 'erasure of deleted records')],
  'alter-reassignments': ({ request, response }) =>
    succeeded(request.partitions, response.partitions).map(({ topic, partition, replicas }) =>
      onCluster(
        'alter',
        `${topic}-${partition} to ${replicas?.join(', ') ?? 'its original replicas'}`,
      ),
    ),
  'elect-leaders': ({ request: { isUnclean }, response }) =>
    response.partitions.some(({ error }) => error === undefined)
      ? [onCluster('alter', isUnclean ? 'unclean leader election' : 'leader election')]
      : [],
  'unregister-broker': ({ request }) => [
    onCluster('alter', `broker ${request.brokerId} unregistered`),
  ],
  'demote-broker': ({ request: { brokerId, isDemoted } }) => [
    onCluster('alter', `broker ${brokerId} ${isDemoted ? 'demoted' : 'reinstated'}`),
  ],
  'update-features': ({ request: { updates, validateOnly } }) =>
    (validateOnly ? [] : updates).map(({ name, level }) => onCluster('alter', `${name}=${level}`)),
  'restore-metadata': ({ request, response }) =>
    (request.validateOnly ? [] : response.restored).map((change) =>
      onCluster('alter', `restored: ${change}`),
    ),
  'create-acls': ({ request, response }) =>
    succeeded(request.acls, response.results).map((acl) =>
      onCluster('alter', `added: ${formatAcl(acl)}`),
    ),
  'delete-acls': ({ response }) =>
    response.results.flatMap(({ deleted }) =>
      deleted.map((acl) => onCluster('alter', `removed: ${formatAcl(acl)}`)),
    ),
  'alter-users': ({ request, response }) =>
    succeeded(request.changes, response.users).map(({ name, mechanism, credential }) =>
      onCluster(
        'alter',
        `user ${name}: ${mechanism} ${credential === undefined ? 'removed' : 'set'}`,
      ),
    ),

  'start-mirror': ({ request: { settings } }) => [
    onCluster('alter', `mirror of ${settings.topics} at ${settings.from}`),
  ],
  'alter-mirror': ({ request: { sourceId, action, topics } }) => [
    onCluster('alter', `mirror of ${sourceId}: ${[action, ...topics].join(' ')}`),
  ],
  'sync-mirror': interNode,
  'note-copies': interNode,
  'backup-step': interNode,

  'add-voter': ({ request }) => [onCluster('alter', `voter ${request.nodeId} added`)],
  'remove-voter': ({ request }) => [onCluster('alter', `voter ${request.nodeId} removed`)],
  vote: interNode,
  'begin-quorum-epoch': interNode,
  'end-quorum-epoch': interNode,
  'quorum-fetch': interNode,
  'replica-fetch': interNode,
  'register-broker': interNode,
  'broker-heartbeat': interNode,
  'alter-partition': interNode,
  'report-health': interNode,
  'allocate-producer-ids': interNode,
}

export function changesOf<A extends ApiName>(
  api: A,
  completed: SuccessfulRequest<A>,
): readonly AuditedChange[] {
  const rows: { readonly [B in ApiName]?: ChangesOf<B> } = changesByApi
  return rows[api]?.(completed) ?? []
}
