/** A source through restores and failovers: it continues in the same history, and stops in any other. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { resnapshotSource } from '../../../src/features/postgres/sdk/index.ts'
import { SourceLog } from '../../../src/features/postgres/sdk/source/source-log.ts'
import { hasNewestPostgres, type Standby, startTemporaryPostgres } from '../apps/postgres.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'
import { expectTopic, problemOf } from './topic-table.ts'

const table = 'CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1);'
const insert = (from: number, to: number): string =>
  `INSERT INTO t SELECT generate_series(${from}, ${to});`
const otherHistory = /restored or promoted.*sluice connector resnapshot/
const settings = ['--fsync=off']

describe.runIf(isInterop)('a PostgreSQL source after a disk restore', () => {
  const create = usePipelines(1, { settings })

  test.each([
    ['no more WAL', 'SELECT'],
    ['the same statement', insert(2, 50)],
    ['other rows past its position', insert(100, 5000)],
    ['only other tables past its position', 'CREATE TABLE u AS SELECT generate_series(1, 50000)'],
  ])('stops if the server has since written %s', async (_, sql) => {
    const db = await create(table)
    const { postgres } = db.servers
    const source = await db.source().reach('running')
    const restore = await postgres.saveDisk()
    await postgres.execute(insert(2, 50), db.name)
    await expectTopic(db, 'TABLE t')
    await source.stop()
    await restore()
    await postgres.execute(sql, db.name)
    expect(await problemOf(db.source())).toMatch(otherHistory)
    await resnapshotSource(db.client, db.name)
    await db.source().reach('running')
    await expectTopic(db, 'TABLE t')
  })

  test('has no sink take a column with the number of a lost one for a rename', async () => {
    const db = await create(
      `${table} CREATE TABLE keyless AS TABLE t; ALTER TABLE keyless REPLICA IDENTITY FULL`,
    )
    const { postgres } = db.servers
    const target = await startTemporaryPostgres({ settings })
    onTestFinished(target.stop)
    const database = target.url()
    const tables = ['t', 'keyless']
    const startSinks = () => [
      db.sink({ database }),
      db.copy({ database, source: db.name, createTable: true }),
    ]
    const expectRows = async (sql: string, ...rows: string[]): Promise<void> =>
      expect.poll(async () => target.query(sql), { timeout: 20_000 }).toEqual(rows)
    const source = await db.source({ tables }).reach('running')
    const sinks = startSinks()
    const restore = await postgres.saveDisk()
    await postgres.execute(
      tables.map((one) => `ALTER TABLE ${one} ADD lost int DEFAULT 7;`).join(''),
      db.name,
    )
    await expectRows('SELECT t.lost, copy.lost, keyless.lost FROM t, copy, keyless', '7 7 7')
    await Promise.all([source, ...sinks].map(async (one) => one.stop()))
    await restore()
    // The source never sees `t` without a second column. It does see `keyless` so, but the sinks do not.
    await postgres.execute(`ALTER TABLE t ADD day date DEFAULT '2024-03-31'`, db.name)
    await resnapshotSource(db.client, db.name)
    await db.source({ tables }).reach('running')
    await postgres.execute('ALTER TABLE keyless ADD size int DEFAULT 8', db.name)
    startSinks()
    await expectRows(
      'SELECT t.day, copy.day, size FROM t, copy, keyless',
      '2024-03-31 2024-03-31 8',
    )
  })

  test('has a sink set a column aside whose name returns with another type', async () => {
    const db = await create(
      'CREATE TABLE t (id int PRIMARY KEY, c int); INSERT INTO t VALUES (1, 7); CREATE TABLE manual AS TABLE t; ALTER TABLE manual ADD PRIMARY KEY (id)',
    )
    const manual = {
      name: 'manual',
      table: 'manual',
      createTable: false,
      onFailure: () => 'skip' as const,
    }
    db.sink()
    await db.source().reach('running')
    await db.expectEqual()
    await db.sql('ALTER TABLE t DROP c; INSERT INTO t VALUES (2)')
    await db.expectEqual('t', '(SELECT id FROM copy)')
    const sink = db.sink(manual)
    await db.expectEqual('t', '(SELECT id FROM manual)')
    await db.sql("ALTER TABLE t ADD c date; INSERT INTO t VALUES (3, '2024-03-31')")
    const problem = await problemOf(sink)
    expect(problem).toMatch(/run: ALTER TABLE public.manual RENAME/)
    await db.sql(problem.split('run: ').at(-1) ?? '')
    db.sink(manual)
    // This one also reads the records of the earlier column.
    db.sink({ name: 'late', table: 'late' })
    for (const one of ['copy', 'manual', 'late'])
      await db.expectEqual('t', `(SELECT id, c FROM ${one})`)
    expect(await db.sql('SELECT c_old1 FROM copy WHERE id = 1')).toEqual([[7]])
  })

  test('stops at the slot of an earlier snapshot, and at one that was created again', async () => {
    const db = await create(table)
    const { postgres } = db.servers
    await (await db.source().reach('running')).stop()
    const restore = await postgres.saveDisk()
    await postgres.execute(insert(2, 5000), db.name)
    await resnapshotSource(db.client, db.name)
    await (await db.source().reach('running')).stop()
    await restore()
    const slot = `'sluice_${db.name}'`
    await postgres.execute('CREATE TABLE u AS SELECT generate_series(1, 100)', db.name)
    expect(await problemOf(db.source())).toMatch(otherHistory)
    await postgres.execute(
      `SELECT pg_drop_replication_slot(${slot}); SELECT pg_create_logical_replication_slot(${slot}, 'pgoutput');
      INSERT INTO u SELECT generate_series(1, 50000)`,
      db.name,
    )
    expect(await problemOf(db.source())).toMatch(otherHistory)
  })

  test('continues without a snapshot if the disk has all that it has read', async () => {
    const db = await create(table)
    const { postgres } = db.servers
    await (await db.source().reach('running')).stop()
    const restore = await postgres.saveDisk()
    await postgres.execute(insert(2, 9), db.name)
    await restore()
    await postgres.execute(insert(10, 19), db.name)
    await db.source().reach('running')
    await expectTopic(db, 'TABLE t')
    expect((await db.history())['{"id":1}']).toHaveLength(1)
  })

  test('continues from a position without a proof, as Sluice 0.5.0 stored it, and adds one', async () => {
    const db = await create(table)
    const { name } = db
    const useLog = async <T>(work: (log: SourceLog) => Promise<T>): Promise<T> =>
      SourceLog.use(db.client, { name, signal: AbortSignal.timeout(polling.timeout) }, work)
    await (await db.source().reach('running')).stop()
    await useLog(async (log) =>
      log.commit({ position: { lsn: log.position?.lsn ?? 0n, changeCount: 0 } }),
    )
    await db.sql(insert(2, 9))
    const source = await db.source().reach('running')
    await expectTopic(db, 'TABLE t')
    await source.stop()
    expect((await db.history())['{"id":1}']).toHaveLength(1)
    expect(await useLog(async (log) => Promise.resolve(log.position?.proof))).toHaveProperty(
      'transaction',
    )
  })
})

describe.runIf(isInterop && hasNewestPostgres())('a PostgreSQL source after a failover', () => {
  const create = usePipelines(1, { version: 'newest', settings })

  /** The URL names the standby first. */
  async function withStandby(db: Pipeline): Promise<{ standby: Standby; database: string }> {
    const { postgres } = db.servers
    const standby = await postgres.startStandby()
    onTestFinished(async () => {
      await standby.halt()
      await postgres.crash()
    })
    return { standby, database: db.url.replace('@', `@127.0.0.1:${standby.port},`) }
  }

  test('waits for the promotion, and continues without a snapshot', async () => {
    const db = await create(table)
    const { postgres } = db.servers
    const { standby, database } = await withStandby(db)
    await postgres.crash(`--synchronized_standby_slots=${standby.slot}`)
    const source = await db.source({ database }).reach('running')
    await standby.catchUp()
    await postgres.execute(insert(2, 9), db.name)
    await expectTopic(db, 'TABLE t')
    await standby.halt()
    await postgres.execute(insert(10, 19), db.name)
    await postgres.halt()
    await standby.start()
    await expect.poll(() => source.status()?.error, polling).toContain('it is a standby')
    await standby.promote()
    await standby.execute(insert(100, 5000), db.name)
    await expectTopic(db, 'TABLE t', standby)
    expect(Object.values(await db.history()).flat()).toHaveLength(9 + 4901)
  })

  test('stops if the standby lacked changes that it has read', async () => {
    const db = await create(table)
    const { postgres } = db.servers
    const { standby, database } = await withStandby(db)
    const source = await db.source({ database }).reach('running')
    await standby.catchUp()
    await standby.halt()
    await postgres.execute(insert(2, 9), db.name)
    await expectTopic(db, 'TABLE t')
    await source.stop()
    await postgres.halt()
    await standby.start()
    await standby.promote()
    await standby.execute(insert(100, 5000), db.name)
    expect(await problemOf(db.source({ database }))).toMatch(otherHistory)
  })
})
