/** Whether the offset that a group has committed at the source is committed here too. */

export interface OffsetFacts {
  /** The source's offset, but not beyond the copy's end: a consumer would be reset there. */
  readonly wanted: number
  /** The group's committed offset in this cluster. */
  readonly local: number | undefined
  /** The offset that was wanted when this broker looked last. */
  readonly before: number | undefined
}

/**
 * A group that has moved here has no members for a moment whenever it restarts, and an operator may set its offsets. So what is
 * here gives way only to a change at the source, and goes back only if the mirror has put it there.
 */
export function takesOffset({ wanted, local, before }: OffsetFacts): boolean {
  if (local === undefined) return true
  if (local === wanted || before === wanted) return false
  return local < wanted || local === before
}
