/**
 * Lists all operations between processes by name, and derives the types over which transports and handlers are written.
 * `operation.ts` says what an operation declares.
 */
import { alterPartition } from './alter-partition.ts'
import { brokerHeartbeat } from './broker-heartbeat.ts'
import { heartbeat, joinGroup, leaveGroup, syncGroup } from './classic-groups.ts'
import {
  alterConfigs,
  createPartitions,
  createTopics,
  deleteTopics,
  describeConfigs,
  electLeaders,
} from './cluster-admin.ts'
import {
  consumerGroupHeartbeat,
  deleteGroups,
  describeGroups,
  findCoordinator,
  listGroups,
} from './consumer-groups.ts'
import { deleteRecords } from './delete-records.ts'
import { describeProducers } from './describe-producers.ts'
import { explain } from './explain.ts'
import { describeFeatures, updateFeatures } from './features.ts'
import { fetch } from './fetch.ts'
import { commitOffsets, deleteOffsets, fetchOffsets } from './group-offsets.ts'
import { listOffsets } from './list-offsets.ts'
import { describeHealth } from './health.ts'
import { alterReplicaLogDirs, describeLogDirs, eraseDeletedRecords } from './log-directories.ts'
import { metadata } from './metadata.ts'
import { offsetForLeaderEpoch } from './offset-for-leader-epoch.ts'
import { produce } from './produce.ts'
import { allocateProducerIds, initProducerId } from './producer-ids.ts'
import {
  addVoter,
  beginQuorumEpoch,
  describeQuorum,
  endQuorumEpoch,
  fetchSnapshot,
  quorumFetch,
  removeVoter,
  vote,
} from './quorum.ts'
import { describeResources } from './describe-resources.ts'
import { alterReassignments, listReassignments } from './reassignments.ts'
import { registerBroker, unregisterBroker } from './register-broker.ts'
import { readRange } from './read-range.ts'
import { replicaFetch } from './replica-fetch.ts'
import {
  alterUsers,
  checkRights,
  createAcls,
  deleteAcls,
  describeAcls,
  describeUsers,
} from './security.ts'
import {
  abortTransaction,
  addOffsetsToTransaction,
  addPartitionsToTransaction,
  describeTransactions,
  endTransaction,
  listTransactions,
  writeTransactionMarkers,
} from './transactions.ts'
import { type Value } from './shape.ts'
import { demoteBroker, probeBroker, reportHealth } from './demotion.ts'
import { restoreMetadata } from './restore-metadata.ts'
import { describeClients } from './clients.ts'
import { featureOperations } from '../../../features/operations.ts'
import { type HandlerRole, type ControllerRole, type Operation } from './operation.ts'

export const apis = {
  produce,
  fetch,
  'list-offsets': listOffsets,
  'offset-for-leader-epoch': offsetForLeaderEpoch,
  'delete-records': deleteRecords,
  'describe-producers': describeProducers,
  'init-producer-id': initProducerId,

  'find-coordinator': findCoordinator,
  'consumer-group-heartbeat': consumerGroupHeartbeat,
  'join-group': joinGroup,
  'sync-group': syncGroup,
  heartbeat,
  'leave-group': leaveGroup,
  'commit-offsets': commitOffsets,
  'fetch-offsets': fetchOffsets,
  'delete-offsets': deleteOffsets,
  'describe-groups': describeGroups,
  'list-groups': listGroups,
  'delete-groups': deleteGroups,

  'add-partitions-to-transaction': addPartitionsToTransaction,
  'add-offsets-to-transaction': addOffsetsToTransaction,
  'end-transaction': endTransaction,
  'describe-transactions': describeTransactions,
  'list-transactions': listTransactions,
  'abort-transaction': abortTransaction,
  'write-transaction-markers': writeTransactionMarkers,

  'replica-fetch': replicaFetch,
  'read-range': readRange,
  'probe-broker': probeBroker,

  metadata,
  'describe-configs': describeConfigs,
  'describe-features': describeFeatures,
  'describe-log-dirs': describeLogDirs,
  'describe-clients': describeClients,
  'describe-health': describeHealth,
  'alter-replica-log-dirs': alterReplicaLogDirs,
  'erase-deleted-records': eraseDeletedRecords,
  explain,
  'check-rights': checkRights,
  'create-topics': createTopics,
  'delete-topics': deleteTopics,
  'create-partitions': createPartitions,
  'alter-configs': alterConfigs,
  'elect-leaders': electLeaders,
  'alter-reassignments': alterReassignments,
  'list-reassignments': listReassignments,
  'unregister-broker': unregisterBroker,
  'demote-broker': demoteBroker,
  'restore-metadata': restoreMetadata,
  'update-features': updateFeatures,
  'describe-acls': describeAcls,
  'create-acls': createAcls,
  'delete-acls': deleteAcls,
  'describe-resources': describeResources,
  'describe-users': describeUsers,
  'alter-users': alterUsers,

  vote,
  'begin-quorum-epoch': beginQuorumEpoch,
  'end-quorum-epoch': endQuorumEpoch,
  'quorum-fetch': quorumFetch,
  'fetch-snapshot': fetchSnapshot,
  'describe-quorum': describeQuorum,
  'add-voter': addVoter,
  'remove-voter': removeVoter,

  'register-broker': registerBroker,
  'broker-heartbeat': brokerHeartbeat,
  'report-health': reportHealth,
  'alter-partition': alterPartition,
  'allocate-producer-ids': allocateProducerIds,

  ...featureOperations,
}

/** Name of an operation. */
export type ApiName = keyof typeof apis

/** The request and response types of each operation. */
export type Apis = {
  readonly [A in ApiName]: {
    readonly request: Value<(typeof apis)[A]['request']>
    readonly response: Value<(typeof apis)[A]['response']>
  }
}

/** The names of the operations whose declarations match `Columns`. */
type ApisWith<Columns> = {
  [A in ApiName]: (typeof apis)[A] extends Columns ? A : never
}[ApiName]

/** Operations that one of these roles handles. */
export type HandledBy<Role extends HandlerRole> = ApisWith<{ readonly handledBy: Role }>

/** Operations that brokers handle without forwarding them to a controller. */
export type BrokerApi = Exclude<ApiName, HandledBy<ControllerRole>>

/**
 * Operations that are not routed to a partition leader: any broker handles or forwards them, or a coordinator handles
 * them.
 */
export type AnyBrokerApi =
  | Exclude<BrokerApi, HandledBy<'partition-leader'>>
  | ApisWith<{ readonly viaBrokers?: true }>

export const apiNames = Object.keys(apis) as readonly ApiName[]

export type OperationOf<A extends ApiName> = Operation<Apis[A]['request'], Apis[A]['response']>

const operations: { readonly [A in ApiName]: OperationOf<A> } = apis

export function operationOf<A extends ApiName>(api: A): OperationOf<A> {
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
