/** What the CLI and the HTTP API say and do about the topics that belong to a queue, on a real node. */
// @module-tag release
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Client, RetryAfterError, serde, topic } from '../../src/app/sdk/index.ts'
import { until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'

test('a deleted queue is explained, found in an older restore point, and restored with its state', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-owned-'))
  onTestFinished(async () => rm(directory, { recursive: true, force: true }))
  const store = ['--store', pathToFileURL(directory).href]
  const set = [
    `remote.log.storage.url=${store[1] ?? ''}`,
    'backup.topics=jobs|other',
    'backup.interval.ms=300',
    ...['offsets', 'scheduled', 'share.coordinator.state'].map(
      (of) => `${of}.topic.num.partitions=1`,
    ),
  ]
  await using running = await startTemporaryCluster({ nodeCount: 1, set })
  const { bootstrap } = running
  const cli = async (...args: string[]) =>
    sluice([...args, '--bootstrap', bootstrap], { input: 'new\n' })
  const nextPoint = async (): Promise<string> => {
    const sinceMs = Date.now()
    return until('a new restore point', 60_000, async () => {
      const { stdout } = await sluice(['backup', 'status', ...store, '--json'])
      return (JSON.parse(stdout === '' ? '[]' : stdout) as { id: string; atMs: number }[]).find(
        ({ atMs }) => atMs > sinceMs,
      )?.id
    })
  }
  await using client = new Client({ bootstrap })
  for (const name of ['jobs', 'other']) await client.admin.createTopic(name, { partitions: 1 })
  const jobs = topic('jobs', { value: serde.string })
  for (const value of ['done', 'later']) await client.producer().send(jobs, { value })
  const stop = new AbortController()
  const worker = client.queue(jobs, { group: 'work' }).run(
    ({ value }) => {
      if (value === 'later') throw new RetryAfterError(600_000)
    },
    { signal: stop.signal },
  )
  await until(
    'the retry is scheduled',
    60_000,
    async () => (await client.admin.scheduled.counts())[0],
  )
  stop.abort()
  await worker
  const [series = ''] = (await nextPoint()).split('/')

  const api = `http://${running.status.nodes[0]?.http ?? ''}/api/v1`
  const described = await (await fetch(`${api}/topics/jobs.work.retry`)).json()
  expect(described).toMatchObject({ owner: 'a retry topic of jobs' })
  const preview = await fetch(`${api}/topics/jobs?dryRun=true`, { method: 'DELETE' })
  expect(await preview.text()).toContain('jobs.work.retry')
  expect((await cli('topic', 'delete', 'jobs', '--yes')).stderr).toMatch(
    /jobs\.work\.retry[^]*1 job/,
  )
  expect((await cli('topic', 'delete', 'jobs.work.retry')).stderr).toContain('1 record')
  await cli('topic', 'delete', 'jobs.work.retry', '--yes')
  await nextPoint()

  const missing = await cli('backup', 'restore', 'jobs', ...store, '--point', series)
  expect(missing.status).toBe(1)
  const [, older = ''] = /--point (\S+\/\d+)/.exec(missing.stderr) ?? []
  const restored = await cli('backup', 'restore', 'jobs', ...store, '--point', older)
  expect(restored.stdout).toMatch(
    /^Topic jobs restored.*queue work\.\nTopic jobs\.work\.retry restored/,
  )
  expect(restored.stderr).toContain('jobs.work.retry had 1 scheduled record')
  // A script that restores each topic in turn still succeeds, but no topic is restored twice.
  for (const [name, status] of [
    ['jobs.work.retry', 0],
    ['jobs', 1],
  ] as const)
    expect((await cli('backup', 'restore', name, ...store, '--point', older)).status).toBe(status)
  await cli('produce', 'jobs')
  expect((await cli('consume', 'jobs', '--share', '--group', 'work', '--max', '1')).stdout).toBe(
    'new\n',
  )
  expect((await cli('group', 'delete', 'work')).stderr).toContain('jobs.work.retry')
})
