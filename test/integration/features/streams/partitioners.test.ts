/** A join or an aggregate stops at a record whose key is also in another partition, before its result is wrong. */
import { crc32 } from 'node:zlib'
import { defaultPartitioner } from '@platformatic/kafka'
import { expect, test } from 'vitest'
import { partitionOfKey } from '../../../../src/client/core/murmur2.ts'
import { appFixture, type Define, numbers, type Pair, pairs } from './app-fixture.ts'
import { type Definition, scenario } from './scenario.ts'

type Partitioner = (key: string) => number
const crc: Partitioner = (key) => crc32(key) % 3
const shifted: Partitioner = (key) => (crc32(key) + 1) % 3
/** It agrees with Kafka's default on half of the keys. */
const platformatic: Partitioner = (key) => defaultPartitioner({ topic: '' }, Buffer.from(key)) % 3
const records = pairs(0, 60, 60)

async function createFixture() {
  const fixture = await appFixture({ in: 3, rows: 3, out: 1 })
  const write = async (name: string, partitioner?: Partitioner, all: readonly Pair[] = records) => {
    await using producer = fixture.client.producer()
    await producer.sendMany(
      numbers(name),
      all.map(([key, value]) => ({
        key,
        value,
        ...(partitioner && { partition: partitioner(key) }),
      })),
    )
  }
  /** Resolves with the error that stops the application within a few seconds, or with ''. */
  const failureOf = async (define: Define): Promise<string> => {
    const app = fixture.create(define)
    await Promise.allSettled([app.start(), fixture.cluster.advance(6000)])
    await app.close()
    return app.finished.then(() => '', String)
  }
  return { ...fixture, write, failureOf }
}

const joining =
  (isRepartitioned = false): Define =>
  (builder) => {
    const stream = builder.stream(numbers('in'))
    ;(isRepartitioned ? stream.repartition({ name: 'by-key' }) : stream)
      .leftJoin(builder.table(numbers('rows'), { timestamp: () => 0 }), (_, row) => row ?? -1)
      .to(numbers('out'))
  }

test.each<[string, Partitioner | undefined, Partitioner | undefined, boolean]>([
  ['the table has CRC32', crc, undefined, false],
  ['the stream has CRC32', undefined, crc, false],
  ['neither side has the default', crc, shifted, false],
  ['the table is from @platformatic/kafka', platformatic, undefined, false],
  ['the stream is from @platformatic/kafka', undefined, platformatic, false],
  ['the stream is repartitioned, and the table has CRC32', crc, undefined, true],
])('a join stops without a wrong result if %s', async (_, ofRows, ofStream, isRepartitioned) => {
  await using fixture = await createFixture()
  await fixture.write('rows', ofRows)
  await fixture.write('in', ofStream)
  expect(await fixture.failureOf(joining(isRepartitioned))).toContain('different partitioners')
  expect((await fixture.read('out')).filter(([, row]) => row === -1)).toEqual([])
})

test.each<[string, Partitioner | undefined, boolean]>([
  ['both sides have CRC32', crc, false],
  ['the stream with CRC32 is repartitioned', undefined, true],
])('a join finds every row if %s', async (_, ofRows, isRepartitioned) => {
  await using fixture = await createFixture()
  await fixture.write('rows', ofRows)
  await fixture.write('in', crc)
  expect(await fixture.failureOf(joining(isRepartitioned))).toBe('')
  expect((await fixture.read('out')).sort()).toEqual(records.toSorted())
})

test('one record of a new producer stops the join after a restart, when the table has no new rows', async () => {
  await using fixture = await createFixture()
  await fixture.write('rows')
  await fixture.write('in', undefined, pairs(0, 600, 60))
  expect(await fixture.failureOf(joining())).toBe('')
  for (const partition of [0, 1]) await fixture.write('in', () => partition, [['k1', 0]])
  expect(await fixture.failureOf(joining())).toContain('different partitioners')
  expect((await fixture.read('out')).filter(([, row]) => row === -1)).toEqual([])
})

const counting =
  (names: readonly string[], isRepartitioned = false): Define =>
  (builder) => {
    const stream = names
      .map((name) => builder.stream(numbers(name)))
      .reduce((all, other) => all.merge(other))
    ;(isRepartitioned ? stream.repartition({ name: 'by-key' }) : stream)
      .groupByKey()
      .count({ store: 'counts' })
      .toStream()
      .to(numbers('out'))
  }
const manyKeys = pairs(0, 3000, 3000)

test.each<[string, string, readonly Pair[]]>([
  ['one topic has two partitioners', 'in', records],
  ['merged topics have different partitioners', 'rows', records],
  ['a topic with many keys gets a second partitioner', 'in', manyKeys],
])('a count stops before a key gets two rows if %s', async (_, name, first) => {
  await using fixture = await createFixture()
  await fixture.write('in', undefined, first)
  await fixture.write(name, crc, first.slice(-30))
  const define = counting([...new Set(['in', name])])
  expect(await fixture.failureOf(define)).toContain('repartition({ name }) before counts')
  const rows = (await fixture.read('out')).filter(([, count]) => count === 1)
  expect(new Set(rows.map(([key]) => key)).size).toBe(rows.length)
})

test.each<[string, Partitioner | undefined, boolean]>([
  ['all records have CRC32', crc, false],
  ['mixed records are repartitioned', undefined, true],
])('a count is right if %s', async (_, ofFirst, isRepartitioned) => {
  await using fixture = await createFixture()
  await fixture.write('in', ofFirst)
  await fixture.write('rows', crc)
  expect(await fixture.failureOf(counting(['in', 'rows'], isRepartitioned))).toBe('')
  expect(new Map(await fixture.read('out'))).toEqual(new Map(records.map(([key]) => [key, 2])))
})

test.each([joining(), counting(['in', 'rows'])])(
  'topics that @platformatic/kafka has written are accepted (%#)',
  async (define) => {
    await using fixture = await createFixture()
    const deviates = ([key]: Pair) => platformatic(key) !== partitionOfKey(Buffer.from(key), 3)
    const agreeingFirst = manyKeys.toSorted((a, b) => Number(deviates(a)) - Number(deviates(b)))
    for (const name of ['rows', 'in']) await fixture.write(name, platformatic, agreeingFirst)
    expect(await fixture.failureOf(define)).toBe('')
    const results = new Map(await fixture.read('out'))
    expect(results.size).toBe(manyKeys.length)
    expect([...results.values()]).not.toContain(-1)
  },
)

test('an instance finds a key that only another instance reads in another partition', async () => {
  await using run = await scenario({ in: 2 })
  const define: Definition = ({ stream }) =>
    stream('in').groupByKey().count({ store: 'counts' }).toStream().mapValues(String)
  const instances = [run.start(define), run.start(define)]
  await run.cluster.advance(8000)
  expect(instances.map(({ tasks }) => tasks().length)).toEqual([1, 1])
  for (const ms of [1, 2]) {
    for (const partition of [0, 1]) await run.write('in', partition, [ms])
    await run.cluster.advance(6000)
  }
  expect(() => instances.map(({ tasks }) => tasks())).toThrow('different partitioners')
})
