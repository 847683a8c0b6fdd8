/** The type of a mutant: a bug injected into one source file, which the simulator or a test must detect. */
// This import is erased entirely. No simulator module may be loaded before the mutant is injected.
import type { Scenario } from '../scenarios/scenarios.ts'

/** One edit of a source file, applied while the module loads. */
export interface Mutant {
  /** A plain statement of the injected bug. `--name` matches any part of it. */
  readonly name: string
  /** The path relative to the repository root. */
  readonly file: string
  /** The text to replace, which must occur exactly once in the file. */
  readonly find: string
  readonly replacement: string
  /** The simulator scenario that must detect the mutant. */
  readonly scenario: Scenario
  /** The number of seeds within which the mutant must be detected. */
  readonly seedCountMax: number
  /**
   * The first of those seeds. Default 1. Set it for a mutant that only about one seed in a hundred detects. When the
   * simulated histories change, search for a new value with `--mutants --name NAME --first-seed 1000 --seeds 300`.
   */
  readonly firstSeed?: number
  /**
   * Only for the mutant of a guarantee: the test file that must fail. No seeds are run in that case. Any other bug that
   * only a scripted test detects needs no mutant.
   */
  readonly stagedIn?: string
  /** A regular expression for the tests of `stagedIn` that may detect the mutant. Default: all. */
  readonly testNamePattern?: string
  /** Marks the one mutant of a scenario that `mutants.test.ts` runs. The first few seeds must detect it. */
  readonly inGate?: true
}
