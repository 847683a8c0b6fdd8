/**
 * Tests in-doubt dead letters, which may already be in their topic: one delivery attempt got no response, and the next
 * was rejected.
 */
import { expect, test } from 'vitest'
import { present } from '../../../../../src/base/assert.ts'
import { type Admin } from '../../../../../src/client/admin/admin.ts'
import { onCluster, type ClusterFixture } from '../../../client/cluster-fixture.ts'
import { onSchedule } from './schedule-fixture.ts'

const jobs = { type: 'topic', name: 'jobs' } as const
const inDoubtReason = expect.stringContaining('an earlier try may have arrived') as unknown
const unknown = { code: 'UNKNOWN_OUTCOME', outcome: 'unknown', isRetriable: false }

interface InDoubtFixture extends ClusterFixture {
  readonly admin: Admin
  readonly ids: readonly [string, string]
}

/** Delivers two records to `jobs` in one batch and drops the response. `meanwhile` runs before the next attempt. */
async function afterLostResponse(
  meanwhile: (admin: Admin, fixture: ClusterFixture) => Promise<unknown>,
  work: (fixture: InDoubtFixture) => Promise<void>,
  overrides: Readonly<Record<string, string>> = {},
): Promise<void> {
  const settings = {
    ...overrides,
    'scheduled.topic.num.partitions': '1',
    'scheduled.topic.replication.factor': '1',
  }
  const run = async (fixture: ClusterFixture): Promise<void> => {
    const { cluster, sleep } = fixture
    await using client = fixture.newClient()
    const { admin } = client
    const producer = client.producer()
    await admin.createTopic('other')
    await producer.send('other', { value: 'makes __scheduled', delayMs: 0 })
    const scheduleLeader = await fixture.leaderOf(client, '__scheduled', 0)
    const target = present(
      cluster.nodes.find((node) => node !== scheduleLeader),
      'the other broker',
    )
    await admin.createTopic('jobs', { assignments: [[target.planned.id]] })
    await producer.send('jobs', { value: 'opens the connection', delayMs: 0 })
    const record = { value: 'x'.repeat(700), deliverAtMs: cluster.clock.wallMs() + 1000 }
    const send = async (): Promise<string> => (await producer.send('jobs', record)).scheduleId
    const ids = [await send(), await send()] as const
    await sleep(500)
    cluster.network.links.cut(target.host, scheduleLeader.host)
    await sleep(1000)
    expect(await admin.listOffsets('jobs', { type: 'latest' })).toMatchObject([{ offset: 3 }])
    await meanwhile(admin, fixture)
    // An attempt times out after 10 s.
    await sleep(11_000)
    cluster.network.links.healAll()
    await sleep(2000)
    await work({ ...fixture, admin, ids })
  }
  await onCluster(2, run, { isSplit: true, settings, wallSkewMsMax: 0 })
}

async function limitBatchToOneRecord(admin: Admin): Promise<void> {
  await admin.alterConfig(jobs, { 'max.message.bytes': '1024' })
}

/** The link between the brokers is cut, so the deletion may be committed without the other broker's confirmation. */
async function deleteJobs(admin: Admin): Promise<void> {
  await admin.deleteTopic('jobs').catch((cause: unknown) => {
    expect(cause).toMatchObject({ code: 'REQUEST_TIMED_OUT', outcome: 'unknown' })
  })
}

// Found by seed 179827177583454 of the `later` scenario.
test('an in-doubt record cannot be cancelled or delivered now, and only the dead-letter calls change it', async () => {
  await afterLostResponse(limitBatchToOneRecord, async ({ admin, ids: [first, second], sleep }) => {
    await expect(admin.scheduled.cancel(first)).rejects.toMatchObject(unknown)
    expect(await admin.scheduled.deliverNow(second)).toBe(false)
    await sleep(500)
    expect(await admin.listOffsets('jobs', { type: 'latest' })).toMatchObject([{ offset: 3 }])
    expect((await admin.deadLetters.list('jobs')).reasons).toEqual([
      { reason: inDoubtReason, count: 2 },
    ])
    expect(await admin.deadLetters.delete('jobs', { ids: [first] })).toBe(1)
    expect(await admin.deadLetters.retry('jobs')).toMatchObject({ count: 1 })
    await sleep(500)
    expect(await admin.listOffsets('jobs', { type: 'latest' })).toMatchObject([{ offset: 4 }])
  })
})

test('a record stays in doubt when its topic is deleted, and when it is retried and dead-lettered again', async () => {
  await afterLostResponse(
    deleteJobs,
    async ({ admin, ids: [first], cluster, sleep, newClient, leaderOf }) => {
      expect((await admin.deadLetters.list('jobs')).reasons).toEqual([
        { reason: inDoubtReason, count: 2 },
      ])
      await using client = newClient()
      const scheduleLeader = await leaderOf(client, '__scheduled', 0)
      const config = { 'max.message.bytes': '1024' }
      const target = present(
        cluster.nodes.find((node) => node !== scheduleLeader),
        'the other broker',
      )
      await admin.createTopic('jobs', { assignments: [[target.planned.id]], config })
      await sleep(200)
      // One record will be in flight. The other waits behind it, and is dead-lettered without another attempt.
      cluster.network.links.cut(scheduleLeader.host, target.host)
      await admin.deadLetters.retry('jobs')
      await sleep(200)
      await deleteJobs(admin)
      await sleep(2000)
      expect((await admin.deadLetters.list('jobs')).reasons).toEqual([
        { reason: inDoubtReason, count: 2 },
      ])
      await expect(admin.scheduled.cancel(first)).rejects.toMatchObject(unknown)
    },
  )
})

test.each(['the same', 'a restarted'])(
  '%s leader does not resend a batch that the target has forgotten, and delivers the records behind it',
  async (leader) => {
    const outage = async (_: Admin, fixture: ClusterFixture): Promise<void> => {
      await using client = fixture.newClient()
      const node = await fixture.leaderOf(client, '__scheduled', 0)
      await client.producer().send('jobs', { value: 'never attempted', delayMs: 5000 })
      if (leader === 'a restarted') fixture.cluster.stop(node, 'kill')
      await fixture.sleep(65_000)
      if (leader === 'a restarted') fixture.cluster.start(node)
    }
    await afterLostResponse(
      outage,
      async ({ admin, sleep }) => {
        await sleep(30_000)
        expect(await admin.listOffsets('jobs', { type: 'latest' })).toMatchObject([{ offset: 4 }])
        expect((await admin.deadLetters.list('jobs')).reasons).toEqual([
          { reason: inDoubtReason, count: 2 },
        ])
      },
      { 'producer.id.expiration.ms': '60000' },
    )
  },
)

test('a record that no target has received is delivered after any outage', async () => {
  await onSchedule(
    3,
    async ({ client, producer, cluster, sleep, leaderOf }) => {
      await producer.send('jobs', { value: 'makes __scheduled', delayMs: 0 })
      const scheduleLeader = await leaderOf(client, '__scheduled', 0)
      const target = present(
        cluster.nodes.find((node) => node !== scheduleLeader),
        'another broker',
      )
      await client.admin.createTopic('lone', { assignments: [[target.planned.id]] })
      await producer.send('lone', { value: 'waits', delayMs: 30_000 })
      cluster.stop(target, 'kill')
      await sleep(200_000)
      cluster.start(target)
      await sleep(15_000)
      expect((await client.admin.deadLetters.list('lone')).reasons).toEqual([])
      expect(await client.admin.listOffsets('lone', { type: 'latest' })).toMatchObject([
        { offset: 1 },
      ])
    },
    { 'producer.id.expiration.ms': '60000' },
  )
})
