/** Asynchronous operators on a cluster: concurrency, order, commits, failures and shutdown. */
import { expect, test } from 'vitest'
import { type KStream } from '../../../../src/features/streams/sdk/index.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { RetryAfterError } from '../../../../src/client/handler/retry-policy.ts'
import { appFixture, type Define, numbers, type Pair, pairs } from './app-fixture.ts'
import { clientWithPause } from './paused-calls.ts'

type Numbers = KStream<string | undefined, number>

const exactlyOnce = { guarantee: 'exactly-once' } as const
const through =
  (add: (stream: Numbers) => Numbers): Define =>
  (builder) => {
    add(builder.stream(numbers('in'))).to(numbers('out'))
  }
/** The sort is stable, so the order within each key is compared too. */
const byKey = (records: readonly Pair[]) =>
  records.toSorted(([one], [other]) => one.localeCompare(other))

test.each([1, 12])(
  'the tasks of %i partitions keep all slots busy, and no more',
  async (partitions) => {
    await using fixture = await appFixture({ in: partitions, out: 1 }, exactlyOnce)
    const { client, pause } = clientWithPause(fixture.cluster)
    const startsMs: number[] = []
    let [activeCount, activeCountMax] = [0, 0]
    await fixture.send('in', pairs(0, 3000, 100))
    const call = async (value: number): Promise<number> => {
      startsMs.push(fixture.cluster.nowMs())
      activeCountMax = Math.max(activeCountMax, ++activeCount)
      await pause(10 + ((value * 7) % 21))
      activeCount--
      return value
    }
    await fixture.run(
      through((stream) => stream.mapValuesAsync(call, { concurrency: 200 })),
      {},
      client,
    )
    expect(byKey(await fixture.read('out'))).toEqual(byKey(pairs(0, 3000, 100)))
    expect(activeCountMax).toBe(200)
    expect(Math.max(...startsMs) - Math.min(...startsMs), 'virtual time').toBeLessThan(600)
  },
)

test.each([
  { guarantee: 'exactly-once', end: 'killed' },
  { guarantee: 'exactly-once', end: 'joined' },
  { guarantee: 'at-least-once', end: 'joined' },
  { guarantee: 'at-least-once', end: 'closed' },
] as const)(
  'each result is written once when a process with calls in progress is $end: $guarantee',
  async ({ guarantee, end }) => {
    await using fixture = await appFixture({ in: 4, out: 1 }, { guarantee })
    const [one, other] = [clientWithPause(fixture.cluster), clientWithPause(fixture.cluster)]
    const define = through((stream) =>
      stream.mapValuesAsync(async (value) => other.pause(300 + (value % 7) * 50).then(() => value)),
    )
    await fixture.send('in', pairs(0, 300))
    const first = await fixture.run(define, {}, one.client)
    expect((await fixture.read('out')).length).toBeLessThan(300)
    if (end === 'killed') await one.client.close({ timeoutMs: 0 })
    if (end === 'closed') await first.close()
    await fixture.run(define, {}, other.client)
    await fixture.cluster.advance(10_000)
    expect(byKey(await fixture.read('out'))).toEqual(byKey(pairs(0, 300)))
  },
)

test('a call may take longer than the transaction timeout', async () => {
  await using fixture = await appFixture({ in: 1, out: 1 }, exactlyOnce)
  const { client, pause } = clientWithPause(fixture.cluster)
  await fixture.send('in', pairs(0, 5))
  await fixture.run(
    through((stream) =>
      stream.mapValuesAsync(async (value) => pause(value === 3 ? 25_000 : 1).then(() => value)),
    ),
    {},
    client,
  )
  await fixture.cluster.advance(23_000)
  expect(await fixture.read('out')).toEqual(pairs(0, 5))
})

test('close aborts a call that does not end, and the next start repeats it', async () => {
  await using fixture = await appFixture({ in: 1, out: 1 })
  const { client, pause } = clientWithPause(fixture.cluster)
  const signals: AbortSignal[] = []
  const define = through((stream) =>
    stream.mapValuesAsync(async (value, _, { signal }) => {
      if (signals.push(signal) === 1) await pause(1e6, signal)
      return signal.aborted ? -1 : value
    }),
  )
  await fixture.send('in', pairs(0, 3))
  const first = await fixture.run(define, {}, client)
  await first.close()
  await first.finished
  expect(signals[0]?.aborted).toBe(true)
  await fixture.run(define, {}, client)
  expect(await fixture.read('out')).toEqual(pairs(0, 3))
})

test('a record is retried by the policy, and then its input record is dead-lettered', async () => {
  await using fixture = await appFixture(
    { in: 1, out: 1, dead: 1 },
    { ...exactlyOnce, onError: { deadLetter: 'dead' } },
  )
  const { client, pause } = clientWithPause(fixture.cluster)
  const attempts: number[][] = [[], [], [], [], [], [], []]
  const retry = {
    attempts: 3,
    backoff: { initialMs: 10, maxMs: 10 },
    when: (error: unknown) => !(error instanceof RangeError),
  }
  const define = through((stream) =>
    stream
      .mapValuesAsync(
        async (value, _, { attempt, signal }) => {
          const callCount = attempts[value]?.push(attempt)
          if (value === 0) throw new Error('always')
          if (value === 1) throw new RangeError('not retried')
          if (value === 2) await pause(1e6, signal)
          if (value === 3 && callCount === 1) throw new RetryAfterError(500)
          if (value === 4 && callCount === 1)
            throw new SluiceError('LEADER_NOT_AVAILABLE', 'transient')
          // The first attempt ignores its signal, and returns while the second is running.
          if (value === 5)
            return pause(attempt === 1 ? 1150 : 90).then(() => (attempt === 1 ? -1 : value))
          return value
        },
        { timeoutMs: 100, retry },
      )
      .peek((value) => {
        if (value === 6) throw new Error('a later operator')
      }),
  )
  await fixture.send('in', pairs(0, 7))
  await fixture.run(define, {}, client)
  expect(attempts).toEqual([[1, 2, 3], [1], [1, 2, 3], [1, 2], [1, 1], [1, 2], [1]])
  expect(await fixture.read('out')).toEqual(pairs(3, 6))
  expect(await fixture.read('dead')).toEqual([...pairs(0, 3), ...pairs(6, 7)])
})

test.each([
  { onError: 'fail', error: new Error('down'), code: 'OPERATOR_FAILED' },
  {
    onError: 'skip',
    error: new SluiceError('TOPIC_AUTHORIZATION_FAILED', 'denied'),
    code: 'TOPIC_AUTHORIZATION_FAILED',
  },
] as const)(
  '$code stops an application with onError $onError, and loses no record',
  async ({ onError, error, code }) => {
    await using fixture = await appFixture({ in: 1, out: 1 }, { ...exactlyOnce, onError })
    const failingAt = (bad: number) =>
      through((stream) =>
        stream.mapValuesAsync(async (value) => (value === bad ? Promise.reject(error) : value)),
      )
    const app = await fixture.run(failingAt(2))
    await fixture.send('in', pairs(0, 5))
    await expect(app.finished).rejects.toMatchObject({ code })
    await fixture.run(failingAt(-1))
    expect(await fixture.read('out')).toEqual(pairs(0, 5))
  },
)
