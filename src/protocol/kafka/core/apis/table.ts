/**
 * The table of Kafka APIs that Sluice serves. A listener serves an API if it has all the operations that the API needs.
 */
import { createAcls, deleteAcls, describeAcls } from './admin/acls.ts'
import {
  describeCluster,
  describeTopicPartitions,
  metadata,
  describeControllers,
} from './cluster.ts'
import {
  alterConfigs,
  describeConfigs,
  incrementalAlterConfigs,
  listConfigResources,
} from './admin/configs.ts'
import { alterClientQuotas, describeClientQuotas } from './admin/client-quotas.ts'
import { heartbeat, joinGroup, leaveGroup, syncGroup } from './classic-groups.ts'
import { consumerGroupHeartbeat } from './consumer-groups.ts'
import { findCoordinator } from './coordinators.ts'
import { updateFeatures, apiVersions } from './admin/features.ts'
import { fetch } from './fetch.ts'
import {
  consumerGroupDescribe,
  deleteGroups,
  describeGroups,
  listGroups,
} from './admin/group-admin.ts'
import { offsetCommit, offsetDelete, offsetFetch } from './group-offsets.ts'
import { listOffsets, offsetForLeaderEpoch, deleteRecords } from './partition-offsets.ts'
import { alterReplicaLogDirs, describeLogDirs } from './admin/log-dirs.ts'
import { produce } from './produce.ts'
import { describeQuorum, addRaftVoter, removeRaftVoter } from './admin/quorum.ts'
import {
  alterPartitionReassignments,
  listPartitionReassignments,
  unregisterBroker,
} from './admin/reassignments.ts'
import { type KafkaApi } from './plan.ts'
import {
  describeProducers,
  describeTransactions,
  listTransactions,
  writeTxnMarkers,
} from './admin/transaction-admin.ts'
import {
  addOffsetsToTxn,
  addPartitionsToTxn,
  endTxn,
  txnOffsetCommit,
  initProducerId,
} from './transactions.ts'
import {
  alterUserScramCredentials,
  describeUserScramCredentials,
  saslAuthenticate,
  saslHandshake,
} from './admin/users.ts'
import { createPartitions, createTopics, deleteTopics, electLeaders } from './admin/topics.ts'
import { featureKafkaApis } from '../../../../features/kafka.ts'

/** The APIs of controller listeners, for admin clients with `bootstrap.controllers` (KIP-919). */
export const controllerKafkaApis: readonly KafkaApi[] = [
  apiVersions,
  saslHandshake,
  saslAuthenticate,
  describeControllers,
  describeQuorum,
  addRaftVoter,
  removeRaftVoter,
  unregisterBroker,
  updateFeatures,
  describeConfigs,
  alterConfigs,
  incrementalAlterConfigs,
  electLeaders,
  alterPartitionReassignments,
  listPartitionReassignments,
  describeClientQuotas,
  alterClientQuotas,
  describeAcls,
  createAcls,
  deleteAcls,
  describeUserScramCredentials,
  alterUserScramCredentials,
]

/** The APIs of broker listeners. */
export const kafkaApis: readonly KafkaApi[] = [
  produce,
  fetch,
  listOffsets,
  metadata,
  apiVersions,
  createTopics,
  deleteTopics,
  deleteRecords,
  initProducerId,
  offsetForLeaderEpoch,
  findCoordinator,
  offsetCommit,
  offsetFetch,
  offsetDelete,
  joinGroup,
  syncGroup,
  heartbeat,
  leaveGroup,
  consumerGroupHeartbeat,
  consumerGroupDescribe,
  ...featureKafkaApis,
  describeGroups,
  listGroups,
  deleteGroups,
  addPartitionsToTxn,
  addOffsetsToTxn,
  endTxn,
  txnOffsetCommit,
  listTransactions,
  describeTransactions,
  describeProducers,
  writeTxnMarkers,
  describeConfigs,
  alterConfigs,
  alterReplicaLogDirs,
  describeLogDirs,
  createPartitions,
  electLeaders,
  alterPartitionReassignments,
  listPartitionReassignments,
  unregisterBroker,
  incrementalAlterConfigs,
  updateFeatures,
  describeClientQuotas,
  alterClientQuotas,
  describeAcls,
  createAcls,
  deleteAcls,
  describeUserScramCredentials,
  alterUserScramCredentials,
  saslHandshake,
  saslAuthenticate,
  describeQuorum,
  addRaftVoter,
  removeRaftVoter,
  describeCluster,
  listConfigResources,
  describeTopicPartitions,
]
