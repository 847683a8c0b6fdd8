/** The arguments and results of `client.admin`, and the texts of the configs among them. */
import { type Offset, type PartitionIndex, type TopicId } from '../../base/id.ts'
import { type ElectLeadersRequest } from '../../core/api/cluster-admin.ts'
import { type ItemError } from '../../core/api/error-code.ts'
import { type Isolation } from '../../core/api/fetch.ts'
import { type PartitionDescription } from '../../core/api/metadata.ts'
import { SluiceError } from './errors.ts'
import { checkSelector } from './option-names.ts'
import { type CallOptions } from './records.ts'

/** How a topic is made; absent numbers take the cluster's defaults. */
export interface NewTopicOptions extends CallOptions {
  readonly partitions?: number
  readonly replicationFactor?: number
  /** By Kafka's names, such as `retention.ms` or `min.insync.replicas`; `flush`: `ack` or `interval`. */
  readonly config?: Readonly<Record<string, string>>
  /** Replicas of partition 0, 1, …, instead of the two numbers; the first of each is preferred to lead. */
  readonly assignments?: readonly (readonly number[])[]
  /** A topic of that name is fine, whatever its shape. Default false. */
  readonly ifNotExists?: boolean
  /** Checks everything, creates nothing. Default false. */
  readonly validateOnly?: boolean
}

/** A topic that was created, or was there. */
export interface CreatedTopic {
  readonly name: string
  readonly id: TopicId | undefined
  /** False when `ifNotExists` found it there. */
  readonly isNew: boolean
}

/** One line of a list of topics. */
export interface TopicSummary {
  readonly name: string
  readonly id: TopicId | undefined
  readonly partitionCount: number
  readonly replicationFactor: number
}

/** A partition with its end; undefined while nobody leads it. */
export interface PartitionDetail extends PartitionDescription {
  readonly highWatermark: Offset | undefined
}

/** A topic with everything known about it. */
export interface TopicDetail {
  readonly name: string
  readonly id: TopicId
  /** The settings of the topic itself, without defaults. */
  readonly config: Readonly<Record<string, string>>
  readonly partitions: readonly PartitionDetail[]
}

/** Which controller is meant, beyond its node id. */
export interface VoterOptions extends CallOptions {
  /** Id of the directory of its metadata log. Default: the only one that fits. */
  readonly directoryId?: string
}

/** Which offsets are asked for. */
export interface ListOffsetsOptions extends CallOptions {
  /** Default: all. */
  readonly partitions?: readonly number[]
  /** Readers whose end is `latest`. Default `uncommitted`: those who see records of open transactions, too. */
  readonly isolation?: Isolation
}

/** The end, start or an offset by time of one partition; undefined offset: no record is that late. */
export interface PartitionOffset {
  readonly partition: PartitionIndex
  readonly offset: Offset | undefined
  /** Timestamp of the record at that offset, in ms since the Unix epoch, when it was looked for by time. */
  readonly timestampMs: number | undefined
}

/** Where to cut the start of one partition off. */
export interface RecordDeletion {
  readonly partition: number
  /** Records below this offset go; `end`: all that readers see when the leader gets the call. */
  readonly before: number | 'end'
}

/** A partition whose records were deleted. */
export interface DeletedPartition {
  readonly partition: PartitionIndex
  /** No in-sync replica has anything below it; it may be higher than what was asked for. */
  readonly lowWatermark: Offset
}

/** The kind of election that `admin.electLeaders` requests. */
export interface ElectLeadersOptions {
  /** Elects the online replica with the most complete log of each partition without a leader. May lose acknowledged records. */
  readonly unclean?: boolean
  /** With `unclean`: elects even an empty replica on a replaced disk while other replicas are offline, which erases their logs. */
  readonly force?: boolean
}

/** The request for an election. */
export function electionOf(
  partitions: ElectLeadersRequest['partitions'],
  options: ElectLeadersOptions,
): ElectLeadersRequest {
  checkSelector('electLeaders', options, ['unclean', 'force'])
  const { unclean = false, force = false } = options
  if (force && !unclean)
    throw new SluiceError('INVALID_REQUEST', 'The option force applies only with unclean: true.')
  return {
    ...(partitions !== undefined && { partitions }),
    ...(unclean && { isUnclean: true }),
    ...(force && { isForced: true }),
  }
}

/** A partition whose leadership was asked for. */
export interface ElectedPartition {
  readonly topic: string
  readonly partition: PartitionIndex
  readonly error?: ItemError
}

/** The changes of a config as requests have them. `null` from JSON removes a value, as undefined does. */
export function configChanges(
  changes: Readonly<Record<string, unknown>>,
): readonly { readonly key: string; readonly value?: string }[] {
  return Object.entries(changes).map(([key, given]) => {
    const value = configTexts({ [key]: given ?? undefined })[key]
    return value === undefined ? { key } : { key, value }
  })
}

/** The values of a config as texts; undefined ones are left out. Plain JavaScript writes numbers and truth values without quotes, and lists. */
export function configTexts(
  config: Readonly<Record<string, unknown>>,
): Readonly<Record<string, string>> {
  const given = Object.entries(config).filter(([, value]) => value !== undefined)
  return Object.fromEntries(
    given.map(([key, value]) => {
      const items: readonly unknown[] = Array.isArray(value) ? value : [value]
      if (items.every((item) => ['string', 'number', 'bigint', 'boolean'].includes(typeof item)))
        return [key, items.map(String).join()]
      throw new SluiceError('INVALID_ARGUMENT', `the value of ${key} is no text`)
    }),
  )
}
