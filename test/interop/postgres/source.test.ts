/** The PostgreSQL source through schema changes, lost state and missing privileges. PostgreSQL compares the results. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { removeConnector, resnapshotSource } from '../../../src/features/postgres/sdk/index.ts'
import { sluice } from '../../processes/command.ts'
import { isInterop, polling, usePipelines } from './pipeline.ts'
import { expectTopic } from './topic-table.ts'

const table =
  'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT id, 0 FROM generate_series(1, 9) id;'
const large = (count = 500): string =>
  `(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, ${count}))`

describe.runIf(isInterop)('the PostgreSQL source', () => {
  const create = usePipelines()

  test.each([
    ['DEFAULT', 'row'],
    ['DEFAULT', 'debezium'],
    ['FULL', 'row'],
  ] as const)(
    'keeps unchanged TOAST values with the replica identity %s in the format %s',
    async (identity, format) => {
      const db =
        await create(`${table} ALTER TABLE t ADD body text, REPLICA IDENTITY ${identity}; UPDATE t SET body = ${large()} || id;
        UPDATE t SET body = ${large(identity === 'FULL' ? 524_000 : 40_000)} WHERE id = 9`)
      await db.source({ format }).reach('running')
      db.sink({ format })
      await db.sql('INSERT INTO t SELECT generate_series(100, 2000)')
      await db.sql(
        `UPDATE t SET n = 1 WHERE id < 10; UPDATE t SET id = -id WHERE id < 5; UPDATE t SET body = ${large()} WHERE id = 6; UPDATE t SET n = 2 WHERE id < 7`,
      )
      await db.expectEqual()
    },
  )

  test("writes Debezium's envelope, in which a changed key is a delete and an insert", async () => {
    const db = await create(`${table} ALTER TABLE t REPLICA IDENTITY FULL`)
    await db.source({ format: 'debezium' }).reach('running')
    await db.sql(
      'BEGIN; DELETE FROM t; ROLLBACK; UPDATE t SET n = 1 WHERE id = 1; UPDATE t SET id = 0 WHERE id = 1; TRUNCATE t',
    )
    await expect
      .poll(async () => db.history(), polling)
      .toMatchObject({
        '{"id":1}': [
          {
            op: 'r',
            before: null,
            after: { n: 0 },
            source: { db: db.name, schema: 'public', table: 't', snapshot: 'true' },
          },
          { op: 'u', before: { n: 0 }, after: { n: 1 } },
          { op: 'd', before: { id: 1, n: 1 }, after: null },
          null,
        ],
        '{"id":0}': [{ op: 'c', before: null }, { op: 'd', before: { id: 0 } }, null],
      })
  })

  test('keeps the form of a domain that is dropped before its values are read', async () => {
    const db = await create(
      'CREATE DOMAIN doc AS jsonb; CREATE TABLE t (id int PRIMARY KEY, d doc)',
    )
    await (await db.source().reach('running')).stop()
    await db.sql(`INSERT INTO t VALUES (1, '{"a": 1}')`)
    await db.sql('ALTER TABLE t ALTER d TYPE jsonb; DROP DOMAIN doc')
    db.source()
    await expect
      .poll(async () => (await db.history())['{"id":1}']?.[0], polling)
      .toEqual({ id: 1, d: { a: 1 } })
  })

  test('follows DDL that changes rows without replicating them', async () => {
    const db = await create(`CREATE TABLE t (id int PRIMARY KEY, n numeric) PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (5); INSERT INTO t SELECT generate_series(1, 4), 0.5;
      CREATE TABLE high (n numeric, id int PRIMARY KEY); INSERT INTO high SELECT 1.5, generate_series(5, 9)`)
    await db.source().reach('running')
    db.sink()
    for (const sql of [
      'ALTER TABLE t ATTACH PARTITION high FOR VALUES FROM (5) TO (99)',
      'UPDATE t SET id = 50 WHERE id = 1',
      "ALTER TABLE t ADD state text DEFAULT 'new'; ALTER TABLE t ALTER state DROP DEFAULT",
      'ALTER TABLE t ALTER n TYPE int',
      'ALTER TABLE t ADD token uuid DEFAULT gen_random_uuid()',
      'ALTER TABLE t ALTER n TYPE int USING n * 100',
      'TRUNCATE low; INSERT INTO t VALUES (2, 2)',
      'DROP TABLE high',
      'INSERT INTO t VALUES (3); TRUNCATE t; INSERT INTO t VALUES (4); TRUNCATE t; INSERT INTO t VALUES (3, 3)',
    ]) {
      await db.sql(sql)
      await db.expectEqual()
    }
  })

  test('notices a reattached partition and a renamed enum value, but takes no snapshot for an added one', async () => {
    const db =
      await create(`CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, m mood) PARTITION BY RANGE (id);
      CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t VALUES (1, 'ok'), (2, 'ok')`)
    await (await db.source().reach('running')).stop()
    await db.sql(
      "ALTER TYPE mood ADD VALUE 'new' BEFORE 'ok'; CREATE TABLE high PARTITION OF t FOR VALUES FROM (5) TO (9)",
    )
    await db.sql('VACUUM (FULL, FREEZE) pg_inherits')
    await db.source().reach('running')
    db.sink()
    await db.expectEqual()
    for (const sql of [
      'ALTER TABLE t DETACH PARTITION rest; DELETE FROM rest WHERE id = 2; ALTER TABLE t ATTACH PARTITION rest DEFAULT',
      "ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'",
    ]) {
      await db.sql(sql)
      await db.expectEqual()
    }
    expect((await db.history())['{"id":1}']).toHaveLength(3)
  })

  test('repairs enum labels that came and went, and takes no snapshot for a written new one', async () => {
    const db =
      await create(`CREATE TYPE a AS ENUM ('ok', 'no'); CREATE TYPE b AS ENUM ('NULL'); CREATE TYPE c AS ENUM ('ok');
      CREATE DOMAIN list AS b[]; CREATE TYPE pair AS (n int, m c);
      CREATE TABLE t (id int PRIMARY KEY, a a, b list, c pair); INSERT INTO t VALUES (0)`)
    let source = await db.source().reach('running')
    const expectRows = async (): Promise<void> => expectTopic(db, 'SELECT id, a, b, c::text FROM t')
    await db.sql(String.raw`ALTER TYPE a ADD VALUE 'new'; ALTER TYPE b ADD VALUE '{a, "\b"}'`)
    await db.sql(`INSERT INTO t VALUES (1, 'new', enum_range(NULL::b) || NULL::b)`)
    await expectRows()
    await db.sql('INSERT INTO t VALUES (2)')
    await expectRows()
    expect((await db.history())['{"id":0}']).toHaveLength(1)
    const rename = (type: string, from: string, to: string): string =>
      `ALTER TYPE ${type} RENAME VALUE '${from}' TO '${to}';`
    const typo = (type: string, value: string): string[] => [
      `ALTER TYPE ${type} ADD VALUE 'typo'`,
      `UPDATE t SET ${type} = '${value}' WHERE id = 1`,
      rename(type, 'typo', 'fixed'),
    ]
    const swap = rename('a', 'ok', 'x') + rename('a', 'no', 'ok') + rename('a', 'x', 'no')
    for (const steps of [
      typo('a', 'typo'),
      typo('b', '{NULL,typo}'),
      typo('c', '(1,typo)'),
      [swap, "INSERT INTO t VALUES (3, 'ok')", swap],
    ]) {
      await source.stop()
      for (const sql of steps) await db.sql(sql)
      source = db.source()
      await expectRows()
    }
  })

  const addFilled = 'ALTER TABLE t ADD x int; UPDATE t SET x = id;'
  const addPair = `CREATE TYPE mood AS ENUM ('ok'); CREATE TYPE pair AS (n int, m mood[]); ALTER TABLE t ADD x pair; UPDATE t SET x = '(1,{ok})'`
  test.each([
    [
      ['ALTER TABLE t ALTER x DROP EXPRESSION'],
      'ALTER TABLE t ADD x int GENERATED ALWAYS AS (2 * id) STORED',
    ],
    [['ALTER TABLE t DROP x', 'ALTER TABLE t ADD x int'], addFilled],
    [[`${addFilled} ALTER TABLE t DROP x; ALTER TABLE t ADD x int`], ''],
    [['ALTER TABLE t ADD y int; UPDATE t SET y = id; ALTER TABLE t RENAME y TO x'], ''],
    [['ALTER TYPE pair ADD ATTRIBUTE s text'], addPair],
    [['ALTER TYPE pair DROP ATTRIBUTE n'], addPair],
    [["ALTER TYPE mood RENAME VALUE 'ok' TO 'fine'"], addPair],
  ])('writes the rows again after %j', async (steps, setup) => {
    const db = await create(table + setup)
    for (const sql of steps) {
      await (await db.source().reach('running')).stop()
      await db.sql(sql)
    }
    await db.sql('INSERT INTO t SELECT generate_series(10, 20)')
    db.source()
    db.sink()
    await db.expectEqual('(SELECT id, x FROM t)', '(SELECT id, x FROM copy)')
  })

  test('stops at an unlogged partition, and copies its rows once it is logged', async () => {
    const db = await create('CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id)')
    const source = await db.source().reach('running')
    await db.sql('CREATE UNLOGGED TABLE rest PARTITION OF t DEFAULT')
    await source.reach('failed')
    await db.sql(`INSERT INTO t VALUES (1); ${(await source.ended).split('run: ').at(-1)}`)
    db.source()
    db.sink()
    await db.expectEqual()
  })

  test('keeps its slot when a similar name is removed', async () => {
    const db = await create(table)
    await db.source({ name: 'shop-eu' }).reach('running')
    await expect(removeConnector(db.client, { name: 'shop_eu', database: db.url })).rejects.toThrow(
      'no connector shop_eu',
    )
    expect(await db.sql('SELECT slot_name FROM pg_replication_slots')).toContainEqual([
      'sluice_shop_eu',
    ])
  })

  test('snapshots an added table, and neither skips nor repeats a change of the others', async () => {
    const db =
      await create(`${table} CREATE TABLE "U; x" (id int, part text, twice int GENERATED ALWAYS AS (2 * id) STORED, PRIMARY KEY (part, id));
      CREATE TABLE heir () INHERITS ("U; x"); INSERT INTO heir VALUES (5, 'b')`)
    await (await db.source().reach('running')).stop()
    // Noticed together with the added column, this would look like a volatile default, which needs a snapshot.
    await db.sql('VACUUM FULL t')
    await (await db.source().reach('running')).stop()
    await db.sql(`UPDATE t SET n = 1; INSERT INTO "U; x" VALUES (1, 'a')`)
    await db.sql('ALTER TABLE t ADD note text')
    await db.source({ tables: ['t', '"U; x"'] }).reach('running')
    await db.sql('DELETE FROM "U; x"; UPDATE t SET n = 2')
    await expect
      .poll(async () => db.history(db.topicOf('U__x')), polling)
      .toEqual({ '{"part":"a","id":1}': [{ id: 1, part: 'a' }, null] })
    await expect
      .poll(async () => db.history(), polling)
      .toMatchObject({ '{"id":1}': [{ n: 0 }, { n: 1 }, { n: 2 }] })
  })

  const dropSlot = "SELECT pg_drop_replication_slot('SLOT')"
  test.each([
    ['no longer exists', [dropSlot]],
    ['CREATE PUBLICATION', [dropSlot, 'DROP PUBLICATION SLOT']],
    ['is ahead', [dropSlot, "SELECT pg_create_logical_replication_slot('SLOT', 'pgoutput')"]],
    [
      'max_slot_wal_keep_size',
      [
        'ALTER SYSTEM SET max_slot_wal_keep_size = 0',
        'SELECT pg_reload_conf()',
        ...[1, 2, 3].flatMap(() => ['SELECT pg_switch_wal()', 'CHECKPOINT']),
        'ALTER SYSTEM RESET ALL',
        'SELECT pg_reload_conf()',
      ],
    ],
  ])(
    'stops with "%s" instead of missing changes, and a new snapshot repairs the target',
    async (message, statements) => {
      const db = await create(table)
      await (await db.source().reach('running')).stop()
      db.sink()
      await db.expectEqual()
      for (const sql of statements) await db.sql(sql.replace('SLOT', `sluice_${db.name}`))
      await db.sql('DELETE FROM t WHERE id < 5; UPDATE t SET n = 1')
      const running = setTimeout(polling.timeout, 'the source is still running', { ref: false })
      const error = await Promise.race([db.source().ended, running])
      expect(error).toMatch(new RegExp(`${message}.*sluice connector resnapshot ${db.name}$`))
      if (message === 'is ahead') await resnapshotSource(db.client, db.name)
      else await db.sql(/this SQL: (.*;)/.exec(error)?.[1] ?? '')
      const source = db.source()
      await db.expectEqual()
      await source.stop()
      await expect
        .poll(async () => db.sql(dropSlot.replace('SLOT', `sluice_${db.name}`)), polling)
        .toHaveLength(1)
      expect(await db.source().ended).toContain('no longer exists')
    },
  )

  test.each([
    'ALTER PUBLICATION SLOT DROP TABLE t; DELETE FROM t WHERE id = 9; ALTER PUBLICATION SLOT ADD TABLE t',
    `DROP TABLE t; ${table}`,
  ])('repairs the target with a snapshot after %s', async (sql) => {
    const db = await create(table)
    await (await db.source().reach('running')).stop()
    db.sink()
    await db.expectEqual()
    await db.sql(sql.replaceAll('SLOT', `sluice_${db.name}`))
    await db.sql('DELETE FROM t WHERE id < 5; UPDATE t SET n = 1')
    db.source()
    await db.expectEqual()
  })

  test.each([
    ['ALTER TABLE t DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, n); UPDATE t SET n = 1', ''],
    ['ALTER TABLE t ALTER id TYPE text', ''],
    ['UPDATE t SET n = 1', 'ALTER TABLE t DROP CONSTRAINT t_pkey, REPLICA IDENTITY FULL'],
    [
      'ALTER TABLE t ADD version serial',
      'ALTER TABLE t DROP CONSTRAINT t_pkey, REPLICA IDENTITY FULL',
    ],
  ])('needs a new topic after %s %s', async (change, setup) => {
    const db = await create(table + setup)
    const source = await db.source().reach('running')
    await db.sql(change)
    expect(await source.ended).toMatch(/primary key.*sluice topic delete/)
    expect(await db.source().ended).toContain('sluice topic delete')
    await resnapshotSource(db.client, db.name)
    expect(await db.source().ended).toContain('sluice topic delete')
    await db.client.admin.deleteTopic(db.topicOf('t'))
    await db.source().reach('running')
    await expect.poll(async () => Object.values(await db.history()).flat(), polling).toHaveLength(9)
  })

  test('releases the WAL of other databases while its table is quiet, and takes a snapshot on request', async () => {
    const db = await create(table)
    const source = await db.source().reach('running')
    await db.servers.postgres.execute('CREATE TABLE noise AS SELECT generate_series(1, 100000)')
    const [end] = (await db.sql('SELECT pg_current_wal_lsn()')).flat()
    await expect
      .poll(async () => {
        await db.sql('CHECKPOINT')
        return db.sql(
          `SELECT restart_lsn >= '${String(end)}' FROM pg_replication_slots WHERE database = current_database()`,
        )
      }, polling)
      .toEqual([[true]])
    await expect(removeConnector(db.client, { name: db.name, database: db.url })).rejects.toThrow(
      'is running',
    )
    await resnapshotSource(db.client, db.name)
    await expect.poll(async () => (await db.history())['{"id":1}'], polling).toHaveLength(2)
    await db.client.admin.deleteTopic(db.topicOf('t'))
    await expect.poll(async () => (await db.history())['{"id":1}'], polling).toHaveLength(1)
    expect(await source.stop()).toBe('')
  })

  test('keeps each key in its partition when the topic grows, and ends when its client closes', async () => {
    const db = await create(table)
    const source = await db.source().reach('running')
    await db.client.admin.createPartitions(db.topicOf('t'), 7, { force: true })
    await db.sql('UPDATE t SET n = 1')
    const sink = db.sink()
    await db.expectEqual()
    expect(
      (await db.client.admin.listOffsets(db.topicOf('t'), { type: 'latest' }))
        .slice(3)
        .map(({ offset }) => offset),
    ).toEqual([0, 0, 0, 0])
    await db.client.close()
    expect(await Promise.all([source.ended, sink.ended])).toEqual(['', ''])
  })

  test('names the SQL for each missing privilege, and never prints a password', async () => {
    const password = 'p@ss/w%rd +#1'
    const db =
      await create(`CREATE ROLE reader LOGIN PASSWORD '${password}'; CREATE SCHEMA s; CREATE UNLOGGED TABLE s.t (id int PRIMARY KEY DEFERRABLE);
      ALTER TABLE s.t REPLICA IDENTITY NOTHING, ENABLE ROW LEVEL SECURITY`)
    writeFileSync(
      join(db.servers.postgres.dataDir, 'pg_hba.conf'),
      'host all reader 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n',
    )
    await db.sql('SELECT pg_reload_conf()')
    const options = { database: db.url.replace('postgres@', 'reader@'), password }
    for (const expected of [
      'REPLICATION',
      'USAGE',
      'SELECT',
      'BYPASSRLS',
      'PRIMARY KEY',
      'LOGGED',
      'IDENTITY',
      'PUBLICATION',
    ]) {
      const sql =
        (await db.source({ ...options, tables: ['s.t'] }).ended).split('run: ').at(-1) ?? ''
      expect(sql).toContain(expected)
      await db.sql(sql)
    }
    await (await db.source({ ...options, tables: ['s.t'] }).reach('running')).stop()
    await removeConnector(db.client, { ...options, name: db.name })
    for (const [url, status] of [
      [options.database, 1],
      [options.database.replace('@', ':hunter2@'), 2],
      [`${options.database}?password=hunter2`, 2],
    ] as const) {
      const args = [
        '--bootstrap',
        db.servers.running.bootstrap,
        'connector',
        'source',
        db.name,
        '--table',
        's.t',
        '--database',
        url,
      ]
      const result = await sluice(args, { env: { PGPASSWORD: 'hunter2' } })
      expect(result).toMatchObject({
        status,
        stderr: expect.stringContaining('PGPASSWORD') as unknown,
      })
      expect(result.stdout + result.stderr).not.toContain('hunter2')
    }
  })

  test('names the SQL for a wrong wal_level', async () => {
    const db = await create(table)
    await db.servers.postgres.crash('--wal_level=replica')
    expect(await db.source().ended).toContain('ALTER SYSTEM SET wal_level = logical;')
  })
})
