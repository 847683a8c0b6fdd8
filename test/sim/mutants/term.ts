/**
 * Mutants of the replicated state machine loop that every coordinator runs on. The `counters` scenario, which keeps
 * counters in a compacted partition, detects most of them.
 */
import { type Mutant } from './mutant.ts'

export const termMutants: readonly Mutant[] = [
  {
    name: 'a read returns before the state that it saw is committed',
    inGate: true,
    firstSeed: 17,
    file: 'src/log/state-machine/leader-term.ts',
    find: 'if (this.#newest === undefined) request.respond(',
    replacement: 'if (this.#newest === undefined || this.#newest.bytes >= 0) request.respond(',
    scenario: 'counters',
    seedCountMax: 5,
  },
  {
    name: 'a write is acknowledged before it is replicated',
    file: 'src/log/state-machine/leader-term.ts',
    find: 'committed.then(complete, () => {',
    replacement: 'Promise.resolve(true).then(complete); committed.catch(() => {',
    scenario: 'counters',
    firstSeed: 1000,
    seedCountMax: 10,
  },
  {
    name: 'a state machine keeps its state after a truncation below its replayed offset',
    file: 'src/log/state-machine/state-machine-replica.ts',
    find: 'if (!log.canResumeFrom(this.#end, this.#epoch)) this.#reset()',
    replacement: 'if (!log.canResumeFrom(this.#end, this.#epoch)) this.#end = log.endOffset()',
    scenario: 'counters',
    seedCountMax: 20,
  },
]
