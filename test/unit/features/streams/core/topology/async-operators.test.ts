/** A topology with asynchronous operators gives the output of the same topology without them, in the same order. */
import { expect, test } from 'vitest'
import {
  type AsyncOptions,
  type KStream,
  type Processor,
  serde,
  StreamsBuilder,
  topic,
  TopologyTestDriver,
} from '../../../../../../src/features/streams/sdk/index.ts'

type Numbers = KStream<string | undefined, number>
type Define = (
  stream: Numbers,
  call: (stream: Numbers) => Numbers,
  builder: StreamsBuilder,
) => Numbers

const serdes = { key: serde.string, value: serde.json<number>() }
const [input, rows, output] = [topic('in', serdes), topic('rows', serdes), topic('out', serdes)]

/** Resolves after a number of turns that depends on `seed`, so that calls end out of order. */
async function later<T>(seed: number, result: T): Promise<T> {
  for (let turn = (seed * 37) % 50; turn > 0; turn--) await Promise.resolve()
  return result
}

function driverOf(
  define: (stream: Numbers, builder: StreamsBuilder) => Numbers,
): TopologyTestDriver {
  const builder = new StreamsBuilder()
  builder.stream(rows)
  define(builder.stream(input), builder).to(output)
  return new TopologyTestDriver(builder.build())
}

async function outputOf(define: Parameters<typeof driverOf>[0]): Promise<readonly unknown[]> {
  const driver = driverOf(define)
  for (let value = 0; value < 100; value++) {
    const headers = [{ name: `h${value}`, value: undefined }]
    driver.pipe(value % 4 === 0 ? rows : input, {
      key: `k${value % 3}`,
      value,
      timestampMs: value,
      headers,
    })
  }
  await driver.settle()
  const records = driver.readAll()
  expect(records.length).toBeGreaterThan(10)
  return records
}

test.each([
  ['filter', (value: number) => value % 3 > 0],
  ['mapValues', (value: number) => -value],
  ['map', (value: number, key: string) => [key + key, value]],
  ['flatMapValues', (value: number) => [value, -value].slice(value % 3)],
  [
    'flatMap',
    (value: number, key: string) => [
      [key, value],
      ['other', value],
    ],
  ],
] as const)('%s gives the same records when it awaits', async (kind, fn) => {
  const apply = (method: string, given: unknown) => (stream: Numbers) =>
    (Reflect.get(stream, method) as (fn: unknown) => Numbers).call(stream, given)
  const awaited = async (value: number, key: string) => later(value, fn(value, key))
  expect(await outputOf(apply(`${kind}Async`, awaited))).toEqual(await outputOf(apply(kind, fn)))
})

test.each<[string, Define]>([
  [
    'a merge of branches with 0 and 2 calls',
    (stream, call) => {
      const { odd, otherwise } = stream.split({ odd: (value) => value % 2 === 1 })
      return call(call(odd)).merge(otherwise)
    },
  ],
  [
    'a table join',
    (stream, call, builder) =>
      call(stream).join(builder.table(rows), (value, row) => 1000 * value + row),
  ],
  [
    'a join with a table of results',
    (stream, call, builder) =>
      stream.join(call(builder.stream(rows)).toTable(), (value, row) => 1000 * value + row),
  ],
  [
    'a windowed join',
    (stream, call, builder) =>
      call(stream).leftJoin(builder.stream(rows), (value, other = 0) => 1000 * value + other, {
        store: 'pairs',
        withinMs: 3,
        graceMs: 0,
      }),
  ],
  [
    'a stream-time punctuation',
    (stream, call) =>
      call(stream).process(({ forward, schedule, time }) => {
        schedule({ everyMs: 7, time: 'stream' }, (nowMs) => {
          forward({ key: 'tick', value: nowMs })
        })
        return ({ key }) => {
          forward({ key, value: time.streamTimeMs })
        }
      }),
  ],
  [
    'a store that is used before and after it',
    (stream, call, builder) => {
      const store = builder.store('last', serdes)
      const swap: Processor<string | undefined, number, string | undefined, number> =
        (context) =>
        ({ key, value }) => {
          const last = context.store(store).get('last') ?? 0
          context.store(store).put('last', value)
          context.forward({ key, value: value + last })
        }
      return call(stream.process(swap, { stores: [store] })).process(swap, { stores: [store] })
    },
  ],
])('a call does not change the result of %s', async (_, define) => {
  const call = (stream: Numbers) => stream.filterAsync(async (value) => later(value, true))
  expect(await outputOf((stream, builder) => define(stream, call, builder))).toEqual(
    await outputOf((stream, builder) => define(stream, (same) => same, builder)),
  )
})

test('a sink runs the calls of one key in order, and those of different keys concurrently', async () => {
  const written: number[] = []
  await outputOf((stream) => {
    stream
      .selectKey((value) => ({ id: value % 3 }), { key: serde.json() })
      .foreachAsync(async (value) => written.push(await later(value, value)))
    return stream
  })
  const sorted = written.toSorted((one, other) => one - other)
  const byKey = (values: number[]) => values.toSorted((one, other) => (one % 3) - (other % 3))
  expect(written).not.toEqual(sorted)
  expect(byKey(written)).toEqual(byKey(sorted))
})

test('the driver times a call out by its wall clock, and continues after the failure', async () => {
  const hang = async (value: number) => (value === 0 ? new Promise<number>(() => undefined) : value)
  const driver = driverOf((stream) =>
    stream.mapValuesAsync(hang, { name: 'lookup', timeoutMs: 50 }),
  )
  for (const value of [0, 1]) {
    driver.pipe(input, { value })
    driver.advanceWallClock(25)
  }
  expect(() => driver.read(output)).toThrow('await driver.settle()')
  await expect(driver.settle()).rejects.toThrow(/^lookup .* exceeded timeoutMs \(50\)/)
  await driver.settle()
  expect(driver.read(output)).toMatchObject([{ value: 1 }])
})

test('each attempt receives an unmodified record', async () => {
  const driver = driverOf((stream) =>
    stream
      .mapValues((value) => [value])
      .mapValuesAsync(
        (list, _, { attempt }) => {
          const value = list.pop() ?? -1
          if (attempt === 1) throw new Error('once')
          return value
        },
        { retry: { attempts: 2 } },
      ),
  )
  driver.pipe(input, { value: 7 })
  await driver.settle()
  expect(driver.read(output)).toMatchObject([{ value: 7 }])
})

test.each([
  { concurrency: 0 },
  { concurrency: Infinity },
  { timeoutMs: 2 ** 31 },
  { deadLetter: 'dead' },
  { retry: 3 },
  { retry: { attempts: 0 } },
  { retry: { retries: 3 } },
  { retry: { backoff: 100 } },
])('the options %j are rejected', (options) => {
  expect(() => driverOf((stream) => stream.filterAsync(Boolean, options as AsyncOptions))).toThrow(
    new RegExp(`^filterAsync-1 .*${Object.keys(options).join('')}`),
  )
})

test('forward throws after its handler has returned', () => {
  const callbacks: (() => void)[] = []
  const driver = driverOf((stream) =>
    stream.process(({ forward }) => (record) => {
      callbacks.push(() => {
        forward(record)
      })
    }),
  )
  driver.pipe(input, { value: 1 })
  expect(callbacks[0]).toThrow(/process-1 called forward after .* mapValuesAsync/)
})
