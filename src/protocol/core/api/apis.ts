/**
 * The table of all inter-process operations, with the request and response shapes of each. Transports and handlers are
 * typed over this table, and the gRPC mapping is derived from it.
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
import { backupStep } from '../../../features/tiered-storage/core/api/backup.ts'
import { restoreRecords } from '../../../features/tiered-storage/core/api/restore-records.ts'
import { describeProducers } from './describe-producers.ts'
import { explain } from './explain.ts'
import { describeFeatures, updateFeatures } from './features.ts'
import { fetch } from './fetch.ts'
import { commitOffsets, deleteOffsets, fetchOffsets } from './group-offsets.ts'
import { listOffsets } from './list-offsets.ts'
import { describeHealth } from './health.ts'
import { alterReplicaLogDirs, describeLogDirs, eraseDeletedRecords } from './log-directories.ts'
import { metadata } from './metadata.ts'
import {
  alterMirror,
  describeMirrors,
  noteCopies,
  reportMirror,
  startMirror,
  syncMirror,
} from '../../../features/mirrors/core/api/mirrors.ts'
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
  changeScheduled,
  describeScheduled,
  listScheduled,
} from '../../../features/queues/core/api/scheduled.ts'
import { changeSchedule, listSchedules } from '../../../features/queues/core/api/schedules.ts'
import {
  alterUsers,
  checkRights,
  createAcls,
  deleteAcls,
  describeAcls,
  describeUsers,
} from './security.ts'
import {
  alterShareOffsets,
  claimShareState,
  describeShareOffsets,
  resetShareState,
  saveShareState,
  shareFetch,
  shareGroupHeartbeat,
  readShareBacklogs,
} from '../../../features/queues/core/api/share-groups.ts'
import { countRecords } from '../../../features/queues/core/api/count-records.ts'
import { describeJobs } from '../../../features/queues/core/api/jobs.ts'
import { streamsGroupHeartbeat } from '../../../features/streams/core/api/streams-groups.ts'
import {
  abortTransaction,
  addOffsetsToTransaction,
  addPartitionsToTransaction,
  describeTransactions,
  endTransaction,
  listTransactions,
  writeTransactionMarkers,
} from './transactions.ts'
import { type Kind, type Value } from './shape.ts'
import { schemaApis } from '../../../features/schemas/core/api/schemas.ts'
import { tableApis } from '../../../features/tables/core/api/tables.ts'
import { demoteBroker, probeBroker, reportHealth } from './demotion.ts'
import { restoreMetadata } from './restore-metadata.ts'
import { describeClients } from './clients.ts'

export const apis = {
  produce,
  fetch,
  'list-offsets': listOffsets,
  'offset-for-leader-epoch': offsetForLeaderEpoch,
  'delete-records': deleteRecords,
  'restore-records': restoreRecords,
  'describe-producers': describeProducers,
  'find-coordinator': findCoordinator,
  'consumer-group-heartbeat': consumerGroupHeartbeat,
  'streams-group-heartbeat': streamsGroupHeartbeat,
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
  'share-group-heartbeat': shareGroupHeartbeat,
  'share-fetch': shareFetch,
  'describe-share-offsets': describeShareOffsets,
  'alter-share-offsets': alterShareOffsets,
  'claim-share-state': claimShareState,
  'save-share-state': saveShareState,
  'reset-share-state': resetShareState,
  'describe-jobs': describeJobs,
  'read-jobs': describeJobs,
  'count-records': countRecords,
  'read-share-backlogs': readShareBacklogs,
  'add-partitions-to-transaction': addPartitionsToTransaction,
  'add-offsets-to-transaction': addOffsetsToTransaction,
  'end-transaction': endTransaction,
  'describe-transactions': describeTransactions,
  'list-transactions': listTransactions,
  'abort-transaction': abortTransaction,
  'write-transaction-markers': writeTransactionMarkers,
  'list-scheduled': listScheduled,
  'describe-scheduled': describeScheduled,
  'change-scheduled': changeScheduled,
  'list-schedules': listSchedules,
  'change-schedule': changeSchedule,
  'replica-fetch': replicaFetch,
  'read-range': readRange,
  metadata,
  'create-topics': createTopics,
  'delete-topics': deleteTopics,
  'create-partitions': createPartitions,
  'alter-configs': alterConfigs,
  'describe-configs': describeConfigs,
  'elect-leaders': electLeaders,
  'unregister-broker': unregisterBroker,
  'demote-broker': demoteBroker,
  'probe-broker': probeBroker,
  'report-health': reportHealth,
  'alter-reassignments': alterReassignments,
  'list-reassignments': listReassignments,
  'describe-features': describeFeatures,
  'update-features': updateFeatures,
  'restore-metadata': restoreMetadata,
  'init-producer-id': initProducerId,
  'allocate-producer-ids': allocateProducerIds,
  'describe-log-dirs': describeLogDirs,
  'describe-health': describeHealth,
  'describe-clients': describeClients,
  'alter-replica-log-dirs': alterReplicaLogDirs,
  'erase-deleted-records': eraseDeletedRecords,
  explain,
  'check-rights': checkRights,
  'backup-step': backupStep,
  'describe-acls': describeAcls,
  'create-acls': createAcls,
  'delete-acls': deleteAcls,
  'describe-resources': describeResources,
  'describe-users': describeUsers,
  'alter-users': alterUsers,
  'start-mirror': startMirror,
  'alter-mirror': alterMirror,
  'describe-mirrors': describeMirrors,
  'report-mirror': reportMirror,
  'sync-mirror': syncMirror,
  'note-copies': noteCopies,
  ...schemaApis,
  ...tableApis,
  'register-broker': registerBroker,
  'broker-heartbeat': brokerHeartbeat,
  'alter-partition': alterPartition,
  vote,
  'begin-quorum-epoch': beginQuorumEpoch,
  'end-quorum-epoch': endQuorumEpoch,
  'quorum-fetch': quorumFetch,
  'fetch-snapshot': fetchSnapshot,
  'describe-quorum': describeQuorum,
  'add-voter': addVoter,
  'remove-voter': removeVoter,
} as const satisfies Record<string, { readonly request: Kind; readonly response: Kind }>

/** Name of an operation. */
export type ApiName = keyof typeof apis

/** The request and response types of each operation. */
export type Apis = {
  readonly [A in ApiName]: {
    readonly request: Value<(typeof apis)[A]['request']>
    readonly response: Value<(typeof apis)[A]['response']>
  }
}
