/** Deletes records in every way on real nodes, and searches all of their files for the bytes. */
import { mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { Client } from '../../src/app/sdk/index.ts'
import {
  serde,
  StreamsApp,
  StreamsBuilder,
  topic as topicOf,
} from '../../src/features/streams/sdk/index.ts'
import { until } from '../chaos/until.ts'
import { sluice } from '../processes/command.ts'
import { startTemporaryCluster } from '../processes/temporary-cluster.ts'
import { waitForTopic } from '../processes/wait-for-metadata.ts'

const topics = {
  kept: {},
  expired: {},
  compacted: { 'cleanup.policy': 'compact', 'max.compaction.lag.ms': '1000' },
  truncated: {},
  dropped: { flush: 'interval' },
}
const settings = [
  'log.retention.check.interval.ms=200',
  'log.dir.ballast.bytes=0',
  'scheduled.topic.num.partitions=1',
  'offsets.topic.num.partitions=1',
  'share.coordinator.state.topic.num.partitions=1',
]
const limitMs = 60_000
/** Reaches the journal, a shared file and a dedicated file. */
const sizes = [10, 40_000, 400_000, 400_000, 10]

/** Returns what follows `SECRET-` anywhere in the files. */
function secretsIn(directory: string): readonly string[] {
  const found = new Set<string>()
  for (const entry of readdirSync(directory, { recursive: true, withFileTypes: true }))
    try {
      const text = entry.isFile() ? readFileSync(join(entry.parentPath, entry.name), 'latin1') : ''
      for (const [, name = ''] of text.matchAll(/SECRET-([a-z]+)!/g)) found.add(name)
    } catch (cause) {
      if ((cause as NodeJS.ErrnoException).code !== 'ENOENT') throw cause
      return secretsIn(directory)
    }
  return [...found].toSorted()
}

async function writeAndDelete(client: Client, directory: string): Promise<void> {
  const { admin } = client
  await using producer = client.producer()
  for (const [topic, config] of Object.entries({ ...topics, jobs: {} })) {
    await admin.createTopic(topic, { partitions: 1, config })
    await waitForTopic(client, topic)
  }
  for (const size of sizes)
    for (const topic of Object.keys(topics))
      await producer.send(topic, { key: 'ann', value: `SECRET-${topic}!${'x'.repeat(size)}` })
  // One batch, of which only the first record is deleted.
  await Promise.all(
    ['SECRET-truncated!', 'survivor'].map(async (value) => producer.send('truncated', { value })),
  )
  const { scheduleId } = await producer.send('kept', { value: 'SECRET-cancelled!', delayMs: 1e9 })
  await using queue = client.queue('jobs', { group: 'workers' })
  const working = queue.run(() => 'SECRET-result!', { results: { retentionMs: 3000 } })
  const { id } = await producer.send('jobs', { value: 'job' })
  await admin.queues.waitForResult('jobs', id, { group: 'workers' })
  await queue.close()
  await working
  const expiresAtMs = Date.now() + 3000
  expect(secretsIn(directory)).toEqual([...Object.keys(topics), 'cancelled', 'result'].toSorted())

  await admin.scheduled.cancel(scheduleId)
  await producer.send('compacted', { key: 'ann', value: null })
  await admin.deleteRecords('truncated', [{ partition: 0, before: sizes.length + 1 }])
  await admin.alterConfig({ type: 'topic', name: 'expired' }, { 'retention.ms': '1' })
  await until('the records and the result expire', limitMs, async () => {
    const [first] = await admin.listOffsets('expired', { type: 'earliest' })
    return (first?.offset === sizes.length && Date.now() > expiresAtMs) || undefined
  })
  await admin.deleteTopic('dropped')
}

test(
  'the command erases on every replica, keeps the other records, and names a broker that is down',
  { tags: 'release' },
  async () => {
    await using running = await startTemporaryCluster({ nodeCount: 3, set: settings })
    const { bootstrap, dir } = running
    await using client = new Client({ bootstrap })
    const cli = async (line: string): ReturnType<typeof sluice> =>
      sluice([...line.split(' '), '--bootstrap', bootstrap], { limitMs })
    await writeAndDelete(client, dir)
    const erased = await cli('logdirs erase')
    expect(erased.status, erased.stdout + erased.stderr).toBe(0)
    expect(secretsIn(dir)).toEqual(['kept'])

    await sluice(['cluster', 'stop', '3', '--dir', dir], { limitMs })
    const { status, stdout } = await cli('logdirs erase')
    expect(stdout).toMatch(/Broker 1 has erased[^]*Broker 3 may still have.*compacted-0/)
    expect(status).toBe(1)
    expect((await cli('consume truncated --from earliest --until end')).stdout).toBe('survivor\n')
    const kept = await cli('consume kept --from earliest --until end')
    expect(kept.stdout.match(/x+/g)?.map(({ length }) => length)).toEqual(sizes)
  },
  180_000,
)

test('an idle broker erases without the command', async () => {
  const set = [...settings, 'log.erasure.delay.ms=2000']
  await using running = await startTemporaryCluster({ nodeCount: 1, set })
  await using client = new Client({ bootstrap: running.bootstrap })
  await writeAndDelete(client, running.dir)
  await expect
    .poll(() => secretsIn(running.dir), { timeout: limitMs, interval: 500 })
    .toEqual(['kept'])
}, 180_000)

test(
  'the documented steps erase the copies in tiered storage, restore points and a Streams store',
  { tags: 'release' },
  async () => {
    const outside = mkdtempSync(join(tmpdir(), 'sluice-erasure-'))
    onTestFinished(() => {
      rmSync(outside, { recursive: true, force: true })
    })
    const [store, stateDir] = [join(outside, 'store'), join(outside, 'state')]
    const set = [
      ...settings,
      `remote.log.storage.url=file://${store}`,
      'remote.log.upload.interval.ms=200',
      'remote.log.manager.task.interval.ms=200',
      'file.delete.delay.ms=500',
      'backup.topics=.*',
      'backup.interval.ms=500',
      'group.initial.rebalance.delay.ms=0',
    ]
    await using running = await startTemporaryCluster({ nodeCount: 1, set })
    await using client = new Client({ bootstrap: running.bootstrap })
    await using producer = client.producer()
    const { admin } = client
    const polling = { timeout: limitMs, interval: 200 }
    const builder = new StreamsBuilder()
    builder.table(topicOf('users', { key: serde.string, value: serde.string }), { store: 'users' })
    const runUntil = async (key: string, value: string): Promise<void> => {
      await using app = new StreamsApp(client, builder.build(), { applicationId: 'app', stateDir })
      await app.start()
      await expect.poll(async () => app.store('users').get(key), polling).toBe(value)
    }
    const configs = {
      users: { 'cleanup.policy': 'compact' },
      tiered: { 'remote.storage.enable': 'true' },
      plain: {},
    }
    for (const [topic, config] of Object.entries(configs)) {
      await admin.createTopic(topic, { partitions: 1, config })
      await waitForTopic(client, topic)
      await producer.send(topic, { key: 'ann', value: `SECRET-${topic}!` })
    }
    await runUntil('ann', 'SECRET-users!')
    expect(secretsIn(stateDir)).toEqual(['users'])
    await expect.poll(() => secretsIn(store), polling).toEqual(['plain', 'tiered', 'users'])

    await producer.send('users', { key: 'ann', value: null })
    await producer.send('users', { key: 'bob', value: 'SECRET-kept!' })
    for (const topic of ['tiered', 'plain'])
      await admin.deleteRecords(topic, [{ partition: 0, before: 1 }])
    await runUntil('bob', 'SECRET-kept!')
    const erased = await sluice(['logdirs', 'erase', '--bootstrap', running.bootstrap], { limitMs })
    expect(erased.status, erased.stdout + erased.stderr).toBe(0)
    rmSync(stateDir, { recursive: true })
    await runUntil('bob', 'SECRET-kept!')
    expect([secretsIn(running.dir), secretsIn(stateDir)]).toEqual([['kept'], ['kept']])

    const backups = join(store, (await admin.describeCluster()).clusterId, 'backups')
    const old = readdirSync(backups)
    await admin.alterConfig({ type: 'cluster', name: '' }, { 'backup.series.id': undefined })
    const newSeries = () => readdirSync(backups).filter((name) => !old.includes(name))
    await expect
      .poll(() => newSeries().map((name) => secretsIn(join(backups, name))), polling)
      .toEqual([['kept']])
    for (const name of old) rmSync(join(backups, name), { recursive: true })
    await expect.poll(() => secretsIn(store), polling).toEqual(['kept'])
    await expect
      .poll(
        async () =>
          (await sluice(['backup', 'verify', '--store', `file://${store}`], { limitMs })).status,
        polling,
      )
      .toBe(0)
  },
  180_000,
)
