/**
 * Traverses a reader schema and a writer schema in parallel, and compares each pair of types once. A pair that is
 * reached again while it is being compared is assumed to be compatible, so that recursive types terminate.
 */
import { type Effort } from './bounds.ts'
import { type Breakage } from './format.ts'

/**
 * Maximum number of incompatibilities kept for one pair. A type that is used in many places would otherwise multiply
 * them.
 */
const breakageCountMax = 20

type Compare<T> = (reader: T, writer: T, walk: PairWalk<T>) => readonly Breakage[]

export class PairWalk<T> {
  readonly effort: Effort
  readonly #compare: Compare<T>
  readonly #known = new Map<T, Map<T, readonly Breakage[]>>()

  constructor(compare: Compare<T>, effort: Effort) {
    this.#compare = compare
    this.effort = effort
  }

  /** The paths in the result are relative to this pair. */
  compare(reader: T, writer: T): readonly Breakage[] {
    const ofReader = this.#known.get(reader) ?? new Map<T, readonly Breakage[]>()
    this.#known.set(reader, ofReader)
    const known = ofReader.get(writer)
    this.effort.spend()
    if (known !== undefined) return known
    ofReader.set(writer, [])
    const all = this.effort.descend(() => this.#compare(reader, writer, this))
    const found = all.slice(0, breakageCountMax)
    ofReader.set(writer, found)
    return found
  }
}

/** An incompatibility at the current pair. */
export function here(why: string): readonly Breakage[] {
  return [{ path: '', why }]
}

/** A change that no compatibility rule covers. */
export function unsure(why: string): readonly Breakage[] {
  return [{ path: '', why, isUnsure: true }]
}

/** Prefixes the paths of a child's incompatibilities with the step from its parent. */
export function within(step: string, breakages: readonly Breakage[]): readonly Breakage[] {
  return breakages.map((breakage) => ({ ...breakage, path: `${step}${breakage.path}` }))
}
