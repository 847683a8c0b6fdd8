/** Mutants of Iceberg tables. */
import { type Mutant } from './mutant.ts'

const defaults = { scenario: 'tables', seedCountMax: 30 } as const

export const tableMutants: readonly Mutant[] = [
  {
    ...defaults,
    name: "a table's new writer skips the fencing write",
    file: 'src/features/tables/broker/owned-table.ts',
    find: 'await this.#write(found, takenOver(this.#baseOf(found, policy), this.#term.epoch))',
    replacement:
      'this.#owned = { ...found, metadata: { ...found.metadata, epoch: this.#term.epoch } }',
  },
  {
    ...defaults,
    name: "retention and compaction pass a table's offsets",
    inGate: true,
    file: 'src/features/tables/broker/table-holds.ts',
    find: 'const { table } = this.#holdOf(hosted.topicId)',
    replacement: 'let table; return limit',
  },
  {
    ...defaults,
    name: 'a table reads the records of aborted transactions',
    file: 'src/features/tables/broker/topic-reader.ts',
    find: "isolation: 'committed' as const,",
    replacement: "isolation: 'uncommitted' as const,",
  },
  {
    ...defaults,
    name: "a table's sweep ignores all snapshots but the current one",
    file: 'src/features/tables/broker/manifest-files.ts',
    find: 'for (const snapshot of snapshots) {',
    replacement: 'for (const snapshot of snapshots.slice(-1)) {',
  },
]
