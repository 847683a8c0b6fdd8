/** Handles DeleteTopics and CreatePartitions. */
import { type TopicId } from '../../../../base/id.ts'
import {
  type CreatePartitionsRequest,
  type CreatePartitionsResponse,
  type DeleteTopicsRequest,
  type DeleteTopicsResponse,
} from '../../../../protocol/core/api/cluster-admin.ts'
import { reject, type Rejection } from '../../../../protocol/core/api/error-code.ts'
import { isInternalTopic } from '../../../../protocol/core/api/internal-topics.ts'
import { type TopicImage } from '../../../metadata/core/image/image.ts'
import { targetReplicas } from '../../../metadata/core/image/reassignment.ts'
import { rejectMirrorWrite } from '../../../metadata/core/image/read-only.ts'
import { type ClusterView, type Decision, Draft } from '../decision.ts'
import { decided } from '../../../../log/state-machine/core/state-machine.ts'
import { DirectoryPlacement } from '../placement/directories.ts'
import { newPartition, planAssignment } from './assignment.ts'
import {
  validatePartitionCount,
  validateRequestSize,
} from '../../../../protocol/core/api/partition-limits.ts'
import { rejectIfProtected } from '../../../../config/deletion-protection.ts'
import { topicResource } from '../../../../config/effective-config.ts'
import { firstOf } from '../feature-rules.ts'
import { type MetadataRecord } from '../../../metadata/core/records/record.ts'

type PartitionIncrease = CreatePartitionsRequest['topics'][number]
type RulesView = Pick<ClusterView, 'image' | 'features'>
type IncreaseResult = CreatePartitionsResponse['topics'][number]

/** Deletes each topic independently. */
export function decideDeleteTopics(
  view: ClusterView,
  request: DeleteTopicsRequest,
): Decision<DeleteTopicsResponse> {
  const draft = new Draft(view)
  const expectedIds = new Map(request.expectedIds?.map(({ name, topicId }) => [name, topicId]))
  const topics = request.names.map((name) => {
    const topic = rejectDeletion(view, name, expectedIds.get(name)) ?? findTopic(draft, name)
    if ('code' in topic) return { name, error: { code: topic.code, message: topic.message } }
    draft.add(deletionRecords(view, topic))
    return { name }
  })
  return decided(draft.records(), { topics })
}

/** The rules for deleting an existing topic. A broker applies them too, to preview a deletion. */
export function rejectDeletion(
  view: RulesView & Pick<ClusterView, 'nodeConfig'>,
  name: string,
  expectedId?: TopicId,
): Rejection | undefined {
  if (!view.nodeConfig.settings['delete.topic.enable'])
    return reject(
      'TOPIC_DELETION_DISABLED',
      'Topic deletion is disabled: delete.topic.enable is false.',
    )
  if (isInternalTopic(name)) return rejectInternal(name, 'it cannot be deleted')
  return (
    rejectReshaping(view, name, 'be deleted') ??
    rejectOtherId(view, name, expectedId) ??
    rejectIfProtected(name, view.image.configs.get(topicResource(name)))
  )
}

/** The features’ rejection of deleting a topic or adding partitions to it. `what` completes "it cannot …". */
export function rejectReshaping(
  { image, features }: RulesView,
  name: string,
  what: string,
): Rejection | undefined {
  return firstOf(features, (rules) => rules.rejectReshaping?.(image, name, what))
}

export function deletionRecords(
  { image, features }: ClusterView,
  topic: Pick<TopicImage, 'id' | 'name'>,
): readonly MetadataRecord[] {
  return [
    ...features.flatMap(({ onDeletion }) => onDeletion?.(image, topic) ?? []),
    { type: 'remove-topic', topicId: topic.id },
  ]
}

function rejectOtherId(
  { image }: RulesView,
  name: string,
  expectedId: TopicId | undefined,
): Rejection | undefined {
  if (expectedId === undefined || image.topicIds.get(name) === expectedId) return undefined
  return reject(
    'UNKNOWN_TOPIC_ID',
    `There is no topic ${name} with the ID ${expectedId}, so nothing was deleted. A recreated topic has a new ID.`,
  )
}

/**
 * Adds partitions to each topic independently, leaving existing partitions unchanged. Internal topics are rejected: the
 * partition count determines which partition stores a group, so most groups would lose their committed offsets.
 */
export function decideCreatePartitions(
  view: ClusterView,
  request: CreatePartitionsRequest,
): Decision<CreatePartitionsResponse> {
  const draft = new Draft(view)
  let addedCount = 0
  const topics = request.topics.map((growth): IncreaseResult => {
    const topic = isInternalTopic(growth.name)
      ? rejectInternal(growth.name, 'adding partitions would make its existing state unreachable')
      : (rejectReshaping(view, growth.name, 'have more than one partition') ??
        findTopic(draft, growth.name))
    const outcome =
      'code' in topic
        ? topic
        : (rejectMirrorWrite(view.image, topic.id) ??
          growTopic(draft, topic, { growth, addedCount }))
    if (typeof outcome === 'number') {
      addedCount += outcome
      return { name: growth.name }
    }
    return { name: growth.name, error: { code: outcome.code, message: outcome.message } }
  })
  return decided(request.validateOnly ? [] : draft.records(), { topics })
}

function rejectInternal(name: string, why: string): Rejection {
  return reject('INVALID_TOPIC_EXCEPTION', `Topic ${name} is an internal topic: ${why}.`)
}

function findTopic(draft: Draft, name: string): TopicImage | Rejection {
  const { image } = draft.view()
  const id = image.topicIds.get(name)
  const topic = id === undefined ? undefined : image.topics.get(id)
  return topic ?? reject('UNKNOWN_TOPIC_OR_PARTITION', `Topic ${name} does not exist.`)
}

/** Returns how many partitions were added. */
export function growTopic(
  draft: Draft,
  topic: TopicImage,
  { growth, addedCount }: { readonly growth: PartitionIncrease; readonly addedCount: number },
): number | Rejection {
  const currentCount = topic.partitions.length
  const newCount = growth.partitionCount - currentCount
  const rejection = validatePartitionCount(growth.partitionCount)
  if (rejection !== undefined) return rejection
  if (newCount < 1) {
    return reject(
      'INVALID_PARTITIONS',
      `Topic ${topic.name} has ${currentCount} partition${currentCount === 1 ? '' : 's'}. The new partition count must be higher, not ${growth.partitionCount}.`,
    )
  }
  const tooMany = validateRequestSize(addedCount + newCount)
  if (tooMany !== undefined) return tooMany
  const { image } = draft.view()
  const existing = topic.partitions.map(targetReplicas)
  const plan = planAssignment(draft.view(), {
    topicName: topic.name,
    partitionCount: newCount,
    replicationFactor: existing[0]?.length ?? 1,
    ...(growth.assignments !== undefined && { assignments: growth.assignments }),
    existing,
    seed: topic.id,
  })
  if (!plan.ok) return plan
  const directories = new DirectoryPlacement(draft.view())
  const context = { topicId: topic.id, topicName: topic.name, directories }
  draft.add(
    plan.replicas.map((replicas, index) =>
      newPartition(image, { ...context, index: currentCount + index }, replicas),
    ),
  )
  return newCount
}
