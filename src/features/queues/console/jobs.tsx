/** The page of one queue, which is a topic and a share group: its limits, and its jobs by state. */
import type { VNode } from 'preact'
import type { JobView } from '../core/views/job-views.ts'
import { apiErrorOf, callApi } from '../../../console/api.ts'
import { Loaded, PageHeader, ResourceLink, useDraft } from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { count, dateTime, fromNow } from '../../../console/format.ts'
import { FieldPreview } from '../../../console/records/record-detail.tsx'
import { link, route } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'
import { Job, JobActions, type QueueName } from './job.tsx'
import { QueueLimits } from './queue-limits.tsx'
import { RetryAll } from './queues.tsx'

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
const pageSize = 50
/** The API lists no more jobs than this. */
const listedCountMax = 1000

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
      {state === 'dead' && key === undefined && <RetryAll {...queue} />}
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

/** Opens the job with this ID. Any other text filters the list by key. */
function FindJob({ queue: { topic, group }, state, jobKey = '' }: Selection): VNode {
  const text = useDraft(jobKey)
  const find = (event: Event): void => {
    event.preventDefault()
    const id = text.value.trim()
    const open = (query: Parameters<typeof link>[1]): void => {
      location.hash = link(['queues', topic, group], query)
    }
    callApi('GET /topics/{topic}/jobs/status', { name: topic, input: { group, id } }).then(
      () => {
        open({ job: id })
      },
      (cause: unknown) => {
        // After a transient error it may still be an ID, and the job's page keeps trying.
        open(id !== '' && apiErrorOf(cause).isTransient ? { job: id } : { state, key: text.value })
      },
    )
  }
  return (
    <form class="toolbar" onSubmit={find}>
      <input
        {...text}
        type="search"
        class="finder"
        aria-label="Job ID or key"
        placeholder="Job ID or key  ( / )"
      />
      <button type="submit">Find</button>
    </form>
  )
}

function JobTable(selection: Selection): VNode {
  const { queue, state, jobKey } = selection
  const skip = Number(/^\d{1,3}$/.exec(route.value.query['skip'] ?? '')?.[0] ?? 0)
  // One more job shows whether there is a next page.
  const input = {
    group: queue.group,
    state,
    skip,
    max: pageSize + 1,
    ...(jobKey !== undefined && { key: jobKey }),
  }
  return (
    <Loaded result={useQuery('GET /topics/{topic}/jobs', { name: queue.topic, input }, 3000)}>
      {(jobs) => (
        <>
          <Table
            label="Jobs"
            rows={jobs.slice(0, pageSize)}
            columns={columnsOf(queue, state)}
            empty={`No ${skip > 0 ? 'further ' : ''}${state} jobs${jobKey === undefined ? '' : ' with this ID or key'}.`}
          />
          <Pager {...selection} skip={skip} foundCount={jobs.length} />
          {jobKey !== undefined && (
            <p class="dim">
              The filter covers the first 1,000 {state} jobs of each priority level.
            </p>
          )}
        </>
      )}
    </Loaded>
  )
}

function Pager(
  props: Selection & { readonly skip: number; readonly foundCount: number },
): VNode | null {
  const { queue, state, jobKey: key, skip, foundCount } = props
  if (skip === 0 && foundCount <= pageSize) return null
  const end = skip + Math.min(pageSize, foundCount)
  const linkTo = (at: number): string =>
    link(['queues', queue.topic, queue.group], { state, key, skip: at > 0 ? at : undefined })
  return (
    <nav class="more" aria-label="Paging">
      {skip > 0 && <a href={linkTo(skip - pageSize)}>Previous</a>}
      {foundCount > 0 && <span>{`Jobs ${count(skip + 1)} to ${count(end)}`}</span>}
      {foundCount > pageSize && <a href={linkTo(end)}>Next</a>}
      {end === listedCountMax && <span>A list ends after {count(listedCountMax)} jobs.</span>}
    </nav>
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
