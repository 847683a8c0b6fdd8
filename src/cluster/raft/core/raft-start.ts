/**
 * The state that a quorum node starts with, and the choice of the snapshot that its log continues from (KIP-630). The
 * driver reads the inputs from disk.
 */
import { offset, type ClusterId, type Epoch, type Offset } from '../../../base/id.ts'
import { type Random } from '../../../base/random.ts'
import { type Endpoint } from '../../../protocol/core/api/endpoint.ts'
import { type ReplicaKey, type SnapshotId } from '../../../protocol/core/api/quorum.ts'
import { type EpochEntry, type EpochHistory } from '../../../protocol/core/record/epoch-history.ts'
import { type ElectionState } from './election-state.ts'
import { type RaftTimes } from './adaptive-timeouts.ts'
import { logBeginning } from './snapshots.ts'
import { type VoterSetEntry } from './voter-set.ts'
import { type RollbackGuard } from './rollback-guard.ts'

/** The state of the log at startup. */
export interface RaftLog {
  /** The log start offset, with the epoch of the preceding entry. Default: offset 0. */
  readonly start?: SnapshotId
  /** The durable local snapshots, oldest first. Default: none. */
  readonly snapshots?: readonly SnapshotId[]
  readonly endOffset: Offset
  readonly epochs: readonly EpochEntry[]
  /** The newest snapshot's voter set (see `voterSetAt`), followed by the later ones in the log. */
  readonly voterSets: readonly VoterSetEntry[]
  /** The commit mark: the end of what this node acknowledged. A node with a shorter log may not vote. */
  readonly mark?: { readonly epoch: Epoch; readonly endOffset: Offset }
}

export interface RaftStart {
  readonly clusterId: ClusterId
  readonly local: ReplicaKey
  /** The address of this node's controller listener. */
  readonly localEndpoint?: Endpoint
  /** `controller.quorum.bootstrap.servers`: the addresses that a voter may move to. */
  readonly listedAddresses?: readonly Pick<Endpoint, 'host' | 'port'>[]
  readonly saved?: ElectionState
  readonly log: RaftLog
  readonly times: RaftTimes
  readonly random: Random
  /** It outlives this instance, because a disk is rolled back only between processes. Without it, the log is trusted. */
  readonly guard?: RollbackGuard
}

/** The log and snapshots that a replica finds on its disk. */
export interface StoredLog {
  readonly startOffset: Offset
  readonly endOffset: Offset
  readonly epochs: EpochHistory
  /** The snapshots that are not known to be corrupt, oldest first. */
  readonly snapshots: readonly SnapshotId[]
}

/** How the stored log relates to the stored snapshots. */
export type LogStart =
  /** The log continues from the newest snapshot. `start` and `snapshots` are as in `RaftLog`. */
  | {
      readonly type: 'whole'
      readonly start: SnapshotId
      readonly snapshots: readonly SnapshotId[]
    }
  /** The log ends before the newest snapshot or diverges from it, because an installation was interrupted. */
  | { readonly type: 'superseded'; readonly by: SnapshotId }
  /** No snapshot reaches the log start offset, so the state must be fetched from the leader. */
  | { readonly type: 'lost' }

/** Chooses the snapshot that the log continues from. */
export function planStart({ startOffset, endOffset, epochs, snapshots }: StoredLog): LogStart {
  const usable = snapshots.filter((one) => one.endOffset >= startOffset)
  const newest = usable.at(-1)
  if (newest === undefined) {
    return startOffset > 0
      ? { type: 'lost' }
      : { type: 'whole', start: logBeginning, snapshots: [] }
  }
  const isAtStart = newest.endOffset === startOffset
  const epochThere = epochs.epochAt(offset(newest.endOffset - 1))
  const isInLog = newest.endOffset <= endOffset && (isAtStart || epochThere === newest.epoch)
  if (!isInLog) return { type: 'superseded', by: newest }
  const start = startOffset === 0 ? logBeginning : (usable[0] ?? newest)
  return { type: 'whole', start, snapshots: usable }
}
