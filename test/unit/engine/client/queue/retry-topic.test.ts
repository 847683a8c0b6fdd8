/** The retry topic loses no job: not by the defaults of its cluster, and not by a death on the way there. */
import { expect, test } from 'vitest'
import { clientBehind, startCluster, warningsTo } from '../start-cluster.ts'
import { group, jobs } from './jobs.ts'

const retry = { attempts: 3, backoff: { initialMs: 122_000, maxMs: 122_000 } }
const forEver = { 'retention.ms': '-1', 'retention.bytes': '-1' }
const safe = { 'min.insync.replicas': '2', 'unclean.leader.election.enable': 'false' }
const bounded = {
  'cleanup.policy': 'delete',
  'retention.ms': '999999999',
  'retention.bytes': '5000000',
}

test.each([
  ['has bounds', bounded, { ...safe, ...bounded, 'retention.bytes': '10000000' }],
  ['has none', { ...bounded, ...forEver }, { ...safe, ...forEver }],
  ['never deletes', { ...bounded, 'cleanup.policy': '' }, { ...safe, ...forEver }],
  ['hides its settings', bounded, forEver],
])(
  'the retry topic is as safe as a topic that %s, whatever the defaults are',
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
    await using worker = clientBehind(
      cluster,
      async (api, ask) =>
        isHidden && api === 'describe-configs'
          ? { ok: true, value: { resources: [{ error, entries: [] }] } }
          : ask(),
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
    expect(warnings).toEqual(isHidden ? [expect.stringMatching(/for ever.*no right/)] : [])
  },
)
