/**
 * `npm run sim`: runs seeds of the deterministic simulator. The last line of output is the verdict. If an invariant is
 * violated, the exit status is 1, and the seed and the command that replays it are printed above the verdict.
 *
 *     npm run sim -- --seeds 1000 [--first-seed 1] [--scenario raft|storage|cluster|pairs|counters|groups|queues|jobs|retries|transactions|streams|later|tiered|tables|mirror|recovery|year|ordinary-year]
 *     npm run sim -- --seed 17 --scenario cluster [--lines 60]
 *     npm run sim -- --fresh [--minutes 10] [--seeds 1000] [--scenario cluster]
 *     npm run sim -- --mutants [--scenario transactions] [--name "a marker"]... [--first-seed 1000 --seeds 300]
 */
import { parseArgs } from 'node:util'
import { openSimHost } from '../src/host/system/sim-host.ts'
import { type SeedResult } from '../test/sim/scenarios/seed-result.ts'
import { type RunSeed, type SeedsVerdict } from '../test/sim/scenarios/run-seeds.ts'
import { type Scenario } from '../test/sim/scenarios/scenarios.ts'

const logLinesShown = 60
const freshMinutes = 5

interface Options {
  readonly seedCount: number
  readonly firstSeed: number
  readonly scenario: string | undefined
  readonly mutants: boolean
  /** Set by `--fresh`: run new seeds, and start none after `minutes`. Otherwise the given seed range is run. */
  readonly fresh: { readonly minutes: number; readonly seedCount: number } | undefined
  /** With `--mutants`: a seed range that replaces each mutant's own. */
  readonly mutantSeeds: { readonly firstSeed: number; readonly seedCountMax: number } | undefined
  /** With `--mutants`: selects the mutants whose name contains any of these strings. */
  readonly names: readonly string[]
  /** Number of most recent log lines to print with a violation. */
  readonly lineCount: number
}

/** An invalid command line. The message is one sentence. */
class UsageError extends Error {}

process.exitCode = await main()

async function main(): Promise<number> {
  let options: Options
  try {
    options = readOptions()
  } catch (cause) {
    if (!(cause instanceof UsageError)) throw cause
    console.error(`sim: ${cause.message}`)
    return 2
  }
  if (options.mutants) return runMutants(options)
  const { scenarios, scenarioNames } = await import('../test/sim/scenarios/scenarios.ts')
  const names = scenarioNames.filter((name) => name === (options.scenario ?? name))
  if (names.length === 0) {
    console.error(
      `sim: Unknown scenario '${options.scenario ?? ''}'. Use one of ${scenarioNames.join(', ')}.`,
    )
    return 2
  }
  if (options.fresh !== undefined) {
    const { runFreshSeeds } = await import('./sim/fresh-seeds.ts')
    const print = (line: string): void => {
      console.log(line)
    }
    const stop = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'])
      process.on(name, () => {
        stop.abort()
      })
    const fresh = { scenarios: names, ...options.fresh, signal: stop.signal, print }
    return (await runFreshSeeds(fresh)) === 0 ? 0 : 1
  }
  const verdicts: SeedsVerdict[] = []
  const startedAtMs = performance.now()
  for (const name of names) {
    const { verdict, line } = await runScenario(name, await scenarios[name](), options)
    console.log(line)
    if (verdict.failed !== undefined) return 1
    verdicts.push(verdict)
  }
  const seconds = (performance.now() - startedAtMs) / 1000
  if (names.length > 1)
    console.log(formatVerdict(names.join('+'), mergeVerdicts(verdicts), seconds))
  return 0
}

function readOptions(): Options {
  const config = {
    options: {
      seeds: { type: 'string' },
      seed: { type: 'string' },
      'first-seed': { type: 'string' },
      scenario: { type: 'string' },
      mutants: { type: 'boolean' },
      fresh: { type: 'boolean' },
      minutes: { type: 'string' },
      name: { type: 'string', multiple: true },
      lines: { type: 'string' },
    },
  } as const
  let values: ReturnType<typeof parseArgs<typeof config>>['values']
  try {
    values = parseArgs(config).values
  } catch (cause) {
    throw new UsageError(cause instanceof Error ? cause.message : String(cause))
  }
  const single = parseInteger('--seed', values.seed)
  const minutes = parseInteger('--minutes', values.minutes)
  const seedCount = parseInteger('--seeds', values.seeds)
  if (minutes !== undefined && values.fresh !== true)
    throw new UsageError('--minutes requires --fresh.')
  if (values.fresh === true && (single ?? values['first-seed']) !== undefined)
    throw new UsageError('--fresh chooses its own seeds: omit --seed and --first-seed.')
  const firstSeed = single ?? parseInteger('--first-seed', values['first-seed']) ?? 1
  return {
    fresh:
      values.fresh === true
        ? {
            minutes: minutes ?? (seedCount === undefined ? freshMinutes : Infinity),
            seedCount: seedCount ?? Infinity,
          }
        : undefined,
    firstSeed,
    mutantSeeds: seedCount === undefined ? undefined : { firstSeed, seedCountMax: seedCount },
    seedCount: single === undefined ? (seedCount ?? 100) : 1,
    scenario: values.scenario,
    mutants: values.mutants === true,
    names: values.name ?? [''],
    lineCount: parseInteger('--lines', values.lines) ?? logLinesShown,
  }
}

async function runScenario(
  name: Scenario,
  runSeed: RunSeed,
  { firstSeed, seedCount, lineCount }: Options,
): Promise<{ readonly verdict: SeedsVerdict; readonly line: string }> {
  const { runSeeds } = await import('../test/sim/scenarios/run-seeds.ts')
  const startedAtMs = performance.now()
  const verdict = await runSeeds(runSeed, { firstSeed, seedCount }, openSimHost())
  const seconds = (performance.now() - startedAtMs) / 1000
  if (verdict.failed !== undefined) report(name, verdict.failed, lineCount)
  return { verdict, line: formatVerdict(name, verdict, seconds) }
}

/** Combines the verdicts of scenarios that had no violation. */
function mergeVerdicts(verdicts: readonly SeedsVerdict[]): SeedsVerdict {
  const counts: Record<string, number> = {}
  for (const verdict of verdicts)
    for (const [what, count] of Object.entries(verdict.counts))
      counts[what] = (counts[what] ?? 0) + count
  return {
    seedCount: verdicts.reduce((sum, verdict) => sum + verdict.seedCount, 0),
    eventCount: verdicts.reduce((sum, verdict) => sum + verdict.eventCount, 0),
    traceHash: verdicts.map((verdict) => verdict.traceHash).join('+'),
    counts,
  }
}

function formatVerdict(name: string, verdict: SeedsVerdict, seconds: number): string {
  const counts = Object.entries(verdict.counts).map(([what, count]) => `${what} ${count}`)
  const summary = [
    `${verdict.seedCount} seeds in ${seconds.toFixed(1)} s`,
    `${verdict.eventCount} events`,
    ...counts,
    `trace ${verdict.traceHash}`,
  ].join(', ')
  const { failed } = verdict
  return failed === undefined
    ? `sim ${name}: ${summary}: no violation`
    : `sim ${name}: ${summary}: seed ${failed.seed} violates ${failed.violations[0]?.rule ?? '?'}`
}

function report(name: Scenario, broken: SeedResult, lineCount: number): void {
  const lines = broken.log.slice(Math.max(0, broken.log.length - lineCount))
  for (const { atMs, node, level, event, fields } of lines)
    console.log(`  ${atMs.toFixed(3)} ${node} ${level} ${event} ${formatFields(fields)}`)
  for (const { rule, message } of broken.violations) console.log(`${rule}: ${message}`)
  console.log(`trace ${broken.traceHash}`)
  console.log(`replay: npm run sim -- --scenario ${name} --seed ${broken.seed}`)
}

function formatFields(fields: Readonly<Record<string, unknown>>): string {
  return JSON.stringify(fields, (_, value: unknown) =>
    value instanceof Error ? (value.stack ?? value.message) : value,
  )
}

async function runMutants({ scenario, names, mutantSeeds }: Options): Promise<number> {
  const { findMutants } = await import('../test/sim/mutants/find-mutants.ts')
  const { mutants } = await import('../test/sim/mutants/all.ts')
  const startedAtMs = performance.now()
  const selected = mutants.filter(
    (mutant) =>
      mutant.scenario === (scenario ?? mutant.scenario) &&
      names.some((name) => mutant.name.includes(name)),
  )
  const findings = await findMutants(
    selected.map((mutant) => ({ ...mutant, ...mutantSeeds })),
    {
      onFinding: ({ verdict, mutant, evidence }) => {
        console.log(`${verdict.padEnd(10)} ${mutant.name} (${evidence})`)
      },
    },
  )
  const missed = findings.filter(({ verdict }) => verdict !== 'found')
  const seconds = ((performance.now() - startedAtMs) / 1000).toFixed(1)
  console.log(
    `sim mutants: ${findings.length - missed.length} of ${findings.length} found in ${seconds} s`,
  )
  return missed.length === 0 ? 0 : 1
}

function parseInteger(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new UsageError(`${option} must be an integer, not '${text}'.`)
}
