/**
 * Runs seeds that nobody has run before, on all cores, and goes on after a failure. The seeds are counted up from
 * the present time in hundredths of a millisecond: no machine gets through them as fast as time passes, so the next
 * call begins behind them.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { availableParallelism } from 'node:os'
import { type Scenario } from '../../src/sim/scenarios.ts'
import { type SeedAnswer, type SeedTask } from './seed-worker.ts'

export interface FreshOptions {
  readonly scenarios: readonly Scenario[]
  /** No seed begins later than this after the start. */
  readonly minutes: number
  /** How many seeds each scenario gets at most. */
  readonly seedCount: number
  /** No seed begins once it has aborted. */
  readonly signal: AbortSignal
  readonly print: (line: string) => void
}

interface Share {
  readonly scenario: Scenario
  begunCount: number
  endedCount: number
  eventCount: number
  brokenCount: number
  /** The time of one core that this scenario has had. */
  ms: number
}

/** A seed takes seconds. One that takes this long hangs in a loop without an end. */
const seedMsMax = 300_000

/** A progress line is printed after this many seeds. */
const progressSeedCount = 500

/** Most objects of a seed die young, and the code of rare faults rests for many seeds: a larger heap and kept code save time. */
const execArgv = [
  '--min-semi-space-size=32',
  '--max-semi-space-size=64',
  '--initial-old-space-size=1500',
  '--no-flush-bytecode',
  ...process.execArgv,
]

/** Each scenario gets as much time as the others. Resolves to how many seeds broke a rule. */
export async function runFreshSeeds(options: FreshOptions): Promise<number> {
  const { print, seedCount, minutes, signal } = options
  const startedAtMs = performance.now()
  const firstSeed = Date.now() * 100
  const shares = options.scenarios.map((scenario): Share => {
    return { scenario, begunCount: 0, endedCount: 0, eventCount: 0, brokenCount: 0, ms: 0 }
  })
  const next = (): Share | undefined => {
    if (signal.aborted || performance.now() - startedAtMs > minutes * 60_000) return undefined
    const open = shares.filter(({ begunCount }) => begunCount < seedCount)
    return open.toSorted((one, other) => one.ms - other.ms)[0]
  }
  const sum = (of: (share: Share) => number): number =>
    shares.reduce((total, share) => total + of(share), 0)
  const replays: string[] = []
  const lane = async (): Promise<void> => {
    let worker: ChildProcess | undefined
    for (let share = next(); share !== undefined; share = next()) {
      const { scenario } = share
      const seed = firstSeed + share.begunCount
      share.begunCount += 1
      worker ??= fork(new URL('seed-worker.ts', import.meta.url), { execArgv })
      const beganAtMs = performance.now()
      const answer = await ask(worker, { scenario, seed })
      if (worker.signalCode === 'SIGINT') return // Ctrl-C reaches the workers too
      share.ms += performance.now() - beganAtMs
      share.endedCount += 1
      share.eventCount += answer.eventCount
      const doneCount = sum(({ endedCount }) => endedCount)
      if (doneCount % progressSeedCount === 0) print(`sim: ${doneCount} seeds so far`)
      if (worker.exitCode !== null || worker.signalCode !== null) worker = undefined
      if (answer.broken.length === 0) continue
      share.brokenCount += 1
      print(`${scenario} ${seed} breaks ${answer.broken.join('\n  ')}`)
      const rule = answer.broken[0]?.split(':')[0] ?? ''
      replays.push(`${rule}, replay: npm run sim -- --scenario ${scenario} --seed ${seed}`)
    }
    worker?.disconnect()
  }
  await Promise.all(Array.from({ length: availableParallelism() }, lane))
  for (const replay of replays) print(replay)
  for (const { scenario, endedCount, eventCount, brokenCount } of shares)
    print(`sim ${scenario}: ${endedCount} fresh seeds, ${eventCount} events: ${told(brokenCount)}`)
  const brokenCount = sum((share) => share.brokenCount)
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(0)
  const endedCount = sum((share) => share.endedCount)
  print(`sim: ${endedCount} fresh seeds in ${seconds} s: ${told(brokenCount)}`)
  return brokenCount
}

function told(brokenCount: number): string {
  return brokenCount === 0 ? 'no violation' : `${brokenCount} broke a rule`
}

/** A worker that ends, or that has to be ended since its seed does not, is an answer too. */
async function ask(worker: ChildProcess, task: SeedTask): Promise<SeedAnswer> {
  return new Promise((resolve) => {
    const limit = setTimeout(() => worker.kill('SIGKILL'), seedMsMax)
    const done = (answer: SeedAnswer): void => {
      clearTimeout(limit)
      worker.off('message', done).off('exit', ended)
      resolve(answer)
    }
    const ended = (code: number | null, signal: string | null): void => {
      const how = signal ?? `status ${String(code)}`
      done({ eventCount: 0, broken: [`process: it ended with ${how} while the seed ran`] })
    }
    worker.once('message', done).once('exit', ended)
    worker.send(task)
  })
}
