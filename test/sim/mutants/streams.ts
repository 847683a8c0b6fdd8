/** Mutants of stream processing. The results must equal those of a batch computation over the same input. */
import { type Mutant } from './mutant.ts'

const worker = 'src/features/streams/client/runtime/stream-thread.ts'
const defaults = { scenario: 'streams', seedCountMax: 20 } as const

export const streamsMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: 'stores are restored with the writes of aborted transactions',
    inGate: true,
    file: worker,
    find: "const isolation = 'committed'",
    replacement: "const isolation = 'uncommitted'",
  },
  {
    ...defaults,
    name: 'a task starts before its stores are restored',
    file: 'src/features/streams/client/state/store-restorer.ts',
    find: 'return (reader.position ?? -1) < (ends.get(store) ?? 0)',
    replacement: 'return (reader.position ?? 0) < (ends.get(store) ?? 0) * 0',
  },
  {
    ...defaults,
    name: 'a transaction omits the offsets of the records that it processed',
    file: 'src/features/streams/client/producer/transactional-writer.ts',
    find: 'open.transaction.commitOffsets(offsets)',
    replacement: '',
  },
  {
    ...defaults,
    name: 'the partitions of a closed task are never released',
    file: worker,
    find: `this.#taskOffsets.remove(index)
    this.#group.release(index)`,
    replacement: 'this.#taskOffsets.remove(index)',
  },
]
