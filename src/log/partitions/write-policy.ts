/**
 * What a partition does with the records that clients produce to it. The produce handler and the `LogValidator` follow
 * this policy, and know none of the features that contribute to it.
 */
import { type Offset } from '../../base/id.ts'
import { type Outcome, type Rejection } from '../../protocol/core/api/error-code.ts'
import { type RequestContext } from '../../protocol/core/api/request-context.ts'
import { isCompacted, type TopicConfig } from '../../config/settings/topic-settings.ts'
import { type BatchRejection } from '../../protocol/core/record/batch-validator.ts'
import { type CompressionName } from '../../protocol/core/record/compression.ts'

/** A batch whose records are known to be well-formed. */
export interface DecodedBatch {
  readonly bytes: Uint8Array
  readonly at: number
  /** The batch's records, decompressed. */
  readonly plain: Uint8Array
}

export type RecordsRejection = Rejection & Pick<BatchRejection, 'wrongRecords'>

/** The parts of a policy that a feature can set. */
export interface WriteRules {
  /** Set if only the cluster itself writes to the partition. */
  readonly reserved: Rejection | undefined
  /** Set while the partition accepts only imported batches, whose offsets any other batch would take. */
  readonly readOnly: Rejection | undefined
  /** The codec of stored batches. `producer` keeps the codec of each batch. */
  readonly codec: CompressionName | 'producer'
  readonly needsKeys: boolean
  /** How far a record's timestamp may be before and after the broker's clock. `Infinity` for no limit. */
  readonly behindMsMax: number
  readonly aheadMsMax: number
  /** Applies backpressure: resolves when the partition is ready for the next entry. */
  readonly awaitCapacity: ((deadlineAtMs: number) => Promise<void>) | undefined
  /** If it returns true, the next entry needs no `awaitCapacity`. */
  readonly hasCapacity: (() => boolean) | undefined
  /** Checks each batch before any batch of its entry is appended. */
  readonly validate:
    | ((batch: DecodedBatch, deadlineAtMs: number) => Promise<RecordsRejection | undefined>)
    | undefined
  /** Returns the batches to append in place of the valid ones. It runs in the same turn as the append. */
  readonly transform:
    | ((batches: Uint8Array, caller: RequestContext) => Outcome<Uint8Array>)
    | undefined
}

export interface WritePolicy extends WriteRules {
  /** The offset of the metadata image that the policy was resolved from. */
  readonly imageOffset: Offset
  readonly batchBytesMax: number
  readonly isLogAppendTime: boolean
  /** True if a rule applies to individual records, so that compressed batches must be decoded too. */
  readonly hasRecordRules: boolean
  /** True if compressed batches are decoded even without such a rule. */
  readonly isValidationFull: boolean
}

/** Combines a topic's configuration with the rules of its features, which take precedence. */
export function writePolicyOf(
  config: TopicConfig,
  features: Partial<WriteRules>,
  imageOffset: Offset,
): WritePolicy {
  const type = config['compression.type']
  const isLogAppendTime = config['message.timestamp.type'] === 'LogAppendTime'
  const beforeMs = config['message.timestamp.before.max.ms']
  const behindMsMax =
    features.behindMsMax ?? (isLogAppendTime || beforeMs === -1 ? Infinity : beforeMs)
  const needsKeys = features.needsKeys ?? isCompacted(config)
  return {
    reserved: features.reserved,
    readOnly: features.readOnly,
    codec: features.codec ?? (type === 'uncompressed' ? 'none' : type),
    needsKeys,
    awaitCapacity: features.awaitCapacity,
    hasCapacity: features.hasCapacity,
    validate: features.validate,
    transform: features.transform,
    imageOffset,
    batchBytesMax: config['max.message.bytes'],
    isLogAppendTime,
    behindMsMax,
    aheadMsMax:
      features.aheadMsMax ??
      (isLogAppendTime ? Infinity : config['message.timestamp.after.max.ms']),
    hasRecordRules: needsKeys || behindMsMax !== Infinity || features.validate !== undefined,
    isValidationFull: config['sluice.record.validation'] === 'full',
  }
}
