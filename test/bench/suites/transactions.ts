/**
 * Benchmarks transactions of 100 records on three replicas, compared with Kafka's transactions and with the same writes
 * without transactions.
 */
import { runLoad } from '../cases/sluice-side.ts'
import { javaProgram } from '../kafka/java.ts'
import { createTopic } from '../kafka/topics.ts'
import { startRivals } from '../rivals.ts'
import { type Suite } from '../row.ts'
import { byTurns } from '../turns.ts'

const recordBytes = 1024
const chunkCount = 100
const producerCount = 16
const topics = { transaction: 'transactions', flush: 'flushes' } as const

type Ending = keyof typeof topics

/** Reports the records per second of 16 producers in one process, each running one transaction at a time. */
export const transactions: Suite = async ({ isQuick }) => {
  const [warmUpSeconds, seconds] = isQuick ? [1, 2] : [5, 8]
  const pairCount = isQuick ? 1 : 3
  await using rivals = await startRivals(3)
  const { ours, theirs } = rivals
  for (const server of [ours, theirs])
    for (const topic of Object.values(topics))
      await createTopic(server, topic, { flush: 'interval', replicas: 3 })
  const sluice = (ending: Ending) => async () => {
    const isTransactional = ending === 'transaction'
    const { recordsPerSecond } = await runLoad({
      bootstrap: ours.bootstrap,
      topic: topics[ending],
      work: { type: 'chunks', recordBytes, chunkCount, producerCount, isTransactional },
      warmUpSeconds,
      seconds,
      brokerPids: ours.pids,
    })
    return recordsPerSecond
  }
  const kafka = (ending: Ending) => async () => {
    const counts = [producerCount, chunkCount, recordBytes, warmUpSeconds, seconds].map(String)
    const args = [theirs.bootstrap, topics[ending], ending, ...counts]
    return Number((await javaProgram('Transactions', args)).stdout)
  }
  const title = `${chunkCount} × 1 KiB, three replicas`
  return [
    await byTurns(
      {
        name: `transactions of ${title}, vs Kafka`,
        unit: 'rec/s',
        goal: 1.2,
        ours: sluice('transaction'),
        theirs: kafka('transaction'),
      },
      pairCount,
    ),
    await byTurns(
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
