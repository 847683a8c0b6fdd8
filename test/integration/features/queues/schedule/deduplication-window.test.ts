/** Tests deduplication windows, the maximum wait of debouncing, and receipts, on a simulated cluster. */
import { expect, test } from 'vitest'
import { ScheduledClient } from '../../../../../src/features/queues/client/schedules/scheduled-admin.ts'
import { acl, onSchedule, secured } from './schedule-fixture.ts'

const dayMs = 86_400_000
const windowed = { deduplicationId: 'a', deduplicationWindowMs: 2000 }

test('a window discards duplicates of a delivered record, reports the original, and is not extended by them', async () => {
  await onSchedule(1, async ({ client, producer, values, sleep }) => {
    await producer.send('jobs', { value: 'plain', partition: 1 })
    const first = await producer.send('jobs', { value: 'first', partition: 1, ...windowed })
    expect(first).toMatchObject({ isDuplicate: false, partition: 1, offset: 1 })
    await sleep(1500)
    const second = await producer.send('jobs', { value: 'second', partition: 0, ...windowed })
    expect(second).toEqual({ ...first, isDuplicate: true })
    expect(await client.admin.scheduled.cancel({ topic: 'jobs', deduplicationId: 'a' })).toBe(false)
    expect(await client.admin.scheduled.deliverNow(first.scheduleId ?? '')).toBe(false)
    await sleep(600)
    const third = await producer.send('jobs', { value: 'third', partition: 1, ...windowed })
    expect(third).toMatchObject({ isDuplicate: false, offset: 2 })
    await sleep(200)
    expect(values()).toEqual(['plain', 'first', 'third'])
    expect(await client.admin.scheduled.counts()).toEqual([])
  })
})

test('of concurrent sends exactly one per ID is no duplicate, and close waits for their outcomes', async () => {
  await onSchedule(
    1,
    async ({ producer, values, sleep }) => {
      const sends = Array.from({ length: 1200 }, async (_, at) => {
        const deduplicationId = String(at % 400)
        return producer.send('jobs', {
          value: String(at),
          deduplicationId,
          deduplicationWindowMs: dayMs,
        })
      })
      await producer.close()
      const results = await Promise.all(sends)
      expect(results.map(({ isDuplicate }) => isDuplicate)).toEqual(
        results.map((_, at) => at >= 400),
      )
      const places = results.map(({ partition, offset }) => `${partition}:${offset}`)
      expect(places).toEqual(places.map((_, at) => places[at % 400]))
      expect(new Set(places).size).toBe(400)
      await sleep(200)
      expect(values()).toHaveLength(400)
    },
    { 'scheduled.topic.num.partitions': '1' },
  )
})

test('a delayed record holds its ID while it is pending, and cancelling it ends its window', async () => {
  await onSchedule(1, async ({ client, producer, values, sleep }) => {
    const first = await producer.send('jobs', { value: '1', delayMs: dayMs, ...windowed })
    expect(first).toMatchObject({ isDuplicate: false, offset: -1 })
    await sleep(3000)
    const duplicate = await producer.send('jobs', { value: '2', ...windowed })
    expect(duplicate).toEqual({ ...first, isDuplicate: true })
    expect(await client.admin.scheduled.cancel(duplicate.scheduleId ?? '')).toBe(true)
    const long = { ...windowed, deduplicationWindowMs: dayMs }
    const cancelled = await producer.send('jobs', { value: '3', delayMs: dayMs, ...long })
    await client.admin.scheduled.cancel(cancelled.scheduleId)
    expect(await producer.send('jobs', { value: '4', ...long })).toMatchObject({
      isDuplicate: false,
    })
    await sleep(200)
    expect(values()).toEqual(['4'])
  })
})

test('a record is deduplicated by the time of its send, also if its transaction commits after the window', async () => {
  await onSchedule(1, async ({ client, producer, values, sleep }) => {
    await producer.send('jobs', { value: 'first', ...windowed })
    await client.producer({ transactionalId: 't' }).transaction(async (tx) => {
      const sent = await tx.send('jobs', { value: 'duplicate', ...windowed })
      expect(sent.isDuplicate).toBeUndefined()
      await tx.send('jobs', { value: 'other', ...windowed, deduplicationId: 'b' })
      await sleep(3000)
    })
    await sleep(500)
    expect(values()).toEqual(['first', 'other'])
  })
})

test('a record that its topic rejects fails its send, and does not hold its ID', async () => {
  await onSchedule(1, async ({ client: { admin }, producer }) => {
    await admin.createTopic('t', { partitions: 1, config: { 'sluice.schema.validation': 'true' } })
    const { id } = await admin.schemas.register('t-value', { text: '"string"' })
    const send = async (schemaId: number) =>
      producer.send('t', { value: Uint8Array.of(0, 0, 0, 0, schemaId, 0), ...windowed })
    await expect(send(id + 1)).rejects.toThrow(/became a dead-letter record: .*schema/)
    expect(await send(id)).toMatchObject({ isDuplicate: false, offset: 0 })
  })
})

test('receipts say where a record is, to its sender and to readers, until they expire', async () => {
  await onSchedule(
    1,
    async ({ client, newClient, producer, sleep }) => {
      const { admin } = client
      await admin.acls.add(['ann', 'bob'].map((user) => acl(user, 'write', 'jobs')))
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      const describe = async (as: typeof ann, id = '', topic = 'jobs') =>
        new ScheduledClient(as.connection(), 5000).describe(topic, id, {})
      const record = { value: 'x', partition: 1 }
      const { scheduleId } = await ann.producer().send('jobs', { ...record, ...windowed })
      const plain = await producer.send('jobs', { ...record, delayMs: 0 })
      await sleep(200)
      const config = { 'sluice.scheduled.receipt.ms': '5000' }
      await admin.alterConfig({ type: 'topic', name: 'jobs' }, config)
      await sleep(200)
      const kept = await producer.send('jobs', { ...record, delayMs: 500 })
      expect(await describe(client, kept.scheduleId)).toMatchObject({
        state: 'pending',
        record: { valueBytes: 1 },
      })
      await sleep(1000)
      const delivered = { state: 'delivered', partition: 1, offset: 0 }
      const unknown = { state: 'unknown' }
      expect(await describe(ann, scheduleId)).toEqual(delivered)
      expect(await describe(client, scheduleId)).toEqual(delivered)
      expect(await describe(bob, scheduleId)).toEqual(unknown)
      expect(await describe(client, scheduleId, 'other')).toEqual(unknown)
      expect(await describe(client, '0-99999')).toEqual(unknown)
      expect(await describe(client, plain.scheduleId)).toEqual(unknown)
      expect(await describe(client, kept.scheduleId)).toEqual({ ...delivered, offset: 2 })
      await sleep(16_000)
      expect(await describe(client, kept.scheduleId)).toEqual(unknown)
      expect(await describe(ann, scheduleId)).toEqual(delivered)
      await sleep(300_000)
      expect(await describe(ann, scheduleId)).toEqual(unknown)
    },
    secured,
  )
})

test.each(['delayMs', 'deliverAtMs'])(
  'a steady stream of replacements with %s is delivered once per maximum wait',
  async (field) => {
    await onSchedule(1, async ({ producer, arrivals, sleep, nowMs, wallMs }) => {
      const debounced = { deduplicationId: 'a', ifPending: 'replace', debounceMsMax: 300 } as const
      await producer.send('jobs', { value: 'warm', delayMs: dayMs })
      const startMs = nowMs()
      const sends = []
      // The sends overlap, so every round finds a replacement.
      for (let at = 0; nowMs() < startMs + 700; at++) {
        const due = { [field]: 150 + (field === 'delayMs' ? 0 : wallMs()) }
        sends.push(producer.send('jobs', { value: String(at), ...debounced, ...due }))
        await sleep(3)
      }
      await Promise.all(sends)
      await sleep(1000)
      const tenths = arrivals.map(({ atMs }) => Math.floor((atMs - startMs) / 100))
      expect(tenths).toEqual([3, 6, 8])
      expect(arrivals.at(-1)?.value).toBe(String(sends.length - 1))
    })
  },
)

test('invalid windows and maximum waits are rejected by name', async () => {
  const run: Parameters<typeof onSchedule>[1] = async ({ producer }) => {
    const debounced = { deduplicationId: 'a', ifPending: 'replace', delayMs: 1 }
    const cases: readonly (readonly [object, RegExp, object?])[] = [
      [{ deduplicationWindowMs: 1 }, /^deduplicationWindowMs needs a deduplicationId/],
      [{ delayMs: 1, debounceMsMax: 1 }, /^debounceMsMax needs a deduplicationId/],
      [{ ...debounced, deduplicationWindowMs: 1 }, /^deduplicationWindowMs .* cannot be combined/],
      [{ ...windowed, debounceMsMax: 1 }, /^debounceMsMax needs ifPending/],
      [{ ...debounced, delayMs: undefined, debounceMsMax: 1 }, /needs delayMs or deliverAtMs/],
      [{}, /field of the record/, { deduplicationWindowMs: 1 }],
      ...[0, -1, 1.5, NaN, '5', null, 367 * dayMs].flatMap((ms) => [
        [{ ...windowed, deduplicationWindowMs: ms }, /^deduplicationWindowMs must/] as const,
        [{ ...debounced, debounceMsMax: ms }, /^debounceMsMax must/] as const,
      ]),
    ]
    const send = async (fields: object, options?: object) =>
      producer.send('jobs', { value: 'x', ...fields }, options)
    for (const [fields, message, options] of cases)
      await expect(send(fields, options)).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
        message: expect.stringMatching(message) as string,
      })
    await expect(send({ ...windowed, deduplicationWindowMs: 60_001 })).rejects.toThrow(
      'scheduled.delay.max.ms',
    )
  }
  await onSchedule(1, run, { 'scheduled.delay.max.ms': '60000' })
})
