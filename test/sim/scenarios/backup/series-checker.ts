/** Checks what a series says and keeps, given each restore point in the order in which they were published. */
import { type PointDocument } from '../../../../src/features/tiered-storage/core/backup/restore-point.ts'
import { type PointEntry } from '../../../../src/features/tiered-storage/core/backup/series.ts'
import { type Violation } from '../../../../src/testkit/sim/history.ts'
import { churnTopicPrefix } from '../cluster/topic-churn.ts'

export class SeriesChecker {
  /** The newest restore point that has each topic, by topic ID. */
  readonly #lastPoints = new Map<string, PointEntry>()
  /** The topics that a fault may delete. The drill deletes none. */
  readonly #churnedIds = new Set<string>()
  #complete: PointEntry | undefined

  /** `needed` are the older restore points that the head must list, and whose objects must be intact. */
  observe(
    head: readonly PointEntry[],
    newest: PointEntry,
    { topics, omitted, partial }: PointDocument,
  ): { readonly needed: readonly PointEntry[]; readonly violations: readonly Violation[] } {
    const violations: Violation[] = []
    const violate = (rule: string, message: string): void => {
      violations.push({ rule, message: `${newest.name}: ${message}` })
    }
    const rule = 'B8 a restore point says what it lacks'
    // Older releases read only documents with this suffix.
    if (newest.name.endsWith('.point') !== (partial === undefined))
      violate(rule, 'it has the wrong kind')
    const missing = partial?.topics ?? []
    for (const name of omitted.topics)
      if (!missing.some((topic) => topic.name === name))
        violate(rule, `${name} is left out without a reason`)
    for (const [id, last] of this.#lastPoints)
      if (!this.#churnedIds.has(id) && ![...topics, ...missing].some((topic) => topic.id === id))
        violate(rule, `it does not mention topic ${id}, which ${last.name} has`)
    for (const { id, name } of topics) {
      this.#lastPoints.set(id, newest)
      if (name.startsWith(churnTopicPrefix)) this.#churnedIds.add(id)
    }
    if (partial === undefined) this.#complete = newest
    for (const { id, name, lastPoint } of missing)
      if (lastPoint !== this.#lastPoints.get(id)?.name)
        violate(rule, `${lastPoint ?? 'none'} is not the last one with ${name}`)
    const needed = [
      ...new Set([this.#complete, ...missing.map(({ id }) => this.#lastPoints.get(id))]),
    ].flatMap((entry) => (entry === undefined || entry === newest ? [] : entry))
    for (const { name } of needed)
      if (!head.some((entry) => entry.name === name))
        violate('B9 expiry keeps the last copy of every topic', `${name} has expired`)
    return { needed, violations }
  }
}
