/**
 * Follows the shutdown recipe and the restore drill with real processes, and runs the recipes that need PostgreSQL. Only the
 * ports and the installation of the package differ from what a reader types. `npm run interop` runs it.
 */
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { type Client } from '../../src/app/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { freePort } from '../processes/free-port.ts'
import { blocksOf, importSnippet, shellLinesOf } from '../snippets.ts'
import { startTestPostgres } from './test-postgres.ts'
import { cachedDownload } from './download-cache.ts'
import { isInstalled, outputOf } from './external-programs.ts'
import { Project } from './manual-project.ts'

const patiently = { timeout: 120_000, interval: 500 }

describe.runIf(process.env['INTEROP'] === 'all')('the manual', () => {
  test('the service of the shutdown recipe exits with status 0 on SIGTERM', async () => {
    const project = new Project('docs/recipes/graceful-shutdown.md', await freePort())
    await project.run(['npx sluice cluster up --nodes 1', 'npx sluice topic create uploads'])
    const { child, output } = project.start('main.ts')
    const upload = async (): Promise<string> => project.run(['curl localhost:3000 --data cat.png'])
    await expect.poll(upload, patiently).toBe('')
    await expect.poll(output, patiently).toBe('cat.png\n')
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
  })

  test('the restore drill brings back every record', async () => {
    const page = 'docs/operations/disaster-recovery.md'
    const printed = await new Project(page).run(shellLinesOf(page, 'openssl rand'))
    expect(new Set(printed.match(/^\d+$/gm)).size).toBe(1000)
  })

  test.runIf(isInstalled('pg_config', '--bindir'))(
    'an order that the outbox publishes twice is billed once, and one that was rolled back never',
    async () => {
      const [outbox, idempotent] = ['docs/recipes/outbox.md', 'docs/recipes/idempotent-consumer.md']
      const { placeOrder } = await importSnippet<Recipes>(outbox, 'place-order.ts')
      const { runRelay } = await importSnippet<Recipes>(outbox, 'relay.ts')
      const { runBilling } = await importSnippet<Recipes>(idempotent, 'billing.ts')
      const db = await startDatabase()
      for (const sql of [outbox, idempotent].flatMap((page) => blocksOf(page, 'sql')))
        await db.query(sql)
      await using cluster = await TestCluster.start({ brokers: 1 })
      const client = cluster.client()
      await client.admin.createTopic('orders', { partitions: 1 })

      await placeOrder(db, 'a', 'ann', 300)
      await placeOrder(db, 'b', 'ann', 200)
      // This order fails at its commit, after both inserts.
      await db.query('ALTER TABLE orders ADD UNIQUE (cents) DEFERRABLE INITIALLY DEFERRED')
      await expect(placeOrder(db, 'c', 'ann', 200)).rejects.toThrow('duplicate key')

      const stop = new AbortController()
      const crashing: Database = {
        query: async (sql, values) =>
          sql.startsWith('DELETE') ? Promise.reject(new Error('crashed')) : db.query(sql, values),
      }
      await expect(runRelay(crashing, client, stop.signal)).rejects.toThrow('crashed')
      const running = [runRelay(db, client, stop.signal), runBilling(db, client, stop.signal)]
      await placeOrder(db, 'd', 'bob', 700)
      const rowsOf = async (sql: string): Promise<unknown> => (await db.query(sql)).rows
      await expect
        .poll(async () => rowsOf('SELECT * FROM balances ORDER BY customer'), patiently)
        .toEqual([
          { customer: 'ann', cents: '500' },
          { customer: 'bob', cents: '700' },
        ])
      await expect.poll(async () => rowsOf('SELECT * FROM outbox'), patiently).toEqual([])
      stop.abort()
      await Promise.all(running)

      const published: string[] = []
      const records = client.consumer({ from: 'earliest' }).subscribe('orders', { until: 'end' })
      for await (const { value } of records)
        published.push((JSON.parse(Buffer.from(value ?? []).toString()) as { id: string }).id)
      expect(published).toEqual(['a', 'b', 'a', 'b', 'd'])
    },
  )
})

interface Database {
  readonly query: (sql: string, values?: unknown) => Promise<{ readonly rows: unknown }>
}

interface Recipes {
  readonly placeOrder: (db: Database, id: string, customer: string, cents: number) => Promise<void>
  readonly runRelay: (db: Database, client: Client, signal: AbortSignal) => Promise<void>
  readonly runBilling: (db: Database, client: Client, signal: AbortSignal) => Promise<void>
}

/** Starts PostgreSQL for one test, and returns a pool of the `pg` package. */
async function startDatabase(): Promise<Database> {
  const driver = await cachedDownload('pg-8.23.1', async (cwd) => {
    writeFileSync(join(cwd, 'package.json'), '{}')
    const install = ['install', '--no-audit', '--no-fund', '--ignore-scripts', 'pg@8.23.1']
    await outputOf('npm', install, { cwd, limitMs: 280_000 })
  })
  const { port } = await startTestPostgres()
  const { Pool } = createRequire(join(driver, 'package.json'))('pg') as {
    readonly Pool: new (options: object) => Database & { readonly end: () => Promise<void> }
  }
  const pool = new Pool({ host: '127.0.0.1', port, user: 'postgres' })
  onTestFinished(async () => pool.end())
  return pool
}
