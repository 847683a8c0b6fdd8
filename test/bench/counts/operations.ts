/** The operations whose work is counted. Each uses one partition with three replicas. */
import { Client } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { epoch, offset } from '../../../src/base/id.ts'
import { encodeBatch } from '../../../src/protocol/core/record/batch-writer.ts'
import { fetchApi, produceApi } from '../../../src/protocol/kafka/core/schemas/log.ts'
import { Notifier } from '../../../src/runtime/notifier.ts'
import { waitForTopic } from '../../processes/wait-for-metadata.ts'
import { TestKafkaClient } from '../../unit/protocol/kafka/test-kafka-client.ts'
import { connectCommitter } from '../offset-committer.ts'
import { type Work, type WorkCounter } from './work-counter.ts'

type Operation = (counter: WorkCounter) => Promise<Work>

/** Followers learn of a coordinator's last commit and replay its records within this time. */
const replayMs = 800

export const operations = {
  /** 48 records of 1 KiB from a Kafka client, with `acks=all`. */
  produce: async (counter) => {
    await using producer = await connectToLeader(counter, 'produce')
    return await counter.measure(async () => {
      await produce(producer, 'produce')
    })
  },
  /** The same request, and the waiting fetch of a Kafka client that it completes. */
  'produce and tail fetch': async (counter) => {
    await using producer = await connectToLeader(counter, 'tail')
    await using consumer = await TestKafkaClient.connect(
      present(producer.socket.remotePort, 'a port'),
    )
    let fetchOffset = 0
    return await counter.measure(async () => {
      const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1_048_576 }]
      const topics = [{ topic: 'tail', partitions }]
      consumer.send(fetchApi, 12, 1, { maxWaitMs: 20_000, minBytes: 1, sessionEpoch: -1, topics })
      await produce(producer, 'tail')
      const [fetched] = (await consumer.read(fetchApi, 12)).responses[0].partitions
      check('Fetch', fetched.errorCode)
      fetchOffset = fetched.highWatermark
    })
  },
  /** One offset from a Kafka client. */
  'offset commit': async (counter) => {
    await using leader = await connectToLeader(counter, 'commit')
    const port = present(leader.socket.remotePort, 'a port')
    await using committer = await connectCommitter(port, 'commit')
    return await counter.measure(committer.commit, replayMs)
  },
  /** The SDK commits 100 records of 1 KiB. */
  transaction: async (counter) => {
    await using client = new Client({ bootstrap: counter.running.bootstrap })
    await createTopic(client, 'transactions')
    const producer = client.producer({ transactionalId: 'counted' })
    const records = Array.from({ length: 100 }, () => ({ value: new Uint8Array(1024) }))
    return await counter.measure(async () => {
      await producer.transaction(async (tx) => tx.sendMany('transactions', records))
    }, replayMs)
  },
  /** The SDK sends a job of 100 bytes, and a waiting worker receives and acknowledges it. */
  'queue job': async (counter) => {
    await using client = new Client({ bootstrap: counter.running.bootstrap })
    await createTopic(client, 'jobs')
    const producer = client.producer({ lingerMs: 0 })
    const stop = new AbortController()
    const handled = new Notifier()
    const handle = (): void => {
      handled.notify()
    }
    const worker = client
      .queue('jobs', { group: 'workers', from: 'earliest' })
      .run(handle, { signal: stop.signal })
    try {
      return await counter.measure(async () => {
        const isHandled = handled.wait()
        await producer.send('jobs', { value: 'x'.repeat(100) })
        await Promise.race([isHandled, worker])
      }, replayMs)
    } finally {
      stop.abort()
      await worker
    }
  },
} satisfies Readonly<Record<string, Operation>>

async function createTopic(client: Client, topic: string): Promise<void> {
  await client.admin.createTopic(topic, { partitions: 1, replicationFactor: 3 })
  await waitForTopic(client, topic)
}

async function connectToLeader({ running }: WorkCounter, topic: string): Promise<TestKafkaClient> {
  await using client = new Client({ bootstrap: running.bootstrap })
  await createTopic(client, topic)
  const [{ leader }] = (await client.admin.describeTopic(topic)).partitions
  const node = running.status.nodes.find(({ id }) => id === leader)
  return await TestKafkaClient.connect(Number(node?.kafka?.split(':')[1]))
}

async function produce(client: TestKafkaClient, topic: string): Promise<void> {
  const record = { value: new Uint8Array(1024), timestampMs: Date.now() }
  const records = Array.from({ length: 48 }, () => record)
  const batch = encodeBatch({ records, baseOffset: offset(0), leaderEpoch: epoch(0) })
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: [batch] }] }]
  client.send(produceApi, 7, 1, { acks: -1, timeoutMs: 30_000, topicData })
  check('Produce', (await client.read(produceApi, 7)).responses[0].partitionResponses[0].errorCode)
}

function check(api: string, errorCode: number): void {
  if (errorCode !== 0) throw new Error(`${api} failed with error ${errorCode}.`)
}
