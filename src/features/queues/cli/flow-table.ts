/** Draws the outline of a flow as a tree, for `sluice job show`. */
import { textCell } from '../../../app/cli/records/record-cells.ts'
import { type FlowMember } from '../client/flows/flow-admin.ts'

interface FlowBranch {
  readonly job: FlowMember
  readonly children: FlowBranch[]
}

export function flowTable(members: readonly FlowMember[]): {
  readonly head: readonly string[]
  readonly rows: readonly (readonly string[])[]
} {
  const head = ['QUEUE', 'ID', 'STATE', 'CHILDREN', 'LAST ERROR']
  const root = flowBranchOf(members)
  return { head, rows: root === undefined ? [] : rowsOf(root, '', '') }
}

/** `lead` precedes the job's own row, and `indent` those of its descendants. */
function rowsOf(
  { job, children }: FlowBranch,
  lead: string,
  indent: string,
): readonly (readonly string[])[] {
  const {
    queue = '(not permitted)',
    id = '-',
    state,
    isOptional,
    omittedCount,
    lastError = '-',
  } = job
  const own = [
    lead + queue,
    id,
    isOptional ? `${state} (optional)` : state,
    childrenText(job) ?? '-',
    textCell(lastError),
  ]
  const below = children.flatMap((child, at) =>
    at === children.length - 1 && omittedCount === 0
      ? rowsOf(child, `${indent}└─ `, `${indent}   `)
      : rowsOf(child, `${indent}├─ `, `${indent}│  `),
  )
  const more = omittedCount === 0 ? [] : [[`${indent}└─ ${omittedCount} more`, '', '', '', '']]
  return [own, ...below, ...more]
}

function flowBranchOf(members: readonly FlowMember[]): FlowBranch | undefined {
  const path: FlowBranch[] = []
  for (const job of members) {
    const branch = { job, children: [] }
    path[job.depth - 1]?.children.push(branch)
    path[job.depth] = branch
  }
  return path[0]
}

/** For example `497 of 500 done, 1 failed`. Undefined for a job without children. */
function childrenText({
  childCount,
  unfinishedCount,
  failedCount,
}: FlowMember): string | undefined {
  if (childCount === 0) return undefined
  return `${childCount - unfinishedCount} of ${childCount} done${failedCount > 0 ? `, ${failedCount} failed` : ''}`
}
