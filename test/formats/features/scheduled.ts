/** The entries of `__scheduled`: scheduled records, schedules, deduplication IDs and receipts. */
import assert from 'node:assert/strict'
import {
  dayMs,
  type Feature,
  fillTopic,
  hourMs,
  textOf,
  valuesOf,
  waitUntil,
  writtenAtMs,
} from '../feature.ts'

const tomorrowMs = writtenAtMs + dayMs

export const scheduledRecords: Feature = {
  name: 'pending, overdue, cancelled and undeliverable scheduled records',
  level: 4,
  isBackedUp: true,
  async write(context) {
    const { admin } = context.client
    await using producer = context.client.producer()
    await fillTopic(context, 'later', [])
    await producer.send('later', { value: 'overdue', deliverAtMs: writtenAtMs + hourMs / 2 })
    await producer.send('later', { value: 'at', deliverAtMs: tomorrowMs })
    await producer.send('later', { value: 'delay', delayMs: 2 * dayMs })
    const cancelled = await producer.send('later', { value: 'cancelled', delayMs: dayMs })
    await admin.scheduled.cancel(cancelled.scheduleId)

    await fillTopic(context, 'strict', [])
    await producer.send('strict', { value: 'x'.repeat(5000), delayMs: 5000 })
    await admin.alterConfig({ type: 'topic', name: 'strict' }, { 'max.message.bytes': '1024' })
    await waitUntil('the record is dead', async () =>
      (await admin.scheduled.counts()).some(({ deadCount }) => deadCount > 0),
    )
  },
  async check(context) {
    const { scheduled } = context.client.admin
    await waitUntil(
      'the overdue record is delivered',
      async () => (await scheduled.list('later')).length < 3,
    )
    const [at, delay] = await scheduled.list('later')
    assert(at !== undefined && delay !== undefined, 'two records are pending')
    assert.deepEqual([textOf(at.value), at.deliverAtMs], ['at', tomorrowMs])
    assert.equal(Math.round((delay.deliverAtMs - writtenAtMs) / dayMs), 2)
    await scheduled.deliverNow(delay.scheduleId)
    await waitUntil(
      'two records have arrived',
      async () => (await valuesOf(context, 'later')).length > 1,
    )
    assert.deepEqual(await valuesOf(context, 'later'), ['overdue', 'delay'])
    assert.partialDeepStrictEqual(await scheduled.counts(), [
      { topic: 'strict', waitingCount: 0, deadCount: 1 },
    ])
  },
}

const daily = { cron: '0 9 * * MON-FRI', timeZone: 'Europe/Berlin' }
const intervalOf = (level: number) => ({
  everyMs: dayMs,
  catchUpMs: hourMs,
  ...(level >= 6 && {
    startAtMs: tomorrowMs,
    endAtMs: tomorrowMs + 30 * dayMs,
    countMax: 14,
    skipIfUnfinishedIn: 'jobs',
  }),
})

export const schedules: Feature = {
  name: 'schedules',
  level: 5,
  isBackedUp: true,
  async write(context) {
    const { admin } = context.client
    await fillTopic(context, 'reports', [])
    await admin.schedules.upsert('reports', 'daily', { ...daily, key: 'k', value: 'sales' })
    await admin.schedules.upsert('reports', 'paused', {
      ...intervalOf(context.level),
      value: 'stock',
    })
    await admin.schedules.pause('reports', 'paused')
  },
  async check({ client: { admin }, level }) {
    const found = await admin.schedules.get('reports', 'daily')
    assert.partialDeepStrictEqual(found, {
      ...daily,
      isPaused: false,
      nextAtMs: Date.parse('2025-03-04T09:00+01:00'),
    })
    assert.deepEqual([textOf(found.key), textOf(found.value)], ['k', 'sales'])
    assert.partialDeepStrictEqual(await admin.schedules.get('reports', 'paused'), {
      ...intervalOf(level),
      isPaused: true,
    })
  },
}

const debounced = { value: 'x', delayMs: dayMs, deduplicationId: 'pending' }

export const deduplication: Feature = {
  name: 'deduplication IDs',
  level: 5,
  isBackedUp: true,
  async write(context) {
    await fillTopic(context, 'debounced', [])
    await context.client.producer().send('debounced', debounced)
  },
  async check({ client }) {
    assert.partialDeepStrictEqual(await client.admin.scheduled.list('debounced'), [
      { deduplicationId: 'pending' },
    ])
    assert(await client.admin.scheduled.cancel({ topic: 'debounced', deduplicationId: 'pending' }))
  },
}

const unique = { value: 'x', deduplicationId: 'delivered', deduplicationWindowMs: dayMs }

export const receipts: Feature = {
  name: 'receipts and deduplication windows',
  level: 6,
  isBackedUp: true,
  async write(context) {
    const { client, ids } = context
    await using producer = client.producer()
    await fillTopic(context, 'receipts', ['first'], {
      'sluice.scheduled.receipt.ms': String(dayMs),
    })
    ids['delivered'] = (await producer.send('receipts', unique)).id
    ids['withdrawn'] = (await producer.send('receipts', { value: 'y', delayMs: dayMs })).id
    await client.admin.scheduled.cancel(ids['withdrawn'])
    await waitUntil('the record is delivered', async () =>
      (await valuesOf(context, 'receipts')).includes('x'),
    )
  },
  async check({ client, ids }) {
    const jobOf = async (name: string) =>
      client.admin.queues.getJob('receipts', ids[name] ?? '', { group: 'new' })
    assert.partialDeepStrictEqual(await jobOf('delivered'), { state: 'waiting', offset: 1 })
    assert.partialDeepStrictEqual(await jobOf('withdrawn'), { state: 'cancelled' })
    assert.equal((await client.producer().send('receipts', unique)).isDuplicate, true)
  },
}
