/**
 * Maps each API to its authorization guard, following Kafka's table of operations and resources. APIs that only nodes
 * call require `cluster-action`, which nodes have because they are super users.
 */
import { type ApiName } from '../../../../protocol/core/api/apis.ts'
import * as cluster from './cluster.ts'
import * as groups from './groups.ts'
import { type Guard, needsCluster, needsTransaction, allowAll } from './guard.ts'
import * as log from './log.ts'
import * as scheduled from '../../../../features/queues/core/guards/scheduled.ts'
import * as shareGroups from '../../../../features/queues/core/guards/share-groups.ts'
import * as tables from '../../../../features/tables/core/guards/tables.ts'
import * as transactions from './transactions.ts'
import { schemaGuards } from '../../../../features/schemas/core/guards/schemas.ts'

const describesCluster = needsCluster('describe')
const altersCluster = needsCluster('alter')
const isNode = needsCluster('cluster-action')

export const guards: { readonly [A in ApiName]: Guard<A> } = {
  produce: log.produce,
  fetch: log.fetch,
  'list-offsets': log.listOffsets,
  'offset-for-leader-epoch': log.offsetForLeaderEpoch,
  'delete-records': log.deleteRecords,
  'restore-records': log.restoreRecords,
  'describe-producers': log.describeProducers,
  'init-producer-id': log.initProducerId,

  'find-coordinator': groups.findCoordinator,
  'consumer-group-heartbeat': groups.subscribes,
  'streams-group-heartbeat': groups.streamsGroupHeartbeat,
  'join-group': groups.groupMember,
  'sync-group': groups.groupMember,
  heartbeat: groups.groupMember,
  'leave-group': groups.groupMember,
  'commit-offsets': groups.commitOffsets,
  'fetch-offsets': groups.fetchOffsets,
  'delete-offsets': groups.deleteOffsets,
  'describe-groups': groups.describeGroups,
  'list-groups': groups.listGroups,
  'delete-groups': groups.deleteGroups,

  'share-group-heartbeat': groups.subscribes,
  'share-fetch': shareGroups.shareFetch,
  'describe-share-offsets': shareGroups.describeShareOffsets,
  'alter-share-offsets': shareGroups.alterShareOffsets,
  'claim-share-state': isNode,
  'save-share-state': isNode,
  'reset-share-state': isNode,
  'describe-jobs': shareGroups.describeJobs,
  'read-jobs': isNode,
  'count-records': isNode,
  'read-share-backlogs': isNode,

  'add-partitions-to-transaction': transactions.addPartitions,
  'add-offsets-to-transaction': transactions.addOffsets,
  'end-transaction': needsTransaction,
  'describe-transactions': transactions.describeTransactions,
  'list-transactions': transactions.listTransactions,
  'abort-transaction': needsTransaction,
  'write-transaction-markers': transactions.writeMarkers,

  'list-scheduled': scheduled.list,
  'describe-scheduled': scheduled.describe,
  'change-scheduled': scheduled.change,
  'list-schedules': scheduled.listSchedules,
  'change-schedule': scheduled.changeSchedule,
  ...schemaGuards,

  'list-tables': tables.list,
  'describe-tables': tables.describe,
  'load-table': tables.load,
  'alter-table': tables.alter,
  'call-table-writer': isNode,

  'replica-fetch': isNode,
  'read-range': isNode,
  'probe-broker': isNode,

  metadata: cluster.metadata,
  'describe-configs': cluster.describeConfigs,
  'describe-features': allowAll,
  'describe-log-dirs': describesCluster,
  'describe-clients': describesCluster,
  'describe-health': cluster.describeHealth,
  'alter-replica-log-dirs': altersCluster,
  'erase-deleted-records': altersCluster,
  explain: cluster.explain,
  'check-rights': cluster.checkRights,
  'backup-step': isNode,
  'create-topics': cluster.createTopics,
  'delete-topics': cluster.deleteTopics,
  'create-partitions': cluster.createPartitions,
  'alter-configs': cluster.alterConfigs,
  'elect-leaders': altersCluster,
  'alter-reassignments': altersCluster,
  'list-reassignments': describesCluster,
  'unregister-broker': altersCluster,
  'demote-broker': altersCluster,
  'restore-metadata': altersCluster,
  'update-features': altersCluster,
  'describe-acls': describesCluster,
  'create-acls': altersCluster,
  'delete-acls': altersCluster,
  'describe-resources': cluster.describeResources,
  'describe-users': describesCluster,
  'alter-users': altersCluster,

  'start-mirror': altersCluster,
  'alter-mirror': altersCluster,
  'describe-mirrors': describesCluster,
  'report-mirror': isNode,
  'sync-mirror': isNode,
  'note-copies': isNode,

  vote: isNode,
  'begin-quorum-epoch': isNode,
  'end-quorum-epoch': isNode,
  'quorum-fetch': isNode,
  'fetch-snapshot': isNode,
  'describe-quorum': describesCluster,
  'add-voter': altersCluster,
  'remove-voter': altersCluster,

  'register-broker': isNode,
  'broker-heartbeat': isNode,
  'alter-partition': isNode,
  'report-health': isNode,
  'allocate-producer-ids': isNode,
}
