/**
 * Runs one `SharePartition` on the partition leader, from the claim of its state until that claim ends. It serves
 * share fetches, expires locks, and tracks which changes are saved.
 */
import { type ItemError } from '../../../../protocol/core/api/error-code.ts'
import { type Isolation } from '../../../../protocol/core/api/fetch.ts'
import { type RequestContext } from '../../../../protocol/core/api/request-context.ts'
import {
  type Acknowledgement,
  type BusyKeys,
  type SaveShareStateRequest,
  type ShareFetchRequest,
  type SharePriority,
} from '../../core/api/share-groups.ts'
import { type GroupConfig } from '../../../../config/settings/group-settings.ts'
import { keySettingsOf, releaseBackoffMs } from '../../core/share-config.ts'
import { type OrderedShare } from '../../core/health.ts'
import { type Leader } from '../../../../log/partitions/core/leader.ts'
import { type Acquisition, type FetchBudget } from '../../core/partition/acquisition.ts'
import { isOnlyOrdered } from '../../core/partition/availability.ts'
import { KeyLocks } from '../../core/partition/key-locks.ts'
import { PermitAllowance, type PermitRequest } from '../../core/partition/permit-allowance.ts'
import { type GroupJobChanges, PendingJobChanges } from '../../core/partition/job-changes.ts'
import { decodeShare, encodeShare, type SavedShare } from '../../core/partition/saved-share.ts'
import {
  type ArchivedRange,
  SharePartition,
  type ShareRules,
} from '../../core/partition/share-partition.ts'
import { type HostedPartition } from '../../../../log/partitions/hosted-partition.ts'
import { type Clock, type Timer } from '../../../../ports/clock.ts'
import { Notifier } from '../../../../runtime/notifier.ts'
import { momentOf, longTermOf } from '../../../../runtime/skipped-time.ts'
import { type WheelEntry } from '../../../../runtime/timer-wheel.ts'
import { type BrokerDeps } from '../../../../log/broker/broker-deps.ts'
import { ShareReader } from './share-reader.ts'
import { utf8 } from '../../../../base/bytes.ts'
import { crc32c } from '../../../../base/crc32c.ts'
import { type MetadataImage } from '../../../../cluster/metadata/core/image/image.ts'
import { priorityParentOf } from '../../../../cluster/ownership/core/names.ts'

/** A claimed state and its context. */
export interface ClaimedShare {
  readonly groupId: string
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly claimId: string
  readonly state: Uint8Array
  readonly config: () => GroupConfig
  readonly jobs: GroupJobChanges
  /** Called when there may be state to save, or dead-letter records to write, that no request is waiting for. */
  readonly onPendingWork: (share: LeaderSharePartition) => void
  readonly ended: (share: LeaderSharePartition) => void
}

type Save = SaveShareStateRequest['partitions'][number]

/**
 * How often the claim is confirmed while members fetch without changing anything, and how often a failed save is
 * retried.
 */
const confirmMs = 5000
/** A share-partition without locks or redelivery delays is unloaded after this long without a request. */
const idleMs = 300_000
/** Limits the set of known members. Forgetting one only costs an extra confirmation of the claim. */
const memberCountMax = 10_000
/** The retry interval for records that exist but are not readable yet, such as remote records. */
export const readRetryMs = 50
/** Discarding single records far ahead splits ranges, and every save writes all of them. */
const discardRangeCountMax = 150_000

/** The queues that have levels, keyed by an image's topic names. */
const cache = new WeakMap<object, ReadonlySet<string>>()

export class LeaderSharePartition {
  /** Notified when more records may be available, and when the claim ends. */
  readonly changed = new Notifier()
  readonly state: SharePartition
  readonly jobs: PendingJobChanges
  readonly keyLocks: KeyLocks
  readonly permits = new PermitAllowance()
  readonly hosted: HostedPartition
  readonly groupId: string
  /** Counts notifications, so that a request can detect those that it missed while busy. */
  notifyCount = 0
  /** When records were last acquired. */
  servedAtMs = 0
  readonly #deps: BrokerDeps
  /** The clock of locks and redelivery delays, which counts the time that the testkit skips. */
  readonly #stateClock: Clock
  readonly #claimed: Omit<ClaimedShare, 'state'>
  readonly #reader: ShareReader
  #isQueue: boolean
  #priority: SharePriority | undefined
  /** The settings that `state` has. */
  #config: GroupConfig
  readonly #unwatch: () => void
  /** Members that have fetched under this claim. */
  readonly #members = new Set<string>()
  #savedVersion = 0
  #isConfirmDue = false
  #confirmedAtMs: number
  #usedAtMs: number
  #failure: ItemError | undefined
  #timer: { readonly atMs: number; readonly entry: WheelEntry } | undefined
  /** Keeps the testkit from skipping time while there are locks, or beyond the end of a redelivery delay. */
  #noSkips: Timer | undefined
  #isEnded = false
  /** The state that was restored while the cluster time was unconfirmed, so that its delays lack the outage. */
  #undated: { readonly saved: SavedShare; readonly atMs: number } | undefined
  /** The isolation level of the last fetch that requested permits. */
  #isolation: Isolation = 'uncommitted'

  constructor(deps: BrokerDeps, { state, ...claimed }: ClaimedShare) {
    const { clock } = deps.ports
    const { hosted } = claimed
    this.#deps = deps
    this.#claimed = claimed
    this.hosted = hosted
    this.groupId = claimed.groupId
    this.#confirmedAtMs = this.#usedAtMs = clock.nowMs()
    this.#stateClock = longTermOf(clock)
    this.#config = claimed.config()
    const saved = decodeShare(state)
    const { nowMs, isExclusive } = this.rules()
    const lockMs = claimed.config()['share.record.lock.duration.ms']
    const { wallMs, unconfirmedMs } = momentOf(clock)
    if (unconfirmedMs !== undefined) this.#undated = { saved, atMs: nowMs }
    this.state = new SharePartition(saved, {
      nowMs,
      wallMs,
      consumerLockMs: isExclusive === true ? lockMs : undefined,
      logEndOffset: hosted.log.endOffset(),
    })
    this.jobs = new PendingJobChanges(this.state, claimed.jobs)
    this.state.setKeyLimits(keySettingsOf(this.#config))
    this.#isQueue = saved.queue !== undefined
    this.keyLocks = new KeyLocks(this.state, saved.queue?.keyLocks ?? [])
    this.#reader = new ShareReader(deps, this)
    let seenEnds = -1
    this.#unwatch = deps.purgatory.watch(hosted, () => {
      const ends = hosted.state.highWatermark() + hosted.lastStableOffset()
      if (this.isOwned() && ends !== seenEnds) this.#notify()
      seenEnds = ends
    })
    this.#armTimer()
  }

  /** False once this broker knows that its claim has ended. */
  isOwned(): boolean {
    if (this.hosted.state.leader() !== this.#claimed.leader || this.hosted.isDropped()) this.end()
    return !this.#isEnded
  }

  end(): void {
    if (this.#isEnded) return
    this.#isEnded = true
    this.#unwatch()
    this.jobs.end()
    this.#timer?.entry.cancel()
    this.#noSkips?.cancel()
    this.#claimed.ended(this)
    this.#notify()
  }

  /** The group's current settings. It first applies changed limits per key to `state`. */
  rules(): ShareRules {
    const config = this.#claimed.config()
    const concurrency = config['sluice.share.key.concurrency']
    if (config !== this.#config) this.state.setKeyLimits(keySettingsOf(config))
    this.#config = config
    return {
      nowMs: this.#stateClock.nowMs(),
      isExclusive: concurrency > 0 || config['sluice.share.concurrency'] > 0,
      countsStarts: config['sluice.share.rate.max'] + config['sluice.share.key.rate.max'] > 0,
      openCountMax: config['share.partition.max.record.locks'],
      deliveryCountMax: config['share.delivery.count.limit'],
      releaseWaitMs: (deliveryCount) => releaseBackoffMs(config, deliveryCount),
      hasDeadLetters: config['errors.deadletterqueue.topic.name'] !== '',
    }
  }

  /**
   * Records a member's request. The leader learns of an offset reset only when a save fails. A reset requires an empty
   * group, so the next member is a new one, and its first request triggers a save that confirms the claim.
   */
  noteRequest({ memberId, worker }: ShareFetchRequest): void {
    if (worker !== undefined) this.#priority = worker.priority
    if (!this.#isQueue) this.#markQueue(worker !== undefined)
    const nowMs = this.#deps.ports.clock.nowMs()
    this.#usedAtMs = nowMs
    if (nowMs - this.#confirmedAtMs >= confirmMs) this.#isConfirmDue = true
    if (this.#members.has(memberId)) return
    if (this.#members.size >= memberCountMax) this.#members.clear()
    this.#members.add(memberId)
    this.#isConfirmDue = true
  }

  /** A group that uses nothing beyond Kafka's share groups also keeps Kafka's retention. */
  #markQueue(isWorker: boolean): void {
    const config = this.#claimed.config()
    const hasLimits =
      config['sluice.share.paused'] || this.needsPermits() || keySettingsOf(config) !== undefined
    this.#isQueue = isWorker || hasLimits
    if (this.#isQueue) this.state.touch()
  }

  /** Identifies the queue in key locks. Undefined if records need none. */
  queueHash(): number | undefined {
    const { byKey } = this.state
    if (byKey === undefined || !this.#isQueue) return undefined
    // Without order, a job may continue in a retry topic of any name, so all topics of the group share their keys.
    if (!byKey.settings.isOrdered) return 0
    const hash = queueHashOf(this.#deps.metadata.current(), this.hosted.topicName)
    return hash ?? (isOnlyOrdered(byKey.settings) ? undefined : 0)
  }

  /** Must be called after every outside change to `state`. */
  stateChanged(): void {
    if (!this.isOwned()) return
    for (const exhausted of this.jobs.takeExhausted()) this.logDiscarded(exhausted)
    // A fetch also wakes for records that have no permits yet, in order to request them.
    if (this.#hasWork('uncommitted', true)) this.#notify()
    this.#armTimer()
    this.#claimed.onPendingWork(this)
  }

  /** Whether the log has records that can be acquired now, or whose keys should be read. */
  hasRecords(isolation: Isolation): boolean {
    return this.#hasWork(isolation, this.permitCount() > 0)
  }

  /** Whether the group has a concurrency or rate limit. */
  needsPermits(): boolean {
    const config = this.#claimed.config()
    return config['sluice.share.concurrency'] > 0 || config['sluice.share.rate.max'] > 0
  }

  /** Whether no order or limit applies, and the unfinished records fill few of the in-flight slots. */
  hasSpareCapacity(): boolean {
    const { isExclusive, countsStarts, openCountMax } = this.rules()
    if (isExclusive === true || countsStarts === true) return false
    return this.state.unfinishedCount(this.endOf('uncommitted')) <= openCountMax / 16
  }

  /** Requests permits from the share coordinator, and returns true, if a fetch lacks only those. `changed` announces them. */
  askForPermits(budget: FetchBudget, isolation: Isolation): boolean {
    if (this.permitCount() > 0 || !this.#reader.hasRecords(isolation)) return false
    this.#isolation = isolation
    this.permits.want(budget.holder.memberId, budget.remainingCount)
    this.#armTimer()
    this.#claimed.onPendingWork(this)
    return true
  }

  /** Returns why these offsets cannot be discarded or retried now, if they cannot. */
  validateChange({ first, last }: Acknowledgement): ItemError | undefined {
    const { hosted, state } = this
    const name = `${hosted.topicName}-${hosted.partition}`
    if (last >= hosted.log.endOffset())
      return { code: 'OFFSET_OUT_OF_RANGE', message: `${name} has no offset ${last}.` }
    if (last >= hosted.state.highWatermark())
      return { code: 'NOT_READY', message: `Offset ${last} of ${name} is not committed yet.` }
    if (first === 0 || state.rangeCount < discardRangeCountMax) return undefined
    const message = `The unfinished records of ${name} are in ${discardRangeCountMax} separate ranges, which is the limit. Let the workers catch up, or purge the queue.`
    return { code: 'POLICY_VIOLATION', message }
  }

  /** Returns undefined unless the group has limits per key. */
  orderedShare(): OrderedShare | undefined {
    const { groupId, hosted, state } = this
    const rules = this.rules()
    const byKey = this.isOwned() ? state.byKey : undefined
    if (byKey === undefined) return undefined
    const unlocked = { ...rules, openCountMax: Infinity }
    const isStarved =
      byKey.firstUnindexed() < hosted.state.highWatermark() &&
      state.next(0, unlocked) === undefined &&
      !state.hasReserve(unlocked)
    const isFull = byKey.isLookaheadFull()
    const isStalled = isStarved && isFull
    const isPaused = isStarved && !isFull && state.order?.keys.isHeldUp(rules.nowMs) === true
    const { topicName: topic, partition } = hosted
    return { groupId, topic, partition, blockedCount: byKey.blockedCount, isStalled, isPaused }
  }

  /** Acquires the available records. The caller must wait until the change is saved before it responds. */
  async acquire(
    budget: FetchBudget,
    isolation: Isolation,
    context: RequestContext,
  ): Promise<{ readonly acquisition: Acquisition; readonly error?: ItemError }> {
    const versionBefore = this.state.version
    const read = await this.#reader.acquire({ budget, isolation, context })
    if (read.acquisition.acquired.length > 0) this.servedAtMs = this.#deps.ports.clock.nowMs()
    if (this.state.version !== versionBefore || read.hasReadKeys) this.stateChanged()
    else if (this.permits.count > 0 && this.isOwned()) this.#armTimer()
    return read
  }

  isSaveDue(): boolean {
    if (this.#isEnded) return false
    if (this.#isConfirmDue || this.state.version > this.#savedVersion) return true
    const nowMs = this.#deps.ports.clock.nowMs()
    return (
      nowMs >= this.keyLocks.pollAtMs || (!this.#reader.isReading && this.permits.isSaveDue(nowMs))
    )
  }

  /** Returns the current state to send to the share coordinator. Call `completeSave` with the result. */
  beginSave(): Save {
    const { clock } = this.#deps.ports
    const { topicId, partition } = this.hosted
    this.#isConfirmDue = false
    this.#confirmedAtMs = clock.nowMs()
    const isUnchanged = this.state.version === this.#savedVersion
    const permits = this.#requestPermits()
    const { stored: keyLocks, keyRequests } = this.keyLocks.beginSave(clock.nowMs())
    const saved = this.state.saved(this.#stateClock.nowMs(), clock.wallMs())
    const state = encodeShare(this.#isQueue ? { ...saved, queue: { keyLocks } } : saved)
    const { claimId } = this.#claimed
    return {
      topicId,
      partition,
      claimId,
      sequence: this.state.version,
      state,
      ...permits,
      ...(isUnchanged && { isUnchanged }),
      ...(this.#priority && { priority: this.#priority }),
      ...(keyRequests && { keyRequests }),
      ...this.jobs.beginSave(),
    }
  }

  completeSave(
    save: Save,
    error: ItemError | undefined,
    grantedCount = 0,
    busyKeys: BusyKeys = { offsets: [] },
  ): void {
    const { sequence, keptPermitCount, wantedPermitCount = 0 } = save
    this.#failure = error
    const nowMs = this.#deps.ports.clock.nowMs()
    if (error === undefined && keptPermitCount !== undefined) {
      this.permits.completeSave({ keptPermitCount, wantedPermitCount }, grantedCount, nowMs)
      if (grantedCount > 0) this.#notify()
    }
    if (error === undefined && this.keyLocks.completeSave(busyKeys, nowMs)) this.#notify()
    if (error === undefined) this.jobs.completeSave(save.jobs, sequence)
    if (error === undefined) this.#savedVersion = Math.max(this.#savedVersion, sequence)
    else if (error.code === 'FENCED_LEADER_EPOCH') this.end()
    else this.#isConfirmDue = true
    if (this.isOwned() && (this.isSaveDue() || (keptPermitCount ?? save.keyRequests) !== undefined))
      this.#armTimer()
  }

  /** Returns why the changes up to `version` are not saved, or undefined if they are. */
  saveError(version: number): ItemError | undefined {
    if (version <= this.#savedVersion) return undefined
    const message = `${this.hosted.topicName}-${this.hosted.partition} is no longer led by this broker`
    return this.#failure ?? { code: 'NOT_LEADER_OR_FOLLOWER', message }
  }

  #hasWork(isolation: Isolation, hasPermits: boolean): boolean {
    return this.#reader.hasRecords(isolation) ? hasPermits : this.#reader.hasKeys(isolation)
  }

  isDelivering(): boolean {
    return this.isOwned() && !this.#claimed.config()['sluice.share.paused']
  }

  endOf(isolation: Isolation): number {
    const { hosted } = this
    return isolation === 'committed' ? hosted.lastStableOffset() : hosted.state.highWatermark()
  }

  permitCount(): number {
    return this.needsPermits() ? this.permits.count : Infinity
  }

  #requestPermits(): PermitRequest | undefined {
    const { permits } = this
    if (!permits.isWanting && !permits.mayBeKnown) return undefined
    const nowMs = this.#deps.ports.clock.nowMs()
    if (this.#reader.isReading) permits.extend(nowMs)
    const availableCount =
      this.needsPermits() && this.isDelivering()
        ? this.state.availableCount(this.endOf(this.#isolation), this.rules())
        : 0
    const request = permits.beginSave(availableCount, nowMs)
    // The coordinator changes a reservation only for a save with a higher sequence.
    if (request !== undefined) this.state.touch()
    return request
  }

  #notify(): void {
    this.notifyCount += 1
    this.changed.notify()
  }

  /** Sets the timer, unless it is already set to fire earlier. An idle share-partition wakes only to be unloaded. */
  #armTimer(): void {
    const { ports, wheel } = this.#deps
    const nowMs = ports.clock.nowMs()
    const stateNowMs = this.#stateClock.nowMs()
    const deadlineAtMs = this.state.nextDeadlineMs(stateNowMs)
    const isIdle = this.#isIdle(deadlineAtMs)
    const isBusy =
      this.state.hasLocks ||
      this.keyLocks.pollAtMs < Infinity ||
      this.permits.isWanting ||
      this.permits.mayBeKnown
    this.#noSkips?.cancel()
    this.#noSkips =
      isBusy || deadlineAtMs < Infinity
        ? ports.clock.skips?.limit(() =>
            isBusy ? 0 : Math.max(0, deadlineAtMs - confirmMs - this.#stateClock.nowMs()),
          )
        : undefined
    // Once this has passed, a save is due or a read is using the permits.
    const expiresAtMs = Math.min(this.permits.expiresAtMs, this.keyLocks.pollAtMs)
    const atMs = isIdle
      ? this.#usedAtMs + idleMs
      : Math.min(
          deadlineAtMs - (stateNowMs - nowMs),
          nowMs + confirmMs,
          expiresAtMs > nowMs ? expiresAtMs : nowMs + readRetryMs,
        )
    if (this.#timer !== undefined && this.#timer.atMs <= atMs) return
    this.#timer?.entry.cancel()
    const entry = wheel.at(atMs, () => {
      this.#timer = undefined
      this.#onTimer()
    })
    this.#timer = { atMs, entry }
  }

  #onTimer(): void {
    if (!this.isOwned()) return
    const rules = this.rules()
    const { wallMs, unconfirmedMs } = momentOf(this.#deps.ports.clock)
    if (this.#undated !== undefined && unconfirmedMs === undefined) {
      this.state.countOutage(this.#undated.saved, wallMs - (rules.nowMs - this.#undated.atMs))
      this.#undated = undefined
    }
    this.state.expire(rules)
    const isIdle = this.#isIdle(this.state.nextDeadlineMs(rules.nowMs))
    if (isIdle && this.#deps.ports.clock.nowMs() >= this.#usedAtMs + idleMs) this.end()
    else this.stateChanged()
  }

  #isIdle(deadlineAtMs: number): boolean {
    return (
      deadlineAtMs === Infinity &&
      this.keyLocks.pollAtMs === Infinity &&
      !this.isSaveDue() &&
      !this.permits.mayBeKnown &&
      this.state.nextToDeadLetter() === undefined
    )
  }

  /** Logs that records were discarded without a dead-letter record. */
  logDiscarded({ first, last, deliveryCount }: ArchivedRange): void {
    const { groupId, hosted } = this
    const offsets = first === last ? `offset ${first}` : `offsets ${first} to ${last}`
    const reason = `Share group ${groupId} discarded ${hosted.topicName}-${hosted.partition} at ${offsets} after ${deliveryCount} deliveries. To keep such records, set errors.deadletterqueue.topic.name on the group.`
    this.#deps.ports.telemetry.log('warn', 'share-records-discarded', { groupId, reason })
  }
}

/**
 * A number that all priority levels of a queue share, and that is stored in key locks. Undefined for a queue without
 * levels. The topic names are scanned once per change.
 */
function queueHashOf({ topicIds }: MetadataImage, topic: string): number | undefined {
  const queues =
    cache.get(topicIds) ??
    new Set([...topicIds.entries()].flatMap(([name]) => priorityParentOf(name) ?? []))
  cache.set(topicIds, queues)
  const queue = priorityParentOf(topic) ?? topic
  return queues.has(queue) ? crc32c(utf8(queue)) : undefined
}
