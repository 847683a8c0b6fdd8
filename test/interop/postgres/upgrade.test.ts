/** Connectors that a release started are killed, and this version continues from their positions. */
import { once } from 'node:events'
import { describe, expect, test } from 'vitest'
import { buildOf, releases } from '../../rolling/releases.ts'
import { isInterop, polling, usePipelines } from './pipeline.ts'

const large = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 200) i)"

const schema = `
  CREATE TABLE t (id bigint PRIMARY KEY, n int, body text, gone int);
  INSERT INTO t SELECT i, 0, ${large} || i, i FROM generate_series(1, 5) i;
  CREATE TABLE parted (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
  CREATE TABLE low PARTITION OF parted FOR VALUES FROM (0) TO (5);
  CREATE TABLE high PARTITION OF parted FOR VALUES FROM (5) TO (20);
  INSERT INTO parted SELECT generate_series(1, 9), 0;
  CREATE TABLE events (n int); ALTER TABLE events REPLICA IDENTITY FULL; INSERT INTO events VALUES (1), (1)`

const tables = ['t', 'parted', 'events']

describe.runIf(isInterop).each(releases)('connectors of $name', (release) => {
  const create = usePipelines()

  test.each(['row', 'debezium'] as const)(
    'continue without a snapshot, a gap or a duplicate, in the format %s',
    async (format) => {
      const db = await create(schema)
      const { command } = await buildOf(release)
      const lines = [
        `source ${db.name} --partitions 3 ${tables.map((name) => `--table ${name}`).join(' ')}`,
        ...tables.map(
          (name) =>
            `sink ${db.name}-${name} --topic ${db.topicOf(name)} --table ${name}_copy --create-table --mode ${name === 'events' ? 'insert' : 'upsert'}`,
        ),
      ].map((line) => `${line} --format ${format}`.split(' '))
      const expectEqual = async (): Promise<void> => {
        await db.expectEqual('(SELECT id, n, body FROM t)', '(SELECT id, n, body FROM t_copy)')
        await db.expectEqual('parted', 'parted_copy')
        await db.expectEqual('events', 'events_copy')
      }
      const [sourceLine = [], ...sinkLines] = lines
      const { child: source, output } = db.spawn(sourceLine, command)
      await expect.poll(output, polling).toContain('is running')
      const sinks = sinkLines.map((line) => db.spawn(line, command).child)
      await expectEqual()
      await db.sql('ALTER TABLE t DROP gone; UPDATE t SET n = 1 WHERE id = 1')
      await expectEqual()

      // The topics get records that the sinks have not read, and the slot changes that the source has not.
      for (const sink of sinks) if (sink.kill('SIGKILL')) await once(sink, 'exit')
      await db.sql('UPDATE t SET n = 2 WHERE id = 1; INSERT INTO events VALUES (2)')
      await expect.poll(async () => (await db.history())['{"id":"1"}'], polling).toHaveLength(3)
      if (source.kill('SIGKILL')) await once(source, 'exit')
      await db.sql(`UPDATE t SET n = 3 WHERE id = 1; UPDATE t SET id = 6 WHERE id = 2; DELETE FROM t WHERE id = 3;
        UPDATE parted SET id = 10 WHERE id = 1; INSERT INTO events VALUES (3)`)
      // A sink that read its topic again would undo this.
      await db.sql('UPDATE parted_copy SET n = -1 WHERE id = 9')

      for (const line of lines) db.spawn(line)
      await db.expectEqual(
        '(SELECT id, CASE id WHEN 9 THEN -1 ELSE n END FROM parted)',
        'parted_copy',
      )
      await db.sql('UPDATE parted SET n = 1 WHERE id = 9')
      await expectEqual()
      const counts = Object.entries(await db.history()).map(([key, values]) => [
        key,
        values.filter((value) => value !== null && Reflect.get(Object(value), 'op') !== 'd').length,
      ])
      expect(Object.fromEntries(counts)).toEqual({
        '{"id":"1"}': 4,
        ...Object.fromEntries([2, 3, 4, 5, 6].map((id) => [`{"id":"${id}"}`, 1])),
      })

      // These need the rows that the release wrote.
      await db.sql(
        'DROP TABLE low; ALTER TABLE t ADD gone int DEFAULT 7; UPDATE t SET n = 4 WHERE id = 4',
      )
      await expectEqual()
      const whole = await create('')
      whole.copy({ source: db.name, createTable: true })
      for (const table of tables) await whole.expectCopyOf(db, table)
    },
  )
})
