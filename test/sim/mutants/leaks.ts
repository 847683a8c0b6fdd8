/** Mutants that leak memory, which only the `year` scenario detects. */
import { type Mutant } from './mutant.ts'

export const leakMutants: readonly Mutant[] = [
  {
    name: 'leak: a broker remembers every deleted tiered topic',
    file: 'src/features/tiered-storage/broker/tiered/remote-log-manager.ts',
    find: 'this.#deletedAtMs.delete(topicId)',
    replacement: 'continue',
    scenario: 'year',
    seedCountMax: 2,
  },
  {
    name: 'leak: a log directory keeps the journal that it scanned during recovery',
    file: 'src/log/storage/recovery/recovery.ts',
    find: 'lifecycleOf(options, guard)',
    replacement: 'new Lifecycle(ports.telemetry, (_, cause) => guard.fail(cause))',
    scenario: 'year',
    seedCountMax: 2,
  },
  {
    name: 'leak: a broker keeps the fetchers, sessions and connection of every removed broker',
    file: 'src/log/broker/replicas/replica-manager.ts',
    find: 'this.#deps.onBrokerRemoved(id)',
    replacement: 'continue',
    scenario: 'year',
    seedCountMax: 2,
  },
  {
    name: 'leak: the segment table keeps the list of contents of a deleted file',
    file: 'src/log/storage/files/segment-removal.ts',
    find: '(row) => rows.push(remove(row))',
    replacement: '() => undefined',
    scenario: 'year',
    seedCountMax: 2,
  },
]
