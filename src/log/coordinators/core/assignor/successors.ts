/**
 * Predicts which members would take over a member's partitions if it left. The coordinator's sticky assignor is
 * deterministic and its inputs are visible to every member, so Streams instances can compute this in advance and keep
 * standby replicas of the tasks that they would take over.
 */
import { type AssignorInput } from './assignor.ts'
import { assignSticky } from './sticky.ts'

/**
 * Returns, for each member, the partitions of `topic` that it would take over. A `depth` of 1 considers the loss of the
 * owner; a `depth` of 2 also considers the loss of the owner's successor. Each member's `owned` must be its latest
 * assignment.
 */
export function predictSuccessors(
  input: AssignorInput,
  { topic, depth }: { readonly topic: string; readonly depth: number },
): ReadonlyMap<string, ReadonlySet<number>> {
  const successors = new Map(input.members.map(({ id }) => [id, new Set<number>()]))
  const reassign = (partitions: readonly number[], departed: readonly string[]): void => {
    const members = input.members.filter(({ id }) => !departed.includes(id))
    if (partitions.length === 0 || members.length === 0 || departed.length > depth) return
    for (const [id, assigned] of assignSticky({ ...input, members })) {
      const taken = (assigned.get(topic) ?? []).filter((index) => partitions.includes(index))
      for (const index of taken) successors.get(id)?.add(index)
      reassign(taken, [...departed, id])
    }
  }
  for (const { id, owned } of input.members) reassign(owned?.get(topic) ?? [], [id])
  return successors
}
