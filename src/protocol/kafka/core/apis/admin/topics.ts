/**
 * CreateTopics, DeleteTopics, CreatePartitions and ElectLeaders. Any broker accepts them and forwards them to the
 * controller.
 */
import { nodeId, type NodeId, topicId as toTopicId } from '../../../../../base/id.ts'
import {
  type CreateTopicsResponse,
  type DescribeConfigsResponse,
  type NewTopic,
  type ConfigEntry,
} from '../../../../core/api/cluster-admin.ts'
import { type ItemError, type Outcome } from '../../../../core/api/error-code.ts'
import { validateRequestSize } from '../../../../core/api/partition-limits.ts'
import { type TopicNames } from '../../../../core/api/topic-names.ts'
import { type Read, type Written } from '../../schema.ts'
import {
  createPartitionsApi,
  createTopicsApi,
  deleteTopicsApi,
  electLeadersApi,
} from '../../schemas/topics.ts'
import { mapDistinctItems } from '../item-mapping.ts'
import { unknownTopic, groupByTopic } from '../partition-mapping.ts'
import { toController, isShown, kafkaEntries } from './config-names.ts'
import {
  adminTimeout,
  errorFields,
  errorNumber,
  kafkaApi,
  noTopicId,
  toPartitionIndex,
  type Step,
} from '../plan.ts'
import { ownEntry } from '../../../../../base/own-entry.ts'
import { minInsyncReplicas } from '../../../../../config/effective-config.ts'
import { flushCountKey } from '../../../../../config/kafka-names.ts'
import {
  ignoredTopicSettings,
  topicSettingKeys,
  topicSettings,
} from '../../../../../config/settings/topic-settings.ts'
import { byName, entryFields } from './configs.ts'

type RequestedTopic = Read<typeof createTopicsApi.request>['topics'][number]

/** The first version whose response includes the configs of the created topics (KIP-525). */
const configsFrom = 5

/**
 * The first versions whose clients understand THROTTLING_QUOTA_EXCEEDED and retry after the throttle time (KIP-599).
 */
const quotaErrorsFrom = { createTopics: 6, deleteTopics: 5, createPartitions: 3 }

export const createTopics = kafkaApi(createTopicsApi, {
  needs: ['create-topics', 'describe-configs'],
  plan: ({ topics, validateOnly, timeoutMs }, { version, nodeId: self, topics: names }) => {
    const tooMany = rejectTooMany(topics)
    const mapping = mapDistinctItems(
      topics,
      ({ name }) => `topic ${name}`,
      (topic) => {
        if (tooMany !== undefined) return tooMany
        const entry = newTopicOf(topic)
        const { name } = topic
        const isHidden = names.rejectionTo?.('describe', { type: 'topic', name }) !== undefined
        if (!('code' in entry) || isHidden || names.idOf(name) === undefined) return entry
        return { code: 'TOPIC_ALREADY_EXISTS', message: `topic ${name} already exists` } as const
      },
    )
    const byName = new Map(mapping.entries.map((entry) => [entry.name, entry]))
    const respond = (
      outcome: Outcome<CreateTopicsResponse>,
      brokerConfigs?: Outcome<DescribeConfigsResponse>,
    ): Step<Written<typeof createTopicsApi.response>> => ({
      response: {
        topics: mapping.mapResults(
          outcome,
          ({ topics: created }) => created,
          ({ name }, error, created) => {
            const entry = byName.get(name)
            const isCreated = error === undefined && created !== undefined && entry !== undefined
            return {
              name,
              topicId: created?.topicId ?? noTopicId,
              ...errorFields(error),
              numPartitions: created?.partitionCount ?? -1,
              replicationFactor: created?.replicationFactor ?? -1,
              ...(isCreated && brokerConfigs !== undefined
                ? createdConfigs(entry, created, brokerConfigs)
                : { configs: [] }),
            }
          },
        ),
      },
    })
    return {
      operation: 'create-topics',
      request: {
        topics: mapping.entries,
        validateOnly,
        ...(version < quotaErrorsFrom.createTopics && { pausesAfterwards: true }),
      },
      ...adminTimeout(timeoutMs),
      next: (outcome) => {
        if (version < configsFrom || !outcome.ok) return respond(outcome)
        return {
          operation: 'describe-configs',
          request: { resources: [{ type: 'broker', name: String(self) }] },
          next: (brokerConfigs) => respond(outcome, brokerConfigs),
        }
      },
    }
  },
})

/** Kafka has the same limit as the controller, but fails the whole request, and with another code. */
function rejectTooMany(topics: readonly RequestedTopic[]): ItemError | undefined {
  let total = 0
  for (const { numPartitions, assignments } of topics)
    total += assignments.length > 0 ? assignments.length : Math.max(0, numPartitions)
  const rejection = validateRequestSize(total)
  return rejection && { code: 'POLICY_VIOLATION', message: rejection.message }
}

function newTopicOf(topic: RequestedTopic): NewTopic | ItemError {
  const { name, numPartitions, replicationFactor, assignments } = topic
  const unset = topic.configs.find(({ value }) => value === null)
  if (unset !== undefined)
    return {
      code: 'INVALID_CONFIG',
      message: `${name}: ${unset.name} is null: give it a value or omit it`,
    }
  const configs = Object.fromEntries(
    topic.configs
      .map((config) => toController('topic', config))
      .flatMap(({ name: key, value }) => (value === null ? [] : [[key, value]])),
  )
  if (assignments.length === 0) {
    return {
      name,
      configs,
      ...(numPartitions !== -1 && { partitionCount: numPartitions }),
      ...(replicationFactor !== -1 && { replicationFactor }),
    }
  }
  if (numPartitions !== -1 || replicationFactor !== -1) {
    const message = `${name}: with an assignment, the partition count and the replication factor must be -1`
    return { code: 'INVALID_REQUEST', message }
  }
  const inOrder = assignments.toSorted((left, right) => left.partitionIndex - right.partitionIndex)
  if (inOrder.some(({ partitionIndex }, index) => partitionIndex !== index)) {
    const message = `${name}: the assignment must list each partition once, starting at 0`
    return { code: 'INVALID_REPLICA_ASSIGNMENT', message }
  }
  const replicas = replicasOf(inOrder)
  return 'code' in replicas ? replicas : { name, configs, assignments: replicas }
}

function replicasOf(
  assignments: readonly { readonly brokerIds: readonly number[] }[],
): readonly (readonly NodeId[])[] | ItemError {
  const negative = assignments.flatMap(({ brokerIds }) => brokerIds).find((id) => id < 0)
  if (negative === undefined) return assignments.map(({ brokerIds }) => brokerIds.map(nodeId))
  return { code: 'INVALID_REPLICA_ASSIGNMENT', message: `there is no broker ${negative}` }
}

export const deleteTopics = kafkaApi(deleteTopicsApi, {
  needs: ['delete-topics'],
  plan: ({ topics, topicNames, timeoutMs }, { topics: names, version }) => {
    const byName = topicNames.map((name) => ({ name, topicId: noTopicId }))
    const mapping = mapDistinctItems(
      [...topics, ...byName],
      ({ name, topicId }) => `topic ${name ?? `ID ${topicId}`}`,
      (topic) => {
        const name = topic.name ?? names.nameOf(topic.topicId)
        if (name === undefined) return unknownTopic(names, topic)
        return (topic.name === null ? hiddenTopic(names, name) : undefined) ?? { name, topic }
      },
    )
    const ids = new Map(mapping.entries.map(({ name }) => [name, names.idOf(name)]))
    // This broker's metadata may be stale, so the controller must check that the name still belongs to the ID.
    const expectedIds = mapping.entries
      .filter(({ topic }) => topic.topicId !== noTopicId)
      .map(({ name, topic }) => ({ name, topicId: toTopicId(topic.topicId) }))
    return {
      operation: 'delete-topics',
      request: {
        names: mapping.entries.map(({ name }) => name),
        ...(expectedIds.length > 0 && { expectedIds }),
        ...(version < quotaErrorsFrom.deleteTopics && { pausesAfterwards: true }),
      },
      ...adminTimeout(timeoutMs),
      next: (outcome) => ({
        response: {
          responses: mapping.mapResults(
            outcome,
            ({ topics: deleted }) => deleted,
            ({ name, topicId }, error, deleted) => ({
              name: name ?? deleted?.name ?? null,
              topicId: (error === undefined ? ids.get(name ?? '') : undefined) ?? topicId,
              ...errorFields(error),
            }),
          ),
        },
      }),
    }
  },
})

/** Rejects a deletion by ID without revealing the topic's name, if the caller may not describe the topic. */
function hiddenTopic(names: TopicNames, name: string): ItemError | undefined {
  const rejection = names.rejectionTo?.('describe', { type: 'topic', name })
  if (rejection === undefined) return undefined
  names.onDenied?.(rejection)
  return { code: rejection.code, message: 'Not authorized to delete the topic with this ID.' }
}

export const createPartitions = kafkaApi(createPartitionsApi, {
  needs: ['create-partitions'],
  plan: ({ topics, validateOnly, timeoutMs }, { version }) => {
    const mapping = mapDistinctItems(
      topics,
      ({ name }) => `topic ${name}`,
      ({ name, count, assignments }) => {
        if (assignments === null) return { name, partitionCount: count }
        const replicas = replicasOf(assignments)
        return 'code' in replicas
          ? replicas
          : { name, partitionCount: count, assignments: replicas }
      },
    )
    return {
      operation: 'create-partitions',
      request: {
        topics: mapping.entries,
        validateOnly,
        ...(version < quotaErrorsFrom.createPartitions && { pausesAfterwards: true }),
      },
      ...adminTimeout(timeoutMs),
      next: (outcome) => ({
        response: {
          results: mapping.mapResults(
            outcome,
            ({ topics: changed }) => changed,
            ({ name }, error) => ({ name, ...errorFields(error) }),
          ),
        },
      }),
    }
  },
})

const preferredElection = 0
const uncleanElection = 1

export const electLeaders = kafkaApi(electLeadersApi, {
  needs: ['elect-leaders'],
  plan: ({ electionType, topicPartitions, timeoutMs }) => {
    if (electionType !== preferredElection && electionType !== uncleanElection) {
      const errorCode = errorNumber('INVALID_REQUEST')
      const replicaElectionResults = (topicPartitions ?? []).map(({ topic, partitions }) => ({
        topic,
        partitionResult: partitions.map((partitionId) => ({
          partitionId,
          errorCode,
          errorMessage: null,
        })),
      }))
      return { response: { errorCode, replicaElectionResults } }
    }
    const partitions = topicPartitions?.flatMap(({ topic, partitions: indexes }) =>
      indexes.flatMap((index) => {
        const partition = toPartitionIndex(index)
        return partition === undefined ? [] : [{ topic, partition }]
      }),
    )
    return {
      operation: 'elect-leaders',
      request: {
        ...(partitions !== undefined && { partitions }),
        ...(electionType === uncleanElection && { isUnclean: true }),
      },
      ...adminTimeout(timeoutMs),
      next: (outcome) => {
        if (!outcome.ok) {
          return { response: { errorCode: errorNumber(outcome.code), replicaElectionResults: [] } }
        }
        const elected = outcome.value.partitions
        const errors = new Map(
          elected
            .toReversed()
            .map(({ topic, partition, error }) => [`${partition}/${topic}`, error]),
        )
        const listed =
          topicPartitions ?? groupByTopic(elected, ({ partition }): number => partition)
        const replicaElectionResults = listed.map(({ topic, partitions: indexes }) => ({
          topic,
          partitionResult: indexes.map((partitionId) => {
            const missing = {
              code: 'UNKNOWN_TOPIC_OR_PARTITION',
              message: `there is no partition ${topic}-${partitionId}`,
            } as const
            return {
              partitionId,
              ...errorFields(partitionId < 0 ? missing : errors.get(`${partitionId}/${topic}`)),
            }
          }),
        }))
        return { response: { errorCode: 0, replicaElectionResults } }
      },
    }
  },
})

type CreatedTopic = CreateTopicsResponse['topics'][number]
type ConfigFields = Pick<
  Written<typeof createTopicsApi.response>['topics'][number],
  'configs' | 'topicConfigErrorCode'
>

/**
 * Builds the topic configs in a CreateTopics response (KIP-525). The responding broker's metadata may not have the new
 * topics yet, so the configs are derived from the request and from the broker's own settings.
 *
 * Returns the config fields of a created topic. `brokerConfigs` is an error if the client may not describe this
 * broker's settings.
 */
export function createdConfigs(
  { name, configs: overrides }: NewTopic,
  { replicationFactor = 1 }: CreatedTopic,
  brokerConfigs: Outcome<DescribeConfigsResponse>,
): ConfigFields {
  const found = brokerConfigs.ok ? brokerConfigs.value.resources[0] : undefined
  if (found === undefined || found.error !== undefined)
    return { configs: null, topicConfigErrorCode: errorNumber('TOPIC_AUTHORIZATION_FAILED') }
  const effective = new Map(found.entries.map((entry) => [entry.key, entry]))
  const entries = topicSettingKeys.flatMap((key) => {
    const nodeEntry = effective.get(topicSettings[key])
    if (nodeEntry === undefined) return []
    const value = (key === 'flush' ? overrides[flushCountKey]?.trim() : undefined) ?? overrides[key]
    const { isReadOnly, doc } = nodeEntry
    const given =
      value === undefined
        ? { value: nodeEntry.value, source: nodeEntry.source }
        : { value, source: 'topic' as const }
    const entry: ConfigEntry = { key, isReadOnly, doc, ...given }
    if (key !== 'min.insync.replicas' || entry.value !== '-1') return entry
    const count = minInsyncReplicas(
      { configs: new Map() },
      { name, replicaCount: replicationFactor },
    )
    return { ...entry, value: String(count) }
  })
  const others = Object.entries(overrides).flatMap(([key, value]) => {
    const setting = ownEntry(ignoredTopicSettings, key)
    return setting === undefined
      ? []
      : { key, value, source: 'topic' as const, isReadOnly: false, doc: setting.doc }
  })
  const configs = kafkaEntries('topic', [...entries, ...others]).filter(isShown)
  return { configs: configs.map((entry) => entryFields('topic', entry)).toSorted(byName) }
}
