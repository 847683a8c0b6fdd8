/**
 * Scenarios from public bug reports of Debezium, the JDBC sinks, PeerDB and similar tools, and variations of them.
 * PostgreSQL compares the tables. `history.test.ts` and the property in `copy/` have a recreated slot (DBZ-5739) and a
 * slot that a switchover loses (pg_failover_slots#25).
 */
import { describe, expect, test } from 'vitest'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

const many = (aggregate: string, count = 3000): string =>
  `(SELECT ${aggregate} FROM generate_series(1, ${count}) i)`
const plain = 'CREATE TABLE t (id int PRIMARY KEY, n int);'

async function committedEndOf(db: Pipeline): Promise<number | undefined> {
  const options = { isolation: 'committed' } as const
  const ends = await db.client.admin.listOffsets(db.topicOf('t'), { type: 'latest' }, options)
  return ends[0]?.offset
}

describe.runIf(isInterop)('a source and a sink', () => {
  const create = usePipelines()

  test.each([
    [
      'unchanged TOAST arrays (DBZ-4941, DBZ-5936, dbz#2418)',
      `${plain} ALTER TABLE t ADD a text[], ADD b bigint[], ADD c jsonb[], ADD d numeric[];
      INSERT INTO t ${many('1, 0, array_agg(md5(i::text)), array_agg((random() * 9e18)::bigint), array_agg(to_jsonb(random())), array_agg(random()::numeric)')}`,
      'UPDATE t SET n = 1',
    ],
    [
      'unchanged TOAST values of extension types (DBZ-6379, DBZ-1698)',
      `${plain} CREATE EXTENSION hstore; CREATE EXTENSION citext; ALTER TABLE t ADD a hstore, ADD b citext;
      INSERT INTO t ${many("1, 0, hstore(array_agg(md5(i::text))), string_agg(md5(i::text), '')")}`,
      'UPDATE t SET n = 1',
    ],
    [
      'a key that is itself a TOAST value',
      `CREATE TABLE t (id text PRIMARY KEY, n int); INSERT INTO t ${many("string_agg(md5(i::text), ''), 0", 75)}`,
      'UPDATE t SET n = 1',
    ],
    [
      'timestamps of the year 1 in a zone with local mean time (risingwave#16895)',
      'CREATE TABLE t (id timestamp PRIMARY KEY, z timestamptz)',
      "SET LOCAL TimeZone = 'Asia/Shanghai'; INSERT INTO t VALUES ('0001-01-01', '0001-01-01'), ('1582-10-10', '1900-01-01')",
    ],
    [
      'defaults that are expressions, and NULL in their place (DBZ-4137)',
      `${plain} ALTER TABLE t ADD a uuid DEFAULT gen_random_uuid(), ADD b int[] DEFAULT '{}'; CREATE TABLE copy (LIKE t INCLUDING ALL)`,
      'INSERT INTO t VALUES (1, 0, DEFAULT, DEFAULT), (2, 0, NULL, NULL)',
    ],
    [
      'a dropped column between others (DBZ-223)',
      `${plain} ALTER TABLE t ADD s text`,
      "ALTER TABLE t DROP n; INSERT INTO t VALUES (1, 'a')",
    ],
    [
      'a composite key of all columns, with deletes by UUID (kafka-connect-jdbc#667, #1084)',
      `CREATE TABLE t (a uuid, b int, PRIMARY KEY (b, a)); INSERT INTO t ${many('gen_random_uuid(), i')}`,
      'UPDATE t SET b = b; DELETE FROM t WHERE b > 5',
    ],
    [
      'a partitioned target (kafka-connect-jdbc#1156)',
      `${plain} CREATE TABLE copy (LIKE t INCLUDING ALL) PARTITION BY LIST (id); INSERT INTO t VALUES (1, 0), (2, 0);
      CREATE TABLE one PARTITION OF copy FOR VALUES IN (1); CREATE TABLE rest PARTITION OF copy DEFAULT`,
      'UPDATE t SET id = 3 WHERE id = 1; UPDATE t SET n = 1',
    ],
    [
      'values that are swapped under a second unique constraint (dbz#2403)',
      `${plain} ALTER TABLE t ADD UNIQUE (n); CREATE TABLE copy (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 1), (2, 2)`,
      'UPDATE t SET n = 0 WHERE id = 1; UPDATE t SET n = 9 WHERE id = 1; UPDATE t SET n = 0 WHERE id = 2; UPDATE t SET n = 2 WHERE id = 1',
    ],
    [
      'a row that leaves its parent before a cascading delete',
      `CREATE TABLE t (id int PRIMARY KEY, n int REFERENCES t ON DELETE CASCADE); CREATE TABLE copy (id int PRIMARY KEY, n int REFERENCES copy ON DELETE CASCADE);
      INSERT INTO t VALUES (1, NULL), (2, 1), (3, 2)`,
      'UPDATE t SET n = NULL WHERE id = 2; DELETE FROM t WHERE id = 1',
    ],
  ])('copy %s', async (_, setup, change) => {
    const db = await create(setup)
    await db.source({ partitions: 1 }).reach('running')
    await db.sql(change)
    db.sink()
    await db.expectEqual()
  })

  test('copy a database that is not in UTF-8', async () => {
    const db = await create(
      'CREATE TABLE t (id text PRIMARY KEY); INSERT INTO t VALUES (chr(233))',
      "ENCODING 'LATIN1' TEMPLATE template0",
    )
    await db.source().reach('running')
    await db.sql('INSERT INTO t VALUES (chr(252))')
    db.sink()
    await db.expectEqual()
    expect(Object.keys(await db.history()).toSorted()).toEqual(['{"id":"é"}', '{"id":"ü"}'])
  })

  test('resume among the rows of a COPY, which share their LSNs (dbz#1554)', async () => {
    const db = await create(`${plain} ALTER TABLE t ADD s text DEFAULT repeat('x', 300)`)
    const source = await db.source({ partitions: 1 }).reach('running')
    const ids = Array.from({ length: 30_000 }, (_, id) => id).join('\n')
    const copied = db.servers.postgres.execute(
      `\\connect ${db.name}\nCOPY t (id) FROM STDIN;\n${ids}\n\\.\n`,
    )
    await expect
      .poll(async () => committedEndOf(db), { ...polling, interval: 5 })
      .toBeGreaterThan(0)
    await Promise.all([source.stop(), copied])
    db.source()
    db.sink({ mode: 'insert' })
    await db.expectEqual()
  })
})

describe.runIf(isInterop)('a source and a sink of all its tables', () => {
  const create = usePipelines()

  /** Sparse pages give its snapshot about ten chunks. */
  const sparse = (columns: string, values: string): string =>
    `CREATE TABLE t (${columns}) WITH (fillfactor = 10); INSERT INTO t ${many(values, 40_000)};`
  const toast = many("string_agg(md5(i::text), '')", 200)

  test.each([
    [
      'rows that share the first column of their key across chunks (airbyte#85351)',
      sparse('a int, b text, PRIMARY KEY (a, b)', 'i % 2, i'),
      "DELETE FROM t WHERE b LIKE '%7'",
    ],
    [
      'a generated column between others, in a table without changes (dbz#2020, dbz#1638)',
      sparse('id int PRIMARY KEY, g int GENERATED ALWAYS AS (id * 2) STORED, s text', 'i'),
      '',
    ],
    [
      'columns that are added and dropped (DBZ-4196, DBZ-4272)',
      sparse('id int PRIMARY KEY, n int, s text', 'i, i, i'),
      'ALTER TABLE t DROP n, ADD m int DEFAULT 7; UPDATE t SET m = 8 WHERE id % 1000 = 0',
    ],
    [
      'updates that omit the TOAST values of unread rows (redpanda-data/connect#4811)',
      `${sparse('id int PRIMARY KEY, n int, s text', 'i, 0')} UPDATE t SET s = ${toast} WHERE id > 39990`,
      'UPDATE t SET n = 1 WHERE id > 39993; UPDATE t SET id = -id WHERE id BETWEEN 39991 AND 39995',
    ],
  ])('copy, during the snapshot, %s', async (_, setup, change) => {
    const [from, to] = [await create(setup), await create(setup)]
    await to.sql('TRUNCATE t')
    from.source({ partitions: 1 })
    await expect
      .poll(async () => committedEndOf(from), { ...polling, interval: 5 })
      .toBeGreaterThan(0)
    await from.sql(change)
    to.copy({ source: from.name })
    await to.expectCopyOf(from, 't')
  })

  test.each([
    [
      'NULL and json in a table without a key (pgcopydb#705, pgstream#732, planetscale/pgcopydb#28)',
      'CREATE TABLE t (n int, d json, p point); ALTER TABLE t REPLICA IDENTITY FULL',
      `INSERT INTO t VALUES (NULL, '{"a":  1}', '(1,2)'), (NULL, '{"a":  1}', '(1,2)'), (NULL, 'null', NULL), (NULL, NULL, NULL)`,
      "UPDATE t SET n = 1 WHERE ctid = '(0,1)'; DELETE FROM t WHERE d::text = 'null'",
    ],
    [
      'a key in mixed case, and a foreign key (PeerDB#2731, PeerDB#4219)',
      'CREATE TABLE t ("Id" int PRIMARY KEY, "Parent" int REFERENCES t)',
      'INSERT INTO t VALUES (1, 2), (2, 1)',
      'UPDATE t SET "Id" = "Id" + 2, "Parent" = "Parent" + 2',
    ],
    [
      'an insert and an update without its TOAST value in one batch (ingestr#805)',
      `${plain} ALTER TABLE t ADD s text`,
      'INSERT INTO t VALUES (1)',
      `INSERT INTO t VALUES (2, 0, ${toast}); UPDATE t SET n = 1`,
    ],
    [
      'a partition that is created and filled while changes flow (PeerDB#2323, yugabyte-db#30031)',
      'CREATE TABLE t (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE one PARTITION OF t FOR VALUES IN (1)',
      'INSERT INTO t VALUES (1)',
      'CREATE TABLE two PARTITION OF t FOR VALUES IN (2); INSERT INTO t VALUES (2)',
    ],
    [
      'a table without the child that inherits from it and has more columns (PeerDB#3935)',
      `${plain} CREATE TABLE child (s text) INHERITS (t); ALTER TABLE child REPLICA IDENTITY FULL`,
      "INSERT INTO t VALUES (1, 0); INSERT INTO child VALUES (1, 1, 'a'), (2, 1, 'b')",
      'UPDATE t SET n = n + 5; DELETE FROM child WHERE id = 1',
    ],
  ])('copy %s', async (_, schema, rows, change) => {
    const [from, to] = [await create(`${schema}; ${rows}`), await create(schema)]
    await from.source({ format: 'debezium' }).reach('running')
    to.copy({ source: from.name })
    const table = schema.includes('INHERITS') ? 'ONLY t' : 't'
    await to.expectCopyOf(from, table)
    await from.sql(change)
    await to.expectCopyOf(from, table)
  })

  test('filter the snapshot of a partitioned table that joins later (pglogical#496, supabase/etl#389, xtdb#5497)', async () => {
    const schema = `${plain} CREATE TABLE late (id int PRIMARY KEY) PARTITION BY HASH (id);
      CREATE TABLE late0 PARTITION OF late FOR VALUES WITH (modulus 1, remainder 0);`
    const [from, to] = [await create(schema), await create(schema)]
    await from.sql(`INSERT INTO t VALUES (1); INSERT INTO late ${many('i', 10)}`)
    const source = await from.source().reach('running')
    to.copy({ source: from.name })
    await to.expectCopyOf(from, 't')
    await source.stop()
    from.source({ tables: ['t', 'late'], where: { late: 'id > 5' } })
    await expect
      .poll(async () => to.sql('SELECT min(id), max(id) FROM late'), polling)
      .toEqual([[6, 10]])
  })

  test('pass an added column along a chain of copies (PeerDB#991)', async () => {
    const [first, second, third] = [await create(plain), await create(plain), await create(plain)]
    for (const [from, to] of [
      [first, second],
      [second, third],
    ] as const) {
      await from.source().reach('running')
      to.copy({ source: from.name })
    }
    await first.sql('INSERT INTO t VALUES (1, 0)')
    await third.expectCopyOf(first, 't')
    await first.sql("ALTER TABLE t ADD s text DEFAULT 'a'; INSERT INTO t VALUES (2, 0, 'b')")
    await third.expectCopyOf(first, 't')
  })
})
