/**
 * A simulated quorum node: the real Raft core, plus a driver that performs each `Ready` on a simulated disk in the same
 * order as `cluster/raft`. Steps run immediately, and their `Ready`s are merged while an earlier one is being
 * performed.
 */
import { present } from '../../../../src/base/assert.ts'
import { offset, type ClusterId, type Offset } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type Endpoint } from '../../../../src/protocol/core/api/endpoint.ts'
import {
  type QuorumFetchResponse,
  type ReplicaKey,
} from '../../../../src/protocol/core/api/quorum.ts'
import {
  type RaftEvent,
  type RaftRequest,
  type RaftResponse,
  type VoterChange,
} from '../../../../src/cluster/raft/core/event.ts'
import { type RaftTimes } from '../../../../src/cluster/raft/core/adaptive-timeouts.ts'
import { Raft } from '../../../../src/cluster/raft/core/raft.ts'
import {
  mergeReady,
  emptyReady,
  type VoterChangeResponse,
  type LogOperation,
  type OutboundResponse,
  type OutboundRequest,
  type Ready,
} from '../../../../src/cluster/raft/core/ready.ts'
import { VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { type RaftChecker, type CheckedNode } from './raft-checker.ts'
import { type RaftDisk } from './raft-disk.ts'
import { RaftSnapshots, type SimChunk } from './raft-snapshots.ts'
import { chained, emptyState, runOf, type SimBatch, type SimSnapshot } from './sim-batch.ts'

/** A response on the network. A fetch response carries its batches, and a snapshot response carries a chunk. */
export type SimResponse = OutboundResponse & {
  readonly batches?: readonly SimBatch[]
  readonly chunk?: SimChunk
}

/** What a node needs from the simulation. */
export interface NodeEnvironment {
  readonly nowMs: () => number
  readonly checker: RaftChecker
  /** Runs work on this node after a delay, unless the node crashes first. */
  readonly schedule: (node: SimRaftNode, delayMs: number, work: () => void) => void
  /** Draws the latency of the next write. */
  readonly syncMs: () => number
  readonly batchesPerFetchMax: () => number
  readonly post: (node: SimRaftNode, send: OutboundRequest) => void
  readonly reply: (node: SimRaftNode, incomingId: number, response: SimResponse) => void
  readonly nextBatchId: () => number
  readonly acknowledged: (batch: SimBatch) => void
  readonly onVoterChangeResult: (response: VoterChangeResponse) => void
}

export interface NodeOptions {
  readonly key: ReplicaKey
  readonly clusterId: ClusterId
  /** Absent for a broker, which can never be a voter. */
  readonly endpoint: Endpoint | undefined
  readonly disk: RaftDisk
  /** Number of incarnations that the node had with its former directories. Default: 0. */
  readonly priorIncarnations?: number
  readonly times: RaftTimes
  readonly random: Random
}

interface Proposal {
  readonly batch: SimBatch
  readonly epoch: number
}

export class SimRaftNode implements CheckedNode {
  readonly key: ReplicaKey
  readonly isController: boolean
  readonly #environment: NodeEnvironment
  readonly #options: NodeOptions
  readonly #snapshots: RaftSnapshots
  #raft: Raft | undefined
  #incarnation: number
  /** The last voter set that this node put into effect as leader, and the epoch in which it did. */
  #changed: { readonly epoch: number; readonly voters: VoterSet } | undefined
  #ready: Ready = emptyReady
  #isPerforming = false
  #fetched = new Map<number, readonly SimBatch[]>()
  #toWrite = new Map<number, readonly SimBatch[]>()
  #proposalIds = new Map<number, number>()
  #proposals: Proposal[] = []
  #armedAtMs = Infinity
  #stalledUntilMs = 0
  #committed = offset(0)

  constructor(options: NodeOptions, environment: NodeEnvironment) {
    this.#options = options
    this.#environment = environment
    this.#snapshots = new RaftSnapshots(options.disk)
    this.key = options.key
    this.isController = options.endpoint !== undefined
    this.#incarnation = options.priorIncarnations ?? 0
  }

  /** Increases each time the node starts. A message for an earlier incarnation is dropped. */
  incarnation(): number {
    return this.#incarnation
  }

  isUp(): boolean {
    return this.#raft !== undefined
  }

  raft(): Raft | undefined {
    return this.#raft
  }

  disk(): RaftDisk {
    return this.#options.disk
  }

  log(): readonly SimBatch[] {
    return this.#options.disk.log()
  }

  entries(): ReturnType<CheckedNode['entries']> {
    return this.#options.disk.contents()
  }

  snapshots(): readonly SimSnapshot[] {
    return this.#options.disk.snapshots()
  }

  hasLostState(): boolean {
    return this.#snapshots.hasLostState()
  }

  /** Returns the node's effective voter set. The core applies a change slightly before the disk has it. */
  voters(): VoterSet {
    const status = this.#raft?.status()
    const changed = this.#changed
    if (status?.role === 'leader' && changed?.epoch === status.leader.epoch) return changed.voters
    return this.log().findLast(({ voters }) => voters !== undefined)?.voters ?? new VoterSet([])
  }

  durable(): readonly SimBatch[] {
    return this.#options.disk.durable()
  }

  stalledUntilMs(): number {
    return this.#stalledUntilMs
  }

  /** Pauses the process until `untilMs`. Its events are delayed. */
  stall(untilMs: number): void {
    this.#stalledUntilMs = Math.max(this.#stalledUntilMs, untilMs)
  }

  start(): void {
    const { key, clusterId, endpoint, disk, times, random } = this.#options
    const saved = disk.election()
    const log = this.#snapshots.start()
    this.#incarnation += 1
    this.#raft = new Raft(
      {
        clusterId,
        local: key,
        ...(endpoint && { localEndpoint: endpoint }),
        ...(saved && { saved }),
        log,
        times,
        random: random.fork(`life ${this.#incarnation}`),
      },
      this.#environment.nowMs(),
    )
    this.#environment.checker.started(this, this.#raft.status())
    this.#environment.checker.applied(this, this.#snapshots.state())
    this.step({ type: 'tick' })
  }

  /** Simulates a power loss. */
  crash(): void {
    this.#raft = undefined
    this.#snapshots.crash()
    this.#committed = offset(0)
    this.#ready = emptyReady
    this.#isPerforming = false
    this.#fetched = new Map()
    this.#toWrite = new Map()
    this.#stalledUntilMs = 0
    this.#proposals = []
    this.#proposalIds = new Map()
    this.#armedAtMs = Infinity
    this.#options.disk.crash(this.#options.random)
  }

  /** Handles one event, and starts performing the resulting `Ready`. */
  step(event: RaftEvent): void {
    const raft = this.#raft
    if (raft === undefined) return
    const ready = raft.step(event, this.#environment.nowMs())
    for (const operation of ready.log) this.#checkOperation(operation)
    this.#ready = mergeReady(this.#ready, ready)
    if (!this.#isPerforming) this.#perform()
    this.#environment.checker.stepped(this, raft.status())
    this.#environment.checker.applied(this, this.#snapshots.state())
    this.#completeProposals(raft)
    this.#armTimer(raft)
  }

  /** Proposes records to this node. Returns false if it is not the leader. */
  propose(recordCount: number): boolean {
    const status = this.#raft?.status()
    if (this.#raft === undefined || status?.role !== 'leader') return false
    this.#proposalIds.set(status.logEndOffset, this.#environment.nextBatchId())
    this.step({ type: 'propose', epoch: status.leader.epoch, recordCount })
    return true
  }

  /** Submits an operator's request to change the voters. */
  changeVoters(change: VoterChange): void {
    this.step({ type: 'change-voters', requestId: this.#environment.nextBatchId(), change })
  }

  /** Writes a snapshot of the committed state, unless one already exists. */
  takeSnapshot(mayTrim: boolean): void {
    const raft = this.#raft
    const snapshot = raft && this.#snapshots.take((endOffset) => raft.votersAt(endOffset))
    if (snapshot === undefined) return
    this.#afterSaving(snapshot, () => {
      this.step({ type: 'snapshot-taken', snapshot: snapshot.id, mayTrim })
    })
  }

  /** Saves a snapshot, and calls `work` once it is durable. */
  #afterSaving(snapshot: SimSnapshot, work: () => void): void {
    this.#after(this.#environment.syncMs() * 3, () => {
      this.#options.disk.saveSnapshot(snapshot)
      work()
    })
  }

  /** Delivers the response to one of this node's requests. */
  onResponse(requestId: number, response: SimResponse): void {
    if (response.api === 'fetch-snapshot') {
      const { api, error, leader, chunk } = response
      const progress = chunk ? this.#snapshots.addChunk(chunk) : { position: 0 }
      const result = { api, leader, ...(error !== undefined && { error }), ...progress }
      const step = (): void => {
        this.step({ type: 'response', requestId, response: result })
      }
      if (result.loaded === undefined) step()
      else this.#afterSaving(this.#snapshots.loaded(result.loaded.snapshot), step)
      return
    }
    if (response.api !== 'quorum-fetch') {
      this.step({ type: 'response', requestId, response })
      return
    }
    const batches = response.batches ?? []
    const run = runOf(batches)
    const result: RaftResponse = { ...withoutRead(response), ...(run && { run }) }
    if (run !== undefined) this.#fetched.set(run.baseOffset, batches)
    this.step({ type: 'response', requestId, response: result })
    this.#fetched = new Map()
  }

  #checkOperation(operation: LogOperation): void {
    if (operation.type === 'install-snapshot') {
      this.#environment.checker.installing(this, this.#snapshots.loaded(operation.snapshot))
    }
    if (operation.type === 'truncate')
      this.#environment.checker.truncating(this, operation.endOffset)
    if (operation.type === 'append-voters') {
      const voters = new VoterSet(operation.voters)
      this.#environment.checker.changingVoters(this, { epoch: operation.epoch, voters })
      this.#changed = { epoch: operation.epoch, voters }
    }
    // The fetched batches are only available during this step, so they are kept until the operation is performed.
    const batches = this.#fetched.get(
      operation.type === 'append-fetched' ? operation.baseOffset : -1,
    )
    if (batches !== undefined) this.#toWrite.set(operation.number, batches)
  }

  #perform(): void {
    const ready = this.#ready
    if (ready === emptyReady) return
    this.#ready = emptyReady
    this.#isPerforming = true
    if (ready.save === undefined) {
      this.#write(ready, 0)
      return
    }
    const { epoch } = ready.save
    this.#options.disk.beginSave(ready.save)
    this.#after(this.#environment.syncMs() * 2, () => {
      this.#options.disk.endSave()
      this.#environment.checker.epochExposed(this, epoch)
      this.#write(ready, 0)
    })
  }

  /** Performs log operations in order. It waits for a truncation, but not for appends. */
  #write(ready: Ready, from: number): void {
    const operation = ready.log[from]
    if (operation === undefined) {
      this.#sendOutputs(ready)
      return
    }
    const { disk } = this.#options
    const { number } = operation
    if (operation.type === 'install-snapshot') {
      this.#install(number, operation.snapshot.endOffset, () => {
        this.#write(ready, from + 1)
      })
      return
    }
    if (operation.type === 'cut-start') {
      const { startOffset, snapshotsFrom } = operation
      if (startOffset > disk.contents().start)
        this.#environment.checker.deletingPrefix(this, startOffset)
      disk.write({ type: 'cut', number, startOffset })
      this.#after(this.#environment.syncMs(), () => {
        disk.sync(number)
        disk.deleteSnapshots(snapshotsFrom)
        this.step({ type: 'synced', number })
      })
      this.#write(ready, from + 1)
      return
    }
    if (operation.type === 'truncate') {
      disk.write({ type: 'truncate', number, endOffset: operation.endOffset })
      this.#after(this.#environment.syncMs(), () => {
        disk.sync(number)
        this.step({ type: 'synced', number })
        this.#write(ready, from + 1)
      })
      return
    }
    const batches = this.#batchesOf(operation)
    // The node has lost its snapshot and the leader has all entries, so the log restarts at offset 0.
    if (operation.baseOffset === 0 && disk.contents().start > 0) {
      disk.write({ type: 'restart', number, at: offset(0) })
    }
    disk.write({ type: 'append', number, batches })
    this.#environment.checker.appended(this, batches)
    this.#after(this.#environment.syncMs(), () => {
      disk.sync(number)
      this.step({ type: 'synced', number })
    })
    this.#write(ready, from + 1)
  }

  /** Replaces the log with a leader's snapshot, which is already durable. A power loss may come first. */
  #install(number: number, endOffset: Offset, next: () => void): void {
    const { disk } = this.#options
    this.#after(this.#environment.syncMs(), () => {
      disk.write({ type: 'restart', number, at: endOffset })
      disk.sync(number)
      disk.deleteSnapshots(endOffset)
      this.step({ type: 'synced', number })
      next()
    })
  }

  #sendOutputs(ready: Ready): void {
    const { checker } = this.#environment
    this.#committed = ready.highWatermark ?? this.#committed
    if (ready.highWatermark !== undefined || ready.log.length > 0) {
      this.#snapshots.applyTo(this.#committed)
    }
    for (const response of ready.responses) {
      checker.epochExposed(this, response.leader.epoch)
      this.#environment.reply(this, response.requestId, this.#withPayload(response))
    }
    for (const send of ready.sends) {
      this.#checkSend(send.request)
      this.#environment.post(this, send)
    }
    for (const response of ready.changeResponses) this.#environment.onVoterChangeResult(response)
    this.#isPerforming = false
    this.#perform()
  }

  #checkSend(request: RaftRequest): void {
    if (request.api !== 'vote') return
    this.#environment.checker.epochExposed(this, request.epoch)
    if (!request.isPreVote) {
      this.#environment.checker.voted(this.key, request.epoch, this.key)
    }
  }

  #withPayload(response: OutboundResponse): SimResponse {
    if (response.api === 'fetch-snapshot' && response.read !== undefined) {
      const countMax = this.#environment.batchesPerFetchMax() * 10
      const chunk = this.#snapshots.readChunk({ ...response.read, countMax })
      if (chunk !== undefined) return { ...response, chunk }
      this.takeSnapshot(false)
      return { ...response, error: 'SNAPSHOT_NOT_FOUND' }
    }
    if (response.api !== 'quorum-fetch' || response.read === undefined) return response
    if (this.#raft?.leads(response.leader.epoch) !== true) {
      return {
        api: 'quorum-fetch',
        requestId: response.requestId,
        error: 'NOT_LEADER_OR_FOLLOWER',
        leader: { epoch: response.leader.epoch },
        highWatermark: offset(0),
        logStartOffset: offset(0),
      }
    }
    const { from, upTo } = response.read
    const { batches: own } = this.#options.disk.contents()
    const first = own.findIndex((batch) => batch.endOffset > from)
    const batches = own
      .slice(first, first + this.#environment.batchesPerFetchMax())
      .filter((batch) => batch.endOffset <= upTo)
    return { ...response, batches }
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
      ? this.#environment.nextBatchId()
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
   * Completes proposals as the real driver does: one is committed when the high watermark passes it in the same epoch.
   */
  #completeProposals(raft: Raft): void {
    if (this.#proposals.length === 0) return
    const { highWatermark } = raft.status()
    const open: Proposal[] = []
    for (const proposal of this.#proposals) {
      if (!raft.leads(proposal.batch.epoch)) continue
      if (proposal.batch.endOffset <= highWatermark) this.#environment.acknowledged(proposal.batch)
      else open.push(proposal)
    }
    this.#proposals = open
  }

  #armTimer(raft: Raft): void {
    const dueAtMs = raft.nextDeadlineMs()
    if (dueAtMs >= this.#armedAtMs || dueAtMs === Infinity) return
    this.#armedAtMs = dueAtMs
    this.#after(Math.max(0.01, dueAtMs - this.#environment.nowMs()), () => {
      if (this.#armedAtMs !== dueAtMs) return
      this.#armedAtMs = Infinity
      this.step({ type: 'tick' })
    })
  }

  #after(delayMs: number, work: () => void): void {
    this.#environment.schedule(this, delayMs, work)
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
