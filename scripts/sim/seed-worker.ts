/** Worker process of `npm run sim -- --fresh`. It runs one seed per IPC message and responds with the result. */
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { runSeeds } from '../../test/sim/scenarios/run-seeds.ts'
import { type Scenario, scenarios } from '../../test/sim/scenarios/scenarios.ts'

export interface SeedTask {
  readonly scenario: Scenario
  readonly seed: number
}

export interface SeedReport {
  readonly eventCount: number
  /** The violations, each as `INVARIANT: message`. Empty if the seed passed. */
  readonly violations: readonly string[]
}

const host = openSimHost()
// Injected faults create thousands of errors whose stack traces are never read. A replay of the seed has the traces.
Error.stackTraceLimit = 0

process.on('message', (task: SeedTask) => {
  runTask(task).then(
    (report) => process.send?.(report),
    (cause: unknown) => {
      console.error(cause)
      process.exit(1)
    },
  )
})

async function runTask({ scenario, seed }: SeedTask): Promise<SeedReport> {
  const runSeed = await scenarios[scenario]()
  const verdict = await runSeeds(runSeed, { firstSeed: seed, seedCount: 1 }, host)
  const violations = verdict.failed?.violations ?? []
  return {
    eventCount: verdict.eventCount,
    violations: violations.map(({ rule, message }) => `${rule}: ${message}`),
  }
}
