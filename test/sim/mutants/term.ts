/**
 * Mutants of the replicated state machine loop that every coordinator runs on. The `counters` scenario, which keeps
 * counters in a compacted partition, detects most of them.
 */
import { type Mutant } from './mutant.ts'

/** Edits of `test/integration/engine/state-machine`, its users, and the parts of partitions and `engine/runtime` that it depends on. */
export const termMutants: readonly Mutant[] = [
  {
    name: 'a read returns before the state that it saw is committed',
    inGate: true,
    firstSeed: 17,
    file: 'src/engine/state-machine/leader-term.ts',
    find: 'if (this.#newest === undefined) read()',
    replacement: 'if (this.#newest === undefined || this.#newest.bytes >= 0) read()',
    scenario: 'counters',
    seedCountMax: 5,
  },
  {
    name: 'a write is acknowledged before it is replicated',
    file: 'src/engine/state-machine/leader-term.ts',
    find: 'committed.then(complete, () => {',
    replacement: 'Promise.resolve(true).then(complete); committed.catch(() => {',
    scenario: 'counters',
    firstSeed: 1000,
    seedCountMax: 10,
  },
  {
    name: 'a state machine keeps its state after a truncation below its replayed offset',
    file: 'src/engine/state-machine/state-machine-replica.ts',
    find: 'if (!log.canResumeFrom(this.#end, this.#epoch)) this.#reset()',
    replacement: 'if (!log.canResumeFrom(this.#end, this.#epoch)) this.#end = log.endOffset()',
    scenario: 'counters',
    seedCountMax: 20,
  },
  {
    name: 'a leader serves reads without confirmation from its followers',
    file: 'src/engine/state-machine/leader-term.ts',
    find: 'if (!observed.isRead || allowsStale || confirmLeadership === undefined) return outcome',
    replacement:
      'if (!observed.isRead || !allowsStale || confirmLeadership === undefined) return outcome',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/linearizable-reads.test.ts',
  },
  {
    name: 'a leader serves reads after its broker session may have expired',
    file: 'src/engine/broker/registration-state.ts',
    find: "return this.#state === 'running' && nowMs < this.#sessionEndsAtMs",
    replacement: 'return this.isServing() && nowMs > 0',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/linearizable-reads.test.ts',
  },
  {
    name: 'a coordinator loads its shard over recovered records that are not committed',
    file: 'src/engine/state-machine/state-machine-replica.ts',
    find: ' && log.highWatermark() >= upTo',
    replacement: '',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/restored-records.test.ts',
  },
  {
    name: 'a follower with a full disk does not confirm reads',
    file: 'src/engine/partitions/hosted-partition.ts',
    find: "this.log.directory().state() === 'full' && isCompacted(this.config()) && !this.#isDropped",
    replacement: 'false',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/linearizable-reads.test.ts',
  },
  {
    name: 'listing groups waits for an unresponsive follower',
    file: 'src/engine/coordinator/group-coordinator.ts',
    find: 'const listed = await service.value.executeUnconfirmed(',
    replacement: 'const listed = await service.value.execute(',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/stale-listings.test.ts',
  },
  {
    name: 'listing transactions waits for an unresponsive follower',
    file: 'src/engine/coordinator/transaction-reports.ts',
    find: `      allowsStale: true,
`,
    replacement: '',
    scenario: 'transactions',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/stale-listings.test.ts',
  },
  {
    name: 'a task that arrives late at a semaphore overtakes a waiting one',
    file: 'src/engine/runtime/semaphore.ts',
    find: 'this.#runAndRelease(work).then(',
    replacement: 'Promise.resolve().then(() => this.#runAndRelease(work)).then(',
    scenario: 'groups',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/runtime/primitives.test.ts',
  },
  {
    name: 'records recovered by reopening a log are not committed until the next append',
    file: 'src/engine/broker/replica-manager.ts',
    find: `leader.advanceHighWatermark()
      this.#deps.announcer.partitionChanged(hosted)`,
    replacement: '',
    scenario: 'counters',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/state-machine/restored-records.test.ts',
  },
]
