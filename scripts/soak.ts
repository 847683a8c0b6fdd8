/**
 * `npm run soak`: runs every feature together on a secured cluster of real processes under faults, accounts for every
 * record and job, and looks for leaks. It prints one line per minute, and writes an HTML report.
 *
 *   npm run soak -- [--minutes N] [--seed X] [--store] [--only orders,faults] [--output DIR] [--no-build]
 */
import { setMaxListeners } from 'node:events'
import { parseArgs } from 'node:util'
import { setup } from '../test/processes/bundled.ts'
import { runSoak, workloadNames } from '../test/soak/run.ts'

const minutesMax = 24 * 60

// kafkajs leaves timers behind, and so do the clients of an interrupted run.
process.exit(await main())

async function main(): Promise<number> {
  try {
    const { values } = parseArgs({
      allowNegative: true,
      options: {
        minutes: { type: 'string', default: '2' },
        seed: { type: 'string', default: String(Date.now() % 1e9) },
        store: { type: 'boolean', default: false },
        only: { type: 'string' },
        output: { type: 'string' },
        build: { type: 'boolean', default: true },
      },
    })
    const minutes = Number(values.minutes)
    if (!(minutes > 0 && minutes <= minutesMax))
      throw new Error(
        `--minutes takes a number above 0 and up to ${minutesMax}, not '${values.minutes}'`,
      )
    const only = values.only?.split(',') ?? workloadNames
    const unknownName = only.find((name) => !workloadNames.includes(name))
    if (unknownName !== undefined)
      throw new Error(`--only takes ${workloadNames.join(', ')}, not '${unknownName}'`)
    const startedAt = new Date().toISOString().slice(0, 19).replaceAll(':', '-')
    const { seed, store: hasS3, output = `.sluice/soak/${startedAt}` } = values
    if (values.build) await setup()
    const interrupted = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'])
      process.once(name, () => {
        interrupted.abort()
      })
    setMaxListeners(100) // Every loop of the run listens to the signal that stops it.
    console.log(`soak: ${minutes} minutes, seed ${seed}, logs and report in ${output}`)
    const options = { minutes, seed, only, hasS3, output, signal: interrupted.signal }
    return (await runSoak(options, console.log)) ? 0 : 1
  } catch (cause) {
    console.error(`soak: ${cause instanceof Error ? cause.message : String(cause)}`)
    return 2
  }
}
