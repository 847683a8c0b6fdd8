/** The page of one queue, which is a topic and a share group: its limits, and its jobs by state. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { JobView } from '../../core/web/job-views.ts'
import { Loaded, PageHeader, ResourceLink } from '../components/basics.tsx'
import { type Column, Table } from '../components/table.tsx'
import { count, dateTime, fromNow } from '../format.ts'
import { FieldPreview } from '../records/record-detail.tsx'
import { link, route } from '../route.ts'
import { useQuery } from '../use-query.ts'
import { CancelJob, Job, type QueueName } from './job.tsx'
import { QueueLimits } from './queue-limits.tsx'

const states: readonly JobView['state'][] = [
  'scheduled',
  'waiting',
  'running',
  'retrying',
  'completed',
  'dead',
  'cancelled',
]
const listedCountMax = 50

export function Jobs(queue: QueueName): VNode {
  const { topic, group } = queue
  const { job: id, state: chosen } = route.value.query
  if (id !== undefined) return <Job key={id} queue={queue} id={id} />
  const state = states.find((each) => each === chosen) ?? 'waiting'
  const details = [
    <>
      Jobs in <ResourceLink to="topics" name={topic} />
    </>,
    <>
      for group <ResourceLink to="groups" name={group} />
    </>,
  ]
  return (
    <>
      <PageHeader above="Queues" title={topic} details={details} />
      <QueueLimits group={group} />
      <nav class="tabs states" aria-label="Job states">
        {states.map((each) => (
          <a
            href={link(['queues', topic, group], { state: each })}
            aria-current={each === state ? 'page' : undefined}
          >
            {each.charAt(0).toUpperCase() + each.slice(1)}
          </a>
        ))}
      </nav>
      <FindJob {...queue} />
      <JobTable queue={queue} state={state} />
    </>
  )
}

function FindJob({ topic, group }: QueueName): VNode {
  const id = useSignal('')
  const open = (event: Event): void => {
    event.preventDefault()
    location.hash = link(['queues', topic, group], { job: id.value.trim() })
  }
  return (
    <form class="toolbar" onSubmit={open}>
      <input
        type="search"
        class="finder"
        aria-label="Job ID"
        placeholder="Job ID  ( / )"
        value={id.value}
        onInput={({ currentTarget }) => (id.value = currentTarget.value)}
      />
      <button type="submit">Find job</button>
    </form>
  )
}

function JobTable({
  queue,
  state,
}: {
  readonly queue: QueueName
  readonly state: JobView['state']
}): VNode {
  const input = { group: queue.group, state, max: listedCountMax }
  return (
    <Loaded result={useQuery('GET /topics/{topic}/jobs', { name: queue.topic, input }, 3000)}>
      {(jobs) => (
        <>
          <Table
            label="Jobs"
            rows={jobs}
            columns={columnsOf(queue, state)}
            empty={`No ${state} jobs.`}
          />
          {jobs.length === listedCountMax && (
            <p class="dim">
              Only {listedCountMax} jobs are shown. For more: <code>sluice job list</code>
            </p>
          )}
        </>
      )}
    </Loaded>
  )
}

function columnsOf(queue: QueueName, state: JobView['state']): readonly Column<JobView>[] {
  const isDue = state === 'scheduled' || state === 'retrying'
  const hasEnded = state === 'dead' || state === 'cancelled'
  return [
    {
      head: 'Job',
      is: 'whole',
      // The topic ID at the start of an ID is the same in every row.
      cell: ({ id }) => (
        <a class="name" title={id} href={link(['queues', queue.topic, queue.group], { job: id })}>
          {id.replace(/^[^:]+:/, '…:')}
        </a>
      ),
    },
    {
      head: isDue ? 'Due' : hasEnded ? 'Ended' : 'Sent',
      is: 'whole',
      cell: (job) => {
        const atMs = isDue ? job.nextAttemptAtMs : hasEnded ? job.finishedAtMs : job.timestampMs
        return atMs === null ? '–' : <span title={dateTime(atMs)}>{fromNow(atMs)}</span>
      },
    },
    { head: 'Attempts', is: 'whole labelled', cell: ({ attempts }) => count(attempts) },
    {
      head: 'Key',
      is: 'whole extra',
      cell: ({ key, readableKey }) => (
        <span class="mono">
          <FieldPreview field={readableKey?.json ?? key} lengthMax={20} />
        </span>
      ),
    },
    {
      head: 'Value and last error',
      is: 'wide',
      cell: ({ value, readableValue, valueBytes, lastError }) => (
        <>
          <span class="mono">
            {valueBytes === null ? (
              '–'
            ) : (
              <FieldPreview field={readableValue?.json ?? value} lengthMax={120} />
            )}
          </span>
          {lastError !== null && (
            <div class="dim small">
              <FieldPreview field={lastError} lengthMax={160} />
            </div>
          )}
        </>
      ),
    },
    { head: '', is: 'buttons', cell: (job) => <CancelJob queue={queue} job={job} /> },
  ]
}
