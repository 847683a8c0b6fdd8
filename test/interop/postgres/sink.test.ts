/** The PostgreSQL sink with each format, records that do not fit, and changes of its table and topic. */
import { describe, expect, test } from 'vitest'
import { serde, topic } from '../../../src/app/sdk/index.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

async function send(db: Pipeline, records: readonly (readonly [string, string?])[]): Promise<void> {
  await db.client.admin.createTopic(db.topicOf('t'), { partitions: 1, ifNotExists: true })
  await using producer = db.client.producer()
  await producer.sendMany(
    db.topicOf('t'),
    records.map(([key, value]) => ({ key, value })),
  )
}

const remedyOf = (message: string): string => message.split('run: ').at(-1) ?? ''

describe.runIf(isInterop)('the PostgreSQL sink', () => {
  const create = usePipelines()

  test('applies the writes of a key in order, and keeps only the defaulted columns that a record lacks', async () => {
    const db = await create(
      "CREATE TABLE copy (id text PRIMARY KEY, n bigint, note text, state text DEFAULT 'new', twice int GENERATED ALWAYS AS (2) STORED)",
    )
    await send(db, [
      ['007', '{"n":1,"note":"x","state":"paid"}'],
      ['b', '{"n":2,"state":"paid"}'],
      ['b'],
      ['c', '{}'],
      ['007', '{"n":9007199254740993,"twice":5}'],
      ['"b"', '{"n":3,"other":1}'],
      ['{"id":"c"}'],
    ])
    db.sink({ createTable: false, ignoreUnknownFields: true })
    await db.expectEqual(
      "(VALUES ('007', 9007199254740993, NULL, 'paid', 2), ('b', 3, NULL, 'new', 2))",
    )
  })

  test.each([
    ['int', '7', '007'],
    ['numeric', '1.0', '1'],
    ['uuid', 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'],
    ['timestamptz', '2024-01-01T00:00Z', '2024-01-01T00:00:00.000Z'],
  ])('deletes a row whose tombstone has another spelling of its %s key', async (type, id, key) => {
    const db = await create(`CREATE TABLE copy (id ${type} PRIMARY KEY)`)
    await send(db, [[key, JSON.stringify({ id })], [key]])
    db.sink()
    await db.expectEqual(
      '(SELECT 2, 0)',
      '(SELECT next_offset, (SELECT count(*) FROM copy) FROM sluice_offsets)',
    )
  })

  test('deletes no row of a table that inherits from its own', async () => {
    const db = await create(
      'CREATE TABLE copy (id int PRIMARY KEY); CREATE TABLE heir () INHERITS (copy); INSERT INTO heir VALUES (1)',
    )
    await send(db, [['1', '{}'], ['1'], ['2', '{}']])
    db.sink()
    await db.expectEqual('(VALUES (1), (2))')
  })

  test('widens a column with createTable, and otherwise stops instead of rounding its values', async () => {
    const db =
      await create(`CREATE TABLE t (id int PRIMARY KEY, n numeric(5,2), d date, s timestamp(0), r real);
      INSERT INTO t VALUES (1, 1.25, '2024-01-01', '2024-01-01', 0.1)`)
    await db.source().reach('running')
    let sink = db.sink()
    await db.expectEqual()
    await sink.stop()
    sink = db.sink({ createTable: false })
    db.sink({ name: `${db.name}-wide`, table: 'wide' })
    await expect.poll(async () => db.sql('TABLE wide').catch(() => []), polling).toHaveLength(1)
    await db.sql(`ALTER TABLE t ALTER n TYPE numeric(9,4), ALTER d TYPE timestamp, ALTER s TYPE timestamp, ALTER r TYPE float8;
      UPDATE t SET n = 1.2501, d = d + '1 hour', s = s + '1 ms', r = pi()`)
    for (const column of ['n', 'd', 's', 'r']) {
      await sink.reach('failed')
      const sql = remedyOf(await sink.ended)
      expect(sql).toContain(`ALTER "${column}" TYPE`)
      await db.sql(sql)
      sink = db.sink({ createTable: false })
    }
    await db.expectEqual()
    await db.expectEqual('t', 'wide')
  })

  test('stops at a record that does not fit, or dead-letters exactly those', async () => {
    const db = await create(
      'CREATE TABLE copy (id int PRIMARY KEY, s varchar(3) CHECK (s <> $$no$$), parent int REFERENCES copy DEFERRABLE INITIALLY DEFERRED)',
    )
    const misfits = [
      '{"s":"long"}',
      '{"s":"no"}',
      '{"s":"\\u0000"}',
      '{"s":"\\ud800"}',
      '{"id":50,"parent":99}',
      '{"id":1.5}',
      '{"id":null}',
      '{"other":1}',
      '{',
      '',
      '[1]',
      '\0\0\0\x7f\x7fx',
    ]
    await send(
      db,
      misfits.flatMap(
        (value, id) =>
          [
            [`${id}`, '{}'],
            [`${id}`, value],
            [`${id}`, '{"s":"ok"}'],
          ] as const,
      ),
    )
    expect(await db.sink({ createTable: false }).ended).toMatch(
      /at offset 1.*too long.*--dead-letter/,
    )
    expect(await db.sql('SELECT next_offset, id FROM sluice_offsets, copy')).toEqual([['1', 0]])
    await db.client.admin.createTopic('dead', { partitions: 1 })
    const sink = db.sink({
      createTable: false,
      deadLetter: 'dead',
      retry: { attempts: 2, backoff: { initialMs: 1, maxMs: 1 } },
    })
    await db.expectEqual(`(SELECT generate_series(0, ${misfits.length - 1}), 'ok', NULL)`)
    const dead: string[] = []
    for await (const { value } of db.client
      .consumer({ from: 'earliest' })
      .subscribe(topic('dead', { value: serde.string }), { until: 'end' }))
      dead.push(value)
    expect(dead).toEqual(misfits)
    await expect.poll(sink.status, polling).toMatchObject({ lag: 0, rejectedCount: misfits.length })
    await db.sql('ALTER TABLE copy ADD other int, DROP parent; TRUNCATE copy')
    await send(db, [['1', '{"other":2}']])
    await db.expectEqual('(VALUES (1, NULL, 2))')
  })

  test('treats names and values as data, and refills a table that was dropped', async () => {
    const db = await create('CREATE TABLE t ()')
    const odd = 'x" text); DROP TABLE t; --\'$1'
    const values = [
      { [odd]: odd, later: null },
      { ['é'.repeat(32)]: 1 },
      { xmin: 1 },
      { '': 1 },
      { later: [1] },
    ]
    await send(
      db,
      values.map((value) => ['', JSON.stringify(value)]),
    )
    const table = '"a""; DROP TABLE t"'
    db.sink({ table, mode: 'insert', onFailure: () => 'skip' })
    await db.expectEqual(`(VALUES ($v$${odd}$v$, NULL), (NULL, '[1]'))`, table)
    await db.sql(`DROP TABLE t, ${table}`)
    await send(db, [['', '{}']])
    await db.expectEqual('(SELECT 3)', `(SELECT count(*) FROM ${table})`)
  })

  const fields = {
    id: 'long',
    data: 'bytes',
    at: { type: 'long', logicalType: 'timestamp-micros' },
    tags: { type: 'array', items: 'string' },
    note: ['null', 'int'],
  }
  const common = { id: 9007199254740993n, data: Uint8Array.of(0, 255, 92), tags: ['a,b'] }
  const row =
    "9007199254740993, '\\x00ff5c'::bytea, '1970-01-01 00:00:01.000001Z'::timestamptz, ARRAY['a,b'], NULL"
  test.each([
    [
      'Avro',
      serde.avro(
        {
          type: 'record',
          name: 'R',
          fields: Object.entries(fields).map(([name, type]) => ({ name, type })),
        },
        { longs: 'bigint' },
      ),
      { ...common, at: 1_000_001n, note: null },
      row,
    ],
    [
      'Protobuf',
      serde.protobuf(
        'syntax = "proto3"; import "google/protobuf/timestamp.proto"; message R { int64 id = 1; bytes data = 2; google.protobuf.Timestamp at = 3; repeated string tags = 4; optional int32 note = 5; }',
      ),
      { ...common, at: { seconds: 1n, nanos: 1000 } },
      row,
    ],
    [
      'JSON Schema',
      serde.json(
        {
          type: 'object',
          properties: { id: { type: 'integer' }, note: { type: 'string' } },
        },
        { registry: true },
      ),
      { id: 1 },
      '1, NULL',
    ],
  ])('creates and fills its table from %s', async (_, format, value, expected) => {
    const db = await create('')
    await send(db, [])
    await db.client.producer().send(topic(db.topicOf('t'), { value: format }), { value })
    db.sink({ key: ['id'] })
    await db.expectEqual(`(SELECT ${expected})`)
    expect(await db.sql('SELECT pg_typeof(id) FROM copy')).toEqual([['bigint']])
  })

  test('skips no record for an error that affects all, and names the SQL that fixes it', async () => {
    const db = await create('CREATE ROLE writer LOGIN; CREATE TABLE copy (a int, b int)')
    await send(db, [['{"a":1,"b":2}', '{}'], ['{"a":1,"b":3}', '{}'], ['{"a":1,"b":2}']])
    const options = {
      database: db.url.replace('postgres@', 'writer@'),
      key: ['a', 'b'],
      onFailure: () => 'skip' as const,
    }
    for (const expected of ['sluice_offsets', 'UNIQUE INDEX', 'ON public.copy TO']) {
      const sql = remedyOf(await db.sink(options).ended)
      expect(sql).toContain(expected)
      await db.sql(sql)
    }
    db.sink(options)
    await db.expectEqual('(SELECT 1, 3)')
  })

  test('stops if compaction has removed an unread tombstone, but not for a long pause alone', async () => {
    const db = await create(
      'CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 0), (2, 0)',
    )
    const { admin } = db.client
    const name = db.topicOf('t')
    const config = { 'cleanup.policy': 'compact', 'delete.retention.ms': '1', 'segment.ms': '50' }
    await admin.createTopic(name, {
      partitions: 1,
      config: { ...config, 'min.cleanable.dirty.ratio': '0', 'min.compaction.lag.ms': '3600000' },
    })
    await db.source().reach('running')
    for (const older of [
      'ALTER TABLE sluice_offsets DROP complete_at_ms, DROP delete_retention_ms, DROP target_id, DROP definition',
      'ALTER TABLE sluice_offsets DROP target_id, DROP definition',
      '',
    ]) {
      await db.sql('UPDATE t SET n = n + 1')
      const sink = db.sink()
      await db.expectEqual()
      await sink.stop()
      await db.sql(older)
    }
    await db.sql('DELETE FROM t WHERE id = 1')
    await admin.alterConfig({ type: 'topic', name }, { 'min.compaction.lag.ms': '0' })
    await expect
      .poll(async () => {
        await db.sql('UPDATE t SET n = n + 1')
        return Object.keys(await db.history())
      }, polling)
      .toEqual(['{"id":2}'])
    // Neither a restart nor a longer retention brings the tombstone back.
    await db.sink({ onFailure: () => 'skip' }).reach('failed')
    await admin.alterConfig({ type: 'topic', name }, { 'delete.retention.ms': '3600000' })
    const error = await (await db.sink().reach('failed')).ended
    expect(error).toContain('may keep deleted rows')
    await db.sql(remedyOf(error))
    db.sink()
    await db.expectEqual()
  })

  test('keeps no row whose offset it could not store, and so inserts each record once', async () => {
    const db = await create('CREATE TABLE copy (n int)')
    await db.client.admin.createTopic(db.topicOf('t'), { partitions: 3 })
    const write = async (first: number): Promise<void> => {
      await using producer = db.client.producer()
      for (const partition of [0, 1, 2])
        await producer.send(db.topicOf('t'), { partition, value: `{"n":${first + partition}}` })
    }
    await write(1)
    const first = db.sink({ mode: 'insert' })
    await db.expectEqual('(SELECT generate_series(1, 3))')
    await db.sql('ALTER TABLE sluice_offsets ADD CONSTRAINT stuck CHECK (next_offset < 2)')
    await write(4)
    expect(await first.ended).toContain('stuck')
    expect(await db.sql('SELECT n FROM copy ORDER BY n')).toEqual([[1], [2], [3]])
    await db.sql('ALTER TABLE sluice_offsets DROP CONSTRAINT stuck')
    db.sink({ mode: 'insert' })
    await db.expectEqual('(SELECT generate_series(1, 6))')
  })

  test('stops if its topic lost unread records or was recreated', async () => {
    const db = await create('CREATE TABLE copy (id int PRIMARY KEY)')
    await send(db, [['1', '{}']])
    const first = db.sink()
    await db.expectEqual('(SELECT 1)')
    await first.stop()
    await send(db, [
      ['2', '{}'],
      ['3', '{}'],
    ])
    await db.client.admin.deleteRecords(db.topicOf('t'), [{ partition: 0, before: 2 }])
    await db.sql(remedyOf(await db.sink().ended))
    const second = db.sink()
    await db.expectEqual('(VALUES (1), (3))')
    await db.client.admin.deleteTopic(db.topicOf('t'))
    await send(db, [['4', '{}']])
    expect(await second.ended).toContain(db.topicOf('t'))
    await db.sql(remedyOf(await db.sink().ended))
    db.sink()
    await db.expectEqual('(VALUES (1), (3), (4))')
  })
})
