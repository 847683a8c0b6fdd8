/** Mutants that only a simulation of a complete cluster can detect. */
import { type Mutant } from './mutant.ts'

export const clusterMutants: readonly Mutant[] = [
  {
    // The two offsets differ only when a leader loses its role with writes in flight and then follows the new leader.
    name: "the leader counts a follower's fetch offset instead of its durable offset",
    file: 'src/engine/broker/replication/replica-fetch-sessions.ts',
    find: 'const { durableOffset, logStartOffset, highWatermark } = position',
    replacement: 'const { fetchOffset: durableOffset, logStartOffset, highWatermark } = position',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/broker/replication/replication.test.ts',
  },
]
