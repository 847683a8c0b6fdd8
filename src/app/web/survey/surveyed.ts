/** The facts that a survey finds. */
import { type NodeId, type TopicId } from '../../../base/id.ts'
import { type DescribedGroup } from '../../../core/api/consumer-groups.ts'
import { type DescribedLogDir } from '../../../core/api/log-directories.ts'
import { type SharedProgress } from '../../../engine/client/group/group-admin.ts'

/** Offsets are undefined while no leader answers. */
export interface SurveyedPartition {
  readonly start: number | undefined
  readonly end: number | undefined
  readonly stable: number | undefined
  /** The size of its largest copy. */
  bytes: number | undefined
}

export interface SurveyedTopic {
  readonly name: string
  readonly partitions: readonly SurveyedPartition[]
  /** Records a second since the survey before; undefined in the first. */
  readonly rate: number | undefined
}

/** A group in a partition that it has committed in, or that one of its members has. */
export interface GroupPlace {
  readonly topicId: TopicId
  readonly partition: number
  readonly committed: number | undefined
  /** The next record that it has to deal with. */
  readonly offset: number
  readonly lag: number | undefined
  /** The lag contains no record to consume, so the group is not stuck. */
  readonly hasOnlyMarkers?: true
  readonly memberId: string | undefined
  /** Since then it is at this offset while records wait. */
  readonly stillSinceMs: number
  /** Only share groups have it. There `committed` is the first record that is not done. */
  readonly shared?: SharedProgress | undefined
}

export interface SurveyedGroup {
  readonly described: DescribedGroup
  readonly places: readonly GroupPlace[]
  /** It is as an earlier survey found it: a broker that may be its coordinator does not answer. */
  readonly isOld?: true
}

export interface Survey {
  /** When it began, on the monotonic clock. */
  readonly atMs: number
  readonly topics: ReadonlyMap<TopicId, SurveyedTopic>
  readonly groups: ReadonlyMap<string, SurveyedGroup>
  /** Brokers whose groups are missing or old: they gave no answer, or are down and no other can take their place. */
  readonly unheardBrokers: readonly NodeId[]
  /** See `markers.ts`. */
  readonly markers: ReadonlyMap<string, boolean>
  /** The log directories of the brokers that answered. */
  readonly directories: ReadonlyMap<
    NodeId,
    readonly (Omit<DescribedLogDir, 'logs'> & { readonly bytes: number })[]
  >
}
