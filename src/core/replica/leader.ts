/**
 * One partition as its leader sees it, for one leader epoch: what each follower durably has, the
 * ISR that is committed and the one that was asked for, and the high watermark. `partition.ts` makes
 * one when this broker becomes the leader and drops it with the epoch.
 *
 * Invariants:
 * - The high watermark never decreases, and never passes the durable end of any member of the
 *   maximal ISR, the leader's own included.
 * - It stands still while the committed ISR has fewer members than `min.insync.replicas`.
 * - Only a durable offset acknowledges, only from the newest broker epoch seen of that follower.
 * - While a change of the ISR is asked for, the maximal ISR holds both the old and the new members.
 */
import { assert } from '../../base/assert.ts'
import {
  offset,
  type BrokerEpoch,
  type Epoch,
  type NodeId,
  type Offset,
  type PartitionEpoch,
} from '../../base/id.ts'
import { type PartitionRegistration } from '../metadata/image/image.ts'
import { Confirmations } from './confirmations.ts'
import { planIsr, serves, type BrokerFacts, type FollowerProgress } from './isr-change.ts'
import { type LogView } from './log-view.ts'

export interface LeaderStart {
  readonly localId: NodeId
  readonly log: LogView
  readonly registration: PartitionRegistration
  readonly minIsrCount: number
  /** The high watermark that this replica knew before it led. */
  readonly highWatermark: Offset
  /** It has followed another broker since it last led, or since its log was opened. */
  readonly hasFollowed: boolean
  readonly nowMs: number
}

/** A follower's acknowledgement, from a fetch that passed the checks of `fetch-check.ts`. */
export interface FollowerFetch {
  readonly brokerId: NodeId
  readonly brokerEpoch: BrokerEpoch
  readonly durableOffset: Offset
  readonly logStartOffset: Offset
  readonly nowMs: number
}

/** An ISR to ask the controller for; it names the state that it changes. */
export interface IsrProposal {
  readonly leaderEpoch: Epoch
  readonly partitionEpoch: PartitionEpoch
  readonly newIsr: readonly { readonly brokerId: NodeId; readonly brokerEpoch: BrokerEpoch }[]
  /** A member of ISR or ELR whose log is damaged, or ends below what is committed: it may lead no more. */
  readonly lacking?: NodeId
}

/** The facts of the image and the settings by which an ISR is decided. */
export interface IsrInputs {
  readonly brokers: (id: NodeId) => BrokerFacts | undefined
  readonly nowMs: number
  readonly lagMsMax: number
}

/** A leader's state in one leader epoch. */
export class Leader {
  readonly #localId: NodeId
  readonly #log: LogView
  readonly #followers = new Map<NodeId, FollowerProgress>()
  readonly epochStartOffset: Offset
  /** Which followers have said lately that they still follow this epoch. */
  readonly confirmations = new Confirmations(() =>
    this.maximalIsr().filter((id) => id !== this.#localId),
  )
  #registration: PartitionRegistration
  #minIsrCount: number
  #highWatermark: Offset
  #proposal: IsrProposal | undefined
  /** Where the records end whose producers wait for no follower. */
  #promisedOffset: Offset
  /** Since when this leader is the whole ISR and no follower fetches, while others could do its work. */
  #aloneSinceMs: number | undefined
  #isHandingOver = false

  constructor(start: LeaderStart) {
    this.#localId = start.localId
    this.#log = start.log
    this.#registration = start.registration
    this.#minIsrCount = start.minIsrCount
    this.#highWatermark = start.highWatermark
    this.epochStartOffset = start.log.endOffset()
    // It does not know with which `acks` it took the records of its own earlier epochs.
    this.#promisedOffset = start.hasFollowed ? offset(0) : this.epochStartOffset
    for (const id of start.registration.replicas) this.#meet(id, start.nowMs)
    this.advance()
  }

  /** Everything below is on every member of the maximal ISR and may be read. */
  highWatermark(): Offset {
    return this.#highWatermark
  }

  /**
   * The smallest log start of all replicas that may lead next, in the maximal ISR or the ELR: records below
   * it are deleted on all of them (KIP-107).
   */
  lowWatermark(): Offset {
    let low = this.#log.startOffset()
    for (const id of this.#counted()) {
      const start = this.#followers.get(id)?.logStartOffset
      if (start !== undefined && start < low) low = start
    }
    return low
  }

  /** The committed state that this leader acts under. */
  registration(): PartitionRegistration {
    return this.#registration
  }

  /** Members of the committed ISR and of the one that was asked for. */
  maximalIsr(): readonly NodeId[] {
    const asked = this.#proposal?.newIsr.map((member) => member.brokerId) ?? []
    return [...new Set([...this.#registration.isr, ...asked])]
  }

  /**
   * Whether a replica may throw its log away and fetch all of it again: it is damaged or lacks committed records,
   * and neither ISR nor ELR nor a pending change of the ISR counts on it. Only the leader can say so: the
   * follower's own image may be older than its place in the ISR.
   */
  mayRebuild(id: NodeId, durable: Offset): boolean {
    const follower = this.#followers.get(id)
    const known = follower?.durableOffset ?? durable
    const lacks = follower?.isDamaged === true || Math.max(known, durable) < this.#highWatermark
    return lacks && !this.countsOn(id)
  }

  /** Whether a replica may lead after this leader: by ISR, ELR, or a pending change of the ISR. */
  countsOn(id: NodeId): boolean {
    return this.#counted().includes(id)
  }

  /** Whether an acks=all produce may be appended now. */
  hasEnoughInSync(): boolean {
    return this.#registration.isr.length >= this.#minIsrCount
  }

  /** The state of a follower, as far as the leader knows it. */
  follower(id: NodeId): FollowerProgress | undefined {
    return this.#followers.get(id)
  }

  /** Adopts a newer committed state of the same leader epoch; whatever was asked for is settled by it. */
  replay(registration: PartitionRegistration, minIsrCount: number, nowMs: number): void {
    assert(registration.leaderEpoch === this.#registration.leaderEpoch, 'another leader epoch')
    if (registration.partitionEpoch > this.#registration.partitionEpoch) this.#proposal = undefined
    this.#registration = registration
    this.#minIsrCount = minIsrCount
    for (const id of registration.replicas) this.#meet(id, nowMs)
    for (const id of this.#followers.keys()) {
      if (!registration.replicas.includes(id)) this.#followers.delete(id)
    }
    this.advance()
  }

  /** A broker has registered anew: what its earlier process acknowledged does not count any more. */
  brokerRegistered(id: NodeId, brokerEpoch: BrokerEpoch, nowMs: number): void {
    const follower = this.#followers.get(id)
    if (follower?.brokerEpoch === undefined || follower.brokerEpoch >= brokerEpoch) return
    this.#followers.set(id, this.#fresh(nowMs, brokerEpoch))
  }

  /** True when the fetch comes from an older life of the follower than one already seen. */
  isStale(id: NodeId, brokerEpoch: BrokerEpoch): boolean {
    const known = this.#followers.get(id)?.brokerEpoch
    return known !== undefined && brokerEpoch < known
  }

  /** Takes a follower's acknowledgement; true when the high or the low watermark moved. */
  followerFetched(fetch: FollowerFetch): boolean {
    const before = this.#followers.get(fetch.brokerId)
    assert(before !== undefined, 'a fetch of a broker that is no replica was not refused')
    assert(!this.isStale(fetch.brokerId, fetch.brokerEpoch), 'a stale fetch was not refused')
    this.#aloneSinceMs = undefined
    const lowBefore = this.lowWatermark()
    const isSameLife = before.brokerEpoch === fetch.brokerEpoch
    const known = isSameLife ? before : this.#fresh(fetch.nowMs, fetch.brokerEpoch)
    const end = this.#log.endOffset()
    let caughtUpAtMs = known.caughtUpAtMs
    if (fetch.durableOffset >= end) caughtUpAtMs = fetch.nowMs
    else if (fetch.durableOffset >= known.endAtFetch) caughtUpAtMs = known.fetchedAtMs
    this.#followers.set(fetch.brokerId, {
      brokerEpoch: fetch.brokerEpoch,
      durableOffset: fetch.durableOffset,
      logStartOffset: fetch.logStartOffset,
      caughtUpAtMs: Math.max(caughtUpAtMs, known.caughtUpAtMs),
      fetchedAtMs: fetch.nowMs,
      endAtFetch: end,
      isSuspect: false,
      isDamaged: false,
    })
    return this.advance() || this.lowWatermark() > lowBefore
  }

  /** A follower's fetch says that its log is damaged. That holds until a later fetch says otherwise. */
  followerDamaged({
    brokerId,
    brokerEpoch,
    nowMs,
  }: Pick<FollowerFetch, 'brokerId' | 'brokerEpoch' | 'nowMs'>): void {
    const before = this.#followers.get(brokerId)
    assert(before !== undefined, 'a fetch of a broker that is no replica was not refused')
    const isSameLife = before.brokerEpoch === brokerEpoch
    const known = isSameLife ? before : this.#fresh(nowMs, brokerEpoch)
    this.#followers.set(brokerId, { ...known, isDamaged: true })
  }

  /** The leader appended: followers that had everything up to then were caught up until now. */
  appended(endBefore: Offset, nowMs: number): void {
    for (const [id, follower] of this.#followers) {
      if (follower.durableOffset === undefined || follower.durableOffset < endBefore) continue
      this.#followers.set(id, { ...follower, caughtUpAtMs: nowMs })
    }
  }

  /** The records below this offset count as written for their producer, whether or not a follower gets them. */
  promised(end: Offset): void {
    if (end > this.#promisedOffset) this.#promisedOffset = end
  }

  /** Evidence that the process of this broker epoch is gone; true when that is news here. */
  suspect(id: NodeId): boolean {
    const follower = this.#followers.get(id)
    if (follower === undefined || follower.isSuspect) return false
    this.#followers.set(id, { ...follower, isSuspect: true })
    return true
  }

  /** Raises the high watermark as far as the maximal ISR allows; true when it moved. */
  advance(): boolean {
    if (!this.hasEnoughInSync()) return false
    let durable = this.#log.durableOffset()
    for (const id of this.maximalIsr()) {
      if (id === this.#localId) continue
      const acknowledged = this.#followers.get(id)?.durableOffset
      if (acknowledged === undefined) return false
      if (acknowledged < durable) durable = acknowledged
    }
    if (durable <= this.#highWatermark) return false
    this.#highWatermark = durable
    return true
  }

  /** The change of the ISR to ask the controller for now; undefined when there is none, or one is pending. */
  decideIsr(inputs: IsrInputs): IsrProposal | undefined {
    // A follower that has every record never lags, but reads wait for its confirmation.
    for (const id of this.confirmations.owingSince(inputs.nowMs - inputs.lagMsMax)) this.suspect(id)
    if (this.#proposal !== undefined || this.#isAtRest()) return undefined
    const lacking = this.#lacking()
    const planned = planIsr({
      localId: this.#localId,
      replicas: this.#registration.replicas,
      directories: this.#registration.directories,
      isr: this.#registration.isr,
      followers: this.#followers,
      logStartOffset: this.#log.startOffset(),
      highWatermark: this.#highWatermark,
      epochStartOffset: this.epochStartOffset,
      endOffset: this.#log.endOffset(),
      ...inputs,
    })
    const isr = planned ?? (lacking === undefined ? undefined : this.#registration.isr)
    if (isr === undefined) return undefined
    const newIsr = []
    for (const brokerId of isr) {
      const brokerEpoch = this.#epochOf(brokerId, inputs)
      if (brokerEpoch === undefined) return undefined
      newIsr.push({ brokerId, brokerEpoch })
    }
    const { leaderEpoch, partitionEpoch } = this.#registration
    const lost = lacking !== undefined && !isr.includes(lacking) ? { lacking } : {}
    this.#proposal = { leaderEpoch, partitionEpoch, newIsr, ...lost }
    return this.#proposal
  }

  /**
   * True once, when the lead is to go to a member of the ELR. A leader from which no follower fetches for half of
   * `lagMsMax`, though enough of them serve, is probably itself behind the bad link. It stays while it alone may have
   * records that it has promised: the next leader would cut them off.
   */
  decideHandOver({ brokers, nowMs, lagMsMax }: IsrInputs): boolean {
    if (this.#isHandingOver) return false
    const isAlone = this.#isAloneAmong(brokers)
    this.#aloneSinceMs = isAlone ? (this.#aloneSinceMs ?? nowMs) : undefined
    const isLong = nowMs - (this.#aloneSinceMs ?? nowMs) >= lagMsMax / 2
    this.#isHandingOver = isLong && this.#promisedOffset <= this.#highWatermark
    return this.#isHandingOver
  }

  /** Whether it has decided to hand over. Another broker may lead already, so it promises nothing more. */
  isHandingOver(): boolean {
    return this.#isHandingOver
  }

  /** The pending change of the ISR. */
  proposal(): IsrProposal | undefined {
    return this.#proposal
  }

  /** The controller certainly did not and will not do what was asked for: only the committed ISR counts again. */
  proposalRefused(proposal: IsrProposal): boolean {
    if (this.#proposal !== proposal) return false
    this.#proposal = undefined
    return this.advance()
  }

  /**
   * A member of ISR or ELR that is damaged, or whose log ends below the high watermark: it had all of that once, so
   * damage took it. A leader that does not know yet what is committed has only the follower's word: after a restart
   * of all replicas its high watermark stands at the start of the log until enough of them are in sync.
   */
  #lacking(): NodeId | undefined {
    const { isr, elr } = this.#registration
    return [...elr, ...isr].find((id) => {
      const follower = this.#followers.get(id)
      return (
        follower?.isDamaged === true || (follower?.durableOffset ?? Infinity) < this.#highWatermark
      )
    })
  }

  /** Whether every replica is in the ISR, sound, and has the whole log. Most partitions of a large broker are so. */
  #isAtRest(): boolean {
    const { isr, replicas } = this.#registration
    if (isr.length < replicas.length) return false
    const end = this.#log.endOffset()
    for (const { durableOffset = -1, isSuspect, isDamaged } of this.#followers.values())
      if (durableOffset < end || isSuspect || isDamaged) return false
    return true
  }

  /** Whether too few are in sync, nobody is about to join, and the other replicas would be enough by themselves. */
  #isAloneAmong(brokers: IsrInputs['brokers']): boolean {
    const { isr, elr, replicas, directories } = this.#registration
    if (isr.length > 1 || this.hasEnoughInSync() || this.#proposal !== undefined) return false
    const serving = replicas.filter(
      (id, at) => id !== this.#localId && serves(brokers(id), directories[at]),
    )
    return serving.length >= this.#minIsrCount && serving.some((id) => elr.includes(id))
  }

  #counted(): readonly NodeId[] {
    const { elr } = this.#registration
    return elr.length === 0 ? this.maximalIsr() : [...this.maximalIsr(), ...elr]
  }

  #epochOf(id: NodeId, inputs: IsrInputs): BrokerEpoch | undefined {
    return this.#followers.get(id)?.brokerEpoch ?? inputs.brokers(id)?.epoch
  }

  #meet(id: NodeId, nowMs: number): void {
    if (id === this.#localId || this.#followers.has(id)) return
    this.#followers.set(id, this.#fresh(nowMs, undefined))
  }

  #fresh(nowMs: number, brokerEpoch: BrokerEpoch | undefined): FollowerProgress {
    return {
      brokerEpoch,
      durableOffset: undefined,
      logStartOffset: offset(0),
      caughtUpAtMs: nowMs,
      fetchedAtMs: nowMs,
      endAtFetch: this.#log.endOffset(),
      isSuspect: false,
      isDamaged: false,
    }
  }
}
