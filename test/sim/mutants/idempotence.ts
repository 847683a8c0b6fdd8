/** Mutants of idempotent producers. The cluster simulation must detect a duplicated, lost or reordered record. */
import { type Mutant } from './mutant.ts'

const state = 'src/core/replica/producer-state.ts'
const producers = 'src/engine/partitions/producer-state-manager.ts'
const defaults = { scenario: 'cluster', seedCountMax: 60 } as const

/** Edits of the broker's producer state. */
export const idempotenceMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'a follower does not track the producers of replicated batches, so failover loses their state',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: `    this.appendTimes.appended(endBefore, times)
    this.producers.appended(batches)`,
    replacement: `    this.appendTimes.appended(endBefore, times)
    const headers = batches.headers.map((header) => ({ ...header, producerId: -1 }))
    this.producers.appended({ ...batches, headers })`,
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/broker/idempotence.test.ts',
  },
  {
    ...defaults,
    name: 'a duplicate batch is appended again',
    firstSeed: 8,
    file: 'src/engine/broker/handlers/produce-append.ts',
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
    name: 'an out-of-order sequence number is accepted',
    file: state,
    find: '?? outOfOrder(append, next)',
    replacement: `?? { type: 'accept' }`,
    stagedIn: 'test/integration/engine/broker/idempotence.test.ts',
  },
  {
    ...defaults,
    name: 'producer state is not rebuilt after a truncation',
    file: producers,
    find: `    this.#generation += 1
    this.#state = undefined`,
    replacement: '    this.#state?.skipTo(this.#log.endOffset())',
    stagedIn: 'test/integration/engine/partitions/producer-state-manager.test.ts',
  },
  {
    ...defaults,
    name: 'producer state is not loaded when a log is opened',
    file: producers,
    find: `      const state = this.#latestSnapshotState()
`,
    replacement: '      const state = new ProducerState(this.#log.endOffset(), true)\n',
  },
  {
    name: 'transactions after a corrupt range are not loaded',
    file: producers,
    find: 'Math.min(range.next, this.#log.endOffset())',
    replacement: 'this.#log.endOffset()',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/partitions/producer-state-manager.test.ts',
  },
  {
    name: 'a producer snapshot that the log does not have is treated as saved',
    file: producers,
    find: 'isStored && this.#savedEnd',
    replacement: '(isStored || !isStored) && this.#savedEnd',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/partitions/producer-state-manager.test.ts',
  },
  {
    name: 'the last stable offset can be below the log start offset',
    file: producers,
    find: 'Math.max(start, Math.min(stable',
    replacement: 'Math.max(start * 0, Math.min(stable',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/broker/replication/replica-transactions.test.ts',
  },
]
