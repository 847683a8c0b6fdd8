/**
 * Compares a Sluice queue on one broker, which syncs before it acknowledges, with BullMQ on Redis. It also compares order,
 * batches and limits per key with plain jobs. `load/jobs.ts` has the workloads.
 */
import { spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { present } from '../../../src/base/assert.ts'
import { freePort } from '../../processes/free-port.ts'
import { type Metric, rowOf } from '../alternate.ts'
import { installPackages, run, stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { startSluiceServer } from '../cluster-pair.ts'
import type { JobMode, JobResult, JobSpec } from '../load/jobs.ts'
import { type Row, type Suite } from '../row.ts'

const packages = ['bullmq@6.9.14', 'ioredis@6.2.0']
const loadProgram = new URL('../load/jobs.ts', import.meta.url).pathname
const redisArgs = {
  'appendfsync always': ['--appendonly', 'yes', '--appendfsync', 'always'],
  // By default Redis only takes snapshots, so a crash loses the jobs since the last one.
  defaults: [],
} as const

type Side = JobMode | keyof typeof redisArgs
type Target = Pick<JobSpec, 'server' | 'serverPids'>
/** The results of one round, by case and side. */
type Round = ReadonlyMap<string, JobResult>

/** The cases: a name, a workload and its sides. */
const plan: readonly (readonly [string, JobSpec['work'], readonly Side[]])[] = [
  ['flow', 'flow', ['ordered', 'unordered', 'appendfsync always', 'defaults']],
  ['paced', 'paced', ['unordered', 'appendfsync always', 'defaults']],
  ['fan-in', 'fan-in', ['unordered', 'appendfsync always']],
  ['backlog', 'backlog', ['unordered', 'ordered']],
  ['batches', 'flow', ['batches', 'unordered']],
  ['keys', 'flow', ['concurrency per key', 'rate per key', 'unordered']],
  ['stored-keys', 'backlog', ['concurrency per key', 'unordered']],
  ['busy-key', 'paced', ['busy', 'rate per key']],
]

export const bullmqCases: readonly string[] = plan.map(([name]) => name)

/**
 * Each round runs the cases in `names`, or all, on their sides. Every second round runs the sides in reverse. Only
 * `flow`, `paced` and `fan-in` need Redis.
 */
export function bullmq(roundCount: number, names: readonly string[]): Suite {
  const selected = plan.filter(([name]) => names.length === 0 || names.includes(name))
  const hasRedis = selected.some(([, , sides]) => sides.includes('appendfsync always'))
  return async ({ isQuick }) => {
    const directory = hasRedis ? await installPackages(packages) : ''
    await using always = hasRedis
      ? await startRedis(redisArgs['appendfsync always'], directory)
      : undefined
    await using defaults = hasRedis ? await startRedis(redisArgs.defaults, directory) : undefined
    const { bootstrap, pids: serverPids, close } = await startSluiceServer(1)
    const targetOf = (side: Side): Target | undefined => {
      if (side === 'appendfsync always') return always?.target
      if (side === 'defaults') return defaults?.target
      return { server: { type: 'sluice', bootstrap, mode: side }, serverPids }
    }
    const timing = isQuick
      ? { warmUpSeconds: 0.5, seconds: 1, backlogCount: 60_000 }
      : { warmUpSeconds: 2, seconds: 3, backlogCount: 300_000 }
    const rounds: Round[] = []
    for (let index = 0; index < roundCount; index++) {
      const round = new Map<string, JobResult>()
      for (const [name, work, sides] of selected)
        for (const side of index % 2 === 0 ? sides : sides.toReversed()) {
          const result = await runJobs({
            ...present(targetOf(side), side),
            ...timing,
            // At 500 jobs/s, V8 compiles for about 25 s, and on two cores that delays the jobs.
            ...(work === 'paced' && !isQuick && { warmUpSeconds: 30 }),
            // Both sides of flows run far more code, which V8 still compiles after a few seconds.
            ...(work === 'fan-in' && !isQuick && { warmUpSeconds: 12 }),
            work,
            name: `jobs-${index}-${round.size}`,
          })
          process.stderr.write(`  ${name}, ${side}: ${Math.round(result.jobsPerSecond)} jobs/s\n`)
          round.set(`${name} ${side}`, result)
        }
      rounds.push(round)
    }
    await close()
    return rowsOf(rounds).filter(({ value }) => !Number.isNaN(value))
  }
}

function rowsOf(rounds: readonly Round[]): readonly Row[] {
  const row = (
    metric: Metric,
    field: keyof JobResult,
    work: string,
    [ours, theirs]: readonly [Side, Side],
  ): Row =>
    rowOf(
      metric,
      rounds.map((round) => ({
        ours: round.get(`${work} ${ours}`)?.[field] ?? NaN,
        theirs: round.get(`${work} ${theirs}`)?.[field] ?? NaN,
      })),
    )
  const againstRedis = (['appendfsync always', 'defaults'] as const).flatMap((side) => {
    const [versus, sides] = [`vs BullMQ on Redis with ${side}`, ['unordered', side] as const]
    const cost = (name: string, unit: string): Metric => ({
      name: `${name}, ${versus}`,
      unit,
      isLowerBetter: true,
    })
    return [
      row(
        { name: `Jobs sent and run, ${versus}`, unit: 'jobs/s', goal: side === 'defaults' ? 3 : 5 },
        'jobsPerSecond',
        'flow',
        sides,
      ),
      row(cost('CPU time per job, client and server', 'µs'), 'cpuMicros', 'flow', sides),
      row(cost('Send to start at 500 jobs/s, p50', 'ms'), 'p50Ms', 'paced', sides),
      row(cost('Send to start at 500 jobs/s, p99', 'ms'), 'p99Ms', 'paced', sides),
    ]
  })
  const inFlows = (metric: Metric, field: keyof JobResult): Row =>
    row(
      {
        ...metric,
        name: `${metric.name} in flows of 10 children, vs BullMQ on Redis with appendfsync always`,
      },
      field,
      'fan-in',
      ['unordered', 'appendfsync always'],
    )
  const ordered = (name: string, work: JobSpec['work']): Row =>
    row(
      { name: `${name} in order over 10,000 keys, vs unordered`, unit: 'jobs/s', goal: 0.5 },
      'jobsPerSecond',
      work,
      ['ordered', 'unordered'],
    )
  const againstPlain = (name: string, work: string, side: Side): Row =>
    row({ name: `${name}, vs plain jobs`, unit: 'jobs/s' }, 'jobsPerSecond', work, [
      side,
      'unordered',
    ])
  return [
    ...againstRedis,
    inFlows({ name: 'Jobs sent and run', unit: 'jobs/s', goal: 2 }, 'jobsPerSecond'),
    inFlows({ name: 'CPU time per job', unit: 'µs', isLowerBetter: true }, 'cpuMicros'),
    ordered('Jobs sent and run', 'flow'),
    ordered('Stored jobs run', 'backlog'),
    againstPlain('Jobs sent and run in batches of 100', 'batches', 'batches'),
    againstPlain(
      'Jobs sent and run with a concurrency for each of 10,000 keys',
      'keys',
      'concurrency per key',
    ),
    againstPlain('Jobs sent and run with a rate for each of 10,000 keys', 'keys', 'rate per key'),
    againstPlain(
      'Stored jobs run with a concurrency for each of 10,000 keys',
      'stored-keys',
      'concurrency per key',
    ),
    ...(['p50', 'p99'] as const).map((rank) =>
      row(
        {
          name: `Send to start behind a million jobs of one key, ${rank}, vs none`,
          unit: 'ms',
          isLowerBetter: true,
        },
        `${rank}Ms`,
        'busy-key',
        ['busy', 'rate per key'],
      ),
    ),
  ]
}

async function runJobs(spec: JobSpec): Promise<JobResult> {
  await run('sync', [], { limitSeconds: 120, what: 'sync' })
  const options = { limitSeconds: 120, what: `the ${spec.work} workload of ${spec.server.type}` }
  const { stdout } = await run(process.execPath, [loadProgram, JSON.stringify(spec)], options)
  return JSON.parse(stdout) as JobResult // decoder: trusted output of the load generator
}

/** Starts `redis-server` on loopback, with its files in a temporary directory. */
async function startRedis(
  args: readonly string[],
  directory: string,
): Promise<AsyncDisposable & { readonly target: Target }> {
  const [port, data] = [await freePort(), await mkdtemp(join(tmpdir(), 'sluice-bench-redis-'))]
  const child = spawn(
    'redis-server',
    ['--bind', '127.0.0.1', '--port', String(port), '--dir', data, ...args],
    {
      stdio: ['ignore', 'pipe', 'inherit'],
    },
  )
  const stop = registerCleanup(async () => {
    await stopChild(child)
    await rm(data, { recursive: true, force: true })
  })
  await new Promise<void>((resolve, reject) => {
    let output = ''
    child.stdout.on('data', (chunk: Buffer) => {
      output += chunk.toString()
      if (output.includes('Ready to accept connections')) resolve()
    })
    child.on('exit', () => {
      reject(new Error(`redis-server has exited:\n${output}`))
    })
    child.on('error', (cause) => {
      reject(
        new Error('redis-server cannot be started. On Debian: apt-get install redis-server', {
          cause,
        }),
      )
    })
  })
  const target = {
    server: { type: 'bullmq', port, directory },
    serverPids: [child.pid ?? 0],
  } as const
  return { target, [Symbol.asyncDispose]: stop }
}
