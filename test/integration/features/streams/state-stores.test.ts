/** State stores stay correct and within their retention across restarts, standby failover, queries and disk faults. */
import { expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/client.ts'
import { type TestCluster } from '../../../../src/testkit/index.ts'
import { StreamsBuilder } from '../../../../src/features/streams/core/topology/builder/streams-builder.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { type Topology } from '../../../../src/features/streams/core/topology/topology.ts'
import { serde } from '../../../../src/client/serde.ts'
import { topic } from '../../../../src/client/topic-handle.ts'
import { StorageFault, TransportFault } from '../../../../src/ports/fault.ts'
import { type KeyValueStore, type KeyValueStores } from '../../../../src/ports/key-value-store.ts'
import { StreamsApp } from '../../../../src/features/streams/client/streams-app.ts'
import { type StreamsOptions } from '../../../../src/features/streams/client/streams-options.ts'
import { startCluster, interceptedTransport } from '../../client/start-cluster.ts'
import { sample } from '../../../sample.ts'

const events = topic('events', { key: serde.string, value: serde.nullable(serde.string) })
const onDisk = { stateDir: '/state' }

/** Starts a cluster with the input topic, and returns functions that write to it and start applications. */
async function createFixture(brokerCount = 1) {
  const cluster = await startCluster(brokerCount, { settings: { 'log.cleaner.backoff.ms': 500 } })
  const client = cluster.client()
  await client.admin.createTopic('events', { partitions: 1, config: { 'retention.ms': '-1' } })
  const producer = client.producer()
  const send = async (...records: readonly (readonly [string, string | undefined, number?])[]) => {
    for (const [key, value, timestampMs = 0] of records)
      await producer.send(events, { key, value, timestampMs })
    await cluster.advance(2500)
  }
  const start = async (topology: Topology, options: Partial<StreamsOptions>, on = client) => {
    const app = new StreamsApp(on, topology, { applicationId: 'app', ...options })
    await app.start()
    return app
  }
  return { cluster, client, send, start, [Symbol.asyncDispose]: async () => cluster.close() }
}

/** Returns a client that passes the database of task 0_0 to `change` when it is opened. */
function clientWith(cluster: TestCluster, change: (database: KeyValueStore) => void): Client {
  const { clientPorts, cluster: brokers } = cluster.parts()
  const bootstrap = brokers.bootstrap().map(({ host, port }) => `${host}:${port}`)
  const ports = clientPorts()
  const open: KeyValueStores['open'] = async (path, options) => {
    const database = await (ports.stores as KeyValueStores).open(path, options)
    if (path.endsWith('0_0')) change(database)
    return database
  }
  return new Client({ bootstrap }, { ...ports, stores: { open } })
}

function table(): Topology {
  const builder = new StreamsBuilder()
  builder.table(events, { store: 'rows' })
  return builder.build()
}

function countsBy(window: 'window' | 'session'): Topology {
  const builder = new StreamsBuilder()
  const grouped = builder.stream(events).groupByKey()
  const windowed =
    window === 'window'
      ? grouped.windowedBy(windows.tumbling({ sizeMs: 10, graceMs: 0 }))
      : grouped.windowedBy(windows.session({ gapMs: 5, graceMs: 0 }))
  windowed.count({ store: 'rows', retentionMs: 30 })
  return builder.build()
}

async function valuesOf(app: StreamsApp): Promise<readonly unknown[]> {
  return (await app.store('rows').all()).map(({ value }) => value).sort()
}

test('a process starts even if no task is left for it', async () => {
  await using fixture = await createFixture()
  await using first = await fixture.start(table(), {})
  await using second = await fixture.start(table(), {})
  expect([first.taskIds(), second.taskIds()]).toEqual([['0_0'], []])
})

test.each([{}, onDisk])('a restart does not restore an expired window: %o', async (where) => {
  await using fixture = await createFixture()
  const first = await fixture.start(countsBy('window'), where)
  await fixture.send(['a', 'x', 0], ['a', 'x', 1])
  await fixture.send(['a', 'x', 50])
  expect(await valuesOf(first)).toEqual([1])
  await first.close()
  await using again = await fixture.start(countsBy('window'), where)
  expect(await valuesOf(again)).toEqual([1])
})

test.each(['window', 'session'] as const)(
  'expired %s rows are deleted from both the active task and the standby',
  async (window) => {
    await using fixture = await createFixture()
    const databases = new Map<number, KeyValueStore>()
    const apps: StreamsApp[] = []
    for (const index of [0, 1]) {
      const client = clientWith(fixture.cluster, (database) => databases.set(index, database))
      apps.push(await fixture.start(countsBy(window), { ...onDisk, standbyReplicas: 1 }, client))
    }
    for (let round = 0; round < 6; round++) {
      const times = Array.from({ length: 10 }, (_, index) => 100 * round + 10 * index)
      await fixture.send(...times.map((timeMs) => [`key-${timeMs}`, 'x', timeMs] as const))
    }
    expect(await valuesOf(apps[0] as StreamsApp)).toEqual([1, 1, 1])
    expect(databases.size).toBe(2)
    for (const database of databases.values()) {
      const rows = await database.scan({ from: Uint8Array.of(1), to: Uint8Array.of(2) }, 100)
      expect(rows.length).toBeGreaterThan(2)
      expect(rows.length).toBeLessThan(10)
    }
    for (const app of apps) await app.close()
  },
)

test.each([
  { when: 'before', where: {} },
  { when: 'before', where: onDisk },
  { when: 'after', where: onDisk },
])(
  'a standby that stalls for a day and resumes $when it gets the task keeps no deleted row: $where',
  async ({ when, where }) => {
    await using fixture = await createFixture()
    const { cluster, client } = fixture
    // The broker removes tombstones immediately, and the day passes only on the standby's clock.
    const config = {
      'cleanup.policy': 'compact',
      'delete.retention.ms': '0',
      'min.cleanable.dirty.ratio': '0',
      'segment.ms': '1000',
    }
    await client.admin.createTopic('app-rows-changelog', { partitions: 1, config })
    const { clientPorts, cluster: brokers } = cluster.parts()
    const ports = clientPorts()
    let [isStalled, passedHourCount, listOffsetsCount] = [false, 0, 0]
    const transport = interceptedTransport(ports.transport, async (api, forward) => {
      if (api === 'list-offsets') listOffsetsCount += 1
      const response = await forward()
      if (api === 'fetch' && isStalled)
        throw new TransportFault('disconnected', 'the connection was lost')
      return response
    })
    const wallMs = (): number => ports.clock.wallMs() + passedHourCount * 3_600_000
    const bootstrap = brokers.bootstrap().map(({ host, port }) => `${host}:${port}`)
    const clock = { ...ports.clock, wallMs }
    await using standbyClient = new Client({ bootstrap }, { ...ports, transport, clock })
    const owner = await fixture.start(table(), { standbyReplicas: 1 })
    await using standby = await fixture.start(
      table(),
      { ...where, standbyReplicas: 1 },
      standbyClient,
    )
    await fixture.send(['a', 'deleted'], ['b', 'kept'])
    listOffsetsCount = 0
    for (passedHourCount of [10, 20]) await cluster.advance(6000)
    expect(listOffsetsCount, 'the standby of an idle store is not rebuilt').toBe(0)
    isStalled = true
    await fixture.send(['a', undefined])
    for (let round = 0; round < 3; round++) await fixture.send(['c', 'new'])
    if (when === 'after') await owner.close()
    await cluster.advance(1000)
    passedHourCount += 25
    isStalled = false
    await cluster.advance(2000)
    await owner.close()
    await cluster.waitUntil(() => standby.taskIds().length === 1)
    expect(await valuesOf(standby)).toEqual(['kept', 'new'])
  },
)

test('a query does not return a deleted row that is still in the database', async () => {
  await using fixture = await createFixture()
  const first = await fixture.start(table(), onDisk)
  await fixture.send(['a', '1'], ['b', '2'], ['c', '3'])
  await first.close()
  await using app = await fixture.start(table(), onDisk)
  await fixture.send(['b', undefined], ['d', ''])
  expect(await app.store('rows').get('b')).toBeUndefined()
  expect((await app.store('rows').range('a', 'd')).map(({ key }) => key)).toEqual(['a', 'c', 'd'])
})

test('a query never flushes a cached row, so it cannot fail on a write', async () => {
  await using fixture = await createFixture()
  const options = { cachedRowsMax: 2, commitIntervalMs: 60_000 }
  // In a transaction, a row is sent to its changelog as soon as it is flushed.
  await using app = await fixture.start(table(), { ...options, guarantee: 'exactly-once' })
  await fixture.send(['a', '1'])
  for (const key of ['x', 'y', 'z']) await app.store('rows').get(key)
  await fixture.cluster.advance(500)
  const [end] = await fixture.client.admin.listOffsets('app-rows-changelog', { type: 'latest' })
  expect(end?.offset).toBe(0)
})

test.each(
  sample([
    { rows: 'few rows', keyBytes: 1, commitIntervalMs: 10_000 },
    {
      rows: 'more rows than the changelog buffer holds',
      keyBytes: 500_000,
      commitIntervalMs: 600_000,
    },
  ]),
)('no output is lost when $rows are evicted from the cache before a crash', async (row) => {
  await using fixture = await createFixture(3)
  const { cluster, client } = fixture
  const out = topic('out', { key: serde.string, value: serde.nullable(serde.int64) })
  await client.admin.createTopic('out', { partitions: 1, replicationFactor: 1 })
  const builder = new StreamsBuilder()
  builder
    .stream(events)
    .groupByKey()
    .windowedBy(windows.session({ gapMs: 10, graceMs: 0 }))
    .count({ store: 'rows' })
    .toStream((_, { key, startMs, endMs }) => `${key[0]} ${startMs} ${endMs}`, {
      key: serde.string,
    })
    .to(out)
  const topology = builder.build()
  const { commitIntervalMs } = row
  const options = { cachedRowsMax: 2, commitIntervalMs, guarantee: 'at-least-once' } as const
  const first = await fixture.start(topology, options)
  await fixture.send(['a', 'x', 0])
  await first.close()
  // The changelog stays available while the output topic is offline.
  const leader = await cluster.leaderOf('out', 0)
  await cluster.kill(leader)
  await cluster.advance(5000)
  const second = await fixture.start(topology, options)
  const ending = second.finished.catch(() => 'failed')
  const others = Array.from({ length: 20 }, (_, at) => `${at}`.padEnd(row.keyBytes))
  await fixture.send(['a', 'x', 9], ...others.map((key) => [key, 'x', 9] as const))
  await second.close().catch(() => undefined)
  expect(await ending).toBe('failed')
  await cluster.start(leader)
  const changelogEnd = async () =>
    (await client.admin.listOffsets('app-rows-changelog', { type: 'latest' }))[0]?.offset ?? 0
  const endBefore = await changelogEnd()
  const third = await fixture.start(topology, options)
  await cluster.waitUntil(async () => (await changelogEnd()) > endBefore)
  await third.close()
  const newest = new Map<unknown, unknown>()
  for await (const { key, value } of client.consumer({ from: 'earliest' }).subscribe(out)) {
    newest.set(key, value ?? 'deleted')
    if (key === '0 9 9') break
  }
  expect(newest.get('a 0 0')).toBe('deleted')
  expect(newest.get('a 0 9')).toBe(2)
})

test('changes that exceed cachedBytesMax trigger an early commit', async () => {
  await using fixture = await createFixture()
  const options = { ...onDisk, cachedRowsMax: 2, cachedBytesMax: 2048, commitIntervalMs: 60_000 }
  await using app = await fixture.start(table(), options)
  await fixture.send(['a', 'x'.repeat(3000)], ['b', 'y'])
  expect(await valuesOf(app)).toContain('x'.repeat(3000))
})

test('a disk read fault stops the application without skipping a record', async () => {
  await using fixture = await createFixture()
  const getNow = (): never => {
    throw new StorageFault('corrupt', 'a table is corrupt')
  }
  const client = clientWith(fixture.cluster, (database) => Object.assign(database, { getNow }))
  const builder = new StreamsBuilder()
  builder.stream(events).groupByKey().count({ store: 'rows' })
  // A store that starts empty does not read its database.
  const first = await fixture.start(builder.build(), onDisk)
  await fixture.send(['b', 'x'])
  await first.close()
  const app = await fixture.start(builder.build(), { ...onDisk, onError: 'skip' }, client)
  const ending = app.finished.catch((cause: unknown) => String(cause))
  await fixture.send(['a', 'x'])
  await app.close().catch(() => undefined)
  expect(await ending).toMatch(/a table is corrupt/)
  await using again = await fixture.start(builder.build(), {})
  await fixture.send()
  expect(await valuesOf(again)).toEqual([1, 1])
})

test('a query whose database closes mid-scan is retried and stops no process', async () => {
  await using fixture = await createFixture()
  let isMoving = false
  const client = clientWith(fixture.cluster, (database) => {
    const cursor = database.cursor.bind(database)
    const next = async (): Promise<never> => Promise.reject(new StorageFault('closed', 'moved'))
    const closing: typeof cursor = (range) => {
      if (!isMoving) return cursor(range)
      isMoving = false
      return { ...cursor(range), next }
    }
    Object.assign(database, { cursor: closing })
  })
  await using owner = await fixture.start(table(), onDisk, client)
  await using other = await fixture.start(table(), {})
  await fixture.send(['a', '1'])
  expect(owner.taskIds()).toEqual(['0_0'])
  for (const app of [owner, other]) {
    isMoving = true
    expect(await valuesOf(app)).toEqual(['1'])
  }
})

test('a global table applies updates and tombstones that arrive after startup', async () => {
  await using fixture = await createFixture()
  await fixture.client.admin.createTopic('other', { partitions: 1 })
  await fixture.send(['a', '1'], ['b', '2'])
  const builder = new StreamsBuilder()
  builder.globalTable(events, { store: 'rows' })
  builder.stream(topic('other', events)).foreach(() => undefined)
  await using app = await fixture.start(builder.build(), {})
  await fixture.send(['a', undefined], ['b', '3'], ['c', '4'])
  expect(await valuesOf(app)).toEqual(['3', '4'])
})

test('a store iterator skips keys that the processor deletes during iteration', async () => {
  await using fixture = await createFixture()
  const builder = new StreamsBuilder()
  const rows = builder.store('rows', { key: serde.string, value: serde.int64 })
  const visited: number[] = []
  const keyOf = (index: number): string => String(1000 + index)
  builder.stream(events).process(
    (context) => (record) => {
      const store = context.store(rows)
      if (record.key === 'fill') for (let at = 0; at < 200; at++) store.put(keyOf(at), at)
      else {
        for (const [key, at] of store.all()) {
          visited.push(at)
          for (const deleted of [key, keyOf(at + 1)]) store.delete(deleted)
        }
      }
    },
    { stores: [rows] },
  )
  await using app = await fixture.start(builder.build(), { ...onDisk, cachedRowsMax: 2 })
  await fixture.send(['fill', 'x'])
  await fixture.send(['sweep', 'x'])
  expect(visited).toEqual(Array.from({ length: 100 }, (_, index) => 2 * index))
  expect(await valuesOf(app)).toEqual([])
})
