/** One pipeline from PostgreSQL to PostgreSQL. `interop/postgres` has the other cases, and the kills under load. */
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { awkwardTable } from '../interop/postgres/awkward-values.ts'
import { hasPostgres, polling, usePipelines } from '../interop/postgres/pipeline.ts'
import { sluice } from '../processes/command.ts'
import { WebApi } from '../processes/web-api.ts'

describe.runIf(hasPostgres)('with PostgreSQL', () => {
  const create = usePipelines()

  test('every value reaches the target exactly and once through a failover, and the connectors are reported and removed', async () => {
    const db = await create(awkwardTable)
    const { bootstrap, status } = db.servers.running
    const cli = async (line: string) => sluice(['--bootstrap', bootstrap, ...line.split(' ')])
    for (const setting of [
      "DateStyle = 'SQL, DMY'",
      "TimeZone = 'Asia/Kolkata'",
      'bytea_output = escape',
    ])
      await db.sql(`ALTER DATABASE ${db.name} SET ${setting}`)
    const active = db.spawn(['source', db.name, '--table', 't', '--partitions', '3'])
    await expect
      .poll(() => active.child.exitCode !== null || active.output().includes('is running'), polling)
      .toBe(true)
    expect(active.output()).toContain('is running')
    const standby = await db.source().reach('standby')
    const sink = db.sink()
    await db.expectEqual()

    await db.sql('UPDATE t SET id = id + 10')
    active.child.kill('SIGKILL')
    await once(active.child, 'exit')
    await db.sql("ALTER TABLE t ADD due date; UPDATE t SET due = '2024-01-02' WHERE id = 10")
    await db.expectEqual()
    const history = await db.history()
    const row = {
      bigint: '9223372036854775807',
      smallint: -32768,
      'boolean"s': [[true], [true]],
      'numeric(12,2)': '1.50',
      date: '2024-02-03',
      timestamptz: '2024-02-02T22:35:06.999999Z',
      bytea: '\\x',
      positive: 7,
    }
    expect(history['{"id":"0"}']).toMatchObject([row, null])
    expect(history['{"id":"10"}']).toMatchObject([row, { due: '2024-01-02' }])
    expect(Object.values(history).flat()).toHaveLength(19)
    expect(await db.sql('SELECT pg_typeof(id), pg_typeof(due) FROM copy LIMIT 1')).toEqual([
      ['bigint', 'date'],
    ])

    await db.sql("ALTER TABLE copy ADD CHECK (due < '2030-01-01'); TRUNCATE t")
    await db.expectEqual()
    await db.sql("INSERT INTO t (id, due) VALUES (1, '2031-01-01')")
    expect(await sink.ended).toContain('copy_due_check')
    const api = new WebApi(status.nodes[0]?.http ?? '')
    await expect
      .poll(async () => api.call('GET /connectors'), polling)
      .toMatchObject([
        { kind: 'sink', state: 'failed', ok: false },
        { kind: 'source', state: 'running', ok: true, lag: expect.any(Number) as unknown },
      ])
    expect((await cli('doctor')).stdout).toMatch(
      /db1-sink has failed.*copy_due_check.*db1 is running, with a lag/s,
    )

    await standby.stop()
    for (const name of ['db1', 'db1-sink'])
      expect(await cli(`connector remove ${name} --database ${db.url} --yes`)).toMatchObject({
        status: 0,
        stderr: '',
      })
    expect(
      await db.sql(
        'SELECT 1 FROM pg_replication_slots UNION SELECT 2 FROM pg_publication UNION SELECT 3 FROM sluice_offsets',
      ),
    ).toEqual([])
    await expect.poll(async () => (await cli('connector list --json')).stdout, polling).toBe('[]\n')
  })
})
