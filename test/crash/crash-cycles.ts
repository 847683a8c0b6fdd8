/**
 * Runs crash cycles for CI and `npm run crash`, in campaigns of 20 cycles, two at a time, until the first violation.
 * Without a C compiler, workers are killed but no power loss is simulated.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import path from 'node:path'
import { mapBounded } from '../../src/runtime/semaphore.ts'
import { harnessCrashPoints, fileCrashPoints } from '../sim/scenarios/storage/crash-points.ts'
import { type CampaignOptions, type CampaignResult, runCampaign } from './campaign.ts'
import { compile, compiler } from './power-loss/compile.ts'

/** The crash points that a long run must hit. Empty without a compiler, because kills alone do not reach them all. */
export const matrix = compiler === undefined ? [] : [...fileCrashPoints, ...harnessCrashPoints]

export interface CrashOptions extends Pick<CampaignOptions, 'mutant'> {
  readonly seed: string
  readonly cycleCount: number
  /** Additional campaigns run, up to a limit, until each of these events has occurred. */
  readonly mustCount?: readonly string[]
}

export interface CrashVerdict {
  readonly cycleCount: number
  readonly seconds: number
  readonly counts: ReadonlyMap<string, number>
  /** The events of `mustCount` that never occurred. */
  readonly missing: readonly string[]
  readonly failed: CampaignResult | undefined
}

const campaignCycles = 20
const campaignsAtOnce = 2
const aggressiveRoundsMax = 20

/** Runs the campaigns, and passes notices and failures to `report`. */
export async function crashCycles(
  { seed, cycleCount, mutant, mustCount = [] }: CrashOptions,
  report: (line: string) => void = () => undefined,
): Promise<CrashVerdict> {
  const startedAtMs = performance.now()
  const buildDirectory = mkdtempSync(path.join(tmpdir(), 'sluice-shim-'))
  const counts = new Map<string, number>()
  const missing = (): readonly string[] => mustCount.filter((what) => !counts.has(what))
  const firstViolation = new AbortController()
  let done = 0
  let failed: CampaignResult | undefined
  try {
    const shim = compiler === undefined ? undefined : compile('shim.c', buildDirectory)
    if (shim === undefined)
      report('no C compiler found: workers are killed, but power loss is not simulated')
    // A seed with a campaign suffix reproduces only that campaign.
    const isAggressiveSeed = /\.rough\.\d+[ab]$/.test(seed)
    const isSingleCampaign = isAggressiveSeed || /\.\d+$/.test(seed)
    const seeds = isSingleCampaign
      ? [seed]
      : Array.from({ length: Math.ceil(cycleCount / campaignCycles) }, (_, at) => `${seed}.${at}`)
    const run = async (each: string, isAggressive: boolean): Promise<void> => {
      if (failed !== undefined) return
      const campaignCycleCount = isSingleCampaign
        ? cycleCount
        : Math.min(campaignCycles, cycleCount)
      const options = {
        seed: each,
        cycleCount: campaignCycleCount,
        shim,
        isAggressive,
        signal: firstViolation.signal,
        ...(mutant && { mutant }),
      }
      const result = await runCampaign(options)
      done += campaignCycleCount
      for (const [what, count] of result.counts) counts.set(what, (counts.get(what) ?? 0) + count)
      if (result.violation === undefined) return
      failed ??= result
      firstViolation.abort()
      report(`seed ${each}: ${result.violation}`)
      report(`reproduce with: npm run crash -- --seed ${each} --cycles ${campaignCycleCount}`)
    }
    await mapBounded(campaignsAtOnce, seeds, async (each) => run(each, isAggressiveSeed))
    const isAggressive = (): boolean => missing().length > 0 && failed === undefined
    for (let round = 0; round < aggressiveRoundsMax && isAggressive(); round++)
      await mapBounded(campaignsAtOnce, ['a', 'b'], async (half) =>
        run(`${seed}.rough.${round}${half}`, true),
      )
  } finally {
    rmSync(buildDirectory, { recursive: true, force: true })
  }
  const seconds = (performance.now() - startedAtMs) / 1000
  return { cycleCount: done, seconds, counts, missing: missing(), failed }
}

export function formatVerdict({
  cycleCount,
  seconds,
  counts,
  missing,
  failed,
}: CrashVerdict): string {
  const totals = [...counts].sort().map(([what, count]) => `${what} ${count}`)
  const what = [`${cycleCount} cycles in ${seconds.toFixed(1)} s`, ...totals].join(', ')
  const verdict = failed === undefined ? 'nothing was lost' : `seed ${failed.seed} lost something`
  const never = missing.length === 0 ? '' : `, but never hit: ${missing.join('; ')}`
  return `crash: ${what}: ${verdict}${never}`
}
