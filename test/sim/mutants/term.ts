/** Planted bugs of the loop on which every coordinator runs: counters on a compacted partition show them. */
import { type Mutant } from './mutant.ts'

/** Edits of `engine/term` and of what it needs of a partition. */
export const termMutants: readonly Mutant[] = [
  {
    name: 'a read is answered before the commit of what it was decided from',
    inGate: true,
    firstSeed: 17,
    file: 'src/engine/term/term.ts',
    find: 'if (this.#newest === undefined || this.#newest.isSettled) read()',
    replacement: 'if (this.#newest === undefined || this.#newest.bytes >= 0) read()',
    scenario: 'counters',
    seedCountMax: 5,
  },
  {
    name: 'a change is answered before it is on the other replicas',
    file: 'src/engine/term/term.ts',
    find: 'committed.then(settle, () => {',
    replacement: 'Promise.resolve(true).then(settle); committed.catch(() => {',
    scenario: 'counters',
    firstSeed: 1000,
    seedCountMax: 10,
  },
  {
    name: 'a machine goes on after a cut below what it replayed',
    file: 'src/engine/term/machine-replica.ts',
    find: 'if (!log.goesOnFrom(this.#end, this.#epoch)) this.#forget()',
    replacement: 'if (!log.goesOnFrom(this.#end, this.#epoch)) this.#end = log.endOffset()',
    scenario: 'counters',
    seedCountMax: 20,
  },
  {
    name: 'a leader answers reads that its followers have not confirmed',
    file: 'src/engine/term/term.ts',
    find: 'if (!made.isRead || mayBeOld || confirm === undefined) return outcome',
    replacement: 'if (!made.isRead || !mayBeOld || confirm === undefined) return outcome',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/term/newest-reads.test.ts',
  },
  {
    name: 'a leader answers reads though it may have been replaced unheard of',
    file: 'src/engine/broker/standing.ts',
    find: "return this.#state === 'running' && nowMs < this.#sessionEndsAtMs",
    replacement: 'return this.isServing() && nowMs > 0',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/term/newest-reads.test.ts',
  },
  {
    name: 'a coordinator takes its seat over records that came back and are not committed',
    file: 'src/engine/term/machine-replica.ts',
    find: ' && log.highWatermark() >= upTo',
    replacement: '',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/term/records-back.test.ts',
  },
]
