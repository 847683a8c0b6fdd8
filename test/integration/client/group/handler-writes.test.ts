/** A record is committed, and a job completed, only after the writes of its handler are acknowledged. */
import { expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { serde, topic } from '../../../../src/features/streams/sdk/index.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type Producer } from '../../../../src/client/producer/producer.ts'
import { interceptedClient, startCluster } from '../start-cluster.ts'

const input = topic('in', { key: serde.string, value: serde.string })
const output = topic('out', { key: serde.string, value: serde.string })
const values = ['a', 'b', 'c']

type Write = (producer: Producer, value: string) => Promise<unknown>
/** Leaves a promise without any callback. */
const ignore = async (write: Promise<unknown>): Promise<unknown> => Promise.resolve({ write })

const sendMany: Write = async (producer, value) => producer.sendMany(output, [{ key: 'k', value }])
const writes: Readonly<Record<string, Write>> = {
  sendMany,
  'sendMany without await': async (producer, value) =>
    ignore(producer.sendMany(output, [{ key: 'k', value }])),
  'sendMany with a deduplication window': async (producer, value) =>
    producer.sendMany(output, [
      { key: 'k', value, deduplicationId: value, deduplicationWindowMs: 60_000 },
    ]),
  'send without await': async (producer, value) =>
    ignore(producer.send(output, { key: 'k', value })),
  'send whose failure is only logged': async (producer, value) =>
    ignore(producer.send(output, { key: 'k', value }).catch(() => undefined)),
}

/** Processes the input until the signal aborts. */
type Runner = (
  client: Client,
  handle: (value: string) => Promise<unknown>,
  signal: AbortSignal,
) => Promise<void>

const run: Runner = async (client, handle, signal) => {
  await using consumer = client.consumer({ group: 'g' })
  await consumer.run(input, async ({ value }) => handle(value), { signal })
}
const runners: Readonly<Record<string, Runner>> = {
  run,
  'transactional run': async (client, handle, signal) => {
    await using consumer = client.consumer({ group: 'g' })
    await using transaction = client.producer({ transactionalId: 'g' })
    await consumer.run(input, async ({ value }) => handle(value), { signal, transaction })
  },
  'failure policy': async (client, handle, signal) => {
    await using consumer = client.consumer({ group: 'g' })
    await using producer = client.producer()
    const policy = client.failurePolicy<string, string>({
      name: 'g',
      signal,
      onFailure: () => 'stop',
    })
    for await (const record of consumer.subscribe(input, { signal })) {
      await policy.run(record, async ({ value }) => handle(value), producer)
      await record.commit()
    }
  },
  queue: async (client, handle, signal) => {
    await using queue = client.queue(input, { group: 'g' })
    await queue.run(async ({ value }) => handle(value), { signal, onFailure: () => 'stop' })
  },
}
const loop =
  (mark: 'done' | 'commit'): Runner =>
  async (client, handle, signal) => {
    await using consumer = client.consumer({ group: 'g' })
    for await (const record of consumer.subscribe(input, { signal })) {
      await handle(record.value)
      await record[mark]()
    }
  }

const cases = [
  ...Object.entries(runners).flatMap(([runnerName, runner]) =>
    Object.entries(writes).map(
      ([name, write]) => [`${runnerName}, ${name}`, runner, write] as const,
    ),
  ),
  ['a loop with done, sendMany', loop('done'), sendMany] as const,
  ['a loop with commit, sendMany', loop('commit'), sendMany] as const,
]

async function start() {
  const cluster = await startCluster(1)
  const client = cluster.client()
  for (const { name } of [input, output]) await client.admin.createTopic(name, { partitions: 1 })
  const producer = client.producer()
  for (const value of values) await producer.send(input, { key: 'k', value })
  const fault: { code: 'TOPIC_AUTHORIZATION_FAILED' | 'NOT_ENOUGH_REPLICAS' | undefined } = {
    code: undefined,
  }
  const faulty = interceptedClient(cluster, async (api, forward) =>
    api === 'produce' && fault.code !== undefined ? reject(fault.code, 'injected') : forward(),
  )
  return {
    cluster,
    client,
    fault,
    faulty,
    /** Returns the error that ended the runner, if any. */
    async runFor(ms: number, runner: Runner, write: Write): Promise<unknown> {
      const writer = faulty.producer({ deliveryTimeoutMs: 5000 })
      const stop = new AbortController()
      const ended = runner(faulty, async (value) => write(writer, value), stop.signal).catch(
        (error: unknown) => (stop.signal.aborted ? undefined : error),
      )
      await cluster.advance(ms)
      stop.abort()
      const error = await ended
      await writer.close().catch(() => undefined)
      return error
    },
    async written(): Promise<readonly string[]> {
      const found = new Set<string>()
      for await (const { value } of client.consumer().subscribe(output, { until: 'end' }))
        found.add(value)
      return [...found].toSorted()
    },
    async committed(): Promise<number | undefined> {
      return (await client.admin.groups.describe('g')).partitions[0]?.committed
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all([client.close(), faulty.close()])
      await cluster.close()
    },
  }
}

test.each(cases)(
  '%s: a failed write is reported, and its record is read again',
  async (_, runner, write) => {
    await using fixture = await start()
    fixture.fault.code = 'TOPIC_AUTHORIZATION_FAILED'
    expect(String(await fixture.runFor(5000, runner, write))).toContain('injected')
    fixture.fault.code = undefined
    expect(await fixture.runFor(20_000, runner, write)).toBeUndefined()
    expect(await fixture.written()).toEqual(values)
    expect(await fixture.committed()).toBe(3)
  },
)

test('handlers do not wait for earlier writes, and run repeats those that an outage has failed', async () => {
  await using fixture = await start()
  fixture.fault.code = 'NOT_ENOUGH_REPLICAS'
  const handled: string[] = []
  const writer = fixture.faulty.producer({ deliveryTimeoutMs: 5000 })
  const stop = new AbortController()
  const handle = async (value: string): Promise<unknown> => {
    handled.push(value)
    return sendMany(writer, value)
  }
  const running = run(fixture.faulty, handle, stop.signal)
  await fixture.cluster.advance(3000)
  expect(handled).toEqual(values)
  await fixture.cluster.advance(10_000)
  expect(await fixture.committed()).toBe(0)
  fixture.fault.code = undefined
  await fixture.cluster.advance(10_000)
  stop.abort()
  await running
  expect(await fixture.written()).toEqual(values)
  expect(await fixture.committed()).toBe(3)
})

test('a send that fails at once stops the run if the handler ignores it', async () => {
  await using fixture = await start()
  const error = await fixture.runFor(3000, run, async (producer, value) => {
    await ignore(producer.send(output, { key: 'k', value, partition: -1 }))
    await producer.send(output, { key: 'k', value })
  })
  expect(String(error)).toContain('the record at offset 0 of in-0 was not committed')
  expect(await fixture.committed()).toBe(0)
})

const caught: Readonly<Record<string, Write>> = {
  send: async (producer, value) => producer.send(output, { key: 'k', value }),
  flush: async (producer, value) => {
    await sendMany(producer, value)
    await producer.flush()
  },
}

test.each(
  Object.entries({ ...runners, loop: loop('done') }).flatMap(([runnerName, runner]) =>
    Object.entries(caught).map(
      ([name, write]) => [`${runnerName}, ${name}`, runner, write] as const,
    ),
  ),
)(
  '%s: a failure that the handler catches does not prevent the commit',
  async (_, runner, write) => {
    await using fixture = await start()
    fixture.fault.code = 'TOPIC_AUTHORIZATION_FAILED'
    let caughtCount = 0
    const error = await fixture.runFor(5000, runner, async (producer, value) => {
      try {
        await write(producer, value)
      } catch {
        caughtCount += 1
      }
    })
    expect({ error, caughtCount }).toEqual({ error: undefined, caughtCount: 3 })
    expect(await fixture.committed()).toBe(3)
  },
)
