/** The list of all simulator mutants, for `npm run sim -- --mutants` and `test/sim/mutants.test.ts`. */
import { assertionMutants } from './assertions.ts'
import { clockMutants } from './clocks.ts'
import { controllerMutants } from './controller.ts'
import { followerReadMutants } from './follower-reads.ts'
import { groupMutants } from './groups.ts'
import { guaranteeMutants } from './guarantees.ts'
import { idempotenceMutants } from './idempotence.ts'
import { pipeliningMutants } from './pipelining.ts'
import { scheduledMutants } from './scheduled.ts'
import { logLifecycleMutants } from './log-lifecycle.ts'
import { mirrorMutants } from './mirror.ts'
import { type Mutant } from './mutant.ts'
import { queueLimitMutants } from './queue-limits.ts'
import { queueMutants } from './queues.ts'
import { raftMutants } from './raft.ts'
import { recoveryMutants } from './recovery.ts'
import { replicaMutants } from './replica.ts'
import { snapshotMutants } from './snapshots.ts'
import { storageMutants } from './storage.ts'
import { streamsMutants } from './streams.ts'
import { tableMutants } from './tables.ts'
import { termMutants } from './term.ts'
import { backupMutants } from './backup.ts'
import { tieredMutants } from './tiered.ts'
import { transactionMutants } from './transactions.ts'
import { voterMutants } from './voters.ts'
import { leakMutants } from './leaks.ts'

const componentMutants: readonly Mutant[] = [
  ...raftMutants,
  ...voterMutants,
  ...snapshotMutants,
  ...storageMutants,
  ...controllerMutants,
  ...recoveryMutants,
  ...replicaMutants,
  ...followerReadMutants,
  ...logLifecycleMutants,
  ...idempotenceMutants,
  ...mirrorMutants,
  ...termMutants,
  ...groupMutants,
  ...queueMutants,
  ...queueLimitMutants,
  ...transactionMutants,
  ...pipeliningMutants,
  ...streamsMutants,
  ...tieredMutants,
  ...backupMutants,
  ...tableMutants,
  ...scheduledMutants,
  ...clockMutants,
  ...assertionMutants,
  ...leakMutants,
]

/** In execution order. */
export const mutants: readonly Mutant[] = [
  ...componentMutants,
  ...guaranteeMutants(componentMutants),
]
