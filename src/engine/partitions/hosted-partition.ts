/**
 * One partition that this broker hosts: its replication state (`core/replica`), its log and its topic's
 * settings, kept together so that whoever moves the log tells the state in the same turn.
 *
 * Invariants:
 * - Appends, truncations and role changes of a partition never interleave: a truncation in flight
 *   makes the partition busy, and images that arrive meanwhile are replayed after it.
 * - The log's start moves only while nothing cuts the log or hands it over, and both wait for it.
 * - After a failed write the partition leads nothing until a higher leader epoch.
 * - No leader is told that this replica has bytes that are known to be damaged. They are cut off, to be
 *   fetched again, only when the leader says that nothing counts on this replica.
 */
import {
  offset,
  type DirectoryId,
  type Epoch,
  type Offset,
  type PartitionIndex,
  type TopicId,
} from '../../base/id.ts'
import { assert } from '../../base/assert.ts'
import { isInternalTopic } from '../../core/api/internal-topics.ts'
import { type ReplicaPosition } from '../../core/api/replica-fetch.ts'
import { isCompacted, type TopicConfig } from '../../core/config/topic-settings.ts'
import { partitionKey } from '../../core/replica/fetch-plan.ts'
import { Partition, type PartitionNews } from '../../core/replica/partition.ts'
import { type Clock } from '../ports/clock.ts'
import { StorageFault } from '../ports/fault.ts'
import { sleep } from '../runtime/sleep.ts'
import { type LogPolicy } from '../storage/log-policy.ts'
import { type PartitionLog } from '../storage/partition-log.ts'
import { type OldRecords } from './old-records.ts'
import { PartitionProducers } from './partition-producers.ts'

const restPauseMs = 2
const commitPauseMs = 50
const commitTryCount = 40

export interface HostPartition {
  readonly localId: ConstructorParameters<typeof Partition>[0]['localId']
  readonly topicName: string
  readonly log: PartitionLog
  readonly config: TopicConfig
  readonly clock: Clock
  /** Finds the remote records of a replica. Absent: it has none. */
  readonly tiers?: { readonly of: (hosted: HostedPartition) => OldRecords | undefined } | undefined
}

/** How a cut ended. */
export interface CutEnd {
  /** An image that waited for it changed the role or the epoch. */
  readonly roleChanged: boolean
  /** Whether it happened is unknown. */
  readonly failure?: { readonly cause: unknown }
}

/** A partition with an open log. */
export class HostedPartition {
  readonly topicId: TopicId
  readonly partition: PartitionIndex
  readonly key: string
  readonly topicName: string
  /** A partition of an internal topic: only the machine that keeps its state here writes it. */
  readonly isInternal: boolean
  readonly log: PartitionLog
  readonly state: Partition
  readonly producers: PartitionProducers
  /** Counted since the partition is hosted here, for metrics. */
  readonly counts = { records: 0, bytes: 0, isrShrinks: 0, isrExpands: 0 }
  /** Unclean elections, of those that the metadata counts, after which this follower's log was checked. */
  uncleanElectionsMet = 0
  /** True while it takes only the records of a backup. */
  isRestoring = false
  /** True when the image that it was given last had the registration of this process. */
  knowsPresent = false
  /** Its compaction, while one is under way: a move waits for it, since it may drop tombstones that the copy needs. */
  compaction: Promise<unknown> | undefined
  /** The directory whose copy of the log is in step: since it began, the log was not cut and has kept its tombstones for it. */
  copyInStep: DirectoryId | undefined
  /**
   * How far the machine that keeps its state here has replayed the log: compaction leaves the tombstones
   * after that.
   */
  replayedTo: (() => Offset) | undefined
  readonly #clock: Clock
  readonly #tiers: HostPartition['tiers']
  #config: TopicConfig
  /** The policy that its log was given last. */
  #policy: LogPolicy | undefined
  #isBusy = false
  #isDropped = false
  #isHeld = false
  #isPolicyDue = false
  #startMoveCount = 0
  #lowestCut = Infinity
  #newsWaiting: PartitionNews | undefined

  constructor(options: HostPartition) {
    this.topicId = options.log.topicId
    this.partition = options.log.partition
    this.key = partitionKey(options.log)
    this.topicName = options.topicName
    this.isInternal = isInternalTopic(options.topicName)
    this.log = options.log
    this.state = new Partition({ localId: options.localId, log: options.log })
    this.#clock = options.clock
    this.#tiers = options.tiers
    this.producers = new PartitionProducers(options.log, options.clock)
    this.#config = options.config
  }

  /** The topic's settings in force. */
  config(): TopicConfig {
    return this.#config
  }

  /** The records below the start of its log; undefined unless its topic keeps them in an object store. */
  old(): OldRecords | undefined {
    return this.#tiers?.of(this)
  }

  /** Where the partition begins for clients: below the start of its log, if an object store has older records. */
  firstOffset(): Offset {
    return this.old()?.firstOffset() ?? this.log.startOffset()
  }

  /** Below it everything is committed, and every transaction decided. */
  lastStableOffset(): Offset {
    return this.producers.lastStableOffset(this.state.highWatermark())
  }

  /** As `lastStableOffset`, and below transactions whose marker may lie in damage: for what is rewritten or copied for good. */
  lastSureOffset(): Offset {
    const stable = this.lastStableOffset()
    const unsure = this.producers.unsureFrom(this.log.startOffset())
    return unsure !== undefined && unsure < stable ? unsure : stable
  }

  /** True while its log is being cut: nothing is appended. */
  isBusy(): boolean {
    return this.#isBusy
  }

  /** True once this broker no longer hosts it. */
  isDropped(): boolean {
    return this.#isDropped
  }

  /** True while its directory takes writes. */
  isWritable(): boolean {
    const state = this.log.home().state()
    return state === 'online' || state === 'low'
  }

  /** True while its directory has room for records of producers. */
  hasRoom(): boolean {
    const state = this.log.home().state()
    return state !== 'low' && state !== 'full'
  }

  /** The policy for its log, by the topic's settings. */
  policy(): LogPolicy {
    return logPolicy(this.#config)
  }

  /**
   * Takes the topic's new settings; true when its log is to be run by them from now on. It is not run by those of an old
   * image: with a `flush=interval` of the past, a power loss would make a log unclean that has lost nothing.
   */
  configure(config: TopicConfig): boolean {
    const before = this.#policy
    this.#config = config
    if (!this.knowsPresent) return false
    this.#policy = logPolicy(config)
    return !isSamePolicy(before, this.#policy)
  }

  /** Runs the log by its policy; `StorageFault`s leave that due until its directory takes writes. */
  async applyPolicy(): Promise<void> {
    this.#isPolicyDue = false
    try {
      await this.log.configure(this.policy())
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#isPolicyDue = true
    }
  }

  /** Whether `applyPolicy` has to be tried again, and may be. */
  isPolicyDue(): boolean {
    return this.#isPolicyDue && !this.#isDropped && this.isWritable()
  }

  /** Takes an image's news, now or after the cut under way; true when the role or epoch changed now. */
  replay(news: PartitionNews): boolean {
    if (this.#isBusy) {
      this.#newsWaiting = news
      return false
    }
    return this.#take(news)
  }

  #take(news: PartitionNews): boolean {
    const before = this.state.leader()?.registration().isr.length
    const roleChanged = this.state.replay(news)
    const after = this.state.leader()?.registration().isr.length
    if (before !== undefined && after !== undefined) {
      if (after < before) this.counts.isrShrinks += 1
      if (after > before) this.counts.isrExpands += 1
    }
    if (roleChanged && this.state.leader() !== undefined) this.log.noteWhole()
    return roleChanged
  }

  /** The partition leaves this broker. */
  drop(): void {
    this.#isDropped = true
    this.state.storageFailed()
  }

  /** Appends as leader of its epoch; the bytes are stamped. Resolves when the batch is durable. */
  async lead(bytes: Uint8Array, nowMs: number, mayHaveGaps = false): Promise<Offset> {
    const leader = this.state.leader()
    assert(leader !== undefined && !this.#isBusy, 'an append without leadership')
    assert(this.producers.isCurrent(), 'an append by a leader that does not know the producers')
    const endBefore = this.log.endOffset()
    const durable = mayHaveGaps ? this.log.appendFetched(bytes) : this.log.append(bytes)
    this.producers.appended(bytes)
    this.counts.records += this.log.endOffset() - endBefore
    this.counts.bytes += bytes.length
    leader.appended(endBefore, nowMs)
    return durable
  }

  /** Appends what its leader sent. Resolves when it is durable. */
  async follow(bytes: Uint8Array): Promise<Offset> {
    assert(this.producers.isCurrent(), 'an append by a follower that does not know the producers')
    const durable = this.log.appendFetched(bytes)
    this.producers.appended(bytes)
    return durable
  }

  /** True while its log changes directories: for a moment nothing is appended. */
  isHeld(): boolean {
    return this.#isHeld
  }

  /**
   * Runs work while nothing of the log is in flight and nothing is appended, cut or dropped; undefined once the
   * partition has left this broker, since its log may be gone.
   */
  async hold<T>(work: () => Promise<T>): Promise<T | undefined> {
    if (this.#isDropped) return undefined
    assert(!this.#isHeld, 'a log is held once at a time')
    this.#isHeld = true
    try {
      while (this.#isBusy || this.log.durableOffset() < this.log.endOffset())
        await sleep(this.#clock, restPauseMs)
      await this.#startRests()
      return await work()
    } finally {
      this.#isHeld = false
    }
  }

  /**
   * Moves the start of its log, which makes room on a full disk; false when that cannot be now. Rejects with
   * `StorageFault`.
   */
  async startAt(start: Offset): Promise<boolean> {
    const isOffline = this.log.home().state() === 'offline'
    if (this.#isBusy || this.#isHeld || this.#isDropped || isOffline) return false
    this.#startMoveCount += 1
    try {
      // Deleted records cannot be replayed after a restart: a snapshot keeps their producers.
      if (start > (this.log.producersSnapshot()?.endOffset ?? 0)) this.producers.save()
      await this.log.startAt(start)
      return true
    } finally {
      this.#startMoveCount -= 1
    }
  }

  /** Resolves once nobody holds the log: one that is handed over to another directory is not dropped under it. */
  async isReleased(): Promise<void> {
    while (this.#isHeld) await sleep(this.#clock, restPauseMs)
  }

  /**
   * Where the last batch of each producer ends, as soon as all of them are committed, so that no cut
   * goes behind one; undefined when that takes too long or the log was cut meanwhile.
   */
  async committedEnds(signal: AbortSignal): Promise<ReadonlyMap<number, Offset> | undefined> {
    const { log } = this
    const [ends, end, epoch] = [this.producers.ends(), log.endOffset(), log.lastEpoch()]
    for (let left = commitTryCount; this.state.highWatermark() < end; left--) {
      if (left === 0 || signal.aborted) return undefined
      await sleep(this.#clock, commitPauseMs, signal)
    }
    const isUncut = end === 0 || log.epochs().epochAt(offset(end - 1)) === epoch
    return isUncut ? ends : undefined
  }

  async #startRests(): Promise<void> {
    while (this.#startMoveCount > 0) await sleep(this.#clock, restPauseMs)
  }

  /** The leader epoch under which this replica can fetch now; undefined when it follows nobody, or cannot append. */
  followedEpoch(): Epoch | undefined {
    const isInTheWay = this.#isBusy || this.#isHeld || this.#isDropped || !this.isWritable()
    return isInTheWay ? undefined : this.state.following()?.leaderEpoch
  }

  /**
   * True while its directory is full and its leader may be a coordinator, whose log is compacted: it takes no records, and
   * still confirms the leader's reads.
   */
  onlyConfirms(): boolean {
    return this.log.home().state() === 'full' && isCompacted(this.config()) && !this.#isDropped
  }

  /** The position to fetch from; undefined while there is none. */
  position(): ReplicaPosition | undefined {
    const isFull = this.onlyConfirms()
    const leaderEpoch = isFull ? this.state.following()?.leaderEpoch : this.followedEpoch()
    if (leaderEpoch === undefined) return undefined
    const { log, topicId, partition } = this
    const durableOffset = log.durableOffset()
    const damagedFrom = log.damagedFrom()
    const lastFetchedEpoch = log.lastEpoch()
    return {
      topicId,
      partition,
      leaderEpoch,
      fetchOffset: log.endOffset(),
      ...(lastFetchedEpoch !== undefined && { lastFetchedEpoch }),
      durableOffset: offset(Math.min(durableOffset, damagedFrom ?? durableOffset)),
      highWatermark: this.state.highWatermark(),
      logStartOffset: log.startOffset(),
      ...(damagedFrom !== undefined && { isDamaged: true }),
      ...(isFull && { isFull }),
    }
  }

  /**
   * The lowest end to which the log was cut since the last call: a machine that replayed more than that
   * starts anew.
   */
  takeLowestCut(): number {
    const lowest = this.#lowestCut
    this.#lowestCut = Infinity
    return lowest
  }

  /** Cuts a follower's log, then replays the images that waited. */
  async cut(how: (log: PartitionLog) => Promise<void>): Promise<CutEnd> {
    assert(!this.#isBusy && this.state.leader() === undefined, 'a cut beside other work')
    this.#isBusy = true
    let failure: { readonly cause: unknown } | undefined
    try {
      try {
        await this.#startRests()
        await how(this.log)
      } finally {
        this.#lowestCut = Math.min(this.#lowestCut, this.log.endOffset())
        this.copyInStep = undefined
        this.producers.invalidate()
      }
      await this.producers.load()
    } catch (cause) {
      failure = { cause }
    }
    this.#isBusy = false
    this.state.truncated()
    const news = this.#newsWaiting
    this.#newsWaiting = undefined
    const roleChanged = news !== undefined && this.#take(news)
    return { roleChanged, ...(failure !== undefined && { failure }) }
  }
}

/** The policy of a log, from its topic's settings. */
export function logPolicy(config: TopicConfig): LogPolicy {
  return {
    flush: config.flush,
    segmentBytes: config['segment.bytes'],
    segmentMs: segmentMsOf(config),
    fileDeleteDelayMs: config['file.delete.delay.ms'],
  }
}

/** Compaction leaves the active segment alone, so none stays active for longer than `max.compaction.lag.ms`. */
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
