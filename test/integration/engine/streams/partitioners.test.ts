/** A join stops at a record whose producer has another partitioner than the other side, before it misses a match. */
import { crc32 } from 'node:zlib'
import { expect, test } from 'vitest'
import { appFixture, type Define, numbers, type Pair, pairs } from './app-fixture.ts'

type Partitioner = (key: string) => number
const crc: Partitioner = (key) => crc32(key) % 3
const shifted: Partitioner = (key) => (crc32(key) + 1) % 3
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
