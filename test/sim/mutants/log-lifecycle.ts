/** Mutants of a log's lifecycle: retention, deletion, log directory moves and corruption on disk. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'cluster', seedCountMax: 20 } as const

export const logLifecycleMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a follower advances its log start offset past the committed records',
    firstSeed: 2,
    file: 'src/log/replication/follower-writer.ts',
    find: 'const start = Math.min(fetched.logStartOffset, log.endOffset())',
    replacement: 'const start = fetched.logStartOffset > log.startOffset() ? log.endOffset() : 0',
  },
  {
    ...defaults,
    name: 'a follower keeps records that its leader deleted, so failover restores them',
    file: 'src/log/replication/follower-writer.ts',
    find: 'await update.hosted.startAt(start)',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a log switches directories while appends are in progress',
    file: 'src/log/partitions/log-move-manager.ts',
    find: `await hosted
      .whilePaused(async () => switchOver(move, future))
      .finally(move.onUnpaused)`,
    replacement: 'await switchOver(move, future)',
  },
]
