/** Draws the flow of a job as an indented list, with the state of each job and a link to it. */
import type { VNode } from 'preact'
import { Badge, type Tone } from '../../../console/components/basics.tsx'
import { count, escapeControls } from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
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
  return (
    <ul class="sheet flow" aria-label="Flow">
      {members.map((job) => (
        <Member job={job} isCurrent={job.id === current} />
      ))}
    </ul>
  )
}

function Member({
  job,
  isCurrent,
}: {
  readonly job: FlowMemberView
  readonly isCurrent: boolean
}): VNode {
  const { depth, id, queue, state, childCount, failedCount, omittedCount, lastError } = job
  const notes = [
    job.isOptional && 'optional',
    childCount > 0 && `${count(childCount - job.unfinishedCount)} of ${count(childCount)} done`,
    failedCount > 0 && `${count(failedCount)} failed`,
    omittedCount > 0 && `${count(omittedCount)} not shown`,
  ]
  return (
    <li aria-level={depth + 1} style={{ '--depth': depth }}>
      <StateBadge state={state} />{' '}
      {id === undefined || queue === undefined ? (
        'A job that you may not read'
      ) : (
        <a
          class="name"
          href={link(['queues', queue, queue], { job: id })}
          aria-current={isCurrent ? 'page' : undefined}
        >
          {escapeControls(`${queue} ${id}`)}
        </a>
      )}{' '}
      <span class="dim">{notes.filter(Boolean).join(', ')}</span>
      {lastError !== undefined && <div class="dim small lines">{escapeControls(lastError)}</div>}
    </li>
  )
}
