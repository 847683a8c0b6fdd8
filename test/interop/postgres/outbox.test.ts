/**
 * The outbox while its source, the brokers and PostgreSQL fail, with rows that cannot be delivered, and in the cases that
 * users of pg-boss and Graphile Worker have reported. `POSTGRES_KILLS` sets the number of kills under load.
 */
import { randomInt } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import postgresJs from 'postgres'
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest'
import { type NewAcl, serde, topic } from '../../../src/app/sdk/index.ts'
import {
  createOutbox,
  outboxJobs,
  outboxTopic,
  runPostgresSource,
  type RunSql,
} from '../../../src/features/postgres/sdk/index.ts'
import { TestCluster } from '../../../src/testkit/index.ts'
import { secured } from '../../integration/features/queues/schedule/schedule-fixture.ts'
import { delivered, inTransaction, poolOf, startApplication } from './outbox-fixture.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

const killCount = Number(process.env['POSTGRES_KILLS'] ?? 20)
const countOf = async (db: Pipeline, table: string) =>
  (await db.sql(`SELECT count(*)::int FROM ${table}`))[0][0]

describe.runIf(isInterop)('under kills', () => {
  const create = usePipelines()

  test(
    'each committed job and event arrives once and in the order of its key, and no other',
    { timeout: 240_000 + killCount * 20_000 },
    async () => {
      const db = await create('CREATE TABLE orders (key text, number int)')
      const { postgres, running } = db.servers
      interface Order {
        key: string
        number: number
      }
      const options = { orderBy: ({ key }: Order) => key, partitions: 3 }
      const queue = await db.client.jobs<Order>(db.name, options)
      await db.client.admin.createTopic('events', { partitions: 3 })
      // The application starts while the cluster is down.
      await running.cluster.kill(1)
      const pool = poolOf(db.url)
      await inTransaction(pool, createOutbox)
      const jobs = outboxJobs<Order>(db.name, options)
      const events = outboxTopic(topic('events', { key: serde.string, value: serde.json<Order>() }))
      const stop = new AbortController()
      const ids = new Map<string, Order>()
      const writers = ['a', 'b', 'c', 'd'].map(async (key) => {
        for (let number = 0; !stop.signal.aborted; number++) {
          const order = { key, number }
          await inTransaction(pool, async (sql) => {
            const { id } = await jobs.add(sql, order)
            await events.send(sql, { key, value: order })
            await sql('INSERT INTO orders VALUES ($1, $2)', [key, String(number)])
            if (number % 5 === 4) throw new Error('undo')
            return id
          }).then(
            (id) => ids.set(id, order),
            () => undefined,
          )
          await pause(20)
        }
      })
      onTestFinished(() => {
        stop.abort()
      })
      await expect.poll(() => ids.size, polling).toBeGreaterThan(20)
      await running.cluster.start(1)
      let source = db.spawn(['source', db.name, '--outbox'])
      onTestFailed(() => void process.stderr.write(source.output()))
      const position = async () =>
        String(await db.sql('SELECT ledger_offset FROM sluice.outbox_position').catch(() => ''))
      for (let count = 0; count < killCount; count++) {
        // Each victim dies while batches are being delivered.
        for (let step = 0; step < 2; step++)
          await expect.poll(position, { ...polling, interval: 20 }).not.toBe(await position())
        await pause(randomInt(100))
        expect(source.child.exitCode, source.output()).toBeNull()
        if (count % 4 === 1) await postgres.crash()
        else if (count % 8 === 3)
          await running.cluster.kill(1).then(async () => running.cluster.start(1))
        else {
          source.child.kill('SIGKILL')
          source = db.spawn(['source', db.name, '--outbox'])
        }
      }
      stop.abort()
      await Promise.all(writers)
      const rows = await db.sql(
        `SELECT key, json_agg(json_build_object('key', key, 'number', number) ORDER BY number) FROM orders GROUP BY key`,
      )
      for (const name of [db.name, 'events']) {
        await delivered(db, name)
        expect(await db.history(name)).toEqual(Object.fromEntries(rows as [string, unknown][]))
      }
      for (const [id, value] of [...ids].filter((_, at) => at % 50 === 0))
        expect(await queue.get(id)).toMatchObject({ id, value })
    },
  )
})

describe.runIf(isInterop)('when the database loses its deletes', () => {
  const create = usePipelines()

  test('a crash between the commit and the delete duplicates nothing, and without the ledger the rows are in doubt', async () => {
    const db = await create('')
    const { sql, outbox } = await startApplication<string>(db)
    const crashAfterCommit = async (value: string): Promise<void> => {
      await db.sql(`CREATE OR REPLACE FUNCTION crash() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RAISE 'crashed'; END$$;
        CREATE TRIGGER crash BEFORE DELETE ON sluice.outbox FOR EACH ROW EXECUTE FUNCTION crash()`)
      await outbox.add(sql, value)
      expect(await db.outboxSource().ended).toContain('crashed')
      await db.sql('DROP TRIGGER crash ON sluice.outbox')
    }
    await crashAfterCommit('first')
    const source = db.outboxSource()
    expect(await delivered(db)).toEqual(['first'])
    await source.stop()

    await crashAfterCommit('in doubt')
    await db.client.admin.deleteTopic(`${db.name}.postgres-outbox`)
    await outbox.add(sql, 'unclaimed')
    const last = db.outboxSource()
    await expect.poll(() => last.status()?.error, polling).toContain('cannot tell whether')
    await expect.poll(async () => countOf(db, 'sluice.outbox'), polling).toBe(0)
    await db.sql('DELETE FROM sluice.outbox_failed WHERE in_doubt')
    expect(await delivered(db)).toEqual(['first', 'in doubt', 'unclaimed'])
  })

  test('a restored disk duplicates nothing, and rows that are older than the ledger wait for an operator', async () => {
    const db = await create('')
    const { sql, outbox } = await startApplication<string>(db)
    const deliver = async (): Promise<unknown[]> => {
      const source = await db.outboxSource().reach('running')
      return delivered(db).finally(source.stop)
    }
    await deliver()
    await outbox.addMany(sql, ['a', 'b'])
    const restore = await db.servers.postgres.saveDisk()
    await deliver()
    await restore()
    await outbox.add(sql, 'c')
    expect(await deliver()).toEqual(['a', 'b', 'c'])
    const ledger = `${db.name}.postgres-outbox`
    await db.client.admin.deleteRecords(ledger, [{ partition: 0, before: 2 }])
    await restore()
    db.outboxSource()
    await expect
      .poll(async () => countOf(db, 'sluice.outbox_failed WHERE in_doubt'), polling)
      .toBe(2)
    await db.sql(
      `DELETE FROM sluice.outbox_failed WHERE seq = 1; UPDATE sluice.outbox_failed SET in_doubt = false`,
    )
    expect(await delivered(db)).toEqual(['a', 'b', 'c', 'b'])
  })

  test('a failover to a standby that lags duplicates nothing, and loses no row that reuses a number', async () => {
    const db = await create('')
    const { sql, outbox } = await startApplication<string>(db)
    await outbox.addMany(sql, ['a', 'b'])
    const standby = await db.servers.postgres.startStandby()
    await standby.catchUp()
    await standby.promote()
    const source = db.outboxSource()
    await outbox.addMany(
      sql,
      Array.from({ length: 100 }, () => 'lost by the database'),
    )
    await delivered(db)
    await source.stop()
    const promoted = poolOf(standby.url(db.name))
    await inTransaction(promoted, async (own) => outbox.add(own, 'c'))
    db.outboxSource({ database: standby.url(db.name) })
    await expect
      .poll(async () => (await promoted.query<object>('TABLE sluice.outbox')).rows, polling)
      .toEqual([])
    expect((await delivered(db)).filter((value) => String(value).length === 1)).toEqual([
      'a',
      'b',
      'c',
    ])
  })
})

describe.runIf(isInterop)('with rows that cannot be delivered', () => {
  const create = usePipelines()

  test('each is kept and reported, holds up only its key, and follows once its cause is fixed', async () => {
    const db = await create('', "ENCODING 'LATIN1' TEMPLATE template0")
    const { sql, outbox, seen } = await startApplication<string>(db, { orderBy: (one) => one[0] })
    const { admin } = db.client
    await admin.createTopic('plain')
    await admin.createTopic('compacted', { config: { 'cleanup.policy': 'compact' } })
    const large = `a${'x'.repeat(1_500_000)}`
    await outbox.addMany(sql, ['a1', large, 'b1 ☃', 'a2', 'b2'])
    await outboxTopic('missing').sendMany(
      sql,
      Array.from({ length: 1500 }, (_, at) => ({ key: 'k', value: String(at) })),
    )
    await outboxTopic('compacted').send(sql, { value: '1' })
    await outboxJobs('plain').add(sql, 'for a topic')
    await outboxJobs(db.name).add(sql, 'without a key')
    await outboxJobs<string>(db.name, {
      orderBy: () => 'z',
      priorities: { low: 1, normal: 1 },
    }).add(sql, 'z', { priority: 'low' })
    const forged = ['__consumer_offsets', '_schemas', `${db.name}.postgres-outbox`].map((name) => [
      name,
      '{"version":1,"event":{"headers":[]}}',
    ])
    for (const row of [
      ...forged,
      ['plain', 'é'],
      ['plain', '{"version":1,"event":3}'],
      ['plain', '{"version":1,"event":{"headers":[{}]}}'],
    ])
      await sql(
        `INSERT INTO sluice.outbox (id, topic, key_hash, record) VALUES (gen_random_uuid(), $1, '', $2)`,
        row,
      )
    await outbox.add(sql, 'b3')
    const source = db.outboxSource()
    await expect.poll(() => seen.toSorted(), polling).toEqual(['a1', 'b1 ☃', 'b2', 'b3'])
    await expect
      .poll(source.status, polling)
      .toMatchObject({ state: 'running', lag: 0, rejectedCount: 1512 })
    await outbox.add(sql, 'a3')
    const errors = async () =>
      (
        await db.sql(`SELECT error FROM sluice.outbox_failed WHERE topic <> 'missing' ORDER BY seq`)
      ).flat()
    await expect
      .poll(errors, polling)
      .toEqual(
        [
          /max.message.bytes/,
          /earlier row of its key/,
          /compacted/,
          /there is no queue plain/,
          /is ordered/,
          /has no priority low/,
          /is reserved/,
          /is reserved/,
          /is reserved/,
          /unknown format/,
          /malformed/,
          /has no name/,
          /earlier row of its key/,
        ].map((pattern): unknown => expect.stringMatching(pattern)),
      )
    await admin.alterConfig({ type: 'topic', name: db.name }, { 'max.message.bytes': '2000000' })
    await admin.createTopic('missing')
    await expect
      .poll(() => seen.filter((one) => one[0] === 'a').map((one) => one.slice(0, 2)), polling)
      .toEqual(['a1', 'ax', 'a2', 'a3'])
    await db.sql(`DELETE FROM sluice.outbox_failed WHERE topic <> 'missing'`)
    expect(await delivered(db, 'missing')).toEqual(Array.from({ length: 1500 }, (_, at) => at))
    await expect.poll(source.status, polling).toMatchObject({ rejectedCount: 0, error: null })
  })

  test('the listed ACLs suffice, a row reaches nothing beyond them, and a job waits for metadata.version 10', async () => {
    const db = await create('')
    await using cluster = await TestCluster.start({ brokers: 1, settings: secured })
    const client = cluster.client()
    const { admin } = client
    const [allowed, denied] = [
      await client.jobs('mails', { version: 1 }),
      await client.jobs('pay', { version: 1 }),
    ]
    for (const name of ['events', 'secrets']) await admin.createTopic(name)
    const grant = (operations: string, name: string, resourceType = 'topic') =>
      operations.split(' ').map(
        (operation) =>
          ({
            principal: 'User:relay',
            operation,
            resourceType,
            name,
            patternType: 'prefixed',
          }) as NewAcl,
      )
    await admin.acls.add([
      ...grant('create read write', `${db.name}.`),
      ...grant('write', `${db.name}.postgres-source`, 'transactional-id'),
      ...['mails', 'pay'].flatMap((name) => [
        ...grant('describe describe-configs', name),
        ...grant('describe describe-configs', name, 'group'),
      ]),
      ...['mails', 'events'].flatMap((name) => grant('write', name)),
      ...grant('describe', 'secrets'),
    ])
    await admin.updateFeatures({ 'metadata.version': 9 }, { mayLower: true })
    const ids = await inTransaction(poolOf(db.url), async (sql) => {
      await createOutbox(sql)
      await outboxTopic('secrets').sendMany(
        sql,
        Array.from({ length: 500 }, () => ({ value: 'a' })),
      )
      await outboxTopic('events').send(sql, { value: 'a' })
      return [
        await outboxJobs('pay').add(sql, 1, { delayMs: 1 }),
        await outboxJobs('mails').add(sql, 1),
      ]
    })
    const stop = new AbortController()
    const options = { name: db.name, database: db.url, outbox: true, signal: stop.signal } as const
    const running = runPostgresSource(cluster.client({ clientId: 'User:relay' }), options)
    const failed = async () =>
      Promise.race([
        running,
        db.sql(
          'SELECT topic, min(error), count(*)::int FROM sluice.outbox_failed GROUP BY 1 ORDER BY 1',
        ),
      ])
    const denials = [
      ['pay', expect.stringContaining('User:relay'), 1],
      ['secrets', expect.stringContaining('User:relay'), 500],
    ]
    await expect
      .poll(failed, polling)
      .toEqual([['mails', expect.stringContaining('features upgrade'), 1], ...denials])
    await admin.updateFeatures({ 'metadata.version': 10 })
    await expect.poll(failed, polling).toEqual(denials)
    await expect.poll(async () => (await allowed.get(ids[1].id))?.state, polling).toBe('waiting')
    expect([await allowed.counts(), await denied.counts()]).toMatchObject([
      { waiting: 1 },
      { waiting: 0, scheduled: 0 },
    ])
    stop.abort()
    await running
  })

  test('an application needs only INSERT, and a source names the privileges that it lacks', async () => {
    const db = await create('CREATE ROLE shop LOGIN; CREATE ROLE relay LOGIN')
    const { outbox } = await startApplication<string>(db)
    await db.sql(
      'GRANT USAGE ON SCHEMA sluice TO shop, relay; GRANT INSERT ON sluice.outbox TO shop',
    )
    await inTransaction(poolOf(db.servers.postgres.url(db.name, 'shop')), async (sql) => {
      await createOutbox(sql)
      await outbox.add(sql, 'a')
      await outbox.addMany(sql, ['b'])
    })
    const database = db.servers.postgres.url(db.name, 'relay')
    await db.sql(/GRANT .*;/.exec(await db.outboxSource({ database }).ended)?.[0] ?? '')
    db.outboxSource({ database })
    expect(await delivered(db)).toEqual(['a', 'b'])
  })
})

describe.runIf(isInterop)('reported against other libraries', () => {
  const create = usePipelines()

  test('pg-boss 852 and 587: postgres.js returns bare rows, and encodes a JSON parameter a second time', async () => {
    const db = await create('')
    const { outbox } = await startApplication<unknown>(db)
    const driver = postgresJs(db.url)
    onTestFinished(async () => driver.end())
    const values = [{ a: 'nul \0 lone \\ud800 "\'$1 😀' }, [1, [2]], '{"a":1}', 0]
    await driver.begin(async (tx) => {
      const sql: RunSql = async (text, given) => tx.unsafe(text, given)
      await createOutbox(sql)
      for (const value of values) await outbox.add(sql, value)
      await outbox.addMany(sql, values)
    })
    db.outboxSource()
    expect(await delivered(db)).toEqual([...values, ...values])
  })

  test('pg-boss 369: a delay does not leak into the next add with the same options', async () => {
    const db = await create('')
    const { pool, outbox, queue } = await startApplication<string>(db)
    const shared = Object.freeze({ ttlMs: 600_000 })
    const [later, now] = await inTransaction(pool, async (sql) => [
      await outbox.add(sql, 'later', { ...shared, deliverAtMs: Date.now() + 3_600_000 }),
      await outbox.add(sql, 'now', shared),
    ])
    db.outboxSource()
    expect(await queue.result(now.id)).toBe('now')
    await expect.poll(async () => (await queue.get(later.id))?.state).toBe('scheduled')
  })

  test('pg-boss 133 and Graphile Worker 94: instances that start together install the tables once', async () => {
    const db = await create('')
    const pool = poolOf(db.url)
    for (let round = 0; round < 10; round++) {
      await db.sql('DROP SCHEMA IF EXISTS sluice CASCADE')
      const starts = Array.from({ length: 10 }, async (_, at) =>
        inTransaction(
          pool,
          async (sql) => createOutbox(sql).then(async () => outboxJobs('a').add(sql, 1)),
          at % 2 === 0 ? 'BEGIN' : 'BEGIN ISOLATION LEVEL SERIALIZABLE',
        ),
      )
      await Promise.all(starts)
      expect(await countOf(db, 'sluice.outbox')).toBe(10)
    }
  })

  test('Graphile Worker 121: an open transaction delays no add with the same ID, and its own job is not skipped', async () => {
    const db = await create('')
    const { pool, outbox, queue } = await startApplication<string>(db)
    db.outboxSource()
    const slow = await inTransaction(pool, async (sql) => {
      const added = await outbox.add(sql, 'slow', { uniqueId: 'a' })
      const fast = await inTransaction(pool, async (own) =>
        outbox.add(own, 'fast', { uniqueId: 'a' }),
      )
      expect(await queue.result(fast.id)).toBe('fast')
      return added
    })
    expect(await queue.result(slow.id)).toBe('slow')
  })

  test('Graphile Worker 580 and 387: contended IDs under SERIALIZABLE fail no add, and each leads to a job', async () => {
    const db = await create('')
    await db.sql(`ALTER DATABASE ${db.name} SET default_transaction_isolation = serializable`)
    const { pool, outbox, queue } = await startApplication<number>(db)
    db.outboxSource()
    const senders = Array.from({ length: 4 }, async (_, sender) => {
      const own =
        sender % 2 === 0
          ? (key: number) => ({ uniqueId: `u${key}` })
          : (key: number) =>
              ({ deduplicationId: `d${key}`, ifPending: 'replace', delayMs: 20 }) as const
      const added: (readonly [string, number])[] = []
      for (let count = 0; count < 100; count++) {
        const key = count % 10
        added.push([
          (await inTransaction(pool, async (sql) => outbox.add(sql, key, own(key)))).id,
          key,
        ])
      }
      return added
    })
    for (const [id, key] of (await Promise.all(senders)).flat())
      expect(await queue.result(id)).toBe(key)
  })
})
