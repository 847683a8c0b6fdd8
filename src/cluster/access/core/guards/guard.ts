/**
 * Defines `Guard`, the function that authorizes one API's requests before they are handled, and the building blocks of
 * guards. A guard allows the entire request, denies it, or allows part of it. In the last case only that part is
 * handled, and the response gets an error for each denied item.
 */
import { type PartitionIndex, type TopicId } from '../../../../base/id.ts'
import { type ApiName, type Apis } from '../../../../protocol/core/api/apis.ts'
import { type ItemError, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import {
  type RequestOperation,
  clusterName,
  type ResourceType,
} from '../../../../protocol/core/security/acl.ts'
import { type Access } from '../authorizer.ts'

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
export type Guard<A extends ApiName> = (
  access: Access,
  request: Apis[A]['request'],
) => Rejection | AllowedPart<Apis[A]['request'], Apis[A]['response']> | undefined

/** The guard of an API that requires no permission. */
export function allowAll(): undefined {
  return undefined
}

/** Requires a permission on the cluster. */
export function needsCluster(
  operation: RequestOperation,
): (access: Access) => Rejection | undefined {
  return (access) => access.denial(operation, { type: 'cluster', name: clusterName })
}

/** Requires a permission on the request's group. */
export function needsGroup(
  operation: RequestOperation,
): (access: Access, request: { readonly groupId: string }) => Rejection | undefined {
  return (access, { groupId }) => access.denial(operation, { type: 'group', name: groupId })
}

/** Requires Write on the request's transactional ID. */
export function needsTransaction(
  access: Access,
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
  access: Access,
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
export function mayDescribe(access: Access, type: ResourceType, name: string): boolean {
  return access.denial('describe', { type, name }) === undefined
}
