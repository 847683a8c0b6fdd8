/**
 * A guard looks at a request before anybody answers it. The caller may do all of it, nothing of it, or a part:
 * then only that part is asked for, and the answer gets an error for each of the other items.
 */
import { type PartitionIndex, type TopicId } from '../../../base/id.ts'
import { type ApiName, type Apis } from '../../api/apis.ts'
import { type ItemError, type Refusal } from '../../api/error-code.ts'
import { type AskedOperation, clusterName, type ResourceType } from '../../security/acl.ts'
import { type Access } from '../authorizer.ts'

/** The part of a request that its caller may have. */
export interface AllowedPart<Request, Response> {
  /** Absent when nothing is left to ask for. */
  readonly request?: Request
  /** Completes the answer with errors, or leaves out what the caller may not see. */
  readonly complete: (response: Response | undefined) => Response
  /** Removes from an error response what the caller may not see. */
  readonly redact?: (refusal: Refusal) => Refusal
}

/** Undefined when the caller may do all of it. */
export type Guard<A extends ApiName> = (
  access: Access,
  request: Apis[A]['request'],
) => Refusal | AllowedPart<Apis[A]['request'], Apis[A]['response']> | undefined

/** Everybody may ask for it. */
export function open(): undefined {
  return undefined
}

/** A right on the cluster is needed. */
export function needsCluster(operation: AskedOperation): (access: Access) => Refusal | undefined {
  return (access) => access.refusal(operation, { type: 'cluster', name: clusterName })
}

/** A right on the group of the request is needed. */
export function needsGroup(
  operation: AskedOperation,
): (access: Access, request: { readonly groupId: string }) => Refusal | undefined {
  return (access, { groupId }) => access.refusal(operation, { type: 'group', name: groupId })
}

/** The right to write under the transactional id of the request is needed. */
export function needsTransaction(
  access: Access,
  { transactionalId }: { readonly transactionalId: string },
): Refusal | undefined {
  return access.refusal('write', { type: 'transactional-id', name: transactionalId })
}

/** A list of items of which some are refused. */
interface Sorted<Item, Answer> {
  readonly allowed: readonly Item[]
  /** Puts the refused items between the answers to the allowed ones, in the order of the request. */
  readonly weave: <Full>(answers: readonly Full[]) => readonly (Full | Answer)[]
}

/** Sorts out the items that are refused; undefined when none is. */
export function sortOut<Item, Answer>(
  items: readonly Item[],
  refusalOf: (item: Item) => Refusal | undefined,
  refused: (item: Item, error: ItemError) => Answer,
): Sorted<Item, Answer> | undefined {
  // Most requests are allowed as they are: those cost no list.
  if (items.every((item) => refusalOf(item) === undefined)) return undefined
  const refusals = items.map(refusalOf)
  return {
    allowed: items.filter((_, index) => refusals[index] === undefined),
    weave: <Full>(answers: readonly Full[]) => {
      let next = 0
      const woven = items.flatMap((item, index): readonly (Full | Answer)[] => {
        const refusal = refusals[index]
        if (refusal === undefined) return answers.slice(next, ++next)
        const { code, message } = refusal
        return [refused(item, { code, message })]
      })
      return [...woven, ...answers.slice(next)]
    },
  }
}

/** A partition by the id of its topic. */
export interface TopicIdPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
}

/** Sorts out the partitions of a request on whose topics the caller lacks a right. */
export function sortPartitions<Item extends TopicIdPartition, Answer>(
  access: Access,
  operation: AskedOperation,
  partitions: readonly Item[],
  refused: (place: TopicIdPartition, error: ItemError) => Answer,
): Sorted<Item, Answer> | undefined {
  return sortOut(
    partitions,
    ({ topicId }) => access.refusalAt(operation, topicId),
    ({ topicId, partition }, error) => refused({ topicId, partition }, error),
  )
}

/** Whether the caller may know of a resource at all. */
export function maySee(access: Access, type: ResourceType, name: string): boolean {
  return access.refusal('describe', { type, name }) === undefined
}
