/** A sink of a whole source, whose target has the source's schema. PostgreSQL renders the rows that are compared. */
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import {
  type PostgresCopyOptions,
  resnapshotSource,
} from '../../../src/features/postgres/sdk/index.ts'
import { PointReader } from '../../../src/features/postgres/sdk/state-topic.ts'
import { outputOf } from '../external-programs.ts'
import { type Instance, isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

const remedyOf = (message: string): string => message.split('run: ').at(-1) ?? ''

const shop = `CREATE EXTENSION citext;
  CREATE TABLE customers (id citext PRIMARY KEY, email text UNIQUE, version int GENERATED ALWAYS AS IDENTITY, updated_at timestamptz);
  CREATE TABLE orders (id int PRIMARY KEY, customer citext REFERENCES customers ON UPDATE CASCADE ON DELETE CASCADE,
    total int, twice int GENERATED ALWAYS AS (2 * total) STORED, note jsonb);
  CREATE TABLE lines (id int PRIMARY KEY, "order" int REFERENCES orders ON DELETE CASCADE);`
const touch = `CREATE FUNCTION touch() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.updated_at = clock_timestamp(); RETURN NEW; END';
  CREATE TRIGGER touch BEFORE INSERT OR UPDATE ON customers FOR EACH ROW EXECUTE FUNCTION touch();`
const shopRows = `INSERT INTO customers SELECT 'User' || i, i FROM generate_series(1, 50) i;
  INSERT INTO orders (id, customer, total, note) SELECT i, 'User' || i, i, 'null' FROM generate_series(1, 50) i;
  INSERT INTO lines SELECT i, i % 50 + 1 FROM generate_series(1, 100) i;`
const shopTables = ['customers', 'orders', 'lines']
const shopChanges = [
  "UPDATE customers SET id = 'Acme' WHERE id = 'User1'",
  'UPDATE customers SET id = lower(id), version = DEFAULT',
  "UPDATE customers SET email = email || 'x'; UPDATE customers SET email = 51 - rtrim(email, 'x')::int",
  "DELETE FROM customers WHERE id = 'user2'; UPDATE orders SET total = -total",
]
const plain = 'CREATE TABLE t (id int PRIMARY KEY, n int);'

describe.runIf(isInterop)('a PostgreSQL sink of a whole source', () => {
  const create = usePipelines()

  async function createPair(schema: string, rows = '') {
    const to = await create(schema)
    const from = await create(schema + rows)
    let sinks: Instance[] = []
    const copy = (options: Partial<PostgresCopyOptions> = {}): Instance => {
      sinks = [to.copy({ source: from.name, ...options })]
      return sinks[0] as Instance
    }
    const digestOf = async (db: Pipeline, table: string) =>
      db
        .sql(
          `SELECT count(*), md5(string_agg(r::text, '' ORDER BY r::text)), max(r::text)
          FROM (SELECT (SELECT jsonb_object_agg(key, value::text) FROM json_each(to_json(one))) r, one FROM ${table} one) each`,
        )
        .catch(String)
    const expectEqual = async (...tables: readonly string[]): Promise<void> => {
      const failure = () =>
        sinks.map(({ status }) => status()).find((one) => one?.state === 'failed')
      for (const table of tables) {
        const expected = await digestOf(from, table)
        expect(expected).toBeInstanceOf(Array)
        await expect
          .poll(async () => (failure() === undefined ? digestOf(to, table) : expected), polling)
          .toEqual(expected)
        expect(failure()?.error).toBeUndefined()
      }
    }
    return { from, to, copy, expectEqual }
  }

  test('keeps a target with foreign keys, a trigger, unique and identity columns and a citext key equal', async () => {
    const { from, to, copy, expectEqual } = await createPair(shop + touch, shopRows)
    const source = await from.source({ tables: shopTables, partitions: 4 }).reach('running')
    const sink = copy()
    for (const sql of ['', ...shopChanges]) {
      await from.sql(sql)
      await expectEqual(...shopTables)
    }
    expect(await to.sql('SELECT FROM orders WHERE note IS NULL')).toEqual([])
    await source.stop()
    await from.sql(
      "DELETE FROM customers WHERE email = '7'; INSERT INTO customers VALUES ('new', 7)",
    )
    await resnapshotSource(from.client, from.name)
    from.source({ tables: shopTables })
    await expectEqual(...shopTables)
    await expect.poll(sink.status, polling).toMatchObject({ state: 'running', lag: 0 })
  })

  test('is also how sinks of single topics write such tables, from the offsets that they had', async () => {
    const { from, to, expectEqual } = await createPair(shop, shopRows)
    await from.source({ tables: shopTables, partitions: 4 }).reach('running')
    const optionsOf = (table: string) => ({
      name: `${to.name}-${table}`,
      topic: from.topicOf(table),
      table,
      createTable: false,
    })
    expect(await to.sink({ ...optionsOf('lines'), onFailure: () => 'skip' }).ended).toContain(
      'has a foreign key',
    )
    await to.sql('ALTER TABLE lines DROP CONSTRAINT lines_order_fkey')
    const sinks = shopTables.map((table) => to.sink(optionsOf(table)))
    await expectEqual(...shopTables)
    await to.sql(`ALTER TABLE lines ADD FOREIGN KEY ("order") REFERENCES orders ON DELETE CASCADE;
      ALTER TABLE customers ADD own int; UPDATE customers SET own = 1`)
    await from.sql(shopChanges.join(';'))
    await expectEqual('orders', 'lines', '(SELECT id, email, version FROM customers)')
    expect(await to.sql('SELECT id FROM customers WHERE own IS NULL')).toEqual([['acme']])
    await expect.poll(() => sinks[2]?.status()?.recordCount, polling).toBe(102)
  })

  test('commits only states that the source had, through large transactions and compaction', async () => {
    const schema = ['a', 'b']
      .map((name) => `CREATE TABLE ${name} (id int PRIMARY KEY, n int, pad text);`)
      .join('')
    const fill = (name: string): string =>
      `INSERT INTO ${name} SELECT i, 0, repeat('x', 500) FROM generate_series(1, 6000) i;`
    const { from, to, copy, expectEqual } = await createPair(schema, fill('a') + fill('b'))
    const config = {
      'cleanup.policy': 'compact',
      'segment.ms': '50',
      'min.cleanable.dirty.ratio': '0',
    }
    for (const table of ['a', 'b'])
      await from.client.admin.createTopic(from.topicOf(table), { partitions: 3, config })
    // It runs at each commit of the sink, and so sees every state of the target.
    await to.sql(`CREATE TABLE states (count bigint, sum bigint);
      CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS
        'BEGIN INSERT INTO states SELECT count(*), sum(n) FROM (TABLE a UNION ALL TABLE b) one
          HAVING EXISTS (SELECT FROM sluice_offsets WHERE definition ~ $$generation$$); RETURN NULL; END'`)
    // The sink creates `sluice_offsets` before it looks for its tables.
    await from.source({ tables: ['a', 'b'] }).reach('running')
    await to.sql('ALTER TABLE a RENAME TO hidden')
    expect(await copy().ended).toContain("lacks the source's public.a")
    await to.sql(`ALTER TABLE hidden RENAME TO a; CREATE TRIGGER note AFTER INSERT ON sluice_offsets EXECUTE FUNCTION note();
      ALTER TABLE sluice_offsets ENABLE ALWAYS TRIGGER note`)
    let sink = copy()
    for (let round = 1; round <= 60; round++) {
      const where = round % 20 === 0 ? '' : `WHERE id % 600 = ${round % 3}`
      await from.sql(
        `UPDATE a SET n = n + ${round} ${where}; UPDATE b SET n = n - ${round} ${where}`,
      )
      if (round % 10 === 0) await expectEqual('a')
      if (round % 20 === 10) await sink.stop()
      if (round % 20 === 19) sink = copy()
    }
    await expectEqual('a', 'b')
    expect(await to.sql('SELECT DISTINCT count, sum FROM states')).toEqual([['12000', '0']])
  })

  test('waits for a later point if compaction has removed a row in favor of a record beyond its own', async () => {
    const { from, to, copy, expectEqual } = await createPair(
      plain,
      'INSERT INTO t VALUES (1, 0), (2, 0)',
    )
    const name = from.topicOf('t')
    const config = {
      'cleanup.policy': 'compact',
      'segment.ms': '50',
      'min.cleanable.dirty.ratio': '0',
    }
    await from.client.admin.createTopic(name, { partitions: 1, config })
    const source = await from.source().reach('running')
    const first = copy()
    await expectEqual('t')
    await Promise.all([source.stop(), first.stop()])
    await to.sql(`DROP TABLE t; ${plain}`)
    // A source that stops within a large transaction leaves such records.
    const producer = from.client.producer()
    await expect
      .poll(async () => {
        await producer.send(name, { key: '{"id":1}', value: '{"id":1,"n":1}' })
        return (await from.history())['{"id":1}']?.[0]
      }, polling)
      .toEqual({ id: 1, n: 1 })
    const reports = new Set<unknown>()
    const sink = await copy().reach('running')
    await expect.poll(() => reports.add(sink.status()?.reportedAtMs).size, polling).toBe(3)
    expect(await to.sql('TABLE t')).toEqual([])
    await from.sql('UPDATE t SET n = 1 WHERE id = 1')
    from.source()
    await expectEqual('t')
  })

  test('continues from a restore of its database, and reports a table that its source cannot capture', async () => {
    const { from, to, copy, expectEqual } = await createPair(
      `${plain} CREATE TABLE log (n int); ALTER TABLE log REPLICA IDENTITY FULL;`,
      'INSERT INTO t VALUES (1, 0); INSERT INTO log VALUES (1)',
    )
    const source = await from.source({ tables: ['t', 'log'] }).reach('running')
    const sink = copy()
    await expectEqual('t', 'log')
    const { bin, execute } = to.servers.postgres
    const dump = await outputOf(join(bin, 'pg_dump'), [to.url, '--clean'])
    await from.sql(
      "ALTER TABLE t ADD s text DEFAULT 'x'; INSERT INTO t VALUES (2); INSERT INTO log VALUES (2)",
    )
    await expectEqual('t', 'log')
    await execute(`BEGIN;\n${dump}\nCOMMIT;`, to.name)
    await expectEqual('t', 'log')
    await from.sql('DELETE FROM log; DELETE FROM t')
    await expect
      .poll(() => sink.status()?.error, polling)
      .toContain('the copy waits for public.log')
    expect(await to.sql('SELECT FROM t')).toHaveLength(2)
    await source.stop()
    from.source()
    await expectEqual('t')
  })

  test.each(['row', 'debezium'] as const)(
    'follows added, dropped, renamed and widened columns in the format %s',
    async (format) => {
      const schema = `CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE t (id int PRIMARY KEY, n numeric(5,2), r real, s varchar(3), old int NOT NULL, g int GENERATED ALWAYS AS (1) STORED);
        CREATE TABLE child (id int PRIMARY KEY, parent int REFERENCES t);`
      const rows =
        "INSERT INTO t VALUES (1, 2.5, 0.1, '7', 0), (2, 1, 1, '8', 0); INSERT INTO child VALUES (1, 1)"
      const { from, to, copy, expectEqual } = await createPair(schema, rows)
      await from.source({ tables: ['t', 'child'], format }).reach('running')
      copy()
      await expectEqual('t', 'child')
      await to.sql('ALTER TABLE t ADD early int DEFAULT 1')
      for (const sql of [
        "ALTER TABLE t ADD early int DEFAULT 2, ADD m mood DEFAULT 'ok', ADD q text DEFAULT E'''\\\\'",
        "ALTER TABLE t DROP old; INSERT INTO t VALUES (3, 1, 1, '9')",
        'UPDATE t SET r = 2 WHERE id = 2; ALTER TABLE t RENAME id TO key; ALTER TABLE t RENAME r TO ratio; DELETE FROM t WHERE key = 3',
        "ALTER TABLE t ALTER s TYPE varchar(9); UPDATE t SET s = '12345' WHERE key = 1",
        'ALTER TABLE t ALTER n TYPE numeric(10,4), ALTER ratio TYPE numeric, ALTER key TYPE bigint; INSERT INTO t VALUES (9007199254740993, 0.0049, 1234567.89)',
        'ALTER TABLE t ALTER g DROP EXPRESSION; UPDATE t SET g = 2 WHERE key = 1',
        'ALTER TABLE t RENAME n TO x; ALTER TABLE t RENAME s TO n; ALTER TABLE t RENAME x TO s',
        'ALTER TABLE t ALTER n TYPE date USING current_date, ADD token uuid DEFAULT gen_random_uuid()',
      ]) {
        await from.sql(sql)
        await expectEqual('t')
      }
      await expectEqual(
        'child',
        "(SELECT attname, format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = 't'::regclass AND NOT attisdropped)",
      )
    },
  )

  test('follows the DDL between its start and its first rows', async () => {
    const { from, to, copy, expectEqual } = await createPair(
      `${plain} CREATE TABLE log (n int); ALTER TABLE log REPLICA IDENTITY FULL;`,
      'INSERT INTO t VALUES (1, 0); INSERT INTO log VALUES (1)',
    )
    const source = await from.source({ tables: ['t', 'log'] }).reach('running')
    // No point is complete from here on.
    await from.sql('DELETE FROM log')
    await expect.poll(() => source.status()?.error, polling).toContain('public.log')
    await expect
      .poll(async () => {
        const point = await new PointReader(
          from.client,
          from.name,
          new AbortController().signal,
        ).latest()
        return point?.tables.some(({ problem }) => problem !== null)
      }, polling)
      .toBe(true)
    await (await copy().reach('retrying')).stop()
    expect(await to.sql('TABLE t')).toEqual([])
    await source.stop()
    await from.sql(
      'ALTER TABLE t RENAME id TO key; ALTER TABLE t ALTER n TYPE bigint; UPDATE t SET n = 1e12',
    )
    from.source()
    copy()
    await expectEqual('t')
  })

  test('creates and drops partitions as the source does', async () => {
    const partition = (n: number): string =>
      `CREATE TABLE t${n} PARTITION OF t FOR VALUES FROM (${n}0) TO (${n + 1}0);`
    const { from, copy, expectEqual } = await createPair(
      `CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY RANGE (id); ${partition(1)} ${partition(2)} CREATE TABLE later (LIKE t INCLUDING ALL);`,
      'INSERT INTO t VALUES (10), (20); INSERT INTO later VALUES (40)',
    )
    await from.source().reach('running')
    copy()
    for (const sql of [
      '',
      `${partition(3)} INSERT INTO t VALUES (30)`,
      'DROP TABLE t1; UPDATE t SET id = 31 WHERE id = 20',
      'ALTER TABLE t ATTACH PARTITION later FOR VALUES FROM (40) TO (50)',
    ]) {
      await from.sql(sql)
      await expectEqual('t')
    }
    await expectEqual(
      '(SELECT pg_get_expr(relpartbound, oid) FROM pg_class WHERE relpartbound IS NOT NULL)',
    )
  })

  test('copies a table without a key as a multiset, and creates missing tables', async () => {
    const { from, copy, expectEqual } = await createPair(
      '',
      "CREATE SCHEMA s; CREATE TABLE s.log (n int, p point, j json); ALTER TABLE s.log REPLICA IDENTITY FULL; INSERT INTO s.log VALUES (1, '(1,2)', '[1]'), (1, '(1,2)', '[1]'), (2, NULL, NULL)",
    )
    await from.source({ tables: ['s.log'], format: 'debezium' }).reach('running')
    expect(await copy().ended).toContain("lacks the source's s.log")
    copy({ createTable: true })
    for (const sql of [
      '',
      "UPDATE s.log SET n = 9 WHERE ctid = '(0,1)'; DELETE FROM s.log WHERE n = 2",
      "INSERT INTO s.log VALUES (7, NULL, 'null'); UPDATE s.log SET n = 8 WHERE n = 7",
      'DELETE FROM s.log WHERE n = 8',
      'INSERT INTO s.log VALUES (5); TRUNCATE s.log; INSERT INTO s.log VALUES (6), (6)',
    ]) {
      await from.sql(sql)
      await expectEqual('s.log')
    }
  })

  test('rejects at its start what it cannot copy to, with the SQL that fixes it', async () => {
    const { from, to, copy, expectEqual } = await createPair(plain, 'INSERT INTO t VALUES (1, 1)')
    await from.source().reach('running')
    expect(await copy({ source: 'other' }).ended).toContain('there is no source other')
    expect(await copy({ database: from.url }).ended).toContain('has the slot of source')
    const role = `${to.name}_writer`
    await to.sql(
      `CREATE ROLE ${role} LOGIN; REVOKE TEMPORARY ON DATABASE ${to.name} FROM PUBLIC; INSERT INTO t VALUES (2, 2)`,
    )
    const database = to.url.replace('postgres@', `${role}@`)
    for (const expected of [
      /TEMPORARY.*session_replication_role/,
      /sluice_offsets/,
      /OWNER TO/,
      /DELETE FROM public.t/,
    ]) {
      const sql = remedyOf(await copy({ database }).ended)
      expect(sql).toMatch(expected)
      await to.sql(sql)
    }
    copy({ database })
    await expectEqual('t')
  })

  test('fills a table again after it was recreated, or after compaction has removed an unread tombstone', async () => {
    const { from, to, copy, expectEqual } = await createPair(
      plain,
      'INSERT INTO t VALUES (1, 0), (2, 0)',
    )
    const { admin } = from.client
    const name = from.topicOf('t')
    const config = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1', 'segment.ms': '50' }
    await admin.createTopic(name, {
      partitions: 1,
      config: { ...config, 'min.cleanable.dirty.ratio': '0' },
    })
    await from.source().reach('running')
    const sink = copy()
    await expectEqual('t')
    await to.sql(`DROP TABLE t; ${plain}`)
    await expectEqual('t')
    await sink.stop()
    await to.sql('ALTER TABLE t ADD own int; UPDATE t SET own = id')
    await from.sql('DELETE FROM t WHERE id = 1')
    await expect
      .poll(async () => {
        await from.sql('UPDATE t SET n = n + 1')
        return Object.keys(await from.history())
      }, polling)
      .toEqual(['{"id":2}'])
    copy()
    await expectEqual('(SELECT id, n FROM t)')
    expect(await to.sql('SELECT own FROM t')).toEqual([[2]])
  })
})
