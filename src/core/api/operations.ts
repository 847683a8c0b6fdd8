/**
 * The one table of operations: a row says who answers one. Read from it: which listeners serve it and which
 * part of the node answers (`engine/node`), whether a broker passes it on (`engine/broker`), whom the SDK
 * asks (`engine/client`), its gRPC service (`edge/grpc`). A new operation is its row here, its types in
 * `apis.ts`, its handler, its mapping; the compiler asks for what is missing.
 */
import { type ApiName, type Apis } from './apis.ts'
import { schemaOperations } from './schemas.ts'

/**
 * The node that answers an operation: the one for a partition, a group or the whole cluster, or the one that
 * is asked.
 */
export type Answerer = BrokerRole | ControllerRole

/** Answered by a broker. */
type BrokerRole =
  | 'partition-leader'
  | 'any-broker'
  | 'group-coordinator'
  | 'transaction-coordinator'

/** Answered by a controller. The quorum's leader and the active controller are one node, but two parts of it. */
type ControllerRole = 'active-controller' | 'quorum-leader' | 'voter'

/** Groups of operations, each a gRPC service: for clients Log and Cluster, for nodes among themselves the others. */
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

/** A row of the table. */
export interface Operation<A extends ApiName = ApiName> {
  readonly service: ServiceName
  /** A function where the request decides it. */
  readonly answeredBy: Answerer | ((request: Apis[A]['request']) => BrokerRole)
  /**
   * Clients may ask any broker, which passes it on to the controller. Others reach controllers on their own
   * listeners only.
   */
  readonly viaBrokers?: true
  /** The operation changes nothing, so a caller without an answer may ask again. */
  readonly isRead?: true
  /**
   * A caller without an answer may ask again: the same request changes nothing the second time, though it may be refused
   * then. Deletions of topics, records and rights are not: a second one could take what was made since the first.
   */
  readonly isRepeatable?: true
}

/** Every operation. */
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
  // The partition is the group's in `__share_group_state`.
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

/** Names of the operations whose rows have these columns. */
type ApisWith<Columns> = {
  [A in ApiName]: (typeof operations)[A] extends Columns ? A : never
}[ApiName]

/** Operations that nodes in one of these roles answer. */
export type AnsweredBy<Role extends Answerer> = ApisWith<{ readonly answeredBy: Role }>

/** Operations that may change something. */
export type ChangingApi = Exclude<ApiName, ApisWith<{ readonly isRead: true }>>

/** Operations that brokers answer themselves. */
export type BrokerApi = Exclude<ApiName, AnsweredBy<ControllerRole>>

/** Operations that concern no single partition: any broker answers or passes them on, or the coordinator does. */
export type AnyBrokerApi =
  | Exclude<BrokerApi, AnsweredBy<'partition-leader'>>
  | ApisWith<{ readonly viaBrokers: true }>

/** Every operation. */
export const apiNames = Object.keys(operations) as readonly ApiName[]

/** The row of an operation. */
export function operationOf<A extends ApiName>(api: A): Operation<A> {
  return operations[api]
}

/** The operations that controllers in one of these roles answer. */
export function apisAnsweredBy<Role extends ControllerRole>(
  ...roles: readonly Role[]
): readonly AnsweredBy<Role>[] {
  const isTheirs = (api: ApiName): api is AnsweredBy<Role> =>
    roles.some((role) => role === operations[api].answeredBy)
  return apiNames.filter(isTheirs)
}

/** The operations on listeners of brokers: all that brokers answer or pass on. */
export function apisOfBrokers(): readonly ApiName[] {
  const others = new Set<ApiName>(apisAnsweredBy('active-controller', 'quorum-leader', 'voter'))
  return apiNames.filter((api) => !others.has(api) || operationOf(api).viaBrokers === true)
}
