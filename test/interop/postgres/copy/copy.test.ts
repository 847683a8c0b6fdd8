/**
 * A copy through a source and a sink only ever has states that the source's database had, and ends up equal to it.
 * `COPY_SEEDS=100-120` runs those seeds, and `COPY_SEEDS=fresh:200` that many new ones. Even seeds use the newest PostgreSQL.
 * `COPY_PLAN='{"disasters": []}'` replaces parts of each seed's plan. A seed that fails leaves its log in the temporary directory.
 */
// @module-tag release
import { writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Client } from '../../../../src/app/sdk/index.ts'
import { seededRandom } from '../../../../src/base/random.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../../../processes/temporary-cluster.ts'
import { seedsOf } from '../../../property/seeds.ts'
import { hasNewestPostgres, startTemporaryPostgres } from '../../apps/postgres.ts'
import { hasPostgres } from '../pipeline.ts'
import { Life } from './life.ts'
import { drawPlan, type Plan } from './plan.ts'

const seeds = seedsOf(process.env['COPY_SEEDS'] ?? '37,72')
const overrides = JSON.parse(process.env['COPY_PLAN'] ?? '{}') as Partial<Plan>
const settings = ['--fsync=off', '--max_prepared_transactions=2', '--shared_buffers=32MB']
const ignore = (): void => undefined

describe.runIf(hasPostgres)('a copy of a PostgreSQL database', () => {
  let running: TemporaryCluster
  let client: Client

  beforeAll(async () => {
    running = await startTemporaryCluster({
      nodeCount: 1,
      set: [longFetchTimeout, 'log.cleaner.backoff.ms=500'],
    })
    client = new Client({
      bootstrap: running.bootstrap,
      logger: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    })
  })

  afterAll(async () => {
    await client.close()
    await running[Symbol.asyncDispose]()
  })

  test.for(seeds)('equals its source: seed %i', async (seed, { skip }) => {
    const version = seed % 2 === 0 ? 'newest' : 'system'
    skip(version === 'newest' && !hasNewestPostgres())
    await using stack = new AsyncDisposableStack()
    // Most seeds restore, crash or replace a server, so each has its own.
    const start = async () =>
      stack.adopt(await startTemporaryPostgres({ version, settings }), async ({ stop }) => stop())
    const random = seededRandom(seed)
    const plan = drawPlan(random.fork('plan'), overrides)
    const servers = { running, client, source: await start(), target: await start() }
    const life = new Life(`seed${seed}`, random, plan, servers)
    try {
      await life.run()
    } catch (cause) {
      const log = join(tmpdir(), `sluice-copy-${seed}.log`)
      await writeFile(log, [JSON.stringify(plan), ...life.lines, String(cause)].join('\n'))
      expect.fail(`${String(cause)}\nSee ${log}`)
    }
  })
})
