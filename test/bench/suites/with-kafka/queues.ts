/**
 * Compares Sluice's queue workers on Sluice with Kafka's share consumers on Kafka: 32 members of one share group, on 6
 * partitions with three replicas.
 */
import { type Release } from '../../../rolling/releases.ts'
import { releasedLoad, startReleasedServer } from '../../cases/released-side.ts'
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
 * With a `release`, the baseline is that release's brokers and workers.
 */
export function queues(release: Release | undefined, pairCount: number): Suite {
  return async ({ isQuick }) => {
    const recordCount = isQuick ? 600_000 : 3_000_000
    const baselineLoad = release && (await releasedLoad(release))
    await using clusters = await startClusterPair(
      3,
      release && (async (nodeCount) => startReleasedServer(release, nodeCount)),
    )
    const { ours, theirs } = clusters
    await Promise.all([fill(ours, recordCount), fill(theirs, recordCount)])
    const baseline = release?.name ?? "Kafka's share consumer"
    const comparison = {
      name: `${workerCount} queue workers on 6 partitions, ${recordBytes} B, vs ${baseline}`,
      unit: 'rec/s',
      goal: release === undefined ? 2 : 1,
      ours: async () => sdkWorkers(runLoad, ours, recordCount),
      theirs: async () =>
        baselineLoad === undefined
          ? shareConsumers(theirs, recordCount)
          : sdkWorkers(baselineLoad, theirs, recordCount),
    }
    return [await measureAlternating(comparison, pairCount)]
  }
}

async function fill(server: KafkaServer, recordCount: number): Promise<void> {
  await createTopic(server, topic, { flush: 'interval', replicas: 3 })
  const filling = { topic, recordBytes, warmUpCount: 1, recordCount, limitSeconds }
  await producerPerformance(server, { ...filling, payload: 'file', properties: ['acks=all'] })
}

async function sdkWorkers(
  load: typeof runLoad,
  { bootstrap, pids }: KafkaServer,
  recordCount: number,
): Promise<number> {
  const work = { type: 'queue', recordBytes, recordCount, workerCount } as const
  const spec = { bootstrap, topic, work, brokerPids: pids, warmUpSeconds: 0, seconds: 60 }
  return (await load(spec)).recordsPerSecond
}

async function shareConsumers(server: KafkaServer, recordCount: number): Promise<number> {
  const args = [server.bootstrap, topic, String(workerCount), String(recordCount)]
  return Number((await javaProgram('ShareWorkers', args, limitSeconds)).stdout)
}
