/**
 * Partitions under watch, after every event:
 *
 * - P1 the leader is in the ISR; ISR and ELR are replicas, and disjoint; with enough in sync there is
 *   no ELR. P2 nobody fenced or shutting down is in an ISR.
 * - P3 a leader's maximal ISR holds the committed ISR. P4 each member of ISR and ELR durably has
 *   everything below the true high watermark (flush=ack).
 * - P5 partition and leader epochs never go back, and a change of leader raises the leader epoch.
 * - P6 a replica that registers as unclean is in neither ISR nor ELR right after.
 * - P7 a leader's high watermark is at most the smallest durable end of its maximal ISR.
 * - P9 no log starts beyond the true high watermark: what is deleted was committed. P10 what a deletion
 *   took stays gone: whoever leads starts there or later.
 * - P11 a partition gives a replica up only when those that it keeps are in sync, or when it goes back to
 *   those from before its move; what is given up ends the leader epoch.
 */
import { type BrokerEpoch, type NodeId } from '../../base/id.ts'
import {
  type BrokerRegistration,
  type MetadataImage,
  type PartitionRegistration,
  type TopicImage,
} from '../../core/metadata/image/image.ts'
import { type Violation } from './history.ts'
import { ordered } from './image-text.ts'

/** A replica on one node. For a dead node, it is its last state. */
export interface ReplicaView {
  readonly node: number
  readonly topicId: string
  readonly partition: number
  readonly startOffset: number
  readonly durableOffset: number
  /** Present while the replica leads. */
  readonly leader?: {
    readonly epoch: number
    readonly highWatermark: number
    readonly maximalIsr: readonly number[]
  }
}

/** Logs that were unclean when their broker registered with this epoch. */
export interface UncleanRegistration {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
  readonly partitions: readonly { readonly topicId: string; readonly partition: number }[]
}

/** How many replicas of a partition have to be in sync before records are committed. */
type MinIsrOf = (image: MetadataImage, partition: PartitionRegistration) => number

/** Watches all partitions. */
export class ReplicationRules {
  readonly #violate: (violation: Violation) => void
  readonly #minIsrOf: MinIsrOf
  readonly #highWatermarks = new Map<string, number>()
  /** The highest durable end that each replica ever had. */
  readonly #mostDurable = new Map<string, number>()
  readonly #deletedTo = new Map<string, number>()
  readonly #uncleanWaiting: UncleanRegistration[] = []
  /** Views that were looked at. A replica that changes gets a new view. */
  readonly #known = new WeakSet<ReplicaView>()
  readonly #uncleanEpochs = new Set<number>()
  #image: MetadataImage | undefined
  #isDeletionNew = false

  constructor(violate: (violation: Violation) => void, minIsrOf: MinIsrOf) {
    this.#violate = violate
    this.#minIsrOf = minIsrOf
  }

  /** The greatest high watermark that any leader of a partition has had. */
  highWatermarkOf(topicId: string, partition: number): number {
    return this.#highWatermarks.get(`${topicId}-${partition}`) ?? 0
  }

  /** A copy of the greatest high watermarks so far, by `${topicId}-${partition}`. */
  highWatermarks(): ReadonlyMap<string, number> {
    return new Map(this.#highWatermarks)
  }

  /** A client was told that records below `before` are deleted. */
  deleted(topicId: string, partition: number, before: number): void {
    const key = `${topicId}-${partition}`
    this.#deletedTo.set(key, Math.max(before, this.#deletedTo.get(key) ?? 0))
    this.#isDeletionNew = true
  }

  /** A broker was registered with unclean logs. The answer to a repeated request may come when they are in sync again. */
  registeredUnclean(registration: UncleanRegistration): void {
    if (this.#uncleanEpochs.has(registration.brokerEpoch)) return
    this.#uncleanEpochs.add(registration.brokerEpoch)
    this.#uncleanWaiting.push(registration)
  }

  /**
   * Looks at the newest committed image and at all replicas, also those on dead nodes. Between two images, only
   * partitions of which a replica has changed can break a rule.
   */
  observe(image: MetadataImage, all: readonly ReplicaView[]): void {
    const isAllNew = image !== this.#image || this.#isDeletionNew
    if (image !== this.#image) this.#checkImage(image)
    this.#image = image
    this.#isDeletionNew = false
    const changed = all.filter((view) => !this.#known.has(view))
    for (const view of changed) this.#known.add(view)
    const replicas = isAllNew
      ? all
      : all.filter((view) => changed.some((other) => isSamePartition(view, other)))
    const byPlace = new Map(
      replicas.map((view) => [`${view.topicId}-${view.partition}@${view.node}`, view]),
    )
    for (const [place, { durableOffset }] of byPlace)
      if (durableOffset > (this.#mostDurable.get(place) ?? 0))
        this.#mostDurable.set(place, durableOffset)
    for (const view of replicas) if (view.leader !== undefined) this.#checkLeader(view, byPlace)
    for (const view of replicas) if (view.startOffset > 0) this.#checkStart(view)
    for (const topic of image.topics.values())
      topic.partitions.forEach((registration, partition) => {
        const isLookedAt =
          isAllNew ||
          changed.some((view) => isSamePartition(view, { topicId: topic.id, partition }))
        if (!isLookedAt) return
        const minIsr = this.#minIsrOf(image, registration)
        this.#checkMembers({ topic, registration, partition, minIsr }, byPlace)
      })
  }

  #checkImage(image: MetadataImage): void {
    for (const topic of image.topics.values())
      topic.partitions.forEach((registration, partition) => {
        this.#checkShape(image, { topic, registration, partition })
        const before = this.#image?.topics.get(topic.id)?.partitions[partition]
        if (before !== undefined && before !== registration)
          this.#checkStep(`${topic.name}-${partition}`, before, registration)
      })
    this.#checkUnclean(image)
  }

  #checkShape(image: MetadataImage, place: RegisteredPartition): void {
    const { registration, topic, partition } = place
    const { isr, elr, replicas, leader } = registration
    const name = `${topic.name}-${partition}`
    if (leader !== undefined && !isr.includes(leader))
      this.#broken('P1', `${name}: leader ${leader} is not in ISR ${isr.join()}`)
    if (![...isr, ...elr].every((id) => replicas.includes(id)))
      this.#broken(
        'P1',
        `${name}: ISR ${isr.join()} or ELR ${elr.join()} beyond ${replicas.join()}`,
      )
    if (isr.some((id) => elr.includes(id)))
      this.#broken('P1', `${name}: ISR ${isr.join()} and ELR ${elr.join()} overlap`)
    if (elr.length > 0 && isr.length >= this.#minIsrOf(image, registration))
      this.#broken('P1', `${name}: ELR ${elr.join()} beside ISR ${isr.join()}`)
    for (const id of isr) {
      const broker = image.brokers.get(id)
      if (isOut(broker))
        this.#broken('P2', `${name}: broker ${id} is fenced or stopping and in ISR ${isr.join()}`)
    }
  }

  #checkStep(name: string, before: PartitionRegistration, after: PartitionRegistration): void {
    if (after.partitionEpoch < before.partitionEpoch || after.leaderEpoch < before.leaderEpoch)
      this.#broken(
        'P5',
        `${name}: epochs went back to ${after.leaderEpoch}/${after.partitionEpoch}`,
      )
    if (after.leader !== before.leader && after.leaderEpoch === before.leaderEpoch)
      this.#broken('P5', `${name}: leader ${String(after.leader)} has the epoch of the one before`)
    this.#checkDeparture(name, before, after)
    const isChanged = JSON.stringify(ordered(after)) !== JSON.stringify(ordered(before))
    if (isChanged && after.partitionEpoch === before.partitionEpoch)
      this.#broken('P5', `${name}: changed in partition epoch ${after.partitionEpoch}`)
  }

  /** Looks at single steps only: in a later image, a replica may be out of sync again. */
  #checkDeparture(name: string, before: PartitionRegistration, after: PartitionRegistration): void {
    const isLeft = before.replicas.some((id) => !after.replicas.includes(id))
    if (!isLeft || after.partitionEpoch !== before.partitionEpoch + 1) return
    if (after.leaderEpoch === before.leaderEpoch)
      this.#broken('P11', `${name}: a replica left in leader epoch ${after.leaderEpoch}`)
    const isBack = before.replicas.every(
      (id) => after.replicas.includes(id) || before.addingReplicas.includes(id),
    )
    if (!isBack && after.isr.length < after.replicas.length)
      this.#broken('P11', `${name}: ISR ${after.isr.join()} alone is left of ${before.isr.join()}`)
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
        this.#checkIsOut(image, { topicId, partition, brokerId: waiting.brokerId })
    }
  }

  #checkIsOut(
    image: MetadataImage,
    place: { readonly topicId: string; readonly partition: number; readonly brokerId: NodeId },
  ): void {
    for (const topic of image.topics.values()) {
      const registration = topic.partitions[place.partition]
      if (topic.id !== place.topicId || registration === undefined) continue
      if ([...registration.isr, ...registration.elr].includes(place.brokerId))
        this.#broken(
          'P6',
          `${topic.name}-${place.partition}: unclean ${place.brokerId} still counts`,
        )
    }
  }

  #checkLeader(view: ReplicaView, byPlace: ReadonlyMap<string, ReplicaView>): void {
    const { leader, topicId, partition } = view
    if (leader === undefined) return
    const key = `${topicId}-${partition}`
    const before = this.#highWatermarks.get(key) ?? 0
    for (const id of leader.maximalIsr) {
      const durable = byPlace.get(`${key}@${id}`)?.durableOffset ?? 0
      if (leader.highWatermark <= durable) continue
      // A replica that the quorum has taken out of the ISR may cut damaged records before its leader learns
      // of that. Then the end that it had counts.
      const had = Math.max(before, this.#mostDurable.get(`${key}@${id}`) ?? 0)
      if (leader.highWatermark <= had && this.#isOut(topicId, partition, id)) continue
      this.#broken(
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
      this.#broken(
        'P9',
        `${key}: ${node} starts at ${startOffset}, beyond high watermark ${highWatermark}`,
      )
  }

  #isOut(topicId: string, partition: number, id: number): boolean {
    for (const topic of this.#image?.topics.values() ?? []) {
      if (topic.id !== topicId) continue
      const { isr, elr } = topic.partitions[partition] ?? { isr: [], elr: [] }
      return ![...isr, ...elr].some((member) => member === id)
    }
    // The topic is deleted. A node that starts may make an empty log for it, by an old image.
    return true
  }

  #checkMembers(
    place: RegisteredPartition & { readonly minIsr: number },
    byPlace: ReadonlyMap<string, ReplicaView>,
  ): void {
    const { topic, registration, partition } = place
    const { isr, elr, leader, leaderEpoch } = registration
    const key = `${topic.id}-${partition}`
    const highWatermark = this.#highWatermarks.get(key) ?? 0
    for (const id of [...isr, ...elr]) {
      const durable = byPlace.get(`${key}@${id}`)?.durableOffset ?? 0
      if (durable < highWatermark)
        this.#broken(
          'P4',
          `${key}: ${id} counts with ${durable} on disk below high watermark ${highWatermark}`,
        )
    }
    const view = leader === undefined ? undefined : byPlace.get(`${key}@${leader}`)
    const led = view?.leader
    if (view === undefined || led?.epoch !== leaderEpoch) return
    const deletedTo = this.#deletedTo.get(key) ?? 0
    if (view.startOffset < deletedTo)
      this.#broken(
        'P10',
        `${key}: leader ${view.node} starts at ${view.startOffset}, deleted was up to ${deletedTo}`,
      )
    if (isr.length < place.minIsr) return
    const missing = isr.filter((id) => !led.maximalIsr.includes(id))
    if (missing.length > 0)
      this.#broken('P3', `${key}: leader ${String(leader)} does not count ${missing.join()}`)
  }

  #broken(rule: string, message: string): void {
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

function isOut(broker: BrokerRegistration | undefined): boolean {
  return broker === undefined || broker.isFenced || broker.inControlledShutdown
}
