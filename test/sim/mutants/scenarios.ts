/** Mutants of the simulator's own faults, checkers and waits. Each makes a scenario report a false violation. */
import { type Mutant } from './mutant.ts'

const streamsDefaults = {
  scenario: 'streams',
  seedCountMax: 1,
  stagedIn: 'test/unit/sim/streams/streams-workload.test.ts',
  file: 'src/sim/streams/streams-workload.ts',
} as const
const reassignmentDefaults = {
  scenario: 'cluster',
  seedCountMax: 1,
  stagedIn: 'test/unit/sim/cluster/reassignments.test.ts',
  file: 'src/sim/cluster/reassignments.ts',
} as const
const raftDefaults = {
  scenario: 'raft',
  seedCountMax: 1,
  stagedIn: 'test/sim/raft-seeds.test.ts',
} as const

/** All edit the simulator, except one that prolongs a transaction beyond the scenario's timeout. */
export const scenarioMutants: readonly Mutant[] = [
  {
    ...streamsDefaults,
    name: 'the scenario stops the application before its input is read',
    find: 'this.#unread(input) ??',
    replacement: '',
  },
  {
    ...streamsDefaults,
    name: 'the scenario does not end the input with acknowledged records',
    find: 'for (const topic of [lefts, rights])',
    replacement: 'for (const topic of [])',
  },
  {
    ...reassignmentDefaults,
    name: 'the scenario leaves the replication throttles on after healing',
    find: 'async close(): Promise<void> {',
    replacement: 'async close(): Promise<void> { return;',
  },
  {
    ...reassignmentDefaults,
    name: 'the scenario tries only once to remove the replication throttles',
    find: 'if (!(cause instanceof SluiceError)) throw cause',
    replacement: 'throw cause',
  },
  {
    scenario: 'streams',
    seedCountMax: 1,
    name: "a new coordinator times out a transaction by its predecessor's wall clock",
    stagedIn: 'test/integration/engine/client/producer/transaction-clock-skew.test.ts',
    file: 'src/core/coordinator/transaction/transaction-state-machine.ts',
    find: 'ageOf(id, known.startedAtMs) >= known.timeoutMs',
    replacement: 'nowMs - known.startedAtMs >= known.timeoutMs',
  },
  {
    scenario: 'cluster',
    seedCountMax: 1,
    name: "the scenario counts a node's downtime toward the time allowed to detect its bit rot",
    stagedIn: 'test/unit/sim/cluster/fault-schedule.test.ts',
    file: 'src/sim/cluster/fault-schedule.ts',
    find: 'disk.flipBit(path, position, this.#rotRandom.below(8))',
    replacement: `disk.flipBit(path, position, this.#rotRandom.below(8))
      const { scheduler } = this.#cluster
      const foundAtMs = scheduler.nowMs() + 3 * this.#shape.rot.scrubMs
      this.isScrubComplete = () => scheduler.nowMs() > foundAtMs`,
  },
  {
    ...raftDefaults,
    name: 'the scenario corrupts both snapshots of a Raft node',
    file: 'src/sim/raft/raft-corruption.ts',
    find: ' && disk.snapshots().at(-2)?.isCorrupt !== true',
    replacement: '',
  },
  {
    ...raftDefaults,
    name: 'the scenario corrupts the only snapshot of a Raft node that is installing it',
    file: 'src/sim/raft/raft-corruption.ts',
    find: 'victim.raft()?.status().logStartOffset ?? 0',
    replacement: '0',
  },
  {
    ...raftDefaults,
    name: 'the checker blames a Raft node for following a deposed leader although no commit counted that node',
    file: 'src/sim/raft/raft-checker.ts',
    find: 'if (epoch < (this.#committedIn.get(lost) ?? 0)) return',
    replacement: '',
  },
  {
    name: 'the mirror checker reads the logs of a node that is stopping',
    file: 'src/sim/mirror/mirror-workload.ts',
    find: '!isStopping() && ',
    replacement: '',
    scenario: 'mirror',
    seedCountMax: 1,
    stagedIn: 'test/unit/sim/mirror/mirror-workload.test.ts',
  },
]
