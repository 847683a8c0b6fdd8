/** The outbox with a real PostgreSQL and the `sluice` command. `interop/postgres/outbox.test.ts` has the failures. */
import { CompiledQuery, Kysely, PostgresDialect } from 'kysely'
import { Pool } from 'pg'
import { describe, expect, test } from 'vitest'
import { z } from 'zod'
import { headerText, serde, topic } from '../../src/app/sdk/index.ts'
import {
  createOutbox,
  outboxJobs,
  outboxTopic,
  type RunSql,
} from '../../src/features/postgres/sdk/index.ts'
import {
  delivered,
  inTransaction,
  poolOf,
  startApplication,
} from '../interop/postgres/outbox-fixture.ts'
import { hasPostgres, polling, usePipelines } from '../interop/postgres/pipeline.ts'
import { sluice } from '../processes/command.ts'
import { WebApi } from '../processes/web-api.ts'

describe.runIf(hasPostgres)('the outbox', () => {
  const create = usePipelines(1, { settings: ['--wal_level=replica'] })

  test('delivers what has committed, also before its source and its queue exist, and commands find the jobs', async () => {
    const db = await create('')
    const { bootstrap, status } = db.servers.running
    const cli = async (line: string) => sluice(['--bootstrap', bootstrap, ...line.split(' ')])
    const pool = poolOf(db.url)
    const options = { schema: z.string(), results: true, priorities: { high: 2, normal: 1 } }
    const mails = outboxJobs('mails', options)
    const orders = outboxTopic(topic('orders', { key: serde.string, value: serde.json() }))
    await expect(inTransaction(pool, async (sql) => mails.add(sql, 'early'))).rejects.toThrow(
      'call createOutbox',
    )
    await inTransaction(pool, createOutbox)
    const [committed, event] = await inTransaction(pool, async (sql, connection) => {
      await connection.query('SAVEPOINT undone')
      await mails.add(sql, 'savepoint')
      await connection.query('ROLLBACK TO undone')
      await mails.add(sql, 'later', { delayMs: 3_600_000, uniqueId: 'reminder', priority: 'high' })
      return [await mails.add(sql, 'committed'), await orders.send(sql, { key: 'a', value: 1 })]
    })
    const rolledBack = inTransaction(pool, async (sql) => {
      await orders.sendMany(sql, [{ key: 'a', value: 2 }])
      await mails.addMany(sql, ['rolled back'])
      throw new Error('undo')
    })
    await expect(rolledBack).rejects.toThrow('undo')

    await db.client.admin.createTopic('orders')
    const source = db.spawn(['source', db.name, '--outbox'])
    await expect.poll(source.output, polling).toContain('there is no queue mails')
    await expect
      .poll(async () => (await cli('connector list')).stderr, polling)
      .toContain('is retrying 2 rows in sluice.outbox_failed')
    await using consumer = db.client.consumer({ from: 'earliest' })
    for await (const record of consumer.subscribe('orders', { until: 'end' }))
      expect(headerText(record, 'sluice-event-id')).toBe(event.id)

    const queue = await db.client.jobs<string, string>('mails', options)
    queue.work(({ id }) => id)
    expect(await queue.result(committed.id)).toBe(committed.id)
    expect([await delivered(db, 'mails'), await delivered(db, 'orders')]).toEqual([
      ['committed'],
      [1],
    ])
    expect((await cli(`job get mails ${committed.id}`)).stdout).toMatch(/State +completed/)
    const api = new WebApi(status.nodes[0].http)
    expect(
      await api.call('GET /topics/{topic}/jobs/status', {
        name: 'mails',
        input: { group: 'mails', id: 'reminder', unique: true },
      }),
    ).toMatchObject({ state: 'scheduled', topic: 'mails.priority.high' })
    expect((await cli('job cancel mails reminder --unique')).stdout).toContain('was scheduled')
    expect((await cli('job cancel mails reminder --unique')).stderr).toContain('has no job')

    await expect(db.outboxSource({ name: 'other' }).ended).resolves.toContain('another name')
    source.child.kill('SIGKILL')
    await expect
      .poll(
        async () => (await cli(`connector remove ${db.name} --yes --database ${db.url}`)).stdout,
        polling,
      )
      .toContain('removed')
    const names = (await db.client.admin.listTopics()).map(({ name }) => name)
    expect(names.filter((name) => name.includes('postgres'))).toEqual([])
  })

  test('works in the transactions of Kysely, and rejects a query that was only built', async () => {
    const db = await create('CREATE TABLE orders (id text PRIMARY KEY)')
    const { outbox } = await startApplication<string>(db)
    await using orm = new Kysely<{ orders: { id: string } }>({
      dialect: new PostgresDialect({ pool: new Pool({ connectionString: db.url }) }),
    })
    const order = async (id: string) =>
      orm.transaction().execute(async (tx) => {
        const sql: RunSql = async (text, values) => tx.executeQuery(CompiledQuery.raw(text, values))
        await outbox.add(sql, id)
        await outbox.addMany(sql, [`${id} 2`, `${id} 3`])
        await tx.insertInto('orders').values({ id }).execute()
      })
    await order('a')
    await expect(order('a')).rejects.toThrow('duplicate key')
    const lazy: RunSql = async (text, values) => Promise.resolve(CompiledQuery.raw(text, values))
    await expect(outbox.add(lazy, 'lost')).rejects.toThrow('may not have run')
    db.outboxSource()
    expect(await delivered(db)).toEqual(['a', 'a 2', 'a 3'])
  })
})

test('an outbox rejects invalid input before it runs any SQL', async () => {
  const sql: RunSql = () => expect.unreachable()
  const schema = z.object({ to: z.string() })
  const mails = outboxJobs('mails', { schema })
  const ordered = outboxJobs('mails', { schema, orderBy: ({ to }) => to })
  const mail = { to: 'ann' }
  const calls: [() => unknown, string][] = [
    [async () => mails.add(sql, { to: 1 } as never), 'to: '],
    [async () => mails.addMany(sql, [mail, {} as never]), 'to: '],
    [async () => mails.add(sql, mail, { priority: 'high' }), 'has no priority high'],
    [async () => mails.add(sql, mail, { delayMs: Number.NaN }), 'delayMs must be a number'],
    [async () => mails.add(sql, mail, { attempts: 3 } as never), 'client.jobs(name, { retry })'],
    [async () => mails.add(sql, mail, { transaction: {} } as never), 'no option transaction'],
    [async () => mails.add(sql, mail, { children: [] } as never), 'no option children'],
    [async () => mails.add(sql, mail, { deduplicationId: 'a' }), 'deduplicationWindowMs'],
    [async () => mails.addMany(sql, [mail, mail], { uniqueId: 'a' }), 'pass a function'],
    [async () => ordered.add(sql, mail, { uniqueId: 'a' }), 'has orderBy'],
    [async () => mails.add(sql, { to: 'x'.repeat(9_000_000) }), 'the limit is 8388608'],
    [async () => mails.add({} as never, mail), 'a function that runs SQL'],
    [() => outboxJobs('no such'), 'is not a queue name'],
    [() => outboxTopic('__scheduled'), 'is reserved'],
    [() => outboxTopic('shop.postgres-outbox'), 'is reserved'],
    [() => outboxTopic(topic('a', { value: serde.avro({ type: 'string' }) })), 'registry'],
    [async () => outboxTopic('a').send(sql, { value: '', delayMs: 1 } as never), 'delayMs'],
  ]
  for (const [call, message] of calls) await expect(Promise.try(call)).rejects.toThrow(message)
})
