/**
 * Reads and writes the bytes by which members of classic consumer groups tell each other their subscriptions
 * and assignments. The coordinator needs them where such members are in a consumer group.
 */
import { concatBytes, MalformedBytesError } from '../../../base/bytes.ts'
import { type ClassicProtocol, type JoinGroupRequest } from '../../api/classic-groups.ts'
import { consumerAssignment, consumerSubscription } from '../../wire/schemas/consumer-protocol.ts'
import { decodeVersioned, encodeVersioned } from '../../wire/versioned.ts'
import { type TopicPartitions } from '../assignor/assignor.ts'
import { type Topics } from './topics.ts'

/** The protocol type of classic groups of consumers. */
export const consumerProtocolType = 'consumer'

/** The topics that a member wants, and the partitions that it still owns while it joins. */
export interface ClassicSubscription {
  readonly topicNames: readonly string[]
  readonly rackId: string | undefined
  /** Empty for members that let go of all partitions before they join. */
  readonly owned: TopicPartitions
}

/** Reads a member's subscription; undefined when the bytes are not those of a consumer. */
export function readSubscription(
  protocol: ClassicProtocol | undefined,
  topics: Topics,
): ClassicSubscription | undefined {
  const read =
    protocol && unlessMalformed(() => decodeVersioned(consumerSubscription, protocol.metadata))
  if (read === undefined) return undefined
  const owned = byId(read.ownedPartitions, topics)
  return { topicNames: read.topics, rackId: read.rackId ?? undefined, owned }
}

/**
 * Reads only the topics of a subscription, which stand first in every version. Some clients name a later version and
 * leave out its fields, so the bytes are read as version 0, as Kafka does.
 */
export function readSubscribedTopics(metadata: Uint8Array): readonly string[] | undefined {
  const asFirst = concatBytes([new Uint8Array(2), metadata.subarray(2)])
  return unlessMalformed(() => decodeVersioned(consumerSubscription, asFirst))?.topics
}

/** The topics that a member names when it joins; none for a member that is no consumer. */
export function topicsNamedIn({ protocolType, protocols }: JoinGroupRequest): readonly string[] {
  if (protocolType !== consumerProtocolType) return []
  return protocols.flatMap(({ metadata }) => readSubscribedTopics(metadata) ?? [])
}

/** Reads an assignment that a leader made. Bytes that are not an assignment count as an empty one. */
export function readAssignment(assignment: Uint8Array, topics: Topics): TopicPartitions {
  if (assignment.length === 0) return new Map()
  const read = unlessMalformed(() => decodeVersioned(consumerAssignment, assignment))
  return byId(read?.assignedPartitions ?? [], topics)
}

/** An assignment for a member, in the version in which it subscribed. */
export function writeAssignment(
  partitions: TopicPartitions,
  { metadata }: ClassicProtocol,
  topics: Topics,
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
  topics: Topics,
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
