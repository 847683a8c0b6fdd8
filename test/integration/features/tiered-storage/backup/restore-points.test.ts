/** Stages the races between a restore point and the rest of the cluster that the `backup` scenario rarely reaches. */
import { expect, test } from 'vitest'
import { nodeId } from '../../../../../src/base/id.ts'
import { checkPoint, type OpenPoint } from '../../../../sim/scenarios/backup/point-checker.ts'
import { rowsConfig } from '../../../../sim/scenarios/backup/drill.ts'
import { type TieredFixture, withTieredCluster } from '../tiered/tiered-fixture.ts'
import { cluster, enableBackups, newestPoint, newestSequence, nextPoint } from './point-fixture.ts'

const cleaner = { 'log.cleaner.backoff.ms': '100' }

/** Returns the latest value of each key of topic `t` in a restore point. */
async function stateOf(point: OpenPoint): Promise<Record<string, string>> {
  const { topics, violations } = await checkPoint(point)
  expect(violations).toEqual([])
  const latest = new Map(topics.get('t')?.map(({ key, value }) => [key, value]))
  return Object.fromEntries(
    [...latest].flatMap(([key, value]) => (value === undefined ? [] : [[key, value]])),
  )
}

async function put(fixture: TieredFixture, key: string, value?: string): Promise<void> {
  await using producer = fixture.client.producer({ lingerMs: 0 })
  await producer.send('t', { key, value })
}

/** Writes to another key for a while, so that segments roll and are compacted. */
async function churn(fixture: TieredFixture, count: number): Promise<void> {
  for (let left = count; left > 0; left--) {
    await put(fixture, 'other', 'x')
    await fixture.on.sleep(150)
  }
}

/** Resolves when the next upload has begun. Its first request to the store hangs until it times out after 4 s. */
async function stallUpload(fixture: TieredFixture): Promise<void> {
  let hasHung = false
  let headReadCount = 0
  fixture.store.faults = ({ operation, key }) => {
    // The coordinating broker reads the head before the cut, and each broker again before its upload.
    if (hasHung || operation !== 'get' || !key.endsWith('head.json') || ++headReadCount < 2)
      return undefined
    hasHung = true
    return 'hung'
  }
  await enableBackups(fixture)
  await fixture.on.until(() => hasHung)
}

test('compaction during an upload does not remove a record because of one beyond the cut', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    await fixture.admin.createTopic('t', { partitions: 1, config: rowsConfig })
    await put(fixture, 'a', 'old')
    await stallUpload(fixture)
    await put(fixture, 'a', 'new')
    await churn(fixture, 15)
    await fixture.on.until(() => newestSequence(fixture) === 1)
    expect(await stateOf(await newestPoint(fixture))).toEqual({ a: 'old' })
  }
  await withTieredCluster(1, check, cleaner)
})

test('a key stays deleted when its tombstone was removed between two restore points', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    await fixture.admin.createTopic('t', { partitions: 1, config: rowsConfig })
    await put(fixture, 'a', 'old')
    await enableBackups(fixture)
    expect(await stateOf(await nextPoint(fixture))).toEqual({ a: 'old' })
    await enableBackups(fixture, '')
    await fixture.on.sleep(500)
    await put(fixture, 'a')
    await churn(fixture, 15)
    await enableBackups(fixture)
    expect(await stateOf(await nextPoint(fixture))).toEqual({ other: 'x' })
  }
  await withTieredCluster(1, check, cleaner)
})

test('records that are consumed and purged during an upload fail the attempt, so that no group skips them', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { admin } = fixture
    await admin.createTopic('t', { partitions: 1 })
    await fixture.send(0, 10)
    await admin.groups.resetOffsets('billing', { offset: 2 }, { topic: 't' })
    await stallUpload(fixture)
    await admin.groups.resetOffsets('billing', { offset: 8 }, { topic: 't' })
    await admin.deleteRecords('t', [{ partition: 0, before: 8 }])
    await fixture.on.until(() => newestSequence(fixture) === 1)
    const { point } = await newestPoint(fixture)
    expect(point.document.topics[0]?.partitions).toMatchObject([{ start: 8, end: 10 }])
    expect([...point.offsets.values()].flat()).toMatchObject([{ committed: 8 }])
  })
})

test('an idle partition is not uploaded again, a long copy is paged, and expired objects are deleted', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    await fixture.admin.createTopic('t', { partitions: 1 })
    await using producer = fixture.client.producer({ lingerMs: 0 })
    for (let key = 0; key < 260; key++)
      await producer.send('t', { key: String(key), value: 'x'.repeat(1024) })
    await enableBackups(fixture)
    await nextPoint(fixture)
    expect(Object.keys(await stateOf(await nextPoint(fixture)))).toHaveLength(260)
    const counts = (): number[] =>
      ['.records', '.page', '.manifest'].map((end) => fixture.keys(end).length)
    expect(counts()).toEqual([260, 1, 1])
    await fixture.admin.deleteRecords('t', [{ partition: 0, before: 250 }])
    await fixture.on.until(() => counts().join() === '10,0,1')
    expect(Object.keys(await stateOf(await newestPoint(fixture)))).toHaveLength(10)
    await fixture.admin.deleteTopic('t')
    await fixture.on.until(() => counts().join() === '0,0,0')
    expect(fixture.keys('.point').length).toBeLessThan(6)
  }
  await withTieredCluster(1, check, {
    'remote.log.object.bytes': '1024',
    'backup.retention.ms': '1000',
  })
})

test('when the coordinating broker dies during the pause, commits resume and another broker takes over', async () => {
  await withTieredCluster(3, async (fixture) => {
    const { admin, on } = fixture
    await admin.createTopic('t', { assignments: [[2, 3]] })
    await using producer = fixture.client.producer({ transactionalId: 'till' })
    const commit = async (): Promise<number> => {
      const startedAtMs = on.nowMs()
      await producer.transaction(async (open) => open.send('t', { key: 'a', value: 'x' }))
      return on.nowMs() - startedAtMs
    }
    await commit()
    const { planned } = await on.leaderOf(fixture.client, '__transaction_state', 0)
    const connection = fixture.client.connection()
    const step = async (
      name: 'prepare' | 'pause' | 'groups' | 'scheduled' | 'topics' | 'resume',
    ) => {
      const request = {
        attemptId: 'a',
        step: name,
        seriesId: 'A'.repeat(22),
        sequence: 1,
        topics: '.*',
      }
      return connection.request(nodeId(planned.id), 'backup-step', request, { timeoutMs: 1000 })
    }
    for (const name of ['prepare', 'pause'] as const) expect((await step(name)).ok).toBe(true)
    const waitedMs = await commit()
    expect([waitedMs > 1500, waitedMs < 2500]).toEqual([true, true])
    for (const name of ['groups', 'scheduled', 'topics'] as const) await step(name)
    expect(await step('resume')).toMatchObject({
      message: expect.stringContaining('backup.pause.max.ms') as unknown,
    })

    await enableBackups(fixture)
    await nextPoint(fixture)
    on.cluster.stop(fixture.node(1), 'power-loss')
    await put(fixture, 'b', 'y')
    expect(await stateOf(await nextPoint(fixture))).toEqual({ a: 'x', b: 'y' })
  })
})

test('failed attempts back off, but a leader change ends the backoff', async () => {
  await withTieredCluster(3, async (fixture) => {
    const { admin, on } = fixture
    const failures = (): readonly number[] =>
      on.cluster.telemetry
        .lines()
        .flatMap(({ event, atMs }) => (event === 'restore-point-failed' ? atMs : []))
    await admin.createTopic('t', { assignments: [[3]] })
    await put(fixture, 'a', 'x')
    await fixture.node(3).node?.shutdown()
    on.cluster.stop(fixture.node(3), 'kill')
    await admin.alterConfig(cluster, { 'backup.topics': 't' })
    await on.until(() => failures().length >= 6)
    await on.until(() => failures().length >= 8)
    const [previousAtMs = 0, lastAtMs = 0] = failures().slice(-2)
    expect(lastAtMs - previousAtMs).toBeGreaterThan(15_000)

    // The backoff is now at least 30 s.
    const startedAtMs = on.nowMs()
    on.cluster.start(fixture.node(3))
    await on.until(() => newestSequence(fixture) === 1)
    expect(on.nowMs() - startedAtMs).toBeLessThan(10_000)
    expect(await stateOf(await newestPoint(fixture))).toEqual({ a: 'x' })
  })
})

test('the internal topics of a Streams application are backed up together', async () => {
  await withTieredCluster(1, async (fixture) => {
    const own = ['app-a-changelog', 'app-a-repartition', 'app-tasks']
    for (const name of [...own, 'other-tasks', 'scratch'])
      await fixture.admin.createTopic(name, { partitions: 1 })
    await enableBackups(fixture, '.*-changelog')
    const { topics, omitted } = (await nextPoint(fixture)).point.document
    expect([topics.map(({ name }) => name), omitted.topics]).toEqual([
      own,
      ['other-tasks', 'scratch'],
    ])
  })
})

test('invalid backup configs are rejected with advice', async () => {
  await withTieredCluster(1, async (fixture) => {
    const set = async (key: string, value: string): Promise<void> =>
      fixture.admin.alterConfig(cluster, { [key]: value })
    for (const value of ['*', 'orders,payments', 'orders payments', '('])
      await expect(set('backup.topics', value)).rejects.toThrow(/such as \.\* or orders\|payments/)
    await expect(set('backup.series.id', '../other')).rejects.toThrow(/must be an ID/)
    await expect(set('backup.encryption.key', 'secret')).rejects.toThrow(/static setting/)
    await enableBackups(fixture)
    const { seriesId } = (await nextPoint(fixture)).point.series.location
    await expect(set('backup.series.id', 'B'.repeat(21) + 'A')).rejects.toThrow(
      /set by the brokers/,
    )
    await fixture.admin.alterConfig(cluster, { 'backup.series.id': undefined })
    await fixture.on.until(() => fixture.keys('head.json').length === 2)
    expect(fixture.keys(`${seriesId}/head.json`)).toHaveLength(1)
  })
})

test('a restore point has every write that was acknowledged before the previous one was published', async () => {
  await withTieredCluster(3, async (fixture) => {
    await fixture.admin.createTopic('t', { partitions: 3 })
    await enableBackups(fixture)
    const written: Record<string, string> = {}
    for (const round of [1, 2, 3]) {
      for (const key of ['a', 'b', 'c', 'd', 'e'].map((name) => `${name}${round}`)) {
        await put(fixture, key, 'v')
        written[key] = 'v'
      }
      expect(await stateOf(await nextPoint(fixture))).toEqual(written)
    }
  })
})
