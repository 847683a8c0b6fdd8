/** Mutants of the controller: broker registration, leader election and ISR membership. */
import { type Mutant } from './mutant.ts'

export const controllerMutants: readonly Mutant[] = [
  {
    name: 'a fenced broker stays in the ISR and keeps its leaderships',
    file: 'src/cluster/controller/core/replication/eligibility.ts',
    find: 'return broker !== undefined && !broker.isFenced && !broker.inControlledShutdown',
    replacement: 'return broker !== undefined && !broker.inControlledShutdown',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a leader change does not increment the leader epoch',
    file: 'src/cluster/metadata/core/delta/apply.ts',
    find: 'leaderEpoch: record.leader === undefined ? leaderEpoch : epochOf(leaderEpoch + 1),',
    replacement: 'leaderEpoch: epochOf(leaderEpoch),',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'an unclean election happens although it is disabled',
    file: 'src/cluster/controller/core/election/unclean.ts',
    find: 'if (!election.allowsUnclean()) return undefined',
    replacement: '',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
  {
    name: 'the ELR is not cleared when the ISR reaches min.insync.replicas',
    file: 'src/cluster/controller/core/replication/plan-change.ts',
    find: 'withIsr.length >= minIsr',
    replacement: 'withIsr.length < 0',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a live replica outside the ELR is treated as eligible',
    file: 'src/cluster/controller/core/election/election.ts',
    find: 'elr.includes(replica) && isEligible(replica)',
    replacement: 'isEligible(replica)',
    scenario: 'cluster',
    seedCountMax: 50,
  },
  {
    name: 'a restarted broker keeps its leaderships and ISR memberships',
    file: 'src/cluster/controller/core/cluster/register.ts',
    find: `  endPreviousIncarnation(draft, request, uncleanLogs)
`,
    replacement: '',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a reassignment completes as soon as the first new replica is in sync',
    file: 'src/cluster/controller/core/replication/plan-change.ts',
    find: 'const isReady = missing.length === 0 && (keepsAll || isVerified)',
    replacement: 'const isReady = missing.length < target.length',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
  {
    name: 'the leader epoch is kept when a replica is removed, so its stale progress counts if it returns',
    file: 'src/cluster/controller/core/replication/plan-change.ts',
    find: '(leader !== before.leader || isReplicaRemoved)',
    replacement: '(leader !== before.leader)',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
]
