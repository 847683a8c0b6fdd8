/** Tests scheduled records with an ID chosen by the caller, on a simulated cluster. */
import { expect, test } from 'vitest'
import { acl, onSchedule, secured } from './schedule-fixture.ts'

const dayMs = 86_400_000

test('an acknowledged replacement behind a backlog prevents the delivery of the record that it replaces', async () => {
  await onSchedule(1, async ({ producer, sleep, setClocks, wallMs, values }) => {
    const id = { deduplicationId: 'a', ifPending: 'replace' } as const
    await producer.send('jobs', { value: 'old', deliverAtMs: wallMs() + 2000, ...id })
    await sleep(500)
    // Correcting the clock later makes the old record due at once, while the backlog is still unresolved.
    setClocks(-20_000)
    await sleep(3000)
    const backlog = Array.from({ length: 8000 }, (_, at) => ({
      value: '',
      delayMs: dayMs,
      deduplicationId: String(at),
    }))
    await producer.sendMany('jobs', [...backlog, { value: 'new', delayMs: 500, ...id }])
    await producer.flush()
    setClocks(0)
    await sleep(5000)
    expect(values()).toEqual(['new'])
  })
})

test('an ID keeps or replaces the pending record, cancels it, and is free again afterwards', async () => {
  await onSchedule(
    1,
    async ({ client, producer, values, sleep, arrivals, nowMs }) => {
      const { scheduled } = client.admin
      expect(await scheduled.cancel({ topic: 'jobs', deduplicationId: 'a' })).toBe(false)
      await client.admin.createTopic('other')
      await producer.send('other', { value: 'x', delayMs: dayMs, deduplicationId: 'a' })
      // The records have no key, so they alternate between the partitions of their topic.
      const series = (deduplicationId: string, ifPending: 'keep' | 'replace') =>
        Array.from({ length: 1200 }, (_, at) => ({
          value: `${deduplicationId}${at}`,
          delayMs: 2000,
          deduplicationId,
          ifPending,
        }))
      await producer.sendMany('jobs', [...series('a', 'keep'), ...series('b', 'replace')])
      await producer.send('jobs', { value: 'c', delayMs: 2000, deduplicationId: 'c' })
      await producer.flush()
      expect(await scheduled.cancel({ topic: 'jobs', deduplicationId: 'c' })).toBe(true)
      expect(await scheduled.cancel({ topic: 'jobs', deduplicationId: 'c' })).toBe(false)
      expect(
        (await scheduled.list('jobs')).map(({ deduplicationId }) => deduplicationId).sort(),
      ).toEqual(['a', 'b'])
      await sleep(2500)
      expect(values().toSorted()).toEqual(['a0', 'b1199'])

      const debounced = { delayMs: 500, deduplicationId: 'a', ifPending: 'replace' } as const
      for (const value of ['1', '2', '3']) {
        await sleep(300)
        await producer.send('jobs', { value, ...debounced })
      }
      const lastSentMs = nowMs()
      const { scheduleId } = await producer.send('jobs', {
        value: 'x',
        delayMs: dayMs,
        deduplicationId: 'c',
      })
      await scheduled.cancel(scheduleId)
      await producer.send('jobs', { value: 'c', delayMs: dayMs, deduplicationId: 'c' })
      await sleep(1000)
      expect(await scheduled.deliverNow({ topic: 'jobs', deduplicationId: 'c' })).toBe(true)
      await sleep(200)
      expect(values().slice(2)).toEqual(['3', 'c'])
      expect((arrivals[2]?.atMs ?? 0) - lastSentMs).toBeGreaterThan(450)
      expect(await scheduled.counts()).toEqual([{ topic: 'other', waitingCount: 1, deadCount: 0 }])
    },
    { 'scheduled.topic.num.partitions': '3' },
  )
})

test('in a transaction, an ID takes effect at the commit', async () => {
  await onSchedule(1, async ({ client, producer, values, sleep }) => {
    const record = { delayMs: dayMs, deduplicationId: 'a', ifPending: 'replace' } as const
    const transactional = client.producer({ transactionalId: 't' })
    const pending = async () =>
      (await client.admin.scheduled.list('jobs')).map(({ valueBytes }) => valueBytes)
    await producer.send('jobs', { value: '1', ...record })
    const aborted = transactional.transaction(async (tx) => {
      await tx.send('jobs', { value: '22', ...record })
      throw new Error('abort')
    })
    await expect(aborted).rejects.toThrow('abort')
    await transactional.transaction(async (tx) => {
      const { scheduleId } = await tx.send('jobs', { value: '333', ...record })
      expect(await pending()).toEqual([1])
      await producer.send('jobs', { value: '4444', ...record })
      await client.admin.scheduled.deliverNow(scheduleId)
      expect(await pending()).toEqual([4])
    })
    await sleep(500)
    expect([values(), await pending()]).toEqual([['333'], []])
  })
})

test('a dead-letter record and a record of a deleted topic do not hold their ID', async () => {
  await onSchedule(1, async ({ client: { admin }, producer, sleep }) => {
    const send = async (delayMs: number) =>
      producer.send('t', { value: 'x'.repeat(2000), delayMs, deduplicationId: 'a' })
    const limit = async (bytes: string) =>
      admin.alterConfig({ type: 'topic', name: 't' }, { 'max.message.bytes': bytes })
    await admin.createTopic('t', { partitions: 1 })
    await send(500)
    await limit('1024')
    await sleep(1000)
    await limit('100000')
    await sleep(100)
    await send(dayMs)
    expect(await admin.scheduled.counts()).toEqual([{ topic: 't', waitingCount: 1, deadCount: 1 }])
    await admin.deadLetters.delete('t', {})
    await send(dayMs)
    expect(await admin.scheduled.counts()).toEqual([{ topic: 't', waitingCount: 1, deadCount: 0 }])
    await admin.deleteTopic('t')
    await admin.createTopic('t', { partitions: 1 })
    await sleep(100)
    await send(dayMs)
    expect(await admin.scheduled.counts()).toMatchObject([{ waitingCount: 2 }])
  })
})

test('replacing or cancelling the record of another sender needs delete permission', async () => {
  await onSchedule(
    1,
    async ({ client, newClient }) => {
      await client.admin.acls.add([
        acl('ann', 'write', 'jobs'),
        acl('bob', 'write', 'jobs'),
        acl('eve', 'all', 'other'),
      ])
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      await using eve = newClient({ clientId: 'User:eve' })
      const record = {
        value: 'x',
        delayMs: dayMs,
        deduplicationId: 'a',
        ifPending: 'replace',
      } as const
      for (const sender of [ann, bob]) await sender.producer().send('jobs', record)
      const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
      await expect(
        bob.admin.scheduled.cancel({ topic: 'jobs', deduplicationId: 'a' }),
      ).rejects.toMatchObject(denied)
      await expect(
        eve.admin.scheduled.cancel({ topic: 'jobs', deduplicationId: 'unused' }),
      ).rejects.toMatchObject(denied)
      expect(await client.admin.scheduled.list('jobs')).toMatchObject([{ principal: 'User:ann' }])
      const { records } = await client.admin.deadLetters.list('jobs')
      expect(records.map(({ reason }) => reason)).toEqual([
        expect.stringContaining('may not replace'),
      ])
    },
    secured,
  )
})

test('invalid deduplication options are rejected at the call, by name', async () => {
  await onSchedule(1, async ({ client, producer }) => {
    const cases: readonly (readonly [object, RegExp, object?])[] = [
      [{ deduplicationId: 'a' }, /add delayMs or deliverAtMs/],
      [{ delayMs: 1, ifPending: 'keep' }, /ifPending needs a deduplicationId/],
      [{ delayMs: 1, deduplicationId: 'a', ifPending: 'ignore' }, /ifPending must be/],
      [{ delayMs: 1 }, /field of the record/, { deduplicationId: 'a' }],
      ...[7, null, '', 'x'.repeat(256), 'a\n', '\uD83D'].map(
        (deduplicationId) => [{ delayMs: 1, deduplicationId }, /^deduplicationId must/] as const,
      ),
    ]
    for (const [fields, message, options] of cases)
      await expect(producer.send('jobs', { value: 'x', ...fields }, options)).rejects.toMatchObject(
        { code: 'INVALID_ARGUMENT', message: expect.stringMatching(message) as string },
      )
    await expect(
      client.admin.scheduled.cancel({ topic: 'jobs', id: 'a' } as never),
    ).rejects.toThrow('no option id')
  })
})

test('a listing includes every acknowledged record, also behind a backlog of several rounds', async () => {
  await onSchedule(1, async ({ client, producer }) => {
    const records = Array.from({ length: 8000 }, (_, at) => ({
      value: '',
      delayMs: dayMs,
      deduplicationId: String(at),
    }))
    await producer.sendMany('jobs', records)
    await producer.flush()
    expect(await client.admin.scheduled.counts()).toMatchObject([{ waitingCount: records.length }])
  })
})
