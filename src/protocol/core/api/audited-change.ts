/**
 * Defines `AuditedChange`, in which an operation reports what a completed request changed, and the building blocks of
 * such reports. `cluster/access/core/audit.ts` turns them into audit events.
 */
import { type ItemError } from './error-code.ts'
import { type RequestOperation, type Resource, clusterName } from '../security/acl.ts'
import { type TopicId } from '../../../base/id.ts'

/** An administrative change and the permission that it requires. */
export interface AuditedChange {
  readonly operation: RequestOperation
  readonly resource: Resource
  readonly detail?: string
}

/** A request whose response has no top-level error. */
export interface SuccessfulRequest<Request, Response> {
  readonly request: Request
  readonly response: Response
  readonly nameOf: (topicId: TopicId) => string | undefined
}

interface Item {
  readonly error?: ItemError
}

const cluster: Resource = { type: 'cluster', name: clusterName }

export function onTopic(operation: RequestOperation, name: string, detail?: string): AuditedChange {
  return { operation, resource: { type: 'topic', name }, ...(detail !== undefined && { detail }) }
}

export function onCluster(operation: RequestOperation, detail: string): AuditedChange {
  return { operation, resource: cluster, detail }
}

export function onGroup(operation: RequestOperation, name: string, detail?: string): AuditedChange {
  return { operation, resource: { type: 'group', name }, ...(detail !== undefined && { detail }) }
}

/** Returns the request items that succeeded. `results` is in the same order as the items. */
export function succeeded<T>(items: readonly T[], results: readonly Item[]): readonly T[] {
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
export function onOffsets(
  operation: RequestOperation,
  changed: readonly ChangedOffset[],
  { request, nameOf }: SuccessfulRequest<{ readonly groupId: string }, unknown>,
): readonly AuditedChange[] {
  const descriptions = changed.map(({ topicId, partition, offset }) => {
    const to = offset === undefined ? 'removed' : `to ${offset}`
    return `${nameOf(topicId) ?? topicId}-${partition} ${to}`
  })
  return descriptions.length === 0
    ? []
    : [onGroup(operation, request.groupId, `offsets: ${descriptions.join(', ')}`)]
}

/** For routine client traffic, and for requests of nodes, which carry out changes that were already requested. */
export function notAudited(): readonly AuditedChange[] {
  return []
}
