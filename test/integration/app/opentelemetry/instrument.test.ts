/** Tests `sluice/opentelemetry` with the OpenTelemetry SDK, on one simulated cluster. */
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import {
  InMemorySpanExporter,
  NodeTracerProvider,
  type ReadableSpan,
  SimpleSpanProcessor,
} from '@opentelemetry/sdk-trace-node'
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest'
import {
  contextOf,
  instrument,
  type Instrumentation,
} from '../../../../src/app/opentelemetry/index.ts'
import { type Client, type ConsumedRecord, serde, topic } from '../../../../src/app/sdk/index.ts'
import { StreamsApp, StreamsBuilder } from '../../../../src/features/streams/sdk/index.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { present } from '../../../../src/base/assert.ts'
import { startCluster, warningsTo } from '../../client/start-cluster.ts'

const exporter = new InMemorySpanExporter()
let cluster: TestCluster
let client: Client
let instrumentation: Instrumentation

beforeAll(async () => {
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
  cluster = await startCluster(1)
})

beforeEach(() => {
  client = cluster.client({ clientId: 'shop', logger: warningsTo(() => undefined) })
  exporter.reset()
  instrumentation = instrument()
})

afterEach(async () => {
  await client.close()
  instrumentation.disable()
})

afterAll(async () => {
  for (const api of [context, propagation, trace]) api.disable()
  await cluster.close()
})

const spans = (name: string): ReadableSpan[] =>
  exporter.getFinishedSpans().filter((span) => span.name === name)
const idOf = (span: ReadableSpan): string => span.spanContext().spanId
const traceOf = (span: ReadableSpan): string => span.spanContext().traceId
const parentOf = (span: ReadableSpan): string | undefined => span.parentSpanContext?.spanId
const linksOf = (span: ReadableSpan): string[] => span.links.map((link) => link.context.spanId)

function only(name: string): ReadableSpan {
  expect(spans(name), name).toHaveLength(1)
  return present(spans(name)[0], name)
}

async function inSpan<T>(name: string, work: () => Promise<T>): Promise<T> {
  return trace.getTracer('test').startActiveSpan(name, async (span) => {
    try {
      return await work()
    } finally {
      span.end()
    }
  })
}

async function createTopics(...names: readonly string[]): Promise<void> {
  for (const name of names) await client.admin.createTopic(name, { partitions: 1 })
}

async function read(name: string, count: number): Promise<ConsumedRecord<Uint8Array, unknown>[]> {
  const records: ConsumedRecord<Uint8Array, unknown>[] = []
  await using consumer = client.consumer({ from: 'earliest' })
  for await (const record of consumer.subscribe<Uint8Array, unknown>(name))
    if (records.push(record) === count) break
  return records
}

test('send, receive, process and commit follow the messaging conventions', async () => {
  await createTopics('orders')
  const baggage = propagation.createBaggage({ tenant: { value: 'ann' } })
  await context.with(propagation.setBaggage(context.active(), baggage), async () =>
    inSpan('checkout', async () => client.producer().send('orders', { value: 'tea' })),
  )
  const consumer = client.consumer({ group: 'billing', from: 'earliest' })
  let tenant: string | undefined
  await inSpan('startup', async () =>
    consumer.run('orders', async () => {
      await cluster.advance(1)
      tenant = propagation.getActiveBaggage()?.getEntry('tenant')?.value
      await inSpan('bill', async () => consumer.close())
    }),
  )
  const [send, receive, process] = [
    only('send orders'),
    only('receive orders'),
    only('process orders'),
  ]
  const commit = present(spans('commit').at(-1), 'a commit')
  const common = (name: string): object => ({
    'messaging.system': 'kafka',
    'messaging.operation.name': name,
    'messaging.operation.type': name,
    'messaging.client.id': 'shop',
    'messaging.destination.name': 'orders',
    'messaging.destination.partition.id': '0',
  })
  const group = { 'messaging.consumer.group.name': 'billing' }
  expect(send.attributes).toEqual({ ...common('send'), 'messaging.kafka.offset': 0 })
  expect(receive.attributes).toEqual({
    ...common('receive'),
    ...group,
    'messaging.batch.message_count': 1,
  })
  expect(process.attributes).toEqual({
    ...common('process'),
    ...group,
    'messaging.kafka.offset': 0,
    'sluice.attempt': 1,
  })
  expect(commit.attributes).toMatchObject({
    ...group,
    'messaging.operation.type': 'settle',
  })
  expect(
    [send, receive, process, commit].map((span) => [span.kind, parentOf(span), linksOf(span)]),
  ).toEqual([
    [SpanKind.PRODUCER, idOf(only('checkout')), []],
    [SpanKind.CLIENT, undefined, [idOf(send)]],
    [SpanKind.CONSUMER, idOf(send), [idOf(send)]],
    [SpanKind.CLIENT, undefined, []],
  ])
  expect(parentOf(only('bill'))).toBe(idOf(process))
  expect(tenant).toBe('ann')
})

test('each record of sendMany gets a create span in its caller’s trace, also after waiting for metadata', async () => {
  await createTopics('many')
  const producer = client.producer()
  const traceparent = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'
  await Promise.all([
    inSpan('first', async () =>
      producer.sendMany('many', [{ value: 'a' }, { value: 'b', headers: { traceparent } }]),
    ),
    inSpan('second', async () => producer.sendMany('many', [{ value: 'c' }])),
  ])
  const created = spans('create many')
  expect(created.map(parentOf)).toEqual([idOf(only('first')), idOf(only('second'))])
  const [a, c] = created.map(idOf)
  expect(spans('send many').map(linksOf)).toEqual([[a, 'b7ad6b7169203331'], [c]])
  expect(
    spans('send many').map(({ attributes }) => attributes['messaging.batch.message_count']),
  ).toEqual([2, 1])
  const records = await read('many', 3)
  expect(records.map((record) => trace.getSpanContext(contextOf(record))?.spanId)).toEqual([
    a,
    'b7ad6b7169203331',
    c,
  ])
  expect(records.map(({ headers }) => headers.length)).toEqual([1, 1, 1])
  expect(spans('receive many').flatMap(linksOf)).toEqual([a, 'b7ad6b7169203331', c])
})

test('a job stays in one trace through a delay, a retry topic, a dead-letter topic and its return', async () => {
  await createTopics('jobs', 'dead')
  const { scheduleId } = await client.producer().send('jobs', { value: 'x', delayMs: 500 })
  const queue = client.queue('jobs', { group: 'workers' })
  let isFixed = false
  const retry = { attempts: 2, backoff: { initialMs: 3_600_000, maxMs: 3_600_000 } }
  const handler = (): void => {
    if (!isFixed) throw Object.assign(new Error('no route'), { code: 'EHOSTUNREACH' })
  }
  const running = inSpan('startup', async () => queue.run(handler, { retry, deadLetter: 'dead' }))
  await cluster.waitUntil(() => spans('send jobs.workers.retry').length > 0)
  await client.admin.scheduled.deliverNow(
    String(only('send jobs.workers.retry').attributes['messaging.message.id']),
  )
  await cluster.waitUntil(() => spans('send dead').length > 0)
  isFixed = true
  await client.admin.deadLetters.retry('dead')
  await cluster.waitUntil(() => spans('process jobs').length === 3)
  await queue.close()
  await running
  const send = present(spans('send jobs')[0], 'the first send')
  expect(send.attributes['messaging.message.id']).toBe(scheduleId)
  const attempts = spans('process jobs')
  expect(
    attempts.map(({ attributes, status, events }) => [
      attributes['sluice.attempt'],
      attributes['error.type'],
      status.code,
      events.length,
    ]),
  ).toEqual([
    [1, 'EHOSTUNREACH', SpanStatusCode.ERROR, 1],
    [2, 'EHOSTUNREACH', SpanStatusCode.ERROR, 1],
    [1, undefined, SpanStatusCode.UNSET, 0],
  ])
  const later = [...attempts, only('send jobs.workers.retry'), only('send dead')]
  expect(later.map(parentOf)).toEqual(later.map(() => idOf(send)))
  expect(spans('receive jobs').flatMap(linksOf)).toContain(idOf(send))
  expect(spans('acknowledge jobs')[0]?.attributes['messaging.operation.type']).toBe('settle')
})

test('a flow stays in one trace, with the children that its handlers add', async () => {
  const queue = await client.jobs<string>('flow', { results: true })
  queue.work(({ value, step, waitFor }) =>
    value === 'child' && step === 0 ? waitFor([queue.job('grandchild')]) : value,
  )
  const root = await inSpan('request', async () =>
    queue.add('root', { children: [queue.job('child')] }),
  )
  await root.result()
  const [ofRoot, ofChild, ofGrandchild] = spans('create flow').map(idOf)
  const attempts = spans('process flow')
  expect(attempts.map(parentOf)).toEqual([ofChild, ofGrandchild, ofChild, ofRoot])
  const request = idOf(only('request'))
  expect(spans('create flow').map(parentOf)).toEqual([request, request, attempts.map(idOf)[0]])
  expect([only('send flow'), only('send')].map(linksOf)).toEqual([
    [ofRoot, ofChild],
    [ofGrandchild],
  ])
})

test('a record without a valid context starts a trace, and keeps its own headers as a dead-letter record', async () => {
  await createTopics('plain', 'plain-dead')
  instrumentation.disable()
  const headers = [
    { name: 'traceparent', value: Uint8Array.of(0xff) },
    { name: 'baggage', value: undefined },
  ]
  await client.producer().sendMany('plain', [{ value: 'a' }, { value: 'b', headers }])
  await read('plain', 2)
  instrumentation = instrument()
  const consumer = client.consumer({ group: 'plain', from: 'earliest' })
  const fail = async (): Promise<void> => Promise.reject(Object.create(null) as Error)
  const running = inSpan('startup', async () =>
    consumer.run('plain', fail, { retry: { attempts: 1 }, deadLetter: 'plain-dead' }),
  )
  await cluster.waitUntil(() => spans('send plain-dead').length === 2)
  await consumer.close()
  await running
  expect(
    spans('process plain').map((span) => [parentOf(span), span.attributes['error.type']]),
  ).toEqual([
    [undefined, '_OTHER'],
    [undefined, '_OTHER'],
  ])
  instrumentation.disable()
  const { records } = await client.admin.deadLetters.list('plain-dead')
  expect(records).toHaveLength(2)
  expect(await client.admin.deadLetters.retry('plain-dead')).toMatchObject({ count: 2 })
  // Each retry also has the header that names its group.
  expect((await read('plain', 4)).map((record) => record.headers.length)).toEqual([0, 2, 2, 3])
})

test('a transactional handler’s output is sent in its process span, once', async () => {
  await createTopics('in', 'out')
  await client.producer().send('in', { value: 'a' })
  const consumer = client.consumer({ group: 'copy', from: 'earliest' })
  const transaction = client.producer({ transactionalId: 'copy' })
  const running = consumer.run('in', async (_, { tx }) => tx.send('out', { value: 'b' }), {
    transaction,
  })
  await read('out', 1)
  await consumer.close()
  await running
  expect(parentOf(only('send out'))).toBe(idOf(only('process in')))
})

test('every way in which a send fails is recorded', async () => {
  await createTopics('strict')
  const producer = client.producer()
  const calls = [
    async () => producer.send('missing', { value: 'a' }),
    async () => producer.send('strict', { value: new Uint8Array(2_000_000) }),
    async () => producer.send('strict', null as never),
    async () => producer.send(undefined as never, { value: 'a' }),
    async () => producer.send('strict', { value: 'a' }, { timeoutMs: 0 }),
    async () => producer.sendMany('strict', [{ value: 1 as never }]),
    async () => producer.sendMany('strict', 1 as never),
  ]
  for (const call of calls) {
    exporter.reset()
    const { code } = (await call().catch((error: unknown) => error)) as { code: string }
    const recorded = exporter
      .getFinishedSpans()
      .map(({ attributes, status }) => [attributes['error.type'], status.code])
    expect(recorded, String(call)).toEqual([[code, SpanStatusCode.ERROR]])
  }
})

test('a failed fetch is recorded', async () => {
  await createTopics('short')
  const records = client.consumer({ from: 5, outOfRange: 'fail' }).subscribe('short')
  await expect(records.next()).rejects.toMatchObject({ code: 'OFFSET_OUT_OF_RANGE' })
  expect(only('receive').attributes['error.type']).toBe('OFFSET_OUT_OF_RANGE')
})

test.each(['at-least-once', 'exactly-once'] as const)(
  'Streams passes the context through a repartition, but not into changelogs (%s)',
  async (guarantee) => {
    const words = topic(`${guarantee}.words`, { key: serde.string, value: serde.string })
    const counts = topic(`${guarantee}.counts`, { key: serde.string, value: serde.int64 })
    await createTopics(words.name, counts.name)
    const builder = new StreamsBuilder()
    const checked = builder.stream(words).mapValues((word) => {
      if (word === 'bad') throw new RangeError('not a word')
      trace.getTracer('test').startSpan('operator').end()
      return word
    })
    checked
      .selectKey((word) => word)
      .groupByKey()
      .count({ store: 'counts' })
      .toStream()
      .to(counts)
    await using app = new StreamsApp(client, builder.build(), {
      applicationId: guarantee,
      guarantee,
      onError: 'skip',
    })
    await app.start()
    for (const value of ['bad', 'tea']) await client.producer().send(words, { key: 'k', value })
    const output = present((await read(counts.name, 1))[0], 'the output')
    const send = present(spans(`send ${words.name}`)[1], 'the send')
    const processed = exporter.getFinishedSpans().filter(({ name }) => name.startsWith('process'))
    expect(processed.map(({ attributes }) => attributes['error.type'] !== undefined)).toEqual([
      true,
      false,
      false,
    ])
    const [, first, second] = processed.map(idOf)
    expect(processed.slice(1).map(parentOf)).toEqual([idOf(send), first])
    expect(parentOf(only('operator'))).toBe(first)
    expect(trace.getSpanContext(contextOf(output))).toMatchObject({
      traceId: traceOf(send),
      spanId: second,
    })
    expect(output.headers).toHaveLength(1)
    const changelog = present(
      (await client.admin.listTopics()).find(
        ({ name }) => name.startsWith(guarantee) && name.endsWith('changelog'),
      ),
      'a changelog',
    )
    expect(
      (await read(changelog.name, 1)).flatMap(({ headers }) => headers.map(({ name }) => name)),
    ).not.toContain('traceparent')
  },
)

test('a second call duplicates no span, and after disable there are no spans and no headers', async () => {
  await createTopics('twice')
  const producer = client.producer()
  const own = new InMemorySpanExporter()
  const tracerProvider = new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(own)] })
  const counts: number[][] = []
  const second = instrument({ tracerProvider })
  for (const undone of [undefined, second, instrumentation]) {
    undone?.disable()
    await producer.send('twice', { value: 'a' })
    counts.push([exporter.getFinishedSpans().length, own.getFinishedSpans().length])
  }
  expect(counts).toEqual([
    [0, 1],
    [1, 1],
    [1, 1],
  ])
  expect((await read('twice', 3)).map(({ headers }) => headers.length)).toEqual([1, 1, 0])
})

test.each([
  [null, 'the options are null'],
  [{ provider: 1 }, 'there is no option provider'],
  [{ tracerProvider: {} }, 'tracerProvider has no method getTracer'],
])('the options %j are rejected', (options, message) => {
  expect(() => instrument(options as never)).toThrow(message)
})
