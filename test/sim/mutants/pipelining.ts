/** Mutants of pipelined transactions. Most need a fault within one marker's replication, so a test stages them. */
import { type Mutant } from './mutant.ts'

const staged = {
  scenario: 'transactions',
  seedCountMax: 1,
  stagedIn: 'test/integration/engine/coordinator/pipelined-transactions.test.ts',
} as const
const markers = 'src/engine/broker/handlers/write-transaction-markers.ts'
const verifier = 'src/engine/partitions/transaction-verifier.ts'
const grants = 'src/engine/partitions/pipeline-grants.ts'
const completer = 'src/engine/coordinator/transaction-completer.ts'

export const pipeliningMutants: readonly Mutant[] = [
  {
    ...staged,
    name: 'pipelining: a resent marker is acknowledged before its commit if the next transaction follows it',
    file: markers,
    find: "present(next, 'the next transaction').first",
    replacement: 'hosted.log.startOffset()',
  },
  {
    ...staged,
    name: 'pipelining: a new leader reports no next transaction before its followers have truncated',
    file: markers,
    find: 'leader.mayHaveDivergentFollower()',
    replacement: 'false',
  },
  {
    ...staged,
    name: 'pipelining: a grant outlives its marker’s commit',
    file: markers,
    find: 'if (grant !== undefined) verifier.grants.revoke(hosted, marker.producerId)',
    replacement: '',
  },
  {
    ...staged,
    name: 'pipelining: a grant outlives a resent marker',
    file: markers,
    find: 'deps.verifier.grants.revoke(hosted, producerId)',
    replacement: '',
  },
  {
    ...staged,
    name: 'pipelining: a resent marker ignores a write that waits for validation',
    file: markers,
    find: 'deps.verifier.hasPendingWrite(hosted, marker, marker.pipelinedTransactionalId)',
    replacement: 'false',
  },
  {
    ...staged,
    name: 'pipelining: a grant admits any transactional ID',
    file: grants,
    find: 'grant?.transactionalId !== writer.transactionalId',
    replacement: 'grant === undefined',
  },
  {
    ...staged,
    name: 'pipelining: a grant admits an earlier epoch',
    file: grants,
    find: 'if (grant.producerEpoch !== writer.producerEpoch) return false',
    replacement: '',
  },
  {
    ...staged,
    name: 'pipelining: waiting records are appended in a later leader epoch',
    file: verifier,
    find: 'leaderEpochOf(hosted) !== seenEpoch',
    replacement: 'false',
  },
  {
    scenario: 'transactions',
    seedCountMax: 40,
    name: 'pipelining: the coordinator ignores the use of a grant',
    file: completer,
    find: "isPipelined && result === 'followed'",
    replacement: 'false',
  },
  {
    ...staged,
    name: 'pipelining: requests do not wait for a pipelined marker',
    file: completer,
    find: '!this.#pipelined.has(transactionalId)',
    replacement: 'true',
  },
  {
    ...staged,
    name: 'pipelining: a marker shares its request with another partition',
    file: 'src/engine/coordinator/marker-writer.ts',
    find: 'sender.isSingleAttempt === true',
    replacement: 'false',
  },
  {
    ...staged,
    name: 'pipelining: an unverified write under another ID counts as the next transaction',
    file: verifier,
    find: 'write.transactionalId === owner',
    replacement: 'true',
  },
]
