/** Small applications, and a broker on which a test can observe and change their requests. */
import { Client, RetryAfterError, serde, topic } from '../../../src/app/sdk/index.ts'
import { present } from '../../../src/base/assert.ts'
import { type ApiName } from '../../../src/protocol/core/api/apis.ts'
import { type Outcome } from '../../../src/protocol/core/api/error-code.ts'
import { encodeMessage } from '../../../src/protocol/grpc/codec/protobuf-writer.ts'
import { mappings } from '../../../src/protocol/grpc/mapping/table.ts'
import { Channel, type Transport } from '../../../src/ports/transport.ts'
import { startCluster, warningsTo } from '../client/start-cluster.ts'

type Send = (request: unknown) => Promise<Outcome<unknown>>
export type Application = (client: Client, sleep: (ms: number) => Promise<void>) => Promise<void>

export const longMax = '9223372036854775807'
export const orders = topic('orders', { value: serde.string })
const settings = {
  'log.cleaner.backoff.ms': 500,
  'offsets.topic.num.partitions': 1,
  'transaction.state.log.num.partitions': 1,
  'share.coordinator.state.topic.num.partitions': 1,
  'scheduled.topic.num.partitions': 1,
}

export const applications: Record<string, Application> = {
  async log(client) {
    await client.admin.createTopic(orders, { partitions: 1 })
    const producer = client.producer({ transactionalId: 'shop' })
    await producer.transaction(async (tx) => tx.send(orders, { value: 'tea' }))
    for await (const batch of client.consumer({ group: 'g', from: 'earliest' }).batches(orders)) {
      await batch.commit()
      break
    }
    await client.admin.groups.describe('g')
    await client.admin.deleteRecords(orders, [{ partition: 0, before: 1 }])
    await client.admin.createPartitions(orders, 2)
  },
  async jobs(client, sleep) {
    const jobs = await client.jobs<string, string>('mails', {
      results: true,
      partitions: 1,
      retry: { attempts: 2, backoff: { initialMs: 200, maxMs: 200 } },
    })
    const [failing, cancelled] = await jobs.addMany(['fails', 'is cancelled', 'waits', 'succeeds'])
    await jobs.cancel(cancelled.id)
    const worker = jobs.work(({ value }, { reportProgress }) => {
      reportProgress(1)
      if (value === 'fails') throw new Error('no')
      if (value === 'waits') throw new RetryAfterError(120_000)
      return value
    })
    await Promise.race([worker.done, sleep(3000)])
    await jobs.get(failing.id)
    await jobs.retry(failing.id)
    await jobs.list('completed')
    await jobs.counts()
    await worker.close()
    await jobs.purge()
  },
  async shareOffsets(client, sleep) {
    await client.admin.createTopic(orders, { partitions: 1 })
    await client.producer().send(orders, { value: 'tea' })
    for (let round = 0; round < 2; round += 1) {
      const worker = client.queue(orders, { group: 'g' })
      await Promise.race([worker.run(() => undefined), sleep(1000)])
      await worker.close()
      await client.admin.groups.resetOffsets('g', 'earliest')
    }
  },
  async schedules(client, sleep) {
    const { admin } = client
    await admin.createTopic(orders, { partitions: 1 })
    const { scheduleId } = await client.producer().send(orders, { value: 'tea', delayMs: 60_000 })
    await admin.scheduled.list(orders)
    await admin.scheduled.deliverNow(scheduleId)
    await admin.schedules.upsert(orders, 'tick', { everyMs: 1000, value: 'tea' })
    await admin.schedules.runNow(orders, 'tick')
    await sleep(1500)
    await admin.schedules.list()
  },
}

/** The simulator does not serialize requests. Returns undefined for one that gRPC would not deliver. */
export function overGrpc(api: ApiName, request: unknown): unknown {
  const { writeRequest, readRequest } = mappings[api]
  try {
    const message = encodeMessage(writeRequest, request as never)
    const bytes = Buffer.alloc(message.length)
    message.copy(bytes, 0)
    return readRequest(bytes)
  } catch {
    return undefined
  }
}

interface FuzzedBroker extends AsyncDisposable {
  readonly client: Client
  readonly channel: Channel
  readonly sleep: (ms: number) => Promise<void>
}

/** Disposal restarts the broker, so that it loads what it has stored, and rejects if the broker has failed. */
export async function startBroker(
  intercept: (api: ApiName, request: unknown, send: Send) => ReturnType<Send>,
  moreSettings: Record<string, string> = {},
): Promise<FuzzedBroker> {
  const cluster = await startCluster(1, { settings: { ...settings, ...moreSettings } })
  const { transport, ...ports } = cluster.parts().clientPorts()
  const connect: Transport['connect'] = (to) => {
    const channel = transport.connect(to)
    return Channel.from(
      channel,
      (api, request, options) =>
        intercept(api, request, async (sent) =>
          channel.request(api, sent as never, options),
        ) as never,
    )
  }
  const { host, port } = present(cluster.parts().cluster.bootstrap()[0], 'an address')
  const hello = { protocolMin: 1, protocolMax: 1, clientId: 'fuzzer', features: [] }
  // Virtual time advances only while a client has a timer.
  ports.clock.after(86_400_000, () => undefined)
  return {
    client: new Client(
      { bootstrap: `${host}:${port}`, logger: warningsTo(() => undefined) },
      { ...ports, transport: { ...transport, connect } },
    ),
    channel: connect({ host, port, hello, role: 'client' }),
    sleep: async (ms: number) => new Promise<void>((done) => ports.clock.after(ms, done)),
    async [Symbol.asyncDispose]() {
      try {
        await cluster.kill(1)
        await cluster.start(1)
        await cluster.advance(3000)
      } finally {
        await cluster.close()
      }
    },
  }
}
