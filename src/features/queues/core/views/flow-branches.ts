/** Turns the outline of a flow into a tree, for the CLI and the console. */
import type { FlowMemberView } from './job-views.ts'

export interface FlowBranch {
  readonly job: FlowMemberView
  readonly children: FlowBranch[]
}

export function flowBranchOf(members: readonly FlowMemberView[]): FlowBranch | undefined {
  const path: FlowBranch[] = []
  for (const job of members) {
    const branch = { job, children: [] }
    path[job.depth - 1]?.children.push(branch)
    path[job.depth] = branch
  }
  return path[0]
}

/** For example `497 of 500 done, 1 failed`. Undefined for a job without children. */
export function childrenText({
  childCount,
  unfinishedCount,
  failedCount,
}: FlowMemberView): string | undefined {
  if (childCount === 0) return undefined
  return `${childCount - unfinishedCount} of ${childCount} done${failedCount > 0 ? `, ${failedCount} failed` : ''}`
}
