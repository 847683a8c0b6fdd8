/** The Node.js clients that `client-program.ts` runs, each used as its documentation recommends. */
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import * as grpc from '@grpc/grpc-js'
import { loadSync } from '@grpc/proto-loader'
import { Consumer, Producer } from '@platformatic/kafka'
import avsc from 'avsc'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { Client, serde } from '../../../src/app/sdk/index.ts'
import { type ClientSpec } from './client-process.ts'
import { avroSchemaOf } from './orders.ts'

export interface Outgoing {
  readonly key?: string
  readonly value: unknown
}

export interface ClientAdapter {
  /** Sends the records with one call each, where the client batches such calls. */
  readonly send: (records: readonly Outgoing[]) => Promise<unknown>
  readonly sendMany: (records: readonly Outgoing[]) => Promise<unknown>
  /** Resolves when every record sent so far is acknowledged. */
  readonly flush?: () => Promise<unknown>
  /** Calls `onRecords` with the number of records decoded since the last call, until it returns true. */
  readonly read: (group: string, onRecords: (count: number) => boolean) => Promise<unknown>
}

export const openClient: Readonly<
  Record<ClientSpec['client'], (spec: ClientSpec) => ClientAdapter | Promise<ClientAdapter>>
> = { sluice, kafkajs, platformatic, grpc: plainGrpc, http }

/** The magic byte and the schema ID before an Avro value. */
const schemaPrefixBytes = 5

/** Makes the decoding of a lazy record happen. */
const countOf = (value: unknown): number => (value === undefined ? 0 : 1)

function sluice({ bootstrap, topic, format, shape = 'small', work }: ClientSpec): ClientAdapter {
  const client = new Client({ bootstrap })
  const producer = client.producer()
  const serdes = { bytes: serde.bytes, json: serde.json(), avro: serde.avro(avroSchemaOf(shape)) }
  const to = client.topic(topic, { key: serde.string, value: serdes[format] as typeof serdes.json })
  return {
    send: async (records) => Promise.all(records.map((record) => producer.send(to, record))), // oxlint-disable-line typescript/promise-function-async -- a second promise per record would be measured
    sendMany: async (records) => producer.sendMany(to, records),
    flush: async () => producer.flush(),
    read: async (group, onRecords) => {
      await using consumer = client.consumer({ group, from: 'earliest' })
      if (work === 'batches') {
        for await (const batch of consumer.batches(to)) {
          batch.done()
          if (onRecords([...batch].length)) return
        }
      } else if (work === 'subscribe') {
        for await (const record of consumer.subscribe(to)) {
          record.done()
          if (onRecords(countOf(record.value))) return
        }
      } else {
        const stop = new AbortController()
        // oxlint-disable-next-line typescript/require-await -- handlers are usually async functions
        const handler = async ({ value }: Outgoing): Promise<void> => {
          if (onRecords(countOf(value))) stop.abort()
        }
        await consumer.run(to, handler, { signal: stop.signal })
      }
    },
  }
}

/** The serializers of the clients that have none. */
function codecOf({ format, shape = 'small' }: ClientSpec): {
  readonly encode: (value: unknown) => Buffer
  readonly decode: (bytes: Buffer) => unknown
} {
  if (format === 'bytes') return { encode: (value) => value as Buffer, decode: (bytes) => bytes }
  if (format === 'json')
    return {
      encode: (value) => Buffer.from(JSON.stringify(value)),
      decode: (bytes): unknown => JSON.parse(bytes.toString()),
    }
  const type = avsc.Type.forSchema(avroSchemaOf(shape))
  return {
    encode: (value) => type.toBuffer(value),
    decode: (bytes): unknown => type.decode(bytes, schemaPrefixBytes).value,
  }
}

async function kafkajs(spec: ClientSpec): Promise<ClientAdapter> {
  const { bootstrap, topic, work } = spec
  const { encode, decode } = codecOf(spec)
  const kafka = new Kafka({ brokers: bootstrap.split(','), logLevel: logLevel.NOTHING })
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  const sendMany = async (records: readonly Outgoing[]): Promise<unknown> =>
    producer.send({
      topic,
      messages: records.map(({ key = null, value }) => ({ key, value: encode(value) })),
    })
  return {
    send: sendMany,
    sendMany,
    read: async (groupId, onRecords) => {
      const consumer = kafka.consumer({ groupId, maxWaitTimeInMs: 50 })
      const { promise, resolve } = Promise.withResolvers<true>()
      await consumer.subscribe({ topic, fromBeginning: true })
      /* oxlint-disable typescript/require-await -- kafkajs takes async functions */
      await consumer.run(
        work === 'batches'
          ? {
              partitionsConsumedConcurrently: 6,
              eachBatch: async ({ batch }) => {
                if (onRecords(batch.messages.length)) resolve(true)
              },
            }
          : {
              eachMessage: async ({ message: { value } }) => {
                if (onRecords(countOf(value && decode(value)))) resolve(true)
              },
            },
      )
      /* oxlint-enable typescript/require-await */
      await promise
      await consumer.disconnect()
    },
  }
}

function platformatic(spec: ClientSpec): ClientAdapter {
  const { bootstrap, topic, format } = spec
  const { encode, decode } = codecOf(spec)
  const options = { clientId: 'bench', bootstrapBrokers: bootstrap.split(',') }
  // Orders get the guarantees that are the SDK's default. `bytes` compares the clients at their own defaults.
  const producer = new Producer({
    ...options,
    ...(format !== 'bytes' && { idempotent: true, acks: -1 }),
  })
  const sendMany = async (records: readonly Outgoing[]): Promise<unknown> =>
    producer.send({
      messages: records.map(({ key, value }) =>
        key === undefined
          ? { topic, value: encode(value) }
          : { topic, key: Buffer.from(key), value: encode(value) },
      ),
    })
  return {
    send: sendMany,
    sendMany,
    read: async (groupId, onRecords) => {
      const consumer = new Consumer({ ...options, groupId, maxWaitTime: 50 })
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest', autocommit: 1000 })
      if (spec.work === 'batches')
        await new Promise<void>((resolve, reject) => {
          stream.on('error', reject).on('data', () => {
            if (onRecords(1)) resolve()
          })
        })
      else for await (const { value } of stream) if (onRecords(countOf(decode(value)))) break
      await consumer.close(true)
    },
  }
}

interface LogClient {
  Publish(request: object, done: (error: Error | null, answer: { refusal?: object }) => void): void
  Subscribe(request: object): AsyncIterable<{ record?: { record: { valueBytes: Buffer } } }>
}

function plainGrpc(spec: ClientSpec): ClientAdapter {
  const { bootstrap, topic } = spec
  const { encode, decode } = codecOf(spec)
  const includeDirs = [fileURLToPath(new URL('../../../proto', import.meta.url))]
  const services = grpc.loadPackageDefinition(loadSync('sluice/v1/log.proto', { includeDirs }))
  const { Log } = (services as unknown as { sluice: { v1: { Log: typeof grpc.Client } } }).sluice.v1
  const log = new Log(bootstrap, grpc.credentials.createInsecure()) as unknown as LogClient
  const publish = promisify(log.Publish.bind(log))
  const sendMany = async (records: readonly Outgoing[]): Promise<void> => {
    const plain = records.map(({ key, value }) => ({ keyText: key, valueBytes: encode(value) }))
    const { refusal } = await publish({ topic, records: plain })
    if (refusal !== undefined) throw new Error(JSON.stringify(refusal))
  }
  return {
    send: sendMany,
    sendMany,
    read: async (_, onRecords) => {
      const request = { topic, from: 'OFFSET_POSITION_EARLIEST', untilEnd: true }
      for await (const { record } of log.Subscribe(request))
        onRecords(countOf(record && decode(record.record.valueBytes)))
    },
  }
}

function http({ bootstrap, topic }: ClientSpec): ClientAdapter {
  const call = async (query: string, init?: RequestInit): Promise<unknown> => {
    const response = await fetch(`http://${bootstrap}/api/v1/topics/${topic}/records${query}`, init)
    if (!response.ok) throw new Error(await response.text())
    return response.json()
  }
  const sendMany = async (outgoing: readonly Outgoing[]): Promise<unknown> => {
    const records = outgoing.map(({ key, value }) => ({ key, value: JSON.stringify(value) }))
    return call('', { method: 'POST', body: JSON.stringify({ records }) })
  }
  return {
    send: sendMany,
    sendMany,
    read: async (_, onRecords) => {
      for (let query = 'from=earliest'; ;) {
        const step = (await call(`?max=1000&${query}`)) as {
          readonly records: readonly { readonly value: string }[]
          readonly cursor: string | null
        }
        for (const { value } of step.records) onRecords(countOf(JSON.parse(value)))
        if (step.cursor === null) return
        query = `cursor=${encodeURIComponent(step.cursor)}`
      }
    },
  }
}
