/** Mutants that a node's own assertions detect, as they would in production. The simulator reports them as `DEFECT`. */
import { type Mutant } from './mutant.ts'

export const assertionMutants: readonly Mutant[] = [
  {
    name: 'assertion: the ELR keeps the members of the ISR',
    file: 'src/cluster/controller/core/replication/plan-change.ts',
    find: 'id !== intent.unclean && !withIsr.includes(id)',
    replacement: 'id !== intent.unclean',
    scenario: 'recovery',
    seedCountMax: 5,
  },
  {
    name: 'assertion: a member acquires its whole target at once',
    file: 'src/log/coordinators/core/group/reconcile.ts',
    find: 'const free = filterPartitions(missing, isFree)',
    replacement: 'const free = missing',
    scenario: 'groups',
    seedCountMax: 5,
  },
  {
    name: 'assertion: every transaction completes as committed',
    file: 'src/log/coordinators/core/transaction/transaction-state-machine.ts',
    find: "known.state === 'prepare-commit' ? 'complete-commit' : 'complete-abort'",
    replacement: "'complete-commit'",
    scenario: 'transactions',
    seedCountMax: 5,
  },
  {
    name: 'assertion: a broker keeps applying images to a replica that was reassigned away',
    file: 'src/log/broker/replicas/replica-manager.ts',
    find: 'if (hosted !== undefined) this.#handleReassigned(hosted)',
    replacement: 'if (hosted !== undefined) this.#replayPartition(image, topic, hosted)',
    scenario: 'cluster',
    firstSeed: 26,
    seedCountMax: 10,
  },
  {
    name: 'assertion: Streams commits offsets without flushing its stores',
    file: 'src/features/streams/client/runtime/stream-thread.ts',
    find: 'for (const [, task] of active) task.commit()',
    replacement: '',
    scenario: 'streams',
    seedCountMax: 2,
  },
  {
    name: 'assertion: a sweep spares no restore point of the head',
    file: 'src/features/tiered-storage/broker/backup/sweep-series.ts',
    find: '[name, ...document.groups]',
    replacement: 'document.groups',
    scenario: 'backup',
    seedCountMax: 2,
  },
]
