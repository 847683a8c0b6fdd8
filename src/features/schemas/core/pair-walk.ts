/**
 * Traverses a reader schema and a writer schema in parallel, and compares each pair of types once. A pair that is
 * reached again while it is being compared is assumed to be compatible, so that recursive types terminate.
 */
import { type StepBudget } from '../../../base/step-budget.ts'
import { type Incompatibility } from './format.ts'

/**
 * Maximum number of incompatibilities kept for one pair. A type that is used in many places would otherwise multiply
 * them.
 */
const incompatibilityCountMax = 20

type Compare<T> = (reader: T, writer: T, walk: PairWalk<T>) => readonly Incompatibility[]

export class PairWalk<T> {
  readonly budget: StepBudget
  readonly #compare: Compare<T>
  readonly #results = new Map<T, Map<T, readonly Incompatibility[]>>()

  constructor(compare: Compare<T>, budget: StepBudget) {
    this.#compare = compare
    this.budget = budget
  }

  /** The paths in the result are relative to this pair. */
  compare(reader: T, writer: T): readonly Incompatibility[] {
    const ofReader = this.#results.getOrInsertComputed(reader, () => new Map())
    const known = ofReader.get(writer)
    this.budget.spend()
    if (known !== undefined) return known
    ofReader.set(writer, [])
    const all = this.budget.descend(() => this.#compare(reader, writer, this))
    const found = all.slice(0, incompatibilityCountMax)
    ofReader.set(writer, found)
    return found
  }
}

/** An incompatibility at the current pair. */
export function incompatible(reason: string): readonly Incompatibility[] {
  return [{ path: '', reason }]
}

/** A change that no compatibility rule covers. */
export function undetermined(reason: string): readonly Incompatibility[] {
  return [{ path: '', reason, isUndetermined: true }]
}

/** Prefixes the paths of a child's incompatibilities with the step from its parent. */
export function within(
  step: string,
  incompatibilities: readonly Incompatibility[],
): readonly Incompatibility[] {
  return incompatibilities.map((incompatibility) => ({
    ...incompatibility,
    path: `${step}${incompatibility.path}`,
  }))
}
