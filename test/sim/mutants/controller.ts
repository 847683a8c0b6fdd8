/** Planted bugs of the controller: who may lead and who is in the ISR. */
import { type Mutant } from './mutant.ts'

/** One edit each. */
export const controllerMutants: readonly Mutant[] = [
  {
    name: 'a late registration of an earlier process replaces the one in service',
    file: 'src/core/controller/cluster/register.ts',
    find: 'before?.isFenced === false &&',
    replacement: 'before?.isFenced === true &&',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/unit/engine/broker/late-registration.test.ts',
  },
  {
    name: 'a fenced broker stays in the ISR and goes on leading',
    file: 'src/core/controller/replication/eligibility.ts',
    find: 'return broker !== undefined && !broker.isFenced && !broker.inControlledShutdown',
    replacement: 'return broker !== undefined && !broker.inControlledShutdown',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a new leader leads under the epoch of the one before',
    file: 'src/core/metadata/delta/apply.ts',
    find: 'leaderEpoch: record.leader === undefined ? leaderEpoch : epochOf(leaderEpoch + 1),',
    replacement: 'leaderEpoch: epochOf(leaderEpoch),',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'any live replica is elected when the ISR is gone, whatever it misses',
    file: 'src/core/controller/election/unclean.ts',
    find: 'if (!ballot.allowsUnclean()) return undefined',
    replacement: '',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
  {
    name: 'replicas stay eligible although the ISR is large enough to commit without them',
    file: 'src/core/controller/replication/plan-change.ts',
    find: 'withIsr.length >= minIsr',
    replacement: 'withIsr.length < 0',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a live replica outside the ELR counts as eligible',
    file: 'src/core/controller/election/eligible.ts',
    find: 'elr.includes(replica) && isEligible(replica)',
    replacement: 'isEligible(replica)',
    scenario: 'cluster',
    seedCountMax: 50,
  },
  {
    name: 'a restarted broker keeps its leaderships and its place in every ISR',
    file: 'src/core/controller/cluster/register.ts',
    find: '  endPreviousLife(draft, request, uncleanLogs)\n',
    replacement: '',
    scenario: 'cluster',
    seedCountMax: 20,
  },
  {
    name: 'a partition leaves its old replicas when the first new one is in sync',
    file: 'src/core/controller/moves/completion.ts',
    find: 'const isWhole = missing.length === 0',
    replacement: 'const isWhole = missing.length < target.length',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
  {
    name: 'what a replica said before it left counts when it is back',
    file: 'src/core/controller/replication/plan-change.ts',
    find: '(leader !== before.leader || isLeft)',
    replacement: '(leader !== before.leader)',
    scenario: 'cluster',
    firstSeed: 20,
    seedCountMax: 10,
  },
  {
    name: 'the leader that a partition has left goes on serving',
    file: 'src/engine/broker/replicas.ts',
    find: '    if (this.#isPresent(this.#image)) this.#drop(hosted)\n',
    replacement: `    if (hosted.state.leader() !== undefined) return
    if (this.#isPresent(this.#image)) this.#drop(hosted)
`,
    scenario: 'cluster',
    firstSeed: 26,
    seedCountMax: 5,
  },
]
