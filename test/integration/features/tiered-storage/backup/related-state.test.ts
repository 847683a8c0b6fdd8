/** Tests state that is spread over several topics, when its parts are copied or restored at different times. */
import { expect, test } from 'vitest'
import { exportState } from '../../../../../src/app/apply/export.ts'
import { planChanges } from '../../../../../src/app/apply/plan.ts'
import { Reconciler } from '../../../../../src/app/apply/reconciler.ts'
import { parseSpec } from '../../../../../src/app/apply/spec.ts'
import { present } from '../../../../../src/base/assert.ts'
import { nodeId } from '../../../../../src/base/id.ts'
import { type BackupStepRequest } from '../../../../../src/features/tiered-storage/core/api/backup.ts'
import { planGaps } from '../../../../../src/features/tiered-storage/core/backup/partial-point.ts'
import { cutTopics } from '../../../../../src/features/tiered-storage/core/backup/selection.ts'
import { coordinatorPartition } from '../../../../../src/log/coordinators/core/coordinator-partition.ts'
import { tasksTopicConfigs } from '../../../../../src/cluster/ownership/core/names.ts'
import {
  inRestoreOrder,
  NewTopicIds,
} from '../../../../../src/features/tiered-storage/restore/new-topic-ids.ts'
import { restoreUnit } from '../../../../../src/features/tiered-storage/restore/restore-unit.ts'
import { restoreTopic } from '../../../../../src/features/tiered-storage/restore/restore.ts'
import { rejectStreamsSkew } from '../../../../../src/features/tiered-storage/restore/streams-skew.ts'
import { type OpenPoint } from '../../../../sim/scenarios/backup/point-checker.ts'
import { type TieredFixture, withTieredCluster } from '../tiered/tiered-fixture.ts'
import { enableBackups, nextPoint } from './point-fixture.ts'

const timeoutMs = 30_000
const compact = { 'cleanup.policy': 'compact' }
const settings = {
  'offsets.topic.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '1',
}

/** Returns the kinds and names of what the restore reports. */
async function restore(
  { client }: TieredFixture,
  from: OpenPoint,
  name: string,
): Promise<readonly string[]> {
  const topic = present(
    from.point.document.topics.find((one) => one.name === name),
    name,
  )
  const done = await restoreUnit(client, { ...from, topic }, { timeoutMs })
  return done.flatMap(({ notRestored }) =>
    notRestored.map(({ kind, names }) => `${kind}: ${names.join(' ')}`),
  )
}

/** Sends jobs, and runs a worker that moves them to `jobs.dead`. */
async function deadLetter(fixture: TieredFixture, count: number): Promise<void> {
  await fixture.send(0, count, 'jobs')
  const stop = new AbortController()
  const running = fixture.client.queue('jobs', { group: 'work' }).run(
    () => {
      throw new Error('failed')
    },
    { signal: stop.signal, deadLetter: 'jobs.dead', retry: { attempts: 1 } },
  )
  await fixture.on.sleep(2000)
  stop.abort()
  await running
}

test('export and --prune ignore the configs that a restore sets, during it and afterwards', async () => {
  await withTieredCluster(1, async (fixture) => {
    const { admin, client } = fixture
    const read = async () => new Reconciler(client as never).read()
    for (const name of ['t', 'locked']) await admin.createTopic(name, { partitions: 1 })
    await fixture.send(0, 2)
    await enableBackups(fixture)
    const point = await nextPoint(fixture)
    const file = exportState(await read())
    for (const name of ['t', 'locked']) await admin.deleteTopic(name)
    await restore(fixture, point, 't')
    await admin.createTopic('locked', { partitions: 1, config: { 'remote.restore.from': 'a/b' } })
    expect(exportState(await read())).toEqual(file)
    expect(planChanges(await parseSpec(JSON.stringify(file)), await read(), true)).toEqual([])
  })
})

test('a restore point that lacks a retried dead-letter record does not list it as handled', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client } = fixture
    for (const name of ['jobs', 'jobs.dead']) await admin.createTopic(name, { partitions: 1 })
    await deadLetter(fixture, 2)
    await admin.deadLetters.delete('jobs.dead', { reason: 'failed', countMax: 1 })
    const step = async (name: BackupStepRequest['step']) => {
      const request = { attemptId: 'a', seriesId: 'A'.repeat(22), sequence: 1, topics: 'jobs' }
      const outcome = await client
        .connection()
        .request(nodeId(1), 'backup-step', { ...request, step: name }, { timeoutMs })
      if (!outcome.ok) throw new Error(outcome.message)
      return outcome.value
    }
    for (const name of ['prepare', 'pause', 'groups', 'scheduled'] as const) await step(name)
    // By now, another broker may have read the end of the topic that receives the retry.
    await admin.deadLetters.retry('jobs.dead')
    for (const name of ['topics', 'resume'] as const) await step(name)
    const { uploaded } = await step('upload')
    const { id } = await admin.describeTopic('jobs.dead.settled')
    expect(await fixture.offsetOf({ type: 'latest' }, 'jobs.dead.settled')).toBe(2)
    expect(uploaded?.partitions.find(({ topicId }) => topicId === id)?.end).toBe(1)
  }
  await withTieredCluster(1, check, settings)
})

test('a .settled topic that is newer than the backup of its dead-letter topic hides no new record', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin, client, on } = fixture
    const remote = { 'remote.storage.enable': 'true' }
    await admin.createTopic('jobs', { partitions: 1 })
    await admin.createTopic('jobs.dead', { partitions: 1, config: remote })
    await deadLetter(fixture, 1)
    await fixture.alter({ 'remote.log.copy.disable': 'true' }, 'jobs.dead')
    await deadLetter(fixture, 4)
    await admin.deadLetters.delete('jobs.dead')
    await fixture.alter(remote, 'jobs.dead.settled')
    await on.sleep(2000)
    const { backups } = await fixture.openBackup()
    const { topics } = await backups.list()
    const newIds = new NewTopicIds(client.connection().ports.compressor)
    for (const { spec } of topics) await admin.deleteTopic(spec.name)
    for (const backup of inRestoreOrder(topics, ({ spec }) => spec.name))
      await restoreTopic(client, { backups, backup }, { timeoutMs, ...newIds.optionsFor(backup) })
    expect(await fixture.offsetOf({ type: 'latest' }, 'jobs.dead')).toBe(2)
    await deadLetter(fixture, 3)
    expect((await admin.deadLetters.list('jobs.dead')).count).toBe(3)
  }
  await withTieredCluster(1, check, settings)
})

test("a restore needs force if a Streams application's state and input would come from different times", async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin } = fixture
    const remove = async (...names: readonly string[]): Promise<void> => {
      for (const name of names) await admin.deleteTopic(name)
    }
    const [input, state] = ['t', 'app-counts-changelog']
    await admin.createTopic(input, { partitions: 1 })
    await admin.createTopic('app-tasks', { partitions: 1, config: tasksTopicConfigs })
    await admin.createTopic(state, { partitions: 1, config: compact })
    await fixture.send(0, 3)
    await fixture.client.producer().send(state, { key: 'a', value: '2' })
    await admin.groups.resetOffsets('app', { offset: 2 }, { topic: input })
    await enableBackups(fixture)
    const older = await nextPoint(fixture)
    await fixture.send(3, 4)
    await fixture.client.producer().send(state, { key: 'a', value: '4' })
    await admin.groups.resetOffsets('app', 'latest', { topic: input })
    const newer = await nextPoint(fixture)

    const unforced = async ({ point }: OpenPoint, ...names: readonly string[]): Promise<void> =>
      rejectStreamsSkew(admin, point, names)

    await remove(input)
    await expect(unforced(older, input)).rejects.toThrow(`except in ${state},`)
    // An existing topic is not restored, although it is named.
    await expect(unforced(older, input, state)).rejects.toThrow(`except in ${state},`)
    expect(await restore(fixture, older, input)).toEqual([`streams-state: ${state}`])
    // The application had no lag, so it reads nothing twice.
    await remove(input)
    await unforced(newer, input)
    expect(await restore(fixture, newer, input)).toEqual([])
    await remove(state, 'app-tasks')
    await expect(unforced(older, state)).rejects.toThrow(`except in ${input},`)
    expect(await restore(fixture, older, state)).toEqual([`streams-state: ${input}`])
    await remove(input)
    await unforced(older, input)
    expect(await restore(fixture, older, input)).toEqual([])
    await remove(state, 'app-tasks')
    await unforced(older, state)
    expect(await restore(fixture, older, state)).toEqual([])
    await remove(input, state, 'app-tasks')
    await unforced(older, input, state)
  }
  await withTieredCluster(1, check, settings)
})

test('a changelog of Kafka Streams is left out with the offsets of its application', async () => {
  const check = async (fixture: TieredFixture): Promise<void> => {
    const { admin } = fixture
    const config = { ...compact, 'message.timestamp.type': 'CreateTime' }
    await admin.createTopic('t', { partitions: 1 })
    await admin.createTopic('my-app-counts-changelog', { partitions: 1, config })
    await admin.groups.resetOffsets('my-app', 'latest', { topic: 't' })
    const image = present(fixture.node(1).node, 'the node').internals().metadata.current()
    const topicId = present(image.topicIds.get('__consumer_offsets'), 'the offsets topic')
    const gaps = planGaps(
      image,
      cutTopics(image, () => true),
      { unavailable: [{ topicId, partition: coordinatorPartition('my-app', 2) }] },
    )
    expect(gaps?.topics.map(({ name }) => name)).toEqual(['my-app-counts-changelog'])
  }
  await withTieredCluster(1, check, settings)
})
