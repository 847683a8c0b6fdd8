/** Tests scheduled records that are rejected when sent, or dead-lettered when due. */
import { expect, test } from 'vitest'
import { type ProducerRecord } from '../../../../../src/client/records.ts'
import { acl, onSchedule, secured } from './schedule-fixture.ts'

const dayMs = 86_400_000

test('an undeliverable record is rejected on send with the reason, and does not affect other records', async () => {
  await onSchedule(1, async ({ client, producer, wallMs, sleep, values }) => {
    await client.admin.createTopic('small', { config: { 'max.message.bytes': '1024' } })
    await client.admin.createTopic('table', { config: { 'cleanup.policy': 'compact' } })
    await client.admin.createTopic('fresh', {
      config: { 'message.timestamp.before.max.ms': '60000' },
    })
    const cases: readonly [string, object, string, string][] = [
      ['jobs', { delayMs: NaN }, 'INVALID_ARGUMENT', 'not NaN'],
      ['jobs', { delayMs: Infinity }, 'INVALID_ARGUMENT', 'not Infinity'],
      ['jobs', { delayMs: '5000' }, 'INVALID_ARGUMENT', 'of type string'],
      ['jobs', { deliverAtMs: new Date(wallMs()) }, 'INVALID_ARGUMENT', 'date.getTime()'],
      ['jobs', { deliverAtMs: wallMs() / 1000 + 60 }, 'INVALID_ARGUMENT', 'in milliseconds'],
      ['jobs', { deliverAtMs: wallMs(), delayMs: 1 }, 'INVALID_ARGUMENT', 'not both'],
      ['jobs', { delayMs: 1, partition: 2 }, 'INVALID_ARGUMENT', 'partitions 0 to 1'],
      ['jobs', { delayMs: wallMs() }, 'INVALID_RECORD', 'scheduled.delay.max.ms'],
      ['jobs', { deliverAtMs: wallMs() + 400 * dayMs }, 'INVALID_RECORD', 'scheduled.delay.max.ms'],
      ['small', { delayMs: 1, value: 'x'.repeat(2000) }, 'MESSAGE_TOO_LARGE', 'max.message.bytes'],
      ['table', { delayMs: 1 }, 'INVALID_RECORD', 'requires a key'],
      ['fresh', { delayMs: dayMs, timestampMs: wallMs() }, 'INVALID_TIMESTAMP', 'before.max.ms'],
      ['nowhere', { delayMs: 1 }, 'UNKNOWN_TOPIC_OR_PARTITION', 'nowhere'],
    ]
    await producer.send('jobs', { value: 'first', delayMs: 0 })
    const rejections = cases.map(async ([topic, fields], index) => {
      const good = producer.send('jobs', { value: `${index}`, delayMs: 1 })
      const record = { value: 'bad', ...fields } as ProducerRecord<string, string>
      const rejection = await producer.send(topic, record).catch((cause: unknown) => cause)
      await good
      return rejection
    })
    const expected = cases.map(([, , code, words]) => ({
      code,
      outcome: 'refused',
      message: expect.stringContaining(words) as unknown,
    }))
    expect(await Promise.all(rejections)).toMatchObject(expected)
    await sleep(200)
    expect(values()).toHaveLength(1 + cases.length)
  })
})

test.each<Record<string, string>>([
  {},
  { 'log.message.timestamp.before.max.ms': '60000' },
  { 'log.message.timestamp.type': 'LogAppendTime' },
])('only the target’s timestamp settings apply, with the broker settings %j', async (settings) => {
  await onSchedule(
    1,
    async ({ client, producer, wallMs, sleep, arrivals }) => {
      const jobs = { type: 'topic', name: 'jobs' } as const
      await client.admin.alterConfig(jobs, { 'message.timestamp.type': 'CreateTime' })
      const send = async (timestampMs: number, delayMs = 1): Promise<unknown> =>
        producer.send('jobs', { value: 'x', partition: 0, timestampMs, delayMs })
      const tomorrowMs = wallMs() + dayMs
      await send(tomorrowMs, dayMs)
      await expect(send(tomorrowMs)).rejects.toThrow('its delivery time for jobs')
      await client.admin.alterConfig(jobs, {
        'message.timestamp.after.max.ms': '9223372036854775807',
        'message.timestamp.before.max.ms': '-1',
      })
      const times = [tomorrowMs, 0, 2 ** 52 - 1]
      for (const timestampMs of times) await send(timestampMs)
      await expect(send(2 ** 52)).rejects.toMatchObject({ code: 'INVALID_TIMESTAMP' })
      await sleep(200)
      expect(arrivals.map(({ timestampMs }) => timestampMs)).toEqual(times)
    },
    settings,
  )
})

test('__scheduled accepts only scheduled records, and must stay compacted', async () => {
  await onSchedule(1, async ({ client, producer }) => {
    const { admin } = client
    expect(await admin.scheduled.counts()).toEqual([])
    expect(await admin.listTopics({ internal: true })).toHaveLength(1)
    await expect(admin.createTopic('__scheduled')).rejects.toMatchObject({ code: 'INVALID_CONFIG' })
    await expect(producer.send('__scheduled', { value: 'x' })).rejects.toThrow(
      'deliverAtMs or delayMs',
    )
    await expect(producer.send('__scheduled', { value: 'x', delayMs: 1 })).rejects.toThrow(
      'only brokers can write',
    )
    const topic = { type: 'topic', name: '__scheduled' } as const
    for (const policy of ['delete', 'compact,delete', undefined])
      await expect(admin.alterConfig(topic, { 'cleanup.policy': policy })).rejects.toThrow(
        'must have cleanup.policy=compact',
      )
    const acksOneProducer = client.producer({ acks: 1 })
    await expect(acksOneProducer.send('jobs', { value: 'x', delayMs: 1 })).rejects.toThrow(
      "acks: 'all'",
    )
    for (const id of ['', 'abc', '7-1'])
      await expect(admin.scheduled.cancel(id)).rejects.toThrow('is not a scheduleId')
  })
})

test('a record whose topic was deleted or recreated is dead-lettered with that reason, and can be retried', async () => {
  await onSchedule(1, async ({ client, producer, sleep }) => {
    const { admin } = client
    await admin.createTopic('mail', { partitions: 8 })
    await producer.send('mail', { value: 'a', partition: 7, delayMs: 500 })
    await producer.send('mail', { value: 'b', key: 'k', delayMs: 2000 })
    await producer.send('mail', { value: 'c', delayMs: 2000 })
    await admin.deleteTopic('mail')
    await sleep(1000)
    await expect(admin.deadLetters.retry('mail')).rejects.toThrow('create it first')
    await admin.createTopic('mail', { partitions: 1 })
    await sleep(1500)
    const { reasons, records } = await admin.deadLetters.list('mail')
    expect(reasons).toEqual([
      { reason: 'the topic mail was deleted and recreated', count: 2 },
      { reason: 'the topic mail was deleted', count: 1 },
    ])
    expect(await admin.listOffsets('mail', { type: 'latest' })).toMatchObject([{ offset: 0 }])
    expect(await admin.deadLetters.delete('mail', { ids: [records[2]?.id ?? ''] })).toBe(1)
    expect(await admin.deadLetters.retry('mail')).toEqual({ count: 2, incompleteCount: 0 })
    await sleep(200)
    expect(await admin.listOffsets('mail', { type: 'latest' })).toMatchObject([{ offset: 2 }])
    expect(await admin.scheduled.counts()).toEqual([])
  })
})

test('a record needs only write permission on its topic, both when sent and when due', async () => {
  await onSchedule(
    1,
    async ({ client, newClient, sleep, values }) => {
      const { acls, deadLetters, scheduled } = client.admin
      await client.admin.createTopic('payroll')
      await acls.add([acl('ann', 'write', 'jobs'), acl('ann', 'describe', 'payroll')])
      await using ann = newClient({ clientId: 'User:ann' })
      const producer = ann.producer()
      const allowed = producer.send('jobs', { value: 'allowed', delayMs: 100 })
      const forbidden = producer.send('payroll', { value: 'forbidden', delayMs: 100 })
      await expect(forbidden).rejects.toThrow(
        'User:ann lacks the permission write on the topic payroll',
      )
      await allowed
      await producer.send('jobs', { value: 'withdrawn', delayMs: 1500 })
      await sleep(500)
      await acls.remove({ principal: 'User:ann', operation: 'write' })
      await sleep(1500)
      expect(values()).toEqual(['allowed'])
      expect(await scheduled.counts()).toEqual([{ topic: 'jobs', waitingCount: 0, deadCount: 1 }])
      const { reasons } = await deadLetters.list('jobs')
      expect(reasons[0]?.reason).toContain('User:ann lacks the permission write on the topic jobs')
      await deadLetters.retry('jobs')
      await sleep(200)
      expect(values()).toEqual(['allowed', 'withdrawn'])
    },
    secured,
  )
})

test('other principals need permissions on the target topic to list, cancel or expedite a record', async () => {
  await onSchedule(
    1,
    async ({ client, newClient }) => {
      const writeAcls = [acl('ann', 'write', 'jobs'), acl('bob', 'write', 'jobs')]
      await client.admin.acls.add([
        ...writeAcls,
        acl('eve', 'all', 'other'),
        acl('ops', 'delete', 'jobs'),
      ])
      await using ann = newClient({ clientId: 'User:ann' })
      await using bob = newClient({ clientId: 'User:bob' })
      await using eve = newClient({ clientId: 'User:eve' })
      await using ops = newClient({ clientId: 'User:ops' })
      const writer = ann.producer({ transactionalId: 'ann' })
      await client.admin.acls.add([
        { ...acl('ann', 'write', 'ann'), resourceType: 'transactional-id' },
      ])
      const send = async (): Promise<string> =>
        writer.transaction(
          async (tx) => (await tx.send('jobs', { value: 'x', delayMs: dayMs })).scheduleId,
        )
      const [first, second] = [await send(), await send()]
      const denied = { code: 'TOPIC_AUTHORIZATION_FAILED' }
      expect(await eve.admin.scheduled.counts()).toEqual([])
      expect(await bob.admin.scheduled.counts()).toHaveLength(1)
      // IDs are easy to guess, so the error must not name a topic that the caller may not know of.
      const guessed = await eve.admin.scheduled.cancel(first).catch((cause: unknown) => cause)
      expect(guessed).toMatchObject(denied)
      expect(String(guessed)).not.toContain('jobs')
      await expect(bob.admin.scheduled.list('jobs')).rejects.toMatchObject(denied)
      await expect(bob.admin.scheduled.cancel(first)).rejects.toMatchObject(denied)
      await expect(bob.admin.scheduled.deliverNow(first)).rejects.toMatchObject(denied)
      await expect(ops.admin.scheduled.deliverNow(first)).rejects.toMatchObject(denied)
      expect(await ann.admin.scheduled.cancel(first)).toBe(true)
      expect(await ops.admin.scheduled.cancel(second)).toBe(true)
    },
    secured,
  )
})

test('allow.everyone.if.no.acl.found does not open __scheduled, and a deny ACL on it is enforced', async () => {
  const open = { ...secured, 'allow.everyone.if.no.acl.found': 'true' }
  await onSchedule(
    1,
    async ({ client, producer, newClient, sleep }) => {
      const cluster = { ...acl('ops', 'all', 'kafka-cluster'), resourceType: 'cluster' } as const
      await client.admin.acls.add([cluster, acl('ann', 'all', 'jobs')])
      await producer.send('jobs', { value: 'secret', delayMs: dayMs })
      await using eve = newClient({ clientId: 'User:eve' })
      const read = eve.consumer({ from: 'earliest' }).subscribe('__scheduled').next()
      await expect(read).rejects.toThrow('lacks the permission alter on the cluster')
      await client.admin.acls.add([{ ...acl('ann', 'write', '__scheduled'), permission: 'deny' }])
      await sleep(100)
      await using ann = newClient({ clientId: 'User:ann' })
      const sent = ann.producer().send('jobs', { value: 'x', delayMs: 1 })
      await expect(sent).rejects.toThrow('lacks the permission write on the topic __scheduled')
    },
    open,
  )
})
