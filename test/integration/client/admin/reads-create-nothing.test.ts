/**
 * A read or a dry run creates nothing, however long it takes. Every method of the admin client needs a row. The cluster
 * creates topics automatically, and each request waits for longer than the client's metadata refresh interval.
 */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'
import { interceptedClient, startCluster, warningsTo } from '../start-cluster.ts'

const settings = { 'auto.create.topics.enable': true }
const group = { group: 'workers' }
const preview = { validateOnly: true }
const schema = { type: 'AVRO', text: '"int"' }
const yearly = { cron: '@yearly', value: '' }

/** The argument lists of each read and dry run. */
// prettier-ignore
const readsOf = (name: string, jobId: string): Readonly<Record<string, readonly unknown[][]>> => ({
  createTopic: [[name, preview]], listTopics: [[]], describeTopic: [[name]], describeDependents: [[name]],
  describeConfig: [[{ type: 'topic', name }], [{ type: 'group', name }]], describeClientQuotas: [[]],
  describeFeatures: [[]], describeCluster: [[]], describeLogDirs: [[1, { topics: [name] }]], describeHealth: [[1]],
  explain: ['topic', 'group', 'transaction'].map((type) => [{ type, name }]), describeQuorum: [[]],
  listOffsets: [[name, { type: 'latest' }]],
  'transactions.list': [[]], 'transactions.describe': [[name]], 'groups.list': [[]], 'groups.describe': [[name]],
  'groups.resetOffsets': [['billing', 'latest', { topic: name, dryRun: true }]],
  'reassignments.list': [[]], 'mirrors.list': [[]], 'mirrors.describe': [[]], 'acls.list': [[]], 'users.list': [[]],
  'quotas.list': [[]], 'quotas.ofClients': [[{}]], 'scheduled.list': [[name]], 'scheduled.counts': [[]],
  'schedules.upsert': [[name, 'a', yearly, preview], [name, 'a', { ...yearly, skipIfUnfinishedIn: 'workers' }, preview]],
  'schedules.list': [[{ topic: name }]], 'schedules.get': [[name, 'a']], 'schedules.pause': [[name, 'a', preview]],
  'schedules.resume': [[name, 'a', preview]], 'schedules.runNow': [[name, 'a', preview]],
  'schedules.remove': [[name, 'a', preview]], 'deadLetters.list': [[name]],
  'queues.purge': [[name, { ...group, scheduled: true, dryRun: true }]], 'queues.limits': [['workers']],
  'queues.getJob': [[name, jobId, group], [name, '0-0', group]], 'queues.listJobs': [[name, { ...group, state: 'waiting' }]],
  'queues.getFlow': [[name, jobId, group], [name, '0-0', group]],
  'queues.countJobs': [[name, group]],
  'queues.waitForResult': [[name, jobId, { ...group, timeoutMs: 30_000 }]],
  'schemas.describe': [[]], 'schemas.list': [[]], 'schemas.version': [[name]], 'schemas.get': [[1]], 'schemas.resolve': [[1]],
  'schemas.lookUp': [[name, schema]], 'schemas.check': [[name, schema]], 'tables.list': [[]], 'tables.describe': [[name]],
})

const writePattern =
  /(^|\.)(create|apply|erase|delete|update|alter|unregister|demote|reinstate|move|add|remove|elect|abort|start|stop|restart|promote|cancel|set|deliver|retry|pause|resume|takeOver|undo|configure|register|flush|rebuild)/

type Method = (...args: readonly unknown[]) => Promise<unknown>

function methodsOf(target: object, prefix = ''): (readonly [string, Method])[] {
  return Object.getOwnPropertyNames(target).flatMap((name) => {
    const member = Reflect.get(target, name) as object
    return typeof member === 'function'
      ? [[prefix + name, member as Method] as const]
      : methodsOf(member, `${name}.`)
  })
}

function slowClient(cluster: TestCluster): Client {
  const { clock } = cluster.parts().clientPorts()
  return interceptedClient(
    cluster,
    async (api, forward) => {
      if (api !== 'metadata') await sleep(clock, 6000)
      return forward()
    },
    { requestTimeoutMs: 60_000, logger: warningsTo(() => undefined) },
  )
}

async function topicsOf(cluster: TestCluster): Promise<readonly string[]> {
  return (await cluster.client().admin.listTopics({ internal: true })).map(({ name }) => name)
}

test.each(['missing', 'orders', '__scheduled', '__consumer_offsets', '_schemas'])(
  'no read or dry run of %s changes the metadata',
  async (name) => {
    await using cluster = await startCluster(1, { settings })
    const { admin } = cluster.client()
    await admin.createTopic('orders', { partitions: 2 })
    const { id } = await cluster.client().producer().send('orders', { value: 'a' })
    await cluster.advance(1000)
    const { highWatermark } = await admin.describeQuorum()
    await using client = slowClient(cluster)
    const [methods, reads] = [methodsOf(client.admin), readsOf(name, id)]
    const listed = methods.flatMap(([one]) => (one in reads || !writePattern.test(one) ? one : []))
    expect.soft(Object.keys(reads).sort()).toEqual(listed.sort())
    const calls = methods.flatMap(([one, method]) =>
      (reads[one] ?? []).map(async (args) =>
        method(...args).catch((cause: unknown) => {
          expect.soft(cause, one).toMatchObject({ name: 'SluiceError' })
          if (name === 'orders')
            expect
              .soft(cause, `${one}: ${String(cause)}`)
              .not.toMatchObject({ code: 'INVALID_ARGUMENT' })
        }),
      ),
    )
    await Promise.all(calls)
    expect(await topicsOf(cluster)).toEqual(['orders'])
    expect(await admin.describeQuorum()).toMatchObject({ highWatermark })
  },
)

test('a read does not recreate a topic that is deleted meanwhile', async () => {
  await using cluster = await startCluster(1, { settings })
  await cluster.client().admin.createTopic('orders')
  await using client = slowClient(cluster)
  const reads = Promise.allSettled([
    client.admin.describeTopic('orders'),
    client.admin.deadLetters.list('orders'),
  ])
  await cluster.advance(1000)
  await cluster.client().admin.deleteTopic('orders')
  await reads
  expect(await topicsOf(cluster)).toEqual([])
})

test('beside a read, a producer and a consumer still create their topics, but a consumer no internal one', async () => {
  await using cluster = await startCluster(1, { settings })
  const client = cluster.client()
  const consume = async (name: string) => client.consumer().batches(name, { until: 'end' }).next()
  await Promise.all([
    expect(client.admin.describeTopic('described')).rejects.toThrow('there is no topic'),
    expect(consume('__scheduled')).rejects.toThrow('there is no topic'),
    client.producer().send('produced', { value: 'a' }),
    consume('consumed'),
  ])
  expect(await topicsOf(cluster)).toEqual(['consumed', 'produced'])
})
