/**
 * Applies metadata records to an image, like Kafka's `MetadataDelta`. The active controller uses it before the commit,
 * and every node uses it to replay the committed log. The same records on the same image give the same result
 * everywhere (R12): all epochs derive from the presence and offset of records, never from a clock or a decision.
 *
 * Asserted invariants: a record refers only to existing topics and brokers; partition indexes have no gaps; the leader
 * is in the ISR; the ISR and ELR are disjoint subsets of the replicas.
 */
import { assert, Defect, present } from '../../../../base/assert.ts'
import { type Writable } from '../../../../base/writable.ts'
import {
  brokerEpoch,
  epoch as epochOf,
  offset as offsetOf,
  partitionEpoch,
  type Epoch,
  type NodeId,
  type Offset,
  type TopicId,
} from '../../../../base/id.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
} from '../image/image.ts'
import { applyMirrorRecord, withoutTopic } from '../image/mirrors.ts'
import {
  type BrokerRegistrationChangeRecord,
  type RegisterBrokerRecord,
  type UnregisterBrokerRecord,
  type BrokerDemotionRecord,
  type ProducerIdsRecord,
} from '../records/broker.ts'
import { type ConfigRecord } from '../records/config.ts'
import { type PartitionChangeRecord, type PartitionRecord } from '../records/partition.ts'
import {
  type RemoveUserScramCredentialRecord,
  type UserScramCredentialRecord,
} from '../records/security.ts'
import { type MetadataRecord } from '../records/record.ts'
import { type BrokerStateRecord, type PartitionStateRecord } from '../records/state.ts'
import { type TopicRecord, type TopicTargetFactorRecord } from '../records/topic.ts'
import { aclKey } from '../../../../protocol/core/security/acl.ts'
import { type ScramCredential } from '../../../../protocol/core/security/scram.ts'
import { type MetadataDelta } from './delta.ts'

/** The position of consecutive records in the metadata log. */
export interface LogPosition {
  /** Offset of the first record. */
  readonly offset: Offset
  /** Quorum epoch of the batch. */
  readonly epoch: Epoch
}

/**
 * Returns the image after `records`, and what they changed. To skip control records, pass no records and the offset
 * after them, which advances only the image's position.
 */
export function applyRecords(
  image: MetadataImage,
  records: readonly MetadataRecord[],
  at: LogPosition,
): { readonly image: MetadataImage; readonly delta: MetadataDelta } {
  assert(
    at.offset >= image.offset,
    `records at offset ${at.offset} precede the image at ${image.offset}`,
  )
  const builder = new ImageBuilder(image)
  records.forEach((record, index) => {
    builder.apply(record, offsetOf(at.offset + index))
  })
  return builder.finish({ offset: offsetOf(at.offset + records.length), epoch: at.epoch })
}

class ImageBuilder {
  #image: MetadataImage
  // The partitions of changed topics. Each list is copied once, however many records change it.
  readonly #partitions = new Map<TopicId, PartitionRegistration[]>()
  // Partitions whose new ISR contains a broker with unclean logs. Each broker's list is pruned once, at the end.
  readonly #rejoinedIsr = new Map<NodeId, Map<TopicId, Set<number>>>()
  readonly #topicIdsRemoved = new Set<TopicId>()
  readonly #brokersChanged = new Set<NodeId>()
  readonly #configsChanged = new Set<string>()
  readonly #featuresChanged = new Set<string>()

  constructor(image: MetadataImage) {
    this.#image = image
  }

  apply(record: MetadataRecord, at: Offset): void {
    switch (record.type) {
      case 'register-broker':
        this.#registerBroker(record, at)
        return
      case 'broker-demotion':
        this.#setDemotion(record)
        return
      case 'broker-registration-change':
        this.#changeBroker(record, at)
        return
      case 'unregister-broker':
        this.#removeBroker(record)
        return
      case 'topic':
        this.#addTopic(record)
        return
      case 'topic-target-factor':
        this.#setTargetFactor(record)
        return
      case 'partition':
        this.#addPartition(record)
        return
      case 'partition-change':
        this.#changePartition(record)
        return
      case 'remove-topic':
        this.#removeTopic(record.topicId)
        return
      case 'config':
        this.#setConfig(record)
        return
      case 'feature-level':
        this.#featuresChanged.add(record.name)
        this.#image = {
          ...this.#image,
          features: this.#image.features.set(record.name, record.level),
        }
        return
      case 'producer-ids':
        this.#allocateProducerIds(record)
        return
      case 'access-control-entry': {
        const { type: _, ...acl } = record
        this.#image = { ...this.#image, acls: this.#image.acls.set(aclKey(acl), acl) }
        return
      }
      case 'remove-access-control-entry':
        this.#image = { ...this.#image, acls: this.#image.acls.delete(aclKey(record)) }
        return
      case 'user-scram-credential':
      case 'remove-user-scram-credential':
        this.#setCredential(record)
        return
      case 'no-op':
        return
      case 'broker-machine':
        this.#setBroker({ ...this.#broker(record.brokerId), machine: record.machine })
        return
      case 'broker-state':
        this.#restoreBroker(record)
        return
      case 'partition-state':
        this.#restorePartition(record)
        return
      default:
        this.#image = { ...this.#image, mirrors: applyMirrorRecord(this.#image.mirrors, record) }
    }
  }

  finish(end: LogPosition): { readonly image: MetadataImage; readonly delta: MetadataDelta } {
    this.#pruneUncleanLogs()
    let { topics } = this.#image
    for (const [id, partitions] of this.#partitions) {
      topics = topics.set(id, { ...present(topics.get(id), `topic ${id}`), partitions })
    }
    return {
      image: { ...this.#image, topics, offset: end.offset, epoch: end.epoch },
      delta: {
        topicIdsChanged: new Set(this.#partitions.keys()),
        topicIdsRemoved: this.#topicIdsRemoved,
        brokersChanged: this.#brokersChanged,
        configsChanged: this.#configsChanged,
        featuresChanged: this.#featuresChanged,
      },
    }
  }

  #setBroker(broker: BrokerRegistration): void {
    this.#brokersChanged.add(broker.id)
    this.#image = { ...this.#image, brokers: this.#image.brokers.set(broker.id, broker) }
  }

  #broker(id: NodeId): BrokerRegistration {
    return present(this.#image.brokers.get(id), `broker ${id}`)
  }

  #registerBroker(record: RegisterBrokerRecord, at: Offset): void {
    const { demotion, demotionHistory } = this.#image.brokers.get(record.brokerId) ?? {}
    this.#rejoinedIsr.delete(record.brokerId)
    this.#setBroker({
      ...registrationOf(record, at),
      ...(demotion && { demotion }),
      ...(demotionHistory && { demotionHistory }),
    })
  }

  #setDemotion({ brokerId, demotion, count, atMs }: BrokerDemotionRecord): void {
    const { demotion: _, ...broker } = this.#broker(brokerId)
    this.#setBroker({ ...broker, ...(demotion && { demotion }), demotionHistory: { count, atMs } })
  }

  #changeBroker(record: BrokerRegistrationChangeRecord, at: Offset): void {
    const broker = this.#broker(record.brokerId)
    assert(
      broker.epoch === record.brokerEpoch,
      `a change of broker ${broker.id} epoch ${record.brokerEpoch}, which is at ${broker.epoch}`,
    )
    this.#setBroker({
      ...broker,
      isFenced: record.isFenced ?? broker.isFenced,
      inControlledShutdown: record.inControlledShutdown ?? broker.inControlledShutdown,
      directoryIds: record.directoryIds ?? broker.directoryIds,
      changeOffset: at,
    })
  }

  #restoreBroker({ brokerId, brokerEpoch: epoch, ...state }: BrokerStateRecord): void {
    const broker = this.#broker(brokerId)
    const { isFenced, inControlledShutdown, changeOffset } = state
    this.#setBroker({ ...broker, epoch, isFenced, inControlledShutdown, changeOffset })
  }

  #removeBroker({ brokerId, brokerEpoch: epoch }: UnregisterBrokerRecord): void {
    const broker = this.#broker(brokerId)
    assert(broker.epoch === epoch, `unregistering broker ${brokerId} with the wrong epoch ${epoch}`)
    this.#brokersChanged.add(brokerId)
    this.#image = { ...this.#image, brokers: this.#image.brokers.delete(brokerId) }
  }

  #addTopic(record: TopicRecord): void {
    const { topics, topicIds } = this.#image
    assert(!topicIds.has(record.name), `topic ${record.name} already exists`)
    assert(!topics.has(record.topicId), `topic ID ${record.topicId} already exists`)
    this.#image = {
      ...this.#image,
      topics: topics.set(record.topicId, { id: record.topicId, name: record.name, partitions: [] }),
      topicIds: topicIds.set(record.name, record.topicId),
    }
    this.#partitions.set(record.topicId, [])
  }

  #setTargetFactor({ topicId, replicationFactor }: TopicTargetFactorRecord): void {
    const { topics } = this.#image
    const { id, name, partitions } = present(topics.get(topicId), `topic ${topicId}`)
    const target = replicationFactor !== undefined && { targetFactor: replicationFactor }
    this.#image = { ...this.#image, topics: topics.set(id, { id, name, partitions, ...target }) }
    this.#mutablePartitions(id) // lists the topic in the delta
  }

  #removeTopic(id: TopicId): void {
    const topic = present(this.#image.topics.get(id), `topic ${id}`)
    const resource = `topic/${topic.name}`
    if (this.#image.configs.has(resource)) this.#configsChanged.add(resource)
    this.#image = {
      ...this.#image,
      topics: this.#image.topics.delete(id),
      topicIds: this.#image.topicIds.delete(topic.name),
      configs: this.#image.configs.delete(resource),
      mirrors: withoutTopic(this.#image.mirrors, id),
    }
    this.#partitions.delete(id)
    this.#topicIdsRemoved.add(id)
  }

  #addPartition(record: PartitionRecord): void {
    const partitions = this.#mutablePartitions(record.topicId)
    assert(
      partitions.length === record.partition,
      `partition ${record.partition} of ${record.topicId}, which has ${partitions.length}`,
    )
    const added: Writable<PartitionRegistration> = {
      replicas: record.replicas,
      directories: record.directories,
      isr: record.isr,
      elr: record.elr,
      lastKnownElr: record.lastKnownElr,
      addingReplicas: record.addingReplicas,
      removingReplicas: record.removingReplicas,
      leaderEpoch: epochOf(0),
      partitionEpoch: partitionEpoch(0),
      uncleanElectionCount: 0,
    }
    if (record.leader !== undefined) added.leader = record.leader
    assertValidPartition(added)
    partitions.push(added)
  }

  #changePartition(record: PartitionChangeRecord): void {
    const partitions = this.#mutablePartitions(record.topicId)
    const before = partitions[record.partition]
    if (before === undefined)
      throw new Defect(`absent: partition ${record.partition} of ${record.topicId}`)
    const changed = changedPartition(before, record)
    assertValidPartition(changed)
    partitions[record.partition] = changed
    for (const id of record.isr ?? []) this.#noteRejoinedIsr(id, record)
  }

  #restorePartition(record: PartitionStateRecord): void {
    const partitions = this.#mutablePartitions(record.topicId)
    const partition = present(partitions[record.partition], `partition ${record.partition}`)
    const { leaderEpoch, partitionEpoch: epoch, uncleanElectionCount } = record
    const state = { leaderEpoch, partitionEpoch: epoch, uncleanElectionCount }
    partitions[record.partition] = { ...partition, ...state }
  }

  // A replica in the ISR has caught up, so its log is no longer unclean.
  #noteRejoinedIsr(id: NodeId, record: PartitionChangeRecord): void {
    const broker = this.#image.brokers.get(id)
    if (broker === undefined || broker.uncleanLogs.length === 0) return
    const topics = this.#rejoinedIsr.getOrInsertComputed(id, () => new Map())
    const partitions = topics.get(record.topicId) ?? new Set<number>()
    topics.set(record.topicId, partitions.add(record.partition))
  }

  #pruneUncleanLogs(): void {
    for (const [id, topics] of this.#rejoinedIsr) {
      const broker = this.#image.brokers.get(id)
      if (broker === undefined) continue
      const uncleanLogs = broker.uncleanLogs.filter(
        (log) => topics.get(log.topicId)?.has(log.partition) !== true,
      )
      if (uncleanLogs.length < broker.uncleanLogs.length)
        this.#setBroker({ ...broker, uncleanLogs })
    }
  }

  #mutablePartitions(id: TopicId): PartitionRegistration[] {
    return this.#partitions.getOrInsertComputed(id, () => [
      ...present(this.#image.topics.get(id), `topic ${id}`).partitions,
    ])
  }

  #allocateProducerIds({ nextProducerId }: ProducerIdsRecord): void {
    const before = this.#image.nextProducerId
    assert(
      nextProducerId >= before,
      `the next producer ID decreases from ${before} to ${nextProducerId}`,
    )
    this.#image = { ...this.#image, nextProducerId }
  }

  #setCredential(record: UserScramCredentialRecord | RemoveUserScramCredentialRecord): void {
    const { users } = this.#image
    const { [record.mechanism]: _, ...others } = users.get(record.name) ?? {}
    const next = 'salt' in record ? { ...others, [record.mechanism]: credentialIn(record) } : others
    this.#image = {
      ...this.#image,
      users:
        Object.keys(next).length === 0 ? users.delete(record.name) : users.set(record.name, next),
    }
  }

  #setConfig(record: ConfigRecord): void {
    const { resource } = record
    const field = quotaPattern.test(resource) ? 'quotas' : 'configs'
    const configs = this.#image[field]
    const next = changedConfig(configs.get(resource) ?? {}, record)
    this.#configsChanged.add(resource)
    const isEmpty = Object.keys(next).length === 0
    this.#image = {
      ...this.#image,
      [field]: isEmpty ? configs.delete(resource) : configs.set(resource, next),
    }
  }
}

/** Resources whose configs are quotas. */
const quotaPattern = /^(client|user|ip)\//

function credentialIn(record: UserScramCredentialRecord): ScramCredential {
  const { salt, iterations, storedKey, serverKey } = record
  return { salt, iterations, storedKey, serverKey }
}

function registrationOf(record: RegisterBrokerRecord, at: Offset): BrokerRegistration {
  const { rack } = record
  return {
    id: record.brokerId,
    epoch: brokerEpoch(at),
    incarnationId: record.incarnationId,
    endpoints: record.endpoints,
    ...(rack !== undefined && { rack }),
    directoryIds: record.directoryIds,
    features: record.features,
    uncleanLogs: record.uncleanLogs,
    isFenced: true,
    inControlledShutdown: false,
    changeOffset: at,
  }
}

/**
 * Applies a change record to a partition. It avoids object spread for speed, because a broker failure changes all of
 * that broker's partitions at once.
 */
export function changedPartition(
  partition: PartitionRegistration,
  record: PartitionChangeRecord,
): PartitionRegistration {
  const leader = record.leader ?? partition.leader
  const { leaderEpoch } = partition
  const changed: Writable<PartitionRegistration> = {
    replicas: record.replicas ?? partition.replicas,
    directories: record.directories ?? partition.directories,
    isr: record.isr ?? partition.isr,
    elr: record.elr ?? partition.elr,
    lastKnownElr: record.lastKnownElr ?? partition.lastKnownElr,
    addingReplicas: record.addingReplicas ?? partition.addingReplicas,
    removingReplicas: record.removingReplicas ?? partition.removingReplicas,
    leaderEpoch: record.leader === undefined ? leaderEpoch : epochOf(leaderEpoch + 1),
    partitionEpoch: partitionEpoch(partition.partitionEpoch + 1),
    uncleanElectionCount: partition.uncleanElectionCount + (record.isUnclean === true ? 1 : 0),
  }
  if (leader !== undefined && leader !== 'none') changed.leader = leader
  return changed
}

function assertValidPartition(partition: PartitionRegistration): void {
  const { replicas, directories, isr, elr, leader } = partition
  assert(replicas.length > 0, 'a partition without replicas')
  assert(directories.length === replicas.length, 'each replica needs exactly one directory')
  assert(leader === undefined || isr.includes(leader), 'a leader outside the ISR')
  assert(
    isr.every((id) => replicas.includes(id)),
    'an ISR member that is not a replica',
  )
  assert(
    elr.every((id) => replicas.includes(id)),
    'an ELR member that is not a replica',
  )
  assert(!elr.some((id) => isr.includes(id)), 'an ELR member in the ISR')
}

// Sorts the keys, so that equal configs serialize identically regardless of the order in which they were set.
function changedConfig(
  config: Readonly<Record<string, string>>,
  record: ConfigRecord,
): Readonly<Record<string, string>> {
  const others = Object.entries(config).filter(([key]) => key !== record.key)
  if (record.value !== undefined) others.push([record.key, record.value])
  return Object.fromEntries(others.toSorted(([left], [right]) => (left < right ? -1 : 1)))
}
