/**
 * Runs one `SharePartition` on the partition leader, from the claim of its state until that claim ends. It reads the
 * log for share fetches, expires locks, and tracks which changes are saved.
 */
import { type Offset, offset } from '../../../base/id.ts'
import { type ItemError } from '../../../core/api/error-code.ts'
import {
  type Isolation,
  type PartitionFetch,
  type PartitionFetched,
} from '../../../core/api/fetch.ts'
import { type RequestContext } from '../../../core/api/request-context.ts'
import { type SaveShareStateRequest } from '../../../core/api/share-groups.ts'
import { type GroupConfig, releaseBackoffMs } from '../../../core/config/settings/group-settings.ts'
import { batchBytes, verifyBatch } from '../../../core/record/batch-header.ts'
import { type Leader } from '../../../core/replica/leader.ts'
import {
  Acquisition,
  type FetchBudget,
  hasBudget,
} from '../../../core/replica/share/acquisition.ts'
import { decodeShare, encodeShare } from '../../../core/replica/share/saved-share.ts'
import {
  type ArchivedRange,
  SharePartition,
  type ShareRules,
} from '../../../core/replica/share/share-partition.ts'
import { type HostedPartition } from '../../partitions/hosted-partition.ts'
import { type Timer } from '../../ports/clock.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Semaphore } from '../../runtime/semaphore.ts'
import { preventSkips } from '../../runtime/skipped-time.ts'
import { type WheelEntry } from '../../runtime/timer-wheel.ts'
import { type BrokerDeps } from '../broker-deps.ts'
import { fetch } from '../handlers/fetch.ts'

/** A claimed state and its context. */
export interface ClaimedShare {
  readonly groupId: string
  readonly hosted: HostedPartition
  readonly leader: Leader
  readonly claimId: string
  readonly state: Uint8Array
  readonly config: () => GroupConfig
  /** Called when there may be state to save, or dead-letter records to write, that no request is waiting for. */
  readonly onPendingWork: (share: LeaderSharePartition) => void
  readonly ended: (share: LeaderSharePartition) => void
}

type Save = SaveShareStateRequest['partitions'][number]

/** The most log reads per partition and request. Records to redeliver may lie far apart. */
const readCountMax = 16
/**
 * How often the claim is confirmed while members fetch without changing anything, and how often a failed save is
 * retried.
 */
const confirmMs = 5000
/** A share-partition without locks or redelivery delays is unloaded after this long without a request. */
const idleMs = 300_000
/** Limits the set of known members. Forgetting one only costs an extra confirmation of the claim. */
const memberCountMax = 10_000

export class LeaderSharePartition {
  /** Notified when more records may be available, and when the claim ends. */
  readonly changed = new Notifier()
  readonly state: SharePartition
  readonly hosted: HostedPartition
  readonly groupId: string
  /** Counts notifications, so that a request can detect those that it missed while busy. */
  notifyCount = 0
  /** When records were last acquired. */
  servedAtMs = 0
  readonly #deps: BrokerDeps
  readonly #claimed: Omit<ClaimedShare, 'state'>
  /** Serializes reads, because concurrent members would read the same records. */
  readonly #readLock = new Semaphore({ concurrencyMax: 1, queueCountMax: Infinity })
  readonly #unwatch: () => void
  /** Members that have fetched under this claim. */
  readonly #members = new Set<string>()
  #savedVersion = 0
  #isConfirmDue = false
  #confirmedAtMs: number
  #usedAtMs: number
  #failure: ItemError | undefined
  #timer: { readonly atMs: number; readonly entry: WheelEntry } | undefined
  /** Set while there are locks or redelivery delays, which run on the monotonic clock. */
  #noSkips: Timer | undefined
  #isEnded = false
  /** A moving average of the record size, which keeps reads no larger than necessary. */
  #recordBytes = 1024

  constructor(deps: BrokerDeps, { state, ...claimed }: ClaimedShare) {
    const { clock } = deps.ports
    const { hosted } = claimed
    this.#deps = deps
    this.#claimed = claimed
    this.hosted = hosted
    this.groupId = claimed.groupId
    this.#confirmedAtMs = this.#usedAtMs = clock.nowMs()
    this.state = new SharePartition(decodeShare(state), {
      nowMs: clock.nowMs(),
      wallMs: clock.wallMs(),
      logEndOffset: hosted.log.endOffset(),
    })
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
    this.#timer?.entry.cancel()
    this.#noSkips?.cancel()
    this.#claimed.ended(this)
    this.#notify()
  }

  /** The group's current settings. */
  rules(): ShareRules {
    const config = this.#claimed.config()
    return {
      nowMs: this.#deps.ports.clock.nowMs(),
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
  noteRequest(memberId: string): void {
    const nowMs = this.#deps.ports.clock.nowMs()
    this.#usedAtMs = nowMs
    if (nowMs - this.#confirmedAtMs >= confirmMs) this.#isConfirmDue = true
    if (this.#members.has(memberId)) return
    if (this.#members.size >= memberCountMax) this.#members.clear()
    this.#members.add(memberId)
    this.#isConfirmDue = true
  }

  /** Must be called after every outside change to `state`. */
  stateChanged(): void {
    if (!this.isOwned()) return
    for (const exhausted of this.state.takeExhausted()) this.logDiscarded(exhausted)
    if (this.hasRecords('uncommitted')) this.#notify()
    this.#armTimer()
    this.#claimed.onPendingWork(this)
  }

  /** Whether the log has records that can be acquired now. */
  hasRecords(isolation: Isolation): boolean {
    return this.#next(0, isolation) !== undefined
  }

  /** Acquires the available records. The caller must wait until the change is saved before it responds. */
  async acquire(
    budget: FetchBudget,
    isolation: Isolation,
    context: RequestContext,
  ): Promise<{ readonly acquisition: Acquisition; readonly error?: ItemError }> {
    return this.#readLock.run(async () => {
      const acquisition = new Acquisition(this.state, budget)
      const versionBefore = this.state.version
      let error: ItemError | undefined
      for (
        let count = 0;
        count < readCountMax && hasBudget(budget) && error === undefined;
        count++
      ) {
        const from = this.#next(acquisition.position, isolation)
        if (from === undefined || context.signal?.aborted === true) break
        const estimatedBytes = Math.ceil(budget.remainingCount * this.#recordBytes * 1.25)
        const bytesMax = Math.min(budget.remainingBytes, estimatedBytes)
        const fetched = await this.read({ from, bytesMax, isolation }, context)
        if (fetched === undefined || !this.isOwned()) break
        error = fetched.error
        acquisition.add(fetched.records, from, this.rules())
        this.#noteSize(fetched.records, acquisition.position - from)
      }
      if (acquisition.acquired.length > 0) this.servedAtMs = this.#deps.ports.clock.nowMs()
      if (this.state.version !== versionBefore) this.stateChanged()
      return { acquisition, ...(error && { error }) }
    })
  }

  /**
   * Reads batches from an offset, or returns undefined if none is available. Skips records that retention has deleted.
   */
  async read(
    query: { readonly from: Offset; readonly bytesMax: number; readonly isolation: Isolation },
    context: RequestContext,
  ): Promise<Pick<PartitionFetched, 'records' | 'error'> | undefined> {
    const { from, bytesMax, isolation } = query
    const { topicId, partition, topicName: topic } = this.hosted
    const read = async (options: Pick<PartitionFetch, 'isSuspect'>): ReturnType<typeof fetch> => {
      const partitions = [{ topicId, partition, fetchOffset: from, bytesMax, ...options }]
      const request = { waitMsMax: 0, bytesMin: 0, bytesMax, isolation, partitions }
      return fetch(this.#deps, request, context)
    }
    let outcome = await read({})
    // A member cannot refetch a corrupt batch as a consumer does, so the broker does it. A verified read is only the
    // fallback, because it loads a whole extent from disk, which is up to 1 MiB for one record.
    if (outcome.ok && outcome.value.partitions[0]?.records.some(isCorrupt) === true)
      outcome = await read({ isSuspect: true })
    if (!outcome.ok) return { records: [], error: outcome }
    const [fetched] = outcome.value.partitions
    if (fetched?.error === undefined) return fetched?.records.length === 0 ? undefined : fetched
    if (fetched.error.code !== 'OFFSET_OUT_OF_RANGE' || fetched.logStartOffset <= from)
      return fetched
    const { groupId } = this
    const reason = `Records of ${topic}-${partition} from offset ${from} to ${fetched.logStartOffset - 1} were deleted before share group ${groupId} had processed them.`
    this.#deps.ports.telemetry.log('warn', 'share-records-gone', { groupId, reason })
    this.state.skip({ first: from, last: offset(fetched.logStartOffset - 1) })
    return { records: [] }
  }

  isSaveDue(): boolean {
    return !this.#isEnded && (this.#isConfirmDue || this.state.version > this.#savedVersion)
  }

  /** Returns the current state to send to the share coordinator. Call `completeSave` with the result. */
  beginSave(): Save {
    const { clock } = this.#deps.ports
    const { topicId, partition } = this.hosted
    this.#isConfirmDue = false
    this.#confirmedAtMs = clock.nowMs()
    const state = encodeShare(this.state.saved(clock.nowMs(), clock.wallMs()))
    const { claimId } = this.#claimed
    return { topicId, partition, claimId, sequence: this.state.version, state }
  }

  completeSave({ sequence }: Save, error: ItemError | undefined): void {
    this.#failure = error
    if (error === undefined) this.#savedVersion = Math.max(this.#savedVersion, sequence)
    else if (error.code === 'FENCED_LEADER_EPOCH') this.end()
    else this.#isConfirmDue = true
    if (this.isSaveDue()) this.#armTimer()
  }

  /** Returns why the changes up to `version` are not saved, or undefined if they are. */
  saveError(version: number): ItemError | undefined {
    if (version <= this.#savedVersion) return undefined
    const message = `${this.hosted.topicName}-${this.hosted.partition} is no longer led by this broker`
    return this.#failure ?? { code: 'NOT_LEADER_OR_FOLLOWER', message }
  }

  #next(from: number, isolation: Isolation): Offset | undefined {
    if (!this.isOwned()) return undefined
    const { hosted } = this
    const end = isolation === 'committed' ? hosted.lastStableOffset() : hosted.state.highWatermark()
    const next = this.state.next(from, this.rules())
    return next === undefined || next >= end ? undefined : offset(next)
  }

  #noteSize(slices: readonly Uint8Array[], offsetCount: number): void {
    if (offsetCount <= 0) return
    const bytes = slices.reduce((sum, slice) => sum + slice.length, 0)
    this.#recordBytes = (this.#recordBytes + bytes / offsetCount) / 2
  }

  #notify(): void {
    this.notifyCount += 1
    this.changed.notify()
  }

  /** Sets the timer, unless it is already set to fire earlier. An idle share-partition wakes only to be unloaded. */
  #armTimer(): void {
    const { ports, wheel } = this.#deps
    const nowMs = ports.clock.nowMs()
    const deadlineAtMs = this.state.nextDeadlineMs(nowMs)
    this.#noSkips?.cancel()
    this.#noSkips = deadlineAtMs < Infinity ? preventSkips(ports.clock) : undefined
    const atMs = this.#isIdle(deadlineAtMs)
      ? this.#usedAtMs + idleMs
      : Math.min(deadlineAtMs, nowMs + confirmMs)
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
    this.state.expire(rules)
    const isIdle = this.#isIdle(this.state.nextDeadlineMs(rules.nowMs))
    if (isIdle && rules.nowMs >= this.#usedAtMs + idleMs) this.end()
    else this.stateChanged()
  }

  #isIdle(deadlineAtMs: number): boolean {
    return (
      deadlineAtMs === Infinity && !this.isSaveDue() && this.state.nextToDeadLetter() === undefined
    )
  }

  /** Logs that records were discarded without a dead-letter record. */
  logDiscarded({ first, last, deliveryCount }: ArchivedRange): void {
    const { groupId, hosted } = this
    const offsets = first === last ? `offset ${first}` : `offsets ${first} to ${last}`
    const reason = `Share group ${groupId} discarded ${hosted.topicName}-${hosted.partition} at ${offsets} after ${deliveryCount} deliveries. To keep such records, set errors.deadletterqueue.topic.name on the group.`
    this.#deps.ports.telemetry.log('warn', 'share-records-given-up', { groupId, reason })
  }
}

function isCorrupt(batches: Uint8Array): boolean {
  for (let at = 0; at < batches.length; at += batchBytes(batches, at))
    if (verifyBatch(batches, at) !== undefined) return true
  return false
}
