/**
 * Sources and sinks in processes, while they, the brokers and PostgreSQL are killed. PostgreSQL compares the tables.
 * `POSTGRES_KILLS` sets the number of kills under pgbench.
 */
import { spawn } from 'node:child_process'
import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { serde, topic } from '../../../src/app/sdk/index.ts'
import { connectorFinding } from '../../../src/features/postgres/admin/check-connectors.ts'
import { readConnectors } from '../../../src/features/postgres/sdk/status.ts'
import { peakResidentMiB } from '../../bench/proc.ts'
import { outputOf } from '../external-programs.ts'
import { isInterop, type Pipeline, usePipelines } from './pipeline.ts'

const patiently = { timeout: 240_000, interval: 1000 }
const closely = { ...patiently, interval: 50 }
const killCount = Number(process.env['POSTGRES_KILLS'] ?? 20)

/** Starts a connector, and returns the function that kills it and starts it again. */
function restartable(db: Pipeline, line: string): () => void {
  let { child, output } = db.spawn(line.split(' '))
  return () => {
    expect(child.exitCode, output()).toBeNull()
    child.kill('SIGKILL')
    ;({ child, output } = db.spawn(line.split(' ')))
  }
}

async function offsetCountOf(db: Pipeline, table: string): Promise<number> {
  const ends = await db.client.admin.listOffsets(db.topicOf(table), { type: 'latest' })
  return ends.reduce((sum, { offset = 0 }) => sum + offset, 0)
}

describe.runIf(isInterop)('on three brokers', () => {
  const create = usePipelines(3)

  test(
    'under pgbench and random kills, the targets equal the sources, and each change arrives once and in order',
    { timeout: 480_000 + killCount * 30_000 },
    async () => {
      const db = await create('')
      const { postgres, running } = db.servers
      const pgbench = join(postgres.bin, 'pgbench')
      await outputOf(pgbench, ['--initialize', db.url], { limitMs: 120_000 })
      // Upserts would hide a repeated or skipped change, so a trigger numbers those of each teller.
      await db.sql(`ALTER TABLE pgbench_history REPLICA IDENTITY FULL; ALTER TABLE pgbench_tellers ADD version int DEFAULT 0;
      CREATE FUNCTION bump() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.version = OLD.version + 1; RETURN NEW; END';
      CREATE TRIGGER bump BEFORE UPDATE ON pgbench_tellers FOR EACH ROW EXECUTE FUNCTION bump();
      CREATE TABLE changes (arrival serial, LIKE pgbench_tellers)`)
      const startLoad = () =>
        spawn(pgbench, ['--no-vacuum', '--client=4', '--rate=200', '--time=3600', db.url], {
          stdio: 'ignore',
        })
      let load = startLoad()
      onTestFinished(() => void load.kill())
      const tables = ['accounts', 'tellers', 'branches', 'history']
      const sourceLine = `source ${db.name} --partitions 3 ${tables.map((name) => `--table pgbench_${name}`).join(' ')}`
      const sources = [restartable(db, sourceLine)]
      await expect
        .poll(async () => offsetCountOf(db, 'pgbench_accounts'), closely)
        .toBeGreaterThan(0)
      sources[0]?.() // during the snapshot
      sources.push(restartable(db, sourceLine))
      const sinks = [...tables, 'changes'].map((name) => {
        const topic = db.topicOf(`pgbench_${name === 'changes' ? 'tellers' : name}`)
        const mode = name === 'changes' || name === 'history' ? 'insert' : 'upsert'
        return restartable(
          db,
          `sink ${name} --topic ${topic} --table ${name} --mode ${mode} --create-table`,
        )
      })
      const faults: (() => unknown)[] = [
        () => {
          for (const restart of sources) restart()
        },
        () => {
          for (const restart of sinks.slice(randomInt(4))) restart()
        },
        async () => {
          const id = 1 + randomInt(3)
          await running.cluster.kill(id)
          await db.sql(`DELETE FROM pgbench_accounts WHERE aid % 1000 = ${randomInt(1000)}`)
          await running.cluster.start(id)
        },
        async () => {
          await postgres.crash()
          load.kill()
          load = startLoad()
        },
      ]
      const arrivedCount = async (): Promise<number> =>
        Number(await db.sql('SELECT count(*) FROM changes'))
      for (let round: typeof faults = [], kill = 0; kill < killCount; kill++) {
        await expect
          .poll(arrivedCount, { ...patiently, interval: 200 })
          .toBeGreaterThan((await arrivedCount()) + 20 + randomInt(200))
        if (round.length === 0) round = [...faults]
        await round.splice(randomInt(round.length), 1)[0]?.()
      }
      if (load.kill()) await once(load, 'exit')
      for (const name of tables.toReversed())
        await db.expectEqual(`pgbench_${name}`, name, patiently)
      await db.expectEqual(
        '(SELECT tid, version FROM pgbench_tellers)',
        '(SELECT tid, max(version) FROM changes GROUP BY tid)',
        patiently,
      )
      expect(
        await db.sql(
          'SELECT DISTINCT version - lag(version, 1, version - 1) OVER (PARTITION BY tid ORDER BY arrival) FROM changes',
        ),
      ).toEqual([[1]])
    },
  )
})

describe.runIf(isInterop)('on one broker', () => {
  const create = usePipelines()

  test('a million rows in a snapshot, a transaction and a TRUNCATE arrive once, with a kill during each', async () => {
    const rowCount = 1_000_000
    const db = await create(
      `CREATE TABLE t AS SELECT generate_series(0, ${rowCount - 1}) id, 0 n; ALTER TABLE t ADD PRIMARY KEY (id)`,
    )
    const start = () => db.spawn(['source', db.name, '--table', 't', '--partitions', '1']).child
    let child = start()
    const consumer = db.client.consumer({ from: 'earliest' })
    const text = topic(db.topicOf('t'), { key: serde.string, value: serde.nullable(serde.string) })
    const steps = new Uint8Array(rowCount)
    let offsetCount = 0
    for (const [step, sql] of ['', 'UPDATE t SET n = 1', 'TRUNCATE t'].entries()) {
      await db.sql(sql)
      await expect
        .poll(async () => offsetCountOf(db, 't'), closely)
        .toBeGreaterThan(offsetCount + 100_000)
      child.kill('SIGKILL')
      child = start()
      const peakMiB = peakResidentMiB([child.pid ?? 0])
      let count = 0
      for await (const { key, value } of consumer.subscribe(text)) {
        const id = Number(key?.slice('{"id":'.length, -1))
        const expected = step === 2 ? undefined : `{"id":${id},"n":${step}}`
        if (steps[id] !== step || value !== expected) throw new Error(`row ${id} in step ${step}`)
        steps[id] = step + 1
        if (++count === rowCount) break
      }
      expect(peakMiB()).toBeLessThan(500)
      offsetCount = await offsetCountOf(db, 't')
    }
  })

  test('a source whose PostgreSQL is frozen reports an unknown lag, and fails its check', async () => {
    const db = await create('CREATE TABLE t (id int PRIMARY KEY)')
    await db.source().reach('running')
    const statusOf = async (): Promise<unknown> => {
      const status = (await readConnectors(db.client)).find(({ name }) => name === db.name)
      return status && { ...connectorFinding(status), isLagKnown: status.lag !== null }
    }
    await expect.poll(statusOf, patiently).toMatchObject({ isOk: true, isLagKnown: true })
    const backends = await db.sql(
      `SELECT pid FROM pg_stat_activity WHERE application_name = 'sluice ${db.name}'`,
    )
    for (const [pid] of backends) process.kill(Number(pid), 'SIGSTOP')
    try {
      await expect.poll(statusOf, { timeout: 30_000 }).toMatchObject({
        isOk: false,
        isLagKnown: false,
        message: expect.stringContaining('has had no response from PostgreSQL') as unknown,
      })
    } finally {
      for (const [pid] of backends) process.kill(Number(pid), 'SIGCONT')
    }
    await expect.poll(statusOf, patiently).toMatchObject({ isOk: true, isLagKnown: true })
  })

  test('a standby replaces a frozen source, which repeats nothing when it resumes', async () => {
    const db = await create(
      'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0)',
    )
    const { child, output } = db.spawn(['source', db.name, '--table', 't'])
    await expect.poll(output, closely).toContain('is running')
    const standby = await db.source().reach('standby')
    child.kill('SIGSTOP')
    await db.sql('UPDATE t SET n = 1')
    await standby.reach('running')
    child.kill('SIGCONT')
    await expect.poll(output, closely).toContain('is a standby')
    await db.sql('UPDATE t SET n = 2')
    await expect
      .poll(async () => db.history(), patiently)
      .toMatchObject({ '{"id":1}': [{ n: 0 }, { n: 1 }, { n: 2 }] })
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
  })
})
