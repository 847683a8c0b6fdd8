/** Tests the validation of the `retry` and `onFailure` options, which consumers and queues share. */
import { expect, test } from 'vitest'
import { startCluster } from '../start-cluster.ts'

const invalid = [
  [{ retry: { backoff: { type: 'exponential', delay: 1000 } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { initialMs: 1000 } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { maxMs: 1000 } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { initialMs: 1000, maxMs: null } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { initialMs: '1s', maxMs: 5000 } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { initialMs: -1, maxMs: 1000 } } }, 'retry.backoff must be'],
  [{ retry: { backoff: { initialMs: Infinity, maxMs: Infinity } } }, 'retry.backoff must be'],
  [{ retry: { backoff: 1000 } }, 'retry.backoff must be'],
  [{ retry: { attempts: 0 } }, 'retry.attempts is 0'],
  [{ retry: { when: true } }, 'retry.when is true, it must be a function'],
  [{ onFailure: 'skip' }, 'onFailure is "skip", it must be a function'],
  [{ onAttemptFailed: 'log' }, 'onAttemptFailed is "log", it must be a function'],
  [{ handlerTimeoutMs: 0 }, 'handlerTimeoutMs is 0'],
  [{ handlerTimeoutMs: '5s' }, 'handlerTimeoutMs is "5s"'],
  [{ timeout: 5000 }, 'no option timeout, use handlerTimeoutMs'],
  [{ retry: { backoff: { initialMs: 1, maxMs: 1, jitter: 0.5 } } }, 'retry.backoff.jitter is 0.5'],
  [
    { rateLimit: { max: 0, intervalMs: 1000 } },
    /rateLimit.max is 0|only queue.run has a rate limit/,
  ],
  [{ rateLimit: { max: 1 } }, /rateLimit.intervalMs is missing|no option rateLimit/],
  [
    { rateLimit: { max: 1, duration: 1000 } },
    /no option duration, use rateLimit|no option rateLimit/,
  ],
  [{ rateLimit: 10 }, /such as rateLimit: |no option rateLimit/],
  [{ limiter: { max: 1, duration: 1000 } }, 'no option limiter'],
] as const

test('every kind of run rejects unusable failure options before it reads a record', async () => {
  await using cluster = await startCluster(1)
  await using client = cluster.client()
  await client.admin.createTopic('jobs', { partitions: 1 })
  await client.producer().send('jobs', { value: 'x' })
  const transaction = client.producer({ transactionalId: 'x' })
  let groupCount = 0
  const run = async (kind: 'consumer' | 'transaction' | 'queue', given: object) => {
    const stop = new AbortController()
    const handler = (): void => {
      stop.abort()
    }
    const options = { ...given, signal: stop.signal }
    const group = `g${++groupCount}`
    if (kind === 'queue') return client.queue('jobs', { group }).run(handler, options)
    await using consumer = client.consumer({ group, from: 'earliest' })
    if (kind === 'consumer') await consumer.run('jobs', handler, options)
    else await consumer.run('jobs', handler, { ...options, transaction })
  }
  for (const kind of ['consumer', 'transaction', 'queue'] as const) {
    for (const [options, message] of invalid) {
      const running = run(kind, options)
      await expect(running, `${kind}: ${JSON.stringify(options)}`).rejects.toThrow(message)
      await expect(running).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' })
    }
  }
  for (const name of ['concurrency', 'deadLetter', 'rateLimit'])
    expect(() => client.queue('jobs', { group: 'g', [name]: 1 })).toThrow(
      `use queue.run(handler, { ${name} })`,
    )
  // These give finite delays, so `consumer.run` accepts them.
  for (const maxMs of [Infinity, 10, '5000'])
    await run('consumer', { retry: { attempts: 2, backoff: { initialMs: 1000, maxMs } } })
})
