/** Results stay correct when a process is fenced, falls behind on compacted topics, or crashes during a commit. */
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { reject } from '../../../../src/protocol/core/api/error-code.ts'
import { type KStream } from '../../../../src/features/streams/core/topology/builder/dsl.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { Notifier } from '../../../../src/runtime/notifier.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import {
  type Interceptor,
  interceptedClient,
  startCluster,
  interceptedTransport,
} from '../../client/start-cluster.ts'
import { counts, trackCounts } from './word-count.ts'

const events = topic('events', { key: serde.string, value: serde.nullable(serde.string) })
const app = { applicationId: 'app' }
const shortSessions = { settings: { 'group.consumer.session.timeout.ms': 6000 } }

interface Partitions {
  readonly partitions: readonly { readonly topicId?: string }[]
}

test.each(['a punctuator', 'the start of a processor'])(
  'a fenced process commits nothing that %s wrote before any input position was known',
  async (writer) => {
    await using cluster = await startCluster(1, shortSessions)
    const client = cluster.client()
    for (const name of ['events', 'counts']) await client.admin.createTopic(name, { partitions: 1 })
    const writing = (key: string) => {
      const builder = new StreamsBuilder()
      const written = builder.stream(events).process<string, number>((context) => {
        const write = (value: number): void => {
          context.forward({ key, value, timestampMs: 1 })
        }
        if (writer === 'a punctuator') context.schedule({ everyMs: 500, time: 'wall-clock' }, write)
        else write(0)
        return () => undefined
      })
      written.to(counts)
      return builder.build()
    }
    let isPartitioned = false
    const changed = new Notifier()
    const zombie = interceptedClient(cluster, async (api, forward) => {
      if (api === 'streams-group-heartbeat') await changed.until(() => !isPartitioned)
      return api === 'list-offsets' ? reject('LEADER_NOT_AVAILABLE', 'no leader') : forward()
    })
    const newest = trackCounts(client)
    const options = { ...app, guarantee: 'exactly-once', commitIntervalMs: 10_000 } as const
    const old = new StreamsApp(zombie, writing('old'), options)
    await old.start()
    isPartitioned = true
    await using other = new StreamsApp(client, writing('new'), options)
    await other.start()
    await cluster.advance(35_000)
    expect([...newest.keys()]).toEqual(['new'])
    isPartitioned = false
    changed.notify()
    await old.close()
  },
)

/** Returns a client whose wall clock can be advanced, and whose fetches from one topic can be made to fail. */
function stallingClient(cluster: TestCluster) {
  const { clientPorts, cluster: brokers } = cluster.parts()
  const ports = clientPorts()
  const stall = { topicId: '', hourCount: 0 }
  const transport = interceptedTransport(ports.transport, async (api, forward, request) => {
    const outcome = await forward()
    const stalled = api === 'fetch' && outcome.ok ? (request as Partitions).partitions : []
    const { topicId } = stall
    if (!outcome.ok || !stalled.some((each) => each.topicId === topicId)) return outcome
    const value = outcome.value as Partitions
    const error = { code: 'LEADER_NOT_AVAILABLE', message: 'no leader' }
    const others = value.partitions.filter((each) => each.topicId !== topicId)
    return {
      ok: true,
      value: { ...value, partitions: [...others, { topicId, partition: 0, error }] },
    }
  })
  const clock = { ...ports.clock, wallMs: () => ports.clock.wallMs() + stall.hourCount * 3_600_000 }
  const bootstrap = brokers.bootstrap().map(({ host, port }) => `${host}:${port}`)
  return { stall, client: new Client({ bootstrap }, { ...ports, transport, clock }) }
}

test.each([
  { copy: 'standby', options: {} },
  { copy: 'standby', options: { stateDir: '/state' } },
  { copy: 'global table', options: {} },
])('a $copy that runs but cannot fetch for a day keeps no deleted row: $options', async (row) => {
  await using cluster = await startCluster(1, { settings: { 'log.cleaner.backoff.ms': 500 } })
  const client = cluster.client()
  const isGlobal = row.copy === 'global table'
  // The broker removes tombstones immediately, and the day passes only on the stalled process's clock.
  const config = {
    'cleanup.policy': 'compact',
    'delete.retention.ms': '0',
    'min.cleanable.dirty.ratio': '0',
    'segment.ms': '1000',
  }
  const compacted = isGlobal ? 'events' : 'app-rows-changelog'
  await client.admin.createTopic(compacted, { partitions: 1, config })
  await client.admin.createTopic(isGlobal ? 'counts' : 'events', { partitions: 1 })
  const builder = new StreamsBuilder()
  if (isGlobal) {
    builder.globalTable(events, { store: 'rows' })
    builder.table(counts, { store: 'other' })
  } else builder.table(events, { store: 'rows' })
  const topology = builder.build()
  const { stall, client: stalling } = stallingClient(cluster)
  await using _ = stalling
  const owner = new StreamsApp(client, topology, { ...app, standbyReplicas: 1 })
  await owner.start()
  await using successor = new StreamsApp(stalling, topology, {
    ...app,
    ...row.options,
    standbyReplicas: 1,
  })
  await successor.start()
  const producer = client.producer()
  const send = async (key: string, value: string | undefined) => {
    await producer.send(events, { key, value })
    await cluster.advance(2500)
  }
  await send('a', 'deleted')
  await send('b', 'kept')
  stall.topicId = (await client.admin.describeTopic(compacted)).id
  await send('a', undefined)
  for (stall.hourCount of [5, 10, 15, 20, 25]) await send('c', 'new')
  stall.topicId = ''
  await cluster.advance(8000)
  await owner.close()
  await cluster.waitUntil(() => successor.taskIds().length === 1)
  const rows = await successor.store('rows').all()
  expect(rows.map(({ value }) => value).sort()).toEqual(['kept', 'new'])
})

const sessions = windows.session({ gapMs: 10, graceMs: 0 })
const closes = { store: 'held', until: 'window-closes' } as const
const sum = (one: number, other: number | undefined): number => one + (other ?? 0)
type Events = KStream<string | undefined, string | undefined>
const inSessions = (stream: Events, store: string) =>
  stream.groupByKey().windowedBy(sessions).count({ store })

/** `before` is committed, the process crashes while committing `repeated`, and a final record closes all windows. */
test.each([
  {
    name: 'of sessions with untilMs',
    table: (stream: Events) => inSessions(stream, 'n').suppress({ store: 'held', untilMs: 10 }),
    before: ['a 0', 'b 10'],
    repeated: ['a 9'],
    windows: ['a 0 9', 'b 10 10'],
  },
  {
    name: 'of sessions after a filter',
    table: (stream: Events) =>
      inSessions(stream, 'n')
        .filter((count) => count < 2)
        .suppress(closes),
    before: ['a 0', 'b 6'],
    repeated: ['a 9'],
    windows: ['b 6 6'],
  },
  {
    name: 'of sessions after a filter with a store',
    table: (stream: Events) =>
      inSessions(stream, 'n')
        .filter((count) => count < 2, { store: 'few' })
        .suppress(closes),
    before: ['a 0', 'b 6'],
    repeated: ['a 9'],
    windows: ['b 6 6'],
  },
  {
    name: 'of sessions after a table join',
    table: (stream: Events) =>
      inSessions(stream, 'n')
        .leftJoin(
          inSessions(
            stream.filter(() => false),
            'm',
          ),
          sum,
          { value: serde.int64 },
        )
        .suppress(closes),
    before: ['a 0'],
    repeated: ['a 9'],
    windows: ['a 0 9'],
  },
])('at-least-once suppress $name emits the correct windows after a crash', async (row) => {
  await using cluster = await startCluster(1, shortSessions)
  const client = cluster.client()
  const out = topic('out', { key: serde.string, value: serde.nullable(serde.int64) })
  for (const name of ['events', 'out']) await client.admin.createTopic(name, { partitions: 1 })
  const builder = new StreamsBuilder()
  row
    .table(builder.stream(events))
    .toStream((_, { key, startMs, endMs }) => `${key} ${startMs} ${endMs}`, { key: serde.string })
    .to(out)
  const topology = builder.build()
  const producer = client.producer()
  const send = async (records: readonly string[]) => {
    const all = records.map((text) => text.split(' '))
    await producer.sendMany(
      events,
      all.map(([key = '', at]) => ({ key, value: 'v', timestampMs: Number(at) })),
    )
    await cluster.advance(2500)
  }
  // The write to the buffer's changelog fails permanently, which stops the process. Other partitions accept their
  // writes.
  let rejectedId = ''
  const interceptor: Interceptor = async (api, forward, request) => {
    const { partitions } = request as { partitions: Partitions['partitions'][number][] }
    const at =
      api === 'produce' ? partitions.findIndex(({ topicId }) => topicId === rejectedId) : -1
    if (at < 0) return forward()
    partitions.splice(at, 1)
    if (partitions.length > 0) await forward()
    return reject('TOPIC_AUTHORIZATION_FAILED', 'denied')
  }
  const options = { ...app, guarantee: 'at-least-once' } as const
  const earlier = new StreamsApp(client, topology, options)
  await earlier.start()
  await send(row.before)
  await earlier.close()
  await using failing = interceptedClient(cluster, interceptor)
  const first = new StreamsApp(failing, topology, options)
  const ended = first.finished.catch(() => 'failed')
  await first.start()
  rejectedId = (await client.admin.describeTopic('app-held-changelog')).id
  await send(row.repeated)
  expect(await ended).toBe('failed')
  await using second = new StreamsApp(client, topology, options)
  await second.start()
  await send(['z 100'])
  const table = new Set<string>()
  await using consumer = client.consumer({ from: 'earliest' })
  for await (const { key = '', value } of consumer.subscribe(out, { until: 'end' })) {
    if (typeof value === 'number') table.add(key)
    else table.delete(key)
  }
  expect([...table].sort()).toEqual(row.windows)
})
