/** Tests which faults of S3 a backup waits out, and that a listing has a timeout per page. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { openObjectStore } from '../../../../../src/features/tiered-storage/host/open-store.ts'
import { systemEntropy } from '../../../../../src/host/system/system-entropy.ts'
import { type Clock } from '../../../../../src/ports/clock.ts'
import { Bucket } from '../../../../../src/features/tiered-storage/broker/tiered/bucket.ts'
import { freePort } from '../../../../processes/free-port.ts'
import { s3Credentials } from '../../../../processes/s3-server.ts'
import { s3Error, S3Mock } from './s3-mock.ts'

Object.assign(process.env, s3Credentials)
const timeoutMs = 10_000

/** Skips every backoff. A request times out only when the test advances the time. */
class SkippingClock {
  readonly delaysMs: number[] = []
  readonly #timeouts = new Map<() => void, number>()
  #nowMs = 0

  nowMs = (): number => this.#nowMs

  after: Clock['after'] = (ms, run) => {
    const fire = (): void => {
      run()
    }
    if (ms === timeoutMs) this.#timeouts.set(fire, this.#nowMs + ms)
    else {
      this.delaysMs.push(ms)
      this.advance(ms)
      setImmediate(fire)
    }
    return { cancel: () => this.#timeouts.delete(fire) }
  }

  advance(ms: number): void {
    this.#nowMs += ms
    for (const [fire, atMs] of this.#timeouts) if (atMs <= this.#nowMs) fire()
  }
}

async function open(endpoint: string, signal = new AbortController().signal) {
  const store = await openObjectStore({ url: 's3://records/a', endpoint, region: 'us-east-1' })
  const clock = new SkippingClock()
  const bucket = new Bucket({ store, clock, entropy: systemEntropy(), timeoutMs, signal })
  return { clock, bucket, list: async () => bucket.retried(async () => bucket.list('')) }
}

function page(name: string, token: string): { status: number; body: string } {
  const next = `<NextContinuationToken>${token}</NextContinuationToken>`
  return {
    status: 200,
    body: `<ListBucketResult><Contents><Key>a/${name}</Key></Contents>${next}</ListBucketResult>`,
  }
}

test.each([
  [503, 'SlowDown'],
  [429, 'TooManyRequests'],
  [500, 'InternalError'],
])('retries with jitter outlast a minute of %i %s', async (status, code) => {
  using mock = new S3Mock()
  const { clock, list } = await open(await mock.listen())
  mock.deviation = () => (clock.nowMs() < 61_000 ? s3Error(status, code) : undefined)
  expect(await list()).toEqual([])
  expect(new Set(clock.delaysMs).size).toBe(clock.delaysMs.length)
})

test('retries end after 90 s, or as soon as their owner does', async () => {
  using mock = new S3Mock()
  const owner = new AbortController()
  const { clock, list } = await open(await mock.listen(), owner.signal)
  mock.deviation = () => s3Error(503, 'SlowDown')
  await expect(list()).rejects.toThrow(/SlowDown/)
  expect(clock.nowMs()).toBeGreaterThan(80_000)
  expect(clock.nowMs()).toBeLessThanOrEqual(90_000)
  const count = clock.delaysMs.length
  const listing = list()
  await nextTurn()
  owner.abort()
  await expect(listing).rejects.toThrow(/cancelled/)
  expect(clock.delaysMs.length).toBeLessThanOrEqual(count + 1)
})

test('a denied request and a wrong endpoint are reported without a long wait', async () => {
  using mock = new S3Mock()
  mock.deviation = () => s3Error(403, 'AccessDenied')
  for (const endpoint of [await mock.listen(), `http://127.0.0.1:${await freePort()}`]) {
    const { clock, list } = await open(endpoint)
    await expect(list()).rejects.toThrow(/AccessDenied|ECONNREFUSED/)
    expect(clock.nowMs()).toBeLessThanOrEqual(1500)
  }
})

test('each page of a listing has its own timeout', async () => {
  using mock = new S3Mock()
  const { clock, bucket } = await open(await mock.listen())
  mock.deviation = () => {
    const count = mock.requests.length
    clock.advance(0.6 * timeoutMs)
    return page(String(count), count < 4 ? `after-${count}` : '')
  }
  expect(await bucket.list('')).toEqual(['1', '2', '3', '4'])
  mock.deviation = () => page('1', 'same')
  await expect(bucket.list('')).rejects.toThrow(/repeats a page/)
  mock.deviation = () => {
    clock.advance(timeoutMs)
    return undefined
  }
  await expect(bucket.list('')).rejects.toThrow(/timed out/)
})
