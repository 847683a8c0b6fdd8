/**
 * Compares the outbox with pg-boss on one PostgreSQL server, from the application's transaction to the job's handler.
 * Sluice has one broker, which syncs before it acknowledges. `load/outbox.ts` has the workload.
 */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { startTemporaryPostgres } from '../../interop/apps/postgres.ts'
import { rowOf } from '../alternate.ts'
import { installPackages, run } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { startSluiceServer } from '../cluster-pair.ts'
import type { OutboxResult, OutboxSpec } from '../load/outbox.ts'
import { type Suite } from '../row.ts'

const loadProgram = new URL('../load/outbox.ts', import.meta.url).pathname

/** Each run has a new database. Every second round runs the sides in reverse. */
export function pgBoss(roundCount: number): Suite {
  return async ({ isQuick }) => {
    const directory = await installPackages(['pg-boss@12.45.0'])
    const postgres = await startTemporaryPostgres({ settings: ['--wal_level=replica'] })
    const stop = registerCleanup(postgres.stop)
    const postmasterPid = Number.parseInt(
      await readFile(join(postgres.dataDir, 'postmaster.pid'), 'utf8'),
    )
    const { bootstrap, pids, close } = await startSluiceServer(1)
    const queues = {
      ours: { type: 'sluice', bootstrap, pids },
      theirs: { type: 'pg-boss', directory },
    } as const
    const timing = isQuick ? { warmUpSeconds: 1, seconds: 2 } : { warmUpSeconds: 5, seconds: 5 }
    const rounds: Partial<Record<keyof typeof queues, OutboxResult>>[] = []
    for (let index = 0; index < roundCount; index++) {
      const sides = ['ours', 'theirs'] as const
      rounds.push({})
      for (const side of index % 2 === 0 ? sides : sides.toReversed()) {
        const name = `${side}${index}`
        await postgres.execute(`CREATE DATABASE ${name}`)
        const database = postgres.url(name)
        const result = await runLoad({
          queue: queues[side],
          name,
          database,
          postmasterPid,
          ...timing,
        })
        process.stderr.write(`  ${queues[side].type}: ${Math.round(result.jobsPerSecond)} jobs/s\n`)
        rounds[index] = { ...rounds[index], [side]: result }
        await postgres.execute(`DROP DATABASE ${name} WITH (FORCE)`)
      }
    }
    await Promise.all([close(), stop()])
    const pairsOf = (field: keyof OutboxResult) =>
      rounds.map(({ ours, theirs }) => ({
        ours: ours?.[field] ?? NaN,
        theirs: theirs?.[field] ?? NaN,
      }))
    return [
      rowOf(
        { name: 'Jobs added in a transaction and run, vs pg-boss', unit: 'jobs/s', goal: 2 },
        pairsOf('jobsPerSecond'),
      ),
      rowOf(
        { name: 'CPU time per job, all processes, vs pg-boss', unit: 'µs', isLowerBetter: true },
        pairsOf('cpuMicros'),
      ),
    ]
  }
}

async function runLoad(spec: OutboxSpec): Promise<OutboxResult> {
  const options = { limitSeconds: 120, what: `the workload of ${spec.queue.type}` }
  const { stdout } = await run(process.execPath, [loadProgram, JSON.stringify(spec)], options)
  return JSON.parse(stdout) as OutboxResult // decoder: trusted output of the load generator
}
