/** Handles CreateTopics. Each topic is created atomically, with all its partitions and configs. */
import { isUuid, topicId as toTopicId, type TopicId } from '../../../../base/id.ts'
import { jsonKeyOrderKey } from '../../../../config/json-key-order.ts'
import {
  type CreateTopicsRequest,
  type CreateTopicsResponse,
  type NewTopic,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { dynamicSetting, isCordoned, topicResource } from '../../../../config/effective-config.ts'
import { topicConfigOf } from '../../../../config/kafka-names.ts'
import { type ConfigRecord } from '../../../metadata/core/records/config.ts'
import { requireLevel, safeDefaultsLevel } from '../../../metadata/core/features.ts'
import { countHosts } from '../../../metadata/core/hosts.ts'
import { checkConfig, flushCountRecords, sortsByDefault } from '../config/check.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { type SoftState } from '../soft-state.ts'
import { DirectoryPlacement } from '../placement/directories.ts'
import { newPartition, planAssignment } from './assignment.ts'
import { validateTopicName } from '../../../../protocol/core/api/topic-name.ts'
import {
  validatePartitionCount,
  validateRequestSize,
} from '../../../../protocol/core/api/partition-limits.ts'
import { rejectTopicConfigs } from '../config/alter.ts'

/** A topic that gets fewer replicas by default gains the rest as hosts join (`add-replicas.ts`). */
const defaultFactor = 3
/** 48 of an ID's 128 bits. */
const idPrefixLength = 8

type TopicResult = CreateTopicsResponse['topics'][number]

/** Decides on each topic independently. With `validateOnly`, runs every check but produces no records. */
export function decideCreateTopics(
  view: ClusterView,
  request: CreateTopicsRequest,
  context: Omit<CreateContext, 'addedCount'>,
): Decision<CreateTopicsResponse> {
  const draft = new Draft(view)
  let addedCount = 0
  const prefix = idPrefixOf(request)
  const newTopicId = (): TopicId => toTopicId(prefix + context.newTopicId().slice(prefix.length))
  const topics = request.topics.map((topic): TopicResult => {
    const earlier = findEarlierAttempt(view, topic.name, prefix)
    if (earlier !== undefined) return earlier
    const outcome = create(draft, topic, { ...context, newTopicId, addedCount })
    if ('code' in outcome) {
      return { name: topic.name, error: { code: outcome.code, message: outcome.message } }
    }
    addedCount += outcome.partitionCount ?? 0
    return outcome
  })
  return decided(request.validateOnly ? [] : draft.records(), { topics })
}

/**
 * A topic's ID begins like the `creationId` of its request, so any later controller recognizes a retry. The controller
 * still draws the rest, because no request may bring back the ID of a deleted topic.
 */
function idPrefixOf({ creationId = '' }: CreateTopicsRequest): string {
  return isUuid(creationId) && !creationId.startsWith('-')
    ? creationId.slice(0, idPrefixLength)
    : ''
}

function findEarlierAttempt(
  { image }: ClusterView,
  name: string,
  prefix: string,
): TopicResult | undefined {
  const topicId = image.topicIds.get(name)
  if (prefix === '' || topicId?.startsWith(prefix) !== true) return undefined
  const partitions = image.topics.get(topicId)?.partitions ?? []
  const replicationFactor = partitions[0]?.replicas.length ?? 0
  return { name, topicId, partitionCount: partitions.length, replicationFactor }
}

interface CreateContext extends Pick<SoftState, 'newTopicId'> {
  /** The number of partitions that this request has already created. */
  readonly addedCount: number
  readonly isMirror?: boolean
}

function create(draft: Draft, topic: NewTopic, context: CreateContext): TopicResult | Rejection {
  const view = draft.view()
  const { partitionCount, replicationFactor, grows } = sizeOf(view, topic)
  const rejection =
    validateTopicName(topic.name) ??
    rejectExisting(view, topic.name) ??
    rejectAssignmentWithCounts(topic) ??
    validatePartitionCount(partitionCount) ??
    validateRequestSize(context.addedCount + partitionCount)
  if (rejection !== undefined) return rejection
  const configs: ConfigRecord[] = []
  const given = Object.entries(topic.configs).map(([key, text]) => topicConfigOf(key, text))
  for (const [key, text] of new Map(given)) {
    const checked = checkConfig({ type: 'topic', name: topic.name }, key, text)
    if (!checked.ok) return checked
    configs.push({
      type: 'config',
      resource: topicResource(topic.name),
      key,
      value: checked.value,
    })
  }
  const after = Object.fromEntries(configs.map(({ key, value }) => [key, value]))
  const conflict = rejectTopicConfigs(view, { name: topic.name, after })
  if (conflict !== undefined) return conflict
  const changes = Object.entries(topic.configs).map(([key, value]) => ({ key, value }))
  configs.push(...flushCountRecords(view.image, topic.name, changes))
  if (sortsByDefault(view.image, topic, context.isMirror === true)) {
    const resource = topicResource(topic.name)
    configs.push({ type: 'config', resource, key: jsonKeyOrderKey, value: 'sorted' })
  }
  const topicId = context.newTopicId()
  const plan = planAssignment(view, {
    topicName: topic.name,
    partitionCount,
    replicationFactor,
    ...(topic.assignments !== undefined && { assignments: topic.assignments }),
    existing: [],
    seed: topicId,
  })
  if (!plan.ok) return plan
  // Configs come first, because min ISR determines the ELR of a new partition.
  draft.add([{ type: 'topic', name: topic.name, topicId }, ...configs])
  if (grows) draft.add([{ type: 'topic-target-factor', topicId, replicationFactor: defaultFactor }])
  const { image } = draft.view()
  const directories = new DirectoryPlacement(draft.view())
  const partitionContext = { topicId, topicName: topic.name, directories }
  draft.add(
    plan.replicas.map((replicas, index) =>
      newPartition(image, { ...partitionContext, index }, replicas),
    ),
  )
  return { name: topic.name, topicId, partitionCount, replicationFactor }
}

function sizeOf(
  view: ClusterView,
  topic: NewTopic,
): {
  readonly partitionCount: number
  readonly replicationFactor: number
  readonly grows: boolean
} {
  if (topic.assignments !== undefined) {
    return {
      partitionCount: topic.assignments.length,
      replicationFactor: topic.assignments[0]?.length ?? 0,
      grows: false,
    }
  }
  const partitionCount =
    topic.partitionCount ?? dynamicSetting(view.image, view.nodeConfig, 'num.partitions')
  const factor =
    topic.replicationFactor ??
    dynamicSetting(view.image, view.nodeConfig, 'default.replication.factor')
  const takesDefault = topic.replicationFactor === undefined && factor === -1
  const brokers = [...view.image.brokers.values()]
  const machineCount = countHosts(brokers.filter(({ id }) => !isCordoned(view.image, id)))
  return {
    partitionCount,
    replicationFactor: takesDefault ? Math.max(1, Math.min(defaultFactor, machineCount)) : factor,
    grows:
      takesDefault &&
      machineCount < defaultFactor &&
      requireLevel(view.image, safeDefaultsLevel, 'A target factor') === undefined,
  }
}

function rejectExisting(view: ClusterView, name: string): Rejection | undefined {
  if (!view.image.topicIds.has(name)) return undefined
  return reject('TOPIC_ALREADY_EXISTS', `Topic ${name} already exists.`)
}

function rejectAssignmentWithCounts(topic: NewTopic): Rejection | undefined {
  if (topic.assignments === undefined) return undefined
  if (topic.partitionCount === undefined && topic.replicationFactor === undefined) return undefined
  return reject(
    'INVALID_REQUEST',
    `Topic ${topic.name} has both a replica assignment and a partition count or replication factor. Specify only one of the two.`,
  )
}
