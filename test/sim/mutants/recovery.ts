/** Mutants of leader elections after disk loss, and of `sluice quorum recover`. */
import { type Mutant } from './mutant.ts'

const scripted = { scenario: 'recovery', seedCountMax: 1 } as const
const inOutage = { ...scripted, stagedIn: 'test/integration/engine/node/disk-loss.test.ts' }
const inMove = {
  ...scripted,
  stagedIn: 'test/integration/engine/broker/storage/unreported-directory.test.ts',
}

export const recoveryMutants: readonly Mutant[] = [
  {
    name: 'recovery: the lost brokers keep their leaderships and ISR memberships',
    file: 'src/engine/node/recover-quorum.ts',
    find: 'recoveredImage(known, areLossesKnown ? lostBrokers : [])',
    replacement: 'known',
    scenario: 'recovery',
    seedCountMax: 12,
  },
  {
    name: 'recovery: a replica on a replaced disk wins while the survivor is down',
    file: 'src/core/controller/election/unclean.ts',
    find: 'isBestWiped: best?.isWiped === true,',
    replacement: 'isBestWiped: false,',
    ...inOutage,
  },
  {
    name: 'recovery: an unclean election picks the first replica, not the longest log',
    file: 'src/core/controller/election/unclean.ts',
    find: 'const best = longest(logs)',
    replacement: 'const best = logs.find((each) => !each.isWiped) ?? logs[0]',
    ...inOutage,
  },
  {
    name: 'recovery: a stale ELR member leads before a broker that was declared lost can register',
    file: 'src/core/controller/election/after-recovery.ts',
    find: 'const elrGraceMs = 3000',
    replacement: 'const elrGraceMs = 0',
    ...inOutage,
  },
  {
    name: 'recovery: producer IDs that the lost controllers handed out are reused',
    file: 'src/core/controller/cluster/recovery.ts',
    find: 'image.nextProducerId + producerIdStep',
    replacement: 'image.nextProducerId',
    ...inOutage,
  },
  {
    name: 'recovery: a late heartbeat names a directory that the log has left',
    file: 'src/core/controller/cluster/heartbeat.ts',
    find: 'partitionEpoch !== undefined && partitionEpoch !== registration.partitionEpoch',
    replacement: 'false',
    ...inMove,
  },
  {
    name: 'recovery: a returning replica uses its old log in another directory',
    file: 'src/engine/broker/replica-manager.ts',
    find: 'if (this.#directoryOf(this.#image, log) !== log.directory().directoryId) return true',
    replacement: '',
    ...inMove,
  },
  {
    name: 'rollback: an ELR member leads although its log is in doubt',
    file: 'src/core/controller/election/eligible.ts',
    find: '.filter(election.isVerified)',
    replacement: '',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/node/disk-rollback.test.ts',
  },
  {
    name: 'rollback: a rolled-back voter and a lagging one elect a leader',
    file: 'src/core/raft/rollback-guard.ts',
    find: 'soundCount < majorityCount',
    replacement: 'false',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/node/disk-rollback.test.ts',
  },
  {
    name: 'rollback: a follower truncates committed records',
    file: 'src/engine/broker/replication/diverged-replicas.ts',
    find: 'from >= upTo',
    replacement: 'true',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/node/disk-rollback.test.ts',
  },
  {
    name: 'rollback: a rolled-back compacted log misses tombstones',
    file: 'src/engine/broker/replication/partition-update.ts',
    find: 'mayMissTombstones !== true',
    replacement: 'fetchOffset >= 0',
    scenario: 'cluster',
    seedCountMax: 1,
    stagedIn: 'test/integration/engine/node/disk-rollback.test.ts',
  },
]
