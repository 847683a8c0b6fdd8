/**
 * Defines `Guard`, the function that authorizes one API's requests before they are handled, and the building blocks of
 * guards. A guard allows the entire request, denies it, or allows part of it. In the last case only that part is
 * handled, and the response gets an error for each denied item.
 */
import { epoch, offset, type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type Caller } from '../security/acl-index.ts'
import { type ItemError, type Rejection } from './error-code.ts'
import {
  type ResourceType,
  type RequestOperation,
  type Resource,
  clusterName,
} from '../security/acl.ts'
import { present } from '../../../base/assert.ts'

/** The permissions of one caller. A method that returns a rejection returns undefined if the caller is allowed. */
export interface Permissions {
  readonly caller: Caller
  readonly denial: (operation: RequestOperation, resource: Resource) => Rejection | undefined
  readonly denialByTopicId: (operation: RequestOperation, id: TopicId) => Rejection | undefined
  /** Denies the auto-creation of a topic that does not exist. */
  readonly denialToCreate: (name: string) => Rejection | undefined
  /** Whether the topic does not exist and the caller may auto-create it. */
  readonly mayCreate: (name: string) => boolean
  /** Whether the caller may perform the operation on at least one resource of this type. */
  readonly mayOnAny: (operation: RequestOperation, type: ResourceType) => boolean
  readonly isScheduledTopic: (id: TopicId) => boolean
}

/** The part of a request that the caller is authorized for. */
export interface AllowedPart<Request, Response> {
  /** The request to handle. Absent if no allowed item is left. */
  readonly request?: Request
  /** Adds errors for the denied items to the response, or removes what the caller may not see. */
  readonly complete: (response: Response | undefined) => Response
  /** Removes information that the caller may not see from an error response. */
  readonly redact?: (rejection: Rejection) => Rejection
}

/** Returns undefined if the entire request is allowed. */
export type Guard<Request, Response> = (
  access: Permissions,
  request: Request,
) => Rejection | AllowedPart<Request, Response> | undefined

/** The guard of an API that requires no permission. */
export function allowAll(): undefined {
  return undefined
}

/** Requires a permission on the cluster. */
export function needsCluster(
  operation: RequestOperation,
): (access: Permissions) => Rejection | undefined {
  return (access) => access.denial(operation, { type: 'cluster', name: clusterName })
}

/** Requires a permission on the request's group. */
export function needsGroup(
  operation: RequestOperation,
): (access: Permissions, request: { readonly groupId: string }) => Rejection | undefined {
  return (access, { groupId }) => access.denial(operation, { type: 'group', name: groupId })
}

export const describesCluster = needsCluster('describe')
export const altersCluster = needsCluster('alter')
export const createsOnCluster = needsCluster('create')
/** For operations that only nodes call. They have this permission because they are super users. */
export const isNode = needsCluster('cluster-action')
export const readGroup = needsGroup('read')
export const describeGroup = needsGroup('describe')
export const deleteGroup = needsGroup('delete')

/** Requires Write on the request's transactional ID. */
export function needsTransaction(
  access: Permissions,
  { transactionalId }: { readonly transactionalId: string },
): Rejection | undefined {
  return access.denial('write', { type: 'transactional-id', name: transactionalId })
}

/** The items of a request, some of which were denied. */
interface SplitItems<Item, Denied> {
  readonly allowed: readonly Item[]
  /** Merges the errors of the denied items with the results of the allowed items, in request order. */
  readonly merge: <Full>(results: readonly Full[]) => readonly (Full | Denied)[]
}

/** Separates the allowed items from the denied ones. Returns undefined if no item is denied. */
export function splitAllowed<Item, Denied>(
  items: readonly Item[],
  denialOf: (item: Item) => Rejection | undefined,
  toDenied: (item: Item, error: ItemError) => Denied,
): SplitItems<Item, Denied> | undefined {
  // Most requests are fully allowed, so check that first without allocating an array.
  if (items.every((item) => denialOf(item) === undefined)) return undefined
  const denials = items.map(denialOf)
  return {
    allowed: items.filter((_, index) => denials[index] === undefined),
    merge: <Full>(results: readonly Full[]) => {
      let next = 0
      const merged = items.flatMap((item, index): readonly (Full | Denied)[] => {
        const rejection = denials[index]
        if (rejection === undefined) return results.slice(next, ++next)
        const { code, message } = rejection
        return [toDenied(item, { code, message })]
      })
      return [...merged, ...results.slice(next)]
    },
  }
}

export interface TopicIdPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Like `splitAllowed`, for partitions: each requires the permission on its topic. */
export function splitPartitions<Item extends TopicIdPartition, Denied>(
  access: Permissions,
  operation: RequestOperation,
  partitions: readonly Item[],
  toDenied: (topicPartition: TopicIdPartition, error: ItemError) => Denied,
): SplitItems<Item, Denied> | undefined {
  return splitAllowed(
    partitions,
    ({ topicId }) => access.denialByTopicId(operation, topicId),
    ({ topicId, partition }, error) => toDenied({ topicId, partition }, error),
  )
}

/** Whether the caller has Describe on the resource, and so may learn that it exists. */
export function mayDescribe(access: Permissions, type: ResourceType, name: string): boolean {
  return access.denial('describe', { type, name }) === undefined
}

interface WithPartitions<Item> {
  readonly partitions: readonly Item[]
}

/** Requires a permission on the topic of each partition. */
export function needsTopics<Denied>(
  operation: RequestOperation,
  toDenied: (topicPartition: TopicIdPartition, error: ItemError) => Denied,
): <Request extends WithPartitions<TopicIdPartition>>(
  access: Permissions,
  request: Request,
) => AllowedPart<Request, WithPartitions<Denied>> | undefined {
  return (access, request) => {
    const split = splitPartitions(access, operation, request.partitions, toDenied)
    if (split === undefined) return undefined
    const { allowed, merge } = split
    return {
      ...(allowed.length > 0 && { request: { ...request, partitions: allowed } }),
      complete: (response) => ({ partitions: merge(response?.partitions ?? []) }),
    }
  }
}

export const readTopics = needsTopics<TopicIdPartition & { readonly error?: ItemError }>(
  'read',
  (topicPartition, error) => ({
    ...topicPartition,
    error,
  }),
)

/**
 * A member of a consumer group or share group also needs Read on the topics that it subscribes to, because it is
 * assigned their partitions.
 */
export function subscribes(
  access: Permissions,
  request: { readonly groupId: string; readonly topicNames?: readonly string[] },
): Rejection | undefined {
  return readGroup(access, request) ?? readDenial(access, request.topicNames ?? [])
}

/**
 * Requires Read on every topic. A member that was assigned partitions it may not read would withhold them from the
 * other members.
 */
export function readDenial(access: Permissions, topics: readonly string[]): Rejection | undefined {
  return topics
    .map((name) => access.denial('read', { type: 'topic', name }))
    .find((denial) => denial !== undefined)
}

export function mayDescribeTopicId(access: Permissions, id: TopicId): boolean {
  return access.denialByTopicId('describe', id) === undefined
}

/** For a guard that always has its request handled, so that there is a response. */
export function requireResponse<T>(response: T | undefined): T {
  return present(response, 'a response to the allowed part of the request')
}

/** Placeholders in the result of a denied partition. */
export const zeroOffset = offset(0)
export const zeroEpoch = epoch(0)
