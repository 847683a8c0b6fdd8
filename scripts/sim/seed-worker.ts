/** A process of `npm run sim -- --fresh`: runs one seed for each message, and answers with what became of it. */
import { openSimHost } from '../../src/edge/system/sim-host.ts'
import { runSeeds } from '../../src/sim/run-seeds.ts'
import { type Scenario, scenarios } from '../../src/sim/scenarios.ts'

export interface SeedTask {
  readonly scenario: Scenario
  readonly seed: number
}

export interface SeedAnswer {
  readonly eventCount: number
  /** The broken rules, each as `RULE: sentence`. Empty when all held. */
  readonly broken: readonly string[]
}

const host = openSimHost()
// Faults are errors by the thousand, and nobody reads their stacks. The replay of a seed has them.
Error.stackTraceLimit = 0

process.on('message', (task: SeedTask) => {
  answerOf(task).then(
    (answer) => process.send?.(answer),
    (cause: unknown) => {
      console.error(cause)
      process.exit(1)
    },
  )
})

async function answerOf({ scenario, seed }: SeedTask): Promise<SeedAnswer> {
  const runSeed = await scenarios[scenario]()
  const verdict = await runSeeds(runSeed, { firstSeed: seed, seedCount: 1 }, host)
  const violations = verdict.broken?.violations ?? []
  return {
    eventCount: verdict.eventCount,
    broken: violations.map(({ rule, message }) => `${rule}: ${message}`),
  }
}
