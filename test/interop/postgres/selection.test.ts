/** A source leaves out what its options or an administrator name, and never makes a statement of the application fail. */
import { describe, expect, test } from 'vitest'
import { removeConnector, resnapshotSource } from '../../../src/features/postgres/sdk/index.ts'
import { hasNewestPostgres } from '../apps/postgres.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'
import { expectTopic, problemOf } from './topic-table.ts'

const users = `CREATE TABLE t (id int PRIMARY KEY, region text, hash text);
  INSERT INTO t VALUES (1, 'eu', 'secret'), (2, 'us', 'secret'), (3, NULL, 'secret');`
const full = 'ALTER TABLE t REPLICA IDENTITY FULL;'
const large = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 500) i)"

async function expectNoSecret(db: Pipeline): Promise<void> {
  expect(JSON.stringify(await db.history())).not.toContain('secret')
}

describe.each(['system', 'newest'] as const)('a source on the %s PostgreSQL', (version) => {
  describe.runIf(isInterop && (version === 'system' || hasNewestPostgres()))(
    'and its tables',
    () => {
      const create = usePipelines(1, { version, settings: ['--fsync=off'] })

      test('follows rows into and out of a filter, across partitions and with unchanged large values', async () => {
        const db =
          await create(`CREATE TABLE t (id int PRIMARY KEY, region text, hash text, body text) PARTITION BY RANGE (id);
        CREATE TABLE low PARTITION OF t FOR VALUES FROM (0) TO (10); ALTER TABLE low REPLICA IDENTITY FULL;
        INSERT INTO t SELECT id, (ARRAY['eu', 'us', NULL])[id % 3 + 1], 'secret', ${large} FROM generate_series(1, 9) id`)
        const selected = "SELECT id, region, body FROM t WHERE region = 'eu' AND id <> 9"
        const { output } = db.spawn([
          ...['source', db.name, '--table', 't', '--exclude-column', 'public.t.hash'],
          ...['--where', "t:region::text = 'eu' -- Europe", '--where', 't: id <> 9'],
        ])
        await expect.poll(output, polling).toMatch(/running|rror/)
        for (const sql of [
          'SELECT',
          "UPDATE t SET region = 'eu' WHERE id IN (1, 2); UPDATE t SET region = NULL WHERE id = 3",
          `CREATE TABLE high (body text, hash text, region text, id int PRIMARY KEY); ALTER TABLE high REPLICA IDENTITY FULL;
          ALTER TABLE t ATTACH PARTITION high DEFAULT; UPDATE t SET id = id + 10 WHERE id IN (1, 9)`,
          "DELETE FROM t WHERE id IN (2, 4); UPDATE t SET region = 'ch' WHERE id = 5; INSERT INTO t VALUES (20, 'us'), (21, 'eu')",
        ]) {
          await db.sql(sql)
          await expectTopic(db, selected)
        }
        await expectNoSecret(db)
        expect(Object.keys(await db.history()).join()).not.toMatch(/:(4|5|7|8|9|20)}/)
      })

      test('filters by an omitted column, also when DDL changes its values', async () => {
        const db = await create(users + full)
        await db
          .source({ excludeColumns: ['t.region'], where: { t: "region = 'eu'" } })
          .reach('running')
        for (const sql of [
          "UPDATE t SET region = 'eu' WHERE id = 3",
          "ALTER TABLE t ALTER region TYPE text USING CASE id WHEN 2 THEN 'eu' END",
        ]) {
          await db.sql(sql)
          await expectTopic(db, "SELECT id, hash FROM t WHERE region = 'eu'")
        }
      })

      test('takes a snapshot for changes that precede the identity of its filter', async () => {
        const db = await create(users)
        const options = { where: { t: "region = 'eu'" } }
        await db.sql(full)
        await (await db.source(options).reach('running')).stop()
        await db.sql(
          `ALTER TABLE t REPLICA IDENTITY DEFAULT; UPDATE t SET region = CASE id WHEN 2 THEN 'eu' END; ${full}`,
        )
        db.source(options)
        await expectTopic(db, "SELECT * FROM t WHERE region = 'eu'")
      })

      test('stops only the table whose filter fails, and repairs it at the next start', async () => {
        const db = await create(`${users} CREATE TABLE u (id int PRIMARY KEY)`)
        const options = { tables: ['t', 'u'], where: { u: '10 / id > 0' } }
        const source = await db.source(options).reach('running')
        await db.sql("INSERT INTO u VALUES (0), (1); UPDATE t SET region = 'ch'")
        await expectTopic(db, 'TABLE t')
        await expect
          .poll(() => JSON.stringify(source.status()), polling)
          .toContain('division by zero')
        await source.stop()
        await db.sql('DELETE FROM u WHERE id = 0')
        db.source(options)
        await expect
          .poll(async () => db.history(db.topicOf('u')), polling)
          .toEqual({ '{"id":1}': [{ id: 1 }] })
      })

      test('reports the failure of a filter without the value, in the stream and in a snapshot', async () => {
        const db = await create(`${users} ${full} UPDATE t SET hash = '1'`)
        const options = { excludeColumns: ['t.hash'], where: { t: 'hash::int > 0' } }
        const source = await db.source(options).reach('running')
        await db.sql("UPDATE t SET hash = 'secret'")
        for (const problem of [await source.ended, await db.source(options).ended]) {
          expect(problem).not.toContain('secret')
          expect(problem).toMatch(/SQLSTATE 22P02.*hash::int > 0/)
        }
      })

      test("keeps a column out of Debezium's envelope when it is renamed or dropped", async () => {
        const db = await create(users + full)
        const options = { format: 'debezium', excludeColumns: ['t.hash'] } as const
        for (const [at, sql] of [
          'UPDATE t SET region = region',
          "ALTER TABLE t RENAME hash TO old; ALTER TABLE t ADD hash text; UPDATE t SET hash = 'secret'",
          'ALTER TABLE t RENAME old TO passing; UPDATE t SET id = id; ALTER TABLE t RENAME passing TO old',
          'DELETE FROM t WHERE id = 1; ALTER TABLE t DROP hash, DROP old',
        ].entries()) {
          await (await db.source(options).reach('running')).stop()
          await db.sql(`${sql}; INSERT INTO t VALUES (${10 + at})`)
          const source = db.source(options)
          await expect.poll(async () => db.history(), polling).toHaveProperty([`{"id":${10 + at}}`])
          await source.stop()
        }
        await expectNoSecret(db)
      })

      test('includes a renamed column only if it has seen the rename', async () => {
        const db = await create(users)
        const options = { includeColumns: ['t.id', 't.region'] }
        const source = await db.source(options).reach('running')
        await db.sql("ALTER TABLE t RENAME region TO area; UPDATE t SET area = 'ch'")
        await expectTopic(db, 'SELECT id, area FROM t')
        await db.sql("UPDATE t SET area = 'uk'")
        await expectTopic(db, 'SELECT id, area FROM t')
        await source.stop()
        await (await db.source(options).reach('running')).stop()
        // The catalog looks the same if a restore has lost the column, and a new one has its number.
        await db.sql("ALTER TABLE t RENAME area TO token; UPDATE t SET token = 'secret'")
        const stopped = db.source(options)
        await expect
          .poll(() => stopped.status()?.error, { timeout: 15_000 })
          .toMatch(/token.*region.*--include-column/)
        await stopped.stop()
        db.source({ includeColumns: ['t.id'] })
        await expectTopic(db, 'SELECT id FROM t')
        await expectNoSecret(db)
      })

      test('keeps a renamed column out of a table that is restored from a dump', async () => {
        const db = await create(users)
        const options = { excludeColumns: ['t.hash'] }
        await (await db.source(options).reach('running')).stop()
        await db.sql('ALTER TABLE t RENAME hash TO old; ALTER TABLE t ADD hash text')
        await (await db.source(options).reach('running')).stop()
        await db.sql(`CREATE TABLE dump AS SELECT old, hash, id + 10 AS id, region FROM t; DROP TABLE t;
          ALTER TABLE dump RENAME TO t; ALTER TABLE t ADD PRIMARY KEY (id)`)
        db.source(options)
        await expect.poll(async () => db.history(), polling).toHaveProperty(['{"id":11}'])
        await expectNoSecret(db)
      })

      test('rewrites the topic when the options change, with only the privileges for its columns', async () => {
        const role = `reader_${version}`
        const db = await create(`${users} CREATE ROLE ${role} LOGIN REPLICATION`)
        await db.sql(`CREATE PUBLICATION sluice_${db.name} FOR TABLE t`)
        const database = db.url.replace('postgres@', `${role}@`)
        const narrow = { database, includeColumns: ['t.id', 't.region'], where: { t: 'id < 3' } }
        const grant = (await problemOf(db.source(narrow))).split('run: ').at(-1) ?? ''
        expect(grant).toMatch(/^GRANT SELECT \("id", "region"/)
        await db.sql(grant)
        for (const [options, query] of [
          [narrow, 'SELECT id, region FROM t WHERE id < 3'],
          [{}, 'TABLE t'],
          [
            { database, includeColumns: ['t.id'], where: { t: 'id > 1' } },
            'SELECT id FROM t WHERE id > 1',
          ],
        ] as const) {
          const source = await db.source(options).reach('running')
          await db.sql('UPDATE t SET id = 4 - id - 10; UPDATE t SET id = id + 10')
          await expectTopic(db, query)
          await source.stop()
        }
      })

      test('rejects options that it cannot apply, before it publishes the table', async () => {
        const db = await create(users)
        for (const [options, message] of [
          [{ excludeColumns: ['t.hsah'] }, 'no column hsah'],
          [{ excludeColumns: ['u.hash'] }, "none of the source's tables"],
          [{ excludeColumns: ['hash'] }, 'TABLE.COLUMN'],
          [{ includeColumns: ['t.region'] }, 'as their key'],
          [{ where: { t: "region = 'eu'" } }, 'REPLICA IDENTITY FULL'],
          [{ where: { t: 'id < extract(day FROM now())' } }, 'IMMUTABLE'],
          [{ where: { t: 'id IN (SELECT 1)' } }, 'subquery'],
          [{ where: { t: 'id = 1) OR (true' } }, 'syntax error'],
          [{ where: { t: 'true; COMMIT; DELETE FROM t' } }, 'syntax error'],
        ] as const)
          expect(await problemOf(db.source(options))).toContain(message)
        expect(
          await db.sql(
            'SELECT count(*)::int FROM pg_publication UNION ALL SELECT count(*)::int FROM t',
          ),
        ).toEqual([[0], [3]])
      })

      test("keeps an administrator's column list and row filter, whatever its list of tables", async () => {
        const db = await create(`${users} CREATE TABLE u (id int PRIMARY KEY)`)
        const publication = `PUBLICATION sluice_${db.name}`
        await db.sql(`CREATE ${publication} FOR TABLE t (id, region) WHERE (id < 3)`)
        const source = await db
          .source({ tables: ['t', 'u'], where: { t: 'id <> 2' } })
          .reach('running')
        await db.sql(
          "UPDATE t SET id = 0 WHERE id = 3; INSERT INTO t VALUES (-1, 'eu', 'secret'), (9, 'eu', 'secret')",
        )
        await expectTopic(db, 'SELECT id, region FROM t WHERE id < 2')
        await source.stop()
        await db.sql('ALTER TABLE t DROP region CASCADE')
        await resnapshotSource(db.client, db.name)
        expect(await problemOf(db.source({ tables: ['t', 'u'] }))).toContain(
          'had a column list or row filter',
        )
        await db.sql(`ALTER ${publication} ADD TABLE t (id) WHERE (id > 0)`)
        await (await db.source({ tables: ['u'] }).reach('running')).stop()
        await removeConnector(db.client, { name: db.name, database: db.url })
        expect(
          await db.sql(
            "SELECT attnames::text, rowfilter FROM pg_publication_tables WHERE tablename = 't'",
          ),
        ).toEqual([['{id}', '(id > 0)']])
        await expectNoSecret(db)
      })

      test.each([
        ["FOR TABLE t WITH (publish = 'insert')", 'omits some operations'],
        ['FOR TABLE rest (id)', 'restricts rest'],
        ['FOR TABLE t (id) WITH (publish_via_partition_root)', 'hides the partitions'],
      ])('leaves a publication %s as it is, and stops', async (definition, message) => {
        const db = await create(
          'CREATE TABLE t (id int PRIMARY KEY, hash text) PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF t DEFAULT',
        )
        await db.sql(`CREATE PUBLICATION sluice_${db.name} ${definition}`)
        const state = 'SELECT p::text, r::text FROM pg_publication p, pg_publication_rel r'
        const before = await db.sql(state)
        expect(await problemOf(db.source())).toContain(message)
        expect(await db.sql(state)).toEqual(before)
      })

      test('repairs the topic after the publication has briefly omitted updates', async () => {
        const db = await create(users)
        await (await db.source().reach('running')).stop()
        const alter = `ALTER PUBLICATION sluice_${db.name} SET`
        await db.sql(`${alter} (publish = 'insert')`)
        await db.sql("UPDATE t SET region = 'ch'")
        await db.sql(`${alter} (publish = 'insert, update, delete, truncate')`)
        db.source()
        await expectTopic(db, 'TABLE t')
      })

      test('lets the application update a table with generated columns and the identity FULL', async () => {
        const generated = (name: string): string =>
          `ALTER TABLE t ADD ${name} int GENERATED ALWAYS AS (2 * id) STORED;`
        const db = await create(users + full + generated('a'))
        await db.source().reach('running')
        for (const sql of [
          "UPDATE t SET region = 'ch'",
          `${generated('b')} DELETE FROM t WHERE id = 1; UPDATE t SET id = -id`,
        ]) {
          await db.sql(sql)
          await expectTopic(db, 'SELECT id, region, hash FROM t')
        }
      })

      const virtual = `${full} ALTER TABLE t ADD v int GENERATED ALWAYS AS (id) VIRTUAL`
      test.each([
        'ALTER TABLE t DROP CONSTRAINT t_pkey',
        'ALTER TABLE t REPLICA IDENTITY NOTHING',
        ...(version === 'newest' ? [virtual] : []),
      ])('leaves the publication after %s, and does not return to it', async (sql) => {
        const db = await create(users)
        const source = await db.source().reach('running')
        await db.sql(sql)
        expect(await problemOf(source)).toContain('REPLICA IDENTITY')
        await db.sql("UPDATE t SET region = 'ch'")
        await resnapshotSource(db.client, db.name)
        expect(await problemOf(db.source())).toContain('REPLICA IDENTITY')
        await db.sql('DELETE FROM t')
      })

      test('does not become a synchronous standby', async () => {
        const db = await create(users)
        await db.servers.postgres.crash('--synchronous_standby_names=*')
        const source = await db.source().reach('retrying')
        expect(source.status()?.error).toContain('List the standbys by name')
        await db.servers.postgres.crash()
        await source.reach('running')
      })
    },
  )
})
