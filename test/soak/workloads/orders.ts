/**
 * The topic `orders`, and the three kinds of groups that process it: a consumer group, an exactly-once copier and an
 * exactly-once Streams application. Their members are replaced all the time, each with new connections.
 */
import { serde, StreamsApp, StreamsBuilder } from '../../../src/features/streams/sdk/index.ts'
import { Progression } from '../checkers/progression.ts'
import { newClient, sleep, type Soak, type Workload } from '../soak.ts'
import { follow, LedgerTopic, readerOptions, textTopic, writerOptions } from './ledger-topic.ts'

const partitionCount = 3
const memberLifeMs = 120_000

export const orders: Workload = async (soak) => {
  const topic = await LedgerTopic.create(soak, {
    topic: 'orders',
    partitionCount,
    paddingBytes: 100,
  })
  const producer = soak.worker.producer({ ...writerOptions, compression: 'gzip' })
  const sent = soak.findings.activity('records acknowledged in orders')
  soak.writer('orders', 1000, async (random) => {
    sent(await topic.send(producer, random.below(partitionCount), 1 + random.below(16)))
  })
  consumeInGroup(soak, topic)
  await Promise.all([copyExactlyOnce(soak, topic), countInStreams(soak, topic)])
}

function consumeInGroup(soak: Soak, topic: LedgerTopic): void {
  const group = 'readers'
  soak.groups.push(group)
  const cursor = topic.cursor('the consumer group', { mayRedeliver: true })
  const commits = soak.findings.activity('offset commits of the consumer group')
  const committed = new Map<number, number>()
  const member = async (signal: AbortSignal): Promise<void> => {
    /** The committed offsets at the time of each assignment. */
    const floors = new Map<number, number>()
    await using client = newClient(soak.cluster, 'worker')
    await using consumer = client.consumer({
      ...readerOptions,
      group,
      onEvent: ({ type, partitions }) => {
        if (type !== 'assigned') return
        for (const { partition } of partitions) floors.set(partition, committed.get(partition) ?? 0)
      },
    })
    for await (const batch of consumer.batches(topic.handle, { signal })) {
      const { partition, baseOffset, nextOffset } = batch
      const floor = floors.get(partition) ?? 0
      if (baseOffset < floor) {
        const message = `a member read orders-${partition}@${baseOffset}, below the committed offset ${floor}`
        soak.findings.violate('G4', message)
      }
      for (const record of batch) cursor.see(record)
      if (!(await batch.commit())) continue
      committed.set(partition, Math.max(nextOffset, committed.get(partition) ?? 0))
      commits()
    }
  }
  for (const index of [1, 2]) soak.reader(`group member ${index}`, member, lifeOf(soak))
}

async function copyExactlyOnce(soak: Soak, topic: LedgerTopic): Promise<void> {
  const [group, copies] = ['copiers', textTopic('copies')]
  soak.groups.push(group)
  await soak.createTopic(copies.name, 1)
  const cursor = topic.cursor('the exactly-once copy', { isCopy: true })
  follow(soak, copies, ({ value, offset }) => {
    cursor.see({ value, offset })
  })
  const copier = async (signal: AbortSignal): Promise<void> => {
    await using client = newClient(soak.cluster, 'worker')
    await using producer = client.producer({ transactionalId: 'copier' })
    await using consumer = client.consumer({ ...readerOptions, group })
    const options = { signal, recordCountMax: 500, waitMsMax: 8000 }
    for await (const batch of consumer.batches(topic.handle, options))
      await producer.transaction(async (transaction) => {
        transaction.commitOffsets(consumer)
        await transaction.sendMany(
          copies,
          Array.from(batch, ({ value }) => ({ value })),
        )
      })
  }
  soak.reader('copier', copier, lifeOf(soak))
}

/** The application repartitions the orders by their partition, and emits each one with its running count. */
async function countInStreams(soak: Soak, topic: LedgerTopic): Promise<void> {
  const [applicationId, counts] = ['counter', textTopic('counts')]
  soak.groups.push(applicationId)
  await soak.createTopic(counts.name, 1)
  const builder = new StreamsBuilder()
  builder
    .stream(topic.handle)
    .groupBy((value) => value.slice(0, 1), { key: serde.string })
    .aggregate(
      () => '0',
      (state, value) => `${Number.parseInt(state) + 1}:${value}`,
      { store: 'counts', value: serde.string },
    )
    .toStream()
    .to(counts)
  const topology = builder.build()
  const cursor = topic.cursor('the Streams application', { isCopy: true })
  const progressions = Array.from(
    { length: partitionCount },
    (_, key) =>
      new Progression(`the count of ${key}`, { step: 1, start: 0 }, soak.findings.violate),
  )
  follow(soak, counts, ({ value: output, offset }) => {
    const [count, value = ''] = output.split(':')
    cursor.see({ value, offset })
    progressions[Number.parseInt(value)]?.see(Number(count))
  })
  const instance = async (signal: AbortSignal): Promise<void> => {
    await using client = newClient(soak.cluster, 'worker')
    const options = { applicationId, guarantee: 'exactly-once', commitIntervalMs: 4000 } as const
    const app = new StreamsApp(client, topology, options)
    try {
      await app.start()
      await Promise.race([app.finished, sleep(2 * memberLifeMs, signal)])
    } finally {
      await app.close()
    }
  }
  soak.reader('Streams application', instance, lifeOf(soak))
}

function lifeOf(soak: Soak): number {
  return Math.max(30_000, soak.scaled(memberLifeMs))
}
