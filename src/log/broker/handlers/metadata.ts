/**
 * Handles Metadata requests from this broker's latest image. With `auto.create.topics.enable`, a request for a missing
 * topic creates it with the cluster's defaults. Internal topics are created by the components that use them. The
 * exception is one that producers write to directly, such as `__scheduled`, which is created here regardless of the
 * setting.
 */
import { topicResource, dynamicSetting, isCordoned } from '../../../config/effective-config.ts'
import { sortsJsonKeys } from '../../../config/json-key-order.ts'
import { partitionIndex } from '../../../base/id.ts'
import { findListener } from '../../../base/listener-name.ts'
import {
  reject,
  type Outcome,
  type Rejection,
  type ItemError,
} from '../../../protocol/core/api/error-code.ts'
import { isInternalTopic, hasInternalPrefix } from '../../../protocol/core/api/internal-topics.ts'
import {
  type BrokerDescription,
  type MetadataRequest,
  type MetadataResponse,
  type TopicDescription,
} from '../../../protocol/core/api/metadata.ts'
import { isOrdered } from '../../../cluster/controller/core/demotion/demote.ts'
import { type MetadataImage, type TopicImage } from '../../../cluster/metadata/core/image/image.ts'
import { validateTopicName } from '../../../protocol/core/api/topic-name.ts'
import { type RequestContext } from '../../../protocol/core/api/request-context.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { catchUp } from './catch-up.ts'
import { type HandlerDeps } from './handler-deps.ts'
import { adminEntryCountMax } from '../../../protocol/core/api/entry-limits.ts'
import { type NewTopic } from '../../../protocol/core/api/cluster-admin.ts'
import { forward } from './forward.ts'

/** How long to wait for created topics to appear in this broker's image. */
const propagationMsMax = 2000

/** Responds immediately unless a topic is unknown, which may be created or may be new (`catch-up.ts`). */
export async function metadata(
  deps: HandlerDeps,
  request: MetadataRequest,
  context: RequestContext,
): Promise<Outcome<MetadataResponse>> {
  const newer = deps.peerMetadata.isAhead()
    ? await describeFromPeer(deps, request, context)
    : undefined
  if (newer !== undefined) return { ok: true, value: newer }
  const unknown = unknownTopicsOf(deps, request)
  // Producers retry an unknown topic, but other callers conclude that it does not exist.
  const mustConfirm = unknown.length > 0 && request.createsNothing === true
  const uncertain =
    rejectIfUncertain(deps, unknown) ??
    (mustConfirm ? await catchUp(deps, unknown, context) : undefined)
  if (uncertain !== undefined) return uncertain
  const topics = topicsToCreate(deps, request, context)
  if (topics.length === 0) return describe(deps, request, context)
  const rejected = await createTopics(deps, topics, context)
  const outcome = describe(deps, request, context)
  if (!outcome.ok || rejected.size === 0) return outcome
  const described = outcome.value.topics.map((topic) => {
    const error = rejected.get(topic.name)
    return error === undefined ? topic : { ...topic, error }
  })
  return { ok: true, value: { ...outcome.value, topics: described } }
}

/** Returns undefined if the peer does not respond, or if a topic has to be created, which needs the caller's permissions. */
async function describeFromPeer(
  deps: HandlerDeps,
  request: MetadataRequest,
  context: RequestContext,
): Promise<MetadataResponse | undefined> {
  const response = await deps.peerMetadata.request('metadata', {
    topics: request.topics,
    createsNothing: true,
  })
  if (response === undefined) return undefined
  const topics = response.topics.filter(({ id }) => id === undefined).map(({ name }) => name)
  if (topicsToCreate(deps, { ...request, topics }, context).length > 0) return undefined
  return {
    ...response,
    brokers: response.brokers.map((broker) => ({
      ...broker,
      ...describeBroker(broker, context.listener),
    })),
  }
}

function unknownTopicsOf(deps: BrokerDeps, { topics }: MetadataRequest): readonly string[] {
  const { topicIds } = deps.metadata.current()
  return typeof topics === 'string' ? [] : topics.filter((name) => !topicIds.has(name))
}

/**
 * A fenced broker may be cut off from the quorum, so it cannot tell that a topic does not exist. It still describes what
 * it knows, which diagnostics need during an outage.
 */
function rejectIfUncertain(
  deps: BrokerDeps,
  unknownTopics: readonly string[],
): Rejection | undefined {
  if (deps.registrationState.isServing()) return undefined
  const unknown = unknownTopics.find((name) => !isInternalTopic(name))
  if (unknown === undefined) return undefined
  const message = `broker ${deps.identity.nodeId} has lost its session with the controller, and cannot tell whether topic ${unknown} exists`
  return reject('NOT_READY', message)
}

/**
 * Lists first each broker's endpoint on the listener that received the request, because a client uses the same listener
 * for all brokers.
 */
function describe(
  deps: BrokerDeps,
  request: MetadataRequest,
  { listener }: Pick<RequestContext, 'listener'>,
): Outcome<MetadataResponse> {
  const image = deps.metadata.current()
  const { leaderId, isSilent } = deps.leadership()
  return {
    ok: true,
    value: {
      clusterId: deps.identity.clusterId,
      ...(leaderId !== undefined && isSilent !== true && { controllerId: leaderId }),
      metadataOffset: image.offset,
      brokers: [...image.brokers.values()]
        .sort((left, right) => left.id - right.id)
        .map((broker) => ({
          ...describeBroker(broker, listener),
          ...(isCordoned(image, broker.id) && { isDraining: true }),
          ...(isOrdered(broker) && { isDemotedByOperator: true }),
        })),
      topics: topicsOf(image, request),
    },
  }
}

function topicsOf(image: MetadataImage, request: MetadataRequest): readonly TopicDescription[] {
  if (request.topics === 'none') return []
  if (request.topics === 'all') {
    const topics = [...image.topics.values()]
    return topics
      .sort((left, right) => (left.name < right.name ? -1 : 1))
      .map((topic) => describeTopic(image, topic))
  }
  // As in Kafka, a topic is described once even if the request repeats it.
  return Array.from(new Set(request.topics), (name) => {
    const id = image.topicIds.get(name)
    const topic = id === undefined ? undefined : image.topics.get(id)
    if (topic !== undefined) return describeTopic(image, topic)
    const message = `there is no topic ${name}`
    // Producers wait for an unknown topic, so a topic that can never exist needs a different error.
    const error =
      validateTopicName(name) ?? ({ code: 'UNKNOWN_TOPIC_OR_PARTITION', message } as const)
    return { name, error: { code: error.code, message: error.message }, partitions: [] }
  })
}

function describeBroker(broker: BrokerDescription, listener: string): BrokerDescription {
  const { id, epoch, rack, machine, isFenced, inControlledShutdown, demotion } = broker
  const preferred = findListener(broker.endpoints, listener)
  const endpoints = broker.endpoints.toSorted(
    (left, right) => Number(right === preferred) - Number(left === preferred),
  )
  return {
    id,
    epoch,
    endpoints,
    isFenced,
    inControlledShutdown,
    ...(rack !== undefined && { rack }),
    ...(machine !== undefined && { machine }),
    ...(demotion && { demotion }),
  }
}

function describeTopic(image: MetadataImage, topic: TopicImage): TopicDescription {
  return {
    name: topic.name,
    id: topic.id,
    ...(sortsJsonKeys(image.configs.get(topicResource(topic.name))) && { sortsJsonKeys: true }),
    partitions: topic.partitions.map((registration, index) => {
      const { leader, leaderEpoch, partitionEpoch, replicas, isr, elr } = registration
      const { addingReplicas, removingReplicas } = registration
      return {
        partition: partitionIndex(index),
        leaderEpoch,
        partitionEpoch,
        replicas,
        isr,
        elr,
        ...(leader !== undefined && { leader }),
        ...(addingReplicas.length > 0 && { addingReplicas }),
        ...(removingReplicas.length > 0 && { removingReplicas }),
      }
    }),
  }
}

/** Returns the topics that a metadata request should create, and logs those that the setting excludes. */
function topicsToCreate(
  deps: HandlerDeps,
  { topics, createsNothing }: MetadataRequest,
  context: RequestContext,
): readonly NewTopic[] {
  if (typeof topics === 'string' || createsNothing === true) return []
  const image = deps.metadata.current()
  const missing = topics.filter((name) => !image.topicIds.has(name))
  const isEnabled = (): boolean =>
    dynamicSetting(image, deps.nodeConfig, 'auto.create.topics.enable')
  const internal = deps.services.all.flatMap((service) => service.topicsToCreate?.(missing) ?? [])
  const names = [...new Set(missing)].filter((name) => !hasInternalPrefix(name))
  if (names.length === 0) return internal
  if (!isEnabled()) {
    deps.missingTopics.add(names, context)
    return internal
  }
  return [...internal, ...names.map((name) => ({ name, configs: {} }))].slice(0, adminEntryCountMax)
}

/** Creates topics and waits until they are in this broker's image. Returns the errors by topic name. */
export async function createTopics(
  deps: BrokerDeps,
  topics: readonly NewTopic[],
  context: Pick<RequestContext, 'deadlineAtMs' | 'signal' | 'onTopicCreated'>,
): Promise<ReadonlyMap<string, ItemError>> {
  const names = topics.map(({ name }) => name)
  const outcome = await forward(deps, 'create-topics', { topics, validateOnly: false }, context)
  if (!outcome.ok) return new Map(names.map((name) => [name, outcome]))
  const rejected = new Map<string, ItemError>()
  for (const { name, error } of outcome.value.topics)
    if (error === undefined) context.onTopicCreated?.(name)
    else if (error.code !== 'TOPIC_ALREADY_EXISTS') rejected.set(name, error)
  const created = names.filter((name) => !rejected.has(name))
  const { clock } = deps.ports
  await deps.metadata.published.until(
    () => created.every((name) => deps.metadata.current().topicIds.has(name)),
    { ...(context.signal && { signal: context.signal }), timeout: { clock, ms: propagationMsMax } },
  )
  return rejected
}
