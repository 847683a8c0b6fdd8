/**
 * Encodes and decodes the subscriptions and assignments that classic consumers exchange (Kafka's `ConsumerProtocol`).
 * The coordinator must interpret them when classic-protocol members are in a consumer group.
 */
import { concatBytes, MalformedBytesError } from '../../../../../base/bytes.ts'
import {
  type ClassicProtocol,
  type JoinGroupRequest,
} from '../../../../../protocol/core/api/classic-groups.ts'
import {
  consumerAssignment,
  consumerSubscription,
} from '../../../../../protocol/kafka/core/schemas/consumer-protocol.ts'
import { decodeVersioned, encodeVersioned } from '../../../../../protocol/kafka/core/versioned.ts'
import { type TopicPartitions } from '../../assignor/assignor.ts'
import { type SubscriptionResolver } from '../subscription-resolver.ts'

/** The protocol type of classic groups of consumers. */
export const consumerProtocolType = 'consumer'

/** The topics to which a member subscribes, and the partitions that it still owns while it rejoins. */
export interface ClassicSubscription {
  readonly topicNames: readonly string[]
  readonly rackId: string | undefined
  /** Empty for eager members, which revoke all partitions before they rejoin. */
  readonly owned: TopicPartitions
}

/** Decodes a member's subscription. Returns undefined if the bytes are not a consumer subscription. */
export function readSubscription(
  protocol: ClassicProtocol | undefined,
  topics: SubscriptionResolver,
): ClassicSubscription | undefined {
  const read =
    protocol && unlessMalformed(() => decodeVersioned(consumerSubscription, protocol.metadata))
  if (read === undefined) return undefined
  const owned = byId(read.ownedPartitions, topics)
  return { topicNames: read.topics, rackId: read.rackId ?? undefined, owned }
}

/**
 * Decodes only the topics of a subscription, which come first in every version. Some clients declare a later version
 * but omit its fields, so the bytes are decoded as version 0, as Kafka does.
 */
export function readSubscribedTopics(metadata: Uint8Array): readonly string[] | undefined {
  const asVersion0 = concatBytes([new Uint8Array(2), metadata.subarray(2)])
  return unlessMalformed(() => decodeVersioned(consumerSubscription, asVersion0))?.topics
}

/** Returns the topics to which a JoinGroup request subscribes, or none if the member is not a consumer. */
export function subscribedTopicsOf({
  protocolType,
  protocols,
}: JoinGroupRequest): readonly string[] {
  if (protocolType !== consumerProtocolType) return []
  return protocols.flatMap(({ metadata }) => readSubscribedTopics(metadata) ?? [])
}

/** Decodes an assignment that a group leader computed. Malformed bytes count as an empty assignment. */
export function readAssignment(
  assignment: Uint8Array,
  topics: SubscriptionResolver,
): TopicPartitions {
  if (assignment.length === 0) return new Map()
  const read = unlessMalformed(() => decodeVersioned(consumerAssignment, assignment))
  return byId(read?.assignedPartitions ?? [], topics)
}

/** Encodes an assignment in the version of the member's subscription. */
export function writeAssignment(
  partitions: TopicPartitions,
  { metadata }: ClassicProtocol,
  topics: SubscriptionResolver,
): Uint8Array {
  const version = Math.min(3, ((metadata[0] ?? 0) << 8) | (metadata[1] ?? 0))
  const assignedPartitions = [...partitions].flatMap(([id, indexes]) => {
    const topic = topics.byId(id)?.name
    return topic === undefined ? [] : [{ topic, partitions: indexes }]
  })
  return encodeVersioned(consumerAssignment, version, { assignedPartitions, userData: null })
}

function byId(
  list: readonly { readonly topic: string; readonly partitions: readonly number[] }[],
  topics: SubscriptionResolver,
): TopicPartitions {
  const partitions = new Map<string, readonly number[]>()
  for (const { topic, partitions: indexes } of list) {
    const id = topics.byName(topic)?.id
    if (id === undefined || indexes.length === 0) continue
    partitions.set(
      id,
      [...indexes].sort((left, right) => left - right),
    )
  }
  return partitions
}

function unlessMalformed<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (cause) {
    if (cause instanceof MalformedBytesError) return undefined
    throw cause
  }
}
