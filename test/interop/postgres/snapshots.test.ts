/** What routine changes cost a PostgreSQL source, counted in records, and that one table's trouble stays with that table. */
import { existsSync, readFileSync } from 'node:fs'
import { Client as Connection } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { connectorFinding } from '../../../src/features/postgres/admin/check-connectors.ts'
import { CaptureReader } from '../../../src/features/postgres/sdk/capture-reader.ts'
import { listConnectors } from '../../../src/features/postgres/sdk/index.ts'
import { PointReader } from '../../../src/features/postgres/sdk/state-topic.ts'
import { TopicReader } from '../../../src/features/postgres/sdk/topic-reader.ts'
import { parseLsn } from '../../../src/features/postgres/core/pgoutput.ts'
import { type Instance, isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'
import { expectTopic } from './topic-table.ts'

const filled = (name: string, count = 9): string =>
  `CREATE TABLE ${name} (id int PRIMARY KEY, n int); INSERT INTO ${name} SELECT id, 0 FROM generate_series(1, ${count}) id;`
const large = "(SELECT string_agg(md5(random()::text), '') FROM generate_series(1, 200))"
const never = new AbortController().signal
const closely = { ...polling, interval: 10 }

/** Waits for a point after all that has committed, in which no table is pending. It needs the table `marks`. */
async function settle(db: Pipeline): Promise<void> {
  const [lsn] = (
    await db.sql('INSERT INTO marks DEFAULT VALUES RETURNING pg_current_wal_insert_lsn()')
  ).flat()
  const points = new PointReader(db.client, db.name, never)
  const isSettled = async (): Promise<boolean> => {
    const point = await points.latest()
    return (
      point !== undefined &&
      parseLsn(point.lsn) > parseLsn(String(lsn)) &&
      point.tables.every(({ pending }) => !pending)
    )
  }
  await expect.poll(isSettled, polling).toBe(true)
}
const marks = 'CREATE TABLE marks (id serial PRIMARY KEY);'

/** Runs SQL, and returns the number of records that it causes in the topic of `t`. */
async function costOf(db: Pipeline, sql: string): Promise<number> {
  const count = async (): Promise<number> => Object.values(await db.history()).flat().length
  const before = await count()
  await db.sql(sql)
  await settle(db)
  return (await count()) - before
}

async function openTransaction(url: string, sql: string): Promise<Connection> {
  const connection = new Connection(url)
  await connection.connect()
  onTestFinished(async () => connection.end())
  await connection.query(`BEGIN; ${sql}`)
  return connection
}

async function expectFailed(source: Instance, tables: readonly string[]): Promise<void> {
  await expect
    .poll(() => source.status()?.failedTables.map(({ table }) => table), polling)
    .toEqual(tables)
}

/** What this process has read from files and sockets. The brokers are other processes. */
const readBytes = (): number =>
  Number(/rchar: (\d+)/.exec(readFileSync('/proc/self/io', 'utf8'))?.[1])

describe.runIf(isInterop)('the PostgreSQL source', () => {
  const create = usePipelines()
  const tables = ['t', 'marks']

  test('writes no row again for an added, renamed, widened or dropped column', async () => {
    const db =
      await create(`${marks} ${filled('t')} ALTER TABLE t ADD s varchar(9), ADD p numeric(4, 1), ADD body text;
      UPDATE t SET s = id, p = id, body = ${large} || id`)
    await db.source({ tables }).reach('running')
    db.sink()
    for (const [sql, cost] of [
      [
        `ALTER TABLE t ADD a boolean DEFAULT false, ADD b text[] DEFAULT '{"x \\"y",NULL}', ADD c text DEFAULT ''`,
        0,
      ],
      ['ALTER TABLE t ALTER s TYPE text, ALTER p TYPE numeric(9, 1)', 0],
      [
        'ALTER TABLE t RENAME body TO content; UPDATE t SET n = 1 WHERE id = 1; UPDATE t SET content = id WHERE id = 1',
        2,
      ],
      ['ALTER TABLE t RENAME id TO ident; DELETE FROM t WHERE ident = 2', 1],
      ['ALTER TABLE t DROP s', 0],
      ['ALTER TABLE t ALTER ident TYPE bigint', 8],
      ['INSERT INTO t VALUES (10); DELETE FROM t WHERE ident = 3', 2],
    ] as const) {
      expect(await costOf(db, sql), sql).toBe(cost)
      const names = await db.sql(
        "SELECT attname FROM pg_attribute WHERE attrelid = 't'::regclass AND attnum > 0 AND NOT attisdropped",
      )
      await db.expectEqual('t', `(SELECT ${names.join()} FROM copy)`)
    }
    await costOf(db, 'INSERT INTO t VALUES (9007199254740993)')
    expect(await db.history()).toMatchObject({
      '{"id":1}': [
        {},
        { n: 1, content: expect.stringMatching(/^\w{6400}1$/) as unknown },
        { content: '1' },
        { ident: '1' },
      ],
      '{"id":"9007199254740993"}': [{}],
    })
  })

  test('writes only the rows of a partition that is created, attached, truncated or dropped', async () => {
    const part = (at: number): string => `FOR VALUES FROM (${at}00) TO (${at + 1}00)`
    const db =
      await create(`${marks} CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
      ${[1, 2, 3, 4].map((at) => `CREATE TABLE t${at} PARTITION OF t ${part(at)};`).join('')}
      CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t SELECT generate_series(200, 499), 0;
      CREATE TABLE t6 (n int, id int PRIMARY KEY); INSERT INTO t6 SELECT 1, generate_series(600, 609)`)
    await db.source({ tables }).reach('running')
    for (const [sql, cost] of [
      ['DROP TABLE t1', 0],
      [`CREATE TABLE t5 PARTITION OF t ${part(5)}; INSERT INTO t VALUES (500, 0)`, 1],
      [`ALTER TABLE t ATTACH PARTITION t6 ${part(6)}`, 10],
      ['UPDATE t SET n = 2 WHERE id = 600', 1],
      ['TRUNCATE t2', 100],
      ['DROP TABLE t3; INSERT INTO t VALUES (300, 3)', 100],
      [
        `ALTER TABLE t DETACH PARTITION t6; DELETE FROM t6 WHERE id = 601; ALTER TABLE t ATTACH PARTITION t6 ${part(6)}`,
        10,
      ],
    ] as const) {
      expect(await costOf(db, sql), sql).toBe(cost)
      await expectTopic(db, 'SELECT * FROM t')
    }
  })

  /** Its partitions have TOAST tables only after `addText`. */
  const partitioned = (key: string): string =>
    `${marks} CREATE TABLE t (id int ${key}, n int) PARTITION BY RANGE (id);
    CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10);
    CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t VALUES (1, 0), (2, 0), (11, 0), (12, 0);
    ALTER TABLE low REPLICA IDENTITY FULL; ALTER TABLE rest REPLICA IDENTITY FULL`
  const addText = 'ALTER TABLE t ADD s text'
  const unlogged = (name: string, sql: string): string =>
    `ALTER TABLE ${name} SET UNLOGGED; ${sql}; ALTER TABLE ${name} SET LOGGED`

  test('writes the changes of a partition or table that was briefly unlogged', async () => {
    const db = await create(partitioned('PRIMARY KEY'))
    const source = await db.source({ tables }).reach('running')
    for (const [sql, cost] of [
      [unlogged('low', 'INSERT INTO t VALUES (3, 0); DELETE FROM t WHERE id = 1'), 3],
      [`${addText}; UPDATE t SET s = ''`, 4],
      [`TRUNCATE rest; ${unlogged('rest', 'INSERT INTO t VALUES (13, 0)')}`, 3],
      ['VACUUM FULL low', 0],
      ['TRUNCATE low; INSERT INTO t VALUES (4, 0)', 3],
    ] as const) {
      expect(await costOf(db, sql), sql).toBe(cost)
      await expectTopic(db, 'SELECT * FROM t')
    }
    await source.stop()
    await db.sql('UPDATE t SET n = 1')
    await db.sql(unlogged('rest', 'UPDATE t SET n = 2'))
    const insert = unlogged('marks', 'INSERT INTO marks VALUES (-1)')
    await expect(db.sql(insert)).rejects.toThrow('part of a publication')
    const alter = `ALTER PUBLICATION sluice_${db.name}`
    await db.sql(`${alter} DROP TABLE marks; ${insert}; ${alter} ADD TABLE marks`)
    db.source({ tables })
    await settle(db)
    await expectTopic(db, 'SELECT * FROM t')
    expect(await db.history(db.topicOf('marks'))).toHaveProperty(['{"id":-1}'])
  })

  test.each(['row', 'debezium'] as const)(
    'compares a briefly unlogged partition without a key with its topic in the format %s',
    async (format) => {
      const db = await create(partitioned(''))
      const source = await db.source({ tables, format }).reach('running')
      expect(await costOf(db, 'VACUUM FULL t')).toBe(0)
      expect(await costOf(db, unlogged('rest', 'INSERT INTO t VALUES (11, 0)'))).toBe(1)
      await costOf(db, addText)
      await db.client.admin.deleteRecords(db.topicOf('t'), [{ partition: 0, before: 5 }])
      expect(await costOf(db, 'VACUUM FULL low')).toBe(0)
      await db.sql(unlogged('rest', 'DELETE FROM t WHERE id = 11'))
      if (format === 'row') return expectFailed(source, ['public.t'])
      await settle(db)
      expect((await db.history())['']?.slice(-4)).toMatchObject([
        { op: 't' },
        ...[1, 2, 12].map((id) => ({ after: { id } })),
      ])
    },
  )

  test.runIf(existsSync('/proc/self/io'))(
    'reads a small part of a large topic for an unchanged TOAST value, and for a dropped partition',
    async () => {
      const db =
        await create(`${marks} CREATE TABLE t (id int PRIMARY KEY, n int, body text) PARTITION BY RANGE (id);
      CREATE TABLE old PARTITION OF t FOR VALUES FROM (-9) TO (0); CREATE TABLE rest PARTITION OF t DEFAULT;
      INSERT INTO t VALUES (-1, 0)`)
      await db.source({ tables, partitions: 1 }).reach('running')
      const captures = new CaptureReader(
        new TopicReader(db.client, `${db.name}.postgres-source`, never),
      )
      await expect
        .poll(async () => JSON.stringify(await captures.read()), polling)
        .toContain('"to":')
      await db.sql(`INSERT INTO t SELECT id, 0, ${large} FROM generate_series(1, 5000) id`)
      await settle(db)
      for (const sql of ['UPDATE t SET n = 1 WHERE id = 1', 'DROP TABLE old']) {
        const before = readBytes()
        await db.sql(sql)
        await settle(db)
        expect(readBytes() - before, sql).toBeLessThan(8_000_000)
      }
      expect(await db.history()).toMatchObject({
        '{"id":-1}': [{}, null],
        '{"id":1}': [{}, { n: 1 }],
      })
    },
  )

  test('resumes a snapshot beside changes, and writes each version of a row once and in order', async () => {
    const count = 60_000
    const db =
      await create(`${marks} ${filled('t', count)} ALTER TABLE t ADD pad char(200) DEFAULT '', ADD body text;
      UPDATE t SET body = ${large} WHERE id % 3000 = 0`)
    await db.sql('VACUUM FULL t')
    for (const round of [1, 2, 3]) {
      const source = db.source({ tables })
      const reader = new TopicReader(db.client, db.topicOf('t'), never)
      await expect
        .poll(async () => (await reader.offsets('latest'))[0], closely)
        .toBeGreaterThan(round * 3000)
      await db.sql(
        `UPDATE t SET n = n + 1 WHERE id % 500 = 0; DELETE FROM t WHERE id % 1000 = ${round}`,
      )
      await source.stop()
      if (round === 2) await db.sql('VACUUM FULL t')
    }
    db.source({ tables })
    await settle(db)
    await expectTopic(db, 'SELECT * FROM t')
    const repeated = Object.values(await db.history()).filter((values) => {
      const versions = values.flatMap((value) => (value as { n: number } | null)?.n ?? [])
      return versions.some((version, at) => version !== (versions[0] ?? 0) + at)
    })
    expect(repeated).toEqual([])
  })

  test.each(['row', 'debezium'] as const)(
    'resumes the snapshot of a table without a key in the format %s',
    async (format) => {
      const db =
        await create(`${marks} CREATE TABLE t AS SELECT id % 20000 AS id, ''::char(200) pad FROM generate_series(1, 40000) id;
      ALTER TABLE t REPLICA IDENTITY FULL`)
      for (const round of [1, 2]) {
        const source = db.source({ tables, format })
        const reader = new TopicReader(db.client, db.topicOf('t'), never)
        await expect
          .poll(async () => (await reader.offsets('latest'))[0], closely)
          .toBeGreaterThan(round * 8000)
        await db.sql('INSERT INTO t SELECT * FROM t WHERE id % 1000 = 0')
        if (format === 'debezium') await db.sql(`UPDATE t SET id = -id WHERE id % 1000 = ${round}`)
        await source.stop()
        if (format === 'debezium') await db.sql(`DELETE FROM t WHERE id % 1000 = 1${round}`)
      }
      db.source({ tables, format })
      await settle(db)
      const counts = new Map<number, number>()
      const add = (row: unknown, count: number): void => {
        if (row === null) return
        const { id } = row as { id: number }
        counts.set(id, (counts.get(id) ?? 0) + count)
        if ((counts.get(id) ?? 0) < 0)
          throw new Error(`the row ${id} is deleted before it is written`)
      }
      for (const value of (await db.history())[''] ?? []) {
        const { before, after } =
          format === 'row' ? { before: null, after: value } : (value as Record<string, unknown>)
        add(before, -1)
        add(after, 1)
      }
      expect(
        [...counts].filter(([, count]) => count > 0).toSorted(([one], [other]) => one - other),
      ).toEqual(await db.sql('SELECT id, count(*)::int FROM t GROUP BY id ORDER BY id'))
    },
  )

  test('lets a snapshot wait only for writers of its own table, and reports the wait', async () => {
    const db = await create(`${marks} ${filled('t')} ${filled('u')}`)
    const other = await openTransaction(
      db.url.replace(db.name, 'postgres'),
      'SELECT pg_current_xact_id()',
    )
    const first = db.source({ tables, snapshotTimeoutMs: 100 })
    await expectFailed(first, ['public.t', 'public.marks']) // the slot
    await other.query('COMMIT')
    await (await first.reach('running')).stop()
    await other.query('BEGIN; SELECT pg_current_xact_id()')
    const writer = await openTransaction(db.url, 'UPDATE u SET n = 1')
    const source = db.source({ tables: [...tables, 'u'], snapshotTimeoutMs: 100 })
    await expectFailed(source, ['public.u'])
    await db.sql('ALTER TABLE t ADD token uuid DEFAULT gen_random_uuid()')
    await expectTopic(db, 'SELECT * FROM t')
    await writer.query('COMMIT')
    await settle(db)
    expect((await db.history(db.topicOf('u')))['{"id":1}']).toEqual([{ id: 1, n: 1 }])
    await expectFailed(source, [])
  })

  test('lets a snapshot that replaces a waiting one wait for the later writers too', async () => {
    const db = await create(
      `${marks} ${filled('t')} CREATE TYPE mood AS ENUM ('ok'); ALTER TABLE t ADD m mood`,
    )
    const source = await db.source({ tables, snapshotTimeoutMs: 100 }).reach('running')
    for (const [id, rename] of ["'ok' TO 'fine'", "'fine' TO 'good'"].entries()) {
      const writer = await openTransaction(db.url, `INSERT INTO t VALUES (${-1 - id})`)
      const { rows } = await writer.query<{ pid: number }>('SELECT pg_backend_pid() AS pid')
      await db.sql(`ALTER TYPE mood RENAME VALUE ${rename}`)
      await expect
        .poll(() => JSON.stringify(source.status()), polling)
        .toMatch(new RegExp(`process IDs: [^)]*${rows[0]?.pid}`))
    }
  })

  const topicDeletion = 'delete the topic'
  test.each([
    [
      'DELETE FROM u WHERE id = 1',
      topicDeletion,
      'ALTER TABLE u DROP CONSTRAINT u_pkey, REPLICA IDENTITY FULL',
    ],
    ['ALTER TABLE u ALTER id TYPE text', topicDeletion, ''],
    ['ALTER TABLE u RENAME TO v; CREATE VIEW u AS TABLE v', `DROP VIEW u; ${filled('u', 8)}`, ''],
    [
      'ALTER TABLE u REPLICA IDENTITY USING INDEX other; UPDATE u SET id = -id',
      'ALTER TABLE u REPLICA IDENTITY DEFAULT',
      'ALTER TABLE u ADD s serial CONSTRAINT other UNIQUE',
    ],
    ['ALTER TABLE u REPLICA IDENTITY NOTHING', 'ALTER TABLE u REPLICA IDENTITY DEFAULT', ''],
    [
      "UPDATE u SET s = repeat('x', 40000000) WHERE id = 1",
      "UPDATE u SET s = ''",
      'ALTER TABLE u ADD s text',
    ],
  ])('keeps capturing its other tables after %s, and heals', async (change, remedy, setup) => {
    const db = await create(`${marks} ${filled('t')} ${filled('u')} ${setup}`)
    const options = { tables: [...tables, 'u'] }
    const source = await db.source(options).reach('running')
    await db.sql(`${change}; UPDATE t SET n = 1`)
    await expectFailed(source, ['public.u'])
    await db.sql('UPDATE t SET n = 2')
    await expectTopic(db, 'SELECT * FROM t')
    const status = (await listConnectors(db.client)).find(({ name }) => name === db.name)
    expect(status && connectorFinding(status)).toMatchObject({
      isOk: false,
      message: expect.stringContaining('public.u') as unknown,
    })
    await (remedy === topicDeletion ? db.client.admin.deleteTopic(db.topicOf('u')) : db.sql(remedy))
    if (change.includes('repeat')) await source.stop().then(() => db.source(options))
    await settle(db)
    const rows = Object.entries(await db.history(db.topicOf('u'))).flatMap(([key, values]) =>
      key === '' ? values : (values.at(-1) ?? []),
    )
    expect(new Set(rows)).toEqual(new Set((await db.sql('SELECT to_jsonb(u) FROM u')).flat()))
    expect((await db.history())['{"id":1}']).toMatchObject([{ n: 0 }, { n: 1 }, { n: 2 }])
  })

  test('completes an update of a row that a snapshot has yet to write', async () => {
    const db = await create(
      `${marks} ${filled('t')} ALTER TABLE t ADD body text; UPDATE t SET body = ${large} || id`,
    )
    await (await db.source({ tables: ['marks'] }).reach('running')).stop()
    const writer = await openTransaction(db.url, 'UPDATE t SET n = 9 WHERE id = 9')
    await expectFailed(db.source({ tables, snapshotTimeoutMs: 100 }), ['public.t'])
    await db.sql(`BEGIN; UPDATE t SET n = 1 WHERE id < 5; UPDATE t SET id = -id WHERE id = 2; DELETE FROM t WHERE id = 3;
      UPDATE t SET n = 2, body = 'short' WHERE id = 4; SAVEPOINT nested; UPDATE t SET id = -id WHERE id = 5; COMMIT`)
    await expectTopic(db, 'SELECT * FROM t WHERE id < 5')
    await writer.query('COMMIT')
    await expectTopic(db, 'SELECT * FROM t')
    expect((await db.history())['{"id":4}']).toEqual([{ id: 4, n: 2, body: 'short' }])
  })

  test("replaces the rows of a table without a key after a rewrite, in Debezium's envelope", async () => {
    const db = await create(
      `${marks} CREATE TABLE t AS SELECT 1 n; ALTER TABLE t REPLICA IDENTITY FULL`,
    )
    await db.source({ tables, format: 'debezium' }).reach('running')
    await db.sql('ALTER TABLE t ALTER n TYPE bigint')
    await settle(db)
    expect((await db.history())['']).toMatchObject([
      { after: { n: 1 } },
      { op: 't' },
      { op: 'r', after: { n: '1' } },
    ])
  })

  test('takes a snapshot after the primary key was dropped and added again, but not after it is widened or reindexed', async () => {
    const db = await create(
      `${marks} ${filled('t')} ALTER TABLE t ADD s varchar(9) DEFAULT '', DROP CONSTRAINT t_pkey, ADD PRIMARY KEY (id, s), REPLICA IDENTITY FULL`,
    )
    await db.source({ tables }).reach('running')
    for (const sql of ['ALTER TABLE t ALTER s TYPE varchar(20)', 'REINDEX TABLE CONCURRENTLY t'])
      expect(await costOf(db, sql), sql).toBe(0)
    await db.sql(
      'ALTER TABLE t DROP CONSTRAINT t_pkey; UPDATE t SET id = id + 1; ALTER TABLE t ADD PRIMARY KEY (id, s)',
    )
    await expectTopic(db, 'SELECT * FROM t')
  })

  test('keeps capturing its other tables after one with an excluded column is dropped', async () => {
    const db = await create(`${filled('t')} ${filled('u')}`)
    const options = { tables: ['t', 'u'], excludeColumns: ['public.u.n'] }
    const source = await db.source(options).reach('running')
    await db.sql('DROP TABLE u')
    await expectFailed(source, ['public.u'])
    await db.sql('UPDATE t SET n = 1')
    await expectTopic(db, 'SELECT * FROM t')
  })

  test('takes back a table after a start without it', async () => {
    const db = await create(`${marks} ${filled('t')}`)
    for (const list of [tables, ['marks']])
      await (await db.source({ tables: list }).reach('running')).stop()
    await db.sql('DELETE FROM t WHERE id = 1; UPDATE t SET n = 1')
    db.source({ tables })
    await expectTopic(db, 'SELECT * FROM t')
  })

  test('continues from the state that Sluice 0.5.0 stored', async () => {
    const db =
      await create(`${marks} CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
      CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (5); CREATE TABLE rest PARTITION OF t DEFAULT; INSERT INTO t SELECT generate_series(1, 9), 0`)
    await (await db.source({ tables }).reach('running')).stop()
    const state = `${db.name}.postgres-source`
    const capture = await new CaptureReader(new TopicReader(db.client, state, never)).read()
    const pick = (from: object, names: string): object =>
      Object.fromEntries(names.split(' ').map((name) => [name, Reflect.get(from, name)]))
    const old = capture?.tables.map((table) => ({
      ...pick(
        table,
        'id schema name sqlName columnNumberMax key leafIds fileIds attachments topic topicId membershipId partitionCount',
      ),
      columns: table.columns.map((column) => ({
        ...pick(column, 'name number type hasDefault isAlwaysIdentity version labels form'),
        hasMissingValue: false,
      })),
      droppedNames: [],
      isStale: false,
      sweepBefore: null,
    }))
    await using producer = db.client.producer()
    const value = JSON.stringify({ version: 1, value: { ...capture, tables: old } })
    await producer.send(state, { key: 'capture', partition: 2, value })
    await db.sql('UPDATE t SET n = 1 WHERE id = 1')
    db.source({ tables })
    await settle(db)
    expect(Object.values(await db.history()).flat()).toHaveLength(10)
    expect(await costOf(db, 'DROP TABLE low')).toBe(9)
    await expectTopic(db, 'SELECT * FROM t')
  })
})
