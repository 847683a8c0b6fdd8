/**
 * Handles FindCoordinator. The coordinator of a group or transactional ID is the leader of its partition of
 * `__consumer_offsets` or `__transaction_state`. The first lookup creates the topic, so a cluster that does not need it
 * never has it.
 */
import { type NodeId } from '../../../base/id.ts'
import { type CreateTopicsRequest } from '../../../protocol/core/api/cluster-admin.ts'
import {
  type FindCoordinatorRequest,
  type FindCoordinatorResponse,
} from '../../../protocol/core/api/consumer-groups.ts'
import {
  reject,
  type ItemError,
  type Outcome,
  type Rejection,
} from '../../../protocol/core/api/error-code.ts'
import { offsetsTopic, transactionsTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { coordinatorPartition } from '../../coordinators/core/coordinator-partition.ts'
import { type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { countHosts } from '../../../cluster/metadata/core/hosts.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { forward } from './forward.ts'
import { type Settings } from '../../../config/settings.ts'

/** The internal topic of a coordinator, which is created on first use. */
export interface CoordinatorTopic {
  readonly name: string
  /** What it stores, for messages. */
  readonly stores: string
  readonly partitionCount: (settings: Settings) => number
  readonly replicationFactor: (settings: Settings) => number
}

type CoordinatorType = FindCoordinatorRequest['type']

export const coordinatorTopics: Readonly<Record<CoordinatorType, CoordinatorTopic>> = {
  group: {
    name: offsetsTopic,
    stores: 'group',
    partitionCount: (settings) => settings['offsets.topic.num.partitions'],
    replicationFactor: (settings) => settings['offsets.topic.replication.factor'],
  },
  transaction: {
    name: transactionsTopic,
    stores: 'transaction',
    partitionCount: (settings) => settings['transaction.state.log.num.partitions'],
    replicationFactor: (settings) => settings['transaction.state.log.replication.factor'],
  },
}

type Found = FindCoordinatorResponse['coordinators'][number]

/** Responds from this broker's image. Other brokers may learn of a new coordinator sooner. */
export async function findCoordinator(
  deps: BrokerDeps,
  { type, keys, createsNothing }: FindCoordinatorRequest,
  context: RequestContext,
): Promise<Outcome<FindCoordinatorResponse>> {
  const spec = coordinatorTopics[type]
  if (createsNothing === true && (await isCoordinatorAbsent(deps, spec, context))) {
    const coordinators = keys.map((key) => ({ key, error: notFound(type, key) }))
    return { ok: true, value: { coordinators } }
  }
  const topic = coordinatorTopic(deps, spec) ?? (await createCoordinatorTopic(deps, spec, context))
  if (!('id' in topic)) return topic
  const coordinators = keys.map((key): Found => {
    const nodeId = topic.partitions[coordinatorPartition(key, topic.partitions.length)]?.leader
    if (nodeId !== undefined) return { key, nodeId }
    const message = `The partition of ${topic.name} that stores ${key} has no leader: sluice topic describe ${topic.name}`
    return { key, error: { code: 'COORDINATOR_NOT_AVAILABLE', message } }
  })
  return { ok: true, value: { coordinators } }
}

function notFound(type: FindCoordinatorRequest['type'], key: string): ItemError {
  if (type === 'group') return { code: 'GROUP_ID_NOT_FOUND', message: `There is no group ${key}.` }
  const message = `No producer has initialized the transactional ID “${key}”.`
  return { code: 'TRANSACTIONAL_ID_NOT_FOUND', message }
}

/** This broker's image may be behind, so only the controller can confirm that the topic does not exist. */
export async function isCoordinatorAbsent(
  deps: BrokerDeps,
  spec: CoordinatorTopic,
  context: RequestContext,
): Promise<boolean> {
  if (coordinatorTopic(deps, spec) !== undefined) return false
  const request = { ...creationOf(deps, spec), validateOnly: true }
  const outcome = await forward(deps, 'create-topics', request, context)
  return outcome.ok && outcome.value.topics[0]?.error === undefined
}

/** The internal topic of a coordinator, or undefined if it does not exist yet. */
export function coordinatorTopic(
  { metadata }: BrokerDeps,
  { name }: CoordinatorTopic,
): TopicImage | undefined {
  const image = metadata.current()
  const id = image.topicIds.get(name)
  return id === undefined ? undefined : image.topics.get(id)
}

/**
 * Adds to a list of groups or transactions the brokers that leaderless coordinator partitions are waiting for: their
 * fenced replicas, or all replicas if none is fenced. No broker lists the contents of such a partition, so the merged
 * list would otherwise look complete.
 */
export function withAwaitedBrokers<T extends { readonly awaitedBrokers?: readonly NodeId[] }>(
  deps: BrokerDeps,
  type: CoordinatorType,
  listed: Outcome<T>,
): Outcome<T> {
  const { brokers } = deps.metadata.current()
  const awaited = (coordinatorTopic(deps, coordinatorTopics[type])?.partitions ?? []).flatMap(
    ({ leader, replicas }) => {
      if (leader !== undefined) return []
      const down = replicas.filter((id) => brokers.get(id)?.isFenced !== false)
      return down.length > 0 ? down : replicas
    },
  )
  if (!listed.ok || awaited.length === 0) return listed
  return { ok: true, value: { ...listed.value, awaitedBrokers: [...new Set(awaited)] } }
}

/** Creates the topic and waits until it is in this broker's image. Another broker may create it concurrently. */
export async function createCoordinatorTopic(
  deps: BrokerDeps,
  spec: CoordinatorTopic,
  context: RequestContext,
): Promise<TopicImage | Rejection> {
  const { metadata, ports } = deps
  const { name, stores } = spec
  const outcome = await forward(deps, 'create-topics', creationOf(deps, spec), context)
  const error = outcome.ok ? outcome.value.topics[0]?.error : outcome
  if (error !== undefined && error.code !== 'TOPIC_ALREADY_EXISTS') {
    const message = `Cannot create the topic ${name}, which stores every ${stores}: ${error.message}`
    return reject('COORDINATOR_NOT_AVAILABLE', message)
  }
  const ms = context.deadlineAtMs - ports.clock.nowMs()
  await metadata.published.until(() => coordinatorTopic(deps, spec) !== undefined, {
    timeout: { clock: ports.clock, ms },
  })
  return (
    coordinatorTopic(deps, spec) ?? reject('COORDINATOR_NOT_AVAILABLE', `${name} is being created.`)
  )
}

function creationOf(
  { metadata, nodeConfig }: BrokerDeps,
  spec: CoordinatorTopic,
): CreateTopicsRequest {
  const { settings } = nodeConfig
  return {
    topics: [
      {
        name: spec.name,
        partitionCount: spec.partitionCount(settings),
        replicationFactor: Math.min(
          spec.replicationFactor(settings),
          countHosts(metadata.current().brokers.values()),
        ),
        configs: { 'cleanup.policy': 'compact', 'segment.bytes': '104857600' },
      },
    ],
    validateOnly: false,
  }
}
