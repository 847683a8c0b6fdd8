/**
 * Runs one seed of the `transactions` scenario: under the faults of the cluster scenario, producers write in
 * transactions and a consumer group copies their records exactly once.
 */
import { type Random } from '../../../../src/base/random.ts'
import {
  shapeWithoutDeletion,
  type ClusterShape,
} from '../../../../src/testkit/sim/cluster-shape.ts'
import { withRacks } from '../cluster/racks.ts'
import { clusterScenario } from '../cluster/run-cluster-seed.ts'
import { type TransactionPlan, TransactionWorkload } from './transaction-workload.ts'

export interface TransactionsShape extends ClusterShape {
  readonly transactions: TransactionPlan
}

export const runTransactionsSeed = clusterScenario<TransactionsShape>({
  name: 'transactions',
  shapeOf: withRacks(transactionsShape),
  scenarioWorkload: (context, shape) => new TransactionWorkload(context, shape.transactions),
})

/** Timeouts and sessions are short, so that they expire during a run. */
export function transactionsShape(random: Random): TransactionsShape {
  const shape = shapeWithoutDeletion(random)
  const stream = random.fork('transactions')
  const sessionTimeoutMs = 500 + stream.below(2000)
  return {
    ...shape,
    settings: {
      ...shape.settings,
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': String(1 + stream.below(2)),
      'group.consumer.session.timeout.ms': String(sessionTimeoutMs),
      'group.consumer.heartbeat.interval.ms': String(50 + stream.below(sessionTimeoutMs / 3)),
    },
    partitionCounts: [],
    producerCount: 0,
    transactions: {
      ledger: { name: 'ledger', partitionCount: 1 + stream.below(3) },
      copies: { name: 'copies', partitionCount: 1 + stream.below(2) },
      writerCount: 1 + stream.below(3),
      copierCount: 1 + stream.below(2),
      transactionTimeoutMs: 500 + stream.below(2500),
      lifetimeMsMax: 1000 + stream.below(4000),
    },
  }
}
