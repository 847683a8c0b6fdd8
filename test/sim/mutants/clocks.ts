/** Mutants of timeouts and age calculations on hosts whose wall clocks jump forward and back. */
import { type Mutant } from './mutant.ts'

/** Each edit makes one calculation trust the wall clock alone. */
export const clockMutants: readonly Mutant[] = [
  {
    name: 'a node that starts with a wrong clock uses it',
    file: 'src/cluster/clock/core/node-time.ts',
    find: 'this.#isCorrected ? Math.floor(clusterMs) : hostMs',
    replacement: 'hostMs',
    scenario: 'cluster',
    seedCountMax: 100,
  },
]
