/** Planted bugs of snapshots: a log that is cut, and replicas that begin with a snapshot. */
import { type Mutant } from './mutant.ts'

const core = 'src/core/raft'
const found = { scenario: 'raft', seedCountMax: 200 } as const

/** Each breaks one rule. */
export const snapshotMutants: readonly Mutant[] = [
  {
    ...found,
    name: 'the epoch of the entry before the start of a cut log is forgotten',
    file: `${core}/snapshots.ts`,
    find: 'return new EpochHistory([before, ...rest.entries()])',
    replacement: 'return rest',
  },
  {
    ...found,
    name: 'the leader sends entries to a follower whose log ends in an older epoch than the cut log begins with',
    file: `${core}/quorum-state.ts`,
    find: 'fetchOffset < endOffset || lastFetchedEpoch < epoch',
    replacement: 'fetchOffset < endOffset',
  },
  {
    ...found,
    name: 'a log is cut before there is a snapshot of what goes',
    file: `${core}/snapshots.ts`,
    find: 'if (mayCut && oldest !== undefined && this.#kept.length >= keptCount) this.#start = oldest',
    replacement: `if (mayCut && oldest !== undefined)
      this.#start = { ...oldest, endOffset: offset(oldest.endOffset + 1) }`,
  },
  {
    ...found,
    name: 'an older snapshot that is ready late moves the start of the log back',
    file: `${core}/snapshots.ts`,
    find: 'if (taken.endOffset <= (this.newest()?.endOffset ?? this.#start.endOffset)) return',
    replacement: '',
  },
  {
    ...found,
    name: 'a replica goes on from a snapshot that its log does not reach',
    firstSeed: 812,
    seedCountMax: 10,
    file: `${core}/raft-start.ts`,
    find: 'newest.endOffset <= endOffset &&',
    replacement: '',
  },
  {
    ...found,
    name: 'a replica that lost the state before its log goes on without it',
    file: `${core}/raft-start.ts`,
    find: 'return startOffset > 0',
    replacement: 'return startOffset < 0',
  },
  {
    ...found,
    name: 'after a start everything in the log counts as committed',
    file: `${core}/quorum-state.ts`,
    find: 'this.#highWatermark = this.#snapshots.newest()?.endOffset ?? offset(0)',
    replacement: 'this.#highWatermark = endOffset',
  },
  {
    ...found,
    name: 'the voters of a snapshot are not taken over',
    file: `${core}/quorum-state.ts`,
    find: 'this.#voters = new VoterHistory([voterSetAt(snapshot, voters)])',
    replacement: 'voterSetAt(snapshot, voters)',
  },
  {
    ...found,
    name: 'the state that came last is installed, whichever snapshot is named',
    file: 'src/engine/quorum/snapshot-receiver.ts',
    find: ' && isSameSnapshot(last.id, id)',
    replacement: '',
    stagedIn: 'test/unit/engine/quorum/snapshots.test.ts',
  },
]
