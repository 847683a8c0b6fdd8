/**
 * Custom translations for the fields that the .proto files represent differently from `protocol/core/api`. The table is keyed by
 * the message name and the field's name in `protocol/core/api`.
 */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type NodeId } from '../../../base/id.ts'
import type { DeletionBound } from '../../core/api/delete-records.ts'
import type { CommittedOffset, FetchOffsetsRequest } from '../../core/api/group-offsets.ts'
import type { OffsetSpec } from '../../core/api/list-offsets.ts'
import type { MetadataRequest } from '../../core/api/metadata.ts'
import type { ProducerIdentity } from '../../core/api/producer-ids.ts'
import { type StreamsStatus, streamsStatuses } from '../../core/api/streams-tasks.ts'
import {
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  readProducerEpoch,
  readProducerId,
  readTopicId,
} from '../codec/branded-values.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'

/** Translates one field in both directions between a `protocol/core/api` value and a protobuf message. */
export interface FieldTranslation {
  readonly write: (value: unknown, message: Record<string, unknown>) => void
  /** Returns undefined for an absent field. */
  readonly read: (message: Record<string, unknown>) => unknown
}

/** A translation of a field whose protobuf fields are declared by hand. */
interface CustomField extends FieldTranslation {
  readonly wireFields: readonly string[]
}

/** A field that only has a different name in the .proto file. */
export interface Renamed {
  readonly name: string
}

function field<T, M>(
  wireFields: readonly (keyof M & string)[],
  write: (value: T) => Written<M>,
  read: (message: M) => T | undefined,
): CustomField {
  return {
    wireFields,
    write: (value, message) => {
      Object.assign(message, write(value as T))
    },
    read: (message) => read(message as M),
  }
}

/** Translates the producer ID or epoch, which the .proto file nests in an `identity` message. */
function identityField(key: keyof ProducerIdentity, read: (value: number) => number): CustomField {
  return {
    wireFields: ['identity'],
    write: (value, message) => {
      message['identity'] = { ...(message['identity'] as object | undefined), [key]: value }
    },
    read: ({ identity }) => {
      if (identity === null) throw new MalformedBytesError('identity is missing')
      return read((identity as ProducerIdentity)[key])
    },
  }
}

const positions = {
  earliest: 'OFFSET_POSITION_EARLIEST',
  latest: 'OFFSET_POSITION_LATEST',
  'max-timestamp': 'OFFSET_POSITION_MAX_TIMESTAMP',
} as const

/** In an offset commit, this value deletes the committed offset. */
const noOffset = -1
/** In a DeleteRecords request, this value means the high watermark. */
const allCommitted = -1

const scopes = { all: 'TOPIC_SCOPE_ALL', none: 'TOPIC_SCOPE_NONE' } as const

export const fieldOverrides: Readonly<Record<string, CustomField | Renamed>> = {
  'ListOffsetsRequest.partitions': { name: 'questions' },
  'OffsetForLeaderEpochRequest.partitions': { name: 'questions' },
  'ChangeScheduledRequest.skipsInDoubt': { name: 'sparesDoubtful' },
  'InitProducerIdResponse.producerId': identityField('producerId', readProducerId),
  'InitProducerIdResponse.producerEpoch': identityField('producerEpoch', readProducerEpoch),
  'OffsetQuestion.question': field<OffsetSpec, wire.OffsetQuestion>(
    ['position', 'atTimeMs'],
    (question) =>
      question.type === 'at-time'
        ? { atTimeMs: question.timestampMs }
        : { position: positions[question.type] },
    ({ atTimeMs, position }) => {
      if (atTimeMs !== undefined) return { type: 'at-time', timestampMs: atTimeMs }
      for (const type of ['earliest', 'latest', 'max-timestamp'] as const)
        if (positions[type] === position) return { type }
      throw new MalformedBytesError('a query without a position or timestamp')
    },
  ),
  'PartitionDeletion.before': field<DeletionBound, wire.PartitionDeletion>(
    ['beforeOffset'],
    (before) => ({ beforeOffset: before === 'high-watermark' ? allCommitted : before }),
    ({ beforeOffset }) =>
      beforeOffset === allCommitted ? 'high-watermark' : readOffset(beforeOffset),
  ),
  'MetadataRequest.topics': field<MetadataRequest['topics'], wire.MetadataRequest>(
    ['scope', 'names'],
    (topics) =>
      typeof topics === 'string'
        ? { scope: scopes[topics] }
        : { scope: 'TOPIC_SCOPE_NAMED', names: topics },
    ({ scope, names }) =>
      scope === 'TOPIC_SCOPE_NAMED' ? names : scope === scopes.none ? 'none' : 'all',
  ),
  'CommittedPartition.offset': field<number | undefined, wire.CommittedPartition>(
    ['offset'],
    (offset = noOffset) => ({ offset }),
    ({ offset }) => (offset === noOffset ? undefined : readOffset(offset)),
  ),
  'FetchOffsetsRequest.partitions': field<
    FetchOffsetsRequest['partitions'],
    wire.FetchOffsetsRequest
  >(
    ['all', 'partitions'],
    (partitions) => (partitions === 'all' ? { all: true } : { partitions }),
    ({ all, partitions }) =>
      all
        ? 'all'
        : partitions.map(({ topicId, partition }) => {
            return { topicId: readTopicId(topicId), partition: readPartition(partition) }
          }),
  ),
  'FetchedOffset.committed': field<CommittedOffset | undefined, wire.FetchedOffset>(
    ['offset', 'leaderEpoch', 'metadata'],
    (committed) => committed ?? {},
    ({ offset, leaderEpoch, metadata }) => {
      if (offset === undefined) return undefined
      const epoch = leaderEpoch === undefined ? {} : { leaderEpoch: readEpoch(leaderEpoch) }
      return { offset: readOffset(offset), ...epoch, metadata }
    },
  ),
  'ReassignmentWish.replicas': field<readonly NodeId[] | undefined, wire.ReassignmentWish>(
    ['cancels', 'replicas'],
    (replicas) => (replicas === undefined ? { cancels: true } : { replicas }),
    ({ cancels, replicas }) => (cancels ? undefined : replicas.map(readNodeId)),
  ),
  // Drops status types that only a newer broker knows.
  'StreamsGroupHeartbeatResponse.statuses': field<
    readonly StreamsStatus[],
    wire.StreamsGroupHeartbeatResponse
  >(
    ['statuses'],
    (statuses) => ({ statuses }),
    ({ statuses }) =>
      statuses.flatMap(({ type, detail }): StreamsStatus[] => {
        const known = streamsStatuses.find((each) => each === type)
        return known === undefined ? [] : [{ type: known, detail }]
      }),
  ),
}
