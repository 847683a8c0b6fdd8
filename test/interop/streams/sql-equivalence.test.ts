/**
 * Streams queries over 20,000 real flights (vega-datasets) equal the same SQL in PostgreSQL, on real nodes and six
 * partitions, while instances are killed or upgraded.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, onTestFinished, test } from 'vitest'
import { Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { collect } from '../../integration/features/streams/instances.ts'
import { sluice } from '../../processes/command.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { buildOf, lastRelease, thisBuild } from '../../rolling/releases.ts'
import { isInstalled } from '../external-programs.ts'
import { startTestPostgres } from '../test-postgres.ts'

const isEnabled = process.env['INTEROP'] === 'all' && isInstalled('pg_config', '--bindir')
const polling = { timeout: 180_000, interval: 200 }
const limitMs = 400_000
const text = { key: serde.string, value: serde.string }
const day = 86_400_000

const queries = {
  ids: 'select id from flights union all select -1',
  daily: `select origin, at - at % ${day}, count(*) from flights group by 1, 2`,
  peaks: `select left(origin, 1), d / 7 * 7 * ${day}, max(n)
    from (select origin, at / ${day} as d, count(*) as n from flights group by 1, 2) daily group by 1, 2`,
  sessions: `select origin, min(at), count(*) from (
      select *, count(*) filter (where gap > 6 * 3600000) over (partition by origin order by at) as session
      from (select *, at - lag(at) over (partition by origin order by at) as gap from flights) gaps
    ) numbered group by origin, session`,
  connections: `select a.id, coalesce(b.id, -1) from flights a
    left join flights b on b.origin = a.destination and b.at between a.at and a.at + 3600000`,
  states: `select state, (at / ${day} - back) * ${day}, count(*)
    from flights join airports on iata = origin, generate_series(0, 6) back group by 1, 2`,
}

async function setUp(nodeCount: number, work: string, names: readonly (keyof typeof queries)[]) {
  const read = (name: string) =>
    readFileSync(`${thisBuild.root}/node_modules/vega-datasets/data/${name}`, 'utf8')
  const rows = JSON.parse(read('flights-20k.json')) as { readonly date: string }[]
  const flights = rows.map((row, id) => ({ ...row, id, at: Date.parse(`${row.date} UTC`) }))
  const postgres = await startTestPostgres()
  await postgres.execute(`
    create table flights as select * from json_to_recordset('${JSON.stringify(flights)}')
      as (id int, at bigint, origin text, destination text);
    create table airports (iata text, name text, city text, state text, country text, lat text, lon text);
    copy airports from stdin csv header;\n${read('airports.csv')}`)
  const expected: string[] = []
  for (const name of names)
    for (const row of await postgres.query(queries[name])) expected.push(`${name} ${row}`)
  const cluster = await startTemporaryCluster({ nodeCount })
  const { bootstrap } = cluster
  const client = new Client({ bootstrap })
  onTestFinished(async () => {
    await client.close()
    await cluster[Symbol.asyncDispose]()
  })
  for (const name of ['flights', 'airports', 'results'])
    await client.admin.createTopic(name, { partitions: 6, config: { 'retention.ms': '-1' } })
  const producer = client.producer()
  const send = async (name: string, values: readonly string[]): Promise<void> => {
    await producer.sendMany(
      topic(name, text),
      values.map((value) => ({ key: value, value })),
    )
    await producer.flush()
  }
  await send('airports', await postgres.query('select iata, state from airports'))
  const output = collect(client, topic('results', text))
  // A flight of the next year closes all windows.
  const lines = [...flights, { id: -1, at: Date.UTC(2002, 0), origin: '-', destination: '+' }].map(
    (flight) => JSON.stringify(flight),
  )
  return {
    write: async (from: number, to: number) => send('flights', lines.slice(from, to)),
    awaitOutput: async (count: number) =>
      expect.poll(() => output.length, polling).toBeGreaterThanOrEqual(count),
    describe: async () =>
      (await sluice(['streams', 'describe', 'air', '--bootstrap', bootstrap])).stderr,
    /** Starts an instance, and returns a function that stops it. */
    start: async (root = thisBuild.root) => {
      const program = fileURLToPath(new URL('flight-queries.ts', import.meta.url))
      const child = spawn(process.execPath, [program, root, bootstrap, work], {
        stdio: ['ignore', 'pipe', 'inherit'],
      })
      const exited = once(child, 'exit')
      const stop = async (signal: NodeJS.Signals): Promise<void> => {
        child.kill(signal)
        await exited
      }
      onTestFinished(async () => stop('SIGKILL'))
      await Promise.race([once(child.stdout, 'data'), exited])
      expect(child.exitCode).toBeNull()
      return stop
    },
    compare: async (): Promise<void> => {
      await expect.poll(() => output.length, polling).toBeGreaterThanOrEqual(expected.length)
      expect(output.map(({ key, value }) => `${key} ${value}`).sort()).toEqual(expected.sort())
      expect(output.flatMap(({ headers }) => headers)).toEqual([])
    },
  }
}

test.runIf(isEnabled)(
  'five queries equal their SQL although instances are killed',
  async () => {
    const run = await setUp(3, 'queries', ['daily', 'peaks', 'sessions', 'connections', 'states'])
    await run.write(0, 12_000)
    const [stopFirst, stopSecond] = await Promise.all([run.start(), run.start()])
    await run.awaitOutput(1)
    await stopFirst('SIGKILL')
    await run.start()
    await run.awaitOutput(15_000)
    await run.write(12_000, Infinity)
    await stopSecond('SIGKILL')
    await run.compare()
    expect(await run.describe()).toMatch(/connections-left: 0 late, 0 dropped, \d+ unmatched/)
  },
  limitMs,
)

test.runIf(isEnabled)(
  'a rolling upgrade from the last release keeps the state',
  async () => {
    const { root } = await buildOf(lastRelease)
    const run = await setUp(1, 'upgrade', ['ids', 'daily'])
    const [stopFirst, stopSecond] = await Promise.all([run.start(root), run.start(root)])
    await run.write(0, 5000)
    await run.awaitOutput(1)
    await stopFirst('SIGTERM')
    await run.start()
    await run.write(5000, 10_000)
    await run.awaitOutput(10_000)
    await run.write(10_000, 15_000)
    await stopSecond('SIGKILL')
    await run.start()
    await run.write(15_000, Infinity)
    await run.compare()
    expect(await run.describe()).toContain('flights is at 2002-01-01')
  },
  limitMs,
)
