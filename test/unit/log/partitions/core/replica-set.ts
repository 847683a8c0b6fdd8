/**
 * A model of three replicas of one partition and a minimal controller, without I/O. Every step is a method call,
 * so golden scripts and property tests can order them freely. Each record is a unique number, which exposes lost or
 * replaced records.
 */
import {
  brokerEpoch,
  epoch,
  nodeId,
  offset,
  partitionEpoch,
  type Offset,
} from '../../../../../src/base/id.ts'
import { type ReplicaPosition } from '../../../../../src/protocol/core/api/replica-fetch.ts'
import { type PartitionRegistration } from '../../../../../src/cluster/metadata/core/image/image.ts'
import { EpochHistory } from '../../../../../src/protocol/core/record/epoch-history.ts'
import {
  checkReplicaFetch,
  planTruncation,
} from '../../../../../src/log/partitions/core/fetch-check.ts'
import { type Leader } from '../../../../../src/log/partitions/core/leader.ts'
import { type LogView } from '../../../../../src/log/partitions/core/log-view.ts'
import { Partition } from '../../../../../src/log/partitions/core/partition.ts'
import { brokerInfoOf, positionOf, registered } from './partition-fixture.ts'

interface NumberedRecord {
  readonly epoch: number
  readonly value: number
}

/** A log of numbers, of which the first `durableCount` survive a crash. */
export class RecordLog implements LogView {
  records: NumberedRecord[] = []
  durableCount = 0
  readonly startOffset = (): Offset => offset(0)
  readonly endOffset = (): Offset => offset(this.records.length)
  readonly durableOffset = (): Offset => offset(this.durableCount)
  readonly lastEpoch = (): ReturnType<EpochHistory['lastEpoch']> => this.epochs().lastEpoch()

  epochs(): EpochHistory {
    const history = new EpochHistory()
    this.records.forEach((record, index) => {
      history.assign(epoch(record.epoch), offset(index))
    })
    return history
  }

  truncateTo(end: number): void {
    this.records = this.records.slice(0, end)
    this.durableCount = Math.min(this.durableCount, end)
  }
}

export interface Replica {
  readonly id: number
  readonly log: RecordLog
  partition: Partition
  incarnation: number
  isUp: boolean
}

/** The fields of the registration that an AlterPartition or an election changes. */
type Change = Partial<Pick<PartitionRegistration, 'isr' | 'leader' | 'leaderEpoch'>>

/** The three replicas and their committed partition state. */
export class ReplicaSet {
  readonly replicas: readonly Replica[]
  readonly minIsrCount = 2
  registration = registered({ leader: 1, leaderEpoch: 1 })
  nowMs = 0
  #valueCount = 0
  #incarnationCount = 0

  constructor() {
    this.replicas = [1, 2, 3].map((id) => {
      const log = new RecordLog()
      const partition = new Partition({ localId: nodeId(id), log })
      return { id, log, partition, incarnation: (this.#incarnationCount += 1), isUp: true }
    })
    for (const { id } of this.replicas) this.deliver(id)
  }

  replica(id: number): Replica {
    const found = this.replicas.find((replica) => replica.id === id)
    if (found === undefined) throw new Error(`no replica ${id}`)
    return found
  }

  /** Of the replicas that consider themselves leader, the one with the highest epoch. */
  leading(): Replica | undefined {
    const leaders = this.replicas.filter(
      ({ isUp, partition }) => isUp && partition.leader() !== undefined,
    )
    return leaders.sort((remaining, right) => epochOf(right) - epochOf(remaining))[0]
  }

  /** Appends to a replica if it considers itself leader, even in a stale epoch. */
  produce(id: number, recordCount: number): void {
    const { log, partition, isUp } = this.replica(id)
    const leader = partition.leader()
    if (leader === undefined || !isUp) return
    const end = log.endOffset()
    for (let count = 0; count < recordCount; count++) {
      this.#valueCount += 1
      log.records.push({ epoch: leader.registration().leaderEpoch, value: this.#valueCount })
    }
    leader.appended(end, this.nowMs)
  }

  /** Makes a replica's appends durable. */
  flush(id: number): void {
    const { log, partition, isUp } = this.replica(id)
    if (!isUp) return
    log.durableCount = log.records.length
    partition.leader()?.advanceHighWatermark()
  }

  /** Runs one fetch of a follower and applies the response. Returns a description of the outcome. */
  fetch(id: number): string {
    const follower = this.replica(id)
    const following = follower.partition.following()
    if (following === undefined || !follower.isUp) return 'follows nobody'
    const leading = this.replica(following.leaderId)
    if (!leading.isUp) return 'nobody answers'
    const position = this.positionOf(follower, following.leaderEpoch)
    const verdict = checkReplicaFetch(leading.partition, leading.log, {
      position,
      fetcher: { replicaId: nodeId(id), brokerEpoch: brokerEpoch(follower.incarnation) },
    })
    if (verdict.type === 'refuse') return `refused ${verdict.code}`
    if (verdict.type === 'later') return 'waits for the leader’s image'
    if (verdict.type === 'diverging') {
      const end = planTruncation(follower.log, verdict)
      follower.log.truncateTo(end)
      follower.partition.truncated()
      return `diverges in epoch ${verdict.epoch} at ${verdict.endOffset}: truncates to ${end}`
    }
    const leader = leading.partition.leader()
    leader?.followerFetched({
      brokerId: nodeId(id),
      brokerEpoch: brokerEpoch(follower.incarnation),
      durableOffset: position.durableOffset,
      logStartOffset: position.logStartOffset,
      highWatermark: position.highWatermark,
      nowMs: this.nowMs,
    })
    const fetched = leading.log.records.slice(position.fetchOffset)
    follower.log.records.push(...fetched)
    follower.partition.updateFollowerHighWatermark(leading.partition.highWatermark())
    return `takes ${fetched.length}`
  }

  /** Sends the leader's ISR proposal to the controller, which accepts it if all members are eligible. */
  alterIsr(id: number): string {
    const { partition, isUp } = this.replica(id)
    const leader = partition.leader()
    if (leader === undefined || !isUp) return 'does not lead'
    const proposal =
      leader.proposal() ??
      leader.decideIsr({
        brokers: (other) => this.#brokerInfoOf(other),
        nowMs: this.nowMs,
        lagMsMax: 10_000,
      })
    if (proposal === undefined) return 'asks for nothing'
    const { newIsr } = proposal
    const proposed = newIsr.map(({ brokerId }) => brokerId)
    if (proposal.partitionEpoch !== this.registration.partitionEpoch) return 'asked too late'
    const isEligible = newIsr.every(
      (member) =>
        this.replica(member.brokerId).isUp &&
        this.replica(member.brokerId).incarnation === member.brokerEpoch,
    )
    if (!isEligible) {
      leader.proposalRefused(proposal)
      return `refused [${proposed.join(',')}]`
    }
    this.#commit({ isr: proposed })
    return `granted [${proposed.join(',')}]`
  }

  /** Fences a broker: removes it from the ISR unless it is the last member, and elects a new leader if it led. */
  fence(id: number): void {
    const { isr, leader, leaderEpoch } = this.registration
    const remaining = isr.filter((member) => member !== id)
    const next = remaining.find((member) => this.replica(member).isUp)
    const change = remaining.length === 0 ? {} : { isr: remaining }
    if (leader !== id) this.#commit(change)
    else this.#commit({ ...change, leader: next, leaderEpoch: epoch(leaderEpoch + 1) } as Change)
  }

  /** Crashes a broker, which loses its non-durable records and is fenced immediately. */
  crash(id: number): void {
    const replica = this.replica(id)
    replica.isUp = false
    replica.log.truncateTo(replica.log.durableCount)
    this.fence(id)
  }

  /** Restarts a broker as a new incarnation. It is out of the ISR unless it was the last member. */
  restart(id: number): void {
    const replica = this.replica(id)
    if (replica.isUp) return
    this.#incarnationCount += 1
    replica.incarnation = this.#incarnationCount
    replica.isUp = true
    replica.partition = new Partition({ localId: nodeId(id), log: replica.log })
    const { isr, leader, leaderEpoch } = this.registration
    if (leader === undefined && isr.includes(nodeId(id))) {
      this.#commit({ leader: nodeId(id), leaderEpoch: epoch(leaderEpoch + 1) })
    }
  }

  /** Moves leadership to another live ISR member. */
  elect(id: number): void {
    const { isr, leader, leaderEpoch } = this.registration
    if (!isr.includes(nodeId(id)) || !this.replica(id).isUp || leader === id) return
    this.#commit({ leader: nodeId(id), leaderEpoch: epoch(leaderEpoch + 1) })
  }

  /** Delivers the latest metadata to a replica. */
  deliver(id: number): void {
    const { partition, isUp } = this.replica(id)
    if (!isUp) return
    partition.replay({
      registration: this.registration,
      minIsrCount: this.minIsrCount,
      isUpToDate: true,
      nowMs: this.nowMs,
    })
    for (const { id: other, incarnation } of this.replicas) {
      partition.leader()?.brokerRegistered(nodeId(other), brokerEpoch(incarnation), this.nowMs)
    }
  }

  positionOf(follower: Replica, leaderEpoch: number): ReplicaPosition {
    const lastFetchedEpoch = follower.log.lastEpoch()
    return positionOf({
      leaderEpoch,
      fetchOffset: follower.log.endOffset(),
      ...(lastFetchedEpoch !== undefined && { lastFetchedEpoch }),
      durableOffset: follower.log.durableOffset(),
      highWatermark: follower.partition.highWatermark(),
    })
  }

  #brokerInfoOf(id: number): ReturnType<Parameters<Leader['decideIsr']>[0]['brokers']> {
    const { incarnation, isUp } = this.replica(id)
    return brokerInfoOf(id, { epoch: brokerEpoch(incarnation), isActive: isUp })
  }

  #commit(change: Change): void {
    const { leader: before, ...rest } = this.registration
    const leader = 'leader' in change ? change.leader : before
    this.registration = {
      ...rest,
      isr: change.isr ?? rest.isr,
      leaderEpoch: change.leaderEpoch ?? rest.leaderEpoch,
      partitionEpoch: partitionEpoch(rest.partitionEpoch + 1),
      ...(leader !== undefined && { leader }),
    }
  }
}

function epochOf(replica: Replica): number {
  return replica.partition.leader()?.registration().leaderEpoch ?? -1
}
