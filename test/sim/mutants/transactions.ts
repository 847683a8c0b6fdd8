/** Planted bugs of transactions: readers of committed records must see each whole, once, or not at all. */
import { type Mutant } from './mutant.ts'

const machine = 'src/core/coordinator/transaction/transactions.ts'
const ofPartition = 'src/core/replica/transactions.ts'
const offsets = 'src/core/coordinator/group/offsets.ts'
const found = { scenario: 'transactions', seedCountMax: 20 } as const

/** In the coordinator, in the partitions, and where offsets of groups wait for the end. */
export const transactionMutants: readonly Mutant[] = [
  {
    ...found,
    seedCountMax: 3,
    name: 'readers of committed records get those of aborted transactions',
    inGate: true,
    file: 'src/core/replica/hide-aborted.ts',
    find: 'return aborted.length === 0 ? slices',
    replacement: 'return aborted.length >= 0 ? slices',
  },
  {
    ...found,
    name: 'the last stable offset is the high watermark',
    file: ofPartition,
    find: 'return offset(stable)',
    replacement: 'return offset(Math.max(stable, highWatermark))',
  },
  {
    ...found,
    name: 'aborted transactions are forgotten at a restart',
    file: ofPartition,
    find: 'transactions.#aborted = [...aborted]',
    replacement: 'transactions.#aborted = aborted.slice(0, 0)',
  },
  {
    ...found,
    name: 'a partition takes records of a transaction that its coordinator knows nothing of',
    file: 'src/engine/partitions/transaction-entrance.ts',
    find: 'return outcome.ok ? undefined : outcome',
    replacement: 'return outcome === undefined ? outcome : undefined',
  },
  {
    ...found,
    name: 'a new coordinator does not see to the ends that were decided before it',
    file: 'src/engine/coordinator/transaction-coordinator.ts',
    find: 'for (const each of ending.ok ? ending.value : []) this.#end(seat, each)',
    replacement: '',
  },
  {
    ...found,
    name: 'a producer whose transaction timed out goes on in its epoch',
    file: machine,
    find: `(epoch === 'same' ? 0 : 1)`,
    replacement: `(epoch === 'next' ? 1 : 0)`,
  },
  {
    ...found,
    name: 'a producer that begins under an id gets the epoch of the one before',
    file: machine,
    find: ': { producerEpoch: known.producerEpoch + 1 }',
    replacement: ': { producerEpoch: known.producerEpoch }',
  },
  {
    ...found,
    name: 'an open transaction is never aborted for taking too long',
    file: machine,
    find: 'ageOf(id, known.startedAtMs) >= known.timeoutMs',
    replacement: 'ageOf(id, known.startedAtMs) >= known.timeoutMs * 1000',
    stagedIn: 'test/unit/engine/client/clocks.test.ts',
  },
  {
    ...found,
    name: 'the offsets that a transaction brings count at once',
    file: offsets,
    find: `if (transaction === undefined) records.push({ type: 'offset', ...placed })`,
    replacement: `if (transaction !== null) records.push({ type: 'offset', ...placed })`,
  },
  {
    ...found,
    name: 'the offsets of an aborted transaction count',
    file: offsets,
    find: 'if (!isCommit || value === undefined) return [forgotten]',
    replacement: 'if (value === undefined) return [forgotten]',
  },
  {
    ...found,
    name: 'a marker is answered before it is on the other replicas',
    file: 'src/engine/broker/handlers/write-transaction-markers.ts',
    find: `until: 'committed'`,
    replacement: `until: 'durable'`,
    firstSeed: 107,
    seedCountMax: 60,
  },
  {
    ...found,
    name: 'whoever takes a partition over does not wait for a transaction that has its offset',
    file: 'src/engine/client/group/stable-offsets.ts',
    find: 'if (outcome.ok && refusals.length === 0) return',
    replacement: 'if (outcome.ok) return',
    firstSeed: 22,
  },
  {
    ...found,
    firstSeed: 22,
    seedCountMax: 5,
    name: 'a consumer goes on behind the records of a transaction that failed',
    file: 'src/engine/client/group/transactional-offsets.ts',
    find: 'this.#parts.startAgain(this.#work.map(({ partition }) => partition))',
    replacement: '',
  },
  {
    ...found,
    name: 'the reply to any change sends the markers of an end that is not committed',
    file: 'src/engine/coordinator/transaction-coordinator.ts',
    find: 'value !== undefined && isEnding(value)',
    replacement: 'value !== undefined',
    stagedIn: 'test/unit/engine/coordinator/transaction-coordinator.test.ts',
  },
  {
    ...found,
    name: 'a coordinator that was replaced long ago lets the next transaction begin',
    file: 'src/engine/coordinator/transaction-coordinator.ts',
    find: 'ports.clock.nowMs() < atMs + leaseMs',
    replacement: 'ports.clock.nowMs() >= atMs',
    stagedIn: 'test/unit/engine/coordinator/transaction-coordinator.test.ts',
  },
  {
    ...found,
    name: 'a transaction commits though `sendMany` has refused a record',
    file: 'src/engine/client/transaction.ts',
    find: 'this.#sent.push(sent)\n    await sent',
    replacement: 'await sent',
    stagedIn: 'test/unit/engine/client/transactions.test.ts',
  },
  {
    ...found,
    name: 'a transaction that brought nothing asks for its commit',
    file: 'src/engine/client/transaction.ts',
    find: 'isCommitAsked = hasSent() ||',
    replacement: 'isCommitAsked = transaction.isUsed || hasSent() ||',
    stagedIn: 'test/unit/engine/client/transactions.test.ts',
  },
]
