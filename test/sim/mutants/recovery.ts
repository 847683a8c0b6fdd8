/** Mutants of leader elections after disk loss, and of `sluice quorum recover`. */
import { type Mutant } from './mutant.ts'

export const recoveryMutants: readonly Mutant[] = [
  {
    name: 'recovery: the lost brokers keep their leaderships and ISR memberships',
    file: 'src/node/recover-quorum.ts',
    find: 'recoveredImage(known, areLossesKnown ? lostBrokers : [])',
    replacement: 'known',
    scenario: 'recovery',
    seedCountMax: 12,
  },
]
