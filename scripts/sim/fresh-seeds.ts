/**
 * `npm run sim -- --fresh`: runs seeds that have never been run before, on all cores, and continues after a failure.
 * Seeds count up from the current time in hundredths of a millisecond. No machine runs seeds that fast, so the next
 * invocation starts above the seeds of this one.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { type Scenario } from '../../test/sim/scenarios/scenarios.ts'
import { type SeedReport, type SeedTask } from './seed-worker.ts'

export interface FreshOptions {
  readonly scenarios: readonly Scenario[]
  /** No seed starts after this many minutes. */
  readonly minutes: number
  /** Maximum number of seeds per scenario. */
  readonly seedCount: number
  /** No seed starts after this signal aborts. */
  readonly signal: AbortSignal
  readonly print: (line: string) => void
}

interface ScenarioProgress {
  readonly scenario: Scenario
  startedCount: number
  endedCount: number
  eventCount: number
  failedCount: number
  /** Time spent on this scenario, summed over all workers. */
  ms: number
}

/** Most seeds take seconds, and a simulated year takes minutes on a busy host. A seed that takes this long is stuck in an infinite loop. */
const seedMsMax = 1_800_000

/** A progress line is printed after this many seeds. */
const progressSeedCount = 500

/**
 * V8 flags that save time: a larger heap, because most objects die young, and no bytecode flushing, because the code
 * for rare faults stays unused for many seeds.
 */
const execArgv = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
  '--initial-old-space-size=1500',
  '--no-flush-bytecode',
  ...process.execArgv,
]

/** Gives every scenario an equal share of the time. Resolves to the number of seeds that violated an invariant. */
export async function runFreshSeeds(options: FreshOptions): Promise<number> {
  const { print, seedCount, minutes, signal } = options
  const startedAtMs = performance.now()
  const firstSeed = Date.now() * 100
  const progresses = options.scenarios.map((scenario): ScenarioProgress => {
    return { scenario, startedCount: 0, endedCount: 0, eventCount: 0, failedCount: 0, ms: 0 }
  })
  const next = (): ScenarioProgress | undefined => {
    if (signal.aborted || performance.now() - startedAtMs > minutes * 60_000) return undefined
    const open = progresses.filter(({ startedCount }) => startedCount < seedCount)
    return open.toSorted((one, other) => one.ms - other.ms)[0]
  }
  const sum = (of: (progress: ScenarioProgress) => number): number =>
    progresses.reduce((total, progress) => total + of(progress), 0)
  const replays: string[] = []
  const runWorker = async (): Promise<void> => {
    let worker: ChildProcess | undefined
    for (let progress = next(); progress !== undefined; progress = next()) {
      const { scenario } = progress
      const seed = firstSeed + progress.startedCount
      progress.startedCount += 1
      worker ??= fork(new URL('seed-worker.ts', import.meta.url), { execArgv })
      const beganAtMs = performance.now()
      const report = await runInWorker(worker, { scenario, seed })
      // Ctrl-C and `timeout` signal the whole process group.
      if (worker.signalCode === 'SIGINT' || worker.signalCode === 'SIGTERM') return
      progress.ms += performance.now() - beganAtMs
      progress.endedCount += 1
      progress.eventCount += report.eventCount
      const doneCount = sum(({ endedCount }) => endedCount)
      if (doneCount % progressSeedCount === 0) print(`sim: ${doneCount} seeds so far`)
      if (worker.exitCode !== null || worker.signalCode !== null) worker = undefined
      if (report.violations.length === 0) continue
      progress.failedCount += 1
      print(`${scenario} ${seed} breaks ${report.violations.join('\n  ')}`)
      const rule = report.violations[0]?.split(':')[0] ?? ''
      replays.push(`${rule}, replay: npm run sim -- --scenario ${scenario} --seed ${seed}`)
    }
    if (worker?.connected === true) worker.disconnect()
  }
  await Promise.all(Array.from({ length: availableParallelism() }, runWorker))
  for (const replay of replays) print(replay)
  for (const { scenario, endedCount, eventCount, failedCount } of progresses)
    print(
      `sim ${scenario}: ${endedCount} fresh seeds from ${firstSeed}, ${eventCount} events: ${formatFailures(failedCount)}`,
    )
  const failedCount = sum((progress) => progress.failedCount)
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(0)
  const endedCount = sum((progress) => progress.endedCount)
  // A fresh seed cannot be found again, so even a caller that keeps only the last line gets one.
  const first = replays[0] === undefined ? '' : `, first ${replays[0]}`
  print(`sim: ${endedCount} fresh seeds in ${seconds} s: ${formatFailures(failedCount)}${first}`)
  return failedCount
}

function formatFailures(failedCount: number): string {
  return failedCount === 0 ? 'no violation' : `${failedCount} broke a rule`
}

/** Runs one seed in a worker. A worker that exits, or that is killed because its seed hangs, counts as a failure. */
async function runInWorker(worker: ChildProcess, task: SeedTask): Promise<SeedReport> {
  return new Promise((resolve) => {
    const limit = setTimeout(() => worker.kill('SIGKILL'), seedMsMax)
    const done = (report: SeedReport): void => {
      clearTimeout(limit)
      worker.off('message', done).off('exit', ended)
      resolve(report)
    }
    const ended = (code: number | null, signal: string | null): void => {
      const how = signal ?? `status ${String(code)}`
      done({
        eventCount: 0,
        violations: [`process: the worker exited with ${how} while running the seed`],
      })
    }
    worker.once('message', done).once('exit', ended)
    // Sending fails if the worker has just died, for example from Ctrl-C. Its `exit` event reports that.
    worker.send(task, () => undefined)
  })
}
