/** Mutants of idempotent producers. The cluster simulation must detect a duplicated, lost or reordered record. */
import { type Mutant } from './mutant.ts'

const state = 'src/log/partitions/core/producers/producer-state.ts'
const producers = 'src/log/partitions/producer-state-manager.ts'
const defaults = { scenario: 'cluster', seedCountMax: 60 } as const

export const idempotenceMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a duplicate batch is appended again',
    firstSeed: 8,
    file: 'src/log/broker/handlers/produce-append.ts',
    find: `if (verdict.type === 'accept') return 'new'`,
    replacement: "if (verdict.type !== 'refuse') return 'new'",
  },
  {
    ...defaults,
    name: 'a new producer epoch is treated as the old one',
    file: state,
    find: 'if (append.producerEpoch > known.epoch)',
    replacement: 'if (append.producerEpoch > known.epoch + 99)',
  },
  {
    ...defaults,
    name: 'producer state is not loaded when a log is opened',
    file: producers,
    find: `      const state = this.#latestSnapshotState()
`,
    replacement: '      const state = new ProducerState(this.#log.endOffset(), true)\n',
  },
]
