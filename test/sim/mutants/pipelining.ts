/** Mutants of pipelined transactions. */
import { type Mutant } from './mutant.ts'

const completer = 'src/log/coordinators/transaction-completer.ts'

export const pipeliningMutants: readonly Mutant[] = [
  {
    scenario: 'transactions',
    seedCountMax: 40,
    name: 'pipelining: the coordinator ignores the use of a grant',
    file: completer,
    find: "isPipelined && result === 'followed'",
    replacement: 'false',
  },
]
