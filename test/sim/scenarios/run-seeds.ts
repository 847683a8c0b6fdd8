/**
 * Runs the seeds of one scenario in sequence and sums their results. Every hundredth seed runs twice as a determinism
 * check: if the two traces differ, something outside the simulation affected it and seeds cannot be replayed.
 */
import { type Violation } from '../../../src/testkit/sim/history.ts'
import { type SeedResult } from './seed-result.ts'
import { type SimHost } from '../../../src/testkit/sim/runtime/sim-scheduler.ts'

/** Runs one seed. Violations are part of the result: the promise rejects only if the simulator itself fails. */
export type RunSeed = (options: {
  readonly seed: number
  readonly host: SimHost
}) => Promise<SeedResult>

export interface SeedRange {
  readonly firstSeed: number
  readonly seedCount: number
}

/** Totals over a range of seeds. */
export interface SeedsVerdict {
  readonly seedCount: number
  readonly eventCount: number
  /** Hash of the traces of all seeds. */
  readonly traceHash: string
  readonly counts: Readonly<Record<string, number>>
  /** The first seed that violated an invariant. No later seed was run. */
  readonly failed?: SeedResult
}

const repeatEvery = 100

/** Runs the seeds in order, and stops at the first violation. */
export async function runSeeds(
  runSeed: RunSeed,
  range: SeedRange,
  host: SimHost,
): Promise<SeedsVerdict> {
  const counts = new Map<string, number>()
  let eventCount = 0
  let traceHash = 0
  for (let index = 0; index < range.seedCount; index++) {
    const seed = range.firstSeed + index
    const result = await runAndCheckReplay(runSeed, seed, host)
    eventCount += result.eventCount
    traceHash = foldHash(traceHash, result.traceHash)
    for (const [name, count] of Object.entries(result.counts))
      counts.set(name, (counts.get(name) ?? 0) + count)
    if (result.violations.length > 0)
      return verdict({ seedCount: index + 1, eventCount, traceHash, counts, failed: result })
  }
  return verdict({ seedCount: range.seedCount, eventCount, traceHash, counts })
}

async function runAndCheckReplay(
  runSeed: RunSeed,
  seed: number,
  host: SimHost,
): Promise<SeedResult> {
  const result = await runSeed({ seed, host })
  if (seed % repeatEvery !== 0 || result.violations.length > 0) return result
  const replay = await runSeed({ seed, host })
  if (replay.traceHash === result.traceHash) return result
  const violation: Violation = {
    rule: 'replay',
    message: `two runs of the seed gave ${result.traceHash} and ${replay.traceHash}`,
  }
  return { ...result, violations: [violation] }
}

function verdict(sum: {
  readonly seedCount: number
  readonly eventCount: number
  readonly traceHash: number
  readonly counts: ReadonlyMap<string, number>
  readonly failed?: SeedResult
}): SeedsVerdict {
  return {
    seedCount: sum.seedCount,
    eventCount: sum.eventCount,
    traceHash: (sum.traceHash >>> 0).toString(16).padStart(8, '0'),
    counts: Object.fromEntries(sum.counts),
    ...(sum.failed && { failed: sum.failed }),
  }
}

function foldHash(sum: number, text: string): number {
  let value = sum
  for (let index = 0; index < text.length; index++)
    value = Math.imul(value ^ text.charCodeAt(index), 0x01000193)
  return value ^ (value >>> 13)
}
