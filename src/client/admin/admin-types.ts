/**
 * The argument and result types of `client.admin`, and their conversion to and from the protocol, in which some fields
 * have another name.
 */
import {
  directoryId as directoryIdOf,
  isUuid,
  type Offset,
  type PartitionIndex,
  type TopicId,
  topicId,
  type NodeId,
} from '../../base/id.ts'
import {
  type DeleteTopicsRequest,
  type ElectLeadersRequest,
} from '../../protocol/core/api/cluster-admin.ts'
import { type ItemError } from '../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../protocol/core/api/fetch.ts'
import {
  type PartitionDescription,
  type BrokerDescription,
  type MetadataResponse,
} from '../../protocol/core/api/metadata.ts'
import { type AddVoterRequest } from '../../protocol/core/api/quorum.ts'
import { SluiceError } from '../errors.ts'
import { checkSelector } from '../option-checks.ts'
import { type CallOptions } from '../records.ts'
import { type NamedTopic, nameOf } from '../topic-handle.ts'
import { checkedNodeId } from './reassignment-admin.ts'
import {
  type DescribedLogDir,
  type ScrubProgress,
} from '../../protocol/core/api/log-directories.ts'

/** Options for creating a topic. Omitted counts use the cluster's defaults. */
export interface NewTopicOptions extends CallOptions {
  /** Number of partitions. Default: the cluster's `num.partitions`. */
  readonly partitions?: number
  /** Number of replicas of each partition. Default: the cluster's `default.replication.factor`. */
  readonly replicationFactor?: number
  /** Topic configuration with Kafka's keys, such as `retention.ms`. `flush` is `ack` or `interval`. Default: none. */
  readonly config?: Readonly<Record<string, string>>
  /** Broker IDs for partition 0, 1, …, instead of the two counts. The first of each is the preferred leader. */
  readonly assignments?: readonly (readonly number[])[]
  /** Succeeds if the topic already exists, whatever its settings. Default false. */
  readonly ifNotExists?: boolean
  /** Validates the request without creating the topic. Default false. */
  readonly validateOnly?: boolean
}

/** The result of `createTopic`. */
export interface CreatedTopic {
  /** Name of the topic. */
  readonly name: string
  /** ID of the new topic. Undefined if the topic already existed. */
  readonly id: TopicId | undefined
  /** False if `ifNotExists` was set and the topic already existed. */
  readonly isNew: boolean
}

/** An entry in the result of `listTopics`. */
export interface TopicSummary {
  /** Name of the topic. */
  readonly name: string
  /** ID of the topic. Undefined if the broker did not report one. */
  readonly id: TopicId | undefined
  /** Number of partitions. */
  readonly partitionCount: number
  /** Number of replicas of partition 0. */
  readonly replicationFactor: number
}

/** A partition with its end offset, which is undefined while the partition has no leader. */
export interface PartitionDetail extends PartitionDescription {
  /** The offset after the last committed record. Undefined if no leader responded. */
  readonly highWatermark: Offset | undefined
}

/** The result of `describeTopic`. */
export interface TopicDetail {
  /** Name of the topic. */
  readonly name: string
  /** ID of the topic. A recreated topic has a new ID. */
  readonly id: TopicId
  /** Topic-level configuration overrides, without defaults. */
  readonly config: Readonly<Record<string, string>>
  /** The partitions, ordered by index. */
  readonly partitions: readonly PartitionDetail[]
}

/** Options of `deleteTopic`. */
export interface DeleteTopicOptions extends CallOptions {
  /** Deletes the topic only if it has this ID, as `describeTopic` returns it. A recreated topic has a new ID. If `undefined`, any topic with the name is deleted. */
  readonly id?: string
}

/** Throws `INVALID_ARGUMENT` for a malformed topic ID. */
export function deletionRequest(
  topic: NamedTopic,
  { id }: DeleteTopicOptions,
): DeleteTopicsRequest {
  const name = nameOf(topic)
  if (id === undefined) return { names: [name] }
  if (typeof (id as unknown) === 'string' && isUuid(id))
    return { names: [name], expectedIds: [{ name, topicId: topicId(id) }] }
  throw new SluiceError(
    'INVALID_ARGUMENT',
    'deleteTopic: id is not a topic ID. Use the id that describeTopic returns.',
  )
}

/** Options that identify a controller in addition to its node ID. */
export interface VoterOptions extends CallOptions {
  /** Directory ID of its metadata log. Default: the only matching one. */
  readonly directoryId?: string
}

/** Throws `INVALID_ARGUMENT` for a malformed node ID or directory ID. */
export function voterRequest(id: number, { directoryId }: VoterOptions): AddVoterRequest {
  if (directoryId === undefined) return { nodeId: checkedNodeId(id) }
  if (isUuid(directoryId))
    return { nodeId: checkedNodeId(id), directoryId: directoryIdOf(directoryId) }
  throw new SluiceError('INVALID_ARGUMENT', `not a directory ID: ${directoryId}`)
}

/** Options of `listOffsets`. */
export interface ListOffsetsOptions extends CallOptions {
  /** Partitions to query. Default: all. */
  readonly partitions?: readonly number[]
  /** Isolation level used for `latest`. Default `uncommitted`, which includes records of open transactions. */
  readonly isolation?: Isolation
  /** With `at-time`, returns where retention would cut the log at the latest: a record that was appended after that time stays, whatever its timestamp. Default false. */
  readonly isByAge?: boolean | undefined
}

/** The result of an offset lookup in one partition. */
export interface PartitionOffset {
  /** Index of the partition. */
  readonly partition: PartitionIndex
  /** The offset found. Undefined if no record is at or after the timestamp. */
  readonly offset: Offset | undefined
  /** For a lookup by time, the timestamp of the record at that offset, in ms since the Unix epoch. */
  readonly timestampMs: number | undefined
}

/** The records to delete from the start of one partition. */
export interface RecordDeletion {
  /** Index of the partition. */
  readonly partition: number
  /** Deletes records below this offset. `end`: all records visible to consumers when the leader receives the request. */
  readonly before: number | 'end'
}

/** A partition whose records were deleted. */
export interface DeletedPartition {
  /** Index of the partition. */
  readonly partition: PartitionIndex
  /** No in-sync replica has records below this offset. It may be higher than the requested offset. */
  readonly lowWatermark: Offset
}

/** The kind of election that `admin.electLeaders` requests. */
export interface ElectLeadersOptions {
  /**
   * Elects the online replica with the most complete log of each partition without a leader. May lose acknowledged
   * records. Default false.
   */
  readonly unclean?: boolean
  /**
   * With `unclean`: elects even an empty replica on a replaced disk while other replicas are offline, which erases
   * their logs. Default false.
   */
  readonly force?: boolean
  /**
   * With `unclean` and a list of partitions: elects the replica on this broker, even if the partition has a leader. The
   * other replicas discard the records that it lacks.
   */
  readonly replica?: number
}

/** Validates the options of `electLeaders` and builds its request. */
export function electionRequest(
  partitions: ElectLeadersRequest['partitions'],
  options: ElectLeadersOptions,
): ElectLeadersRequest {
  checkSelector('electLeaders', options, ['unclean', 'force', 'replica'])
  const { unclean = false, force = false, replica } = options
  if (replica !== undefined && (!unclean || partitions === undefined))
    throw new SluiceError(
      'INVALID_REQUEST',
      'The option replica applies only with unclean: true and a list of partitions.',
    )
  if (force && !unclean)
    throw new SluiceError('INVALID_REQUEST', 'The option force applies only with unclean: true.')
  return {
    ...(partitions !== undefined && { partitions }),
    ...(unclean && { isUnclean: true }),
    ...(force && { isForced: true }),
    ...(replica !== undefined && { replica: checkedNodeId(replica) }),
  }
}

/** The result of a leader election for one partition. */
export interface ElectedPartition {
  /** Name of the topic. */
  readonly topic: string
  /** Index of the partition. */
  readonly partition: PartitionIndex
  /** Absent if a leader was elected. `ELECTION_NOT_NEEDED` means that nothing had to change. */
  readonly error?: ItemError
}

/** Converts config changes to their request form. Like undefined, `null` (from JSON) removes a value. */
export function configChanges(
  changes: Readonly<Record<string, unknown>>,
): readonly { readonly key: string; readonly value?: string }[] {
  return Object.entries(changes).map(([key, given]) => {
    const value = configStrings({ [key]: given ?? undefined })[key]
    return value === undefined ? { key } : { key, value }
  })
}

/**
 * Converts config values to strings and omits undefined ones. Untyped callers also pass numbers, booleans and arrays.
 */
export function configStrings(
  config: Readonly<Record<string, unknown>>,
): Readonly<Record<string, string>> {
  const given = Object.entries(config).filter(([, value]) => value !== undefined)
  return Object.fromEntries(
    given.map(([key, value]) => {
      const items: readonly unknown[] = Array.isArray(value) ? value : [value]
      if (items.every((item) => ['string', 'number', 'bigint', 'boolean'].includes(typeof item)))
        return [key, items.map(String).join()]
      throw new SluiceError('INVALID_ARGUMENT', `the value of ${key} must be a string`)
    }),
  )
}

/** Options of `createPartitions`. */
export interface CreatePartitionsOptions extends CallOptions {
  /** Adds the partitions to a compacted topic with records, to a topic with Streams state, or to an ordered queue. Default `false`. */
  readonly force?: boolean | undefined
}

/** A registered broker. */
export interface BrokerDetail extends Omit<BrokerDescription, 'machine'> {
  /** The ID of the first broker on the same host, which may be this broker. */
  readonly hostId: NodeId
}

/** One broker's view of the cluster. */
export interface ClusterDetail extends Omit<MetadataResponse, 'brokers'> {
  /** The registered brokers, including fenced ones. */
  readonly brokers: readonly BrokerDetail[]
}

/** Progress of the scrubber, which repeatedly verifies all data of a log directory in the background. */
export interface ScrubDetail extends Omit<ScrubProgress, 'damagedCount' | 'lastDamagedCount'> {
  /** Number of corrupt ranges found in the current pass. */
  readonly corruptCount: number
  /** Number of corrupt ranges found in the previous pass. */
  readonly lastCorruptCount: number
}

/** A log directory of a broker. */
export interface LogDirDetail extends Omit<DescribedLogDir, 'scrub'> {
  /** Absent if scrubbing is disabled or the directory is not open. */
  readonly scrub?: ScrubDetail
}

export function clusterDetailOf(response: MetadataResponse): ClusterDetail {
  const brokers = response.brokers.map(({ machine, ...broker }) => ({
    ...broker,
    hostId: machine ?? broker.id,
  }))
  return { ...response, brokers }
}

export function logDirDetailOf({ scrub, ...directory }: DescribedLogDir): LogDirDetail {
  if (scrub === undefined) return directory
  const { damagedCount: corruptCount, lastDamagedCount: lastCorruptCount, ...progress } = scrub
  return { ...directory, scrub: { ...progress, corruptCount, lastCorruptCount } }
}
