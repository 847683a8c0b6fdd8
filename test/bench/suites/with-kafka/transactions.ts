/**
 * Benchmarks transactions of 100 records on three replicas, compared with Kafka's transactions and with the same writes
 * without transactions.
 */
import { runLoad } from '../../cases/sluice-side.ts'
import { javaProgram } from '../../kafka/java.ts'
import { createTopic } from '../../kafka/topics.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Suite } from '../../row.ts'
import { measureAlternating } from '../../alternate.ts'

const recordBytes = 1024
const chunkCount = 100
const producerCount = 16
const topics = { transaction: 'transactions', flush: 'flushes' } as const

type CommitMode = keyof typeof topics

/** Reports the records per second of 16 producers in one process, each running one transaction at a time. */
export const transactions: Suite = async ({ isQuick }) => {
  const [warmUpSeconds, seconds] = isQuick ? [1, 2] : [5, 8]
  const pairCount = isQuick ? 1 : 4
  await using clusters = await startClusterPair(3)
  const { ours, theirs } = clusters
  for (const server of [ours, theirs])
    for (const topic of Object.values(topics))
      await createTopic(server, topic, { flush: 'interval', replicas: 3 })
  const sluice = (mode: CommitMode) => async () => {
    const isTransactional = mode === 'transaction'
    const { recordsPerSecond } = await runLoad({
      bootstrap: ours.bootstrap,
      topic: topics[mode],
      work: { type: 'chunks', recordBytes, chunkCount, producerCount, isTransactional },
      warmUpSeconds,
      seconds,
      brokerPids: ours.pids,
    })
    return recordsPerSecond
  }
  const kafka = (mode: CommitMode) => async () => {
    const counts = [producerCount, chunkCount, recordBytes, warmUpSeconds, seconds].map(String)
    const args = [theirs.bootstrap, topics[mode], mode, ...counts]
    return Number((await javaProgram('Transactions', args)).stdout)
  }
  // The first comparison warms up only the transactions, and a cold baseline would flatter them in the second.
  if (!isQuick) for (let round = 0; round < 2; round++) await sluice('flush')()
  const title = `${chunkCount} × 1 KiB, three replicas`
  return [
    await measureAlternating(
      {
        name: `transactions of ${title}, vs Kafka`,
        unit: 'rec/s',
        goal: 1.2,
        ours: sluice('transaction'),
        theirs: kafka('transaction'),
      },
      pairCount,
    ),
    await measureAlternating(
      {
        name: `transactions of ${title}, vs plain flushes`,
        unit: 'rec/s',
        goal: 0.7,
        ours: sluice('transaction'),
        theirs: sluice('flush'),
      },
      pairCount,
    ),
  ]
}
