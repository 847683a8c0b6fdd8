/** Encodes and decodes the records of streams groups in `__consumer_offsets`, using Kafka's schemas. */
import {
  type KeyedRecord,
  type RecordCodec,
} from '../../../../log/state-machine/core/state-machine.ts'
import { topologyFromWire, topologyToWire } from '../kafka/streams-topology.ts'
import {
  type CoordinatorRecord,
  decodeRecord,
  encodeRecord,
  type NewCoordinatorRecord,
} from '../../../../protocol/kafka/core/records.ts'
import { streamsGroupRecords as schemas } from '../kafka/streams-group-records.ts'
import { type TopicPartitions } from '../../../../log/coordinators/core/assignor/assignor.ts'
import {
  memberStateNumbers,
  memberStates,
  type MemberProgress,
  ownedSinceOf,
  storedEpochsOf,
} from '../../../../log/coordinators/core/group/member-progress.ts'
import { union } from '../../../../log/coordinators/core/group/topic-partitions.ts'
import {
  type StreamsGroupMetadata,
  type StreamsMemberMetadata,
  type StreamsRecord,
} from './records.ts'
import { tasksIn, type TaskRole, roleKey } from './tasks.ts'

type KafkaRecord = CoordinatorRecord<typeof schemas>
type NewKafkaRecord = NewCoordinatorRecord<typeof schemas>
type Kafka<T extends KafkaRecord['type']> = NonNullable<
  Extract<KafkaRecord, { readonly type: T }>['value']
>

/** The key under which Kafka stores the standby count in `lastAssignmentConfigs`. */
const standbyCountKey = 'num.standby.replicas'
/** Stored only if it differs from the standby count. */
const requestedStandbyCountKey = 'sluice.requested.standby.replicas'

export const streamsRecordCodec: RecordCodec<StreamsRecord> = {
  encode: (record) => encodeRecord(schemas, toKafka(record)),
  decode: ({ key, value }: KeyedRecord) => {
    if (key === undefined) return undefined
    const record = decodeRecord(schemas, { key, ...(value !== undefined && { value }) })
    return record === undefined ? undefined : fromKafka(record)
  },
}

function toKafka(record: StreamsRecord): NewKafkaRecord {
  const { groupId } = record
  switch (record.type) {
    case 'streams-group': {
      const type = 'streams-group-metadata'
      if (record.value === undefined) return { type, key: { groupId } }
      const { epoch, topicsHash, validatedTopologyEpoch } = record.value
      const lastAssignmentConfigs = assignmentConfigsOf(record.value)
      const value = {
        epoch,
        metadataHash: topicsHash,
        validatedTopologyEpoch,
        lastAssignmentConfigs,
      }
      return { type, key: { groupId }, value }
    }
    case 'streams-topology': {
      const type = 'streams-group-topology'
      if (record.value === undefined) return { type, key: { groupId } }
      return { type, key: { groupId }, value: topologyToWire(record.value) }
    }
    case 'streams-target': {
      const type = 'streams-group-target-assignment-metadata'
      if (record.value === undefined) return { type, key: { groupId } }
      const { epoch: assignmentEpoch, assignedAtMs: assignmentTimestamp } = record.value
      return { type, key: { groupId }, value: { assignmentEpoch, assignmentTimestamp } }
    }
    case 'streams-member': {
      const type = 'streams-group-member-metadata'
      const key = { groupId, memberId: record.memberId }
      return { type, key, ...(record.value && { value: metadataToKafka(record.value) }) }
    }
    case 'streams-member-target': {
      const type = 'streams-group-target-assignment-member'
      const key = { groupId, memberId: record.memberId }
      return { type, key, ...(record.value && { value: tasksToKafka(record.value) }) }
    }
    case 'streams-member-progress': {
      const type = 'streams-group-current-member-assignment'
      const key = { groupId, memberId: record.memberId }
      return { type, key, ...(record.value && { value: progressToKafka(record.value) }) }
    }
  }
}

function metadataToKafka({ clientTags, host, ...metadata }: StreamsMemberMetadata) {
  return {
    ...metadata,
    instanceId: metadata.instanceId ?? null,
    rackId: metadata.rackId ?? null,
    clientHost: host,
    userEndpoint: metadata.endpoint ?? null,
    clientTags: Object.entries(clientTags).map(([key, value]) => ({ key, value })),
  }
}

/** Only active tasks have assignment epochs, because only their offsets are committed. */
function tasksToKafka(tasks: TopicPartitions, owner?: MemberProgress) {
  const listOf = (listedRole: TaskRole) => {
    const bySubtopology = new Map<string, number[]>()
    for (const { role, subtopologyId, partition } of tasksIn(tasks)) {
      if (role !== listedRole) continue
      bySubtopology.getOrInsert(subtopologyId, []).push(partition)
    }
    return [...bySubtopology].map(([subtopologyId, partitions]) => ({ subtopologyId, partitions }))
  }
  return {
    activeTasks: listOf('active').map((list) => ({
      ...list,
      ...(owner && storedEpochsOf(owner, roleKey('active', list.subtopologyId), list.partitions)),
    })),
    standbyTasks: listOf('standby'),
    warmupTasks: listOf('warmup'),
  }
}

function progressToKafka(progress: MemberProgress) {
  const { epoch, previousEpoch, state, assigned, revoking } = progress
  const pendingRevocation = tasksToKafka(revoking, progress)
  return {
    memberEpoch: epoch,
    previousMemberEpoch: previousEpoch,
    state: memberStateNumbers[state],
    ...tasksToKafka(assigned, progress),
    activeTasksPendingRevocation: pendingRevocation.activeTasks,
    standbyTasksPendingRevocation: pendingRevocation.standbyTasks,
    warmupTasksPendingRevocation: pendingRevocation.warmupTasks,
  }
}

function fromKafka(record: KafkaRecord): StreamsRecord {
  const { groupId } = record.key
  switch (record.type) {
    case 'streams-group-metadata':
      return {
        type: 'streams-group',
        groupId,
        ...(record.value && { value: groupMetadataFromKafka(record.value) }),
      }
    case 'streams-group-topology': {
      const { value } = record
      return { type: 'streams-topology', groupId, ...(value && { value: topologyFromWire(value) }) }
    }
    case 'streams-group-target-assignment-metadata': {
      if (record.value === undefined) return { type: 'streams-target', groupId }
      const { assignmentEpoch: epoch, assignmentTimestamp: assignedAtMs } = record.value
      return { type: 'streams-target', groupId, value: { epoch, assignedAtMs } }
    }
    case 'streams-group-member-metadata': {
      const { value } = record
      const key = { groupId, memberId: record.key.memberId }
      return { type: 'streams-member', ...key, ...(value && { value: metadataFromKafka(value) }) }
    }
    case 'streams-group-target-assignment-member': {
      const { value } = record
      const key = { groupId, memberId: record.key.memberId }
      return {
        type: 'streams-member-target',
        ...key,
        ...(value && { value: tasksFromKafka(value) }),
      }
    }
    case 'streams-group-current-member-assignment': {
      const { value } = record
      const key = { groupId, memberId: record.key.memberId }
      return {
        type: 'streams-member-progress',
        ...key,
        ...(value && { value: progressFromKafka(value) }),
      }
    }
  }
}

function assignmentConfigsOf({
  standbyCount,
  requestedStandbyCount,
}: StreamsGroupMetadata): { key: string; value: string }[] {
  const configs = [{ key: standbyCountKey, value: String(standbyCount) }]
  if (requestedStandbyCount === standbyCount) return configs
  return [...configs, { key: requestedStandbyCountKey, value: String(requestedStandbyCount) }]
}

function groupMetadataFromKafka(value: Kafka<'streams-group-metadata'>): StreamsGroupMetadata {
  const { epoch, metadataHash: topicsHash, validatedTopologyEpoch, lastAssignmentConfigs } = value
  const standbys = lastAssignmentConfigs?.find(({ key }) => key === standbyCountKey)
  const standbyCount = Number(standbys?.value ?? 0)
  const requested = lastAssignmentConfigs?.find(({ key }) => key === requestedStandbyCountKey)
  const requestedStandbyCount = Number(requested?.value ?? standbyCount)
  return { epoch, topicsHash, validatedTopologyEpoch, standbyCount, requestedStandbyCount }
}

function metadataFromKafka(value: Kafka<'streams-group-member-metadata'>): StreamsMemberMetadata {
  const { clientId, clientHost: host, rebalanceTimeoutMs, topologyEpoch, processId } = value
  return {
    instanceId: value.instanceId ?? undefined,
    rackId: value.rackId ?? undefined,
    clientId,
    host,
    rebalanceTimeoutMs,
    topologyEpoch,
    processId,
    endpoint: value.userEndpoint ?? undefined,
    clientTags: Object.fromEntries(value.clientTags.map(({ key, value: text }) => [key, text])),
  }
}

type TaskIds = readonly { readonly subtopologyId: string; readonly partitions: readonly number[] }[]

function tasksFromKafka(value: Readonly<Record<`${TaskRole}Tasks`, TaskIds>>): TopicPartitions {
  const inRole = (role: TaskRole): TopicPartitions =>
    new Map(
      value[`${role}Tasks`].map(({ subtopologyId, partitions }) => [
        roleKey(role, subtopologyId),
        [...partitions].sort((one, other) => one - other),
      ]),
    )
  return union(union(inRole('active'), inRole('standby')), inRole('warmup'))
}

function progressFromKafka(
  value: Kafka<'streams-group-current-member-assignment'>,
): MemberProgress {
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: memberStates[value.state] ?? 'unreleased',
    assigned: tasksFromKafka(value),
    revoking: tasksFromKafka({
      activeTasks: value.activeTasksPendingRevocation,
      standbyTasks: value.standbyTasksPendingRevocation,
      warmupTasks: value.warmupTasksPendingRevocation,
    }),
    ...ownedSinceOf(
      value.memberEpoch,
      [...value.activeTasks, ...value.activeTasksPendingRevocation].map((list) => [
        roleKey('active', list.subtopologyId),
        list,
      ]),
    ),
  }
}
