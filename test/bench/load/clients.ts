/**
 * The child process of the `clients` suite. It runs one client library: Sluice's SDK, kafkajs or @platformatic/kafka.
 * It takes a `ClientSpec` as JSON in its first argument and prints a `ClientResult`.
 */
import { Consumer, Producer } from '@platformatic/kafka'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { Client, serde } from '../../../src/app/sdk/index.ts'
import { type ClientResult, type ClientSpec } from './spec.ts'

/** A client under test, used as its documentation recommends for throughput. */
interface ClientAdapter {
  readonly send: (value: Buffer) => Promise<unknown>
  readonly sendBatch: (values: readonly Buffer[]) => Promise<unknown>
  /** Resolves when every record sent so far is acknowledged. */
  readonly flush: () => Promise<unknown>
  /** Calls `onRecords` with the number of records read since the last call, until it returns true. */
  readonly read: (group: string, onRecords: (count: number) => boolean) => Promise<unknown>
}

const valueBytes = 1024
const batchCount = 1000
/** Concurrent calls: as many single sends as a busy server has requests, or a few batches. */
const pendingCountMax = { send: 200, batch: 4 } as const

const openClient: Readonly<
  Record<ClientSpec['client'], (spec: ClientSpec) => Promise<ClientAdapter>>
> = {
  sluice: async ({ bootstrap, topic }) => {
    const client = new Client({ bootstrap })
    const producer = client.producer()
    const to = client.topic(topic, { value: serde.bytes })
    return Promise.resolve({
      send: async (value) => producer.send(to, { value }),
      sendBatch: async (values) =>
        producer.sendMany(
          to,
          values.map((value) => ({ value })),
        ),
      flush: async () => producer.flush(),
      read: async (group, onRecords) => {
        const consumer = client.consumer({ group, from: 'earliest' })
        for await (const batch of consumer.batches(to)) {
          batch.done()
          if (onRecords([...batch].length)) return
        }
      },
    })
  },
  kafkajs: async ({ bootstrap, topic }) => {
    const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.ERROR })
    const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    return {
      send: async (value) => producer.send({ topic, messages: [{ value }] }),
      sendBatch: async (values) =>
        producer.send({ topic, messages: values.map((value) => ({ value })) }),
      flush: async () => Promise.resolve(),
      read: async (groupId, onRecords) => {
        const consumer = kafka.consumer({ groupId })
        await consumer.subscribe({ topic, fromBeginning: true })
        await new Promise<void>((resolve, reject) => {
          const eachBatch = async ({
            batch,
          }: {
            batch: { messages: unknown[] }
          }): Promise<void> => {
            if (onRecords(batch.messages.length)) resolve()
            return Promise.resolve()
          }
          consumer.run({ eachBatch, partitionsConsumedConcurrently: 6 }).catch(reject)
        })
      },
    }
  },
  platformatic: async ({ bootstrap, topic }) => {
    const options = { clientId: 'bench', bootstrapBrokers: bootstrap.split(',') }
    const producer = new Producer(options)
    const send = async (values: readonly Buffer[]): Promise<unknown> =>
      producer.send({ messages: values.map((value) => ({ topic, value })) })
    return Promise.resolve({
      send: async (value) => send([value]),
      sendBatch: send,
      flush: async () => Promise.resolve(),
      read: async (groupId, onRecords) => {
        const consumer = new Consumer({ ...options, groupId })
        const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
        await new Promise<void>((resolve, reject) => {
          stream.on('error', reject)
          stream.on('data', () => {
            if (onRecords(1)) resolve()
          })
        })
      },
    })
  },
}

/** Sends `recordCount` records with limited concurrency, and waits for all acknowledgements. */
async function write(
  adapter: ClientAdapter,
  work: 'send' | 'batch',
  recordCount: number,
): Promise<void> {
  const value = Buffer.alloc(valueBytes, 65)
  const values = Array.from({ length: batchCount }, () => value)
  let remaining = work === 'send' ? recordCount : Math.ceil(recordCount / batchCount)
  const caller = async (): Promise<void> => {
    while (remaining > 0) {
      remaining -= 1
      await (work === 'send' ? adapter.send(value) : adapter.sendBatch(values))
    }
  }
  await Promise.all(Array.from({ length: pendingCountMax[work] }, caller))
  await adapter.flush()
}

/** Measures elapsed time and CPU time since its construction. */
class Stopwatch {
  readonly #startedAtMs = performance.now()
  readonly #cpuAtStart = process.cpuUsage()

  end(recordCount: number): ClientResult {
    const { user, system } = process.cpuUsage(this.#cpuAtStart)
    const seconds = (performance.now() - this.#startedAtMs) / 1000
    return { recordsPerSecond: recordCount / seconds, cpuMicros: (user + system) / recordCount }
  }
}

/** Measures from the first record, to exclude the time to join the group. */
async function read(adapter: ClientAdapter, recordCount: number): Promise<ClientResult> {
  let count = 0
  let stopwatch: Stopwatch | undefined
  await adapter.read(`bench-${process.pid}`, (batchSize) => {
    stopwatch ??= new Stopwatch()
    count += batchSize
    return count >= recordCount
  })
  return (stopwatch ?? new Stopwatch()).end(count)
}

async function run(spec: ClientSpec): Promise<ClientResult> {
  const { work, warmUpCount, recordCount } = spec
  const adapter = await openClient[spec.client](spec)
  if (work === 'consume') return read(adapter, recordCount)
  await write(adapter, work, warmUpCount)
  const stopwatch = new Stopwatch()
  await write(adapter, work, recordCount)
  return stopwatch.end(recordCount)
}

const result = await run(JSON.parse(process.argv[2] ?? '') as ClientSpec)
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit()) // The open connections would keep the process alive.
