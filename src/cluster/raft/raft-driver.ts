/**
 * Drives this process's Raft state machine: feeds it events, performs its effects, and serves the controller, the
 * metadata loader and other quorum nodes. Each event is stepped synchronously when it arrives. Effects that accumulate
 * while an earlier `Ready` is being performed are merged, so that one flush serves them all.
 *
 * Invariants:
 * - No message is sent before the election state that it depends on is durable.
 * - `highWatermark()` advances only after the log operations of the same `Ready` have started, so the log never changes
 *   below it.
 * - After a storage fault, the current incarnation never writes, votes, leads or acknowledges again. A new incarnation
 *   starts from the durable state, after a process restart or when a full directory reopens.
 */
import { assert } from '../../base/assert.ts'
import { offset, type Epoch, type NodeId, type Offset } from '../../base/id.ts'
import { type Apis, type HandledBy } from '../../protocol/core/api/apis.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { reject, type Outcome } from '../../protocol/core/api/error-code.ts'
import {
  type DescribeQuorumResponse,
  type QuorumLeader,
  type SnapshotId,
} from '../../protocol/core/api/quorum.ts'
import { encodeBatch } from '../../protocol/core/record/batch-writer.ts'
import { type RaftEvent } from './core/event.ts'
import { Raft } from './core/raft.ts'
import { mergeReady, emptyReady, type Ready } from './core/ready.ts'
import { type VoterSet } from './core/voter-set.ts'
import { StorageFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { Mailbox } from '../../runtime/mailbox.ts'
import { type DiskHang } from '../../runtime/disk-hang.ts'
import { type LogDirectory } from '../../log/storage/log-directory.ts'
import { type LogQuery, type LogRead } from '../../log/storage/log-query.ts'
import { type ClusterClock } from '../clock/cluster-clock.ts'
import { CommittedLog, type CommittedReader } from './committed-log.ts'
import { HungVoters } from './hung-voters.ts'
import { IncomingRequests } from './incoming-requests.ts'
import { LeaderSeekers } from './leader-seekers.ts'
import { QuorumChannels, type QuorumRejection, type RequestResult } from './quorum-channels.ts'
import { ReadyPerformer } from './ready-performer.ts'
import { checkStart, readStart, type StartState, type QuorumMember } from './read-start.ts'
import { type SnapshotFiles } from './snapshot-files.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'
import { QuorumCheckpointer } from './quorum-checkpointer.ts'
import { type Clock, type Timer } from '../../ports/clock.ts'

/** The APIs that a quorum node serves. */
export type QuorumApi = HandledBy<'voter' | 'quorum-leader'>

export interface QuorumOptions extends QuorumMember {
  readonly ports: Ports
  readonly snapshots: SnapshotFiles
  readonly clocks: ClusterClock
  /** The log's directory. If it fills up and later reopens, the quorum node restarts automatically. */
  readonly directory?: Pick<LogDirectory, 'state' | 'stateChanged'>
  /** Whether that directory hangs. */
  readonly hang?: DiskHang
  /** Called once if this node stops participating, after a permanent storage failure or a bug. */
  readonly onFailure?: (cause: unknown) => void
}

/** The quorum leader, as far as this node knows. */
export interface Leadership {
  readonly epoch: Epoch
  readonly leaderId?: NodeId
  readonly leaderEndpoint?: Endpoint
  readonly isLeader: boolean
  /** The leader has stopped responding. Requests still go to it, but status output reports no active controller. */
  readonly isSilent?: true
}

type Handlers = {
  readonly [A in QuorumApi]: (request: Apis[A]['request']) => Promise<Outcome<Apis[A]['response']>>
}

/**
 * One instance of the state machine, which lasts until storage fails. Events for an earlier incarnation are ignored.
 */
interface Incarnation {
  readonly number: number
  readonly raft: Raft
  readonly performer: ReadyPerformer
}

interface QueuedReady {
  readonly incarnation: Incarnation
  readonly ready: Ready
}

const readyCountMax = 100_000
/** How long the directory may take to report that a fault was caused by a full disk. */
const fullNoticeMs = 200

const bytesMax = 16 * 1024 * 1024

/** The minimum delay, so that an idle node never spins. */
const pauseMsMin = 1

/**
 * A member of the metadata quorum: a voter if its node ID and directory ID are in the voter set, otherwise an observer.
 */
export class Quorum {
  /** Notified after each change of `leadership()` or `activeSince()`. */
  readonly leadershipChanged = new Notifier()
  readonly checkpointer: QuorumCheckpointer
  readonly seekers: LeaderSeekers
  readonly #options: QuorumOptions
  readonly #lifecycle: Lifecycle
  readonly #channels: QuorumChannels
  readonly #mailbox: Mailbox<QueuedReady>
  readonly #wakeup: DeadlineTimer
  readonly #proposals = new PendingProposals()
  /** The committed part of the log. */
  readonly committed: CommittedReader
  readonly #committed: CommittedLog
  readonly #receiver: SnapshotReceiver
  readonly #stepped = new Notifier()
  readonly #incoming: IncomingRequests
  readonly #hung: HungVoters
  readonly #handlers: Handlers
  #incarnation: Incarnation
  #savedEpoch: Epoch
  #formerLeader: QuorumLeader | undefined
  #lastLeadership = ''
  #rejection: QuorumRejection | undefined
  #failure: { readonly cause: unknown } | undefined

  private constructor(options: QuorumOptions, start: StartState, checkpointer: QuorumCheckpointer) {
    const { clock, telemetry, transport } = options.ports
    this.checkpointer = checkpointer
    this.#options = options
    this.#committed = new CommittedLog(options.log)
    this.committed = this.#committed
    this.#receiver = new SnapshotReceiver({ files: options.snapshots, clock, telemetry })
    this.#lifecycle = new Lifecycle(telemetry, (_, cause) => {
      this.#fail(cause)
    })
    this.#hung = new HungVoters({
      nodeId: options.identity.nodeId,
      hang: options.hang,
      voters: () => this.replicas()?.voters,
    })
    this.seekers = new LeaderSeekers(clock, () => this.replicas()?.voters)
    this.#channels = new QuorumChannels({
      seekers: this.seekers,
      hung: this.#hung,
      transport,
      telemetry,
      clusterId: options.identity.clusterId,
      clientId: `quorum-${options.identity.nodeId}`,
      bootstrapServers: options.settings['controller.quorum.bootstrap.servers'],
      receiveChunk: async (request, response) => this.#receiver.receive(request, response),
      requestTimeoutMs: options.settings['controller.quorum.request.timeout.ms'],
      clock,
      clocks: options.clocks,
      nodeId: options.identity.nodeId,
      isVoter: () => this.#incarnation.raft.status().isVoter,
      voterEndpoints: () => this.#incarnation.raft.voterEndpoints(),
      onRejected: (rejection) => {
        this.#rejection = rejection
        this.leadershipChanged.notify()
      },
    })
    this.#mailbox = new Mailbox({
      countMax: readyCountMax,
      perform: async (queued) => this.#perform(queued),
    })
    this.#wakeup = new DeadlineTimer(clock, () => {
      this.#step({ type: 'tick' })
    })
    this.#incoming = new IncomingRequests({
      clocks: options.clocks,
      step: (requestId, request) => {
        this.#step({ type: 'request', requestId, request })
      },
      change: (requestId, change) => {
        this.#step({ type: 'change-voters', requestId, change })
      },
      leads: (epoch) => this.#incarnation.raft.leads(epoch),
      read: async (query) => this.#read(query),
      readSnapshot: async (piece) => options.snapshots.serve(piece),
    })
    const handlers = { ...this.#incoming.handlers(), ...this.#hung.wrap(this.#incoming.handlers()) }
    this.#handlers = {
      ...handlers,
      ...this.seekers.wrap(handlers, () => this.activeSince() !== undefined),
      'describe-quorum': async () => Promise.resolve(this.#describe()),
    }
    this.#incarnation = this.#startIncarnation(1, start)
    this.#savedEpoch = this.#incarnation.raft.status().leader.epoch
  }

  /**
   * Joins the quorum. Rejects with `StorageFault('corrupt')` if a voter has lost its election state, or if a sole voter
   * has lost records that it acknowledged.
   */
  static async open(options: QuorumOptions): Promise<Quorum> {
    const start = await readStart(options)
    const quorum = new Quorum(options, start, await QuorumCheckpointer.open(options))
    const { guard } = quorum.checkpointer
    checkStart({ ...start.raft, guard }, quorum.#incarnation.raft, options.ports.telemetry)
    quorum.#step({ type: 'tick' })
    quorum.#lifecycle.spawn('quorum-checkpoint', async (signal) =>
      quorum.checkpointer.run(() => quorum.#incarnation.raft, signal),
    )
    quorum.#lifecycle.spawn('hung-leader', async (signal) =>
      quorum.#hung.run(options.ports, async () => quorum.resign(), signal),
    )
    return quorum
  }

  /** Handles a request to this quorum node. */
  async handle<A extends QuorumApi>(
    api: A,
    request: Apis[A]['request'],
  ): Promise<Outcome<Apis[A]['response']>> {
    return this.#handlers[api](request)
  }

  /**
   * The current leader. An epoch is reported only once it is persisted, because a crash would otherwise make this node
   * forget it.
   */
  leadership(): Leadership {
    const { raft } = this.#incarnation
    // While the disk is full, report the last known leader so that the broker can keep sending it requests.
    const leader = this.#formerLeader ?? raft.status().leader
    if (leader.epoch > this.#savedEpoch) return { epoch: this.#savedEpoch, isLeader: false }
    const unresponsive = raft.isLeaderUnresponsive() && ({ isSilent: true } as const)
    return { ...leader, isLeader: raft.leads(leader.epoch), ...unresponsive }
  }

  /**
   * Defined while this node leads and its LeaderChange record is committed. Holds the epoch and the offset after that
   * record. An image at that offset includes everything that earlier epochs committed.
   */
  activeSince(): { readonly epoch: Epoch; readonly offset: Offset } | undefined {
    return this.#incarnation.raft.activeSince()
  }

  /** Reports the number of partitions in the cluster, which the fetch timeout depends on. */
  notePartitionCount(count: number): void {
    this.#step({ type: 'partition-count', count })
  }

  /** Everything below this offset is committed and in the local log. */
  highWatermark(): Offset {
    return this.#committed.highWatermark()
  }

  /** The `host:port` addresses of quorum nodes whose last request got no response. */
  unreachable(): readonly string[] {
    return this.#channels.unreachable()
  }

  /** The error message, if one of those nodes and this node do not trust each other. */
  trustError(): string | undefined {
    return this.#channels.trustError()
  }

  /**
   * This voter's address in the metadata log, if it differs from its actual listener. The other voters connect to the
   * recorded address.
   */
  mismatchedEndpoint(): string | undefined {
    const { controllerListener: local } = this.#options
    const recorded = this.#incarnation.raft.recordedEndpoint()
    if (local === undefined || recorded === undefined) return undefined
    const isHere = recorded.host === local.host && recorded.port === local.port
    return isHere ? undefined : `${recorded.host}:${recorded.port}`
  }

  /** Set while this node is not participating, because its storage has failed or is full. */
  failure(): { readonly cause: unknown } | undefined {
    return this.#failure
  }

  /** The voters and observers. Undefined unless this node leads. */
  replicas(): ReturnType<Raft['describe']> {
    return this.#incarnation.raft.describe(this.#options.ports.clock.nowMs())
  }

  /** The log start offset. */
  startOffset(): Offset {
    return this.#incarnation.raft.status().logStartOffset
  }

  /** The log end offset, where the leader appends the next record. */
  endOffset(): Offset {
    return this.#incarnation.raft.status().logEndOffset
  }

  /** False while `propose` would be rejected because too much data is uncommitted. */
  hasCapacity(): boolean {
    return this.#proposals.hasCapacity()
  }

  /**
   * Appends encoded record values as one atomic batch in `epoch`. Returns undefined, and appends nothing, if this node
   * does not lead that epoch or too much data is uncommitted.
   */
  propose(batch: {
    readonly epoch: Epoch
    readonly records: readonly Uint8Array[]
  }): Proposed | undefined {
    const { epoch, records } = batch
    const { raft } = this.#incarnation
    if (!raft.leads(epoch) || records.length === 0 || !this.#proposals.hasCapacity()) {
      return undefined
    }
    const baseOffset = this.endOffset()
    const timestampMs = this.#options.ports.clock.wallMs()
    const plain = records.map((value) => ({ value, timestampMs }))
    const bytes = encodeBatch({ records: plain, baseOffset, leaderEpoch: epoch })
    const endOffset = offset(baseOffset + records.length)
    const committed = this.#proposals.add({ epoch, endOffset, bytes: bytes.length })
    this.#step({ type: 'propose', epoch, recordCount: records.length }, [bytes])
    return { baseOffset, committed }
  }

  /** The voter set to store in a snapshot that ends at `endOffset`. */
  votersAt(endOffset: Offset): VoterSet {
    return this.#incarnation.raft.votersAt(endOffset)
  }

  /**
   * Reports a durable local snapshot. Older snapshots may then be deleted, and the log prefix too if `mayTrim` is set.
   */
  snapshotTaken(snapshot: SnapshotId, mayTrim: boolean): void {
    this.#step({ type: 'snapshot-taken', snapshot, mayTrim })
  }

  /** The latest reason why this node cannot join the quorum. `leadershipChanged` is notified when it is set. */
  refusal(): QuorumRejection | undefined {
    return this.#rejection
  }

  /** Steps down and names the preferred successors. Resolves once the voters have responded or timed out. */
  async resign(successorId?: NodeId): Promise<void> {
    const { clock } = this.#options.ports
    const ms = this.#options.settings['controller.quorum.request.timeout.ms']
    this.#step({ type: 'resign', successorId })
    await this.#stepped.until(() => !this.#incarnation.raft.isResigning(), {
      timeout: { clock, ms },
      signal: this.#lifecycle.signal,
    })
  }

  /** Stops immediately. Idempotent. */
  async close(): Promise<void> {
    this.#wakeup.close()
    this.#proposals.abandon()
    this.#incoming.close()
    await Promise.all([this.#lifecycle.close(), this.#channels.close(), this.#drain()])
    await this.#receiver.close()
    this.leadershipChanged.notify()
  }

  /** Waits until no effect is in progress, after which the log's owner may close it. */
  async #drain(): Promise<void> {
    try {
      await this.#mailbox.idle()
    } catch (cause) {
      assert(this.#failure !== undefined || cause instanceof StorageFault, 'an unreported failure')
    }
  }

  #startIncarnation(number: number, start: StartState): Incarnation {
    const { election, log, ports, snapshots } = this.#options
    const { clock } = ports
    const isStale = (): boolean => this.#incarnation.number !== number
    const performer = new ReadyPerformer({
      clock,
      election,
      log,
      snapshots,
      lifecycle: this.#lifecycle,
      onSynced: (operation) => {
        if (!isStale()) this.#step({ type: 'synced', number: operation })
      },
      onFault: (cause) => {
        if (!isStale()) this.#fail(cause)
      },
      onInstalled: async (snapshot) => {
        const image = await this.#receiver.takeImage(snapshot)
        ports.telemetry.log('info', 'snapshot-installed', { endOffset: image.offset })
        this.#committed.resumeFrom(image)
      },
      onResponse: this.#incoming.respond.bind(this.#incoming),
      onChangeResponse: this.#incoming.respondToChange.bind(this.#incoming),
      onSend: (send) => {
        this.#lifecycle.spawn('quorum-request', async (signal) => {
          const result = await this.#channels.request(send, signal, () => {
            if (!isStale()) this.#step({ type: 'progress', requestId: send.requestId })
          })
          if (!isStale()) this.#receive(send.requestId, result)
        })
      },
    })
    this.#committed.resumeFrom(start.image)
    const { guard } = this.checkpointer
    return { number, raft: new Raft({ ...start.raft, guard }, clock.nowMs()), performer }
  }

  /** Every event goes through here. The step is synchronous, and its effects are queued in order. */
  #step(event: RaftEvent, pieces: readonly Uint8Array[] = []): void {
    if (this.#lifecycle.isClosing) return
    const incarnation = this.#incarnation
    const ready = this.#stepCore(event)
    for (const operation of ready.log) {
      const hasBytes = operation.type === 'append-proposal' || operation.type === 'append-fetched'
      if (hasBytes) incarnation.performer.stashBytes(operation.number, pieces)
    }
    if (ready !== emptyReady) {
      const isQueued = this.#mailbox.post({ incarnation, ready })
      assert(isQueued || this.#failure !== undefined, 'the quorum mailbox is full')
    }
    this.#notifyWaiters()
    this.#wakeup.at(incarnation.raft.nextDeadlineMs())
    this.#stepped.notify()
  }

  /** Steps the state machine. If it throws, the node stops participating. */
  #stepCore(event: RaftEvent): Ready {
    try {
      return this.#incarnation.raft.step(event, this.#options.ports.clock.nowMs())
    } catch (cause) {
      this.#fail(cause)
      throw cause
    }
  }

  #receive(requestId: number, result: RequestResult): void {
    const conflict =
      result.type === 'none' ? undefined : this.checkpointer.conflictIn(result.response)
    if (conflict !== undefined) this.#fail(conflict)
    else if (result.type === 'none') {
      this.#step({ type: 'no-answer', requestId, isRejected: result.isRejected })
    } else {
      this.#step({ type: 'response', requestId, response: result.response }, result.pieces)
    }
  }

  async #perform(queued: readonly QueuedReady[]): Promise<void> {
    const incarnation = this.#incarnation
    const ready = queued
      .filter((one) => one.incarnation === incarnation)
      .map((one) => one.ready)
      .reduce(mergeReady, emptyReady)
    try {
      await incarnation.performer.perform(ready)
    } catch (cause) {
      this.#fail(cause)
      if (!(cause instanceof StorageFault)) throw cause
      return
    }
    if (this.#failure !== undefined || incarnation !== this.#incarnation) return
    if (ready.save !== undefined) this.#savedEpoch = ready.save.epoch
    // Advance on a log change too: after a restart, the log catches up to the high watermark from below.
    if (ready.highWatermark !== undefined || ready.log.length > 0) {
      this.#committed.advance(ready.highWatermark)
    }
    this.#notifyWaiters()
  }

  /** Completes proposals whose outcome is now known, and reports any leadership change. */
  #notifyWaiters(): void {
    const { raft } = this.#incarnation
    const active = raft.activeSince()
    const { role, highWatermark } = raft.status()
    this.#proposals.complete(highWatermark, (epoch) => raft.leads(epoch))
    const { epoch, leaderId, isLeader, leaderEndpoint } = this.leadership()
    const where = `${leaderEndpoint?.host ?? ''}:${leaderEndpoint?.port ?? ''}`
    const leadershipKey = `${epoch} ${leaderId ?? ''} ${isLeader} ${active?.epoch ?? ''} ${where}`
    if (leadershipKey === this.#lastLeadership) return
    this.#lastLeadership = leadershipKey
    const { identity, ports } = this.#options
    const fields = {
      nodeId: identity.nodeId,
      epoch,
      leaderId,
      role,
      isActive: active !== undefined,
    }
    ports.telemetry.log('info', 'quorum-leadership', fields)
    this.leadershipChanged.notify()
  }

  /** Halts this incarnation. Storage cannot be trusted any more, because the outcome of the last write is unknown. */
  #fail(cause: unknown): void {
    if (this.#failure !== undefined || this.#lifecycle.isClosing) return
    this.#failure = { cause }
    const { nodeId } = this.#options.identity
    const { leader } = this.#incarnation.raft.status()
    if (leader.leaderId !== nodeId) this.#formerLeader = leader
    this.#incarnation.performer.stopWriting()
    this.#options.ports.telemetry.log('error', 'quorum-stopped', { nodeId, cause })
    this.#step({ type: 'halt' })
    this.#proposals.abandon()
    // Their responses may have been queued behind the failed write.
    this.#incoming.abandon()
    this.#lifecycle.spawn('quorum-recovery', async (signal) => {
      await this.checkpointer.saveFork()
      if (cause instanceof StorageFault && (await this.#awaitFreeSpace(signal))) {
        await this.#restart()
      } else if (!signal.aborted) this.#options.onFailure?.(cause)
    })
  }

  /** True once a full directory has been reopened. False if the directory failed for another reason. */
  async #awaitFreeSpace(signal: AbortSignal): Promise<boolean> {
    const { directory, ports } = this.#options
    if (directory === undefined) return false
    const timeout = { clock: ports.clock, ms: fullNoticeMs }
    await directory.stateChanged.until(() => directory.state() !== 'online', { signal, timeout })
    if (directory.state() !== 'full') return false
    await directory.stateChanged.until(() => directory.state() !== 'full', { signal })
    return directory.state() === 'online' && !signal.aborted
  }

  /** Starts a new incarnation from the reopened log and the election state, as a new process would. */
  async #restart(): Promise<void> {
    const { identity, onFailure } = this.#options
    const { nodeId } = identity
    let start: StartState
    try {
      start = await readStart(this.#options)
    } catch (cause) {
      // There is free space again, but the stored state is unreadable. Nothing else would report this failure.
      if (!this.#lifecycle.isClosing) onFailure?.(cause)
      return
    }
    this.#incarnation = this.#startIncarnation(this.#incarnation.number + 1, start)
    this.#savedEpoch = this.#incarnation.raft.status().leader.epoch
    this.#failure = undefined
    this.#formerLeader = undefined
    this.#options.ports.telemetry.log('info', 'quorum-restarted', { nodeId })
    this.#step({ type: 'tick' })
  }

  async #read(query: LogQuery): Promise<LogRead | undefined> {
    try {
      return await this.#options.log.read(query)
    } catch (cause) {
      if (!(cause instanceof StorageFault)) throw cause
      this.#fail(cause)
      return undefined
    }
  }

  #describe(): Outcome<DescribeQuorumResponse> {
    const { raft } = this.#incarnation
    const described = this.replicas()
    const { leader, highWatermark, logStartOffset, snapshot } = raft.status()
    if (described === undefined) {
      const known =
        leader.leaderId === undefined ? 'no leader is known' : `node ${leader.leaderId} does`
      return reject('NOT_CONTROLLER', `This node does not lead the quorum; ${known}.`)
    }
    const leaderId = this.#options.identity.nodeId
    const log = { highWatermark, logStartOffset, ...(snapshot && { snapshot }) }
    const replicas = { ...described, voters: this.#hung.voters() }
    return { ok: true, value: { leaderId, epoch: leader.epoch, ...log, ...replicas } }
  }
}

/** An appended batch and its outcome. */
interface Proposed {
  /** The offset of the first record. */
  readonly baseOffset: Offset
  /**
   * True if the batch is committed. False if the outcome is unknown, because this node lost leadership or its storage
   * failed.
   */
  readonly committed: Promise<boolean>
}

interface PendingProposal {
  readonly epoch: Epoch
  readonly endOffset: Offset
  readonly bytes: number
  readonly resolve: (isCommitted: boolean) => void
}

/**
 * Tracks the batches that this leader has appended but not yet committed. A batch is committed when the high watermark
 * passes it in the epoch that appended it. If leadership ends first, the outcome is unknown: the next leader may or may
 * not commit it.
 */
class PendingProposals {
  #pending: PendingProposal[] = []
  #bytes = 0

  hasCapacity(): boolean {
    return this.#bytes < bytesMax
  }

  /** Resolves to true once the batch is committed, or to false if its outcome is unknown. */
  async add(batch: {
    readonly epoch: Epoch
    readonly endOffset: Offset
    readonly bytes: number
  }): Promise<boolean> {
    return new Promise((resolve) => {
      this.#pending.push({ ...batch, resolve })
      this.#bytes += batch.bytes
    })
  }

  /** Resolves the proposals that are now committed or whose epoch has ended. */
  complete(highWatermark: Offset, leads: (epoch: Epoch) => boolean): void {
    for (let first = this.#pending[0]; first !== undefined; first = this.#pending[0]) {
      const isLeader = leads(first.epoch)
      if (isLeader && first.endOffset > highWatermark) return
      this.#pending.shift()
      this.#bytes -= first.bytes
      first.resolve(isLeader)
    }
  }

  /** Resolves all proposals as unknown. */
  abandon(): void {
    for (const { resolve } of this.#pending) resolve(false)
    this.#pending = []
    this.#bytes = 0
  }
}

/**
 * A single timer for the Raft state machine's next deadline. Deadlines mostly move later, since each fetch extends the
 * fetch timeout. A timer that is now too early is therefore left alone: it fires, finds nothing due, and is set again.
 * That costs about one timer per second instead of one per event.
 */
class DeadlineTimer {
  readonly #clock: Clock
  readonly #wake: () => void
  #armed: { readonly atMs: number; readonly timer: Timer } | undefined
  #isClosed = false

  constructor(clock: Clock, wake: () => void) {
    this.#clock = clock
    this.#wake = wake
  }

  /** Sets the next deadline. `Infinity` means that there is none. */
  at(atMs: number): void {
    if (this.#isClosed || atMs === Infinity) return
    if (this.#armed !== undefined && this.#armed.atMs <= atMs) return
    this.#armed?.timer.cancel()
    const delayMs = Math.max(pauseMsMin, atMs - this.#clock.nowMs())
    const timer = this.#clock.after(delayMs, () => {
      this.#armed = undefined
      if (!this.#isClosed) this.#wake()
    })
    this.#armed = { atMs, timer }
  }

  /** Cancels the timer permanently. */
  close(): void {
    this.#isClosed = true
    this.#armed?.timer.cancel()
  }
}
