/** A planted bug: an edit of a source file that the simulator must notice. */
// Erased as a whole: whoever plants a bug must load nothing of the simulation before.
import type { Scenario } from '../../../src/sim/scenarios.ts'

/** One edit of a source file, applied while the module loads. */
export interface Mutant {
  /** The bug as a sentence. */
  readonly name: string
  /** Path from the root of the project. */
  readonly file: string
  /** Text that stands in the file exactly once. */
  readonly find: string
  readonly replacement: string
  /** Which simulation must find it. */
  readonly scenario: Scenario
  /** Seeds within which it must be found. */
  readonly seedCountMax: number
  /**
   * The first of these seeds; default 1. Set for a bug that shows in one seed of a hundred: it must be looked
   * for anew when the simulated histories change (`--mutants --name NAME --first-seed 1000 --seeds 300`).
   */
  readonly firstSeed?: number
  /**
   * For a bug that few seeds show, or none: the test file that stages its history, and must fail. No seeds are run
   * then, so other histories do not hide it.
   */
  readonly stagedIn?: string
  /** True for one bug of a scenario, which the first few seeds find: the gate looks for these only. */
  readonly inGate?: true
}
