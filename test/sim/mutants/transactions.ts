/**
 * Mutants of transactions. A `read_committed` consumer must see each transaction completely and once, or not at all.
 */
import { type Mutant } from './mutant.ts'

const stateMachine = 'src/log/coordinators/core/transaction/transaction-state-machine.ts'
const partitionTransactions = 'src/log/partitions/core/producers/transactions.ts'
const defaults = { scenario: 'transactions', seedCountMax: 20 } as const

export const transactionMutants: readonly Mutant[] = [
  {
    ...defaults,
    seedCountMax: 3,
    name: 'read_committed consumers receive records of aborted transactions',
    inGate: true,
    file: 'src/log/partitions/core/producers/hide-aborted.ts',
    find: 'return aborted.length === 0 ? slices',
    replacement: 'return aborted.length >= 0 ? slices',
  },
  {
    ...defaults,
    name: 'the last stable offset equals the high watermark',
    file: partitionTransactions,
    find: 'return offset(stable)',
    replacement: 'return offset(Math.max(stable, highWatermark))',
  },
  {
    ...defaults,
    name: 'aborted transactions are forgotten on restart',
    file: partitionTransactions,
    find: 'transactions.#aborted = [...aborted]',
    replacement: 'transactions.#aborted = aborted.slice(0, 0)',
  },
  {
    ...defaults,
    name: 'a partition accepts records of a transaction that the coordinator has not verified',
    file: 'src/log/partitions/transaction-verifier.ts',
    find: 'return outcome.ok ? undefined : outcome',
    replacement: 'return outcome === undefined ? outcome : undefined',
  },
  {
    ...defaults,
    name: 'a new coordinator does not complete the commits and aborts that its predecessor prepared',
    file: 'src/log/coordinators/transaction-completer.ts',
    find: 'for (const each of ending.ok ? ending.value : []) this.start(shard, each)',
    replacement: '',
  },
  {
    ...defaults,
    name: 'a transaction timeout does not bump the producer epoch',
    file: stateMachine,
    find: `(epoch === 'same' ? 0 : 1)`,
    replacement: `(epoch === 'next' ? 1 : 0)`,
  },
  {
    ...defaults,
    name: "a new producer for a transactional ID gets its predecessor's epoch",
    file: stateMachine,
    find: 'known.producerEpoch + (isBumped ? 0 : 1)',
    replacement: 'known.producerEpoch + (isBumped ? 0 : 0)',
  },
  {
    ...defaults,
    name: 'a fenced producer takes its transactional ID back',
    file: 'src/log/coordinators/core/transaction/transaction-state-machine.ts',
    find: 'if (current !== undefined && !isCurrentInstance(current, known))',
    replacement: 'if (current !== undefined && current.producerId !== known.producerId)',
  },
  {
    ...defaults,
    firstSeed: 22,
    seedCountMax: 5,
    name: 'a consumer does not rewind to the records of a failed transaction',
    file: 'src/client/group/transactional-offsets.ts',
    find: 'this.#deps.restartFromCommitted(this.#ranges.map(({ partition }) => partition))',
    replacement: '',
  },
]
