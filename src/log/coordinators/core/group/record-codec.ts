/**
 * Encodes and decodes the records of `__consumer_offsets`. They use Kafka's schemas, in the versions that Kafka 4.3
 * writes.
 */
import { epoch, offset, partitionIndex, topicId } from '../../../../base/id.ts'
import { type KeyedRecord, type RecordCodec } from '../../../state-machine/core/state-machine.ts'
import {
  type CoordinatorRecord,
  decodeRecord,
  encodeRecord,
  type NewCoordinatorRecord,
} from '../../../../protocol/kafka/core/records.ts'
import { type RecordSchemas } from '../../../../protocol/kafka/core/schema.ts'
import { groupRecords } from '../../../../protocol/kafka/core/schemas/group-records.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import {
  type MemberProgress,
  memberStateNumbers,
  memberStates,
  ownedSinceOf,
  storedEpochsOf,
} from './member-progress.ts'
import { type GroupRecord, type StoredClassicGroup, type StoredOffset } from './records.ts'
import { type FeatureFormat, formatOfRecord } from './group-format.ts'
import { present } from '../../../../base/assert.ts'

const offsetValue = groupRecords['offset-commit'].value

/** Sluice's additional fields. They must come last, because tagged fields are written in tag order. */
const sluiceOffsetFields = {
  mirroredOffset: ['int64', '4+', { tag: 1000, default: -1 }],
  memberId: ['string', '4+', { tag: 1001 }],
  commitNumber: ['int64', '4+', { tag: 1002, default: -1 }],
} as const

/**
 * Kafka's record types, plus type 1000 for a pending transactional offset, which Kafka stores in a transactional batch
 * instead, and type 1001 for a negative offset. Kafka's tools and older Sluice builds skip the tagged fields from 1000
 * up and the types that they do not know.
 */
const schemas = {
  ...groupRecords,
  'offset-commit': {
    ...groupRecords['offset-commit'],
    value: { ...offsetValue, fields: { ...offsetValue.fields, ...sluiceOffsetFields } },
  },
  'consumer-group-member-metadata': {
    ...groupRecords['consumer-group-member-metadata'],
    value: {
      ...groupRecords['consumer-group-member-metadata'].value,
      fields: {
        ...groupRecords['consumer-group-member-metadata'].value.fields,
        principal: ['string', '0+', { tag: 1000 }],
      },
    },
  },
  'pending-offset': {
    type: 1000,
    writes: groupRecords['offset-commit'].writes,
    key: {
      versions: '0',
      flexible: 'none',
      fields: { producerId: ['int64', '0+'], ...groupRecords['offset-commit'].key.fields },
    },
    value: {
      ...offsetValue,
      fields: {
        ...offsetValue.fields,
        producerEpoch: ['int16', '4+', { tag: 1, default: -1 }],
        coordinatorEpoch: ['int32', '4+', { tag: 2, default: -1 }],
        ...sluiceOffsetFields,
      },
    },
  },
  'negative-offset': { ...groupRecords['offset-commit'], type: 1001 },
} as const satisfies RecordSchemas

type KafkaRecord = CoordinatorRecord<typeof schemas>
type NewKafkaRecord = NewCoordinatorRecord<typeof schemas>

/** Represents a missing topic ID. Brokers before Kafka 4.1 write it in every record. */
const zeroId = 'AAAAAAAAAAAAAAAAAAAAAA'

/** The only version of the offset commit value that has an expiration timestamp. */
const expiringVersion = 1

function expires(record: GroupRecord): boolean {
  return record.type === 'offset' && record.value?.expiresAtMs !== undefined
}

/** A record that no format decodes is skipped, and stays in the log. */
export function groupRecordCodec(formats: readonly FeatureFormat[]): RecordCodec<GroupRecord> {
  return {
    encode: (record) => {
      const builtIn = toKafka(record)
      if (builtIn === undefined)
        return present(formatOfRecord(formats, record), 'the format of a record').encode(record)
      return encodeRecord(schemas, builtIn, expires(record) ? expiringVersion : undefined)
    },
    decode: ({ key, value }: KeyedRecord) => {
      if (key === undefined) return undefined
      const bytes = { key, ...(value !== undefined && { value }) }
      const record = decodeRecord(schemas, bytes)
      if (record !== undefined) return fromKafka(record)
      return formats
        .values()
        .map((format) => format.decode(bytes))
        .find((decoded) => decoded !== undefined)
    },
  }
}

/** Returns undefined for a feature's record. */
function toKafka(record: GroupRecord): NewKafkaRecord | undefined {
  const { groupId } = record
  switch (record.type) {
    case 'offset': {
      const { topic, partition, value } = record
      const key = { group: groupId, topic, partition }
      return {
        type: 'offset-commit',
        key,
        ...(value !== undefined && { value: offsetToKafka(value) }),
      }
    }
    case 'pending-offset': {
      const {
        topic,
        partition,
        producerId,
        producerEpoch = -1,
        coordinatorEpoch = -1,
        value,
      } = record
      const key = { producerId, group: groupId, topic, partition }
      const type = 'pending-offset'
      if (value === undefined) return { type, key }
      return { type, key, value: { ...offsetToKafka(value), producerEpoch, coordinatorEpoch } }
    }
    case 'negative-offset': {
      const { type, topic, partition, value } = record
      const key = { group: groupId, topic, partition }
      if (value === undefined) return { type, key }
      const { committedAtMs: commitTimestamp, leaderEpoch = -1, ...fields } = value
      return { type, key, value: { ...fields, leaderEpoch, commitTimestamp } }
    }
    case 'classic-group': {
      const { value } = record
      const type = 'group-metadata'
      if (value === undefined) return { type, key: { group: groupId } }
      return { type, key: { group: groupId }, value: classicToKafka(value) }
    }
    case 'consumer-group': {
      const type = 'consumer-group-metadata'
      if (record.value === undefined) return { type, key: { groupId } }
      const { epoch: groupEpoch, topicsHash } = record.value
      return { type, key: { groupId }, value: { epoch: groupEpoch, metadataHash: topicsHash } }
    }
    case 'target': {
      const type = 'consumer-group-target-assignment-metadata'
      if (record.value === undefined) return { type, key: { groupId } }
      const { epoch: assignmentEpoch, assignedAtMs } = record.value
      const value = { assignmentEpoch, assignmentTimestamp: assignedAtMs }
      return { type, key: { groupId }, value }
    }
    case 'member':
    case 'member-target':
    case 'member-progress':
      return memberToKafka(record)
    default:
      return undefined
  }
}

function memberToKafka(
  record: GroupRecord & { readonly type: 'member' | 'member-target' | 'member-progress' },
): NewKafkaRecord {
  const key = { groupId: record.groupId, memberId: record.memberId }
  switch (record.type) {
    case 'member': {
      const type = 'consumer-group-member-metadata'
      if (record.value === undefined) return { type, key }
      const { instanceId, rackId, clientId, host, topicNames, topicPattern } = record.value
      const { rebalanceTimeoutMs, assignor, classic, principal = '' } = record.value
      const value = {
        instanceId: instanceId ?? null,
        rackId: rackId ?? null,
        clientId,
        clientHost: host,
        subscribedTopicNames: topicNames,
        subscribedTopicRegex: topicPattern ?? null,
        principal,
        rebalanceTimeoutMs,
        serverAssignor: assignor ?? null,
        // The null must be explicit. If the field were omitted, readers would decode a classic member with no protocols
        // and a session timeout of 0 ms.
        classicMemberMetadata:
          classic === undefined
            ? null
            : {
                sessionTimeoutMs: classic.sessionTimeoutMs,
                supportedProtocols: classic.protocols,
              },
      }
      return { type, key, value }
    }
    case 'member-target': {
      const type = 'consumer-group-target-assignment-member'
      if (record.value === undefined) return { type, key }
      return { type, key, value: { topicPartitions: partitionsToKafka(record.value) } }
    }
    case 'member-progress': {
      const type = 'consumer-group-current-member-assignment'
      if (record.value === undefined) return { type, key }
      const { epoch: memberEpoch, previousEpoch, state, assigned, revoking } = record.value
      const value = {
        memberEpoch,
        previousMemberEpoch: previousEpoch,
        state: memberStateNumbers[state],
        assignedPartitions: partitionsToKafka(assigned, record.value),
        partitionsPendingRevocation: partitionsToKafka(revoking, record.value),
      }
      return { type, key, value }
    }
  }
}

/**
 * Stored in the leader epoch field to encode `isFromStart`. Kafka writes offset -2 instead, which would crash brokers
 * of older builds.
 */
const fromStartEpoch = -2

function offsetToKafka(stored: StoredOffset) {
  return {
    offset: stored.offset,
    leaderEpoch: stored.isFromStart === true ? fromStartEpoch : (stored.leaderEpoch ?? -1),
    metadata: stored.metadata,
    commitTimestamp: stored.committedAtMs,
    ...(stored.expiresAtMs !== undefined && { expireTimestamp: stored.expiresAtMs }),
    ...(stored.topicId !== undefined && { topicId: stored.topicId }),
    ...(stored.mirroredOffset !== undefined && { mirroredOffset: stored.mirroredOffset }),
    ...stored.source,
  }
}

function classicToKafka(group: StoredClassicGroup) {
  return {
    protocolType: group.protocolType,
    generation: group.generation,
    protocol: group.protocol ?? null,
    leader: group.leaderId ?? null,
    currentStateTimestamp: group.changedAtMs,
    members: group.members.map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.instanceId ?? null,
      clientId: member.clientId,
      clientHost: member.host,
      rebalanceTimeout: member.rebalanceTimeoutMs,
      sessionTimeout: member.sessionTimeoutMs,
      subscription: member.metadata,
      assignment: member.assignment,
    })),
  }
}

function partitionsToKafka(partitions: TopicPartitions, owner?: MemberProgress) {
  return [...partitions].map(([id, indexes]) => ({
    topicId: id,
    partitions: indexes,
    ...(owner && storedEpochsOf(owner, id, indexes)),
  }))
}

function fromKafka(record: KafkaRecord): GroupRecord | undefined {
  switch (record.type) {
    case 'legacy-offset-commit':
    case 'offset-commit':
      return offsetFromKafka(record)
    case 'pending-offset': {
      const { producerId, ...key } = record.key
      const offsetCommit = {
        type: 'offset-commit',
        key,
        ...(record.value && { value: record.value }),
      } as const
      const { producerEpoch = -1, coordinatorEpoch = -1 } = record.value ?? {}
      const producer = {
        producerId,
        ...(producerEpoch >= 0 && { producerEpoch }),
        ...(coordinatorEpoch >= 0 && { coordinatorEpoch }),
      }
      return { ...offsetFromKafka(offsetCommit), type: 'pending-offset', ...producer }
    }
    case 'negative-offset':
      return negativeOffsetFromKafka(record)
    case 'group-metadata': {
      const { value } = record
      const groupId = record.key.group
      return { type: 'classic-group', groupId, ...(value && { value: classicFromKafka(value) }) }
    }
    case 'consumer-group-metadata': {
      const { groupId } = record.key
      if (record.value === undefined) return { type: 'consumer-group', groupId }
      const { epoch: groupEpoch, metadataHash: topicsHash } = record.value
      return { type: 'consumer-group', groupId, value: { epoch: groupEpoch, topicsHash } }
    }
    case 'consumer-group-target-assignment-metadata': {
      const { groupId } = record.key
      if (record.value === undefined) return { type: 'target', groupId }
      const { assignmentEpoch, assignmentTimestamp: assignedAtMs } = record.value
      return { type: 'target', groupId, value: { epoch: assignmentEpoch, assignedAtMs } }
    }
    // Both records duplicate the metadata image: the partitions of a group's topics, and the topics that match its
    // patterns.
    case 'consumer-group-partition-metadata':
    case 'consumer-group-regular-expression':
      return undefined
    default:
      return memberFromKafka(record)
  }
}

type Kafka<T extends KafkaRecord['type']> = Extract<KafkaRecord, { readonly type: T }>

function offsetFromKafka(
  record: Kafka<'offset-commit' | 'legacy-offset-commit'>,
): GroupRecord & { readonly type: 'offset' } {
  const { group: groupId, topic, partition } = record.key
  const tombstone = {
    type: 'offset',
    groupId,
    topic,
    partition: partitionIndex(partition),
  } as const
  if (record.value === undefined) return tombstone
  const { offset: next, metadata, commitTimestamp: committedAtMs } = record.value
  const stored = { offset: offset(next), metadata, committedAtMs }
  if (record.type === 'legacy-offset-commit') return { ...tombstone, value: stored }
  const {
    leaderEpoch,
    expireTimestamp,
    topicId: id,
    mirroredOffset,
    memberId,
    commitNumber,
  } = record.value
  const value = {
    ...stored,
    leaderEpoch: leaderEpoch < 0 ? undefined : epoch(leaderEpoch),
    ...(leaderEpoch === fromStartEpoch && { isFromStart: true as const }),
    ...(expireTimestamp >= 0 && { expiresAtMs: expireTimestamp }),
    ...(id !== zeroId && { topicId: topicId(id) }),
    ...(mirroredOffset >= 0 && { mirroredOffset: offset(mirroredOffset) }),
    ...(commitNumber >= 0 && { source: { memberId, commitNumber } }),
  }
  return { ...tombstone, value }
}

function negativeOffsetFromKafka({ type, key, value }: Kafka<'negative-offset'>): GroupRecord {
  const tombstone = {
    type,
    groupId: key.group,
    topic: key.topic,
    partition: partitionIndex(key.partition),
  }
  if (value === undefined) return tombstone
  const { leaderEpoch, metadata, commitTimestamp: committedAtMs } = value
  const stored = { offset: value.offset, metadata, committedAtMs, topicId: topicId(value.topicId) }
  return {
    ...tombstone,
    value: { ...stored, ...(leaderEpoch >= 0 && { leaderEpoch: epoch(leaderEpoch) }) },
  }
}

function classicFromKafka(
  value: NonNullable<Kafka<'group-metadata'>['value']>,
): StoredClassicGroup {
  return {
    protocolType: value.protocolType,
    generation: value.generation,
    protocol: value.protocol ?? undefined,
    leaderId: value.leader ?? undefined,
    changedAtMs: value.currentStateTimestamp,
    members: value.members.map((member) => ({
      memberId: member.memberId,
      instanceId: member.groupInstanceId ?? undefined,
      clientId: member.clientId,
      host: member.clientHost,
      rebalanceTimeoutMs: member.rebalanceTimeout,
      sessionTimeoutMs: member.sessionTimeout,
      metadata: member.subscription,
      assignment: member.assignment,
    })),
  }
}

function memberFromKafka(
  record: Kafka<
    | 'consumer-group-member-metadata'
    | 'consumer-group-target-assignment-member'
    | 'consumer-group-current-member-assignment'
  >,
): GroupRecord {
  const { groupId, memberId } = record.key
  switch (record.type) {
    case 'consumer-group-member-metadata': {
      const { value } = record
      if (value === undefined) return { type: 'member', groupId, memberId }
      const { classicMemberMetadata: classic } = value
      const metadata = {
        instanceId: value.instanceId ?? undefined,
        rackId: value.rackId ?? undefined,
        clientId: value.clientId,
        host: value.clientHost,
        topicNames: value.subscribedTopicNames,
        topicPattern: value.subscribedTopicRegex ?? undefined,
        ...(value.principal !== '' && { principal: value.principal }),
        rebalanceTimeoutMs: value.rebalanceTimeoutMs,
        assignor: value.serverAssignor ?? undefined,
        // A classic-protocol member always has at least one protocol.
        ...(classic !== null &&
          classic.supportedProtocols.length > 0 && {
            classic: {
              sessionTimeoutMs: classic.sessionTimeoutMs,
              protocols: classic.supportedProtocols,
            },
          }),
      }
      return { type: 'member', groupId, memberId, value: metadata }
    }
    case 'consumer-group-target-assignment-member': {
      const { value } = record
      if (value === undefined) return { type: 'member-target', groupId, memberId }
      const target = partitionsFromKafka(value.topicPartitions)
      return { type: 'member-target', groupId, memberId, value: target }
    }
    case 'consumer-group-current-member-assignment': {
      const { value } = record
      if (value === undefined) return { type: 'member-progress', groupId, memberId }
      const progress: MemberProgress = {
        epoch: value.memberEpoch,
        previousEpoch: value.previousMemberEpoch,
        state: memberStates[value.state] ?? 'unreleased',
        assigned: partitionsFromKafka(value.assignedPartitions),
        revoking: partitionsFromKafka(value.partitionsPendingRevocation),
        ...ownedSinceOf(
          value.memberEpoch,
          [...value.assignedPartitions, ...value.partitionsPendingRevocation].map((each) => [
            each.topicId,
            each,
          ]),
        ),
      }
      return { type: 'member-progress', groupId, memberId, value: progress }
    }
  }
}

function partitionsFromKafka(
  list: readonly { readonly topicId: string; readonly partitions: readonly number[] }[],
): TopicPartitions {
  const sorted = list.map(({ topicId: id, partitions }) => {
    return [id, [...partitions].sort((left, right) => left - right)] as const
  })
  return new Map(sorted)
}
