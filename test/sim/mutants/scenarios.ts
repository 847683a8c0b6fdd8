/** Planted bugs at the end of a seed, when the faults are over: each makes a scenario report results or replicas as missing. */
import { type Mutant } from './mutant.ts'

const ofStreams = {
  scenario: 'streams',
  seedCountMax: 1,
  stagedIn: 'test/unit/sim/streams/streams-work.test.ts',
  file: 'src/sim/streams/streams-work.ts',
} as const
const ofMoves = {
  scenario: 'cluster',
  seedCountMax: 1,
  stagedIn: 'test/unit/sim/reassignments.test.ts',
  file: 'src/sim/cluster/reassignments.ts',
} as const

/** Planted into the scenarios themselves, and one into a wait that outlasts their patience. */
export const scenarioMutants: readonly Mutant[] = [
  {
    ...ofStreams,
    name: 'the scenario stops the application before its input is read',
    find: 'this.#unread(input) ??',
    replacement: '',
  },
  {
    ...ofStreams,
    name: 'the scenario does not end the input with acknowledged records',
    find: 'for (const topic of [lefts, rights])',
    replacement: 'for (const topic of [])',
  },
  {
    ...ofMoves,
    name: 'the scenario leaves the throttles on after healing',
    find: 'async close(): Promise<void> {',
    replacement: 'async close(): Promise<void> { return;',
  },
  {
    ...ofMoves,
    name: 'the scenario tries only once to lift the throttles',
    find: 'if (!(cause instanceof SluiceError)) throw cause',
    replacement: 'throw cause',
  },
  {
    scenario: 'streams',
    seedCountMax: 1,
    name: 'a new coordinator times a transaction by the wall clock of the one before',
    stagedIn: 'test/unit/engine/client/coordinator-clocks.test.ts',
    file: 'src/core/coordinator/transaction/transactions.ts',
    find: 'ageOf(id, known.startedAtMs) >= known.timeoutMs',
    replacement: 'nowMs - known.startedAtMs >= known.timeoutMs',
  },
]
