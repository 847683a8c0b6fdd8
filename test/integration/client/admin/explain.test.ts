/** Tests `admin.explain`, which returns past cluster events with their causes. */
import { expect, test } from 'vitest'
import { type ExplainRequest, type PastEvent } from '../../../../src/protocol/core/api/explain.ts'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { startCluster } from '../start-cluster.ts'

/** Returns the events of a subject, one per line, with their causes. */
async function explain(client: Client, subject: ExplainRequest): Promise<string> {
  const line = ({ what, why: reason }: PastEvent): string =>
    reason === undefined ? what : `${what}, because ${reason}`
  return (await client.admin.explain(subject)).map(line).join('\n')
}

test('a leader change is explained by the fenced broker, which later rejoins the ISR', async () => {
  await using cluster = await startCluster(3)
  await using client = cluster.client()
  await client.admin.createTopic('orders', { partitions: 1 })
  const id = await cluster.leaderOf('orders')
  await cluster.kill(id)
  await cluster.advance(5000)
  const topic = await explain(client, { type: 'topic', name: 'orders' })
  expect(topic).toMatch(/^topic orders was created\norders-0 was created on brokers/)
  expect(topic).toMatch(
    new RegExp(
      `orders-0: broker \\d replaced broker ${id} as the leader, because broker ${id} was fenced`,
    ),
  )
  await cluster.start(id)
  await cluster.advance(10_000)
  expect(await explain(client, { type: 'topic', name: 'orders' })).toContain(
    `orders-0: broker ${id} is in sync again, because it has caught up`,
  )
  const broker = await explain(client, { type: 'broker', name: String(id) })
  expect(broker).toMatch(
    new RegExp(`broker ${id} was fenced[^]*broker ${id} started\nbroker ${id} is online`),
  )
  expect(await explain(client, { type: 'controller', name: '' })).toMatch(
    /^node \d is the active controller, in epoch \d+, because the quorum elected its first leader/,
  )
})

test('an unknown topic or broker is rejected at once', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await expect(explain(client, { type: 'topic', name: 'nix' })).rejects.toThrow(
    'topic nix does not exist',
  )
  await expect(explain(client, { type: 'broker', name: '9' })).rejects.toThrow(
    'broker 9 does not exist',
  )
})

test('a group reports which members joined and left, and which partitions moved as a result', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client({ clientId: 'first' })
  await client.admin.createTopic('orders', { partitions: 2 })
  const first = client.consumer({ group: 'billing' })
  const reading = first.subscribe(client.topic('orders')).next()
  await cluster.waitUntil(() => first.assignment().length === 2)
  const other = cluster.client({ clientId: 'second' })
  const second = other.consumer({ group: 'billing' })
  void second
    .subscribe(other.topic('orders'))
    .next()
    .catch(() => undefined)
  await cluster.waitUntil(() => first.assignment().length === 1 && second.assignment().length === 1)
  await other.close()
  await cluster.waitUntil(() => first.assignment().length === 2)
  await cluster.advance(1000)
  const group = await explain(client, { type: 'group', name: 'billing' })
  expect(group).toMatch(/^first \S+ joined from .*\nfirst \S+ reads orders-0, orders-1/)
  expect(group).toMatch(/second \S+ joined from .*\nfirst \S+ released orders-\d, because second/)
  expect(group).toMatch(
    /second \S+ \(orders-\d\) is no longer a member, because it left\nfirst \S+ reads orders-\d, because second/,
  )
  await client.close()
  await reading.catch(() => undefined)
})

test('an aborted transaction reports its cause: a timeout, an operator or a new producer', async () => {
  await using cluster = await startCluster(1)
  const client = cluster.client({ clientId: 'payer' })
  await client.admin.createTopic('debits', { partitions: 1 })
  const open = async (transactionTimeoutMs: number): Promise<void> => {
    const producer = client.producer({ transactionalId: 'transfers', transactionTimeoutMs })
    await new Promise<void>((resolve) => {
      const never = producer.transaction(async (transaction) => {
        await transaction.send('debits', { value: 'half' })
        resolve()
        await new Promise(() => undefined)
      })
      never.catch(() => undefined)
    })
  }
  await open(2000)
  await cluster.advance(10_000)
  await open(600_000)
  expect(await client.admin.transactions.abort('transfers')).toBe(true)
  await open(600_000)
  await open(600_000)
  const reasons = await explain(client, { type: 'transaction', name: 'transfers' })
  expect(reasons).toMatch(
    /exceeded its timeout[^]*an operator \(payer\)[^]*a new producer initialized/,
  )
  await client.close({ timeoutMs: 10 }).catch(() => undefined)
})
