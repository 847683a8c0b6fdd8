/**
 * The routing table: for each operation, its gRPC service and the role that handles it. The table determines which
 * listeners serve an operation and which component handles it (`node`), whether a broker forwards it
 * (`log/broker`), where the SDK sends it (`client`), and its gRPC service (`protocol/grpc`). README.md lists the
 * steps for adding an operation.
 */
import { type ApiName, type Apis } from './apis.ts'
import { schemaOperations } from '../../../features/schemas/core/api/schemas.ts'
import { tableOperations } from '../../../features/tables/core/api/tables.ts'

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
  | 'Tables'
  | 'Replication'
  | 'Cluster'
  | 'Mirrors'
  | 'Quorum'
  | 'Controller'

export interface Operation<A extends ApiName = ApiName> {
  readonly service: ServiceName
  /** A function if the role depends on the request. */
  readonly handledBy: HandlerRole | ((request: Apis[A]['request']) => BrokerRole)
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
  readonly isIdempotent?: true
}

const operations = {
  produce: { service: 'Log', handledBy: 'partition-leader' },
  fetch: { service: 'Log', handledBy: 'partition-leader', isRead: true },
  'list-offsets': { service: 'Log', handledBy: 'partition-leader', isRead: true },
  'offset-for-leader-epoch': { service: 'Log', handledBy: 'partition-leader', isRead: true },
  'delete-records': { service: 'Log', handledBy: 'partition-leader' },
  'restore-records': { service: 'Log', handledBy: 'partition-leader' },
  'describe-producers': { service: 'Log', handledBy: 'partition-leader', isRead: true },
  'init-producer-id': { service: 'Log', handledBy: 'any-broker' },

  'find-coordinator': { service: 'Groups', handledBy: 'any-broker', isRead: true },
  'consumer-group-heartbeat': { service: 'Groups', handledBy: 'group-coordinator' },
  'streams-group-heartbeat': { service: 'Groups', handledBy: 'group-coordinator' },
  'join-group': { service: 'Groups', handledBy: 'group-coordinator' },
  'sync-group': { service: 'Groups', handledBy: 'group-coordinator' },
  heartbeat: { service: 'Groups', handledBy: 'group-coordinator' },
  'leave-group': { service: 'Groups', handledBy: 'group-coordinator' },
  'commit-offsets': { service: 'Groups', handledBy: 'group-coordinator' },
  'fetch-offsets': { service: 'Groups', handledBy: 'group-coordinator', isRead: true },
  'delete-offsets': { service: 'Groups', handledBy: 'group-coordinator' },
  'describe-groups': { service: 'Groups', handledBy: 'group-coordinator', isRead: true },
  'list-groups': { service: 'Groups', handledBy: 'group-coordinator', isRead: true },
  'delete-groups': { service: 'Groups', handledBy: 'group-coordinator' },

  'share-group-heartbeat': { service: 'Queues', handledBy: 'group-coordinator' },
  'share-fetch': { service: 'Queues', handledBy: 'partition-leader' },
  'describe-share-offsets': { service: 'Queues', handledBy: 'group-coordinator', isRead: true },
  'alter-share-offsets': { service: 'Queues', handledBy: 'group-coordinator' },
  'describe-jobs': { service: 'Queues', handledBy: 'any-broker', isRead: true },
  // These go to the leader of the group's `__share_group_state` partition.
  'claim-share-state': { service: 'Queues', handledBy: 'partition-leader' },
  'save-share-state': { service: 'Queues', handledBy: 'partition-leader' },
  'reset-share-state': { service: 'Queues', handledBy: 'partition-leader' },
  'read-jobs': { service: 'Queues', handledBy: 'partition-leader', isRead: true },
  'count-records': { service: 'Queues', handledBy: 'partition-leader', isRead: true },
  'read-share-backlogs': { service: 'Queues', handledBy: 'partition-leader', isRead: true },

  'add-partitions-to-transaction': {
    service: 'Transactions',
    handledBy: 'transaction-coordinator',
  },
  'add-offsets-to-transaction': { service: 'Transactions', handledBy: 'transaction-coordinator' },
  'end-transaction': { service: 'Transactions', handledBy: 'transaction-coordinator' },
  'describe-transactions': {
    service: 'Transactions',
    handledBy: 'transaction-coordinator',
    isRead: true,
  },
  'list-transactions': {
    service: 'Transactions',
    handledBy: 'transaction-coordinator',
    isRead: true,
  },
  'abort-transaction': { service: 'Transactions', handledBy: 'transaction-coordinator' },
  'write-transaction-markers': { service: 'Transactions', handledBy: 'partition-leader' },

  'list-scheduled': { service: 'Scheduled', handledBy: 'partition-leader', isRead: true },
  'describe-scheduled': { service: 'Scheduled', handledBy: 'partition-leader', isRead: true },
  'change-scheduled': { service: 'Scheduled', handledBy: 'partition-leader' },
  'list-schedules': { service: 'Scheduled', handledBy: 'partition-leader', isRead: true },
  'change-schedule': { service: 'Scheduled', handledBy: 'partition-leader' },
  ...schemaOperations,
  ...tableOperations,

  'replica-fetch': { service: 'Replication', handledBy: 'partition-leader' },
  'read-range': { service: 'Replication', handledBy: 'any-broker', isRead: true },
  'probe-broker': { service: 'Replication', handledBy: 'any-broker', isRead: true },

  metadata: { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'describe-configs': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'describe-features': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'describe-log-dirs': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'describe-clients': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'describe-health': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'alter-replica-log-dirs': { service: 'Cluster', handledBy: 'any-broker', isIdempotent: true },
  'erase-deleted-records': { service: 'Cluster', handledBy: 'any-broker', isIdempotent: true },
  explain: { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'check-rights': { service: 'Cluster', handledBy: 'any-broker', isRead: true },
  'backup-step': { service: 'Cluster', handledBy: 'any-broker' },
  'create-topics': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'delete-topics': { service: 'Cluster', handledBy: 'active-controller', viaBrokers: true },
  'create-partitions': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'alter-configs': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'elect-leaders': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'alter-reassignments': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'list-reassignments': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'unregister-broker': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'demote-broker': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'restore-metadata': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'update-features': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'describe-acls': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'create-acls': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },
  'delete-acls': { service: 'Cluster', handledBy: 'active-controller', viaBrokers: true },
  'describe-resources': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'describe-users': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isRead: true,
  },
  'alter-users': {
    service: 'Cluster',
    handledBy: 'active-controller',
    viaBrokers: true,
    isIdempotent: true,
  },

  'start-mirror': { service: 'Mirrors', handledBy: 'any-broker', isIdempotent: true },
  'alter-mirror': { service: 'Mirrors', handledBy: 'active-controller', viaBrokers: true },
  'describe-mirrors': { service: 'Mirrors', handledBy: 'any-broker', isRead: true },
  'report-mirror': { service: 'Mirrors', handledBy: 'any-broker', isRead: true },
  'sync-mirror': { service: 'Mirrors', handledBy: 'active-controller' },
  'note-copies': { service: 'Mirrors', handledBy: 'active-controller' },

  vote: { service: 'Quorum', handledBy: 'voter' },
  'begin-quorum-epoch': { service: 'Quorum', handledBy: 'voter' },
  'end-quorum-epoch': { service: 'Quorum', handledBy: 'voter' },
  'quorum-fetch': { service: 'Quorum', handledBy: 'voter' },
  'fetch-snapshot': { service: 'Quorum', handledBy: 'voter', isRead: true },
  'describe-quorum': {
    service: 'Quorum',
    handledBy: 'quorum-leader',
    viaBrokers: true,
    isRead: true,
  },
  'add-voter': {
    service: 'Quorum',
    handledBy: 'quorum-leader',
    viaBrokers: true,
    isIdempotent: true,
  },
  'remove-voter': {
    service: 'Quorum',
    handledBy: 'quorum-leader',
    viaBrokers: true,
    isIdempotent: true,
  },

  'register-broker': { service: 'Controller', handledBy: 'active-controller' },
  'broker-heartbeat': { service: 'Controller', handledBy: 'active-controller' },
  'report-health': { service: 'Controller', handledBy: 'active-controller' },
  'alter-partition': { service: 'Controller', handledBy: 'active-controller' },
  'allocate-producer-ids': { service: 'Controller', handledBy: 'active-controller' },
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
    roles.some((role) => role === operations[api].handledBy)
  return apiNames.filter(hasRole)
}

/** Returns the operations that broker listeners serve: those that brokers handle or forward. */
export function apisOfBrokers(): readonly ApiName[] {
  const controllerApis = new Set<ApiName>(
    apisHandledBy('active-controller', 'quorum-leader', 'voter'),
  )
  return apiNames.filter((api) => !controllerApis.has(api) || operationOf(api).viaBrokers === true)
}
