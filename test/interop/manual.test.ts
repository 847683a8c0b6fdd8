/**
 * Follows the shutdown recipe and the restore drill with real processes, and runs the recipes that need PostgreSQL. Only the
 * ports and the installation of the package differ from what a reader types. `npm run interop` runs it.
 */
import { once } from 'node:events'
import { type Pool } from 'pg'
import { describe, expect, test } from 'vitest'
import { type Client } from '../../src/app/sdk/index.ts'
import { runPostgresSource } from '../../src/features/postgres/sdk/index.ts'
import { TestCluster } from '../../src/testkit/index.ts'
import { freePort } from '../processes/free-port.ts'
import { blocksOf, importSnippet, shellLinesOf } from '../snippets.ts'
import { startTestPostgres } from './test-postgres.ts'
import { poolOf } from './postgres/outbox-fixture.ts'
import { isInstalled } from './external-programs.ts'
import { Project } from './manual-project.ts'

const patiently = { timeout: 120_000, interval: 500 }

describe.runIf(process.env['INTEROP'] === 'all')('the manual', () => {
  test('the service of the shutdown recipe exits with status 0 on SIGTERM', async () => {
    const project = new Project('docs/build/graceful-shutdown.md', await freePort())
    await project.run(['npx sluice cluster up --nodes 1'])
    const { child, output } = project.start('main.ts')
    const upload = async (): Promise<string> => project.run(['curl localhost:3000 --data cat.png'])
    await expect.poll(upload, patiently).toBe('')
    await expect.poll(output, patiently).toBe('cat.png\n')
    child.kill('SIGTERM')
    expect(await once(child, 'exit')).toEqual([0, null])
  })

  test('the restore drill brings back every record', async () => {
    const page = 'docs/operate/disaster-recovery.md'
    const printed = await new Project(page).run(shellLinesOf(page, 'openssl rand'))
    expect(new Set(printed.match(/^\d+$/gm)).size).toBe(1000)
  })

  test.runIf(isInstalled('pg_config', '--bindir'))(
    'an order from the outbox gets one receipt and is billed once, and one that was rolled back neither',
    async () => {
      const [outbox, idempotent] = ['docs/build/outbox.md', 'docs/build/idempotent-consumer.md']
      const { placeOrder, setUp } = await importSnippet<Recipes>(outbox, 'place-order.ts')
      const { runBilling } = await importSnippet<Recipes>(idempotent, 'billing.ts')
      const database = (await startTestPostgres()).url()
      const db = poolOf(database)
      await setUp(db)
      for (const sql of [outbox, idempotent].flatMap((page) => blocksOf(page, 'sql')))
        await db.query(sql)
      const id = await placeOrder(db, { id: 'a', customer: 'ann', cents: 300 })
      await placeOrder(db, { id: 'b', customer: 'ann', cents: 200 })
      // This order fails at its commit, after all inserts.
      await db.query('ALTER TABLE orders ADD UNIQUE (cents) DEFERRABLE INITIALLY DEFERRED')
      await expect(placeOrder(db, { id: 'c', customer: 'ann', cents: 200 })).rejects.toThrow(
        'duplicate key',
      )

      await using cluster = await TestCluster.start({ brokers: 1 })
      const client = cluster.client()
      await client.admin.createTopic('orders', { partitions: 1 })
      const receipts = await client.jobs('receipts', { retry: { attempts: 8 } })
      const stop = new AbortController()
      const { signal } = stop
      const running = [
        runPostgresSource(client, { name: 'outbox', database, outbox: true, signal }),
        runBilling(db, client, signal),
      ]
      await expect.poll(async () => (await receipts.get(id))?.state, patiently).toBe('waiting')
      // A consumer that crashes before its commit receives these again.
      const published = client.consumer({ from: 'earliest' }).subscribe('orders', { until: 'end' })
      for await (const { key, value, headers } of published)
        await client.producer().send('orders', { key, value, headers })
      await placeOrder(db, { id: 'd', customer: 'bob', cents: 700 })
      await expect
        .poll(
          async () => (await db.query<object>('SELECT * FROM balances ORDER BY 1')).rows,
          patiently,
        )
        .toEqual([
          { customer: 'ann', cents: '500' },
          { customer: 'bob', cents: '700' },
        ])
      await expect.poll(async () => (await receipts.counts()).waiting, patiently).toBe(3)
      stop.abort()
      await Promise.all(running)
    },
  )
})

interface Recipes {
  readonly setUp: (db: Pool) => Promise<void>
  readonly placeOrder: (db: Pool, order: object) => Promise<string>
  readonly runBilling: (db: Pool, client: Client, signal: AbortSignal) => Promise<void>
}
