/**
 * Computes the operations that a client is authorized to perform on a resource, which describe requests can include
 * (KIP-430).
 */
import { type TopicNames } from '../../../core/api/topic-names.ts'
import {
  type RequestOperation,
  type Resource,
  type ResourceType,
} from '../../../core/security/acl.ts'
import { operationNumbers } from '../../../core/security/wire-codes.ts'

/** The operations that Kafka supports for each resource type. */
const operationsOf: Readonly<Record<ResourceType, readonly RequestOperation[]>> = {
  topic: [
    ...(['read', 'write', 'create', 'delete', 'alter', 'describe'] as const),
    ...(['describe-configs', 'alter-configs'] as const),
  ],
  group: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
  cluster: [
    ...(['create', 'alter', 'describe', 'cluster-action'] as const),
    ...(['describe-configs', 'alter-configs', 'idempotent-write'] as const),
  ],
  'transactional-id': ['write', 'describe'],
}

/** Returns a bit field in which bit N is set if the client is authorized for the operation with Kafka's code N. */
export function authorizedOperations(
  { rejectionTo }: Pick<TopicNames, 'rejectionTo'>,
  resource: Resource,
): number {
  return operationsOf[resource.type]
    .filter((operation) => rejectionTo?.(operation, resource) === undefined)
    .reduce((bits, operation) => bits | (1 << operationNumbers[operation]), 0)
}
