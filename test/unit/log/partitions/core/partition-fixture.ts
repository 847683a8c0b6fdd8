/** A fixture for testing replication decisions without I/O: one partition on a log that has only offsets. */
import {
  brokerEpoch,
  directoryId,
  epoch,
  nodeId,
  offset,
  partitionEpoch,
  partitionIndex,
  topicId,
  type NodeId,
  type Offset,
} from '../../../../../src/base/id.ts'
import { type ReplicaPosition } from '../../../../../src/protocol/core/api/replica-fetch.ts'
import { type PartitionRegistration } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { EpochHistory } from '../../../../../src/protocol/core/record/epoch-history.ts'
import { type BrokerInfo } from '../../../../../src/log/partitions/core/isr-change.ts'
import { type LogView } from '../../../../../src/log/partitions/core/log-view.ts'
import { Partition } from '../../../../../src/log/partitions/core/partition.ts'

/** A log without records. It tracks only offsets, durability and epochs. */
export class OffsetLog implements LogView {
  #start = 0
  #end = 0
  #durable = 0
  #epochs = new EpochHistory()

  readonly startOffset = (): Offset => offset(this.#start)
  readonly endOffset = (): Offset => offset(this.#end)
  readonly durableOffset = (): Offset => offset(this.#durable)
  readonly epochs = (): EpochHistory => this.#epochs
  readonly lastEpoch = (): ReturnType<EpochHistory['lastEpoch']> => this.#epochs.lastEpoch()

  /** Appends records in an epoch. They become durable on `flush`. */
  append(recordCount: number, inEpoch: number): void {
    this.#epochs.assign(epoch(inEpoch), offset(this.#end))
    this.#end += recordCount
  }

  flush(): void {
    this.#durable = this.#end
  }

  truncateTo(end: number): void {
    this.#end = Math.min(this.#end, Math.max(end, this.#start))
    this.#durable = Math.min(this.#durable, this.#end)
    this.#epochs.truncateTo(offset(this.#end))
  }

  startAt(start: number): void {
    this.#start = start
  }

  restartAt(start: number): void {
    this.#start = start
    this.#end = start
    this.#durable = start
    this.#epochs = new EpochHistory()
  }
}

/** The log directory of every replica. */
const onlyDirectory = directoryId('D'.repeat(22))

/** A partition registration. By default the replicas and the ISR are 1, 2 and 3, and broker 1 leads. */
export function registered(
  overrides: {
    readonly replicas?: readonly number[]
    readonly isr?: readonly number[]
    readonly elr?: readonly number[]
    readonly leader?: number | 'none'
    readonly leaderEpoch?: number
    readonly partitionEpoch?: number
    readonly removing?: readonly number[]
  } = {},
): PartitionRegistration {
  const replicas = (overrides.replicas ?? [1, 2, 3]).map(nodeId)
  const leader = overrides.leader ?? 1
  return {
    replicas,
    directories: replicas.map(() => onlyDirectory),
    isr: (overrides.isr ?? replicas).map(nodeId),
    elr: (overrides.elr ?? []).map(nodeId),
    lastKnownElr: [],
    addingReplicas: [],
    removingReplicas: (overrides.removing ?? []).map(nodeId),
    uncleanElectionCount: 0,
    ...(leader !== 'none' && { leader: nodeId(leader) }),
    leaderEpoch: epoch(overrides.leaderEpoch ?? 1),
    partitionEpoch: partitionEpoch(overrides.partitionEpoch ?? 1),
  }
}

/** The broker epoch of a broker's first incarnation. */
export function firstBrokerEpoch(id: number): ReturnType<typeof brokerEpoch> {
  return brokerEpoch(100 + id)
}

/** An active broker, by default in its first incarnation. */
export function brokerInfoOf(id: number, overrides: Partial<BrokerInfo> = {}): BrokerInfo {
  return {
    epoch: firstBrokerEpoch(id),
    isActive: true,
    directoryIds: [onlyDirectory],
    ...overrides,
  }
}

/** One replica, by default on broker 1, with its log, broker metadata and clock. */
export class PartitionFixture {
  readonly log = new OffsetLog()
  readonly partition: Partition
  readonly lagMsMax = 10_000
  readonly localId: NodeId
  readonly brokers = new Map<NodeId, BrokerInfo>()
  nowMs = 0

  constructor(localId = 1) {
    this.localId = nodeId(localId)
    this.partition = new Partition({ localId: this.localId, log: this.log })
    for (const id of [1, 2, 3]) {
      this.brokers.set(nodeId(id), brokerInfoOf(id))
    }
  }

  /** Applies a metadata update. */
  image(
    overrides: Parameters<typeof registered>[0] = {},
    options: { readonly minIsr?: number; readonly isPresent?: boolean } = {},
  ): boolean {
    return this.partition.replay({
      registration: registered(overrides),
      minIsrCount: options.minIsr ?? 2,
      isUpToDate: options.isPresent ?? true,
      nowMs: this.nowMs,
    })
  }

  /** Appends as the leader, durably by default. */
  append(recordCount: number, options: { readonly isDurable?: boolean } = {}): void {
    const leader = this.leader()
    const endBefore = this.log.endOffset()
    this.log.append(recordCount, leader.registration().leaderEpoch)
    leader.appended(endBefore, this.nowMs)
    if (options.isDurable === false) return
    this.log.flush()
    leader.advanceHighWatermark()
  }

  /** Applies a valid follower fetch. */
  acknowledge(
    id: number,
    durable: number,
    epochOfBroker = firstBrokerEpoch(id),
    start = 0,
  ): boolean {
    return this.leader().followerFetched({
      brokerId: nodeId(id),
      brokerEpoch: epochOfBroker,
      durableOffset: offset(durable),
      logStartOffset: offset(start),
      highWatermark: this.partition.highWatermark(),
      nowMs: this.nowMs,
    })
  }

  /** Runs the leader's ISR decision and returns the proposed ISR. */
  proposeIsr(): readonly number[] | undefined {
    const proposal = this.leader().decideIsr({
      brokers: (id) => this.brokers.get(id),
      nowMs: this.nowMs,
      lagMsMax: this.lagMsMax,
    })
    return proposal?.newIsr.map(({ brokerId }) => brokerId)
  }

  leader(): NonNullable<ReturnType<Partition['leader']>> {
    const leader = this.partition.leader()
    if (leader === undefined) throw new Error('the replica is not the leader')
    return leader
  }
}

/** A follower's position. Offsets default to 0. */
export function positionOf(overrides: {
  readonly leaderEpoch?: number
  readonly fetchOffset?: number
  readonly lastFetchedEpoch?: number
  readonly durableOffset?: number
  readonly highWatermark?: number
  readonly partition?: number
}): ReplicaPosition {
  const { lastFetchedEpoch } = overrides
  return {
    topicId: topicId('T'.repeat(22)),
    partition: partitionIndex(overrides.partition ?? 0),
    leaderEpoch: epoch(overrides.leaderEpoch ?? 1),
    fetchOffset: offset(overrides.fetchOffset ?? 0),
    ...(lastFetchedEpoch !== undefined && { lastFetchedEpoch: epoch(lastFetchedEpoch) }),
    durableOffset: offset(overrides.durableOffset ?? 0),
    highWatermark: offset(overrides.highWatermark ?? 0),
    logStartOffset: offset(0),
  }
}
