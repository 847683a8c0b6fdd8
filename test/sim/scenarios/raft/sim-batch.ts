/**
 * The batches and snapshots of a simulated metadata log. The state machine's state is a hash chain over the batches, so
 * two nodes have the same state exactly if they applied the same batches in the same order.
 */
import { offset, type Epoch, type Offset } from '../../../../src/base/id.ts'
import { type SnapshotId } from '../../../../src/protocol/core/api/quorum.ts'
import { type FetchedRange } from '../../../../src/cluster/raft/core/event.ts'
import { type VoterSet, type VoterSetEntry } from '../../../../src/cluster/raft/core/voter-set.ts'
import { type EpochEntry } from '../../../../src/protocol/core/record/epoch-history.ts'

export interface SimBatch {
  readonly baseOffset: Offset
  readonly endOffset: Offset
  readonly epoch: Epoch
  /** Stands in for the batch's contents. */
  readonly id: number
  /** Hash of this batch and all earlier ones. */
  readonly chain: number
  readonly voters?: VoterSet
}

/** A node's metadata state after applying all batches below `offset`. */
export interface SimState {
  readonly offset: Offset
  readonly chain: number
}

/** The state before the first batch. */
export const emptyState: SimState = { offset: offset(0), chain: 0x811c9dc5 }

export interface SimSnapshot {
  readonly id: SnapshotId
  readonly state: SimState
  /** The effective voter set at the snapshot's end offset. */
  readonly voters: VoterSet
  /** The covered batches, which are sent in chunks and inspected by the checker. A node restores from `state` alone. */
  readonly batches: readonly SimBatch[]
  /** Whether the snapshot fails its checksum. */
  readonly isCorrupt: boolean
}

/** The state after one more batch. */
export function applyBatch(state: SimState, batch: Omit<SimBatch, 'chain'>): SimState {
  let { chain } = state
  for (const part of [batch.baseOffset, batch.endOffset, batch.epoch, batch.id]) {
    chain = Math.imul(chain ^ part, 0x01000193)
    chain ^= chain >>> 13
  }
  return { offset: batch.endOffset, chain }
}

/** Completes a batch with the hash of the log up to and including it. */
export function chained(before: SimState, batch: Omit<SimBatch, 'chain'>): SimBatch {
  return { ...batch, chain: applyBatch(before, batch).chain }
}

/** The first batch of every initial voter's log. It contains the voter set. */
export function bootstrapBatch(voters: VoterSet): SimBatch {
  return chained(emptyState, {
    baseOffset: offset(0),
    endOffset: offset(1),
    epoch: 0 as SimBatch['epoch'],
    id: 0,
    voters,
  })
}

export function epochsOf(batches: readonly SimBatch[]): readonly EpochEntry[] {
  const entries: EpochEntry[] = []
  for (const { epoch, baseOffset } of batches) {
    if (entries.at(-1)?.epoch !== epoch) entries.push({ epoch, startOffset: baseOffset })
  }
  return entries
}

export function voterSetsOf(batches: readonly SimBatch[]): readonly VoterSetEntry[] {
  return batches.flatMap((batch) =>
    batch.voters === undefined ? [] : [{ offset: batch.baseOffset, voters: batch.voters }],
  )
}

/** Summarizes fetched batches for the Raft core. */
export function runOf(batches: readonly SimBatch[]): FetchedRange | undefined {
  const [first] = batches
  if (first === undefined) return undefined
  return {
    baseOffset: first.baseOffset,
    endOffset: batches.reduce<Offset>((_, batch) => batch.endOffset, first.endOffset),
    epochs: epochsOf(batches),
    voterSets: voterSetsOf(batches),
  }
}
