/**
 * Debezium and a source capture the same tables. `asDocumented` applies each difference that the manual lists to
 * Debezium's records, and what remains must be equal.
 */
import { spawn } from 'node:child_process'
import { dirname } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { serde, topic } from '../../../src/app/sdk/index.ts'
import { stopChild } from '../../bench/child.ts'
import { createConnector, startWorker } from '../apps/debezium.ts'
import { isInterop, type Pipeline, polling, usePipelines } from './pipeline.ts'

type Fields = Readonly<Record<string, unknown>>

interface Envelope extends Fields {
  readonly op: string
  readonly before: Fields | null
  readonly source: Fields
}

interface Change {
  readonly key: string | undefined
  readonly value: Envelope | undefined
  readonly headers: Fields
}

const identities = { keyed: 'DEFAULT', whole: 'FULL', keyless: 'FULL' }
const tables = Object.keys(identities)
const times = ['ts_ms', 'ts_us', 'ts_ns']

async function changesOf({ client }: Pipeline, name: string): Promise<Change[]> {
  await using consumer = client.consumer({ from: 'earliest' })
  const handle = topic(name, { key: serde.string, value: serde.nullable(serde.json<Envelope>()) })
  const changes: Change[] = []
  for await (const { key, value, headers } of consumer.subscribe(handle, { until: 'end' })) {
    const texts = headers.map((one) => [one.name, Buffer.from(one.value ?? []).toString()] as const)
    changes.push({ key, value, headers: Object.fromEntries(texts) })
  }
  return changes
}

function without(fields: Fields, pattern: RegExp): Fields {
  return Object.fromEntries(Object.entries(fields).filter(([name]) => !pattern.test(name)))
}

function anyNumbers(names: readonly string[]): Fields {
  return Object.fromEntries(names.map((name) => [name, expect.any(Number)]))
}

function sourceAsDocumented({ op, source }: Envelope, name: string): Fields {
  const hasOwnLsn = op === 'r' || op === 't'
  const lsn = hasOwnLsn ? '\\d+' : String(source['lsn'])
  return {
    ...without(source, /^(version|origin|origin_lsn)$/),
    name,
    sequence: expect.stringMatching(`^\\["\\d+","${lsn}"\\]$`),
    ...(hasOwnLsn && anyNumbers(['lsn'])),
    ...(op === 'r' && { ...anyNumbers(times), snapshot: 'true', txId: null }),
  }
}

function asDocumented(changes: readonly Change[], table: string, name: string): unknown[] {
  const keys = new Set<string | undefined>()
  return changes.flatMap(({ key, value, headers: all }): unknown[] => {
    const headers = without(all, /^__debezium\.context\./)
    if (value === undefined)
      return keys.delete(key) && key !== undefined ? [{ key, value, headers }] : []
    const envelope = { ...value, ...anyNumbers(times), source: sourceAsDocumented(value, name) }
    if (value.op === 't' && table !== 'keyless')
      return [...keys].flatMap((one = '') => [
        { key: one, value: { ...envelope, op: 'd', before: JSON.parse(one) as Fields }, headers },
        { key: one, value: undefined, headers },
      ])
    keys.add(key)
    const before = table === 'keyed' ? value.before && { id: value.before['id'] } : value.before
    return [{ key, value: { ...envelope, before }, headers }]
  })
}

function byKey(changes: readonly unknown[]): unknown {
  return Map.groupBy(changes, (change) => String(Reflect.get(Object(change), 'key')))
}

describe.runIf(isInterop)("Debezium's envelope", () => {
  const create = usePipelines()

  test('differs from that of Debezium only as the manual says', async () => {
    const db = await create(
      Object.entries(identities)
        .map(
          ([table, identity]) =>
            `CREATE TABLE ${table} (id int ${table === 'keyless' ? '' : 'PRIMARY KEY'}, n int NOT NULL, s text, b boolean);
            ALTER TABLE ${table} REPLICA IDENTITY ${identity}; INSERT INTO ${table} VALUES (1, 1, 'é"', true), (2, 2, NULL, NULL), (3, 3, '', false);`,
        )
        .join(''),
    )
    const { postgres, running } = db.servers
    const worker = await startWorker(
      {
        dir: dirname(postgres.dataDir),
        bootstrap: running.bootstrap,
        spawn: (_, [program = '', ...args]) => {
          const child = spawn(program, args, { stdio: 'ignore' })
          onTestFinished(async () => stopChild(child))
        },
      },
      1,
    )
    await createConnector(worker, postgres.port, {
      'database.dbname': db.name,
      'skipped.operations': 'none',
      'topic.creation.default.partitions': 1,
      'topic.creation.default.replication.factor': 1,
    })
    await db.source({ format: 'debezium', partitions: 1, tables }).reach('running')
    const snapshotOf = async (name: string) => changesOf(db, name).catch(() => [])
    for (const name of tables.flatMap((table) => [db.topicOf(table), `shop.public.${table}`]))
      await expect
        .poll(async () => snapshotOf(name), { ...polling, timeout: 300_000 })
        .toHaveLength(3)

    for (const table of tables) {
      await db.sql(
        `INSERT INTO ${table} VALUES (4, 4, 'd'); UPDATE ${table} SET n = 5 WHERE id = 1`,
      )
      await db.sql(`UPDATE ${table} SET id = 6 WHERE id = 2`)
      await db.sql(`DELETE FROM ${table} WHERE id = 3`)
      await db.sql(`TRUNCATE ${table}`)
    }
    for (const table of tables) {
      const theirs = async () => changesOf(db, `shop.public.${table}`)
      await expect.poll(async () => (await theirs()).at(-1)?.value?.op, polling).toBe('t')
      await expect
        .poll(async () => byKey(await changesOf(db, db.topicOf(table))), polling)
        .toEqual(byKey(asDocumented(await theirs(), table, db.name)))
    }
  })
})
