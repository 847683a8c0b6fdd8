/**
 * Compares Sluice's queue workers on Sluice with Kafka's share consumers on Kafka: 32 members of one share group, on 6
 * partitions with three replicas.
 */
import { runLoad } from '../../cases/sluice-side.ts'
import { javaProgram, type KafkaServer } from '../../kafka/java.ts'
import { producerPerformance } from '../../kafka/kafka-load.ts'
import { createTopic } from '../../kafka/topics.ts'
import { startClusterPair } from '../../cluster-pair.ts'
import { type Suite } from '../../row.ts'
import { measureAlternating } from '../../alternate.ts'

const topic = 'jobs'
const recordBytes = 100
const workerCount = 32
const limitSeconds = 180

/**
 * Reports records delivered and accepted per second. Kafka's producer fills both topics, so their batches are alike.
 */
export const queues: Suite = async ({ isQuick }) => {
  const recordCount = isQuick ? 600_000 : 3_000_000
  await using clusters = await startClusterPair(3)
  const { ours, theirs } = clusters
  const fill = async (server: KafkaServer): Promise<void> => {
    await createTopic(server, topic, { flush: 'interval', replicas: 3 })
    const filling = { topic, recordBytes, warmUpCount: 1, recordCount, limitSeconds }
    await producerPerformance(server, { ...filling, payload: 'file', properties: ['acks=all'] })
  }
  await Promise.all([fill(ours), fill(theirs)])
  const sluice = async (): Promise<number> => {
    const work = { type: 'queue', recordBytes, recordCount, workerCount } as const
    const spec = { bootstrap: ours.bootstrap, topic, work, brokerPids: ours.pids }
    return (await runLoad({ ...spec, warmUpSeconds: 0, seconds: 60 })).recordsPerSecond
  }
  const kafka = async (): Promise<number> => {
    const args = [theirs.bootstrap, topic, String(workerCount), String(recordCount)]
    return Number((await javaProgram('ShareWorkers', args, limitSeconds)).stdout)
  }
  const name = `${workerCount} queue workers on 6 partitions, ${recordBytes} B, vs Kafka's share consumer`
  return [
    await measureAlternating(
      { name, unit: 'rec/s', goal: 2, ours: sluice, theirs: kafka },
      isQuick ? 1 : 3,
    ),
  ]
}
