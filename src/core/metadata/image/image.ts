/**
 * The metadata image: the state of the cluster after all records of the metadata log up to one offset. It is
 * immutable; the next image shares with it everything that a delta did not change. Brokers, tools and the
 * controller read it; only `core/metadata/delta` makes new ones.
 */
import { type Acl } from '../../security/acl.ts'
import { type ScramCredential, type ScramMechanism } from '../../security/scram.ts'
import { type PersistentMap } from '../../../base/persistent-map.ts'
import {
  type BrokerEpoch,
  type DirectoryId,
  type Epoch,
  type IncarnationId,
  type NodeId,
  type Offset,
  type PartitionEpoch,
  type PartitionIndex,
  type TopicId,
} from '../../../base/id.ts'
import { type MirrorsImage } from './mirrors.ts'

/** The address of one listener of a broker (the shape of `core/api/endpoint.ts`). */
export interface ListenerEndpoint {
  readonly listener: string
  readonly host: string
  readonly port: number
}

/** Range of levels of a feature that a broker supports. */
export interface FeatureLevels {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** A log that was unclean when its broker registered (the shape of `core/api/register-broker.ts`). */
export interface UncleanReplica {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly reason: 'interval' | 'corrupt' | 'damaged'
  /** Epoch of the last batch that is left; absent when the log is empty. */
  readonly lastEpoch?: Epoch
  readonly endOffset: Offset
}

/** A registered broker. */
export interface BrokerRegistration {
  readonly id: NodeId
  /** Offset of its RegisterBroker record. */
  readonly epoch: BrokerEpoch
  readonly incarnationId: IncarnationId
  readonly endpoints: readonly ListenerEndpoint[]
  readonly rack?: string
  /** The first broker of its machine, if that is another one. */
  readonly machine?: NodeId
  /** The directories that are online. */
  readonly directoryIds: readonly DirectoryId[]
  readonly features: readonly FeatureLevels[]
  /** Unclean logs of this registration. A log leaves the list once its replica is in the ISR again. */
  readonly uncleanLogs: readonly UncleanReplica[]
  /** A fenced broker leads nothing and is in no ISR. */
  readonly isFenced: boolean
  readonly inControlledShutdown: boolean
  /** Offset of the latest record about this broker. */
  readonly changeOffset: Offset
}

/** A partition's replication state. */
export interface PartitionRegistration {
  /** The first is the preferred leader. */
  readonly replicas: readonly NodeId[]
  /** Directory of each replica, same order. */
  readonly directories: readonly DirectoryId[]
  readonly isr: readonly NodeId[]
  /** Eligible leader replicas (KIP-966): they are not in the ISR but have all records below the high watermark. */
  readonly elr: readonly NodeId[]
  /**
   * Replicas that were in the ISR or ELR when their logs became unclean, and are in neither since. One of
   * them may lead once ISR and ELR are empty.
   */
  readonly lastKnownElr: readonly NodeId[]
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
  /** Absent while the partition has no leader. */
  readonly leader?: NodeId
  /** Grows with every change of the leader, a restarted leader included. */
  readonly leaderEpoch: Epoch
  /** Grows with every change of this record. */
  readonly partitionEpoch: PartitionEpoch
  /** How many elections of this partition may have lost committed records. */
  readonly uncleanElectionCount: number
}

/** A topic; partition i is `partitions[i]`. */
export interface TopicImage {
  readonly id: TopicId
  readonly name: string
  readonly partitions: readonly PartitionRegistration[]
}

/** The credentials of a user, one a mechanism. */
export type UserCredentials = Readonly<Partial<Record<ScramMechanism, ScramCredential>>>

/** All metadata up to `offset`. */
export interface MetadataImage {
  /** Offset of the last record applied plus one; 0 for the empty image. */
  readonly offset: Offset
  /** Quorum epoch of that record. */
  readonly epoch: Epoch
  readonly brokers: PersistentMap<NodeId, BrokerRegistration>
  readonly topics: PersistentMap<TopicId, TopicImage>
  readonly topicIds: PersistentMap<string, TopicId>
  /** Keyed by `topic/NAME`, `broker/ID`, `cluster/`. */
  readonly configs: PersistentMap<string, Readonly<Record<string, string>>>
  /**
   * The configs of those who have quotas, keyed by `client/ID`, `user/NAME`, `user/NAME/client/ID`, `ip/ADDRESS`. They are
   * apart because every request asks whether there are any.
   */
  readonly quotas: PersistentMap<string, Readonly<Record<string, string>>>
  readonly features: PersistentMap<string, number>
  /** Producer ids below it are given away. */
  readonly nextProducerId: number
  readonly mirrors: MirrorsImage
  /** Keyed by `aclKey`. */
  readonly acls: PersistentMap<string, Acl>
  /** Users who can log in, by name. */
  readonly users: PersistentMap<string, UserCredentials>
}
