/** Runs one table of failure and shutdown cases against `consumer.run`, its transactional form and `queue.run`. */
import { AsyncLocalStorage } from 'node:async_hooks'
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { type Client } from '../../../../src/app/sdk/client.ts'
import { TestCluster } from '../../../../src/testkit/index.ts'
import { textOf } from '../../../../src/base/bytes.ts'
import { SluiceError } from '../../../../src/client/errors.ts'
import { type HandlerContext, type RunOptions } from '../../../../src/client/group/run-options.ts'
import { type HandledRecord } from '../../../../src/client/handler/options.ts'
import { RetryAfterError } from '../../../../src/client/handler/retry-policy.ts'
import { startCluster, warningsTo } from '../start-cluster.ts'

type RawRecord = HandledRecord<Uint8Array, Uint8Array | undefined>
type Handler = (record: RawRecord, context: HandlerContext) => unknown
type Options = Omit<RunOptions, 'concurrency'>
type Runner = (client: Client, handler: Handler, options: Options) => Promise<void>

const member = { group: 'g', from: 'earliest' } as const
const runners: Record<string, Runner> = {
  'consumer.run': async (client, handler, options) =>
    client.consumer(member).run('jobs', handler, options),
  'a transactional run': async (client, handler, options) =>
    client
      .consumer(member)
      .run('jobs', handler, { ...options, transaction: client.producer({ transactionalId: 'x' }) }),
  'queue.run': async (client, handler, options) =>
    client.queue('jobs', member).run(handler, options),
}
const loopContext = { attempt: 1, signal: new AbortController().signal }
const loops: Record<string, Runner> = {
  subscribe: async (client, handler) => {
    for await (const record of client.consumer({ from: 'earliest' }).subscribe('jobs'))
      await handler(record, loopContext)
  },
  batches: async (client, handler) => {
    for await (const batch of client.consumer(member).batches('jobs'))
      for (const record of batch) await handler(record, loopContext)
  },
}

const backoff = { initialMs: 10, maxMs: 10 }
const valueOf = ({ value }: RawRecord): string => textOf(value ?? new Uint8Array(0))
const fail = (message: string) => (): never => {
  throw new Error(message)
}

/** Starts a cluster whose topic `jobs` has one batch with these values. */
async function start(values: readonly string[], compression: 'none' | 'gzip' = 'none') {
  const cluster = await startCluster(1, { settings: { 'transaction.state.log.num.partitions': 1 } })
  const warnings: string[] = []
  const logger = warningsTo(({ reason }) => warnings.push(String(reason)))
  const client = cluster.client({ logger })
  const { admin } = cluster.client()
  for (const name of ['jobs', 'dead', 'out']) await admin.createTopic(name, { partitions: 1 })
  const producer = client.producer({ compression })
  await producer.sendMany(
    'jobs',
    values.map((value) => ({ value })),
  )
  await producer.flush()
  return {
    cluster,
    client,
    producer,
    warnings,
    deadReasons: async () =>
      (await admin.deadLetters.list('dead')).records.map((one) => one.reason),
    deadLetters: async () => (await admin.deadLetters.list('dead')).records,
    outCount: async () => (await admin.listOffsets('out', { type: 'latest' }))[0]?.offset,
    /** Closes the client once `isDone`. Rejects if the run does. */
    finish: async (running: Promise<void>, isDone: () => boolean) => {
      let hasEnded = false
      const end = () => (hasEnded = true)
      running.then(end, end)
      await cluster.waitUntil(() => hasEnded || isDone())
      await Promise.all([client.close(), running])
    },
    [Symbol.asyncDispose]: async () => cluster[Symbol.asyncDispose](),
  }
}

describe.each(Object.entries(runners))('%s', (runner, run) => {
  test('a transient error is retried without using an attempt, whatever retry.when says', async () => {
    await using fixture = await start(['a'])
    const attempts: number[] = []
    const handler: Handler = (_, { attempt }) => {
      if (attempts.push(attempt) < 3)
        throw new SluiceError('NOT_ENOUGH_REPLICAS', 'the send failed')
    }
    const options = { deadLetter: 'dead', retry: { attempts: 2, backoff, when: () => false } }
    await fixture.finish(run(fixture.client, handler, options), () => attempts.length === 3)
    expect(attempts).toEqual([1, 1, 1])
    expect(await fixture.deadReasons()).toEqual([])
  })

  test.each([
    ['retry.when', { retry: { attempts: 2, backoff, when: fail('oops') } }],
    ['onFailure', { retry: { attempts: 2, backoff }, onFailure: fail('oops') }],
  ])('if %s throws, the default applies and other records continue', async (name, options) => {
    await using fixture = await start(['bad', 'good'])
    const seen: string[] = []
    const handler: Handler = (record) => {
      seen.push(valueOf(record))
      if (valueOf(record) === 'bad') throw new Error('declined')
    }
    await fixture.finish(
      run(fixture.client, handler, { ...options, deadLetter: 'dead' }),
      () => seen.length === 3 && fixture.warnings.length === 2,
    )
    expect(seen.toSorted()).toEqual(['bad', 'bad', 'good'])
    expect(await fixture.deadReasons()).toEqual(['declined'])
    expect(fixture.warnings[0]).toMatch(new RegExp(`${name}.*oops.*declined`))
  })

  test.each([
    [undefined, 2],
    [null, 2],
    [true, 2],
    [false, 1],
  ])('if retry.when returns %s, a record gets %i attempts', async (result, attemptCount) => {
    await using fixture = await start(['bad'])
    const options = {
      deadLetter: 'dead',
      retry: { attempts: 2, backoff, when: () => result as boolean },
    }
    let callCount = 0
    const handler = (): never => {
      throw new Error(`declined ${++callCount}`)
    }
    await fixture.finish(run(fixture.client, handler, options), () => fixture.warnings.length === 1)
    expect(await fixture.deadReasons()).toEqual([`declined ${attemptCount}`])
  })

  // A queue always has a dead-letter topic.
  if (runner !== 'queue.run')
    test('if onFailure throws without a dead-letter topic, the run stops and names the record', async () => {
      await using fixture = await start(['bad'])
      const options = { retry: { attempts: 1 }, onFailure: fail('oops') }
      await expect(run(fixture.client, fail('declined'), options)).rejects.toMatchObject({
        code: 'HANDLER_FAILED',
        message: expect.stringMatching(/onFailure.*jobs-0 at offset 0.*oops.*declined/) as unknown,
      })
    })

  test('an onFailure that rethrows the error stops the run, even with a dead-letter topic', async () => {
    await using fixture = await start(['bad'])
    const onFailure = (error: unknown): never => {
      throw error
    }
    const options = { retry: { attempts: 1 }, deadLetter: 'dead', onFailure }
    await expect(run(fixture.client, fail('declined'), options)).rejects.toThrow('declined')
    expect(await fixture.deadReasons()).toEqual([])
  })

  test('during client.close, a running handler can use and create producers', async () => {
    await using fixture = await start(['a'])
    const { client, cluster, producer } = fixture
    let hasStarted = false
    const handler = async () => {
      hasStarted = true
      await cluster.advance(1500)
      await producer.send('out', { value: 'first' })
      await client.producer().sendMany('out', [{ value: 'second' }])
    }
    const options = { deadLetter: 'dead', onFailure: () => 'dead-letter' as const }
    await fixture.finish(run(client, handler, options), () => hasStarted)
    expect([await fixture.outCount(), await fixture.deadReasons()]).toEqual([2, []])
    expect(() => client.producer()).toThrow('the client is closed')
  })

  test('the CLOSED error of a handler that outlasts client.close reaches no callback', async () => {
    await using fixture = await start(['a'])
    const { client, cluster, producer } = fixture
    const calls: string[] = []
    const handler = async () => {
      calls.push('handler')
      await cluster.advance(1500)
      await producer.send('out', { value: 'late' })
    }
    const running = run(client, handler, {
      deadLetter: 'dead',
      onFailure: () => (calls.push('onFailure') > 0 ? 'dead-letter' : 'stop'),
      onAttemptFailed: () => calls.push('onAttemptFailed'),
    })
    await cluster.waitUntil(() => calls.length > 0)
    await Promise.all([client.close({ timeoutMs: 500 }).catch(() => undefined), running])
    expect([calls, await fixture.deadReasons()]).toEqual([['handler'], []])
    const next = cluster.client()
    const attempts: number[] = []
    await run(next, async (_, { attempt }) => attempts.push(attempt) > 0 && next.close(), {})
    expect(attempts).toEqual([1])
  })

  test('RetryAfterError overrides the backoff and retry.when, and a backoff without jitter is exact', async () => {
    await using fixture = await start(['a'])
    const timesMs: number[] = []
    const errors = [new Error('wrapped', { cause: new RetryAfterError(1500) }), new Error('busy')]
    const handler: Handler = (_, { attempt }) => {
      timesMs.push(fixture.cluster.nowMs())
      const error = errors[attempt - 1]
      if (error !== undefined) throw error
    }
    const exact = { initialMs: 400, maxMs: 1000, jitter: false }
    const retry = { attempts: 3, backoff: exact, when: (error: unknown) => error === errors[1] }
    await fixture.finish(run(fixture.client, handler, { retry }), () => timesMs.length === 3)
    const [first = 0, second = 0, third = 0] = timesMs
    expect([second - first, third - second].map((ms) => Math.floor(ms / 100) * 100)).toEqual([
      1500, 800,
    ])
  })

  test('an attempt fails at handlerTimeoutMs, whether its handler throws, returns or hangs', async () => {
    await using fixture = await start(['slow', 'good'])
    const reasons: unknown[] = []
    let isGoodDone = false
    const handler: Handler = async (record, { attempt, signal }) => {
      if (valueOf(record) === 'good') return (isGoodDone = true)
      await once(signal, 'abort')
      reasons.push(signal.reason)
      if (attempt === 1) throw new SluiceError('CANCELLED', 'the send was cancelled')
      return attempt === 2 || new Promise(() => undefined)
    }
    const options = { handlerTimeoutMs: 200, retry: { attempts: 3, backoff }, deadLetter: 'dead' }
    await fixture.finish(
      run(fixture.client, handler, options),
      () => isGoodDone && fixture.warnings.length === 2,
    )
    const timedOut = { code: 'HANDLER_TIMED_OUT' }
    expect(reasons).toMatchObject([timedOut, timedOut, timedOut])
    expect(await fixture.deadLetters()).toMatchObject([timedOut])
    expect(fixture.warnings[0]).toContain('ignored its signal')
  })

  test('a handler that times out in a cluster outage uses no attempt', async () => {
    await using fixture = await start(['a'])
    const { client, cluster, producer } = fixture
    const attempts: number[] = []
    let isDone = false
    const handler: Handler = async (_, { attempt, signal }) => {
      if (attempts.push(attempt) === 1) await cluster.kill(1)
      await producer.send('out', { value: 'x' }, { signal })
      isDone = true
    }
    let isTransient: boolean | undefined
    const running = run(client, handler, {
      handlerTimeoutMs: 1000,
      retry: { attempts: 1 },
      deadLetter: 'dead',
      onAttemptFailed: (_error, _record, info) => (isTransient ??= info.isTransient),
    })
    await cluster.waitUntil(() => isTransient !== undefined)
    await cluster.start(1)
    await fixture.finish(running, () => isDone)
    expect([isTransient, await fixture.deadReasons()]).toEqual([true, []])
  })

  test('a handler that times out uses an attempt while another consumer waits for a deleted topic', async () => {
    await using fixture = await start(['a'])
    const { client, cluster, producer } = fixture
    await producer.send('out', { value: 'x' })
    let hasRead = false
    const unrelated = client.consumer({ from: 'earliest' }).subscribe('out')
    const reading = (async () => {
      for await (const _ of unrelated) hasRead = true
    })().catch(() => undefined)
    await cluster.waitUntil(() => hasRead)
    const attempts: number[] = []
    const handler: Handler = async (_, { attempt, signal }) => {
      if (attempts.push(attempt) === 1) await client.admin.deleteTopic('out')
      await once(signal, 'abort')
    }
    const options = { handlerTimeoutMs: 1000, retry: { attempts: 3, backoff }, deadLetter: 'dead' }
    await fixture.finish(run(client, handler, options), () => attempts.length === 3)
    await reading
    expect(attempts).toEqual([1, 2, 3])
  })

  test('onAttemptFailed sees every failed attempt, and its own errors are only logged', async () => {
    await using fixture = await start(['bad'])
    const calls: unknown[] = []
    const handler = () => {
      throw calls.length === 0
        ? new SluiceError('NOT_ENOUGH_REPLICAS', 'outage')
        : new Error('declined')
    }
    const running = run(fixture.client, handler, {
      retry: { attempts: 2, backoff },
      deadLetter: 'dead',
      onAttemptFailed: (error, { offset }, { attempt, isTransient }): unknown => {
        calls.push([(error as Error).message, offset, attempt, isTransient])
        return isTransient ? fail('oops')() : Promise.reject(new Error('oops'))
      },
    })
    await fixture.finish(running, () => fixture.warnings.length === 2)
    expect(calls).toEqual([
      ['outage', 0, 1, true],
      ['declined', 0, 1, false],
      ['declined', 0, 2, false],
    ])
    expect(fixture.warnings[0]).toMatch(/onAttemptFailed threw: oops/)
    expect(await fixture.deadReasons()).toEqual(['declined'])
  })

  test('a dead-letter record keeps the code, causes and stack, but drops the stack before its content', async () => {
    await using fixture = await start(['small', 'x'.repeat(8000)])
    await fixture.cluster
      .client()
      .admin.alterConfig({ type: 'topic', name: 'dead' }, { 'max.message.bytes': '8400' })
    await fixture.cluster.advance(200)
    const cause = Object.assign(new Error('refused'), { code: 'ECONNREFUSED' })
    const chargeCard = (): never => {
      throw new TypeError('fetch failed', { cause })
    }
    let failureCount = 0
    const onFailure = () => (++failureCount > 0 ? 'dead-letter' : 'stop')
    const running = run(fixture.client, chargeCard, {
      retry: { attempts: 1 },
      deadLetter: 'dead',
      onFailure,
    })
    await fixture.cluster.waitUntil(async () => (await fixture.deadLetters()).length === 2)
    await fixture.finish(running, () => true)
    const [small, large] = await fixture.deadLetters()
    expect(small).toMatchObject({ reason: 'fetch failed: refused', code: 'ECONNREFUSED' })
    expect(small?.stack).toMatch(
      /^TypeError: fetch failed\n +at chargeCard .*\nCaused by: Error \[ECONNREFUSED]: refused\n +at /s,
    )
    expect([large?.code, large?.valueBytes, failureCount]).toEqual(['ECONNREFUSED', 8000, 2])
  })

  test('a store that a handler sets with enterWith does not reach the next handler', async () => {
    await using fixture = await start(Array.from({ length: 20 }, () => 'a'))
    const tenant = new AsyncLocalStorage<number>()
    const inherited: unknown[] = []
    const handler: Handler = ({ offset }) => {
      inherited.push(tenant.getStore())
      tenant.enterWith(offset)
    }
    await fixture.finish(run(fixture.client, handler, {}), () => inherited.length === 20)
    expect(new Set(inherited)).toEqual(new Set([undefined]))
  })

  test('a record that fails during client.close is dead-lettered', async () => {
    await using fixture = await start(['bad'])
    let hasStarted = false
    const handler = async () => {
      hasStarted = true
      await fixture.cluster.advance(500)
      throw new Error('declined')
    }
    const options = { deadLetter: 'dead', retry: { attempts: 1 } }
    await fixture.finish(run(fixture.client, handler, options), () => hasStarted)
    // A transactional run would write it in its next transaction, so the record is redelivered instead.
    expect(await fixture.deadReasons()).toEqual(runner.includes('transaction') ? [] : ['declined'])
  })
})

test('a handler that blocks the event loop beyond handlerTimeoutMs and then returns has succeeded', async () => {
  await using cluster = await TestCluster.start({ brokers: 1 })
  for (const [index, run] of Object.values(runners).entries()) {
    const client = cluster.client()
    await client.admin.createTopic('jobs', { partitions: 1, ifNotExists: true })
    await client.producer().send('jobs', { value: String(index) })
    const failures: unknown[] = []
    let isDone = false
    const handler: Handler = (record) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 30)
      isDone = valueOf(record) === String(index)
    }
    const running = run(client, handler, {
      handlerTimeoutMs: 10,
      onAttemptFailed: (error) => failures.push(error),
    })
    await cluster.waitUntil(() => isDone)
    await Promise.all([client.close(), running])
    expect(failures).toEqual([])
    if (index < 2) await cluster.client().admin.groups.delete('g')
  }
})

test.each([
  [{ timeoutMs: 2000 }, 2000],
  [{}, 10_000],
])('in an outage, client.close(%j) fails the send of a handler after %i ms', async (limit, ms) => {
  await using fixture = await start(['a'])
  const { client, cluster, producer } = fixture
  let isClosing = false
  let failure: { error: unknown; afterMs: number } | undefined
  let hasStarted = false
  const running = client.queue('jobs', member).run(async () => {
    hasStarted = true
    await cluster.waitUntil(() => isClosing)
    await producer.send('out', { value: 'x' }).catch((error: unknown) => {
      failure = { error, afterMs: cluster.nowMs() - sinceMs }
    })
  })
  await cluster.waitUntil(() => hasStarted)
  await cluster.kill(1)
  const sinceMs = cluster.nowMs()
  isClosing = true
  const closing = client.close(limit).catch((error: unknown) => error)
  await running
  expect(failure?.error).toMatchObject({ code: 'CLOSED' })
  expect(failure?.afterMs).toBeGreaterThanOrEqual(ms)
  expect(failure?.afterMs).toBeLessThan(ms + 1000)
  expect(await closing).toMatchObject({ code: 'TIMED_OUT' })
})

describe.each(Object.entries({ ...runners, ...loops }))('%s', (_runner, run) => {
  test.each(['none', 'gzip'] as const)(
    'transferring the buffer of a value leaves other records intact, with compression %s',
    async (compression) => {
      const values = ['a', 'b', 'c'].map((letter) => letter.repeat(5000))
      await using fixture = await start(values, compression)
      const kept: RawRecord[] = []
      const handler: Handler = (record) => {
        kept.push(record)
        expect(() =>
          structuredClone(record.value, { transfer: [record.value?.buffer as ArrayBuffer] }),
        ).toThrow(expect.objectContaining({ name: 'DataCloneError' }))
      }
      await fixture.finish(run(fixture.client, handler, {}), () => kept.length === 3)
      expect(kept.map(valueOf)).toEqual(values)
    },
  )
})

test.each([
  ['consumer.run', { timeoutMs: 2000 }, 2000],
  ['consumer.run', {}, 30_000],
  ['queue.run', {}, 14_000],
])('in an outage, client.close ends %s with %j within about %i ms', async (runner, limit, ms) => {
  await using fixture = await start(['a'])
  const { client, cluster } = fixture
  let isDown = false
  const handler = async (): Promise<void> => {
    await cluster.kill(1)
    isDown = true
  }
  const running = runners[runner]?.(client, handler, {}).catch(() => undefined)
  await cluster.waitUntil(() => isDown)
  // A periodic commit is in flight by then.
  const killedAtMs = cluster.nowMs()
  await cluster.waitUntil(() => cluster.nowMs() > killedAtMs + 6000)
  const sinceMs = cluster.nowMs()
  await Promise.all([client.close(limit).catch(() => undefined), running])
  expect(cluster.nowMs() - sinceMs).toBeLessThan(ms + 3000)
})

test('client.close commits the record of a handler that outlasts its timeoutMs', async () => {
  await using fixture = await start(['a'])
  const { client, cluster } = fixture
  let startedAtMs: number | undefined
  const running = client.consumer(member).run('jobs', async () => {
    const atMs = (startedAtMs = cluster.nowMs())
    await cluster.waitUntil(() => cluster.nowMs() > atMs + 5000)
  })
  await cluster.waitUntil(() => startedAtMs !== undefined)
  await Promise.all([client.close({ timeoutMs: 0 }), running])
  const { partitions } = await cluster.client().admin.groups.describe('g')
  expect(partitions).toMatchObject([{ committed: 1 }])
})
