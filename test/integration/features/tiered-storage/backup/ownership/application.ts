/** An application that uses every feature that creates a topic or keeps state about one. */
import {
  connectorTopic,
  connectorTopicConfigs,
  ledgerTopic,
  ledgerTopicConfigs,
} from '../../../../../../src/cluster/ownership/core/names.ts'
import { StreamsBuilder } from '../../../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { RetryAfterError } from '../../../../../../src/client/handler/retry-policy.ts'
import { serde } from '../../../../../../src/client/serde.ts'
import { topic } from '../../../../../../src/client/topic-handle.ts'
import { StreamsApp } from '../../../../../../src/features/streams/client/streams-app.ts'
import { type TieredFixture } from '../../tiered/tiered-fixture.ts'

export const applicationSettings = {
  'audit.log.topic': 'audit',
  'share.coordinator.state.topic.num.partitions': '1',
  'scheduled.topic.num.partitions': '1',
  'offsets.topic.num.partitions': '1',
  'remote.log.manager.task.interval.ms': '1000',
  'log.retention.check.interval.ms': '60000',
}

const text = (name: string) => topic(name, { key: serde.string, value: serde.string })
const compact = { 'cleanup.policy': 'compact' }

/** The user's topics whose names look like those of a feature. */
export const lookalikes: Record<string, Record<string, string>> = {
  'product-changelog': compact,
  'billing-price-changelog': {},
  'shipping-tasks': {},
  'shipping-dropped-records': {},
  'disk-a-repartition': {},
  'quiz-1-answers': {},
  'quiz-1-subscriptions': {},
  'orders.retry': {},
  'tickets.priority.high': {},
  'orders.settled': {},
}

/** Every topic that the application creates itself. */
export const userTopics: Record<string, Record<string, string>> = {
  jobs: {},
  'jobs.dead': {},
  'jobs.priority.high': {},
  undeliverable: {},
  'broker-dlq': { 'errors.deadletterqueue.group.enable': 'true' },
  orders: {},
  'orders-failed': {},
  customers: { 'sluice.iceberg.mode': 'string' },
  reminders: {},
  ...lookalikes,
}

/** Two queues on one topic: one with the default names, and one with its own. */
const queues = {
  resize: { deadLetter: 'jobs.dead', retry: {} },
  mail: { deadLetter: 'undeliverable', retry: { topic: 'mail-later' } },
}

interface Work {
  readonly group: keyof typeof queues
  readonly topic?: string
  readonly from?: 'earliest' | 'latest'
  readonly handle?: (value: string) => void
  /** Runs while the worker does. Default: waits until the worker is idle. */
  readonly during?: () => Promise<unknown>
}

/** Runs a worker for a while, and returns its jobs in sorted order. */
export async function work(fixture: TieredFixture, spec: Work): Promise<readonly string[]> {
  const { group, topic: name = 'jobs', from = 'earliest', handle, during } = spec
  const { deadLetter, retry } = queues[group]
  const seen: string[] = []
  const stop = new AbortController()
  const running = fixture.client.queue(text(name), { group, from }).run(
    ({ value }) => {
      seen.push(value)
      handle?.(value)
    },
    { signal: stop.signal, deadLetter, retry: { ...retry, when: () => false } },
  )
  await Promise.race([running, fixture.on.sleep(1500)])
  await during?.()
  stop.abort()
  await running
  return seen.toSorted()
}

export async function runApplication(fixture: TieredFixture): Promise<void> {
  const { admin, client } = fixture
  for (const [name, config] of Object.entries(userTopics))
    await admin.createTopic(name, { partitions: 1, config })
  await admin.createTopic(connectorTopic('reports', 'sink'), {
    partitions: 1,
    config: connectorTopicConfigs,
  })
  await admin.createTopic(ledgerTopic('outbox'), { partitions: 1, config: ledgerTopicConfigs })
  await admin.schemas.register('reminders-value', { text: '"string"' })
  await admin.schedules.upsert(text('reminders'), 'hourly', { everyMs: 3_600_000, value: 'tick' })
  await using producer = client.producer({ transactionalId: 'shop' })
  await producer.transaction(async (open) => {
    await open.send(text('customers'), { key: 'ann', value: 'Ann' })
    for (const key of ['1', '2', '3']) await open.send(text('orders'), { key, value: 'ann' })
    await open.send(text('reminders'), { value: 'tomorrow', delayMs: 86_400_000 })
  })
  await admin.tables.flush('customers')
  await runQueues(fixture)
  await runConsumer(fixture)
  await countOrders(fixture)
}

/** Leaves each queue with one retry that is due, one that is not, one dead-letter record, and one that was handled. */
async function runQueues(fixture: TieredFixture): Promise<void> {
  const { admin, client } = fixture
  const broker = { 'errors.deadletterqueue.topic.name': 'broker-dlq' }
  await admin.alterConfig({ type: 'group', name: 'resize' }, broker)
  await using producer = client.producer()
  for (const value of ['done', 'fixed', 'bad', 'due', 'later'])
    await producer.send(text('jobs'), { value })
  const handle = (value: string): void => {
    if (value === 'due' || value === 'later')
      throw new RetryAfterError(value === 'due' ? 3_600_000 : 7_200_000)
    if (value !== 'done') throw new Error(value)
  }
  for (const group of ['resize', 'mail'] as const) await work(fixture, { group, handle })
  await admin.deadLetters.retry('jobs.dead', { reason: 'fixed', allGroups: true })
  await admin.deadLetters.delete('undeliverable', { reason: 'fixed' })
  for (const group of ['resize', 'mail'] as const) await work(fixture, { group })
  for (const name of ['jobs.resize.retry', 'mail-later']) await deliverNext(fixture, name)
}

export async function deliverNext({ admin, on }: TieredFixture, name: string): Promise<void> {
  const [next] = await admin.scheduled.list(name)
  await admin.scheduled.deliverNow(next?.scheduleId ?? '')
  await on.sleep(300)
}

/** Leaves one dead-letter record, and one that was deleted. */
async function runConsumer({ admin, client, on }: TieredFixture): Promise<void> {
  const stop = new AbortController()
  let count = 0
  await using consumer = client.consumer({ group: 'shipping', from: 'earliest' })
  const running = consumer.run(
    text('orders'),
    ({ key }) => {
      count += 1
      if (key !== '1') throw new Error(`order ${key}`)
    },
    { signal: stop.signal, deadLetter: 'orders-failed', retry: { attempts: 1 } },
  )
  await on.until(() => count === 3)
  await on.sleep(300)
  stop.abort()
  await running
  await admin.deadLetters.delete('orders-failed', { reason: 'order 2' })
}

/** Runs the Streams application until it is idle, and returns its count of orders by customer name. */
export async function countOrders({ client, on }: TieredFixture): Promise<readonly unknown[]> {
  const builder = new StreamsBuilder()
  builder
    .table(text('orders'))
    .join(builder.table(text('customers')), (_, name) => name, {
      store: 'named',
      value: serde.string,
      foreignKey: (customer) => customer,
    })
    .toStream()
    .groupBy((name) => name ?? '', { key: serde.string })
    .count({ store: 'counts' })
  const options = { applicationId: 'billing', guarantee: 'exactly-once' } as const
  await using app = new StreamsApp(client, builder.build(), options)
  await app.start()
  await on.sleep(2500)
  return (await app.store('counts').all()).map(({ value }) => value)
}
