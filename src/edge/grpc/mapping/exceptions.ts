/** The fields that a message of the .proto files says in another way, by message and name of the field in `core/api`. */
import { MalformedBytesError } from '../../../base/bytes.ts'
import { type NodeId } from '../../../base/id.ts'
import type { DeletionBound } from '../../../core/api/delete-records.ts'
import type { CommittedOffset, FetchOffsetsRequest } from '../../../core/api/group-offsets.ts'
import type { OffsetQuestion } from '../../../core/api/list-offsets.ts'
import type { MetadataRequest } from '../../../core/api/metadata.ts'
import type { ProducerIdentity } from '../../../core/api/producer-ids.ts'
import { type StreamsStatus, streamsStatuses } from '../../../core/api/streams-groups.ts'
import {
  readEpoch,
  readNodeId,
  readOffset,
  readPartition,
  readProducerEpoch,
  readProducerId,
  readTopicId,
} from '../codec/named.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'

/** A field both ways: out of the value into the message, and out of the message into the value. */
export interface FieldTranslation {
  readonly write: (value: unknown, message: Record<string, unknown>) => void
  /** Returns undefined for an absent field. */
  readonly read: (message: Record<string, unknown>) => unknown
}

/** A field with another name there. */
export interface Renamed {
  readonly name: string
}

function field<T, M>(
  write: (value: T) => Written<M>,
  read: (message: M) => T | undefined,
): FieldTranslation {
  return {
    write: (value, message) => {
      Object.assign(message, write(value as T))
    },
    read: (message) => read(message as M),
  }
}

/** A field of the producer's identity, which is a message of its own there. */
function ofIdentity(
  key: keyof ProducerIdentity,
  read: (value: number) => number,
): FieldTranslation {
  return {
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

/** Stands in a commit for: forget what was committed. */
const noOffset = -1
/** Stands in a deletion for the high watermark. */
const allCommitted = -1

const scopes = { all: 'TOPIC_SCOPE_ALL', none: 'TOPIC_SCOPE_NONE' } as const

export const exceptions: Readonly<Record<string, FieldTranslation | Renamed>> = {
  'ListOffsetsRequest.partitions': { name: 'questions' },
  'OffsetForLeaderEpochRequest.partitions': { name: 'questions' },
  'InitProducerIdResponse.producerId': ofIdentity('producerId', readProducerId),
  'InitProducerIdResponse.producerEpoch': ofIdentity('producerEpoch', readProducerEpoch),
  'OffsetQuestion.question': field<OffsetQuestion, wire.OffsetQuestion>(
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
    (before) => ({ beforeOffset: before === 'high-watermark' ? allCommitted : before }),
    ({ beforeOffset }) =>
      beforeOffset === allCommitted ? 'high-watermark' : readOffset(beforeOffset),
  ),
  'MetadataRequest.topics': field<MetadataRequest['topics'], wire.MetadataRequest>(
    (topics) =>
      typeof topics === 'string'
        ? { scope: scopes[topics] }
        : { scope: 'TOPIC_SCOPE_NAMED', names: topics },
    ({ scope, names }) =>
      scope === 'TOPIC_SCOPE_NAMED' ? names : scope === scopes.none ? 'none' : 'all',
  ),
  'CommittedPartition.offset': field<number | undefined, wire.CommittedPartition>(
    (offset = noOffset) => ({ offset }),
    ({ offset }) => (offset === noOffset ? undefined : readOffset(offset)),
  ),
  'FetchOffsetsRequest.partitions': field<
    FetchOffsetsRequest['partitions'],
    wire.FetchOffsetsRequest
  >(
    (partitions) => (partitions === 'all' ? { all: true } : { partitions }),
    ({ all, partitions }) =>
      all
        ? 'all'
        : partitions.map(({ topicId, partition }) => {
            return { topicId: readTopicId(topicId), partition: readPartition(partition) }
          }),
  ),
  'FetchedOffset.committed': field<CommittedOffset | undefined, wire.FetchedOffset>(
    (committed) => committed ?? {},
    ({ offset, leaderEpoch, metadata }) => {
      if (offset === undefined) return undefined
      const epoch = leaderEpoch === undefined ? {} : { leaderEpoch: readEpoch(leaderEpoch) }
      return { offset: readOffset(offset), ...epoch, metadata }
    },
  ),
  'ReassignmentWish.replicas': field<readonly NodeId[] | undefined, wire.ReassignmentWish>(
    (replicas) => (replicas === undefined ? { cancels: true } : { replicas }),
    ({ cancels, replicas }) => (cancels ? undefined : replicas.map(readNodeId)),
  ),
  // A newer broker may have others.
  'StreamsGroupHeartbeatResponse.statuses': field<
    readonly StreamsStatus[],
    wire.StreamsGroupHeartbeatResponse
  >(
    (statuses) => ({ statuses }),
    ({ statuses }) =>
      statuses.flatMap(({ type, detail }): StreamsStatus[] => {
        const known = streamsStatuses.find((each) => each === type)
        return known === undefined ? [] : [{ type: known, detail }]
      }),
  ),
}
