/** Scenarios from public bug reports of Debezium and the JDBC sinks, and variations of them. PostgreSQL compares the tables. */
import { describe, expect, test } from 'vitest'
import { isInterop, polling, usePipelines } from './pipeline.ts'

const many = (aggregate: string, count = 3000): string =>
  `(SELECT ${aggregate} FROM generate_series(1, ${count}) i)`
const plain = 'CREATE TABLE t (id int PRIMARY KEY, n int);'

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
    const end = async () =>
      (
        await db.client.admin.listOffsets(
          db.topicOf('t'),
          { type: 'latest' },
          { isolation: 'committed' },
        )
      )[0]?.offset
    await expect.poll(end, { ...polling, interval: 5 }).toBeGreaterThan(0)
    await Promise.all([source.stop(), copied])
    db.source()
    db.sink({ mode: 'insert' })
    await db.expectEqual()
  })
})
