/**
 * A simulated quorum node: the real raft core, and a driver that carries out each `Ready` in the order of
 * `engine/quorum`, one at a time, on a simulated disk. Steps happen at once; their `Ready`s are merged while
 * an earlier one is carried out.
 */
import { present } from '../../base/assert.ts'
import { offset, type ClusterId, type Offset } from '../../base/id.ts'
import { type Random } from '../../base/random.ts'
import { type Endpoint } from '../../core/api/endpoint.ts'
import { type QuorumFetchResponse, type ReplicaKey } from '../../core/api/quorum.ts'
import {
  type RaftEvent,
  type RaftRequest,
  type RaftResponse,
  type VoterChange,
} from '../../core/raft/event.ts'
import { type RaftTimes } from '../../core/raft/patience.ts'
import { Raft } from '../../core/raft/raft.ts'
import {
  mergeReady,
  nothingReady,
  type ChangeAnswer,
  type LogOperation,
  type RaftAnswer,
  type RaftSend,
  type Ready,
} from '../../core/raft/ready.ts'
import { VoterSet } from '../../core/raft/voter-set.ts'
import { type RaftChecker, type WatchedNode } from './raft-checker.ts'
import { type RaftDisk } from './raft-disk.ts'
import { RaftSnapshots, type SimPiece } from './raft-snapshots.ts'
import { chained, emptyState, runOf, type SimBatch, type SimSnapshot } from './sim-batch.ts'

/** A response on the network: a fetch answer has its batches with it, or a piece of a snapshot. */
export type SimResponse = RaftAnswer & {
  readonly batches?: readonly SimBatch[]
  readonly piece?: SimPiece
}

/** The functions of the simulation that a node uses. */
export interface NodeWorld {
  readonly nowMs: () => number
  readonly checker: RaftChecker
  /** Runs work for this node later, unless it crashes before. */
  readonly later: (node: SimRaftNode, delayMs: number, work: () => void) => void
  /** How long the next write takes. */
  readonly syncMs: () => number
  readonly batchesPerFetchMax: () => number
  readonly post: (node: SimRaftNode, send: RaftSend) => void
  readonly reply: (node: SimRaftNode, incomingId: number, response: SimResponse) => void
  readonly nextBatchId: () => number
  readonly acknowledged: (batch: SimBatch) => void
  readonly changeAnswered: (answer: ChangeAnswer) => void
}

/** The parts of a new node. */
export interface NodeMake {
  readonly key: ReplicaKey
  readonly clusterId: ClusterId
  /** Absent for a broker, which can never be a voter. */
  readonly endpoint: Endpoint | undefined
  readonly disk: RaftDisk
  /** Lives of the node's former directories. Default: none. */
  readonly earlierLives?: number
  readonly times: RaftTimes
  readonly random: Random
}

interface Proposal {
  readonly batch: SimBatch
  readonly epoch: number
}

export class SimRaftNode implements WatchedNode {
  readonly key: ReplicaKey
  readonly isController: boolean
  readonly #world: NodeWorld
  readonly #make: NodeMake
  readonly #snapshots: RaftSnapshots
  #raft: Raft | undefined
  #life: number
  /** The last set that this node put in force as leader, and its epoch. */
  #changed: { readonly epoch: number; readonly voters: VoterSet } | undefined
  #ready: Ready = nothingReady
  #isPerforming = false
  #fetched = new Map<number, readonly SimBatch[]>()
  #toWrite = new Map<number, readonly SimBatch[]>()
  #proposalIds = new Map<number, number>()
  #proposals: Proposal[] = []
  #armedAtMs = Infinity
  #stalledUntilMs = 0
  #committed = offset(0)

  constructor(make: NodeMake, world: NodeWorld) {
    this.#make = make
    this.#world = world
    this.#snapshots = new RaftSnapshots(make.disk)
    this.key = make.key
    this.isController = make.endpoint !== undefined
    this.#life = make.earlierLives ?? 0
  }

  /** Counts the node's starts and crashes. A message for another life is lost. */
  life(): number {
    return this.#life
  }

  isUp(): boolean {
    return this.#raft !== undefined
  }

  raft(): Raft | undefined {
    return this.#raft
  }

  disk(): RaftDisk {
    return this.#make.disk
  }

  log(): readonly SimBatch[] {
    return this.#make.disk.log()
  }

  entries(): ReturnType<WatchedNode['entries']> {
    return this.#make.disk.contents()
  }

  snapshots(): readonly SimSnapshot[] {
    return this.#make.disk.snapshots()
  }

  hasLostState(): boolean {
    return this.#snapshots.hasLostState()
  }

  /** The voter set in force for this node. Its core has a change a moment before the disk. */
  voters(): VoterSet {
    const status = this.#raft?.status()
    const changed = this.#changed
    if (status?.role === 'leader' && changed?.epoch === status.leader.epoch) return changed.voters
    return this.log().findLast(({ voters }) => voters !== undefined)?.voters ?? new VoterSet([])
  }

  durable(): readonly SimBatch[] {
    return this.#make.disk.durable()
  }

  stalledUntilMs(): number {
    return this.#stalledUntilMs
  }

  /** The process stands still until `untilMs`; its events wait. */
  stall(untilMs: number): void {
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, untilMs)
  }

  start(): void {
    const { key, clusterId, endpoint, disk, times, random } = this.#make
    const saved = disk.election()
    const log = this.#snapshots.start()
    this.#life += 1
    this.#raft = new Raft(
      {
        clusterId,
        local: key,
        ...(endpoint && { localEndpoint: endpoint }),
        ...(saved && { saved }),
        log,
        times,
        random: random.fork(`life ${this.#life}`),
      },
      this.#world.nowMs(),
    )
    this.#world.checker.started(this, this.#raft.status())
    this.#world.checker.applied(this, this.#snapshots.state())
    this.step({ type: 'tick' })
  }

  /** Power loss of this node. */
  crash(): void {
    this.#raft = undefined
    this.#snapshots.crash()
    this.#committed = offset(0)
    this.#ready = nothingReady
    this.#isPerforming = false
    this.#fetched = new Map()
    this.#toWrite = new Map()
    this.#stalledUntilMs = 0
    this.#proposals = []
    this.#proposalIds = new Map()
    this.#armedAtMs = Infinity
    this.#make.disk.crash(this.#make.random)
  }

  /** Handles one event, and begins to carry out the result. */
  step(event: RaftEvent): void {
    const raft = this.#raft
    if (raft === undefined) return
    const ready = raft.step(event, this.#world.nowMs())
    for (const operation of ready.log) this.#checkOperation(operation)
    this.#ready = mergeReady(this.#ready, ready)
    if (!this.#isPerforming) this.#perform()
    this.#world.checker.stepped(this, raft.status())
    this.#world.checker.applied(this, this.#snapshots.state())
    this.#settleProposals(raft)
    this.#arm(raft)
  }

  /** Offers records to this node; false when it does not lead. */
  propose(recordCount: number): boolean {
    const status = this.#raft?.status()
    if (this.#raft === undefined || status?.role !== 'leader') return false
    this.#proposalIds.set(status.logEndOffset, this.#world.nextBatchId())
    this.step({ type: 'propose', epoch: status.leader.epoch, recordCount })
    return true
  }

  /** An operator asks this node for a change of the voters. */
  changeVoters(change: VoterChange): void {
    this.step({ type: 'change-voters', requestId: this.#world.nextBatchId(), change })
  }

  /** Writes a snapshot of what is committed, unless there is one already. */
  takeSnapshot(mayCut: boolean): void {
    const raft = this.#raft
    const snapshot = raft && this.#snapshots.take((endOffset) => raft.votersAt(endOffset))
    if (snapshot === undefined) return
    this.#afterKeeping(snapshot, () => {
      this.step({ type: 'snapshot-taken', snapshot: snapshot.id, mayCut })
    })
  }

  /** Goes on when the snapshot is durable. */
  #afterKeeping(snapshot: SimSnapshot, work: () => void): void {
    this.#after(this.#world.syncMs() * 3, () => {
      this.#make.disk.keepSnapshot(snapshot)
      work()
    })
  }

  /** A response to a request of this node arrives. */
  answered(requestId: number, response: SimResponse): void {
    if (response.api === 'fetch-snapshot') {
      const { api, error, leader, piece } = response
      const gathered = piece ? this.#snapshots.gather(piece) : { position: 0 }
      const answer = { api, leader, ...(error !== undefined && { error }), ...gathered }
      const step = (): void => {
        this.step({ type: 'response', requestId, response: answer })
      }
      if (answer.loaded === undefined) step()
      else this.#afterKeeping(this.#snapshots.loaded(answer.loaded.snapshot), step)
      return
    }
    if (response.api !== 'quorum-fetch') {
      this.step({ type: 'response', requestId, response })
      return
    }
    const batches = response.batches ?? []
    const run = runOf(batches)
    const answer: RaftResponse = { ...withoutRead(response), ...(run && { run }) }
    if (run !== undefined) this.#fetched.set(run.baseOffset, batches)
    this.step({ type: 'response', requestId, response: answer })
    this.#fetched = new Map()
  }

  #checkOperation(operation: LogOperation): void {
    if (operation.type === 'install-snapshot') {
      this.#world.checker.installing(this, this.#snapshots.loaded(operation.snapshot))
    }
    if (operation.type === 'truncate') this.#world.checker.truncating(this, operation.endOffset)
    if (operation.type === 'append-voters') {
      const voters = new VoterSet(operation.voters)
      this.#world.checker.changingVoters(this, { epoch: operation.epoch, voters })
      this.#changed = { epoch: operation.epoch, voters }
    }
    // The batches of a fetch are at hand only now. They are kept until it is this operation's turn.
    const batches = this.#fetched.get(
      operation.type === 'append-fetched' ? operation.baseOffset : -1,
    )
    if (batches !== undefined) this.#toWrite.set(operation.number, batches)
  }

  #perform(): void {
    const ready = this.#ready
    if (ready === nothingReady) return
    this.#ready = nothingReady
    this.#isPerforming = true
    if (ready.save === undefined) {
      this.#write(ready, 0)
      return
    }
    const { epoch } = ready.save
    this.#make.disk.beginSave(ready.save)
    this.#after(this.#world.syncMs() * 2, () => {
      this.#make.disk.endSave()
      this.#world.checker.told(this, epoch)
      this.#write(ready, 0)
    })
  }

  /** Carries out log operations in order. It waits for a truncation, but not for appends. */
  #write(ready: Ready, from: number): void {
    const operation = ready.log[from]
    if (operation === undefined) {
      this.#tell(ready)
      return
    }
    const { disk } = this.#make
    const { number } = operation
    if (operation.type === 'install-snapshot') {
      this.#install(number, operation.snapshot.endOffset, () => {
        this.#write(ready, from + 1)
      })
      return
    }
    if (operation.type === 'cut-start') {
      const { startOffset, snapshotsFrom } = operation
      if (startOffset > disk.contents().start) this.#world.checker.cutting(this, startOffset)
      disk.write({ type: 'cut', number, startOffset })
      this.#after(this.#world.syncMs(), () => {
        disk.sync(number)
        disk.deleteSnapshots(snapshotsFrom)
        this.step({ type: 'synced', number })
      })
      this.#write(ready, from + 1)
      return
    }
    if (operation.type === 'truncate') {
      disk.write({ type: 'truncate', number, endOffset: operation.endOffset })
      this.#after(this.#world.syncMs(), () => {
        disk.sync(number)
        this.step({ type: 'synced', number })
        this.#write(ready, from + 1)
      })
      return
    }
    const batches = this.#batchesOf(operation)
    // The state before the log was lost, and the leader has all entries: the log begins anew.
    if (operation.baseOffset === 0 && disk.contents().start > 0) {
      disk.write({ type: 'restart', number, at: offset(0) })
    }
    disk.write({ type: 'append', number, batches })
    this.#world.checker.appended(this, batches)
    this.#after(this.#world.syncMs(), () => {
      disk.sync(number)
      this.step({ type: 'synced', number })
    })
    this.#write(ready, from + 1)
  }

  /** Puts a leader's snapshot, which is durable, in the place of the log. A power loss may come before that. */
  #install(number: number, endOffset: Offset, next: () => void): void {
    const { disk } = this.#make
    this.#after(this.#world.syncMs(), () => {
      disk.write({ type: 'restart', number, at: endOffset })
      disk.sync(number)
      disk.deleteSnapshots(endOffset)
      this.step({ type: 'synced', number })
      next()
    })
  }

  #tell(ready: Ready): void {
    const { checker } = this.#world
    this.#committed = ready.highWatermark ?? this.#committed
    if (ready.highWatermark !== undefined || ready.log.length > 0) {
      this.#snapshots.applyTo(this.#committed)
    }
    for (const answer of ready.answers) {
      checker.told(this, answer.leader.epoch)
      this.#world.reply(this, answer.requestId, this.#filled(answer))
    }
    for (const send of ready.sends) {
      this.#checkSend(send.request)
      this.#world.post(this, send)
    }
    for (const answer of ready.changeAnswers) this.#world.changeAnswered(answer)
    this.#isPerforming = false
    this.#perform()
  }

  #checkSend(request: RaftRequest): void {
    if (request.api !== 'vote') return
    this.#world.checker.told(this, request.epoch)
    if (!request.isPreVote) {
      this.#world.checker.voted(this.key, request.epoch, this.key)
    }
  }

  #filled(answer: RaftAnswer): SimResponse {
    if (answer.api === 'fetch-snapshot' && answer.read !== undefined) {
      const countMax = this.#world.batchesPerFetchMax() * 10
      const piece = this.#snapshots.piece({ ...answer.read, countMax })
      if (piece !== undefined) return { ...answer, piece }
      this.takeSnapshot(false)
      return { ...answer, error: 'SNAPSHOT_NOT_FOUND' }
    }
    if (answer.api !== 'quorum-fetch' || answer.read === undefined) return answer
    if (this.#raft?.leads(answer.leader.epoch) !== true) {
      return {
        api: 'quorum-fetch',
        requestId: answer.requestId,
        error: 'NOT_LEADER_OR_FOLLOWER',
        leader: { epoch: answer.leader.epoch },
        highWatermark: offset(0),
        logStartOffset: offset(0),
      }
    }
    const { from, upTo } = answer.read
    const { batches: own } = this.#make.disk.contents()
    const first = own.findIndex((batch) => batch.endOffset > from)
    const batches = own
      .slice(first, first + this.#world.batchesPerFetchMax())
      .filter((batch) => batch.endOffset <= upTo)
    return { ...answer, batches }
  }

  #batchesOf(
    operation: Extract<LogOperation, { readonly baseOffset: Offset }>,
  ): readonly SimBatch[] {
    if (operation.type === 'append-fetched') {
      const batches = present(this.#toWrite.get(operation.number), 'the fetched batches')
      this.#toWrite.delete(operation.number)
      return batches
    }
    const { baseOffset, epoch } = operation
    const count = operation.type === 'append-proposal' ? operation.recordCount : 1
    const isChange = operation.type === 'append-voters'
    const id = isChange
      ? this.#world.nextBatchId()
      : (this.#proposalIds.get(baseOffset) ?? 0 - epoch)
    const before = this.log().at(-1)
    const state = before ? { offset: before.endOffset, chain: before.chain } : emptyState
    const batch = chained(state, {
      baseOffset,
      endOffset: offset(baseOffset + count),
      epoch,
      id,
      ...(isChange && { voters: new VoterSet(operation.voters) }),
    })
    if (operation.type === 'append-proposal') this.#proposals.push({ batch, epoch })
    this.#proposalIds.delete(baseOffset)
    return [batch]
  }

  /**
   * Answers proposals as the driver does: they are committed when the high watermark passes them under the
   * same leader.
   */
  #settleProposals(raft: Raft): void {
    if (this.#proposals.length === 0) return
    const { highWatermark } = raft.status()
    const open: Proposal[] = []
    for (const proposal of this.#proposals) {
      if (!raft.leads(proposal.batch.epoch)) continue
      if (proposal.batch.endOffset <= highWatermark) this.#world.acknowledged(proposal.batch)
      else open.push(proposal)
    }
    this.#proposals = open
  }

  #arm(raft: Raft): void {
    const dueAtMs = raft.nextDeadlineMs()
    if (dueAtMs >= this.#armedAtMs || dueAtMs === Infinity) return
    this.#armedAtMs = dueAtMs
    this.#after(Math.max(0.01, dueAtMs - this.#world.nowMs()), () => {
      if (this.#armedAtMs !== dueAtMs) return
      this.#armedAtMs = Infinity
      this.step({ type: 'tick' })
    })
  }

  #after(delayMs: number, work: () => void): void {
    this.#world.later(this, delayMs, work)
  }
}

function withoutRead(
  response: Extract<SimResponse, { api: 'quorum-fetch' }>,
): Omit<QuorumFetchResponse, 'records'> & { readonly api: 'quorum-fetch' } {
  const { api, error, leader, highWatermark, logStartOffset, diverging, snapshot } = response
  return {
    api,
    ...(error !== undefined && { error }),
    leader,
    highWatermark,
    logStartOffset,
    ...(diverging && { diverging }),
    ...(snapshot && { snapshot }),
  }
}
