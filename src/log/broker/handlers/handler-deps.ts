/**
 * The dependencies of the request handlers. `broker.ts` builds them once, and `dispatch.ts` passes them to each
 * handler.
 */
import { type MissingTopicLog } from './missing-topic-log.ts'
import { type PeerMetadata } from '../health/peer-metadata.ts'
import { type LogCleaner } from '../../partitions/log-cleaner.ts'
import { type DemotedReplicas } from '../../replication/demoted-replicas.ts'
import { type ErasureManager } from '../replicas/erasure-manager.ts'
import { type ServiceDeps } from '../broker-feature.ts'

/** Adds the components that only the broker's own handlers use. */
export interface HandlerDeps extends ServiceDeps {
  readonly transactionTimeoutMsMax: number
  readonly peerMetadata: PeerMetadata
  readonly missingTopics: MissingTopicLog
  readonly cleaner: LogCleaner
  readonly erasure: ErasureManager
  readonly demotedReplicas: DemotedReplicas
}
