/**
 * Compares a Sluice queue on one broker, which syncs before it acknowledges, with BullMQ on Redis. It also compares order
 * per key with no order. `load/jobs.ts` has the workloads.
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
import type { JobResult, JobSpec } from '../load/jobs.ts'
import { type Row, type Suite } from '../row.ts'

const packages = ['bullmq@6.9.14', 'ioredis@6.2.0']
const loadProgram = new URL('../load/jobs.ts', import.meta.url).pathname
const redisArgs = {
  'appendfsync always': ['--appendonly', 'yes', '--appendfsync', 'always'],
  // By default Redis only takes snapshots, so a crash loses the jobs since the last one.
  defaults: [],
} as const

type Side = 'unordered' | 'ordered' | keyof typeof redisArgs
type Target = Pick<JobSpec, 'server' | 'serverPids'>
/** The results of one round, by workload and side. */
type Round = ReadonlyMap<string, JobResult>

const plan: readonly (readonly [JobSpec['work'], readonly Side[]])[] = [
  ['flow', ['ordered', 'unordered', 'appendfsync always', 'defaults']],
  ['paced', ['unordered', 'appendfsync always', 'defaults']],
  ['fan-in', ['unordered', 'appendfsync always']],
  ['backlog', ['unordered', 'ordered']],
]

export const bullmqCases: readonly string[] = plan.map(([work]) => work)

/**
 * Each round runs the workloads in `names`, or all, on their sides. Every second round runs the sides in reverse. The
 * backlog alone needs no Redis.
 */
export function bullmq(roundCount: number, names: readonly string[]): Suite {
  const selected = plan.filter(([work]) => names.length === 0 || names.includes(work))
  const hasRedis = selected.some(([, sides]) => sides.includes('appendfsync always'))
  return async ({ isQuick }) => {
    const directory = hasRedis ? await installPackages(packages) : ''
    await using always = hasRedis
      ? await startRedis(redisArgs['appendfsync always'], directory)
      : undefined
    await using defaults = hasRedis ? await startRedis(redisArgs.defaults, directory) : undefined
    const { bootstrap, pids: serverPids, close } = await startSluiceServer(1)
    const sluice = (isOrdered: boolean): Target => ({
      server: { type: 'sluice', bootstrap, isOrdered },
      serverPids,
    })
    const targets = {
      unordered: sluice(false),
      ordered: sluice(true),
      'appendfsync always': always?.target,
      defaults: defaults?.target,
    }
    const timing = isQuick
      ? { warmUpSeconds: 0.5, seconds: 1, backlogCount: 60_000 }
      : { warmUpSeconds: 2, seconds: 3, backlogCount: 300_000 }
    const rounds: Round[] = []
    for (let index = 0; index < roundCount; index++) {
      const round = new Map<string, JobResult>()
      for (const [work, sides] of selected)
        for (const side of index % 2 === 0 ? sides : sides.toReversed()) {
          const result = await runJobs({
            ...present(targets[side], side),
            ...timing,
            // At 500 jobs/s, V8 compiles for about 25 s, and on two cores that delays the jobs.
            ...(work === 'paced' && !isQuick && { warmUpSeconds: 30 }),
            work,
            name: `jobs-${index}-${round.size}`,
          })
          process.stderr.write(`  ${work}, ${side}: ${Math.round(result.jobsPerSecond)} jobs/s\n`)
          round.set(`${work} ${side}`, result)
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
    work: JobSpec['work'],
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
  return [
    ...againstRedis,
    inFlows({ name: 'Jobs sent and run', unit: 'jobs/s', goal: 2 }, 'jobsPerSecond'),
    inFlows({ name: 'CPU time per job', unit: 'µs', isLowerBetter: true }, 'cpuMicros'),
    ordered('Jobs sent and run', 'flow'),
    ordered('Stored jobs run', 'backlog'),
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
