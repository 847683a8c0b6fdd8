/**
 * CI runs a sample of the slow tests, and `npm run release:check` runs all of them, as does a run of a single file.
 * A test leaves CI with the tag `release`. These functions shorten a test's repetitions instead.
 */

/** `scripts/check.ts` sets this, unless it runs with `--full`. */
export const isSample = process.env['TEST_SAMPLE'] === '1'

/** All cases, or in CI only `count` of them: the first, and others at even distances. */
export function sample<T>(cases: readonly T[], count = 1): readonly T[] {
  if (!isSample || count >= cases.length) return cases
  const indexes = Array.from({ length: count }, (_, at) => Math.floor((at * cases.length) / count))
  return cases.filter((_, index) => indexes.includes(index))
}

/** A number of seeds or runs, which is smaller in CI. */
export function runCount(counts: { readonly ci: number; readonly full: number }): number {
  return isSample ? counts.ci : counts.full
}
