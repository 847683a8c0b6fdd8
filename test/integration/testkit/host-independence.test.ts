/** A test on the virtual clock depends neither on the host's date nor on its speed. */
import { pbkdf2 } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { describe, expect, test, vi } from 'vitest'
import { type Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../../src/features/streams/sdk/index.ts'
import { TestCluster, type TestClusterOptions } from '../../../src/testkit/index.ts'
import { shiftHostDateInTest, tenYearsMs } from '../../host-date.ts'

const hourMs = 3_600_000
const advice = "start it with { startAt: 'host' }"

async function start(options: TestClusterOptions = {}) {
  const cluster = await TestCluster.start({ brokers: 1, seed: 1, fullSpeed: true, ...options })
  const client = cluster.client()
  for (const name of ['jobs', 'out']) await client.admin.createTopic(name, { partitions: 1 })
  const endOf = async (name: string) =>
    (await client.admin.listOffsets(name, { type: 'latest' }))[0]?.offset
  return {
    cluster,
    client,
    producer: client.producer(),
    endOf,
    [Symbol.asyncDispose]: async () => cluster.close(),
  }
}

describe('with the host’s clock ten years ahead', () => {
  test.each([
    [undefined, Date.UTC(2026, 0)],
    [new Date('2031-03-30T00:30:00Z'), Date.UTC(2031, 2, 30, 0, 30)],
    [Date.UTC(2010, 5), Date.UTC(2010, 5)],
  ])('startAt: %s sets the date of brokers and clients', async (startAt, startMs) => {
    shiftHostDateInTest(tenYearsMs)
    await using fixture = await start(startAt === undefined ? {} : { startAt })
    await fixture.producer.send('jobs', { value: 'x', deliverAtMs: startMs + 60_000 })
    for await (const record of fixture.client.consumer({ from: 'earliest' }).subscribe('jobs')) {
      expect(Math.round((record.timestampMs - startMs) / 10_000)).toBe(6)
      break
    }
  })

  test('with startAt: host, a record that is scheduled with Date.now() arrives on time', async () => {
    shiftHostDateInTest(tenYearsMs)
    await using fixture = await start({ startAt: 'host' })
    const record = { value: 'x', timestampMs: Date.now(), deliverAtMs: Date.now() + 2 * hourMs }
    await fixture.producer.send('jobs', record)
    await fixture.cluster.advance(hourMs)
    expect(await fixture.endOf('jobs')).toBe(0)
    await fixture.cluster.advance(2 * hourMs)
    expect(await fixture.endOf('jobs')).toBe(1)
  })

  test('every rejection that the date causes names startAt, and no other does', async () => {
    shiftHostDateInTest(tenYearsMs)
    vi.spyOn(process, 'emitWarning').mockReturnValue()
    await using fixture = await start()
    const { client, producer } = fixture
    const transactional = client.producer({ transactionalId: 'x' })
    const messageOf = async (sent: Promise<unknown>) => sent.then(() => 'sent', String)
    const timestampMs = Date.now()
    for (const fields of [
      { deliverAtMs: Date.now() },
      { timestampMs },
      { timestampMs, delayMs: 1 },
    ]) {
      const record = { value: 'x', ...fields }
      const inBatch = async () => {
        await producer.sendMany('jobs', [{ value: 'valid' }, record])
        await producer.flush()
      }
      expect(await messageOf(producer.send('jobs', record))).toContain(advice)
      expect(await messageOf(inBatch())).toContain(advice)
    }
    const inTransaction = transactional.transaction(async (tx) =>
      tx.send('jobs', { value: 'x', timestampMs }),
    )
    expect(await messageOf(inTransaction)).toContain(advice)
    const tooLong = await messageOf(producer.send('jobs', { value: 'x', delayMs: tenYearsMs }))
    expect(tooLong).toMatch(/scheduled\.delay\.max\.ms.*raise the limit$/)
  })

  test('a table commits and expires its rows by the cluster’s clock', async () => {
    shiftHostDateInTest(tenYearsMs)
    await using fixture = await start({ settings: { 'iceberg.warehouse.url': 's3://test' } })
    const { admin } = fixture.client
    const config = { 'sluice.iceberg.mode': 'string', 'sluice.iceberg.retention.ms': '120000' }
    await admin.alterConfig({ type: 'topic', name: 'jobs' }, config)
    await fixture.producer.send('jobs', { value: 'x' })
    for (const [ms, rowCount] of [
      [65_000, 1],
      [125_000, 0],
    ]) {
      await fixture.cluster.advance(ms)
      expect((await admin.tables.describe('jobs')).contents).toMatchObject({ rowCount })
    }
  })

  test('the warning about event times that Streams drops names startAt', async () => {
    shiftHostDateInTest(tenYearsMs)
    await using fixture = await start()
    const jobs = topic('jobs', { value: serde.string })
    const builder = new StreamsBuilder()
    builder.stream(jobs, { timestamp: () => Date.now() }).to(topic('out', { value: serde.string }))
    await fixture.producer.send(jobs, { value: 'x' })
    const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
    await using app = new StreamsApp(fixture.client, builder.build(), { applicationId: 'app' })
    await app.start()
    await fixture.cluster.waitUntil(() => warn.mock.calls.length > 0)
    expect(warn.mock.calls[0]?.[0]).toContain(advice)
  })
})

test('a record that is accepted but due months later causes a warning, and explains a timeout', async () => {
  shiftHostDateInTest(Date.UTC(2026, 6) - Date.now())
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue()
  await using fixture = await start()
  const wait = async () => fixture.cluster.waitUntil(() => false, { timeoutMs: 10 }).catch(String)
  await fixture.producer.send('jobs', { value: 'x', deliverAtMs: fixture.cluster.nowMs() + hourMs })
  expect(await wait()).not.toContain('startAt')
  await fixture.producer.send('jobs', { value: 'x', deliverAtMs: Date.now() + hourMs })
  expect(await wait()).toContain(advice)
  expect(warn.mock.calls.map(([message]) => message)).toEqual([expect.stringContaining(advice)])
})

test.each(['2030-01-01', 1_900_000_000, Number.NaN, new Date(Number.NaN), null, 1e16])(
  'startAt: %s is rejected',
  async (startAt) => {
    await expect(TestCluster.start({ startAt: startAt as never })).rejects.toThrow(/^startAt is /)
  },
)

type Run = (client: Client, handler: () => unknown, options: object) => Promise<void>
const member = { group: 'g', from: 'earliest' } as const
const runs: Record<string, Run> = {
  'consumer.run': async (client, handler, options) =>
    client.consumer(member).run('jobs', handler, options),
  'a transactional run': async (client, handler, options) => {
    const transaction = client.producer({ transactionalId: 'x', transactionTimeoutMs: 3000 })
    return client.consumer(member).run('jobs', handler, { ...options, transaction })
  },
  'queue.run': async (client, handler, options) =>
    client.queue('jobs', member).run(handler, options),
}

/** Runs one job through an `advance`, and returns what happened by its end. */
async function outcomeOf(run: Run, work: () => Promise<unknown>, options: object) {
  await using fixture = await start()
  const events: unknown[] = []
  await fixture.producer.send('jobs', { value: 'x' })
  const handler = async () => {
    await work()
    await fixture.producer.send('out', { value: 'x' })
    events.push('done')
  }
  const onAttemptFailed = (error: { code: string }) => events.push(error.code)
  const failure = { retry: { attempts: 1 }, onAttemptFailed, onFailure: () => 'skip' }
  const running = run(fixture.client, handler, { ...options, ...failure })
  await fixture.cluster.advance(30_000)
  const seen = [...events]
  await Promise.all([fixture.client.close(), running])
  return seen
}

describe.each(Object.entries(runs))('%s', (_name, run) => {
  test.each([{ handlerTimeoutMs: 2000 }, {}])(
    'a handler that awaits real timers and I/O finishes within the advance, with %j',
    async (options) => {
      const work = async () => {
        await readFile(import.meta.filename)
        await promisify(pbkdf2)('a', 'b', 1000, 32, 'sha256')
        await sleep(50)
      }
      expect(await outcomeOf(run, work, options)).toEqual(['done'])
    },
  )
})

const inQueue = runs['queue.run'] as Run

test('a stall of the host does not count toward a handler’s time limit', async () => {
  const work = async () => {
    await sleep(10)
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400)
    await sleep(10)
  }
  expect(await outcomeOf(inQueue, work, { handlerTimeoutMs: 300 })).toEqual(['done'])
})

test('a handler may await work that was started elsewhere, such as a pooled connection', async () => {
  let respond = (): void => undefined
  const server = setInterval(() => {
    respond()
  }, 50)
  const work = async () => new Promise<void>((resolve) => (respond = resolve))
  const outcome = await outcomeOf(inQueue, work, { handlerTimeoutMs: 2000 })
  clearInterval(server)
  expect(outcome).toEqual(['done'])
})

test('a handler that hangs still times out, without its limit passing in real time', async () => {
  const startedAtMs = performance.now()
  const hang = async () => sleep(1).then(async () => new Promise(() => undefined))
  expect(await outcomeOf(inQueue, hang, { handlerTimeoutMs: 25_000 })).toEqual([
    'HANDLER_TIMED_OUT',
  ])
  expect(performance.now() - startedAtMs).toBeLessThan(10_000)
})
