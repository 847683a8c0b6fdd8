/**
 * The disk of one simulated quorum node: its election state, log, snapshots and commit mark. It tracks what is durable
 * separately from the writes in flight. A crash keeps a prefix of those writes, and possibly a prefix of the batches of
 * the next write.
 */
import { offset, type Epoch, type Offset } from '../../../../src/base/id.ts'
import { type Random } from '../../../../src/base/random.ts'
import { type ElectionState } from '../../../../src/cluster/raft/core/election-state.ts'
import { isSameSnapshot } from '../../../../src/cluster/raft/core/snapshots.ts'
import { type SimBatch, type SimSnapshot } from './sim-batch.ts'

type Write =
  | { readonly type: 'append'; readonly number: number; readonly batches: readonly SimBatch[] }
  | { readonly type: 'truncate'; readonly number: number; readonly endOffset: Offset }
  /** Empties the log, which then continues at offset `at`. */
  | { readonly type: 'restart'; readonly number: number; readonly at: Offset }
  | { readonly type: 'cut'; readonly number: number; readonly startOffset: Offset }

/** The commit mark: the position up to which the node has acknowledged its log. */
export interface SimMark {
  readonly epoch: Epoch
  readonly endOffset: Offset
}

/** The log, either in memory or on disk. */
interface Contents {
  readonly start: Offset
  readonly batches: readonly SimBatch[]
}

export class RaftDisk {
  #election: ElectionState | undefined
  #savingElection: ElectionState | undefined
  #durable: Contents
  #volatile: Contents
  #snapshots: readonly SimSnapshot[] = []
  #writes: Write[] = []
  #mark: SimMark | undefined
  /** Caches the full logs for `#durable` and `#volatile`, including the batches that exist only in snapshots. */
  #fullLogs: Partial<Record<'durable' | 'volatile', readonly SimBatch[] | undefined>> = {}

  constructor(first: readonly SimBatch[]) {
    this.#durable = { start: offset(0), batches: first }
    this.#volatile = this.#durable
  }

  election(): ElectionState | undefined {
    return this.#election
  }

  mark(): SimMark | undefined {
    return this.#mark
  }

  /** Returns the log start offset and the batches, including writes in flight. */
  contents(): Contents {
    return this.#volatile
  }

  /** Returns all snapshots, oldest first. */
  snapshots(): readonly SimSnapshot[] {
    return this.#snapshots
  }

  /** Returns the log as the process sees it, including writes in flight and the batches that snapshots cover. */
  log(): readonly SimBatch[] {
    this.#fullLogs.volatile ??= fullLogOf(this.#volatile, this.#snapshots)
    return this.#fullLogs.volatile
  }

  /** Returns the part of `log` that is certain to survive a power loss. */
  durable(): readonly SimBatch[] {
    this.#fullLogs.durable ??= fullLogOf(this.#durable, this.#snapshots)
    return this.#fullLogs.durable
  }

  beginSave(state: ElectionState): void {
    this.#savingElection = state
  }

  endSave(): void {
    this.#election = this.#savingElection
    this.#savingElection = undefined
  }

  /** Makes a snapshot durable, like the final rename of a real snapshot file. */
  saveSnapshot(snapshot: SimSnapshot): void {
    const others = this.#snapshots.filter((one) => !isSameSnapshot(one.id, snapshot.id))
    this.#snapshots = [...others, snapshot].sort(
      (left, right) => left.id.endOffset - right.id.endOffset,
    )
    this.#fullLogs = {}
  }

  /** Deletes the snapshots that end before `from`. */
  deleteSnapshots(from: Offset): void {
    this.#snapshots = this.#snapshots.filter(({ id }) => id.endOffset >= from)
    this.#fullLogs = {}
  }

  /** Corrupts the newest `count` snapshots. */
  corruptSnapshots(count: number): void {
    const from = this.#snapshots.length - count
    this.#snapshots = this.#snapshots.map((one, index) =>
      index >= from ? { ...one, isCorrupt: true } : one,
    )
    this.#fullLogs = {}
  }

  /** Starts a write. It is not durable until `sync`. */
  write(write: Write): void {
    this.#volatile = applyWrite(this.#volatile, write)
    this.#writes.push(write)
    const { volatile } = this.#fullLogs
    // Extends the cached log, to avoid rebuilding a thousand batches on each append.
    if (write.type === 'append' && volatile !== undefined) {
      this.#fullLogs.volatile = [...volatile, ...write.batches]
    } else this.#fullLogs.volatile = undefined
  }

  /** Makes all writes up to this number durable, in order. */
  sync(number: number): void {
    for (;;) {
      const write = this.#writes[0]
      if (write === undefined || write.number > number) return
      this.#writes.shift()
      this.#apply(write)
    }
  }

  /** Simulates a power loss: a random prefix of the writes in flight survives. */
  crash(random: Random): void {
    if (this.#savingElection !== undefined && random.chance(0.5)) this.endSave()
    this.#savingElection = undefined
    const kept = random.below(this.#writes.length + 1)
    const torn = this.#writes[kept]
    for (const write of this.#writes.slice(0, kept)) this.#apply(write)
    if (torn?.type === 'append') {
      const keptBatchCount = random.below(torn.batches.length + 1)
      this.#durable = applyWrite(this.#durable, {
        ...torn,
        batches: torn.batches.slice(0, keptBatchCount),
      })
    }
    this.#writes = []
    this.#volatile = this.#durable
    this.#fullLogs = {}
  }

  /** Simulates a faulty disk: synced batches are lost, although the commit mark still covers them. */
  loseSynced(random: Random): void {
    const { start, batches } = this.#durable
    const kept = (start === 0 ? 1 : 0) + random.below(Math.max(1, batches.length))
    this.#durable = { start, batches: batches.slice(0, kept) }
    this.#volatile = this.#durable
    this.#fullLogs = {}
  }

  /**
   * Makes a write durable. The commit mark advances with every write. It only moves back on the truncation of a log
   * that was not already shorter than the mark.
   */
  #apply(write: Write): void {
    const wasShort = isBelow(endOf(this.durable()), this.#mark)
    this.#durable = applyWrite(this.#durable, write)
    this.#fullLogs.durable = undefined
    const end = endOf(this.durable())
    const lowersMark = write.type === 'truncate' && !wasShort
    if (lowersMark || isBelow(this.#mark, end)) this.#mark = end
  }
}

function applyWrite({ start, batches }: Contents, write: Write): Contents {
  switch (write.type) {
    case 'append':
      return { start, batches: [...batches, ...write.batches] }
    case 'truncate':
      return { start, batches: batches.filter((batch) => batch.endOffset <= write.endOffset) }
    case 'restart':
      return { start: write.at, batches: [] }
    default: {
      const { startOffset } = write
      return { start: startOffset, batches: batches.filter((one) => one.endOffset > startOffset) }
    }
  }
}

/**
 * Returns all batches that a log and its snapshots represent. The result is empty if no valid snapshot reaches the log
 * start, because the entries are useless without the state before them.
 */
function fullLogOf(
  { start, batches }: Contents,
  snapshots: readonly SimSnapshot[],
): readonly SimBatch[] {
  const newest = snapshots.findLast((one) => !one.isCorrupt && one.id.endOffset >= start)
  if (newest === undefined) return start === 0 ? batches : []
  const { state } = newest
  const isFollowed =
    state.offset === start ||
    batches.some((one) => one.endOffset === state.offset && one.chain === state.chain)
  const later = isFollowed ? batches.filter((one) => one.baseOffset >= state.offset) : []
  return [...newest.batches, ...later]
}

function endOf(batches: readonly SimBatch[]): SimMark | undefined {
  const last = batches.at(-1)
  return last && { epoch: last.epoch, endOffset: last.endOffset }
}

function isBelow(left: SimMark | undefined, right: SimMark | undefined): boolean {
  if (left === undefined || right === undefined) return right !== undefined
  return (
    left.epoch < right.epoch || (left.epoch === right.epoch && left.endOffset < right.endOffset)
  )
}
