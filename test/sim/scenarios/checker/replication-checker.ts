/**
 * Checks the replication of all partitions after every event:
 *
 * - P1: the leader is in the ISR. The ISR and the ELR are disjoint subsets of the replicas. The ELR is empty if the ISR
 *   meets `min.insync.replicas`.
 * - P2: no ISR contains a broker that is fenced or in controlled shutdown.
 * - P3: a leader's maximal ISR contains the committed ISR.
 * - P4: every member of the ISR and the ELR durably has all records below the true high watermark (with flush=ack).
 *   A replica whose disk was rolled back may stay in the ELR without them, but may not lead or join the ISR.
 * - P5: partition epochs and leader epochs never decrease, and a leader change increments the leader epoch.
 * - P6: right after a replica registers as unclean, it is in neither the ISR nor the ELR.
 * - P7: a leader's high watermark is at most the lowest durable offset in its maximal ISR.
 * - P9: no log starts above the true high watermark, so only committed records are deleted.
 * - P10: deleted records stay deleted. Every later leader starts at or above the deletion offset.
 * - P11: a reassignment removes a replica only if the remaining replicas are in sync, or if it reverts to the original
 *   replicas. Removing a replica increments the leader epoch.
 * - P12, checked by the scenario: no follower has to refuse a truncation, because only one disk is ever rolled back.
 */
import { type BrokerEpoch, type NodeId } from '../../../../src/base/id.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../../../src/cluster/metadata/core/image/image.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { withSortedKeys } from './image-text.ts'

/** The checker's view of one replica. For a dead node, this is its last known state. */
export interface ReplicaView {
  readonly node: number
  readonly topicId: string
  readonly partition: number
  readonly startOffset: number
  readonly durableOffset: number
  /** Set while the replica is the leader. */
  readonly leader?: {
    readonly epoch: number
    readonly highWatermark: number
    readonly maximalIsr: readonly number[]
  }
}

/** The logs that were unclean when their broker registered with this broker epoch. */
export interface UncleanRegistration {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
  readonly partitions: readonly { readonly topicId: string; readonly partition: number }[]
}

/** Returns the effective `min.insync.replicas` of a partition. */
type MinIsrOf = (image: MetadataImage, partition: PartitionRegistration) => number

export class ReplicationChecker {
  readonly #violate: (violation: Violation) => void
  readonly #minIsrOf: MinIsrOf
  readonly #highWatermarks = new Map<string, number>()
  /** The highest durable offset that each replica has ever had. */
  readonly #maxDurableOffsets = new Map<string, number>()
  readonly #deletedTo = new Map<string, number>()
  readonly #uncleanWaiting: UncleanRegistration[] = []
  /** Views that have already been checked. A replica gets a new view object whenever it changes. */
  readonly #seen = new WeakSet<ReplicaView>()
  readonly #uncleanEpochs = new Set<number>()
  readonly #rolledBack = new Set<number>()
  #image: MetadataImage | undefined
  #isDeletionNew = false

  constructor(violate: (violation: Violation) => void, minIsrOf: MinIsrOf) {
    this.#violate = violate
    this.#minIsrOf = minIsrOf
  }

  /** Returns the highest high watermark that any leader of the partition has reached. */
  highWatermarkOf(topicId: string, partition: number): number {
    return this.#highWatermarks.get(`${topicId}-${partition}`) ?? 0
  }

  /** Returns a copy of the highest high watermarks so far, keyed by `${topicId}-${partition}`. */
  highWatermarks(): ReadonlyMap<string, number> {
    return new Map(this.#highWatermarks)
  }

  /** Records that the simulator has restored a broker's log directories from an older copy. */
  rolledBack(node: number): void {
    this.#rolledBack.add(node)
  }

  /** Records that the deletion of the records below `before` was acknowledged to a client. */
  deleted(topicId: string, partition: number, before: number): void {
    const key = `${topicId}-${partition}`
    this.#deletedTo.set(key, Math.max(before, this.#deletedTo.get(key) ?? 0))
    this.#isDeletionNew = true
  }

  /**
   * Records a broker registration with unclean logs. A repeat is ignored, because the response to a retried
   * registration may arrive when the replicas are back in sync.
   */
  registeredUnclean(registration: UncleanRegistration): void {
    if (this.#uncleanEpochs.has(registration.brokerEpoch)) return
    this.#uncleanEpochs.add(registration.brokerEpoch)
    this.#uncleanWaiting.push(registration)
  }

  /**
   * Checks the newest committed image and all replicas, including those on dead nodes. While the image is unchanged,
   * only partitions with a changed replica can violate an invariant.
   */
  observe(image: MetadataImage, all: readonly ReplicaView[]): void {
    const isAllNew = image !== this.#image || this.#isDeletionNew
    if (image !== this.#image) this.#checkImage(image)
    this.#image = image
    this.#isDeletionNew = false
    const changed = all.filter((view) => !this.#seen.has(view))
    for (const view of changed) this.#seen.add(view)
    const replicas = isAllNew
      ? all
      : all.filter((view) => changed.some((other) => isSamePartition(view, other)))
    const byReplica = new Map(
      replicas.map((view) => [`${view.topicId}-${view.partition}@${view.node}`, view]),
    )
    for (const [target, { durableOffset }] of byReplica)
      if (durableOffset > (this.#maxDurableOffsets.get(target) ?? 0))
        this.#maxDurableOffsets.set(target, durableOffset)
    for (const view of replicas) if (view.leader !== undefined) this.#checkLeader(view, byReplica)
    for (const view of replicas) if (view.startOffset > 0) this.#checkStart(view)
    for (const topic of image.topics.values())
      topic.partitions.forEach((registration, partition) => {
        const needsCheck =
          isAllNew ||
          changed.some((view) => isSamePartition(view, { topicId: topic.id, partition }))
        if (!needsCheck) return
        const minIsr = this.#minIsrOf(image, registration)
        this.#checkMembers({ topic, registration, partition, minIsr }, byReplica)
      })
  }

  #checkImage(image: MetadataImage): void {
    for (const topic of image.topics.values())
      topic.partitions.forEach((registration, partition) => {
        this.#checkReplicaSets(image, { topic, registration, partition })
        const before = this.#image?.topics.get(topic.id)?.partitions[partition]
        if (before !== undefined && before !== registration)
          this.#checkTransition(`${topic.name}-${partition}`, before, registration)
      })
    this.#checkUnclean(image)
  }

  #checkReplicaSets(image: MetadataImage, target: RegisteredPartition): void {
    const { registration, topic, partition } = target
    const { isr, elr, replicas, leader } = registration
    const name = `${topic.name}-${partition}`
    if (leader !== undefined && !isr.includes(leader))
      this.#report('P1', `${name}: leader ${leader} is not in ISR ${isr.join()}`)
    if (![...isr, ...elr].every((id) => replicas.includes(id)))
      this.#report(
        'P1',
        `${name}: ISR ${isr.join()} or ELR ${elr.join()} is not a subset of replicas ${replicas.join()}`,
      )
    if (isr.some((id) => elr.includes(id)))
      this.#report('P1', `${name}: ISR ${isr.join()} and ELR ${elr.join()} overlap`)
    if (elr.length > 0 && isr.length >= this.#minIsrOf(image, registration))
      this.#report(
        'P1',
        `${name}: ELR ${elr.join()} is not empty, although ISR ${isr.join()} meets the minimum`,
      )
    for (const id of isr) {
      const broker = image.brokers.get(id)
      if (isInactive(broker))
        this.#report('P2', `${name}: broker ${id} is fenced or stopping and in ISR ${isr.join()}`)
    }
  }

  #checkTransition(
    name: string,
    before: PartitionRegistration,
    after: PartitionRegistration,
  ): void {
    if (after.partitionEpoch < before.partitionEpoch || after.leaderEpoch < before.leaderEpoch)
      this.#report(
        'P5',
        `${name}: epochs went back to ${after.leaderEpoch}/${after.partitionEpoch}`,
      )
    if (after.leader !== before.leader && after.leaderEpoch === before.leaderEpoch)
      this.#report(
        'P5',
        `${name}: new leader ${String(after.leader)} has the previous leader epoch`,
      )
    this.#checkReplicaRemoval(name, before, after)
    const isChanged =
      JSON.stringify(withSortedKeys(after)) !== JSON.stringify(withSortedKeys(before))
    if (isChanged && after.partitionEpoch === before.partitionEpoch)
      this.#report('P5', `${name}: changed within partition epoch ${after.partitionEpoch}`)
  }

  /** Checks only consecutive partition epochs, because a replica may be out of sync again in a later image. */
  #checkReplicaRemoval(
    name: string,
    before: PartitionRegistration,
    after: PartitionRegistration,
  ): void {
    const hasRemoval = before.replicas.some((id) => !after.replicas.includes(id))
    if (!hasRemoval || after.partitionEpoch !== before.partitionEpoch + 1) return
    if (after.leaderEpoch === before.leaderEpoch)
      this.#report('P11', `${name}: a replica was removed within leader epoch ${after.leaderEpoch}`)
    const isRevert = before.replicas.every(
      (id) => after.replicas.includes(id) || before.addingReplicas.includes(id),
    )
    if (!isRevert && after.isr.length < after.replicas.length)
      this.#report(
        'P11',
        `${name}: a replica was removed, leaving only ISR ${after.isr.join()} of ${before.isr.join()}`,
      )
  }

  #checkUnclean(image: MetadataImage): void {
    for (let index = this.#uncleanWaiting.length - 1; index >= 0; index--) {
      const waiting = this.#uncleanWaiting[index]
      if (waiting === undefined) continue
      const broker = image.brokers.get(waiting.brokerId)
      if (broker === undefined || broker.epoch < waiting.brokerEpoch) continue
      this.#uncleanWaiting.splice(index, 1)
      if (broker.epoch > waiting.brokerEpoch) continue
      for (const { topicId, partition } of waiting.partitions)
        this.#checkNotEligible(image, { topicId, partition, brokerId: waiting.brokerId })
    }
  }

  #checkNotEligible(
    image: MetadataImage,
    target: { readonly topicId: string; readonly partition: number; readonly brokerId: NodeId },
  ): void {
    for (const topic of image.topics.values()) {
      const registration = topic.partitions[target.partition]
      if (topic.id !== target.topicId || registration === undefined) continue
      if ([...registration.isr, ...registration.elr].includes(target.brokerId))
        this.#report(
          'P6',
          `${topic.name}-${target.partition}: unclean replica ${target.brokerId} is still in the ISR or ELR`,
        )
    }
  }

  #checkLeader(view: ReplicaView, byReplica: ReadonlyMap<string, ReplicaView>): void {
    const { leader, topicId, partition } = view
    if (leader === undefined) return
    const key = `${topicId}-${partition}`
    const before = this.#highWatermarks.get(key) ?? 0
    for (const id of leader.maximalIsr) {
      const durable = byReplica.get(`${key}@${id}`)?.durableOffset ?? 0
      if (leader.highWatermark <= durable) continue
      // A replica that the controller has removed from the ISR may truncate corrupt records before its leader learns of
      // the removal. In that case, the offset that it had reached counts.
      const acknowledged = Math.max(before, this.#maxDurableOffsets.get(`${key}@${id}`) ?? 0)
      if (leader.highWatermark <= acknowledged && this.#isRemoved(topicId, partition, id)) continue
      this.#report(
        'P7',
        `${key}: ${view.node} has high watermark ${leader.highWatermark}, ${id} has ${durable} on disk`,
      )
    }
    if (leader.highWatermark > before) this.#highWatermarks.set(key, leader.highWatermark)
  }

  #checkStart({ node, topicId, partition, startOffset }: ReplicaView): void {
    const key = `${topicId}-${partition}`
    const highWatermark = this.#highWatermarks.get(key) ?? 0
    if (startOffset > highWatermark)
      this.#report(
        'P9',
        `${key}: ${node} starts at ${startOffset}, beyond high watermark ${highWatermark}`,
      )
  }

  #isRemoved(topicId: string, partition: number, id: number): boolean {
    for (const topic of this.#image?.topics.values() ?? []) {
      if (topic.id !== topicId) continue
      const { isr, elr } = topic.partitions[partition] ?? { isr: [], elr: [] }
      return ![...isr, ...this.#intact(elr)].some((member) => member === id)
    }
    // The topic was deleted. A starting node with a stale image may still create an empty log for it.
    return true
  }

  #checkMembers(
    target: RegisteredPartition & { readonly minIsr: number },
    byReplica: ReadonlyMap<string, ReplicaView>,
  ): void {
    const { topic, registration, partition } = target
    const { isr, elr, leader, leaderEpoch } = registration
    const key = `${topic.id}-${partition}`
    const highWatermark = this.#highWatermarks.get(key) ?? 0
    for (const id of [...isr, ...this.#intact(elr)]) {
      const durable = byReplica.get(`${key}@${id}`)?.durableOffset ?? 0
      if (durable < highWatermark)
        this.#report(
          'P4',
          `${key}: ${id} is in the ISR or ELR with ${durable} on disk, below high watermark ${highWatermark}`,
        )
    }
    const view = leader === undefined ? undefined : byReplica.get(`${key}@${leader}`)
    const leaderView = view?.leader
    if (view === undefined || leaderView?.epoch !== leaderEpoch) return
    const deletedTo = this.#deletedTo.get(key) ?? 0
    if (view.startOffset < deletedTo)
      this.#report(
        'P10',
        `${key}: leader ${view.node} starts at ${view.startOffset}, but records were deleted up to ${deletedTo}`,
      )
    if (isr.length < target.minIsr) return
    const missing = isr.filter((id) => !leaderView.maximalIsr.includes(id))
    if (missing.length > 0)
      this.#report(
        'P3',
        `${key}: the maximal ISR of leader ${String(leader)} lacks ${missing.join()}`,
      )
  }

  #intact(replicas: readonly NodeId[]): readonly NodeId[] {
    return replicas.filter((id) => !this.#rolledBack.has(id))
  }

  #report(rule: string, message: string): void {
    this.#violate({ rule, message })
  }
}

interface RegisteredPartition {
  readonly topic: TopicImage
  readonly registration: PartitionRegistration
  readonly partition: number
}

function isSamePartition(
  one: Pick<ReplicaView, 'topicId' | 'partition'>,
  other: Pick<ReplicaView, 'topicId' | 'partition'>,
): boolean {
  return one.partition === other.partition && one.topicId === other.topicId
}

function isInactive(broker: BrokerRegistration | undefined): boolean {
  return broker === undefined || broker.isFenced || broker.inControlledShutdown
}
