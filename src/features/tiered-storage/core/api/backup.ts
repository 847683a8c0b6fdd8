/**
 * The inter-broker API with which one broker takes a restore point of the cluster. `features/tiered-storage/core/backup/cut.ts` explains the
 * steps and their order.
 */
import {
  count,
  enumOf,
  list,
  nonEmptyList,
  offset,
  optional,
  partition,
  shape,
  text,
  topicId,
  type Value,
} from '../../../../protocol/core/api/shape.ts'
import { isNode } from '../../../../protocol/core/api/guards.ts'
import { notAudited } from '../../../../protocol/core/api/audited-change.ts'
import { defineOperation } from '../../../../protocol/core/api/operation.ts'

/** The records of one partition in a restore point. */
export const partitionCopy = shape({
  topicId,
  partition,
  /** The log start offset. */
  start: offset,
  /** The offset after the last record. */
  end: offset,
  /** Size of the batches. */
  bytes: count,
  /** The name of the manifest that lists the objects. Absent if there are no records. */
  manifest: optional(text),
})
export type PartitionCopy = Value<typeof partitionCopy>

const partitionId = shape({ topicId, partition })

export const backupStep = defineOperation({
  service: 'Cluster',
  handledBy: 'any-broker',
  /** Performs one step of an attempt. A broker accepts the steps of its latest attempt, once each and in order. */
  request: shape({
    /** Unique for each attempt. */
    attemptId: text,
    /** `upload` is repeated until it has a result. `abort` ends the attempt at any step. */
    step: enumOf([
      'abort',
      'prepare',
      'pause',
      'groups',
      'scheduled',
      'topics',
      'resume',
      'upload',
    ]),
    /** ID of the series of restore points. */
    seriesId: text,
    /** The number that the restore point will have in its series. */
    sequence: count,
    /** The value of `backup.topics`. */
    topics: text,
    /** Topics that are neither copied nor waited for. Later steps may add more. */
    skippedTopics: nonEmptyList(topicId),
    /** The same for partitions of the coordinators' topics. */
    skippedShards: nonEmptyList(partitionId),
  }),
  response: shape({
    /** The offset of the broker's metadata image. */
    imageOffset: offset,
    /** Only for `resume`: the partitions that the broker has led throughout the cut. */
    led: list(partitionId),
    /** Only for `prepare`: the partitions that the broker leads, but that would fail the cut. */
    unready: nonEmptyList(partitionId),
    /** Only for `resume`, if shards are skipped: the partitions in which a transaction was open or ended during the cut. */
    transactional: nonEmptyList(partitionId),
    /** Only for `upload`, once it has finished. `groups` names the document with offsets and share states. */
    uploaded: optional(
      shape({
        /** The partitions that the broker leads. */
        partitions: list(partitionCopy),
        /** Name of the document with the committed offsets and share states. */
        groups: text,
      }),
    ),
  }),
  permission: isNode,
  audit: notAudited,
})
export type BackupStepRequest = Value<typeof backupStep.request>
export type BackupStepResponse = Value<typeof backupStep.response>
