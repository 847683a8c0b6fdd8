/**
 * Checks that the retry topic loses no job, either through cluster defaults or through a crash while a retry is
 * written.
 */
import { expect, test } from 'vitest'
import { reject } from '../../../../../src/protocol/core/api/error-code.ts'
import { interceptedClient, startCluster, warningsTo } from '../../../client/start-cluster.ts'
import { fill, group, jobs, numbers } from './jobs.ts'
import { sample } from '../../../../sample.ts'

const retry = { attempts: 3, backoff: { initialMs: 122_000, maxMs: 122_000 } }
const unlimited = { 'retention.ms': '-1', 'retention.bytes': '-1' }
const safe = { 'min.insync.replicas': '2', 'unclean.leader.election.enable': 'false' }
const limited = {
  'cleanup.policy': 'delete',
  'retention.ms': '999999999',
  'retention.bytes': '5000000',
}

test.each([
  ['has retention limits', limited, { ...safe, ...limited, 'retention.bytes': '10000000' }],
  ['has unlimited retention', { ...limited, ...unlimited }, { ...safe, ...unlimited }],
  ['never deletes', { ...limited, 'cleanup.policy': '' }, { ...safe, ...unlimited }],
  ['hides its settings', limited, unlimited],
])(
  'the retry topic is as durable as a source topic that %s, whatever the cluster defaults',
  async (how, config, expected) => {
    const settings = {
      'default.replication.factor': 1,
      'min.insync.replicas': 1,
      'unclean.leader.election.enable': 'true',
      'log.cleanup.policy': 'compact',
    }
    await using cluster = await startCluster(2, { settings })
    await using client = cluster.client()
    await client.admin.createTopic('jobs', {
      partitions: 2,
      replicationFactor: 2,
      config: { ...safe, ...config },
    })
    await client.producer().send(jobs, { key: 'one', value: 'one' })
    const isHidden = how === 'hides its settings'
    const error = { code: 'TOPIC_AUTHORIZATION_FAILED', message: 'no right' }
    const warnings: string[] = []
    await using worker = interceptedClient(
      cluster,
      async (api, forward) =>
        isHidden && api === 'describe-configs'
          ? { ok: true, value: { resources: [{ error, entries: [] }] } }
          : forward(),
      { logger: warningsTo((...line) => warnings.push(JSON.stringify(line))) },
    )
    const queue = worker.queue(jobs, group)
    await queue.run(async () => queue.close(), { retry })
    const name = 'jobs.g.retry'
    const entries = await client.admin.describeConfig({ type: 'topic', name })
    expect(Object.fromEntries(entries.map(({ key, value }) => [key, value]))).toMatchObject({
      ...expected,
      'cleanup.policy': 'delete',
    })
    expect((await client.admin.describeTopic(name)).partitions[0]?.replicas).toHaveLength(2)
    expect(warnings).toEqual(
      isHidden ? [expect.stringMatching(/unlimited retention.*no right/)] : [],
    )
  },
)

test.each(
  sample(
    [
      ['the worker', 'before'],
      ['the worker', 'after'],
      ['the leader of jobs', 'after'],
      ['the leader of __scheduled', 'before'],
      ['the leader of __scheduled', 'after'],
    ],
    2,
  ),
)('no job is lost when %s dies just %s the write of a retry', async (victim, when) => {
  await using cluster = await startCluster(3)
  const quiet = { logger: warningsTo(() => undefined) }
  await using client = cluster.client(quiet)
  await fill(client, numbers(3))
  let [hasCrashed, isDead] = [false, false]
  const death = new AbortController()
  const crash = async (): Promise<void> => {
    hasCrashed = true
    isDead = victim === 'the worker'
    if (isDead) death.abort()
    else await cluster.kill(await cluster.leaderOf(victim.replace('the leader of ', '')))
  }
  const gone = reject('BROKER_NOT_AVAILABLE', 'gone')
  await using first = interceptedClient(
    cluster,
    async (api, forward) => {
      if (api === 'produce' && when === 'before' && !hasCrashed) await crash()
      const response = isDead ? gone : await forward()
      if (api === 'produce' && response.ok && !hasCrashed) await crash()
      return isDead ? gone : response
    },
    quiet,
  )
  // Every attempt in the first minute fails. By then each job is acknowledged in `jobs`, so only its retry can complete
  // it.
  const idsOf = { failed: new Set<string>(), done: new Set<string>() }
  const untilMs = cluster.nowMs() + 60_000
  const work = ({ id }: { id: string }): void => {
    const isEarly = cluster.nowMs() < untilMs
    idsOf[isEarly ? 'failed' : 'done'].add(id)
    if (isEarly) throw new Error('not yet')
  }
  const options = { ...group, lockMs: 3000, stopTimeoutMs: 0 }
  const runs = [first.queue(jobs, options).run(work, { retry, signal: death.signal })]
  await cluster.waitUntil(() => hasCrashed)
  const queue = client.queue(jobs, options)
  runs.push(queue.run(work, { retry }))
  await cluster.advance(untilMs - cluster.nowMs())
  const { partitions } = await client.admin.groups.describe('g')
  expect(partitions.find(({ topic }) => topic === 'jobs')).toMatchObject({ lag: 0 })
  await cluster.advance(60_000)
  await cluster.waitUntil(() => idsOf.done.size === 3)
  expect(idsOf.done).toEqual(idsOf.failed)
  death.abort()
  await Promise.all([queue.close(), ...runs])
})
