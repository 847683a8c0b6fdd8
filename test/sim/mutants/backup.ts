/** Mutants of restore points. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'backup', seedCountMax: 20 } as const

export const backupMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'restore point: commits continue during the cut',
    file: 'src/log/coordinators/transaction-coordinator.ts',
    find: 'request.isCommit && this.#pause?.isActive() === true',
    replacement: 'false',
  },
  {
    ...defaults,
    name: 'partial restore point: expiry drops the last restore point of a missing topic',
    file: 'src/features/tiered-storage/core/backup/series.ts',
    find: 'one === complete || lastPoints.has(one.name)',
    replacement: 'false',
  },
]
