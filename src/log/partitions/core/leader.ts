/**
 * The leader's state of one partition for one leader epoch: each follower's durable offset, the committed ISR, the
 * pending ISR change and the high watermark. `partition.ts` creates it when this broker becomes leader and discards it
 * when the epoch ends.
 *
 * Invariants:
 * - The high watermark never decreases. It never exceeds the durable offset of any member of the maximal ISR, including
 *   the leader.
 * - The high watermark does not advance while the committed ISR is smaller than `min.insync.replicas`.
 * - Only a durable offset counts as an acknowledgement, and only from the follower's latest known broker epoch.
 * - While an ISR change is pending, the maximal ISR contains both the old and the new members.
 */
import { assert } from '../../../base/assert.ts'
import {
  offset,
  type BrokerEpoch,
  type Epoch,
  type NodeId,
  type Offset,
  type PartitionEpoch,
} from '../../../base/id.ts'
import { type Writable } from '../../../base/writable.ts'
import { replicaSeverity } from '../../../protocol/core/api/demotion.ts'
import { type ReplicaPosition } from '../../../protocol/core/api/replica-fetch.ts'
import { type PartitionRegistration } from '../../../cluster/metadata/core/image/image.ts'
import {
  isReplicaOnline,
  mustLeave,
  planIsr,
  stuckMs,
  type BrokerInfo,
  type FollowerProgress,
} from './isr-change.ts'
import { type LogView } from './log-view.ts'
import {
  awaitsVerification,
  isReassigning,
  targetReplicas,
} from '../../../cluster/metadata/core/image/reassignment.ts'

const noFollowers: readonly NodeId[] = []

export interface LeaderOptions {
  readonly localId: NodeId
  readonly log: LogView
  readonly registration: PartitionRegistration
  readonly minIsrCount: number
  /** The replica's high watermark before it became leader. */
  readonly highWatermark: Offset
  /** Whether the replica has been a follower since it last led, or since its log was opened. */
  readonly hasFollowed: boolean
  readonly nowMs: number
}

/** A follower's acknowledgement, taken from a fetch that `fetch-check.ts` has validated. */
export interface FollowerFetch {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
  readonly durableOffset: Offset
  readonly logStartOffset: Offset
  readonly highWatermark: Offset
  readonly nowMs: number
  /** Lets `isStillAccepted` recognize the position. */
  readonly position?: ReplicaPosition
}

/** An ISR change for AlterPartition. The epochs identify the state that it is based on. */
export interface IsrProposal {
  readonly leaderEpoch: Epoch
  readonly partitionEpoch: PartitionEpoch
  readonly newIsr: readonly { readonly brokerId: NodeId; readonly brokerEpoch: BrokerEpoch }[]
  /** An ISR or ELR member that must lose its eligibility, because its log lacks committed records. */
  readonly lacking?: NodeId
  /** The reassignment may delete the replicas that it removes. */
  readonly isVerified?: true
}

/** The metadata, time and settings that ISR decisions depend on. */
export interface IsrInputs {
  readonly brokers: (id: NodeId) => BrokerInfo | undefined
  readonly nowMs: number
  readonly lagMsMax: number
}

type MutableProgress = Writable<FollowerProgress>

export class Leader {
  readonly #localId: NodeId
  readonly #log: LogView
  readonly #followers = new Map<NodeId, MutableProgress>()
  readonly epochStartOffset: Offset
  /** Tracks the followers' confirmations of this leader epoch. */
  readonly confirmations = new Confirmations(() =>
    this.maximalIsr().filter((id) => id !== this.#localId),
  )
  #registration: PartitionRegistration
  #minIsrCount: number
  #highWatermark: Offset
  #proposal: IsrProposal | undefined
  /** The end of the last records that were produced with `acks` 0 or 1. */
  #unreplicatedAckOffset: Offset
  #isTransferring = false
  #isTargetVerified = false
  /** This replica's own severity, which the image may not show yet. */
  #severity = 0

  constructor(start: LeaderOptions) {
    this.#localId = start.localId
    this.#log = start.log
    this.#registration = start.registration
    this.#minIsrCount = start.minIsrCount
    this.#highWatermark = start.highWatermark
    this.epochStartOffset = start.log.endOffset()
    // The `acks` of records from this replica's own earlier epochs is unknown, so assume the worst.
    this.#unreplicatedAckOffset = start.hasFollowed ? offset(0) : this.epochStartOffset
    for (const id of start.registration.replicas) this.#addFollower(id, start.nowMs)
    this.advanceHighWatermark()
  }

  /** Records below this offset are on every member of the maximal ISR and are visible to consumers. */
  highWatermark(): Offset {
    return this.#highWatermark
  }

  /**
   * The smallest log start offset in the maximal ISR and the ELR. Records below it are deleted on every replica that
   * can become leader (KIP-107).
   */
  lowWatermark(): Offset {
    let low = this.#log.startOffset()
    for (const id of this.#electableReplicas()) {
      const start = this.#followers.get(id)?.logStartOffset
      if (start !== undefined && start < low) low = start
    }
    return low
  }

  /** The committed partition state. */
  registration(): PartitionRegistration {
    return this.#registration
  }

  /** The union of the committed ISR and the proposed ISR. */
  maximalIsr(): readonly NodeId[] {
    if (this.#proposal === undefined) return this.#registration.isr
    const proposed = this.#proposal.newIsr.map((member) => member.brokerId)
    return [...new Set([...this.#registration.isr, ...proposed])]
  }

  /** Whether a replica can become the next leader, because it is in the maximal ISR or the ELR. */
  isElectable(id: NodeId): boolean {
    return this.#electableReplicas().includes(id)
  }

  /** Whether a follower that may be elected has not fetched in this epoch, and so may have records that this log lacks. */
  mayHaveDivergentFollower(): boolean {
    return [...this.#electableReplicas(), ...this.#registration.lastKnownElr].some(
      (id) => id !== this.#localId && this.#followers.get(id)?.durableOffset === undefined,
    )
  }

  /** Whether the ISR is large enough for an `acks=all` produce. */
  hasEnoughInSync(): boolean {
    return this.#registration.isr.length >= this.#minIsrCount
  }

  /** The returned object changes with each fetch. */
  follower(id: NodeId): FollowerProgress | undefined {
    return this.#followers.get(id)
  }

  /** Applies a newer committed state of the same leader epoch. A higher partition epoch ends the pending proposal. */
  replay(registration: PartitionRegistration, minIsrCount: number, nowMs: number): void {
    assert(
      registration.leaderEpoch === this.#registration.leaderEpoch,
      'the registration belongs to a different leader epoch',
    )
    if (registration.partitionEpoch > this.#registration.partitionEpoch) this.#proposal = undefined
    this.#isTargetVerified &&=
      targetReplicas(registration).join() === targetReplicas(this.#registration).join()
    this.#registration = registration
    this.#minIsrCount = minIsrCount
    for (const id of registration.replicas) this.#addFollower(id, nowMs)
    for (const id of this.#followers.keys()) {
      if (!registration.replicas.includes(id)) this.#followers.delete(id)
    }
    this.advanceHighWatermark()
  }

  /** Discards the acknowledgements of a broker's previous incarnation when it registers again. */
  brokerRegistered(id: NodeId, brokerEpoch: BrokerEpoch, nowMs: number): void {
    const follower = this.#followers.get(id)
    if (follower?.brokerEpoch === undefined || follower.brokerEpoch >= brokerEpoch) return
    this.#followers.set(id, this.#initialProgress(nowMs, brokerEpoch))
  }

  /** True if a later broker epoch of this follower has been seen. */
  isStale(id: NodeId, brokerEpoch: BrokerEpoch): boolean {
    const known = this.#followers.get(id)?.brokerEpoch
    return known !== undefined && brokerEpoch < known
  }

  /** Records a follower's acknowledgement. Returns true if the high or low watermark advanced. */
  followerFetched(fetch: FollowerFetch): boolean {
    const before = this.#followers.get(fetch.brokerId)
    assert(before !== undefined, 'a fetch from a non-replica was not rejected')
    assert(!this.isStale(fetch.brokerId, fetch.brokerEpoch), 'a stale fetch was not rejected')
    const lowBefore = fetch.logStartOffset > before.logStartOffset ? this.lowWatermark() : undefined
    const follower = this.#progressOf(before, fetch)
    const end = this.#log.endOffset()
    let caughtUpAtMs = follower.caughtUpAtMs
    if (fetch.durableOffset >= end) caughtUpAtMs = fetch.nowMs
    else if (fetch.durableOffset >= follower.endAtFetch) caughtUpAtMs = follower.fetchedAtMs
    follower.durableOffset = fetch.durableOffset
    follower.logStartOffset = fetch.logStartOffset
    follower.highWatermark = fetch.highWatermark
    follower.accepted = fetch.position
    follower.caughtUpAtMs = Math.max(caughtUpAtMs, follower.caughtUpAtMs)
    follower.fetchedAtMs = fetch.nowMs
    follower.endAtFetch = end
    follower.isSuspect = false
    follower.isCorrupt = fetch.position?.isDamaged === true
    return (
      this.advanceHighWatermark() || (lowBefore !== undefined && this.lowWatermark() > lowBefore)
    )
  }

  /** Called after an append. Followers that had reached the previous log end offset were caught up until now. */
  appended(endBefore: Offset, nowMs: number): void {
    for (const follower of this.#followers.values())
      if ((follower.durableOffset ?? -1) >= endBefore) follower.caughtUpAtMs = nowMs
  }

  /** Notes that producers consider the records below `end` written, whether or not they are replicated. */
  ackedWithoutReplication(end: Offset): void {
    if (end > this.#unreplicatedAckOffset) this.#unreplicatedAckOffset = end
  }

  /** Marks a follower as probably down. Returns true if it was not marked before. */
  suspect(id: NodeId): boolean {
    const follower = this.#followers.get(id)
    if (follower === undefined || follower.isSuspect) return false
    follower.isSuspect = true
    return true
  }

  /** Advances the high watermark as far as the maximal ISR allows. Returns true if it changed. */
  advanceHighWatermark(): boolean {
    if (!this.hasEnoughInSync()) return false
    let durable = this.#log.durableOffset()
    const isr = this.maximalIsr()
    for (const id of isr) {
      if (id === this.#localId) continue
      const acknowledged = this.#followers.get(id)?.durableOffset
      if (acknowledged === undefined) return false
      if (acknowledged < durable) durable = acknowledged
    }
    if (durable <= this.#highWatermark) return false
    this.#highWatermark = durable
    return true
  }

  /** Starts and returns an ISR change. Returns undefined if none is needed or one is already pending. */
  decideIsr(inputs: IsrInputs): IsrProposal | undefined {
    // A fully caught-up follower never counts as lagging, but it blocks reads if it stops confirming them.
    const overdue = this.confirmations.overdueSince(inputs.nowMs - inputs.lagMsMax)
    for (const id of overdue) this.suspect(id)
    if (this.#proposal !== undefined) return undefined
    const mayRemove = this.#mayRemoveReplicas(this.#registration.isr)
    if (!mayRemove && this.#isFullyInSync(inputs)) return undefined
    const lacking = this.#findIncompleteReplica()
    const planned = planIsr({
      localId: this.#localId,
      replicas: this.#registration.replicas,
      directories: this.#registration.directories,
      isr: this.#registration.isr,
      minIsrCount: this.#minIsrCount,
      targetReplicas: isReassigning(this.#registration)
        ? targetReplicas(this.#registration)
        : undefined,
      followers: this.#followers,
      severityOf: (id) => this.#severityOf(id, inputs.brokers),
      logStartOffset: this.#log.startOffset(),
      highWatermark: this.#highWatermark,
      epochStartOffset: this.epochStartOffset,
      endOffset: this.#log.endOffset(),
      ...inputs,
    })
    const isr =
      planned ?? (lacking === undefined && !mayRemove ? undefined : this.#registration.isr)
    if (isr === undefined) return undefined
    const newIsr = []
    for (const brokerId of isr) {
      const brokerEpoch = this.#epochOf(brokerId, inputs)
      if (brokerEpoch === undefined) return undefined
      newIsr.push({ brokerId, brokerEpoch })
    }
    const { leaderEpoch, partitionEpoch } = this.#registration
    const lost = lacking !== undefined && !isr.includes(lacking) ? { lacking } : {}
    const verified = this.#mayRemoveReplicas(isr) ? { isVerified: true as const } : {}
    this.#proposal = { leaderEpoch, partitionEpoch, newIsr, ...lost, ...verified }
    return this.#proposal
  }

  /** Notes that the target replicas of the reassignment can read every record that a removed replica may have. */
  targetVerified(): void {
    this.#isTargetVerified = true
  }

  /** A demoted leader transfers its leadership if a healthier replica can take over. Returns true if that begins now. */
  prepareTransfer(severity: number, brokers: IsrInputs['brokers']): boolean {
    const wasTransferring = this.#isTransferring
    this.#severity = severity
    this.#isTransferring = severity > 0 && this.#successors(brokers).length > 0
    return this.#isTransferring && !wasTransferring
  }

  /** Whether the next leader may lack records that were produced with `acks` 0 or 1, and would truncate them. */
  mayLoseRecordsInTransfer(brokers: IsrInputs['brokers']): boolean {
    if (this.#followers.size === 0) return false
    // More of them can arrive at any time.
    if (!this.#isTransferring && this.#unreplicatedAckOffset > this.epochStartOffset) return true
    const end = Math.min(this.#unreplicatedAckOffset, this.#log.durableOffset())
    if (end <= this.#highWatermark) return false
    return (
      !this.#isTransferring ||
      this.#successors(brokers).some((id) => (this.#followers.get(id)?.durableOffset ?? 0) < end)
    )
  }

  /** Whether another broker may lead at any moment, so that this one must not acknowledge anything on its own. */
  isTransferringLeadership(): boolean {
    return this.#isTransferring
  }

  /** The pending ISR change. */
  proposal(): IsrProposal | undefined {
    return this.#proposal
  }

  /** Drops a proposal that the controller has definitely rejected. Returns true if the high watermark advanced. */
  proposalRefused(proposal: IsrProposal): boolean {
    if (this.#proposal !== proposal) return false
    this.#proposal = undefined
    return this.advanceHighWatermark()
  }

  /** A new replica without a corrupt range needs no verification, because each batch that it copied was verified. */
  #mayRemoveReplicas(isr: readonly NodeId[]): boolean {
    const { addingReplicas, removingReplicas } = this.#registration
    if (removingReplicas.length === 0 || !awaitsVerification({ ...this.#registration, isr }))
      return false
    const isIntactCopy = (id: NodeId): boolean => {
      const follower = removingReplicas.includes(id) ? undefined : this.#followers.get(id)
      return follower?.durableOffset !== undefined && !follower.isCorrupt
    }
    return this.#isTargetVerified || addingReplicas.some(isIntactCopy)
  }

  /** Finds an ISR or ELR member whose log ends below the high watermark, and so has lost records. */
  #findIncompleteReplica(): NodeId | undefined {
    const { isr, elr } = this.#registration
    return [...elr, ...isr].find(
      (id) => (this.#followers.get(id)?.durableOffset ?? Infinity) < this.#highWatermark,
    )
  }

  /** Whether every replica is in the ISR and may stay there. This is the fast path for most fetches. */
  #isFullyInSync({ nowMs, lagMsMax }: IsrInputs): boolean {
    const { isr, replicas } = this.#registration
    if (isr.length < replicas.length) return false
    const context = {
      highWatermark: this.#highWatermark,
      endOffset: this.#log.endOffset(),
      nowMs,
      lagMsMax: Math.min(lagMsMax, stuckMs),
    }
    for (const id of replicas)
      if (id !== this.#localId && mustLeave(this.#followers.get(id), context)) return false
    return true
  }

  /**
   * The replicas that the controller may elect in place of a demoted leader: the healthiest in the ISR, or else those in
   * the ELR if the healthier replicas can reach min ISR on their own.
   */
  #successors(brokers: IsrInputs['brokers']): readonly NodeId[] {
    const { isr, elr, replicas, directories } = this.#registration
    const healthy = replicas.filter(
      (id, at) =>
        id !== this.#localId &&
        this.#severityOf(id, brokers) < this.#severityOf(this.#localId, brokers) &&
        isReplicaOnline(brokers(id), directories[at]),
    )
    const usesElr = !healthy.some((id) => isr.includes(id)) && healthy.length >= this.#minIsrCount
    const members = healthy.filter((id) => isr.includes(id))
    const severityMax = Math.min(...members.map((id) => this.#severityOf(id, brokers)))
    return healthy.filter(
      (id) =>
        this.#severityOf(id, brokers) <= severityMax &&
        (this.maximalIsr().includes(id) || (usesElr && elr.includes(id))),
    )
  }

  #severityOf(id: NodeId, brokers: IsrInputs['brokers']): number {
    const { severity = 0, intactDirectoryIds = [] } = brokers(id) ?? {}
    const { replicas, directories } = this.#registration
    return replicaSeverity(
      id === this.#localId ? Math.max(severity, this.#severity) : severity,
      intactDirectoryIds.some((each) => each === directories[replicas.indexOf(id)]),
    )
  }

  #electableReplicas(): readonly NodeId[] {
    const { elr } = this.#registration
    return elr.length === 0 ? this.maximalIsr() : [...this.maximalIsr(), ...elr]
  }

  #epochOf(id: NodeId, inputs: IsrInputs): BrokerEpoch | undefined {
    return this.#followers.get(id)?.brokerEpoch ?? inputs.brokers(id)?.epoch
  }

  #addFollower(id: NodeId, nowMs: number): void {
    if (id === this.#localId || this.#followers.has(id)) return
    this.#followers.set(id, this.#initialProgress(nowMs, undefined))
  }

  /** The progress of the fetching incarnation of a follower. A new incarnation starts without any. */
  #progressOf(
    known: MutableProgress,
    { brokerId, brokerEpoch, nowMs }: Pick<FollowerFetch, 'brokerId' | 'brokerEpoch' | 'nowMs'>,
  ): MutableProgress {
    if (known.brokerEpoch === brokerEpoch) return known
    const progress = this.#initialProgress(nowMs, brokerEpoch)
    this.#followers.set(brokerId, progress)
    return progress
  }

  #initialProgress(nowMs: number, brokerEpoch: BrokerEpoch | undefined): MutableProgress {
    return {
      brokerEpoch,
      durableOffset: undefined,
      logStartOffset: offset(0),
      highWatermark: offset(0),
      accepted: undefined,
      caughtUpAtMs: nowMs,
      fetchedAtMs: nowMs,
      endAtFetch: this.#log.endOffset(),
      isSuspect: false,
      isCorrupt: false,
    }
  }
}

/**
 * Lets a partition leader verify that it was still the leader when it served a read, like ReadIndex (Raft thesis §6.4).
 * The read starts a round, and completes once every follower in the maximal ISR has since confirmed the leader epoch.
 * Each `Leader` has one instance.
 *
 * A majority is not enough, because the controller may elect any ISR member and then remove the others from the ISR. A
 * replica that acts as the new leader knows its new epoch and no longer confirms the old one.
 */
export class Confirmations {
  readonly #followers: () => readonly NodeId[]
  /** The latest round that each follower has confirmed. */
  readonly #confirmed = new Map<NodeId, number>()
  /** When each follower's oldest unconfirmed round began. */
  readonly #requestedAtMs = new Map<NodeId, number>()
  #round = 0

  /** `followers` returns the maximal ISR without the leader. */
  constructor(followers: () => readonly NodeId[]) {
    this.#followers = followers
  }

  /** Starts a round and returns its number. */
  begin(nowMs: number): number {
    for (const id of this.#followers())
      if (!this.#requestedAtMs.has(id)) this.#requestedAtMs.set(id, nowMs)
    this.#round += 1
    return this.#round
  }

  /** The latest round, or undefined if the follower has confirmed it. */
  pendingRound(id: NodeId): number | undefined {
    return this.#round > (this.#confirmed.get(id) ?? 0) ? this.#round : undefined
  }

  /** Records a fetch in this leader epoch that was sent after `round` began. It also confirms all earlier rounds. */
  confirm(id: NodeId, round: number): void {
    this.#confirmed.set(id, Math.max(round, this.#confirmed.get(id) ?? 0))
    this.#requestedAtMs.delete(id)
  }

  /** Whether the reads of this round may complete. */
  isConfirmed(round: number): boolean {
    return this.#followers().every((id) => (this.#confirmed.get(id) ?? 0) >= round)
  }

  /** The followers that have had a confirmation pending since before `atMs`. */
  overdueSince(atMs: number): readonly NodeId[] {
    if (this.#requestedAtMs.size === 0) return noFollowers
    const overdue: NodeId[] = []
    for (const [id, requestedAtMs] of this.#requestedAtMs)
      if (requestedAtMs < atMs) overdue.push(id)
    return overdue
  }
}
