/**
 * Walks a reader's and a writer's schema side by side, each pair of their types once. A pair that is met again while it is
 * being compared counts as compatible: so types that contain themselves come to an end.
 */
import { type Effort } from './bounds.ts'
import { type Breakage } from './format.ts'

/** The reasons that are kept for one pair: a type that is used in many places would multiply them. */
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

  /** The paths of the reasons begin at this pair. */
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

/** A reason at the pair itself. */
export function here(why: string): readonly Breakage[] {
  return [{ path: '', why }]
}

/** A change for which there is no rule. */
export function unsure(why: string): readonly Breakage[] {
  return [{ path: '', why, isUnsure: true }]
}

/** The reasons of a part, as seen from what contains it. */
export function within(step: string, breakages: readonly Breakage[]): readonly Breakage[] {
  return breakages.map((breakage) => ({ ...breakage, path: `${step}${breakage.path}` }))
}
