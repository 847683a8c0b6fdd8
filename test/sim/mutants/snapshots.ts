/** Mutants of Raft snapshots: deleting the log's prefix, and replicas that start from a snapshot. */
import { type Mutant } from './mutant.ts'

const core = 'src/cluster/raft/core'
const defaults = { scenario: 'raft', seedCountMax: 200 } as const

export const snapshotMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'the epoch of the entry before the log start offset is forgotten',
    file: `${core}/snapshots.ts`,
    find: 'return new EpochHistory([before, ...rest.entries()])',
    replacement: 'return rest',
  },
  {
    ...defaults,
    name: 'the leader sends entries instead of a snapshot to a follower whose last epoch predates the log start',
    file: `${core}/quorum-state.ts`,
    find: 'fetchOffset < endOffset || lastFetchedEpoch < epoch',
    replacement: 'fetchOffset < endOffset',
  },
  {
    ...defaults,
    name: 'log entries are deleted before a snapshot covers them',
    file: `${core}/snapshots.ts`,
    find: 'if (mayTrim && oldest !== undefined && this.#kept.length >= keptCount) this.#start = oldest',
    replacement: `if (mayTrim && oldest !== undefined)
      this.#start = { ...oldest, endOffset: offset(oldest.endOffset + 1) }`,
  },
  {
    ...defaults,
    name: 'an older snapshot that completes late moves the log start offset back',
    file: `${core}/snapshots.ts`,
    find: 'if (taken.endOffset <= (this.newest()?.endOffset ?? this.#start.endOffset)) return',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a replica continues its log from a snapshot that is beyond the log end offset',
    firstSeed: 812,
    seedCountMax: 10,
    file: `${core}/raft-start.ts`,
    find: 'newest.endOffset <= endOffset &&',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a replica that lost the snapshot before its log starts without it',
    file: `${core}/raft-start.ts`,
    find: 'return startOffset > 0',
    replacement: 'return startOffset < 0',
  },
  {
    ...defaults,
    name: 'the entire log is treated as committed after a restart',
    file: `${core}/quorum-state.ts`,
    find: 'this.#highWatermark = this.#snapshots.newest()?.endOffset ?? offset(0)',
    replacement: 'this.#highWatermark = endOffset',
  },
  {
    ...defaults,
    name: 'the voter set of an installed snapshot is ignored',
    file: `${core}/quorum-state.ts`,
    find: 'this.#voters = new VoterHistory([voterSetAt(snapshot, voters)])',
    replacement: 'voterSetAt(snapshot, voters)',
  },
]
