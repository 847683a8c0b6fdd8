/** The page of one queue, which is a topic and a share group: its limits, and its jobs by state. */
import { useSignal } from '@preact/signals'
import type { VNode } from 'preact'
import type { JobView } from '../core/views/job-views.ts'
import { Loaded, PageHeader, ResourceLink } from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { count, dateTime, fromNow } from '../../../console/format.ts'
import { FieldPreview } from '../../../console/records/record-detail.tsx'
import { link, route } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'
import { Job, JobActions, type QueueName } from './job.tsx'
import { QueueLimits } from './queue-limits.tsx'

const states: readonly JobView['state'][] = [
  'scheduled',
  'waiting',
  'running',
  'retrying',
  'completed',
  'dead',
  'cancelled',
  'waiting-children',
]
const listedCountMax = 50

export function Jobs(queue: QueueName): VNode {
  const { topic, group } = queue
  const { job: id, state: chosen, key } = route.value.query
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
      <StateTabs queue={queue} state={state} jobKey={key} />
      <FindJob queue={queue} state={state} jobKey={key} />
      <JobTable queue={queue} state={state} jobKey={key} />
    </>
  )
}

interface Selection {
  readonly queue: QueueName
  readonly state: JobView['state']
  readonly jobKey: string | undefined
}

function StateTabs({ queue: { topic, group }, state, jobKey }: Selection): VNode {
  const counts = useQuery(
    'GET /topics/{topic}/jobs/counts',
    { name: topic, input: { group } },
    3000,
  ).value
  // Most queues have no flows.
  const hasParents = state === 'waiting-children' || counts?.waitingChildren !== undefined
  const shown = states.filter((each) => hasParents || each !== 'waiting-children')
  return (
    <nav class="tabs states" aria-label="Job states">
      {shown.map((each) => (
        <a
          href={link(['queues', topic, group], { state: each, key: jobKey })}
          aria-current={each === state ? 'page' : undefined}
        >
          {each.charAt(0).toUpperCase() + each.slice(1).replace('-', ' for ')}
          {counts && (
            <span class="dim">
              {' '}
              {counts.approximate?.includes(each) === true &&
                (counts.hasEvicted === true ? '~' : '≤')}
              {count(each === 'waiting-children' ? (counts.waitingChildren ?? 0) : counts[each])}
            </span>
          )}
        </a>
      ))}
    </nav>
  )
}

function FindJob({ queue: { topic, group }, state, jobKey = '' }: Selection): VNode {
  const text = useSignal(jobKey)
  const open = (event: Event): void => {
    event.preventDefault()
    location.hash = link(['queues', topic, group], { job: text.value.trim() })
  }
  const filter = (): void => {
    location.hash = link(['queues', topic, group], {
      state,
      key: text.value === '' ? undefined : text.value,
    })
  }
  return (
    <form class="toolbar" onSubmit={open}>
      <input
        type="search"
        class="finder"
        aria-label="Job ID or key"
        placeholder="Job ID or key  ( / )"
        value={text.value}
        onInput={({ currentTarget }) => (text.value = currentTarget.value)}
      />
      <button type="submit">Find job</button>
      <button type="button" onClick={filter}>
        Filter by key
      </button>
    </form>
  )
}

function JobTable({ queue, state, jobKey }: Selection): VNode {
  const input = {
    group: queue.group,
    state,
    max: listedCountMax,
    ...(jobKey !== undefined && { key: jobKey }),
  }
  return (
    <Loaded result={useQuery('GET /topics/{topic}/jobs', { name: queue.topic, input }, 3000)}>
      {(jobs) => (
        <>
          <Table
            label="Jobs"
            rows={jobs}
            columns={columnsOf(queue, state)}
            empty={`No ${state} jobs${jobKey === undefined ? '' : ' with this key'}.`}
          />
          {jobKey !== undefined && (
            <p class="dim">
              The filter covers the first 1,000 {state} jobs of each priority level.
            </p>
          )}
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
      // The topic ID at the start of an ID only tells the priority levels apart.
      cell: ({ id }) => (
        <a class="name" title={id} href={link(['queues', queue.topic, queue.group], { job: id })}>
          {id.replace(/^(.{3})[^:]+:/, '$1…:')}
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
    { head: '', is: 'buttons', cell: (job) => <JobActions queue={queue} job={job} /> },
  ]
}
