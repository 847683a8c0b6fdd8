/** Faults that stay unnoticed or are left in place. The plan always follows one with a second fault. */
import { type Client } from '../../../src/app/sdk/index.ts'
import { type ChaosCluster } from '../cluster/chaos-cluster.ts'
import { type Until } from '../until.ts'
import { type Fault } from './fault.ts'
import { type OperatorDeps } from './operator-faults.ts'

const limitMs = 30_000
const timeoutMs = 5000
const recordCount = 9
/** Large enough to leave the journal for a segment file within a second. */
const valueBytes = 100_000

/** An operator demotes a healthy broker, and forgets it. The run reinstates it when the step is over. */
export function demotion({ client: { admin }, until }: OperatorDeps): Fault {
  return async (_, { ids: [id = 0] }) => {
    await until(`${id} is demoted and leads nothing`, limitMs, async () => {
      await admin.demoteBroker(id, { timeoutMs })
      const { topics } = await admin.describeCluster({ topics: 'all', timeoutMs })
      const partitions = topics.flatMap((topic) => topic.partitions)
      return partitions.every(({ leader, isr }) => leader !== id || isr.length < 2) || undefined
    })
    return { forcesFailover: false, heal: async () => Promise.resolve(`${id} was demoted first`) }
  }
}

/**
 * Fills a plain and a compacted topic, and flips one bit in each of their replicas, each in another record. Any two
 * replicas then have all records between them, and none has them alone.
 */
export function corruption({ client, until }: OperatorDeps): Fault {
  let count = 0
  return async (cluster) => {
    count += 1
    const topics = ['delete', 'compact'].map((policy) => ({
      name: `aged-${policy}-${count}`,
      policy,
    }))
    await Promise.all(
      topics.map(async (topic) => fillAndCorrupt(topic, cluster, { client, until })),
    )
    return {
      forcesFailover: false,
      verify: async () => {
        await Promise.all(topics.map(async ({ name }) => expectIntact(name, { client, until })))
      },
      heal: async () =>
        Promise.resolve(`a bit was flipped in each replica of ${topics.length} topics`),
    }
  }
}

interface TopicDeps {
  readonly client: Client
  readonly until: Until
}

function markerOf(topic: string, index: number): string {
  return `<${topic} ${index}>`
}

function valueOf(topic: string, index: number): string {
  return markerOf(topic, index).padEnd(valueBytes, 'x')
}

async function fillAndCorrupt(
  { name, policy }: { readonly name: string; readonly policy: string },
  cluster: ChaosCluster,
  { client, until }: TopicDeps,
): Promise<void> {
  const config = { 'cleanup.policy': policy }
  const replicas = await until(`${name} is in sync`, limitMs, async () => {
    const options = { partitions: 1, replicationFactor: 3, config, ifNotExists: true, timeoutMs }
    await client.admin.createTopic(name, options)
    const { isr = [] } = (await client.admin.describeTopic(name)).partitions[0] ?? {}
    return isr.length === 3 ? isr : undefined
  })
  await using producer = client.producer({ compression: 'none' })
  for (let index = 0; index < recordCount; index++)
    await producer.send(name, { key: `key ${index}`, value: valueOf(name, index) })
  const flips = replicas.map(async (id, rank) => {
    const marker = markerOf(name, 3 * rank)
    await until(`${marker} is in a segment file of ${id}`, limitMs, async () =>
      (await cluster.flipBit(id, marker)) ? true : undefined,
    )
  })
  await Promise.all(flips)
}

/** The write comes last, because only a read reveals the corruption. */
async function expectIntact(topic: string, { client, until }: TopicDeps): Promise<void> {
  const values = await until(`all records of ${topic} are readable`, limitMs, async () => {
    await using consumer = client.consumer()
    const options = { until: 'end', signal: AbortSignal.timeout(2 * timeoutMs) } as const
    const found: string[] = []
    for await (const { value } of consumer.subscribe(topic, options))
      found.push(new TextDecoder().decode(value))
    return found
  })
  for (let index = 0; index < recordCount; index++)
    if (values[index] !== valueOf(topic, index))
      throw new Error(`${topic}@${index} is missing or changed, although it had intact copies`)
  await until(`${topic} accepts a record`, limitMs, async () => {
    await using producer = client.producer({ deliveryTimeoutMs: 2 * timeoutMs })
    return await producer.send(topic, { key: 'later', value: 'later' })
  })
}
