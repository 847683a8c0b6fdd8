/**
 * The state machine of a simulated quorum node, and its snapshots. It applies committed batches, takes snapshots, and
 * assembles the chunks of a leader's snapshot. A node starts from its newest valid snapshot and the entries after it.
 */
import { present } from '../../../../src/base/assert.ts'
import { offset, type Offset } from '../../../../src/base/id.ts'
import { type SnapshotId } from '../../../../src/protocol/core/api/quorum.ts'
import { type FetchSnapshotResult } from '../../../../src/cluster/raft/core/event.ts'
import { planStart, type RaftLog } from '../../../../src/cluster/raft/core/raft-start.ts'
import { isSameSnapshot } from '../../../../src/cluster/raft/core/snapshots.ts'
import { voterSetAt, type VoterSet } from '../../../../src/cluster/raft/core/voter-set.ts'
import { EpochHistory } from '../../../../src/protocol/core/record/epoch-history.ts'
import { type RaftDisk } from './raft-disk.ts'
import {
  applyBatch,
  emptyState,
  epochsOf,
  voterSetsOf,
  type SimBatch,
  type SimSnapshot,
  type SimState,
} from './sim-batch.ts'

/** A chunk of a snapshot on the network. One batch counts as one byte. */
export interface SimChunk {
  readonly snapshot: SnapshotId
  readonly position: number
  readonly sizeBytes: number
  readonly batches: readonly SimBatch[]
  /** Serves as the checksum: the state that all chunks together must produce. */
  readonly state: SimState
  readonly voters: VoterSet
}

export class RaftSnapshots {
  readonly #disk: RaftDisk
  #state: SimState = emptyState
  /**
   * The applied batches. Snapshots are taken from memory, so they are complete even if the disk has lost the previous
   * one.
   */
  #applied: SimBatch[] = []
  #hasLostState = false
  #partial: { readonly snapshot: SnapshotId; readonly batches: readonly SimBatch[] } | undefined
  /** Snapshots received from leaders, by end offset. A late response may complete one while another is being installed. */
  readonly #loaded = new Map<Offset, SimSnapshot>()

  constructor(disk: RaftDisk) {
    this.#disk = disk
  }

  /** Returns the state after all applied batches. */
  state(): SimState {
    return this.#state
  }

  /** Whether no valid snapshot reached the log start when this incarnation started. */
  hasLostState(): boolean {
    return this.#hasLostState
  }

  /** Recovers the log's state at startup, and repairs the log after an interrupted snapshot installation. */
  start(): RaftLog {
    const disk = this.#disk
    const { start, batches } = disk.contents()
    const valid = disk.snapshots().filter(({ isCorrupt }) => !isCorrupt)
    const endOffset = batches.at(-1)?.endOffset ?? start
    const epochs = epochsOf(batches)
    const plan = planStart({
      startOffset: start,
      endOffset,
      epochs: new EpochHistory(epochs),
      snapshots: valid.map(({ id }) => id),
    })
    this.#hasLostState = plan.type === 'lost'
    const mark = disk.mark()
    const common = mark && { mark }
    const newest = valid.at(-1)
    this.#resetTo(plan.type === 'lost' ? undefined : newest)
    if (plan.type === 'lost') {
      return { endOffset: offset(0), epochs: [], voterSets: [], ...common }
    }
    const voters = newest === undefined ? [] : [voterSetAt(newest.id, newest.voters)]
    if (plan.type === 'superseded') {
      const { by } = plan
      disk.write({ type: 'restart', number: 0, at: by.endOffset })
      disk.sync(0)
      const bounds = { start: by, snapshots: [by], endOffset: by.endOffset }
      return { ...bounds, epochs: [], voterSets: voters, ...common }
    }
    const later = voterSetsOf(batches).filter(
      (one) => one.offset >= (newest?.id.endOffset ?? start),
    )
    const voterSets = [...voters, ...later]
    return { start: plan.start, snapshots: plan.snapshots, endOffset, epochs, voterSets, ...common }
  }

  /**
   * Applies the committed batches. If the log starts above the applied offset, it first loads the leader's snapshot.
   */
  applyTo(highWatermark: Offset): void {
    const { start, batches } = this.#disk.contents()
    const installed = this.#loaded.get(start)
    if (this.#state.offset < start && installed !== undefined) this.#resetTo(installed)
    const { offset: from } = this.#state
    for (const batch of batches.slice(batches.findLastIndex((one) => one.baseOffset < from) + 1)) {
      if (batch.endOffset > highWatermark) return
      this.#state = applyBatch(this.#state, batch)
      this.#applied.push(batch)
    }
  }

  /** Returns a snapshot of the state, or undefined if a valid one already exists. */
  take(votersAt: (endOffset: Offset) => VoterSet): SimSnapshot | undefined {
    const state = this.#state
    const valid = this.#disk.snapshots().findLast(({ isCorrupt }) => !isCorrupt)
    const newestEnd = valid?.id.endOffset ?? 0
    if (state.offset <= newestEnd) return undefined
    const batches = [...this.#applied]
    const last = batches.at(-1)
    if (last === undefined) return undefined
    const id = { endOffset: state.offset, epoch: last.epoch }
    return { id, state, voters: votersAt(state.offset), batches, isCorrupt: false }
  }

  /** Reads one chunk. Returns undefined if the snapshot is deleted or corrupt. */
  readChunk(read: {
    readonly snapshot: SnapshotId
    readonly position: number
    readonly countMax: number
  }): SimChunk | undefined {
    const { snapshot, position, countMax } = read
    const found = this.#disk.snapshots().find(({ id }) => isSameSnapshot(id, snapshot))
    if (found === undefined || found.isCorrupt) return undefined
    const batches = found.batches.slice(position, position + countMax)
    const { state, voters } = found
    return { snapshot, position, sizeBytes: found.batches.length, batches, state, voters }
  }

  /** Adds a received chunk, and returns the download's progress. */
  addChunk(chunk: SimChunk): Pick<FetchSnapshotResult, 'position' | 'loaded' | 'error'> {
    const { snapshot, sizeBytes, state, voters } = chunk
    const before =
      this.#partial !== undefined && isSameSnapshot(this.#partial.snapshot, snapshot)
        ? this.#partial.batches
        : []
    if (chunk.position !== before.length) return { position: before.length }
    const batches = [...before, ...chunk.batches]
    this.#partial = { snapshot, batches }
    if (batches.length < sizeBytes) return { position: batches.length }
    this.#partial = undefined
    const rebuilt = batches.reduce(applyBatch, emptyState)
    if (rebuilt.chain !== state.chain) return { position: 0, error: 'CORRUPT_MESSAGE' }
    const loaded = { id: snapshot, state: rebuilt, voters, batches, isCorrupt: false }
    this.#loaded.set(snapshot.endOffset, loaded)
    return { position: sizeBytes, loaded: { snapshot, voters } }
  }

  /** Returns a snapshot that was received from a leader. */
  loaded({ endOffset }: SnapshotId): SimSnapshot {
    return present(this.#loaded.get(endOffset), 'the loaded snapshot')
  }

  /** Discards all volatile state. */
  crash(): void {
    this.#partial = undefined
    this.#loaded.clear()
    this.#resetTo(undefined)
  }

  #resetTo(snapshot: SimSnapshot | undefined): void {
    this.#state = snapshot?.state ?? emptyState
    this.#applied = [...(snapshot?.batches ?? [])]
  }
}
