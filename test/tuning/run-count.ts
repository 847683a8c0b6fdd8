import { runCount } from '../sample.ts'

/** The number of random inputs for a property that is checked for every API. The stage `repeats` raises it. */
export const runsPerApi = {
  numRuns: Number(process.env['RUNS_PER_API'] ?? runCount({ ci: 10, full: 50 })),
}
