/** Mutants of restore points. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'backup', seedCountMax: 20 } as const
const staged = { ...defaults, stagedIn: 'test/integration/engine/backup/restore-points.test.ts' }
const partial = { ...defaults, stagedIn: 'test/integration/engine/backup/partial-points.test.ts' }

export const backupMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'restore point: commits continue during the cut',
    file: 'src/engine/coordinator/transaction-coordinator.ts',
    find: 'request.isCommit && this.#pause?.isActive() === true',
    replacement: 'false',
  },
  {
    ...staged,
    name: 'restore point: compaction continues during the upload',
    file: 'src/engine/backup/broker-cut.ts',
    find: 'this.uncopied.add(hosted)',
    replacement: 'void 0',
  },
  {
    ...staged,
    name: 'restore point: a compacted increment extends the earlier copy',
    file: 'src/engine/backup/partition-copier.ts',
    find: 'isIncrement && firstGap(block.run, from) !== undefined',
    replacement: 'false',
  },
  {
    ...staged,
    name: 'restore point: records that were deleted during the upload are ignored',
    file: 'src/engine/backup/partition-copier.ts',
    find: 'hasLostRecords = true',
    replacement: 'void 0',
  },
  {
    ...staged,
    name: 'restore point: a leader change does not end the backoff',
    file: 'src/engine/backup/backup-manager.ts',
    find: 'idleMs >= afterLeaderChangeMs',
    replacement: 'false',
  },
  {
    ...defaults,
    name: 'partial restore point: expiry drops the last restore point of a missing topic',
    file: 'src/core/backup/series.ts',
    find: 'one === complete || lastPoints.has(one.name)',
    replacement: 'false',
  },
  {
    ...partial,
    name: 'partial restore point: a unit is split',
    file: 'src/core/backup/partial-point.ts',
    find: 'ownership.unitOf(name)',
    replacement: '[name]',
  },
  {
    ...partial,
    name: 'partial restore point: transactions without a coordinator are included',
    file: 'src/engine/backup/broker-cut.ts',
    find: 'hosted.producers.hasTransactionFrom(stable)',
    replacement: 'false',
  },
]
