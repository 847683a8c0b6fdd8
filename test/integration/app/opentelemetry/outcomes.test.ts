/** Each outcome of an attempt, in each kind of run, is reported by a `process` span that ends. */
import { tracingChannel } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { context, propagation, SpanStatusCode, trace } from '@opentelemetry/api'
import { NodeTracerProvider, type ReadableSpan } from '@opentelemetry/sdk-trace-node'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { instrument, type Instrumentation } from '../../../../src/app/opentelemetry/index.ts'
import { type Client, serde, SluiceError, topic } from '../../../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { type Transaction } from '../../../../src/client/producer/transaction.ts'
import { startCluster, warningsTo } from '../../client/start-cluster.ts'

const started: ReadableSpan[] = []
let cluster: TestCluster
let instrumentation: Instrumentation
let topicCount = 0

beforeAll(async () => {
  const nothing = async (): Promise<void> => Promise.resolve()
  const onStart = (span: ReadableSpan): void => {
    started.push(span)
  }
  const processor = { onStart, onEnd: () => undefined, forceFlush: nothing, shutdown: nothing }
  new NodeTracerProvider({ spanProcessors: [processor] }).register()
  instrumentation = instrument()
  cluster = await startCluster(1)
  await cluster.client().admin.createTopic('dead', { partitions: 1 })
})

afterAll(async () => {
  instrumentation.disable()
  for (const api of [context, propagation, trace]) api.disable()
  await cluster.close()
})

type Handler = (
  record: { value: unknown },
  context: { signal: AbortSignal; attempt: number; tx: Transaction },
) => unknown
type Run = (client: Client, name: string, handler: Handler, options: object) => Promise<void>

const jobs = (name: string) => topic(name, { value: serde.json() })
const member = (group: string) => ({ group, from: 'earliest' }) as const
const inTransactions: Run = async (client, name, handler, options) => {
  const transaction = client.producer({ transactionalId: name, transactionTimeoutMs: 5000 })
  return client.consumer(member(name)).run(jobs(name), handler, { ...options, transaction })
}
const runs: Record<string, Run> = {
  'consumer.run': async (client, name, handler, options) =>
    client.consumer(member(name)).run(jobs(name), handler as never, options),
  'a transactional run': inTransactions,
  'queue.run': async (client, name, handler, options) =>
    client.queue(jobs(name), member(name)).run(handler as never, options),
}

const processSpans = () => started.filter(({ name }) => name.startsWith('process'))
const outcomeOf = ({ status, attributes }: ReadableSpan) =>
  status.code === SpanStatusCode.ERROR ? attributes['error.type'] : 'ok'
/** The position of the active span among the `process` spans. */
const activeIndex = () =>
  processSpans().findIndex((span) => span === (trace.getActiveSpan() as unknown))

async function prepare(values: readonly string[]) {
  const name = `jobs-${++topicCount}`
  const client = cluster.client({ logger: warningsTo(() => undefined) })
  await client.admin.createTopic(name, { partitions: 1 })
  const producer = client.producer()
  await producer.sendMany(
    name,
    values.map((value) => ({ value })),
  )
  await producer.flush()
  started.length = 0
  return { name, client }
}

/** Runs the records, and returns the outcome of each `process` span and the span in which each callback ran. */
async function traced(run: Run, handler: Handler, values: readonly string[], options = {}) {
  const { name, client } = await prepare(values)
  const callbacks: string[] = []
  const running = run(client, name, handler, {
    retry: { attempts: 2, backoff: { initialMs: 10, maxMs: 10 } },
    deadLetter: 'dead',
    onAttemptFailed: () => callbacks.push(`onAttemptFailed ${activeIndex()}`),
    onFailure: () => (callbacks.push(`onFailure ${activeIndex()}`) > 0 ? 'dead-letter' : 'stop'),
    ...options,
  })
  await cluster.advance(20_000)
  await Promise.all([client.close(), running])
  expect(started.filter((span) => !span.ended).map((span) => span.name)).toEqual([])
  return { outcomes: processSpans().map(outcomeOf), callbacks }
}

const fail = (error: unknown) => (): never => {
  throw error
}
const failedTwice = (type: string) => ({
  outcomes: [type, type],
  callbacks: ['onAttemptFailed 0', 'onAttemptFailed 1', 'onFailure 1'],
})
const failOnce =
  (error: Error): Handler =>
  () => {
    if (processSpans().length === 1) throw error
  }
const recovered = (type: string) => ({ outcomes: [type, 'ok'], callbacks: ['onAttemptFailed 0'] })
const timedOut = failedTwice('HANDLER_TIMED_OUT')
const cases: readonly (readonly [string, Handler, object, string?])[] = [
  ['returns', () => 1, { outcomes: ['ok'], callbacks: [] }],
  ['throws', fail(new RangeError('no')), failedTwice('RangeError')],
  ['throws a string', fail('no'), failedTwice('_OTHER')],
  ['throws once', failOnce(new TypeError('no')), recovered('TypeError')],
  ['meets an outage', failOnce(new SluiceError('NOT_READY', 'no')), recovered('NOT_READY')],
  [
    'meets a fatal error',
    fail(new SluiceError('TOPIC_AUTHORIZATION_FAILED', 'no')),
    { outcomes: ['TOPIC_AUTHORIZATION_FAILED'], callbacks: ['onAttemptFailed 0', 'onFailure 0'] },
  ],
  ['hangs', async () => new Promise(() => undefined), timedOut],
  ['returns late', async (_, { signal }) => once(signal, 'abort'), timedOut],
  ['obeys its signal', async (_, { signal }) => once(new EventTarget(), 'x', { signal }), timedOut],
  [
    'is not called for an undecodable record',
    fail(new Error('called')),
    { outcomes: ['DESERIALIZATION_FAILED'], callbacks: ['onFailure 0'] },
    'not JSON',
  ],
]

describe.each(Object.entries(runs))('%s', (_name, run) => {
  test.each(cases)('a handler that %s', async (_outcome, handler, expected, value = '1') => {
    expect(await traced(run, handler, [value], { handlerTimeoutMs: 20 })).toEqual(expected)
  })

  test('a failure that stops the run ends its span', async () => {
    const { name, client } = await prepare(['1'])
    const options = { retry: { attempts: 1 }, onFailure: () => 'stop' as const }
    await expect(run(client, name, fail(new RangeError('no')), options)).rejects.toThrow(
      'tried once: no',
    )
    await client.close()
    expect(processSpans().map((span) => [outcomeOf(span), span.ended])).toEqual([
      ['RangeError', true],
    ])
  })

  test('the diagnostics channel reports a timeout too', async () => {
    const codes: unknown[] = []
    const onError = (message: unknown) => codes.push((message as { error: SluiceError }).error.code)
    const { error } = tracingChannel('sluice:consumer:handle')
    error.subscribe(onError)
    onTestFinished(() => {
      error.unsubscribe(onError)
    })
    await traced(run, async (_, { signal }) => once(signal, 'abort'), ['1'], {
      handlerTimeoutMs: 20,
    })
    expect(codes).toEqual(timedOut.outcomes)
  })
})

test('a handler that returns in a transaction that is then aborted has not succeeded', async () => {
  const handler: Handler = ({ value }) => {
    if (value === 2) throw new RangeError('no')
  }
  const { outcomes } = await traced(inTransactions, handler, ['1', '2'])
  expect(outcomes).toEqual(['CANCELLED', 'RangeError', 'ok', 'RangeError'])
})

test.each<[string, Handler]>([
  [
    'MESSAGE_TOO_LARGE',
    (_, { tx }) => {
      tx.send('dead', { value: new Uint8Array(2_000_000) }).catch(() => undefined)
    },
  ],
  ['TIMED_OUT', async () => cluster.advance(6000)],
])(
  'a transaction that fails with %s after its handler returned fails the span',
  async (code, handler) => {
    expect(await traced(inTransactions, handler, ['1'])).toEqual(failedTwice(code))
  },
)

test('a Streams task reports each outcome, and calls onError in the span', async () => {
  const { name, client } = await prepare(['not JSON', '1', '2'])
  const builder = new StreamsBuilder()
  builder.stream(jobs(name)).foreach((value) => {
    if (value === 1) throw new RangeError('no')
  })
  const indexes: number[] = []
  const onError = () => (indexes.push(activeIndex()) > 0 ? 'skip' : 'fail')
  const app = new StreamsApp(client, builder.build(), { applicationId: name, onError })
  await app.start()
  await cluster.waitUntil(() => processSpans().length === 3)
  await app.close()
  await client.close()
  expect(processSpans().map((span) => [outcomeOf(span) === 'ok', span.ended])).toEqual([
    [false, true],
    [false, true],
    [true, true],
  ])
  expect(indexes).toEqual([0, 1])
})
