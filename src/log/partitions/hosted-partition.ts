/**
 * One local replica: its replication state (`log/partitions/core`), log, producer state and topic configuration. They are kept
 * together so that every change to the log updates the state in the same turn.
 *
 * Invariants:
 * - Appends, truncations and role changes never interleave. A truncation makes the partition busy, and metadata updates
 *   that arrive meanwhile are applied after it.
 * - The log start offset advances only while no truncation or directory switch is running, and both wait for it.
 * - After a failed write, the replica does not lead until a higher leader epoch.
 */
import {
  partitionKey,
  offset,
  type DirectoryId,
  type Epoch,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
import { assert } from '../../base/assert.ts'
import { type Writable } from '../../base/writable.ts'
import { isInternalTopic } from '../../protocol/core/api/internal-topics.ts'
import { type ReplicaPosition } from '../../protocol/core/api/replica-fetch.ts'
import { isCompacted, type TopicConfig } from '../../config/settings/topic-settings.ts'
import { type ParsedBatches } from '../../protocol/core/record/parsed-batches.ts'
import { type AppendTime } from './core/append-times.ts'
import { Partition, type PartitionUpdate } from './core/partition.ts'
import { type CommittedPrefix } from './core/replica-checkpoint.ts'
import { type Clock } from '../../ports/clock.ts'
import { StorageFault } from '../../ports/fault.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type LogPolicy } from '../storage/log-policy.ts'
import { type AppendListener } from '../storage/log-query.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { AppendTimeTracker, type FoundAppendTimes } from './append-time-tracker.ts'
import { type RemoteRecords } from './remote-records.ts'
import { ProducerStateManager } from './producer-state-manager.ts'
import { type WritePolicy } from './write-policy.ts'

const pollIntervalMs = 2
const commitPollMs = 50
const commitPollCountMax = 40

export interface HostedPartitionOptions {
  readonly localId: ConstructorParameters<typeof Partition>[0]['localId']
  readonly topicName: string
  readonly log: PartitionLog
  readonly config: TopicConfig
  readonly clock: Clock
  /** What an earlier incarnation knew to be committed. */
  readonly committed?: CommittedPrefix | undefined
  readonly appendTimes?: FoundAppendTimes | undefined
  /** Whether the log may be an older copy. */
  readonly isInDoubt?: () => boolean
  /** True if consumers may fetch from followers. */
  readonly hasFollowerReads?: boolean
  /** Finds a replica's remote records. Undefined if there are none. */
  readonly tiers?:
    | { readonly of: (hosted: HostedPartition) => RemoteRecords | undefined }
    | undefined
}

export interface TruncationResult {
  /** A metadata update that waited for the truncation changed the role or the epoch. */
  readonly roleChanged: boolean
  /** Set if the truncation failed, in which case its outcome is unknown. */
  readonly failure?: { readonly cause: unknown }
}

export class HostedPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly key: string
  readonly topicName: string
  /** Only its state machine writes to a partition of an internal topic. */
  readonly isInternal: boolean
  readonly log: PartitionLog
  readonly state: Partition
  readonly producers: ProducerStateManager
  readonly appendTimes: AppendTimeTracker
  /** Metrics counters, since this broker began hosting the partition. */
  readonly counts = { records: 0, bytes: 0, isrShrinks: 0, isrExpands: 0 }
  /** The `uncleanElectionCount` at which this follower's log was last checked. */
  uncleanElectionsChecked = 0
  /** When this replica last appended records as a follower. */
  followerAppendAtMs = -Infinity
  /** True while the partition accepts only records from a backup. */
  isRestoring = false
  /** The cache of `WritePolicies`. */
  writePolicy: WritePolicy | undefined
  /** True if the last applied image contained this incarnation's registration. */
  hasUpToDateImage = false
  /**
   * The running compaction. A log directory move waits for it, because it may remove tombstones that the future log
   * needs.
   */
  compaction: Promise<unknown> | undefined
  /** The compactions that have ended. One that failed may have removed records too. */
  compactionCount = 0
  /**
   * The directory whose future log is known to be valid: since its creation, this log has not been truncated and has
   * kept its tombstones.
   */
  validFutureLogDirectory: DirectoryId | undefined
  /** How far the partition's state machine has replayed the log. Compaction keeps the tombstones after that offset. */
  replayedTo: (() => Offset) | undefined
  readonly #clock: Clock
  readonly #hasFollowerReads: boolean
  readonly #tiers: HostedPartitionOptions['tiers']
  readonly #isInDoubt: HostedPartitionOptions['isInDoubt']
  #config: TopicConfig
  /** The policy that was last applied to the log. */
  #policy: LogPolicy | undefined
  #isBusy = false
  #isDropped = false
  #isPaused = false
  #isPolicyDue = false
  #startMoveCount = 0
  #lowestTruncation = Infinity
  /** Whether the log has only been truncated since it was found on disk. */
  #isAsFound = true
  /** While a replica is outside the ISR, tombstones are removed only below this offset. */
  #tombstoneLimit = Infinity
  #wasIsrFull = false
  #pendingUpdate: PartitionUpdate | undefined

  constructor(options: HostedPartitionOptions) {
    this.topicId = options.log.topicId
    this.partition = options.log.partition
    this.key = partitionKey(options.log)
    this.topicName = options.topicName
    this.isInternal = isInternalTopic(options.topicName)
    this.log = options.log
    this.state = new Partition(options)
    this.#clock = options.clock
    this.#hasFollowerReads = options.hasFollowerReads ?? false
    this.#tiers = options.tiers
    this.#isInDoubt = options.isInDoubt
    this.producers = new ProducerStateManager(options.log, options.clock)
    this.appendTimes = new AppendTimeTracker(options.log, options.clock, options.appendTimes)
    this.#config = options.config
  }

  /** The topic's effective configuration. */
  config(): TopicConfig {
    return this.#config
  }

  /** The records below the local log start offset. Undefined unless the topic uses tiered storage. */
  remote(): RemoteRecords | undefined {
    return this.#tiers?.of(this)
  }

  /** The log start offset that clients see. With tiered storage it may be below the local one. */
  firstOffset(): Offset {
    return this.remote()?.firstOffset() ?? this.log.startOffset()
  }

  /** Below this offset all records are committed and all transactions are decided. */
  lastStableOffset(): Offset {
    return this.producers.lastStableOffset(this.state.highWatermark())
  }

  /**
   * Like `lastStableOffset`, but also stops at transactions whose marker may lie in a corrupt range. It limits
   * irreversible work such as compaction and uploads.
   */
  lastDecidedOffset(): Offset {
    const stable = this.lastStableOffset()
    const undecided = this.producers.firstUndecidedFrom(this.log.startOffset())
    return undecided !== undefined && undecided < stable ? undecided : stable
  }

  /** True during a truncation, which blocks appends. */
  isBusy(): boolean {
    return this.#isBusy
  }

  /** True once this broker no longer hosts the partition. */
  isDropped(): boolean {
    return this.#isDropped
  }

  /** True while the log directory accepts writes. */
  isWritable(): boolean {
    const state = this.log.directory().state()
    return state === 'online' || state === 'low'
  }

  /** True while the log directory has space for produced records. */
  hasSpace(): boolean {
    const state = this.log.directory().state()
    return state !== 'low' && state !== 'full'
  }

  policy(): LogPolicy {
    return logPolicy(this.#config)
  }

  /**
   * Applies a new topic configuration. Returns true if the caller must call `applyPolicy`. The policy of an old image
   * is never applied: with a past `flush=interval`, a power loss would mark a log unclean although it lost nothing.
   */
  configure(config: TopicConfig): boolean {
    const before = this.#policy
    this.#config = config
    this.writePolicy = undefined
    if (!this.hasUpToDateImage) return false
    this.#policy = logPolicy(config)
    return !isSamePolicy(before, this.#policy)
  }

  /** Applies the policy to the log. After a `StorageFault` it stays due until the directory accepts writes. */
  async applyPolicy(): Promise<void> {
    this.#isPolicyDue = false
    try {
      await this.log.configure(this.policy())
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#isPolicyDue = true
    }
  }

  /** Whether `applyPolicy` has failed and can be retried now. */
  isPolicyDue(): boolean {
    return this.#isPolicyDue && !this.#isDropped && this.isWritable()
  }

  /** Applies a metadata update, or defers it during a truncation. Returns true if the role or epoch changed now. */
  replay(update: PartitionUpdate): boolean {
    if (this.#isBusy) {
      this.#pendingUpdate = update
      return false
    }
    return this.#applyUpdate(update)
  }

  #applyUpdate(update: PartitionUpdate): boolean {
    const before = this.state.leader()?.registration().isr.length
    if (update.isUpToDate) this.#limitTombstones(update.registration)
    const roleChanged = this.state.replay(update)
    const after = this.state.leader()?.registration().isr.length
    if (before !== undefined && after !== undefined) {
      if (after < before) this.counts.isrShrinks += 1
      if (after > before) this.counts.isrExpands += 1
    }
    if (after !== undefined) this.#isAsFound = false
    if (roleChanged && this.state.leader() !== undefined) this.log.clampSuperseded()
    return roleChanged
  }

  #limitTombstones({ isr, replicas }: PartitionUpdate['registration']): void {
    const isFull = isr.length === replicas.length
    if (isFull) this.#tombstoneLimit = Infinity
    else if (this.#wasIsrFull)
      this.#tombstoneLimit = Math.max(this.state.highWatermark(), this.tombstonesRemovedBelow())
    this.#wasIsrFull = isFull
  }

  /** Call this before a compaction that removes tombstones although a replica is outside the ISR. */
  mayRemoveTombstonesBelow(end: number): void {
    this.#tombstoneLimit = Math.max(this.#tombstoneLimit, end)
  }

  /** This log has every tombstone and transaction marker from the returned offset on. */
  tombstonesRemovedBelow(): number {
    return Math.min(this.#tombstoneLimit, Math.max(this.log.cleanedTo(), this.log.supersededBy()))
  }

  /** Marks the partition as no longer hosted and ends its leadership. */
  drop(): void {
    this.#isDropped = true
    this.state.storageFailed()
  }

  /** Appends stamped batches as the leader. */
  appendAsLeader(
    batches: ParsedBatches,
    nowMs: number,
    listener: AppendListener,
    mayHaveGaps = false,
  ): void {
    const leader = this.state.leader()
    assert(leader !== undefined && !this.#isBusy, 'an append without leadership')
    assert(this.producers.isCurrent(), 'a leader appended before its producer state was loaded')
    const endBefore = this.log.endOffset()
    this.log.setRarelyRead(false)
    this.log.cacheUntilCommitted(this.state)
    this.log.submit(batches, mayHaveGaps, listener)
    this.producers.appended(batches)
    this.appendTimes.appended(endBefore)
    this.counts.records += this.log.endOffset() - endBefore
    this.counts.bytes += batches.end
    leader.appended(endBefore, nowMs)
  }

  /** Appends fetched batches as a follower. */
  appendAsFollower(
    batches: ParsedBatches,
    listener: AppendListener,
    times?: readonly AppendTime[],
  ): void {
    assert(this.producers.isCurrent(), 'a follower appended before its producer state was loaded')
    this.#isAsFound = false
    this.followerAppendAtMs = this.#clock.nowMs()
    // Compaction and state machines read a follower's log too.
    this.log.setRarelyRead(
      !this.#hasFollowerReads && !this.isInternal && !isCompacted(this.#config),
    )
    const endBefore = this.log.endOffset()
    this.log.submit(batches, true, listener)
    this.appendTimes.appended(endBefore, times)
    this.producers.appended(batches)
  }

  /** True while appends are briefly paused for a switch of log directory. */
  isPaused(): boolean {
    return this.#isPaused
  }

  /**
   * Waits for writes in flight, then runs `work` while appends, truncation and deletion are paused. Returns undefined
   * if the partition is no longer hosted, because its log may be deleted.
   */
  async whilePaused<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (this.#isDropped) return undefined
    assert(!this.#isPaused, 'the partition is already paused')
    this.#isPaused = true
    try {
      while (this.#isBusy || this.log.durableOffset() < this.log.endOffset())
        await sleep(this.#clock, pollIntervalMs)
      await this.#awaitStartMoves()
      return await work()
    } finally {
      this.#isPaused = false
    }
  }

  /**
   * Advances the log start offset, which also works on a full disk. Returns false if that is not possible now. Throws
   * `StorageFault`.
   */
  async startAt(start: Offset): Promise<boolean> {
    const isOffline = this.log.directory().state() === 'offline'
    if (this.#isBusy || this.#isPaused || this.#isDropped || isOffline) return false
    this.#startMoveCount += 1
    try {
      // Deleted records cannot be replayed after a restart, so a snapshot must preserve their producer state.
      if (start > (this.log.producersSnapshot()?.endOffset ?? 0)) this.producers.save()
      await this.log.startAt(start)
      return true
    } finally {
      this.#startMoveCount -= 1
    }
  }

  /** Resolves once the partition is not paused, so that a log is not deleted during a directory switch. */
  async awaitUnpaused(): Promise<void> {
    while (this.#isPaused) await sleep(this.#clock, pollIntervalMs)
  }

  /**
   * Returns the end offset of each producer's last batch once all of them are committed, and so cannot be truncated.
   * Returns undefined on timeout, or if the log was truncated meanwhile.
   */
  async committedEnds(signal: AbortSignal): Promise<ReadonlyMap<number, Offset> | undefined> {
    const { log } = this
    const [ends, end, epoch] = [this.producers.ends(), log.endOffset(), log.lastEpoch()]
    for (let left = commitPollCountMax; this.state.highWatermark() < end; left--) {
      if (left === 0 || signal.aborted) return undefined
      await sleep(this.#clock, commitPollMs, signal)
    }
    const isIntact = end === 0 || log.epochs().epochAt(offset(end - 1)) === epoch
    return isIntact ? ends : undefined
  }

  async #awaitStartMoves(): Promise<void> {
    while (this.#startMoveCount > 0) await sleep(this.#clock, pollIntervalMs)
  }

  /** The leader epoch in which this replica can fetch. Undefined if it is not a follower or cannot append now. */
  followedEpoch(): Epoch | undefined {
    const isBlocked = this.#isBusy || this.#isPaused || this.#isDropped || !this.isWritable()
    return isBlocked ? undefined : this.state.following()?.leaderEpoch
  }

  /**
   * True if the disk is full and the topic is compacted, so that its leader may be a coordinator. The replica then
   * fetches no records, but still confirms the leader's reads.
   */
  onlyConfirms(): boolean {
    return this.log.directory().state() === 'full' && isCompacted(this.config()) && !this.#isDropped
  }

  /** The position for the next fetch, or undefined if the replica cannot fetch now. */
  position(): ReplicaPosition | undefined {
    const followed = this.followedEpoch()
    const isFull = followed === undefined && this.onlyConfirms()
    const leaderEpoch = isFull ? this.state.following()?.leaderEpoch : followed
    if (leaderEpoch === undefined) return undefined
    const { log, topicId, partition } = this
    const lastFetchedEpoch = log.lastEpoch()
    const position: Writable<ReplicaPosition> = {
      topicId,
      partition,
      leaderEpoch,
      fetchOffset: log.endOffset(),
      durableOffset: log.durableOffset(),
      highWatermark: this.state.highWatermark(),
      logStartOffset: log.startOffset(),
    }
    if (lastFetchedEpoch !== undefined) position.lastFetchedEpoch = lastFetchedEpoch
    if (log.corruptFrom() !== undefined) position.isDamaged = true
    if (isFull) position.isFull = true
    const isFoundCompacted =
      this.#isAsFound && lastFetchedEpoch !== undefined && isCompacted(this.#config)
    if (isFoundCompacted && this.#isInDoubt?.() === true) position.mayMissTombstones = true
    return position
  }

  /** Returns the lowest truncation offset since the last call. A state machine that replayed past it must reload. */
  takeLowestTruncation(): number {
    const lowest = this.#lowestTruncation
    this.#lowestTruncation = Infinity
    return lowest
  }

  /** Notes that a repair has removed deletions that a state machine or a future log may have yet to see. */
  recordsRewritten(): void {
    this.#lowestTruncation = Math.min(this.#lowestTruncation, this.log.startOffset())
    this.validFutureLogDirectory = undefined
  }

  /** Runs a truncation or reset of a follower's log, then applies the deferred metadata update. */
  async truncate(operation: (log: PartitionLog) => Promise<void>): Promise<TruncationResult> {
    assert(
      !this.#isBusy && this.state.leader() === undefined,
      'a truncation began on a leader or during another truncation',
    )
    this.#isBusy = true
    let failure: { readonly cause: unknown } | undefined
    const committed = this.state.highWatermark()
    try {
      try {
        await this.#awaitStartMoves()
        await operation(this.log)
      } finally {
        this.#lowestTruncation = Math.min(this.#lowestTruncation, this.log.endOffset())
        // Committed records that are fetched again come from a log that may have removed more tombstones.
        if (this.log.endOffset() < committed) this.mayRemoveTombstonesBelow(committed)
        this.validFutureLogDirectory = undefined
        this.producers.invalidate()
      }
      await this.producers.load()
    } catch (cause) {
      failure = { cause }
    }
    this.#isBusy = false
    this.state.truncated()
    const update = this.#pendingUpdate
    this.#pendingUpdate = undefined
    const roleChanged = update !== undefined && this.#applyUpdate(update)
    return { roleChanged, ...(failure !== undefined && { failure }) }
  }
}

/** Derives a log's storage policy from its topic configuration. */
export function logPolicy(config: TopicConfig): LogPolicy {
  return {
    flush: config.flush,
    segmentBytes: config['segment.bytes'],
    segmentMs: segmentMsOf(config),
    fileDeleteDelayMs: config['file.delete.delay.ms'],
  }
}

/** The active segment is never compacted, so it must roll within `max.compaction.lag.ms`. */
function segmentMsOf(config: TopicConfig): number {
  const segmentMs = config['segment.ms']
  const maxLagMs = config['max.compaction.lag.ms']
  return isCompacted(config) && maxLagMs > 0 ? Math.min(segmentMs, maxLagMs) : segmentMs
}

function isSamePolicy(left: LogPolicy | undefined, right: LogPolicy): boolean {
  return (
    left?.flush === right.flush &&
    left.segmentBytes === right.segmentBytes &&
    left.segmentMs === right.segmentMs &&
    left.fileDeleteDelayMs === right.fileDeleteDelayMs
  )
}
