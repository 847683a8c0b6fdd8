/**
 * The metadata image: the cluster's state after all records of the metadata log up to one offset, as in Kafka's
 * `MetadataImage`. It is immutable, and shares everything unchanged with the next image. Brokers, tools and the
 * controller read it; only `cluster/metadata/core/delta` creates new ones.
 */
import { type Acl } from '../../../../protocol/core/security/acl.ts'
import {
  type ScramCredential,
  type ScramMechanism,
} from '../../../../protocol/core/security/scram.ts'
import { type PersistentMap } from '../../../../base/persistent-map.ts'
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
} from '../../../../base/id.ts'
import { type MirrorsImage } from './mirrors.ts'

/**
 * `sluice quorum recover` raises a partition's epochs to a multiple of this. It exceeds the number of changes that one
 * partition can see while a controller's metadata replica lags.
 */
export const recoveryEpochStep = 1_000_000

/** The address of one broker listener. Same shape as in `protocol/core/api/endpoint.ts`. */
export interface ListenerEndpoint {
  readonly listener: string
  readonly host: string
  readonly port: number
}

/** The range of levels that a broker supports for a feature. */
export interface FeatureLevels {
  readonly name: string
  readonly min: number
  readonly max: number
}

/** A log that was unclean when its broker registered. Same shape as in `protocol/core/api/register-broker.ts`. */
export interface UncleanReplica {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly reason: 'interval' | 'corrupt' | 'damaged'
  /** Leader epoch of the last remaining batch. Absent if the log is empty. */
  readonly lastEpoch?: Epoch
  readonly endOffset: Offset
}

export interface BrokerRegistration {
  readonly id: NodeId
  /** The offset of the broker's RegisterBroker record. */
  readonly epoch: BrokerEpoch
  readonly incarnationId: IncarnationId
  readonly endpoints: readonly ListenerEndpoint[]
  readonly rack?: string
  /** The ID of the first broker on this broker's host. Absent for the first broker itself. */
  readonly machine?: NodeId
  /** The online log directories. */
  readonly directoryIds: readonly DirectoryId[]
  readonly features: readonly FeatureLevels[]
  /** The logs that were unclean at registration. A log leaves the list when its replica rejoins the ISR. */
  readonly uncleanLogs: readonly UncleanReplica[]
  /** A fenced broker leads no partition and is in no ISR. */
  readonly isFenced: boolean
  readonly inControlledShutdown: boolean
  /** A demoted broker leads, and is in an ISR, only where a partition needs it. It stays demoted when it registers again. */
  readonly demotion?: { readonly cause: string; readonly detail: string }
  /** The number of automatic demotions in close succession, and when the last one began or ended. An operator's has the count 0. */
  readonly demotionHistory?: { readonly count: number; readonly atMs: number }
  /** Offset of the latest record about this broker. */
  readonly changeOffset: Offset
}

/** A partition's replication state. */
export interface PartitionRegistration {
  /** The first is the preferred leader. */
  readonly replicas: readonly NodeId[]
  /** The log directory of each replica, in the same order. */
  readonly directories: readonly DirectoryId[]
  readonly isr: readonly NodeId[]
  /** Eligible leader replicas (KIP-966): not in the ISR, but known to have every record below the high watermark. */
  readonly elr: readonly NodeId[]
  /**
   * Replicas that were in the ISR or ELR when their logs became unclean, and have not rejoined either. One of them may
   * be elected once the ISR and ELR are empty.
   */
  readonly lastKnownElr: readonly NodeId[]
  readonly addingReplicas: readonly NodeId[]
  readonly removingReplicas: readonly NodeId[]
  /** Absent while the partition has no leader. */
  readonly leader?: NodeId
  /** Increases with every leader change, including a restart of the same leader. */
  readonly leaderEpoch: Epoch
  /** Increases with every change to the partition. */
  readonly partitionEpoch: PartitionEpoch
  /** How many elections of this partition may have lost committed records. */
  readonly uncleanElectionCount: number
}

/** A topic; partition i is `partitions[i]`. */
export interface TopicImage {
  readonly id: TopicId
  readonly name: string
  readonly partitions: readonly PartitionRegistration[]
  /** The replication factor to grow to as hosts join (`cluster/controller/core/topics/add-replicas.ts`). */
  readonly targetFactor?: number
}

/** A user's credentials, at most one per mechanism. */
export type UserCredentials = Readonly<Partial<Record<ScramMechanism, ScramCredential>>>

/** All metadata up to `offset`. */
export interface MetadataImage {
  /** The offset of the last applied record plus one. 0 for the empty image. */
  readonly offset: Offset
  /** The quorum epoch of the last applied record. */
  readonly epoch: Epoch
  readonly brokers: PersistentMap<NodeId, BrokerRegistration>
  readonly topics: PersistentMap<TopicId, TopicImage>
  readonly topicIds: PersistentMap<string, TopicId>
  /** Keyed by `topic/NAME`, `broker/ID`, `cluster/`. */
  readonly configs: PersistentMap<string, Readonly<Record<string, string>>>
  /**
   * Quota configs, keyed by `client/ID`, `user/NAME`, `user/NAME/client/ID` or `ip/ADDRESS`. They are separate from
   * `configs` because every request checks whether any quota exists.
   */
  readonly quotas: PersistentMap<string, Readonly<Record<string, string>>>
  readonly features: PersistentMap<string, number>
  /** All producer IDs below this have been allocated. */
  readonly nextProducerId: number
  readonly mirrors: MirrorsImage
  /** Keyed by `aclKey`. */
  readonly acls: PersistentMap<string, Acl>
  /** SCRAM credentials by user name. */
  readonly users: PersistentMap<string, UserCredentials>
}

/**
 * Counts the events after which a partition may lack records that were once committed: unclean elections and quorum
 * recoveries.
 */
export function lossCountOf({ uncleanElectionCount, leaderEpoch }: PartitionRegistration): number {
  return uncleanElectionCount + leaderEpoch - (leaderEpoch % recoveryEpochStep)
}
