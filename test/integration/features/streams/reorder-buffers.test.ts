/** Operators in a task that reads its own output. `test/property/streams` compares more shapes with a batch computation. */
import { expect, test } from 'vitest'
import { type Serde } from '../../../../src/base/serde.ts'
import { type CheckRightsRequest } from '../../../../src/protocol/core/api/security.ts'
import { windows } from '../../../../src/features/streams/core/topology/builder/windows.ts'
import { serde } from '../../../../src/client/serde.ts'
import { textTopic } from '../../../property/streams/query-topology.ts'
import { type Definition, rekeyed, scenario, type Texts, times } from './scenario.ts'
import { type Interceptor } from '../../client/start-cluster.ts'
import { sleep } from '../../../../src/runtime/sleep.ts'

const text = { key: serde.string, value: serde.string }
const ownCounts = (from: Texts) => rekeyed(from).groupByKey().count({ store: 'counts' })
const withOwnCount: Definition = ({ stream }) => {
  const all = stream('in')
  return all.leftJoin(ownCounts(all), (value, count) => `${value}:${count}`)
}
/** An empty partition then holds everything back. */
const neverIdle = { idlePartitionMs: 600_000 }

test.each(['watermarks', 'stream-time'] as const)(
  'waiting records survive a kill, and are joined once with %s',
  async (time) => {
    await using run = await scenario({ in: 2 })
    await run.producer.sendMany(
      textTopic('in'),
      [10, 20].map((timestampMs) => ({ key: 'k', value: 'v', timestampMs })),
    )
    const first = run.start(withOwnCount, neverIdle)
    expect(await run.outputAfter(2000)).toEqual([])
    first.kill()
    const expected = time === 'watermarks' ? ['v:1', 'v:2'] : ['v:undefined', 'v:undefined']
    for (const ms of [7000, 1500]) {
      const { app } = run.start(withOwnCount, { time })
      expect(await run.outputAfter(ms)).toEqual(expected)
      await app.close()
    }
  },
)

const denyBuffers: Interceptor = async (api, send, request) => {
  if (api !== 'check-rights' || !JSON.stringify(request).includes('app-reorder-')) return send()
  const results = (request as CheckRightsRequest).rights.map(({ operation, name }) =>
    name.startsWith('app-reorder-')
      ? { error: { code: 'TOPIC_AUTHORIZATION_FAILED', message: `no ACL to ${operation} ${name}` } }
      : {},
  )
  return { ok: true, value: { results } }
}

test.each(['watermarks', 'stream-time'] as const)(
  'without ACLs for its buffers, an application with %s does not start, and names them',
  async (time) => {
    await using run = await scenario({ in: 1 })
    await run.write('in', 0, [10])
    await expect(run.start(withOwnCount, { time }, denyBuffers).app.start()).rejects.toThrow(
      /no ACL to write app-reorder-\w+-changelog/,
    )
    run.start(withOwnCount)
    expect(await run.outputAfter(4000)).toEqual(['10:1'])
  },
)

test('a full buffer pauses its input, and a topology without it is refused', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, times(1000))
  const define: Definition = ({ stream }) => {
    const all = stream('in')
    const counts = ownCounts(all.filter(() => false))
    // The stream waits for the aggregate's next commit.
    return all.leftJoin(counts, (value) => value)
  }
  const options = { guarantee: 'exactly-once', cachedBytesMax: 20_000, ...neverIdle } as const
  const first = run.start(define, options)
  let lagMax = 0
  await run.cluster.waitUntil(() => {
    lagMax = Math.max(lagMax, (first.tasks()[0]?.recordCount ?? 0) - run.output.length)
    return run.output.length === 999
  })
  expect(lagMax).toBeLessThan(600)
  await first.app.close()
  const second = run.start(({ stream }) =>
    ownCounts(stream('in').filter(() => false))
      .toStream()
      .mapValues(String),
  )
  await run.cluster.advance(1000)
  expect(second.tasks).toThrow(/reorder buffer reorder-\w+ is no longer used/)
})

test('a versioned table keeps the versions that a later lookup needs, across a restart', async () => {
  await using run = await scenario({ in: 1, rows: 1 })
  await run.write('rows', 0, [100, 120, 200, 105, 5000, 9000])
  await run.write('in', 0, [130, 110, 210, 110, 9500])
  const define: Definition = ({ stream, builder }) => {
    const rows = builder.table(textTopic('rows'), { store: 'rows', historyMs: 150 })
    const first = stream('in').leftJoin(rows, (_, row = '') => row, { value: text.value })
    return rekeyed(first).leftJoin(rows, (value, row) => `${value}=${row}`, { name: 'again' })
  }
  const { app } = run.start(define, { guarantee: 'exactly-once', commitIntervalMs: 5000 })
  expect(await run.outputAfter(1500)).toEqual([])
  await app.close()
  run.start(define)
  expect(await run.outputAfter(4000)).toEqual([
    '120=120',
    '100=100',
    '200=200',
    '105=105',
    '9000=9000',
  ])
})

test('a windowed table is joined as of each update, beyond its retention', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10, 20, 5000])
  run.start(({ stream }) => {
    const count = (from: Texts, store: string) =>
      from
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: 100, graceMs: 0 }))
        .count({ store, retentionMs: 100 })
    return count(stream('in'), 'own')
      .join(count(rekeyed(stream('in')), 'all'), (own, all) => `${own}/${all}`)
      .toStream((_, { key }) => key)
  })
  expect(await run.outputAfter(4000)).toEqual(['1/1', '2/1', '2/2', '1/1'])
})

test('chained table joins retract exactly what they have emitted, at equal times', async () => {
  await using run = await scenario({ in: 1 })
  for (const value of ['1', '2', '3']) await run.write('in', 0, [10], value)
  run.start(({ stream }) => {
    const all = stream('in')
    const concat = (one: string, other: string): string => one + other
    const joined = all.toTable({ store: 'a' }).join(rekeyed(all).toTable({ store: 'b' }), concat)
    return rekeyed(all)
      .toTable({ store: 'c' })
      .join(joined, concat)
      .groupBy((value) => [value, value], text)
      .count({ store: 'counts' })
      .toStream()
      .mapValues((count, key) => `${key}=${count}`)
  })
  expect(await run.outputAfter(4000)).toEqual(['331=1', '331=0', '332=1', '332=0', '333=1'])
})

test.each([true, false])('a class instance waits only if it has a serde: %s', async (hasSerde) => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10])
  const value = {
    serialize: ({ source }: RegExp) => serde.string.serialize(source),
    deserialize: (bytes?: Uint8Array) => new RegExp(serde.string.deserialize(bytes)),
  }
  const { tasks } = run.start(({ stream }) =>
    stream('in')
      .mapValues((source) => new RegExp(source), hasSerde ? { value } : {})
      .leftJoin(ownCounts(stream('in')), ({ source }, count = 0) => `${source}:${count}`),
  )
  expect(await run.outputAfter(4000)).toEqual(hasSerde ? ['10:1'] : [])
  if (!hasSerde) expect(tasks).toThrow(/has no serde.*acceptTimeGaps: \['unstorable-record'\]/)
})

class Price {
  readonly cents = 250
  toString(): string {
    return `$${this.cents / 100}`
  }
}
const tag = Symbol('tag')

function held<V>(value: V, show: (value: V) => unknown, valueSerde?: Serde<V>): Definition {
  return ({ stream }) =>
    stream('in')
      .mapValues(() => value, valueSerde && { value: valueSerde })
      .leftJoin(ownCounts(stream('in')), (own, count = 0) => `${String(show(own))}:${count}`)
}

test.each([
  ['a Buffer with serde.bytes', held<Uint8Array>(Buffer.from('ab'), String, serde.bytes), 'ab:1'],
  ['a Buffer in an object', held({ body: Buffer.from('ab') }, ({ body }) => body), 'ab:1'],
  ['an instance with serde.json', held(new Price(), String, serde.json()), '$2.5:0'],
  ['a nested instance with serde.json', held([new Price()], String, serde.json()), '$2.5:0'],
  ['an array with properties', held({ match: /b/.exec('ab') }, ({ match }) => match?.index), '1:0'],
  ['a symbol property', held({ [tag]: 'x' }, (value) => value[tag]), 'x:0'],
])(
  '%s reaches the join unchanged, and the gap is shown unless it waits',
  async (_, define, expected) => {
    await using run = await scenario({ in: 1 })
    await run.write('in', 0, [10])
    run.start(define, { acceptTimeGaps: ['unstorable-record'] })
    expect(await run.outputAfter(4000)).toEqual([expected])
    const causes = (await run.status()).operators.map(({ cause }) => cause)
    expect(causes.includes('unstorable-record')).toBe(expected.endsWith(':0'))
  },
)

test('a table keeps the offset order of a key with one writer', async () => {
  await using run = await scenario({ in: 1, rows: 1, middle: 1 })
  await run.write('rows', 0, [20, 10])
  await run.write('in', 0, [30])
  run.start(({ stream, builder }) => {
    stream('rows').to(textTopic('middle'))
    const table = builder.table(textTopic('middle'))
    table.toStream().to(textTopic('out'))
    return stream('in').join(table, (_, row) => `newest ${row}`)
  })
  expect(await run.outputAfter(6000)).toEqual(['20', '10', 'newest 20'])
})

test('a record that is larger than a changelog record waits across a restart', async () => {
  await using run = await scenario({ in: 1 })
  await run.write('in', 0, [10])
  const define: Definition = ({ stream }) =>
    stream('in')
      .mapValues((value) => value.repeat(600_000))
      .leftJoin(ownCounts(stream('in')), ({ length }, count) => `${length}:${count}`)
  const { app } = run.start(define)
  expect(await run.outputAfter(1000)).toEqual([])
  await app.close()
  run.start(define)
  expect(await run.outputAfter(4000)).toEqual(['1200000:1'])
})

test('a commit does not wait for the calls of all records that a buffer can release', async () => {
  await using run = await scenario({ in: 1 })
  await run.write(
    'in',
    0,
    times(100).map(() => 10),
  )
  const { clock } = run.client.connection().ports
  run.start(
    (dsl) =>
      withOwnCount(dsl).filterAsync(async () => sleep(clock, 50).then(() => true), {
        concurrency: 1,
      }),
    { guarantee: 'exactly-once' },
  )
  expect((await run.outputAfter(6000)).length).toBeGreaterThan(20)
  expect(await run.outputAfter(4000)).toHaveLength(100)
})
