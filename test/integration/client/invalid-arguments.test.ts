/**
 * Checks that options of other Kafka clients, and arguments of the wrong type, are rejected with a message that gives
 * the Sluice equivalent.
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { Client } from '../../../src/app/sdk/client.ts'
import { serde } from '../../../src/client/serde.ts'
import { topic } from '../../../src/client/topic-handle.ts'
import { startCluster } from './start-cluster.ts'

/** The client as untyped JavaScript sees it. */
interface Untyped {
  readonly consumer: (options?: unknown) => {
    readonly subscribe: (...args: unknown[]) => AsyncIterator<unknown>
    readonly batches: (...args: unknown[]) => AsyncIterator<unknown>
    readonly run: (...args: unknown[]) => Promise<void>
  }
  readonly producer: (options?: unknown) => {
    readonly send: (...args: unknown[]) => Promise<unknown>
    readonly transaction: (...args: unknown[]) => Promise<unknown>
  }
  readonly admin: { readonly createTopic: (...args: unknown[]) => Promise<unknown> }
}

function untyped(client: Client): Untyped {
  const plain: unknown = client
  return plain as Untyped
}

const newClient = (options: unknown): Client => new Client(options as object)

test('options of other clients are rejected with their Sluice equivalents', async () => {
  await using real = new Client()
  const client = untyped(real)
  const rejected: readonly (readonly [() => unknown, string])[] = [
    [() => newClient({ brokers: ['a:1'] }), "brokers, use new Client({ bootstrap: 'host:7092"],
    [() => newClient('127.0.0.1:7092'), "an object, such as { bootstrap: '127.0.0.1:7092' }"],
    [() => client.consumer({ groupId: 'x' }), 'groupId, use client.consumer({ group })'],
    [
      () => client.consumer({ group: 'x', fromBeginning: true }),
      "use client.consumer({ from: 'earliest' })",
    ],
    [() => client.consumer({ topics: ['t'] }), 'use consumer.subscribe('],
    [() => client.consumer({ clientId: 'x' }), 'clientId, use new Client({ clientId })'],
    [() => client.consumer({ rack: 'a' }), 'rack, use new Client({ rack })'],
    [() => client.consumer({ rackId: 'a' }), 'rackId, use new Client({ rack })'],
    [() => newClient({ rack: 1 }), 'rack must be a string'],
    [() => newClient({ rack: 'a'.repeat(40_000) }), 'at most 32767 bytes'],
    [() => client.consumer({ sessionTimeout: 1 }), 'there is no option sessionTimeout, remove it'],
    [() => client.consumer('billing'), "an object, such as { group: 'billing' }"],
    [() => client.consumer({ group: undefined }), 'group is undefined: a group needs a name'],
    [() => client.producer({ acks: -1 }), "acks is -1, use acks: 'all'"],
    [() => client.producer({ lingreMs: 1 }), 'there is no option lingreMs, did you mean lingerMs?'],
  ]
  for (const [call, expected] of rejected) expect(call).toThrow(expected)
})

test('calls in the style of other clients are rejected, and none waits for a topic without a name', async () => {
  await using real = new Client()
  const client = untyped(real)
  const member = client.consumer({ group: 'g' })
  const send = client.producer().send({ topic: 't', messages: [] })
  await expect(send).rejects.toThrow('), not an object with topic, messages')
  expect(() => member.subscribe({ topics: ['t'] })).toThrow('the first argument must be a topic')
  expect(() => member.subscribe()).toThrow('), not undefined')
  expect(() => member.subscribe('t', { fromBeginning: true })).toThrow("from: 'earliest'")
  await expect(member.batches({ topic: 't' }).next()).rejects.toThrow('a topic')
  const reading = client.consumer().subscribe('t', { fromBeginning: true }).next()
  await expect(reading).rejects.toThrow("from: 'earliest'")
  const running = member.run(topic('t'), () => undefined, { eachMessage: () => undefined })
  await expect(running).rejects.toThrow("use consumer.run('orders', async (record) => …)")
  const creating = client.admin.createTopic('t', { numPartitions: 3 })
  await expect(creating).rejects.toThrow('numPartitions, use partitions')
})

test('arguments that would be ignored or misread are rejected with a correction', async () => {
  await using cluster = await startCluster(1)
  await using real = cluster.client()
  const client = untyped(real)
  await real.admin.createTopic('t', { partitions: 1 })
  const member = client.consumer({ group: 'g' })
  const send = async (headers: unknown) => client.producer().send('t', { value: 'v', headers })
  const rejected: readonly (readonly [() => unknown, string])[] = [
    [() => member.subscribe(/t.*/g), 'not the pattern /t.*/g: client.admin.listTopics()'],
    [
      async () => client.consumer().subscribe('t', { from: 3n }).next(),
      'position: 3n, an offset must be a number',
    ],
    [async () => send('ab'), 'headers must be { name: value }'],
    [async () => send([{ key: 'a', value: 'b' }]), 'a header in a list has no name'],
  ]
  for (const [call, expected] of rejected)
    await expect(Promise.resolve().then(call)).rejects.toThrow(expected)
})

test('an ambiguous offset reset changes no offset', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { groups } = client.admin
  await client.admin.createTopic('t', { partitions: 1 })
  for (const value of ['a', 'b']) await client.producer().send('t', { value })
  await groups.resetOffsets('g', { offset: 1 }, { topic: 't' })
  const expectedMessage = "must be 'earliest', 'latest', { offset }, { timestampMs } or { shift }"
  const rejected: readonly (readonly [unknown, object, string])[] = [
    ['start', {}, expectedMessage],
    [0, {}, expectedMessage],
    [{ timestamp: 5 }, {}, expectedMessage],
    [{ shift: '1' }, {}, expectedMessage],
    [{ timestampMs: Number.NaN }, {}, expectedMessage],
    [{ offset: 0, partition: 3 }, {}, expectedMessage],
    ['latest', { partitions: [3] }, 'partitions needs topic'],
    ['latest', { topics: ['u'] }, 'no option topics, did you mean topic?'],
    ['latest', { topic: 't', partition: 3 }, 'no option partition, did you mean partitions?'],
    ['latest', { validateOnly: true }, 'no option validateOnly'],
    ['latest', { dryrun: true }, 'no option dryrun, did you mean dryRun?'],
  ]
  for (const [to, options, expected] of rejected)
    await expect(groups.resetOffsets('g', to as never, options)).rejects.toThrow(expected)
  expect((await groups.describe('g')).partitions).toMatchObject([{ committed: 1 }])
  expect(await groups.resetOffsets('g', 'beginning')).toMatchObject([{ to: 0 }])
  expect(await groups.resetOffsets('g', 'end')).toMatchObject([{ to: 2 }])
})

test('numbers, booleans and lists in a config are converted to strings, and null removes a value', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  const { admin } = client
  const resource = { type: 'topic', name: 't' } as const
  await admin.createTopic('t', { config: { 'retention.ms': 7000, 'retention.bytes': 5 } as never })
  await admin.alterConfig(resource, { 'unclean.leader.election.enable': true } as never)
  await admin.alterConfig(resource, { 'retention.bytes': null } as never)
  await admin.alterConfig(resource, { 'cleanup.policy': ['compact', 'delete'] } as never)
  await expect(admin.alterConfig(resource, { 'retention.ms': {} } as never)).rejects.toThrow(
    'the value of retention.ms must be a string',
  )
  expect((await admin.describeTopic('t')).config).toEqual({
    'cleanup.policy': 'compact,delete',
    'retention.ms': '7000',
    'unclean.leader.election.enable': 'true',
  })
})

test('a misused transaction reports what it needs, and the next one succeeds', async () => {
  await using cluster = await startCluster(1)
  await using real = cluster.client()
  const client = untyped(real)
  await real.admin.createTopic('t', { partitions: 1 })
  const producer = real.producer({ transactionalId: 'p' })
  const plain = client.producer({ transactionalId: 'q' })
  await expect(plain.transaction()).rejects.toThrow('producer.transaction(async (tx) => …)')
  for (const none of [real.consumer(), undefined]) {
    const committing = producer.transaction(async (tx) => {
      tx.commitOffsets(none as never)
      return Promise.resolve()
    })
    await expect(committing).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining("client.consumer({ group: 'billing' })") as unknown,
    })
  }
  const sent = await producer.transaction(async (tx) => tx.send('t', { value: 'a' }))
  expect(sent).toMatchObject({ partition: 0 })
})

test('a topic handle that reuses the serdes of another keeps its own name', () => {
  const orders = topic('orders', { key: serde.string, value: serde.string })
  expect(topic('invoices', orders)).toEqual({ ...orders, name: 'invoices' })
})

test('an invalid SLUICE_BOOTSTRAP is rejected by name, unless it is empty or the option replaces it', async () => {
  onTestFinished(() => {
    vi.unstubAllEnvs()
  })
  vi.stubEnv('SLUICE_BOOTSTRAP', 'localhost:port')
  expect(() => new Client()).toThrow(/^SLUICE_BOOTSTRAP: .*localhost:port/)
  await new Client({ bootstrap: '127.0.0.1:1' }).close()
  vi.stubEnv('SLUICE_BOOTSTRAP', '')
  await new Client().close()
})
