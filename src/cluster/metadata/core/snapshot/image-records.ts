/**
 * Converts an image to records that recreate it when applied to the empty image. Adding an image field without a writer
 * here is a compile error, because the field would be lost when the log's prefix is deleted.
 */
import { brokerEpoch, nodeId, partitionIndex, type TopicId } from '../../../../base/id.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../image/image.ts'
import { mirrorRecords } from '../image/mirrors.ts'
import { scramMechanisms } from '../../../../protocol/core/security/scram.ts'
import { type MetadataRecord } from '../records/record.ts'

/** `topicIds` is derived from the topics, and the snapshot ID holds the offset and epoch. */
type SnapshotField = Exclude<keyof MetadataImage, 'offset' | 'epoch' | 'topicIds'>

const writers: {
  readonly [K in SnapshotField]: (image: MetadataImage) => Iterable<MetadataRecord>
} = {
  *features({ features }) {
    for (const [name, level] of features.entries()) yield { type: 'feature-level', name, level }
  },
  *brokers({ brokers }) {
    for (const broker of brokers.values()) yield* brokerRecords(broker)
  },
  *topics({ topics }) {
    for (const topic of topics.values()) yield* topicRecords(topic)
  },
  configs: ({ configs }) => configRecords(configs),
  quotas: ({ quotas }) => configRecords(quotas),
  mirrors: ({ mirrors }) => mirrorRecords(mirrors),
  *acls({ acls }) {
    for (const acl of acls.values()) yield { type: 'access-control-entry', ...acl }
  },
  *users({ users }) {
    for (const [name, credentials] of users.entries()) {
      for (const mechanism of scramMechanisms) {
        const credential = credentials[mechanism]
        if (credential === undefined) continue
        yield { type: 'user-scram-credential', name, mechanism, ...credential }
      }
    }
  },
  nextProducerId: ({ nextProducerId }) => [nextProducerIdRecord(nextProducerId)],
}

/** Sets the next producer ID without giving a block to a broker. */
export function nextProducerIdRecord(nextProducerId: number): MetadataRecord {
  return { type: 'producer-ids', brokerId: nodeId(0), brokerEpoch: brokerEpoch(0), nextProducerId }
}

/** Yields the records lazily. The image is immutable, so the caller may pause between them. */
export function* imageRecords(image: MetadataImage): Generator<MetadataRecord> {
  for (const writer of Object.values(writers)) yield* writer(image)
}

function* configRecords(configs: MetadataImage['configs']): Generator<MetadataRecord> {
  for (const [resource, config] of configs.entries()) {
    for (const [key, value] of Object.entries(config)) {
      yield { type: 'config', resource, key, value }
    }
  }
}

function* brokerRecords(broker: BrokerRegistration): Generator<MetadataRecord> {
  const { id, epoch, isFenced, inControlledShutdown, changeOffset, machine, ...rest } = broker
  const { demotion, demotionHistory, ...registered } = rest
  yield { type: 'register-broker', brokerId: id, ...registered }
  if (demotionHistory !== undefined)
    yield {
      type: 'broker-demotion',
      brokerId: id,
      ...(demotion && { demotion }),
      ...demotionHistory,
    }
  if (machine !== undefined) yield { type: 'broker-machine', brokerId: id, machine }
  yield {
    type: 'broker-state',
    brokerId: id,
    brokerEpoch: epoch,
    isFenced,
    inControlledShutdown,
    changeOffset,
  }
}

export function* topicRecords({
  id: topicId,
  name,
  partitions,
  targetFactor,
}: TopicImage): Generator<MetadataRecord> {
  yield { type: 'topic', topicId, name }
  if (targetFactor !== undefined)
    yield { type: 'topic-target-factor', topicId, replicationFactor: targetFactor }
  for (const [index, registration] of partitions.entries())
    yield* partitionRecords(topicId, index, registration)
}

export function* partitionRecords(
  topicId: TopicId,
  index: number,
  registration: PartitionRegistration,
): Generator<MetadataRecord> {
  const at = { topicId, partition: partitionIndex(index) }
  const { leaderEpoch, partitionEpoch, uncleanElectionCount, ...rest } = registration
  yield { type: 'partition', ...at, ...rest }
  yield { type: 'partition-state', ...at, leaderEpoch, partitionEpoch, uncleanElectionCount }
}
