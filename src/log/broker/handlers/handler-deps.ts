/**
 * The dependencies of the request handlers. `broker.ts` builds them once, and `dispatch.ts` passes them to each
 * handler.
 */
import { type GroupCoordinator } from '../../coordinators/group-coordinator.ts'
import { type TransactionCoordinator } from '../../coordinators/transaction-coordinator.ts'
import { type MirrorManager } from '../../../features/mirrors/broker/mirror-manager.ts'
import { type BackupManager } from '../../../features/tiered-storage/broker/backup/backup-manager.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { type ShareCoordinator } from '../../../features/queues/broker/share/share-coordinator.ts'
import { type SharePartitionManager } from '../../../features/queues/broker/share/share-partition-manager.ts'
import { type Tables } from '../../../features/tables/broker/table-wiring.ts'
import { type MissingTopicLog } from './missing-topic-log.ts'
import { type PeerMetadata } from '../health/peer-metadata.ts'
import { type LogCleaner } from '../../partitions/log-cleaner.ts'
import { type DemotedReplicas } from '../../replication/demoted-replicas.ts'
import { type ErasureManager } from '../erasure-manager.ts'

/** Adds the coordinators, which are built on top of the broker's other components. */
export interface HandlerDeps extends BrokerDeps {
  readonly transactionTimeoutMsMax: number
  readonly peerMetadata: PeerMetadata
  readonly missingTopics: MissingTopicLog
  readonly mirrors: MirrorManager
  readonly backups: BackupManager
  readonly tables: Tables
  readonly cleaner: LogCleaner
  readonly erasure: ErasureManager
  readonly demotedReplicas: DemotedReplicas
  readonly groups: GroupCoordinator
  readonly shares: {
    readonly coordinator: ShareCoordinator
    readonly leader: SharePartitionManager
  }
  readonly transactions: TransactionCoordinator
}
