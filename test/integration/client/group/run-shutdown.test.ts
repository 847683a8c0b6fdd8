/**
 * Tests how `consumer.run` ends in awkward cases: hanging handlers, pending retries, an early close and invalid
 * options.
 */
import { expect, test } from 'vitest'
import { type PortableClient } from '../../../portable-client.ts'
import { serde } from '../../../../src/client/serde.ts'
import { onTestCluster, type TestFixture } from '../start-cluster.ts'

const jobs = { name: 'jobs', key: serde.string, value: serde.string }
const group = { group: 'g', from: 'earliest' } as const

/** Runs `work` with a client and its warnings. The topic has the records a, b and c in one partition. */
async function withJobs(
  work: (
    client: PortableClient,
    fixture: TestFixture,
    warnings: readonly unknown[],
  ) => Promise<void>,
) {
  await onTestCluster(1, async (fixture) => {
    const warnings: unknown[] = []
    const telemetry = {
      log: (level: string, _event: string, fields: Readonly<Record<string, unknown>> = {}) => {
        if (level === 'warn') warnings.push(fields['reason'])
      },
    }
    const client = fixture.newClient({}, { telemetry })
    await client.admin.createTopic('jobs', { partitions: 1 })
    const producer = client.producer()
    for (const value of ['a', 'b', 'c']) await producer.send(jobs, { key: 'k', value })
    await work(client, fixture, warnings)
    await client.close()
  })
}

test('a record that awaits a retry does not delay shutdown, and later records of its key do not overtake it', async () => {
  await withJobs(async (client, { nowMs, until }) => {
    const consumer = client.consumer(group)
    const stop = new AbortController()
    const seen: string[] = []
    const running = consumer.run(
      jobs,
      ({ value }) => {
        seen.push(value)
        if (value === 'b') throw new Error('away')
      },
      {
        signal: stop.signal,
        concurrency: { by: 'key' },
        retry: { attempts: 9, backoff: { initialMs: 20_000, maxMs: 20_000 } },
      },
    )
    await until(() => seen.includes('b'))
    const startMs = nowMs()
    stop.abort()
    await running
    expect(nowMs() - startMs).toBeLessThan(1000)
    expect(seen).toEqual(['a', 'b'])
    expect(consumer.committed({ topic: 'jobs', partition: 0 })).toBe(1)
  })
})

test('on shutdown, a hanging handler is aborted after the rebalance timeout, and its record is redelivered', async () => {
  await withJobs(async (client, { nowMs, until }) => {
    const consumer = client.consumer({ ...group, rebalanceTimeoutMs: 2000 })
    const stop = new AbortController()
    let isHanging = false
    const running = consumer.run(
      jobs,
      async (_, { signal }) => {
        isHanging = true
        await new Promise((_resolve, reject) => {
          signal.addEventListener('abort', () => {
            reject(new Error('aborted'))
          })
        })
      },
      { signal: stop.signal },
    )
    await until(() => isHanging)
    const startMs = nowMs()
    stop.abort()
    await running
    expect(nowMs() - startMs).toBeGreaterThanOrEqual(2000)
    const again = new AbortController()
    const seen: string[] = []
    const rerun = consumer.run(jobs, ({ value }) => seen.push(value), { signal: again.signal })
    await until(() => seen.length === 3)
    again.abort()
    await rerun
    expect(seen).toEqual(['a', 'b', 'c'])
  })
})

test('a run whose signal is already aborted ends without an error', async () => {
  await withJobs(async (client) => {
    const transaction = client.producer({ transactionalId: 'x' })
    const signal = AbortSignal.abort()
    for (const options of [{ signal }, { signal, deadLetter: 'dead' }, { signal, transaction }]) {
      await client.consumer(group).run(jobs, () => expect.fail('no record should be read'), options)
    }
  })
})

interface Reader {
  readonly close: () => Promise<void>
}
const modes: Readonly<
  Record<string, (client: PortableClient) => readonly [Reader, Promise<unknown>]>
> = {
  run: (client) => {
    const consumer = client.consumer(group)
    return [consumer, consumer.run(jobs, () => undefined, { deadLetter: 'dead' })]
  },
  'run in transactions': (client) => {
    const consumer = client.consumer(group)
    const transaction = client.producer({ transactionalId: 'x' })
    return [consumer, consumer.run(jobs, () => undefined, { transaction })]
  },
  'a record loop in a group': (client) => {
    const consumer = client.consumer(group)
    return [consumer, consumer.subscribe(jobs).next()]
  },
  'a batch loop in a group': (client) => {
    const consumer = client.consumer(group)
    return [consumer, consumer.batches(jobs).next()]
  },
  'a record loop': (client) => {
    const consumer = client.consumer()
    return [consumer, consumer.subscribe(jobs, { until: 'end' }).next()]
  },
  batches: (client) => {
    const consumer = client.consumer()
    return [consumer, consumer.batches(jobs).next()]
  },
}

test('a close before the first record ends every consumption mode without an error', async () => {
  await withJobs(async ({ admin }, { newClient, sleep }) => {
    await admin.createTopic('dead')
    const failures: string[] = []
    const closes = ['consumer', 'client'].flatMap((closed) =>
      [0, 1, 2, 4, 8].map((afterMs) => ({ closed, afterMs })),
    )
    for (const [mode, begin] of Object.entries(modes))
      for (const { closed, afterMs } of closes) {
        const client = newClient()
        const [consumer, reading] = begin(client)
        const ended = reading.catch((cause: unknown) => {
          failures.push(`${mode}, ${closed} closed after ${afterMs} ms: ${String(cause)}`)
        })
        if (afterMs > 0) await sleep(afterMs)
        await (closed === 'client' ? client : consumer).close()
        await ended
        await client.close()
      }
    expect(failures).toEqual([])
  })
})

test('a run that starts after close is rejected', async () => {
  await withJobs(async (client) => {
    const consumer = client.consumer(group)
    await consumer.close()
    await expect(consumer.run(jobs, () => undefined)).rejects.toMatchObject({ code: 'CLOSED' })
  })
})

test('without onEvent, a stuck group causes a warning with the cause', async () => {
  await withJobs(async (client, { sleep }, warnings) => {
    const consumer = client.consumer({ ...group, stuckAfterMs: 1000, rebalanceTimeoutMs: 100 })
    const running = consumer.run(jobs, async (_, { signal }) => {
      await new Promise((resolve) => {
        signal.addEventListener('abort', resolve)
      })
    })
    await sleep(3000)
    expect(warnings).toEqual([
      expect.stringMatching(
        /^Group g is making no progress on jobs-0\. The record at offset 0 is not done/,
      ),
    ])
    await consumer.close()
    await running
  })
})

test('invalid arguments of run are rejected by name before a record is read', async () => {
  await withJobs(async (client) => {
    const consumer = client.consumer(group)
    const never = () => expect.fail('no record should be read')
    const invalid = [
      [undefined, {}, /run requires a handler function/],
      [never, { fromBeginning: true }, /no option fromBeginning/],
      [never, { concurrency: { by: 'partitions' } }, /concurrency.by is partitions/],
      [never, { concurrency: { by: 'key', max: 0 } }, /concurrency.max is 0/],
      [never, { retry: { attempts: Number.NaN } }, /retry.attempts is NaN/],
      [never, { deadLetter: 'jobs' }, /deadLetter is jobs, which this run consumes/],
      [never, { deadLetter: jobs }, /deadLetter is jobs, which this run consumes/],
    ] as const
    for (const [handler, options, message] of invalid) {
      // @ts-expect-error -- untyped JavaScript can make this call
      await expect(consumer.run(jobs, handler, options)).rejects.toThrow(message)
    }
  })
})

type Use = (client: PortableClient, fixture: TestFixture) => Promise<unknown>

/** Returns a member of a new group, which starts at the first record. */
const memberOf = (client: PortableClient, { nowMs }: TestFixture) =>
  client.consumer({ ...group, group: `g${nowMs()}` })

const runningWith =
  (options: object): Use =>
  async (client, fixture) => {
    await using consumer = memberOf(client, fixture)
    await consumer.run(jobs, async () => consumer.close(), options)
  }
const looping =
  (mode: 'subscribe' | 'batches', options: object): Use =>
  async (client, fixture) => {
    await using consumer = memberOf(client, fixture)
    const loop: AsyncIterator<unknown> = consumer[mode](jobs, options)
    expect((await loop.next()).done).toBe(false)
    await loop.return?.()
  }
const sending =
  (...fields: readonly object[]): Use =>
  async (client) => {
    await using producer = client.producer()
    for (const more of fields) await producer.send(jobs, { value: 'd', ...more })
  }
const resetting =
  (to: unknown, options: object = {}): Use =>
  async ({ admin }) => {
    await admin.groups.resetOffsets('g', to as never, { topic: 'jobs', ...options })
  }
const runningOnNothing: Use = async (client, fixture) => {
  const consumer = client.consumer(group)
  const ended = consumer.run([], () => undefined)
  await fixture.sleep(100)
  await consumer.close()
  await ended
}

test.each<[string, Use]>([
  ['an object, such as retry: { attempts: 5 }', runningWith({ retry: 3 })],
  ['no option retries, use retry: { attempts }', runningWith({ retry: { retries: 3 } })],
  ['no option maxx, did you mean max', runningWith({ concurrency: { by: 'key', maxx: 1 } })],
  ['client.consumer({ group, from })', looping('subscribe', { from: 'earliest' })],
  ['no option until, it is for consumers without a group', looping('subscribe', { until: 'end' })],
  ['no option partitions', looping('batches', { partitions: [0] })],
  ['no field timestamp, use timestampMs', sending({}, { timestamp: '5' })],
  ['no field header, did you mean headers', sending({ header: {} })],
  ['headers of a record must be', sending({ headers: false }, { headers: 0 })],
  ['resetOffsets has no option reason', resetting({ offset: '1' }, { reason: 'replay' })],
  ["must be 'earliest', 'latest'", resetting('LATEST')],
  ['Only a shift may be negative', resetting({ offset: -1 })],
])('an argument that would be ignored is rejected: %s', async (expected, use) => {
  await withJobs(async (client, fixture) => {
    await expect(use(client, fixture)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringContaining(expected) as unknown,
    })
  })
})

test('an empty topic list gets one warning', async () => {
  await withJobs(async (client, fixture, warnings) => {
    await runningOnNothing(client, fixture)
    await runningOnNothing(client, fixture)
    expect(warnings).toEqual([expect.stringContaining('its topic list is empty')])
  })
})

test('a consumed record can be sent again without a warning', async () => {
  await withJobs(async (client, _, warnings) => {
    const consumer = client.consumer(group)
    await consumer.run(jobs, async (record) => {
      await client.producer().send(jobs, record)
      await consumer.close()
    })
    expect(warnings).toEqual([])
  })
})

test('an invalid result of onFailure skips no record', async () => {
  await withJobs(async (client) => {
    const consumer = client.consumer(group)
    const failing = consumer.run(
      jobs,
      () => {
        throw new Error('not today')
      },
      // @ts-expect-error -- untyped JavaScript can return this
      { onFailure: async () => Promise.resolve('skip') },
    )
    await expect(failing).rejects.toThrow(/onFailure returned \[object Promise\]/)
    expect(consumer.committed({ topic: 'jobs', partition: 0 })).not.toBe(1)
  })
})
