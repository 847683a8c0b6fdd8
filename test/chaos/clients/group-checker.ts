/** Checks the events reported by the members of one consumer group for skipped and reprocessed records. */
import { type Violation } from '../../../src/testkit/sim/history.ts'

/** An event reported by a member. All times come from the same clock. */
export type MemberEvent =
  /** The member was assigned a partition, and the first record that it then received has this `offset`. */
  | {
      readonly type: 'began'
      readonly partition: number
      readonly offset: number
      readonly atMs: number
    }
  /** The member processed the offsets from `from` (inclusive) to `to` (exclusive). */
  | {
      readonly type: 'handled'
      readonly partition: number
      readonly from: number
      readonly to: number
      readonly atMs: number
    }
  /** The member failed with an SDK error and restarts its loop. */
  | {
      readonly type: 'failed'
      readonly member: string
      readonly why: string
      readonly atMs: number
    }
  /** The cluster acknowledged a commit of `offset`. */
  | {
      readonly type: 'committed'
      readonly partition: number
      readonly offset: number
      readonly atMs: number
    }

/** The group's progress in one partition. */
interface Progress {
  committed: number
  handled: number
}

/** Checks `G4`, that committed records are not redelivered, and `L8`, that no record below `ends` is skipped. */
export function checkGroup(
  events: readonly MemberEvent[],
  ends: ReadonlyMap<number, number> = new Map(),
): readonly Violation[] {
  const violations: Violation[] = []
  const partitions = new Map<number, Progress>()
  for (const event of events.toSorted((left, right) => left.atMs - right.atMs)) {
    if (event.type === 'failed') continue
    const { partition } = event
    const progress = partitions.get(partition) ?? { committed: 0, handled: 0 }
    partitions.set(partition, progress)
    if (event.type === 'committed') progress.committed = Math.max(progress.committed, event.offset)
    else if (event.type === 'began') {
      if (event.offset >= progress.committed) continue
      const message = `a member started at ${partition}@${event.offset}, below the committed offset ${progress.committed}`
      violations.push({ rule: 'G4', message })
    } else {
      if (event.from > progress.handled) {
        const message = `${partition}@${progress.handled} was skipped: a member processed @${event.from}`
        violations.push({ rule: 'L8', message })
      }
      progress.handled = Math.max(progress.handled, event.to)
    }
  }
  for (const [partition, end] of ends) {
    const { handled = 0 } = partitions.get(partition) ?? {}
    if (handled < end)
      violations.push({ rule: 'L8', message: `no member processed ${partition}@${handled}` })
  }
  return violations
}
