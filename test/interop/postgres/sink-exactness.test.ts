/** A sink of one topic keeps its table equal to the source, or stops: through restores, other tables and narrower types. */
import { spawn } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../processes/free-port.ts'
import { isInstalled, outputOf } from '../external-programs.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

const columns = '(id int PRIMARY KEY, n int)'
const rows = (from: number, to: number): string =>
  `INSERT INTO t SELECT i, i FROM generate_series(${from}, ${to}) i;`
const remedyOf = (message: string): string => message.split('run: ').at(-1) ?? ''

async function dump(db: Pipeline, ...tables: readonly string[]): Promise<() => Promise<void>> {
  const args = [db.url, '--clean', ...tables.map((table) => `--table=${table}`)]
  const sql = await outputOf(join(db.servers.postgres.bin, 'pg_dump'), args)
  return async () => db.servers.postgres.execute(`\\connect ${db.name}\nBEGIN;\n${sql}\nCOMMIT;`)
}

/** Starts PgBouncer in transaction mode, and returns its URL. */
async function startPooler(db: Pipeline): Promise<string> {
  const port = await freePort()
  const dir = await mkdtemp(join(tmpdir(), 'sluice-pooler-'))
  const user = process.getuid?.() === 0 ? 'user=postgres' : ''
  await writeFile(
    join(dir, 'pooler.ini'),
    `[databases]\n*=host=127.0.0.1 port=${db.servers.postgres.port} user=postgres\n[pgbouncer]\nlisten_addr=127.0.0.1\nlisten_port=${port}\nunix_socket_dir=\nauth_type=any\nignore_startup_parameters=options\npool_mode=transaction\n${user}\n`,
  )
  const pooler = spawn('pgbouncer', [join(dir, 'pooler.ini')], { stdio: 'ignore' })
  onTestFinished(async () => {
    pooler.kill('SIGKILL')
    await rm(dir, { recursive: true })
  })
  return db.url.replace(`:${db.servers.postgres.port}/`, `:${port}/`)
}

describe.runIf(isInterop)('a PostgreSQL sink of one topic', () => {
  const create = usePipelines()
  const start = async (sql = ''): Promise<Pipeline> => {
    const db = await create(`CREATE TABLE t ${columns}; ${rows(1, 10)} ${sql}`)
    await db.source().reach('running')
    return db
  }

  test('continues from the offsets of a restore, and stops if they were not restored with the table', async () => {
    const db = await start()
    const sink = db.sink({ mode: 'insert' })
    await db.expectEqual()
    const [restoreBoth, restoreTable] = [
      await dump(db, 'copy', 'sluice_offsets'),
      await dump(db, 'copy'),
    ]
    await db.sql(rows(11, 20))
    await db.expectEqual()
    await restoreBoth()
    await db.sql(rows(21, 21))
    await db.expectEqual()
    await restoreTable()
    expect(await sink.ended).toContain('is not the table that the sink has written')
    await db.sql(remedyOf(await sink.ended))
    db.sink({ mode: 'insert' })
    await db.expectEqual()
  })

  test.runIf(isInstalled('pgbouncer', '--version'))(
    'writes no record twice behind a pooler that gives its lock to two instances',
    async () => {
      const db = await start('CREATE TABLE copy (id int, n int)')
      const database = await startPooler(db)
      const first = await db.sink({ database, mode: 'insert' }).reach('running')
      await db.expectEqual()
      const second = db.sink({ database, mode: 'insert' })
      await expect.poll(second.status, polling).toBeDefined()
      await db.sql(rows(11, 1000))
      // It occupies the server connection that has the lock.
      const other = new Client(database).on('error', () => undefined)
      await other.connect()
      await other.query('BEGIN')
      await db.sql(rows(1001, 2000))
      expect(await Promise.race([first.ended, second.ended])).toContain('pooler')
      await Promise.all([first.stop(), second.stop(), other.end()])
      await db.sql(`SELECT pg_terminate_backend(pid) FROM pg_locks WHERE locktype = 'advisory'`)
      db.sink({ mode: 'insert' })
      await db.expectEqual()
    },
  )

  test('follows a rename and a default with createTable, and otherwise names their SQL', async () => {
    const db = await start(`CREATE TABLE own ${columns}`)
    const options = { name: `${db.name}-own`, table: 'own', createTable: false, key: ['id'] }
    const own = db.sink(options)
    db.sink()
    await db.expectEqual()
    await db.expectEqual('t', 'own')
    await db.sql(`ALTER TABLE t RENAME id TO key; ALTER TABLE t RENAME n TO m;
      ALTER TABLE t ADD state text DEFAULT 'new'`)
    await db.sql(remedyOf(await own.ended))
    await db.sql('UPDATE t SET m = 0 WHERE key = 1; DELETE FROM t WHERE key = 2')
    db.sink(options)
    db.sink({ name: `${db.name}-late`, table: 'late' })
    for (const table of ['copy', 'own', 'late'])
      await db.expectEqual('t', `(SELECT key, m, state FROM ${table})`)
  })

  test('fills a recreated table again, but not one that took the name of its own', async () => {
    const db = await start(`CREATE TABLE copy ${columns}`)
    const sink = db.sink({ createTable: false })
    await db.expectEqual()
    await db.sql(`DROP TABLE copy; CREATE TABLE copy ${columns}; ${rows(11, 11)}`)
    await db.expectEqual()
    await db.sql(`ALTER TABLE copy RENAME TO old; CREATE TABLE copy ${columns}`)
    await db.sql(`INSERT INTO copy TABLE old; ${/UPDATE .*?;/.exec(await sink.ended)?.[0]}`)
    await db.sql(rows(12, 12))
    const next = db.sink({ createTable: false })
    await db.expectEqual()
    expect((await next.stop(), next.status()?.recordCount)).toBe(1)
  })

  test.each([
    ['SET LOGGED', 'ALTER TABLE copy SET UNLOGGED'],
    [
      'BYPASSRLS',
      'ALTER TABLE copy ENABLE ROW LEVEL SECURITY; CREATE POLICY r ON copy FOR SELECT USING (true)',
    ],
    [
      'DISABLE TRIGGER',
      "CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END'; CREATE TRIGGER keep BEFORE DELETE ON copy FOR EACH ROW EXECUTE FUNCTION keep()",
    ],
    ['DISABLE RULE', 'CREATE RULE keep AS ON DELETE TO copy DO INSTEAD NOTHING'],
  ])('stops at a table that needs %s, when it runs and at its start', async (remedy, sql) => {
    const db = await start(`CREATE TABLE copy ${columns}`)
    const role = `${db.name}_writer`
    await db.sql(`CREATE ROLE ${role} LOGIN; GRANT ALL ON copy TO ${role};
      GRANT CREATE ON SCHEMA public TO ${role}`)
    const options = { database: db.url.replace('postgres@', `${role}@`) }
    const sink = db.sink(options)
    await db.expectEqual()
    await db.sql(`${sql}; DELETE FROM t WHERE id > 5`)
    expect(remedyOf(await sink.ended)).toContain(remedy)
    const restarted = db.sink(options)
    expect(await restarted.ended).toBe(await sink.ended)
    await db.sql(remedyOf(await sink.ended))
    db.sink(options)
    await db.expectEqual()
  })

  test('stops at each value that a narrower column would change, and at no other', async () => {
    const cases = [
      ['numeric', 'real', '16777216', '1234567.89'],
      ['bigint', 'float8', '9007199254740992', '9007199254740993'],
      ['numeric(10,4)', 'numeric(8,2)', '2.5', '0.0049'],
      ['float8', 'numeric(8,2)', '0.25', '1e-7'],
      ['numeric[]', 'numeric(3,-1)[]', '{10}', '{10,15}'],
      ['text', 'int', '7', '007'],
      ['text', 'varchar(2)', 'a ', 'ab '],
      ['timestamp', 'date', '2024-01-01', '2024-01-01 00:00:01'],
      ['timetz', 'time', '10:00+00', '10:00+02'],
      ['interval', 'interval day', '1 day', '1 hour'],
    ] as const
    const list = (at: 0 | 1): string => cases.map((one, n) => `c${n} ${one[at]}`).join()
    const db = await create(`CREATE TABLE t (id int PRIMARY KEY, ${list(0)});
      CREATE TABLE copy (id int PRIMARY KEY, ${list(1)});
      INSERT INTO t VALUES (0, ${cases.map((one) => `'${one[2]}'`).join()})`)
    await db.source({ partitions: 1 }).reach('running')
    for (const [at, [, , , lossy]] of cases.entries()) {
      await db.sql(`INSERT INTO t (id, c${at}) VALUES (${at + 1}, '${lossy}')`)
      const sql = remedyOf(await db.sink({ createTable: false, onFailure: () => 'skip' }).ended)
      expect(sql).toContain(`ALTER "c${at}" TYPE`)
      expect(await db.sql('SELECT count(*)::int FROM copy')).toEqual([[at + 1]])
      await db.sql(sql)
    }
    db.sink()
    await db.expectEqual('(TABLE t OFFSET 1)', '(SELECT * FROM copy WHERE id > 0)')
  })

  test('stores no rounded value if the first change of a table follows its widening', async () => {
    const db = await create(`CREATE TABLE t (id int PRIMARY KEY, n numeric(8,2));
      CREATE TABLE copy (LIKE t INCLUDING ALL); INSERT INTO t VALUES (1, 2.5)`)
    await db.source().reach('running')
    const sink = db.sink({ createTable: false })
    await db.expectEqual()
    await db.sql('ALTER TABLE t ALTER n TYPE numeric(10,4); UPDATE t SET n = 0.0049')
    expect(await sink.ended).toContain('would change the value')
    expect(await db.sql('SELECT n FROM copy')).toEqual([['2.50']])
  })

  test('rejects a record that changes an identity column', async () => {
    const db = await create(
      'CREATE TABLE copy (id int PRIMARY KEY, n int GENERATED ALWAYS AS IDENTITY)',
    )
    await db.client.admin.createTopic(db.name, { partitions: 1 })
    const records = [5, 5, 6].map((n) => ({ value: `{"id":1,"n":${n}}` }))
    await db.client.producer().sendMany(db.name, records)
    expect(await db.sink({ topic: db.name }).ended).toMatch(/offset 2.*SET GENERATED BY DEFAULT/)
  })

  test('rejects the update of a row without a key in the mode insert', async () => {
    const db = await create(
      'CREATE TABLE t (n int); ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1), (2)',
    )
    await db.source({ format: 'debezium' }).reach('running')
    await db.sql('UPDATE t SET n = 9 WHERE n = 1')
    expect(await db.sink({ format: 'debezium', mode: 'insert' }).ended).toContain(
      'an update without a key',
    )
    await db.expectEqual('(VALUES (1), (2))')
  })
})
