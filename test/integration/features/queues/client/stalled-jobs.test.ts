/** Tests that an attempt whose worker lost its lock is counted and reported, and that `attempts` limits such attempts. */
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { interceptedClient, warningsTo } from '../../../client/start-cluster.ts'
import { type QueueFixture, startQueue } from './queue-fixture.ts'

const results = true

/** Starts a worker whose handler runs for `handlerMs`, and which cannot reach the cluster meanwhile. */
async function startStalling(on: QueueFixture, handlerMs: number, runs: string[]): Promise<void> {
  let isCutOff = false
  const client = interceptedClient(
    on.cluster,
    async (_api, forward) => (isCutOff ? reject('BROKER_NOT_AVAILABLE', 'cut off') : forward()),
    { logger: warningsTo(() => undefined) },
  )
  const worker = (await client.jobs<string>('render')).work(
    async ({ value }, { attempt }) => {
      runs.push(`stalling ${value} ${attempt}`)
      isCutOff = true
      worker.pause()
      await on.sleep(handlerMs)
      isCutOff = false
      return 'first'
    },
    { lockMs: 2000, stopTimeoutMs: 0 },
  )
}

test.each([
  { attempts: 1, handlerMs: 8000, runCount: 1, job: { state: 'dead', attempts: 1 } },
  {
    attempts: 2,
    handlerMs: 8000,
    runCount: 2,
    job: { state: 'completed', attempts: 2, result: 'second' },
  },
  {
    attempts: 2,
    handlerMs: 4000,
    runCount: 2,
    job: { state: 'completed', attempts: 2, result: 'first' },
  },
])(
  'a stalled attempt is counted and reported: %j',
  async ({ attempts, handlerMs, runCount, job }) => {
    await using on = await startQueue({ brokers: 3 })
    const queue = await on.client.jobs<string>('render', { results, retry: { attempts } })
    const [runs, failures]: [string[], unknown[]] = [[], []]
    await startStalling(on, handlerMs, runs)
    const { id } = await queue.add('a')
    await on.cluster.waitUntil(() => runs.length === 1)
    queue.work(
      async () => {
        runs.push('next')
        await on.sleep(4500)
        return 'second'
      },
      {
        onAttemptFailed: (error, failed, info) => failures.push([error, failed.id, info]),
      },
    )
    await on.cluster.advance(15_000)
    expect(runs).toHaveLength(runCount)
    expect(failures).toMatchObject([
      [{ code: 'JOB_STALLED' }, id, { attempt: 1, isTransient: false }],
    ])
    expect(on.warnings.join()).toContain(`job ${id} was delivered again`)
    const found = await queue.get(id)
    expect(found).toMatchObject(job)
    expect(found?.lastError).toContain('lost its lock')
  },
)

test('a job whose only attempt has not started survives the worker that held it', async () => {
  await using on = await startQueue()
  const queue = await on.client.jobs<string>('render', { results, retry: { attempts: 1 } })
  const job = await queue.add('a')
  let hasCrashed = false
  const client = interceptedClient(
    on.cluster,
    async (api, forward) => {
      const outcome = hasCrashed ? undefined : await forward()
      hasCrashed ||= api === 'share-fetch' && JSON.stringify(outcome).includes('deliveryCount')
      return outcome ?? reject('BROKER_NOT_AVAILABLE', 'crashed')
    },
    { logger: warningsTo(() => undefined) },
  )
  const runs: string[] = []
  ;(await client.jobs('render')).work(() => runs.push('crashed'), { lockMs: 2000 })
  await on.cluster.waitUntil(() => hasCrashed)
  queue.work(() => runs.push('next'))
  await job.result()
  expect(runs).toEqual(['next'])
})
