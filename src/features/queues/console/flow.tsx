/** Draws the flow of a job as nested lists, with the state of each job and a link to it. */
import type { VNode } from 'preact'
import { Badge, type Tone } from '../../../console/components/basics.tsx'
import { count, escapeControls } from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
import { childrenText, type FlowBranch, flowBranchOf } from '../core/views/flow-branches.ts'
import type { FlowMemberView, JobView } from '../core/views/job-views.ts'

const tones: Readonly<Record<JobView['state'], Tone>> = {
  scheduled: 'plain',
  waiting: 'plain',
  'waiting-children': 'plain',
  running: 'good',
  retrying: 'warn',
  completed: 'good',
  dead: 'bad',
  cancelled: 'plain',
}

export function StateBadge({ state }: Pick<JobView, 'state'>): VNode {
  return <Badge tone={tones[state]}>{state}</Badge>
}

export function Flow({
  members,
  current,
}: {
  readonly members: readonly FlowMemberView[]
  readonly current: string
}): VNode {
  const root = flowBranchOf(members)
  return (
    <ul class="sheet flow" aria-label="Flow">
      {root && <Branch branch={root} current={current} />}
    </ul>
  )
}

function Branch({
  branch: { job, children },
  current,
}: {
  readonly branch: FlowBranch
  readonly current: string
}): VNode {
  const { id, queue, state, isOptional, omittedCount, lastError } = job
  return (
    <li>
      <StateBadge state={state} />{' '}
      {id === undefined || queue === undefined ? (
        'A job that you may not read'
      ) : (
        <a
          class="name"
          href={link(['queues', queue, queue], { job: id })}
          aria-current={id === current ? 'page' : undefined}
        >
          {escapeControls(`${queue} ${id}`)}
        </a>
      )}{' '}
      <span class="dim">
        {[isOptional && 'optional', childrenText(job)].filter(Boolean).join(', ')}
      </span>
      {lastError !== undefined && <div class="dim small">{escapeControls(lastError)}</div>}
      {children.length + omittedCount > 0 && (
        <ul>
          {children.map((child) => (
            <Branch branch={child} current={current} />
          ))}
          {omittedCount > 0 && <li class="dim">{count(omittedCount)} more</li>}
        </ul>
      )}
    </li>
  )
}
