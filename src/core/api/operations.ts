/**
 * The routing table: for each operation, its gRPC service and the role that handles it. The table determines which
 * listeners serve an operation and which component handles it (`engine/node`), whether a broker forwards it
 * (`engine/broker`), where the SDK sends it (`engine/client`), and its gRPC service (`edge/grpc`). README.md lists the
 * steps for adding an operation.
 */
import { type ApiName, type Apis } from './apis.ts'
import { schemaOperations } from './schemas.ts'

/** The role of the node that handles an operation. */
export type HandlerRole = BrokerRole | ControllerRole

type BrokerRole =
  | 'partition-leader'
  | 'any-broker'
  | 'group-coordinator'
  | 'transaction-coordinator'

/** The quorum leader and the active controller are the same node, but different components of it. */
type ControllerRole = 'active-controller' | 'quorum-leader' | 'voter'

/** The gRPC services. Replication and Controller are only for traffic between nodes. */
export type ServiceName =
  | 'Log'
  | 'Groups'
  | 'Queues'
  | 'Transactions'
  | 'Scheduled'
  | 'Schemas'
  | 'Replication'
  | 'Cluster'
  | 'Mirrors'
  | 'Quorum'
  | 'Controller'

export interface Operation<A extends ApiName = ApiName> {
  readonly service: ServiceName
  /** A function if the role depends on the request. */
  readonly answeredBy: HandlerRole | ((request: Apis[A]['request']) => BrokerRole)
  /**
   * Clients may send the request to any broker, which forwards it to the controller. Other controller operations are
   * served only on controller listeners.
   */
  readonly viaBrokers?: true
  /** The operation is read-only, so a caller that received no response may retry. */
  readonly isRead?: true
  /**
   * A caller that received no response may retry: a duplicate changes nothing, although it may be rejected. Deletions
   * of topics, records and ACLs are not idempotent, because a retry could delete something that was created after the
   * first attempt.
   */
  readonly isRepeatable?: true
}

const operations = {
  produce: { service: 'Log', answeredBy: 'partition-leader' },
  fetch: { service: 'Log', answeredBy: 'partition-leader', isRead: true },
  'list-offsets': { service: 'Log', answeredBy: 'partition-leader', isRead: true },
  'offset-for-leader-epoch': { service: 'Log', answeredBy: 'partition-leader', isRead: true },
  'delete-records': { service: 'Log', answeredBy: 'partition-leader' },
  'restore-records': { service: 'Log', answeredBy: 'partition-leader' },
  'describe-producers': { service: 'Log', answeredBy: 'partition-leader', isRead: true },
  'init-producer-id': { service: 'Log', answeredBy: 'any-broker' },

  'find-coordinator': { service: 'Groups', answeredBy: 'any-broker', isRead: true },
  'consumer-group-heartbeat': { service: 'Groups', answeredBy: 'group-coordinator' },
  'streams-group-heartbeat': { service: 'Groups', answeredBy: 'group-coordinator' },
  'join-group': { service: 'Groups', answeredBy: 'group-coordinator' },
  'sync-group': { service: 'Groups', answeredBy: 'group-coordinator' },
  heartbeat: { service: 'Groups', answeredBy: 'group-coordinator' },
  'leave-group': { service: 'Groups', answeredBy: 'group-coordinator' },
  'commit-offsets': { service: 'Groups', answeredBy: 'group-coordinator' },
  'fetch-offsets': { service: 'Groups', answeredBy: 'group-coordinator', isRead: true },
  'delete-offsets': { service: 'Groups', answeredBy: 'group-coordinator' },
  'describe-groups': { service: 'Groups', answeredBy: 'group-coordinator', isRead: true },
  'list-groups': { service: 'Groups', answeredBy: 'group-coordinator', isRead: true },
  'delete-groups': { service: 'Groups', answeredBy: 'group-coordinator' },

  'share-group-heartbeat': { service: 'Queues', answeredBy: 'group-coordinator' },
  'share-fetch': { service: 'Queues', answeredBy: 'partition-leader' },
  'describe-share-offsets': { service: 'Queues', answeredBy: 'group-coordinator', isRead: true },
  'alter-share-offsets': { service: 'Queues', answeredBy: 'group-coordinator' },
  // These go to the leader of the group's `__share_group_state` partition.
  'claim-share-state': { service: 'Queues', answeredBy: 'partition-leader' },
  'save-share-state': { service: 'Queues', answeredBy: 'partition-leader' },
  'reset-share-state': { service: 'Queues', answeredBy: 'partition-leader' },

  'add-partitions-to-transaction': {
    service: 'Transactions',
    answeredBy: 'transaction-coordinator',
  },
  'add-offsets-to-transaction': { service: 'Transactions', answeredBy: 'transaction-coordinator' },
  'end-transaction': { service: 'Transactions', answeredBy: 'transaction-coordinator' },
  'describe-transactions': {
    service: 'Transactions',
    answeredBy: 'transaction-coordinator',
    isRead: true,
  },
  'list-transactions': {
    service: 'Transactions',
    answeredBy: 'transaction-coordinator',
    isRead: true,
  },
  'abort-transaction': { service: 'Transactions', answeredBy: 'transaction-coordinator' },
  'write-transaction-markers': { service: 'Transactions', answeredBy: 'partition-leader' },

  'list-scheduled': { service: 'Scheduled', answeredBy: 'partition-leader', isRead: true },
  'change-scheduled': { service: 'Scheduled', answeredBy: 'partition-leader' },
  ...schemaOperations,

  'replica-fetch': { service: 'Replication', answeredBy: 'partition-leader' },

  metadata: { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'describe-configs': { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'describe-features': { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'describe-log-dirs': { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'alter-replica-log-dirs': { service: 'Cluster', answeredBy: 'any-broker', isRepeatable: true },
  explain: { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'check-rights': { service: 'Cluster', answeredBy: 'any-broker', isRead: true },
  'create-topics': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'delete-topics': { service: 'Cluster', answeredBy: 'active-controller', viaBrokers: true },
  'create-partitions': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'alter-configs': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'elect-leaders': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'alter-reassignments': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'list-reassignments': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'unregister-broker': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'update-features': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'describe-acls': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'create-acls': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },
  'delete-acls': { service: 'Cluster', answeredBy: 'active-controller', viaBrokers: true },
  'describe-users': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'alter-users': {
    service: 'Cluster',
    answeredBy: 'active-controller',
    viaBrokers: true,
    isRepeatable: true,
  },

  'start-mirror': { service: 'Mirrors', answeredBy: 'any-broker', isRepeatable: true },
  'alter-mirror': { service: 'Mirrors', answeredBy: 'active-controller', viaBrokers: true },
  'describe-mirrors': { service: 'Mirrors', answeredBy: 'any-broker', isRead: true },
  'report-mirror': { service: 'Mirrors', answeredBy: 'any-broker', isRead: true },
  'sync-mirror': { service: 'Mirrors', answeredBy: 'active-controller' },
  'note-copies': { service: 'Mirrors', answeredBy: 'active-controller' },

  vote: { service: 'Quorum', answeredBy: 'voter' },
  'begin-quorum-epoch': { service: 'Quorum', answeredBy: 'voter' },
  'end-quorum-epoch': { service: 'Quorum', answeredBy: 'voter' },
  'quorum-fetch': { service: 'Quorum', answeredBy: 'voter' },
  'fetch-snapshot': { service: 'Quorum', answeredBy: 'voter', isRead: true },
  'describe-quorum': {
    service: 'Quorum',
    answeredBy: 'quorum-leader',
    viaBrokers: true,
    isRead: true,
  },
  'add-voter': {
    service: 'Quorum',
    answeredBy: 'quorum-leader',
    viaBrokers: true,
    isRepeatable: true,
  },
  'remove-voter': {
    service: 'Quorum',
    answeredBy: 'quorum-leader',
    viaBrokers: true,
    isRepeatable: true,
  },

  'register-broker': { service: 'Controller', answeredBy: 'active-controller' },
  'broker-heartbeat': { service: 'Controller', answeredBy: 'active-controller' },
  'alter-partition': { service: 'Controller', answeredBy: 'active-controller' },
  'allocate-producer-ids': { service: 'Controller', answeredBy: 'active-controller' },
} as const satisfies { readonly [A in ApiName]: Operation<A> }

/** The names of the operations whose rows match `Columns`. */
type ApisWith<Columns> = {
  [A in ApiName]: (typeof operations)[A] extends Columns ? A : never
}[ApiName]

/** Operations that one of these roles handles. */
export type HandledBy<Role extends HandlerRole> = ApisWith<{ readonly handledBy: Role }>

/** Operations that are not read-only. */
export type MutatingApi = Exclude<ApiName, ApisWith<{ readonly isRead: true }>>

/** Operations that brokers handle without forwarding them to a controller. */
export type BrokerApi = Exclude<ApiName, HandledBy<ControllerRole>>

/**
 * Operations that are not routed to a partition leader: any broker handles or forwards them, or a coordinator handles
 * them.
 */
export type AnyBrokerApi =
  | Exclude<BrokerApi, HandledBy<'partition-leader'>>
  | ApisWith<{ readonly viaBrokers: true }>

export const apiNames = Object.keys(operations) as readonly ApiName[]

export function operationOf<A extends ApiName>(api: A): Operation<A> {
  return operations[api]
}

/** Returns the operations that one of these controller roles handles. */
export function apisHandledBy<Role extends ControllerRole>(
  ...roles: readonly Role[]
): readonly HandledBy<Role>[] {
  const hasRole = (api: ApiName): api is HandledBy<Role> =>
    roles.some((role) => role === operations[api].answeredBy)
  return apiNames.filter(hasRole)
}

/** Returns the operations that broker listeners serve: those that brokers handle or forward. */
export function apisOfBrokers(): readonly ApiName[] {
  const controllerApis = new Set<ApiName>(
    apisHandledBy('active-controller', 'quorum-leader', 'voter'),
  )
  return apiNames.filter((api) => !controllerApis.has(api) || operationOf(api).viaBrokers === true)
}
