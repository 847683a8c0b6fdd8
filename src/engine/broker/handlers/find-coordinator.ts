/**
 * Finds the coordinator of a group or a transactional id: the leader of its partition of `__consumer_offsets`
 * or `__transaction_state`. The topic is made when a coordinator is first looked for, so that a cluster
 * without groups does not have it.
 */
import { type CreateTopicsRequest } from '../../../core/api/cluster-admin.ts'
import {
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
} from '../../../core/api/consumer-groups.ts'
import { refuse, type Outcome } from '../../../core/api/error-code.ts'
import { offsetsTopic, transactionsTopic } from '../../../core/api/internal-topics.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { coordinatorPartition } from '../../../core/coordinator/coordinator-partition.ts'
import { type TopicImage } from '../../../core/metadata/image/image.ts'
import { countMachines } from '../../../core/metadata/machines.ts'
import { type BrokerParts } from '../broker-parts.ts'
import { forward } from './forward.ts'

type CoordinatorType = FindCoordinatorRequest['type']

const topicNames = { group: offsetsTopic, transaction: transactionsTopic } as const

type Found = FindCoordinatorResponse['coordinators'][number]

/** Answers from this broker's image. Other brokers may know of a coordinator that was just elected sooner. */
export async function findCoordinator(
  parts: BrokerParts,
  { type, keys }: FindCoordinatorRequest,
  context: RequestContext,
): Promise<Outcome<FindCoordinatorResponse>> {
  const topic = topicOf(parts, type) ?? (await createTopic(parts, type, context))
  if (!('id' in topic)) return topic
  const coordinators = keys.map((key): Found => {
    const nodeId = topic.partitions[coordinatorPartition(key, topic.partitions.length)]?.leader
    if (nodeId !== undefined) return { key, nodeId }
    const message = `The partition of ${topic.name} that keeps ${key} has no leader now.`
    return { key, error: { code: 'COORDINATOR_NOT_AVAILABLE', message } }
  })
  return { ok: true, value: { coordinators } }
}

function topicOf({ metadata }: BrokerParts, type: CoordinatorType): TopicImage | undefined {
  const image = metadata.current()
  const id = image.topicIds.get(topicNames[type])
  return id === undefined ? undefined : image.topics.get(id)
}

/**
 * Has the topic made and waits until this broker's image has it. Another broker may have it made at the same
 * time.
 */
async function createTopic(
  parts: BrokerParts,
  type: CoordinatorType,
  context: RequestContext,
): Promise<TopicImage | Outcome<never>> {
  const { metadata, ports, viewer } = parts
  const { settings } = viewer
  const name = topicNames[type]
  const [partitionCount, replicationFactor] =
    type === 'group'
      ? [settings['offsets.topic.num.partitions'], settings['offsets.topic.replication.factor']]
      : [
          settings['transaction.state.log.num.partitions'],
          settings['transaction.state.log.replication.factor'],
        ]
  const request: CreateTopicsRequest = {
    topics: [
      {
        name,
        partitionCount,
        replicationFactor: Math.min(
          replicationFactor,
          countMachines(metadata.current().brokers.values()),
        ),
        configs: { 'cleanup.policy': 'compact', 'segment.bytes': '104857600' },
      },
    ],
    validateOnly: false,
  }
  const outcome = await forward(parts, 'create-topics', request, context)
  const error = outcome.ok ? outcome.value.topics[0]?.error : outcome
  if (error !== undefined && error.code !== 'TOPIC_ALREADY_EXISTS') {
    const message = `The topic ${name}, which keeps every ${type}, cannot be made: ${error.message}`
    return refuse('COORDINATOR_NOT_AVAILABLE', message)
  }
  const ms = context.deadlineAtMs - ports.clock.nowMs()
  await metadata.published.until(() => topicOf(parts, type) !== undefined, {
    timeout: { clock: ports.clock, ms },
  })
  return topicOf(parts, type) ?? refuse('COORDINATOR_NOT_AVAILABLE', `${name} is being made.`)
}
