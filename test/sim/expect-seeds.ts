/** Runs a fixed sample of a scenario's seeds, and checks that it has exercised what the test is about. */
import { expect } from 'vitest'
import { openSimHost } from '../../src/host/system/sim-host.ts'
import { type RunSeed, runSeeds, type SeedRange } from './scenarios/run-seeds.ts'

/**
 * Expects no violation, and each count to exceed its value in `floors`. Any change to the product shifts the histories
 * of the seeds, so a sample that falls short continues with the next seeds, up to twice its size.
 */
export async function expectSeeds(
  runSeed: RunSeed,
  { firstSeed, seedCount }: SeedRange,
  floors: Readonly<Record<string, number>>,
): Promise<void> {
  const totals = new Map<string, number>()
  const tooRare = (): string[] =>
    Object.keys(floors).filter((name) => (totals.get(name) ?? 0) <= floors[name])
  for (let index = 0; index < 2 * seedCount; index++) {
    if (index >= seedCount && tooRare().length === 0) break
    const range = { firstSeed: firstSeed + index, seedCount: 1 }
    const { failed, counts } = await runSeeds(runSeed, range, openSimHost())
    expect(failed).toBeUndefined()
    for (const [name, count] of Object.entries(counts))
      totals.set(name, (totals.get(name) ?? 0) + count)
  }
  expect(tooRare()).toEqual([])
}
