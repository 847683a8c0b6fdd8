/**
 * Defines `Operation`: everything about one request between processes except its handler. Listeners, authorization, the
 * audit log, quotas, forwarding, the SDK's routing and the gRPC mapping all read these declarations through `apis.ts`.
 * Two rules need code that a declaration may not import: `node/listeners` limits the consumer protocol inside `join-group`
 * and `sync-group`, and `cluster/access/core/mutations.ts` counts partition mutations against the image.
 */
import { type Guard, type TopicIdPartition } from './guards.ts'
import { type AuditedChange, type SuccessfulRequest } from './audited-change.ts'
import { type Rejection } from './error-code.ts'
import { type PartitionIndex } from '../../../base/id.ts'
import { type Kind, type Value } from './shape.ts'
/** The role of the node that handles an operation. */
export type HandlerRole = BrokerRole | ControllerRole

type BrokerRole =
  | 'partition-leader'
  | 'any-broker'
  | 'group-coordinator'
  | 'transaction-coordinator'

/** The quorum leader and the active controller are the same node, but different components of it. */
export type ControllerRole = 'active-controller' | 'quorum-leader' | 'voter'

/** The gRPC services. Replication and Controller are only for traffic between nodes. */
export type ServiceName =
  | 'Log'
  | 'Groups'
  | 'Queues'
  | 'Transactions'
  | 'Scheduled'
  | 'Schemas'
  | 'Tables'
  | 'Replication'
  | 'Cluster'
  | 'Mirrors'
  | 'Quorum'
  | 'Controller'

/** Where a request goes, and whether it may be sent again. */
interface Route {
  readonly service: ServiceName
  readonly handledBy: HandlerRole
  /**
   * Clients may send the request to any broker, which forwards it to the controller. Other controller operations are
   * served only on controller listeners.
   */
  readonly viaBrokers?: boolean
  /** The operation is read-only, so a caller that received no response may retry. */
  readonly isRead?: true
  /**
   * A caller that received no response may retry: a duplicate changes nothing, although it may be rejected. Deletions
   * of topics, records and ACLs are not idempotent, because a retry could delete something that was created after the
   * first attempt.
   */
  readonly isIdempotent?: true
  /** The name of the gRPC method. By default it is named after the operation: `CreateTopics` for `create-topics`. */
  readonly method?: string
  /**
   * Requests share one gRPC stream instead of being unary calls. With `also`, the unary method has a streaming twin,
   * such as `StreamEndTransaction`, which the SDK and the nodes use.
   */
  readonly stream?: 'only' | 'also'
  /** A request or its response can occupy a slow link for a long time. */
  readonly carriesRecords?: true
}

/** Returns these partitions of a topic, or all of them. Empty if the topic does not exist. */
export type PartitionsOf = (
  topic: string,
  indexes?: readonly PartitionIndex[],
) => readonly TopicIdPartition[]

/** What a node applies around the handler. `scripts/entry/bundle-client.js` leaves this code out of the client package. */
interface Policy<Request, Response> {
  /** Authorizes a request. A broker does so before it forwards it, because the controller sees only the broker. */
  readonly permission: Guard<Request, Response>
  /** Rejects a request that has too many expensive entries (`entry-limits.ts`). */
  readonly limit?: (request: Request) => Rejection | undefined
  /**
   * The partitions that a request addresses. A broker holds the request while it becomes their leader. Undefined if the
   * request is never held.
   */
  readonly addresses?:
    | ((request: Request, partitionsOf: PartitionsOf) => readonly TopicIdPartition[])
    | undefined
  /** The administrative changes that a request made, for the audit log. */
  readonly audit?: (completed: SuccessfulRequest<Request, Response>) => readonly AuditedChange[]
  /** The operation auto-creates the topics that it names. Its response does not show that, so the handler reports it. */
  readonly createsTopics?: true
  /**
   * Exempts the operation from `string-check.ts`, as reads are. A deletion must accept any name that is stored. Schemas
   * and the certificates of a mirror are long, and no Kafka response contains them.
   */
  readonly acceptsAnyString?: true
  /** A string field that the handler validates, because it returns a specific error code per item. */
  readonly stringCheckedByHandler?: string
  /** The quota on the number of these requests. */
  readonly requestQuota?: 'producer_ids_rate' | 'offset_commits_rate'
  /** What a request counts against `producer_byte_rate`. */
  readonly writtenBytes?: (request: Request) => number
  /** What the response to a consumer's fetch counts against `consumer_byte_rate`. */
  readonly readBytes?: (response: Response) => number
  /** Narrows a fetch that must be handled even if its caller is over `consumer_byte_rate`. */
  readonly withinQuota?: (
    request: Request,
    quota: { readonly bytesMax: number; readonly isExceeded: boolean },
  ) => Request
}

export interface Operation<Request, Response> extends Route, Policy<Request, Response> {
  readonly request: Kind
  readonly response: Kind
}

/** An operation with the exact types of its shapes and its route, from which `apis.ts` derives its types. */
export interface Declaration<
  Request extends Kind,
  Response extends Kind,
  Role extends HandlerRole,
  ViaBrokers extends boolean,
>
  extends Route, Policy<NoInfer<Value<Request>>, NoInfer<Value<Response>>> {
  readonly request: Request
  readonly response: Response
  readonly handledBy: Role
  readonly viaBrokers?: ViaBrokers
}

/** An operation that can change something cannot be left out of the audit log by mistake. */
type Audited = { readonly isRead: true } | { readonly audit: unknown }

/** An operation of partition leaders must say whether it waits for a new leader. */
type Addressed =
  | { readonly handledBy: Exclude<HandlerRole, 'partition-leader'> }
  | { readonly addresses: unknown }

/** Declares an operation. Its functions get their types from its shapes. */
export function defineOperation<
  Request extends Kind,
  Response extends Kind,
  Role extends HandlerRole,
  ViaBrokers extends boolean = false,
>(
  declaration: Declaration<Request, Response, Role, ViaBrokers> & Audited & Addressed,
): Declaration<Request, Response, Role, ViaBrokers> {
  return declaration
}

/** The `addresses` of a request that lists its partitions. */
export function listedPartitions(request: {
  readonly partitions: readonly TopicIdPartition[]
}): readonly TopicIdPartition[] {
  return request.partitions
}
