/** The page of one job: its state in a share group, its last error, progress and result, and its record. */
import type { VNode } from 'preact'
import type { JobView } from '../core/views/job-views.ts'
import { Loaded, Note, PageHeader, Section, Facts } from '../../../console/components/basics.tsx'
import { ChangeButton, retryAudience } from '../../../console/components/change.tsx'
import { Code } from '../../../console/components/code.tsx'
import { count, dateTime, escapeControls, size } from '../../../console/format.ts'
import { RecordContent } from '../../../console/records/record-detail.tsx'
import { link, recordLink } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'
import { Flow, StateBadge } from './flow.tsx'

export interface QueueName {
  readonly topic: string
  readonly group: string
}

/** The API truncates a value to this size. */
const previewBytesMax = 1024

export function Job({ queue, id }: { readonly queue: QueueName; readonly id: string }): VNode {
  const { topic, group } = queue
  const result = useQuery('GET /topics/{topic}/jobs/status', { name: topic, input: { group, id } })
  const known = result.value
  const back = (
    <a class="name" href={link(['queues', topic, group], { state: known?.state })}>
      {escapeControls(`Jobs in ${topic} for group ${group}`)}
    </a>
  )
  const details = [...(known === undefined ? [] : [<StateBadge state={known.state} />]), back]
  return (
    <>
      <PageHeader above="Queues" title={`Job ${id}`} details={details}>
        {known !== undefined && <JobActions queue={queue} job={known} />}
      </PageHeader>
      <Loaded result={result}>
        {(job) => (
          <>
            <Section title="State">
              <State job={job} />
            </Section>
            {job.flow && (
              <Section title="Flow">
                <Flow members={job.flow} current={job.id} />
              </Section>
            )}
            <Json title="Progress" value={job.progress} />
            <Json title="Result" value={job.result} />
            <Section title="Record">
              <Payload job={job} />
            </Section>
          </>
        )}
      </Loaded>
    </>
  )
}

/** The buttons that apply in the job's state. */
export function JobActions({
  queue,
  job: { id, state, flow },
}: {
  readonly queue: QueueName
  readonly job: JobView
}): VNode | null {
  if (state === 'completed' || state === 'cancelled') return null
  const request = { name: queue.topic, input: { group: queue.group, id } }
  return (
    <>
      {(state === 'scheduled' || state === 'retrying' || state === 'dead') && (
        <ChangeButton
          title={state === 'scheduled' ? 'Run now' : 'Retry job'}
          endpoint="POST /topics/{topic}/jobs/retry"
          fields={{ audience: { ...retryAudience, isShown: () => state === 'dead' && !flow } }}
          request={({ audience }) => ({
            ...request,
            input: { ...request.input, allGroups: audience === 'all' },
          })}
        />
      )}
      {(state !== 'dead' || flow !== undefined) && (
        <ChangeButton
          isDangerous
          title="Cancel job"
          endpoint="POST /topics/{topic}/jobs/cancel"
          request={() => request}
        />
      )}
    </>
  )
}

function State({ job }: { readonly job: JobView }): VNode {
  const { topic, partition, offset, lastError, resultError } = job
  const timeOf = (atMs: number | null): string | false => atMs !== null && dateTime(atMs)
  const place = partition !== null && offset !== null && (
    <a
      href={recordLink({ topic, partition, offset })}
    >{`${topic}-${partition}, offset ${offset}`}</a>
  )
  return (
    <Facts
      rows={[
        ['Blocked by', job.blockedBy ?? false],
        ['Attempts', count(job.attempts)],
        ['Sent', timeOf(job.timestampMs)],
        ['Next attempt', timeOf(job.nextAttemptAtMs)],
        ['Ended', timeOf(job.finishedAtMs)],
        [
          'Last error',
          lastError !== null && <span class="lines">{escapeControls(lastError)}</span>,
        ],
        ['No result', resultError !== null && escapeControls(resultError)],
        ['Record', place],
      ]}
    />
  )
}

function Json({ title, value }: { readonly title: string; readonly value: unknown }): VNode | null {
  if (value === null) return null
  return (
    <Section title={title}>
      <div class="sheet">
        <Code text={JSON.stringify(value, undefined, 2)} language="json" />
      </div>
    </Section>
  )
}

function Payload({ job }: { readonly job: JobView }): VNode {
  if (job.valueBytes === null) return <p class="empty">The record is no longer stored.</p>
  return (
    <>
      {job.valueBytes > previewBytesMax && (
        <Note tone="plain">This is the start of a value of {size(job.valueBytes)}.</Note>
      )}
      <div class="sheet">
        <RecordContent record={{ ...job, headers: {} }} />
      </div>
    </>
  )
}
