/**
 * Manages the partitions of one group member. It takes the partitions that the coordinator assigns, fetches their
 * committed offsets, and releases them cleanly when they are revoked. `GroupConsumer` is its public API.
 *
 * Invariants: a partition is released only when no record is in progress and its offset is committed, or after the
 * rebalance timeout. Until then, the member reports it as owned.
 */
import { offset, partitionIndex, type TopicId, partitionKey } from '../../base/id.ts'
import { type TopicPartitionList } from '../../protocol/core/api/consumer-groups.ts'
import { type Rejection } from '../../protocol/core/api/error-code.ts'
import { type FetchedOffset } from '../../protocol/core/api/group-offsets.ts'
import { PartitionReader, type StartSpec } from '../core/partition-reader.ts'
import { type Timer } from '../../ports/clock.ts'
import { backgroundOf, keepAlive } from '../../runtime/background.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type ClusterView } from '../cluster/cluster-view.ts'
import { startSpecOf, type TopicPartition } from '../consumer/consumer.ts'
import { type SluiceError, sluiceErrorOf } from '../errors.ts'
import { FetchCollector } from '../consumer/fetch-collector.ts'
import { awaitTopic } from '../cluster/topic-lookup.ts'
import { combineSignals, deadlineOf, remainingMs } from '../cluster/deadline.ts'
import { type CallOptions } from '../records.ts'
import { OffsetCommitter } from './offset-committer.ts'
import { CoordinatorClient } from '../cluster/coordinator-client.ts'
import { type GroupConsumerOptions, type GroupEvent } from './group-options.ts'
import { startOfRecreated, unreadRecordsError } from '../consumer/out-of-range.ts'
import { GroupPartition, stopGraceMs } from './group-partition.ts'
import { TransactionalOffsets } from './transactional-offsets.ts'
import {
  ConsumerProtocol,
  type MemberHost,
  type AssignedPartition,
  listsOf,
} from './consumer-protocol.ts'
import { LoopWrites } from './loop-writes.ts'
import { Membership } from './membership.ts'
import { readStableOffsets } from './stable-offsets.ts'
import { causeOfStall, refreshEndOffsets, StallDetector } from './stall-detector.ts'

/** However short its timeout, `close` gives a healthy cluster this long for the final commit, and for the departure. */
const closeMsMin = 2000

/** Maximum interval between stall checks. */
const stallCheckMsMax = 10_000

/** The partitions of one member, and its membership. */
export class GroupSession implements MemberHost {
  readonly reading: FetchCollector
  readonly commits: OffsetCommitter
  readonly loopWrites: LoopWrites
  /** Notified when partitions are added or start being released. */
  readonly changed = new Notifier()
  /** True once the application marks records as done. Only then does a revocation wait for unfinished records. */
  tracksCompletion = false
  /** If true, newly assigned partitions start paused. */
  isPaused = false
  /** Whether any partition was taken away with records in progress since the last `forTransaction`. */
  #hasLostWork = false
  #isJoinBlocked = false
  #commitFailsSinceMs: number | undefined
  readonly #cluster: ClusterView
  readonly #options: Required<GroupConsumerOptions>
  readonly #lifecycle: Lifecycle
  readonly #coordinator: CoordinatorClient
  readonly #partitions = new Map<string, GroupPartition>()
  readonly #stalls: StallDetector
  readonly #firstTopicIds = new Map<string, TopicId>()
  /** By name: a topic that was withdrawn altogether while it had unread records, as happens when it is deleted. */
  readonly #withdrawn = new Map<
    string,
    { readonly topicId: TopicId; readonly error: SluiceError }
  >()
  readonly #byReader = new WeakMap<PartitionReader, GroupPartition>()
  #topicNames: readonly string[] = []
  #assigned: readonly AssignedPartition[] = []
  #member:
    | {
        readonly membership: Membership
        readonly protocol: ConsumerProtocol
        readonly stop: AbortController
      }
    | undefined
  #keepAliveTimer: Timer | undefined
  #closing: Promise<void> | undefined

  constructor(cluster: ClusterView, options: Required<GroupConsumerOptions>) {
    this.#cluster = cluster
    this.#options = options
    this.#stalls = new StallDetector(options.stuckAfterMs)
    this.#lifecycle = new Lifecycle(cluster.ports.telemetry)
    this.#coordinator = new CoordinatorClient(cluster, { type: 'group', key: options.group })
    this.reading = new FetchCollector(cluster, options, {
      isClosed: () => this.isClosed,
      ownerOf: (reader) => this.#byReader.get(reader)?.owner(),
      confirmed: async (signal = this.#lifecycle.signal) =>
        this.#member?.membership.confirmed(signal),
    })
    this.loopWrites = new LoopWrites(cluster, (error) => {
      for (const partition of this.#partitions.values()) partition.rewind()
      this.reading.fetcher.replan()
      this.reading.fail(error)
    })
    this.commits = new OffsetCommitter({
      ports: cluster.ports,
      calls: this.#coordinator,
      membership: () => this.#member?.membership,
      partitions: () => this.#partitions.values(),
      timeoutMs: options.requestTimeoutMs,
    })
  }

  /** True once `close` was called. */
  get isClosed(): boolean {
    return this.#closing !== undefined
  }

  /** The partitions whose records are being delivered. */
  activePartitions(): readonly GroupPartition[] {
    return [...this.#partitions.values()].filter(({ phase }) => phase === 'reading')
  }

  /** The assigned partitions, including those whose committed offsets are still being fetched. */
  assigned(): readonly GroupPartition[] {
    const phases = ['starting', 'reading']
    return [...this.#partitions.values()].filter(({ phase }) => phases.includes(phase))
  }

  /** Returns the partition if the member still holds it, even while it is being revoked. */
  ownedPartition(topicPartition: TopicPartition): GroupPartition | undefined {
    return this.#partitions.values().find(({ reader: { topic, partition } }) => {
      return topic === topicPartition.topic && partition === topicPartition.partition
    })
  }

  /** Joins the group, or changes the subscription. Rejects if a topic does not exist. */
  async subscribe(topicNames: readonly string[], signal: AbortSignal | undefined): Promise<void> {
    const ending = combineSignals(this.#lifecycle.signal, signal)
    const before = this.#topicNames
    for (const name of topicNames) this.#cluster.use(name)
    try {
      const deadline = { atMs: Infinity, signal: ending.signal }
      for (const name of topicNames) await awaitTopic(this.#cluster, name, deadline)
    } catch (cause) {
      for (const name of topicNames) this.#cluster.release(name)
      throw cause
    } finally {
      ending.release()
    }
    for (const name of before) this.#cluster.release(name)
    this.#topicNames = topicNames
    const isSame =
      before.length === topicNames.length && topicNames.every((name) => before.includes(name))
    if (this.#member === undefined) this.#join()
    else if (!isSame) {
      this.#member.protocol.subscribe(topicNames)
      this.#member.membership.sendFullHeartbeat()
      this.#reconcile() // no loop could consume the fetched records of an unsubscribed topic,
      this.#updateReaders() // including those of partitions that a rejected commit has marked as lost
    }
  }

  owned(): readonly TopicPartitionList[] {
    const held = [...this.#partitions.values()].map(({ topicId, reader }) => {
      return { topicId, partition: reader.partition }
    })
    return listsOf([...this.#assigned, ...held])
  }

  assign(lists: readonly TopicPartitionList[]): void {
    this.#isJoinBlocked = false
    this.#assigned = lists.flatMap(({ topicId, partitions }) => {
      return partitions.map((partition) => ({ topicId, partition }))
    })
    this.#reconcile()
  }

  lost(why: Rejection): void {
    this.#assigned = []
    const partitions = [...this.#partitions.values()]
    this.#partitions.clear()
    for (const partition of partitions) {
      this.#hasLostWork ||= !partition.isIdle()
      partition.lose()
      this.reading.fetcher.remove(partition.reader)
    }
    this.#updateReaders()
    this.#emit('lost', partitions, why.message)
  }

  /**
   * Called when the application exits its loop. One unfinished record means that the loop is sequential and exited at
   * that record. Several mean that they are processed concurrently and may still finish.
   */
  loopExited(): void {
    const [first, ...others] = [...this.#partitions.values()].filter((one) => !one.isIdle())
    if (others.length === 0) first?.loopExited()
  }

  /** Returns the offsets of delivered, unfinished records, for a transaction to commit. */
  forTransaction(): TransactionalOffsets {
    this.tracksCompletion = true // revocations now wait for the transaction
    let hasLostWork = this.#hasLostWork
    this.#hasLostWork = false
    for (const partition of this.#partitions.values()) {
      if (partition.phase !== 'lost' || partition.isIdle()) continue
      hasLostWork = true // a commit was rejected, but no heartbeat has reported the member's removal yet
      partition.resetTracking()
    }
    return new TransactionalOffsets({
      ports: this.#cluster.ports,
      calls: this.#coordinator,
      membership: () => this.#member?.membership,
      partitions: () => this.#partitions.values(),
      commits: this.commits,
      hasLostWork,
      restartFromCommitted: (partitions) => {
        this.#restartFromCommitted(partitions)
      },
    })
  }

  /**
   * Releases all partitions, commits and leaves the group. A second call also waits. A call from one of this member's
   * handlers does not, because closing waits for that handler. `timeoutMs` limits the commit and the departure
   * together, and starts when the handlers have ended.
   */
  async close({ timeoutMs = this.#options.requestTimeoutMs }: CallOptions = {}): Promise<void> {
    this.#closing ??= this.#close(Math.max(closeMsMin, timeoutMs))
    if (!this.isCalledByHandler()) await this.#closing
  }

  /** Whether the current call comes from one of this member's handlers. */
  isCalledByHandler(): boolean {
    return this.#cluster.ports.origins?.current().owners.has(this) === true
  }

  async #close(timeoutMs: number): Promise<void> {
    await Promise.resolve() // `isClosed` is true from here on
    this.reading.fetcher.arrived.notify()
    this.#assigned = []
    const { clock } = this.#cluster.ports
    const held = [...this.#partitions.values()].filter((partition) => partition.isHeld())
    const stops = held.map(async (partition) => this.#stopReading(partition))
    const releases = held.map(async (partition, at) => this.#release(partition, stops[at]))
    await Promise.all(stops)
    const deadline = deadlineOf(clock, {}, Math.min(timeoutMs, this.#options.requestTimeoutMs))
    const timer = this.commits.cancelAfter(remainingMs(clock, deadline))
    await Promise.all(releases)
    const membership = this.#member?.membership
    this.#member?.stop.abort()
    try {
      await membership?.leave(remainingMs(clock, deadline, closeMsMin))
    } catch (cause) {
      this.#cluster.ports.telemetry.log('warn', 'group-not-left', { cause })
    }
    this.#keepAliveTimer?.cancel()
    this.loopWrites.stop()
    const work = this.#lifecycle.close()
    for (const name of this.#topicNames) this.#cluster.release(name)
    await this.reading.fetcher.close()
    await work
    timer.cancel()
  }

  #join(): void {
    const { group: groupId, instanceId, assignor, rebalanceTimeoutMs } = this.#options
    const stop = new AbortController()
    const protocol = new ConsumerProtocol(this.#coordinator, this, {
      topicNames: this.#topicNames,
      assignor: assignor === 'uniform' ? undefined : assignor,
      // The coordinator waits a little longer than the handlers, to leave time for the final commit.
      rebalanceTimeoutMs: rebalanceTimeoutMs + 2 * stopGraceMs + 10_000,
    })
    const membership = new Membership(this.#cluster, protocol, {
      groupId,
      instanceId: instanceId === '' ? undefined : instanceId,
      onJoinBlocked: ({ message }) => {
        this.#onJoinBlocked(message)
      },
    })
    this.#member = { membership, protocol, stop }
    this.#lifecycle.spawn('group-member', async () => {
      try {
        await membership.run(stop.signal)
      } catch (cause) {
        this.#member = undefined
        const message = 'The coordinator rejected this member.'
        this.lost({ ok: false, code: 'UNKNOWN_MEMBER_ID', message })
        this.reading.fail(sluiceErrorOf(cause, `heartbeating in group ${this.#options.group}`))
      }
    })
    this.#lifecycle.spawn('commit', async (signal) => this.#commitPeriodically(signal))
    this.#lifecycle.spawn('look-for-stalls', async (signal) => this.#watchForStalls(signal))
    this.#lifecycle.spawn('follow-metadata', async (signal) => {
      while (!signal.aborted) {
        await this.#cluster.learned.wait({ signal })
        this.#reconcile()
      }
    })
  }

  /** Keeps the program alive for a commit interval, so that finished work is committed even without `close`. */
  #keepAliveForCommit(): Timer | undefined {
    const { clock } = this.#cluster.ports
    const { commitIntervalMs } = this.#options
    return keepAlive(clock, commitIntervalMs, () => {
      this.#keepAliveTimer = undefined
    })
  }

  async #commitPeriodically(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const clock = backgroundOf(this.#cluster.ports.clock)
      await sleep(clock, this.#options.commitIntervalMs, signal)
      await this.#flush()
    }
  }

  async #watchForStalls(signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster.ports
    const pauseMs = Math.min(stallCheckMsMax, this.#options.stuckAfterMs / 4)
    while (!signal.aborted) {
      await sleep(backgroundOf(clock), pauseMs, signal)
      const due = [...this.#partitions.values()].filter((partition) => {
        return partition.phase !== 'leaving' && this.#stalls.isDue(partition, clock.nowMs())
      })
      const paused = due.filter(({ reader }) => reader.isPaused)
      if (paused.length > 0) {
        const timeoutMs = this.#options.requestTimeoutMs
        await refreshEndOffsets(this.#cluster, paused, { timeoutMs, signal })
      }
      for (const partition of due) {
        if (!this.#stalls.confirm(partition, clock.nowMs())) continue
        this.#emit('stuck', [partition], causeOfStall(partition))
      }
    }
  }

  /** Commits. A failure is logged, and retried at the next interval. */
  async #flush(): Promise<void> {
    try {
      await this.commits.flush()
      this.#commitFailsSinceMs = undefined
    } catch (cause) {
      const { ports, waits } = this.#cluster
      ports.telemetry.log('warn', 'group-commit-failed', { cause })
      const what = `committing offsets for group ${this.#options.group}`
      const sinceMs = (this.#commitFailsSinceMs ??= ports.clock.nowMs())
      waits.failed({ what, why: sluiceErrorOf(cause, what), sinceMs })
    }
  }

  /** Reconciles the held partitions with the assignment: adds the new ones and releases the revoked ones. */
  #reconcile(): void {
    const assignedKeys = new Set(this.#assigned.map(partitionKey))
    for (const [key, partition] of this.#partitions) {
      const isAssigned = assignedKeys.has(key) && this.#topicNames.includes(partition.reader.topic)
      if (!isAssigned && partition.isHeld()) {
        this.#noteUnread(partition)
        this.#lifecycle.spawn('let-go', async () => this.#release(partition))
      }
    }
    const added = this.#assigned.flatMap((topicPartition) => {
      const name = this.#topicNames.find(
        (topic) => this.#cluster.cache.topic(topic)?.id === topicPartition.topicId,
      )
      if (this.#partitions.has(partitionKey(topicPartition))) return []
      // The topic may have just been created. A metadata refresh resolves its ID to a name.
      if (name === undefined) this.#cluster.refreshSoon()
      return name === undefined ? [] : [this.#addPartition(name, topicPartition)]
    })
    if (added.length === 0) return
    this.#lifecycle.spawn('start-partitions', async (signal) => {
      const started = await this.#start(added, signal)
      this.#emit('assigned', started, 'The coordinator assigned the partitions to this member.')
      // Commits the start offsets, so that a later owner resumes from where this member began.
      const isKnown = (): boolean => started.every(({ reader }) => reader.position !== undefined)
      await this.reading.fetcher.arrived.until(isKnown, { signal })
      await this.#flush()
    })
  }

  #noteUnread({ topicId, reader }: GroupPartition): void {
    if (this.#assigned.some((one) => one.topicId === topicId)) return
    const error = unreadRecordsError(reader, this.#options)
    if (error !== undefined) this.#withdrawn.set(reader.topic, { topicId, error })
  }

  /** Redelivers uncommitted records, after fetching the committed offsets again to find out which those are. */
  #restartFromCommitted(partitions: readonly GroupPartition[]): void {
    for (const partition of partitions) if (partition.phase === 'leaving') partition.rewind()
    const restarted = partitions.filter(({ phase }) => phase === 'reading')
    if (restarted.length === 0) return
    for (const partition of restarted) {
      partition.phase = 'starting'
      this.reading.fetcher.remove(partition.reader)
      partition.reader.seek(undefined)
      partition.resetTracking()
    }
    this.#updateReaders()
    this.#lifecycle.spawn('start-again', async (signal) => {
      await this.#start(restarted, signal)
    })
  }

  #addPartition(topic: string, topicPartition: AssignedPartition): GroupPartition {
    const reader = new PartitionReader(topic, partitionIndex(topicPartition.partition))
    reader.isPaused = this.isPaused
    const partition = new GroupPartition(reader, topicPartition.topicId, {
      commit: async (one) => {
        await this.loopWrites.marked()
        return this.commits.commit(one)
      },
      defer: (mark) => {
        this.tracksCompletion = true
        const afterWrites = (): void => {
          if (!this.commits.defer(mark)) mark()
        }
        return this.loopWrites.defer(afterWrites) || this.commits.defer(mark)
      },
      marked: () => {
        this.#keepAliveTimer ??= this.#keepAliveForCommit()
      },
    })
    this.#byReader.set(reader, partition)
    this.#partitions.set(partitionKey(topicPartition), partition)
    return partition
  }

  /**
   * Fetches the committed offsets and starts reading there. Returns the partitions that are still assigned. The
   * previous owner has committed by now or no longer can, except in an open transaction, which is awaited (KIP-447).
   */
  async #start(
    partitions: readonly GroupPartition[],
    signal: AbortSignal,
  ): Promise<readonly GroupPartition[]> {
    const starting = (): readonly GroupPartition[] =>
      partitions.filter(({ phase }) => phase === 'starting')
    const isAwaited = ({ topicId, partition }: FetchedOffset): boolean =>
      starting().some((one) => one.topicId === topicId && one.reader.partition === partition)
    const { clock } = this.#cluster.ports
    const rejected = (why: SluiceError): void => {
      this.reading.fail(why)
    }
    const offsets = await readStableOffsets(this.#coordinator, {
      clock,
      signal,
      isAwaited,
      onError: rejected,
    })
    const started = starting()
    for (const partition of started) {
      const start = partition.pendingSeek ?? this.#startOf(partition, offsets)
      partition.pendingSeek = undefined
      partition.phase = 'reading'
      this.reading.fetcher.add(partition.reader, start)
    }
    this.#updateReaders()
    return started
  }

  #startOf(partition: GroupPartition, offsets: readonly FetchedOffset[]): StartSpec {
    const { topicId, reader } = partition
    const ofTopic = offsets.filter((item) => item.topicId === topicId)
    const texts = ofTopic.map(
      ({ committed }) => /^first (\d+)$/.exec(committed?.metadata ?? '')?.[1],
    )
    const known = texts.find((text) => text !== undefined)
    const count = this.#cluster.cache.topic(reader.topic)?.partitions.length ?? 0
    partition.firstPartitionCount = known === undefined ? count : Number(known)
    this.#firstTopicIds.getOrInsert(reader.topic, topicId)
    const withdrawn = this.#withdrawn.get(reader.topic)
    this.#withdrawn.delete(reader.topic)
    if (withdrawn !== undefined && withdrawn.topicId !== topicId) this.reading.fail(withdrawn.error)
    const isRecreated = this.#firstTopicIds.get(reader.topic) !== topicId
    const own = ofTopic.find((item) => item.partition === reader.partition)
    if (own?.committed !== undefined) {
      partition.committed = own.committed.offset
      return { type: 'offset', offset: own.committed.offset }
    }
    // The partition was added after the group first consumed the topic, so none of its records may be skipped.
    if (reader.partition >= partition.firstPartitionCount)
      return { type: 'offset', offset: offset(0) }
    if (isRecreated) return startOfRecreated(this.#cluster.ports.telemetry, reader.topic)
    return startSpecOf(this.#options.from)
  }

  /** Stops delivering the partition's records, and waits for those in flight. */
  async #stopReading(partition: GroupPartition): Promise<void> {
    partition.revoke()
    this.reading.fetcher.remove(partition.reader)
    this.#updateReaders()
    const { clock } = this.#cluster.ports
    const timeout = { clock, ms: this.#options.rebalanceTimeoutMs }
    if (this.tracksCompletion && !partition.isIdle()) await partition.drain(timeout, this.isClosed)
    this.#hasLostWork ||= !partition.isIdle()
  }

  async #release(partition: GroupPartition, stopped = this.#stopReading(partition)): Promise<void> {
    await stopped
    await this.#flush()
    const key = partitionKey({ topicId: partition.topicId, partition: partition.reader.partition })
    if (this.#partitions.get(key) !== partition) return
    this.#partitions.delete(key)
    this.#emit('revoked', [partition], this.#revocationCause(partition))
    this.#member?.membership.heartbeatSoon()
    if (!this.isClosed) this.#reconcile()
  }

  #revocationCause({ reader }: GroupPartition): string {
    if (this.isClosed) return 'This consumer was closed.'
    if (!this.#topicNames.includes(reader.topic)) return 'The subscription changed.'
    return 'The partitions were reassigned to another member.'
  }

  #updateReaders(): void {
    this.reading.setReaders(this.activePartitions().map(({ reader }) => reader))
    this.changed.notify()
    this.reading.fetcher.arrived.notify()
  }

  /** Reports, once, that this member is waiting because another member has its instance ID. */
  #onJoinBlocked(why: string): void {
    if (this.#isJoinBlocked) return
    this.#isJoinBlocked = true
    const { group } = this.#options
    const reason = `This consumer is waiting to join group ${group}. ${why}`
    this.#cluster.ports.telemetry.log('warn', 'group-member-waits', { group, reason })
    this.#options.onEvent({ type: 'stuck', partitions: [], cause: reason })
  }

  #emit(type: GroupEvent['type'], partitions: readonly GroupPartition[], cause: string): void {
    if (partitions.length === 0) return
    const places = partitions.map(({ reader: { topic, partition } }) => ({ topic, partition }))
    const group = this.#options.group
    const { telemetry } = this.#cluster.ports
    if (type === 'stuck') {
      const names = places.map(({ topic, partition }) => `${topic}-${partition}`).join(', ')
      const reason = `Group ${group} is making no progress on ${names}. ${cause}`
      telemetry.log('warn', 'group-partitions-stuck', { group, reason, places })
    } else telemetry.log('info', `group-partitions-${type}`, { group, why: cause, places })
    this.#options.onEvent({
      type,
      partitions: places.map((topicPartition) => ({ ...topicPartition })),
      cause,
    })
  }
}
