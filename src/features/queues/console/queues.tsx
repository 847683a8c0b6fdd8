/**
 * The Queues page: share groups, scheduled records, and dead-letter records by reason, with retry and delete actions.
 */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import type { DeadLetterTopicRow, QueueView } from '../core/views/queue-views.ts'
import type { GroupRow } from '../../../protocol/http/core/views.ts'
import {
  Badge,
  PageHeader,
  Loaded,
  Meter,
  ResourceLink,
  Section,
} from '../../../console/components/basics.tsx'
import { ChangeButton, retryAudience } from '../../../console/components/change.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import {
  EmptyText,
  UnresponsiveBrokers,
} from '../../../console/components/unresponsive-brokers.tsx'
import { link, recordLink } from '../../../console/route.ts'
import { FieldPreview } from '../../../console/records/record-detail.tsx'
import { useQuery } from '../../../console/use-query.ts'
import {
  count,
  counted,
  dateTime,
  duration,
  escapeControls,
  time,
} from '../../../console/format.ts'
import type { QueueName } from './job.tsx'

/** The states that the page of all queues counts. Narrow screens omit those that are `extra`. */
const countedStates = [
  ['scheduled', 'Scheduled', 'number extra'],
  ['waiting', 'Waiting', 'number'],
  ['running', 'Running', 'number'],
  ['retrying', 'Retrying', 'number extra'],
  ['dead', 'Dead', 'number'],
] as const

/** Dead-letter records are counted by reading them. */
const deadLetterPollMs = 10_000

/** With a name, shows the queue of that topic. Its dead-letter records may outlive the topic itself. */
export function Queues({ name }: { readonly name: string | undefined }): VNode {
  if (name === undefined) return <AllQueues />
  return (
    <>
      <PageHeader
        above="Queues"
        title={name}
        details={[
          <>
            Scheduled and dead-letter records in <ResourceLink to="topics" name={name} />
          </>,
        ]}
      />
      <Queue name={name} />
    </>
  )
}

function AllQueues(): VNode {
  const scheduled = useQuery('GET /queues')
  const topics = useQuery('GET /dead-letters', {}, deadLetterPollMs)
  const named = (name: string): VNode => (
    <a class="name" href={link(['queues', name])}>
      {name}
    </a>
  )
  return (
    <>
      <PageHeader
        title="Queues"
        details={['Share groups, scheduled records and dead-letter topics']}
      />
      <Section title="Share groups">
        <UnresponsiveBrokers />
        <ShareGroups />
      </Section>
      <Section title="Scheduled records">
        <Loaded result={scheduled}>
          {(rows) => (
            <Table
              label="Scheduled records"
              rows={rows}
              empty={
                <>
                  No scheduled records. To schedule one:{' '}
                  <code>echo call | sluice produce reminders --delay 10m</code>
                </>
              }
              columns={[
                { head: 'Topic', cell: ({ topic }) => named(topic) },
                {
                  head: 'Scheduled',
                  is: 'number',
                  cell: ({ waitingCount }) => count(waitingCount),
                },
                { head: 'Undeliverable', is: 'number', cell: ({ deadCount }) => count(deadCount) },
              ]}
            />
          )}
        </Loaded>
      </Section>
      <Section title="Dead-letter topics">
        <Loaded result={topics}>
          {(rows) => (
            <Table
              label="Dead-letter topics"
              rows={rows}
              empty="No dead-letter topics were found. For a topic with an unusual name, open its “Queue” tab."
              columns={[
                { head: 'Topic', cell: ({ topic }) => named(topic) },
                { head: 'Records', is: 'number', cell: deadCountText },
              ]}
            />
          )}
        </Loaded>
      </Section>
    </>
  )
}

function deadCountText({ count: value, isExact }: DeadLetterTopicRow): string {
  return `${isExact || value === null ? '' : '≤'}${count(value)}`
}

/** Retries the dead jobs of a queue together, through their dead-letter records. */
export function RetryAll({ topic, group }: QueueName): VNode {
  const result = useQuery('GET /dead-letters', { input: { topic, group } }, deadLetterPollMs)
  return (
    <Loaded result={result}>
      {(rows) =>
        rows
          .filter((row) => row.count !== 0)
          .map((row) => (
            <div class="sheet section-head limits">
              <span>
                Dead-letter records in{' '}
                <a class="name" href={link(['queues', row.topic])}>
                  {row.topic}
                </a>
                : <b>{deadCountText(row)}</b>
              </span>
              <span class="actions">
                <RecordActions
                  name={row.topic}
                  input={{ all: true, group }}
                  labels={['Retry all', 'Delete all']}
                />
              </span>
            </div>
          ))
      }
    </Loaded>
  )
}

/** Links to the jobs of a share group in each of its queues. */
export function JobLinks({ group, topics }: Pick<GroupRow, 'group' | 'topics'>): VNode {
  const own = topics.filter(
    (name) =>
      !topics.some(
        (other) => name === `${other}.${group}.retry` || name.startsWith(`${other}.priority.`),
      ),
  )
  return (
    <span class="readers">
      {own.map((name) => (
        <a class="name" href={link(['queues', name, group])}>
          {name}
        </a>
      ))}
    </span>
  )
}

function ShareGroups(): VNode {
  const queues = useQuery('GET /jobs/counts', {}, 5000).value ?? []
  const countOf = (group: string, state: (typeof countedStates)[number][0]): VNode => {
    const own = queues.filter((one) => one.group === group)
    const failed = own.find(({ counts }) => counts === null)
    if (own.length === 0 || failed !== undefined)
      return <span title={failed?.problem ?? ''}>–</span>
    const total = count(own.reduce((sum, { counts }) => sum + (counts?.[state] ?? 0), 0))
    const isExact = own.every(({ counts }) => counts?.approximate?.includes(state) !== true)
    const sign = own.some(({ counts }) => counts?.hasEvicted === true) ? '~' : '≤'
    const fullest = own.reduce((most, one) =>
      (one.counts?.[state] ?? 0) > (most.counts?.[state] ?? 0) ? one : most,
    )
    return (
      <a href={link(['queues', fullest.topic, group], { state })}>
        {isExact ? total : sign + total}
      </a>
    )
  }
  return (
    <Loaded result={useQuery('GET /groups')}>
      {(groups) => (
        <Table
          label="Share groups"
          rows={groups.filter(({ shared }) => shared !== null)}
          empty={
            <EmptyText>
              No share groups yet. To start a worker:{' '}
              <code>sluice consume jobs --share --group resize</code>
            </EmptyText>
          }
          columns={[
            {
              head: 'Group',
              cell: ({ group, isPaused, topics }) => (
                <>
                  <ResourceLink to="groups" name={group} />{' '}
                  {isPaused === true && <Badge tone="warn">paused</Badge>}
                  {topics.length > 0 && (
                    <div class="narrow">
                      Jobs in <JobLinks group={group} topics={topics} />
                    </div>
                  )}
                </>
              ),
            },
            {
              head: 'Jobs in',
              is: 'extra',
              cell: ({ group, topics }) => <JobLinks group={group} topics={topics} />,
            },
            { head: 'Workers', is: 'number extra', cell: ({ memberCount }) => count(memberCount) },
            ...countedStates.map(([state, head, is]) => ({
              head,
              is,
              cell: ({ group }: GroupRow) => countOf(group, state),
            })),
          ]}
        />
      )}
    </Loaded>
  )
}

export function Queue({ name }: { readonly name: string }): VNode {
  const result = useQuery(
    'GET /topics/{topic}/queue',
    { name, input: { logicalTypes: true } },
    deadLetterPollMs,
  )
  return (
    <Loaded result={result}>
      {({ waiting, dead }) => (
        <>
          {dead.count > 0 && <DeadLetters name={name} dead={dead} />}
          {waiting.count > 0 && (
            <Section
              title={counted(waiting.count, 'scheduled record')}
              aside={
                waiting.count > waiting.records.length && (
                  <span class="dim">First {waiting.records.length} shown</span>
                )
              }
            >
              <Table
                label="Scheduled records"
                rows={waiting.records}
                empty=""
                columns={[
                  {
                    head: 'Due',
                    cell: ({ deliverAtMs }) => (
                      <span title={time(deliverAtMs)}>
                        in {duration(Math.max(0, deliverAtMs - Date.now()))}
                      </span>
                    ),
                  },
                  {
                    head: 'Key',
                    is: 'extra',
                    cell: ({ key, readableKey }) => (
                      <span class="mono">
                        <FieldPreview field={readableKey?.json ?? key} lengthMax={40} />
                      </span>
                    ),
                  },
                  {
                    head: 'Value',
                    is: 'wide',
                    cell: ({ value, readableValue }) => (
                      <span class="mono">
                        <FieldPreview field={readableValue?.json ?? value} />
                      </span>
                    ),
                  },
                  {
                    head: '',
                    is: 'buttons',
                    cell: ({ scheduleId: id }) => <ScheduledActions name={name} id={id} />,
                  },
                ]}
              />
            </Section>
          )}
          {dead.count + waiting.count === 0 && (
            <p class="empty">No scheduled or dead-letter records.</p>
          )}
        </>
      )}
    </Loaded>
  )
}

function DeadLetters({
  name,
  dead,
}: {
  readonly name: string
  readonly dead: QueueView['dead']
}): VNode {
  return (
    <>
      <Section
        title={`${counted(dead.count, 'dead-letter record')}, by reason`}
        aside={
          <span class="actions">
            <RecordActions name={name} input={{ all: true }} labels={['Retry all', 'Delete all']} />
          </span>
        }
      >
        <Table label="Reasons" rows={dead.reasons} empty="" columns={reasonColumns(name, dead)} />
      </Section>
      <Section
        title={
          dead.count > dead.records.length ? `First ${dead.records.length} records` : 'Records'
        }
      >
        <Table
          label="Dead-letter records"
          rows={dead.records}
          empty=""
          columns={[
            { head: 'Time', is: 'extra', cell: ({ atMs }) => dateTime(atMs) },
            {
              head: 'Source',
              is: 'extra',
              cell: ({ topic, group }) => (
                <>
                  <ResourceLink to="topics" name={topic} />
                  <div class="dim small">{escapeControls(group ?? '')}</div>
                </>
              ),
            },
            {
              head: 'Value and reason',
              is: 'wide',
              cell: ({ id, jobId, queue, group, value, readableValue, reason }) => (
                <>
                  <span class="mono">
                    <FieldPreview field={readableValue?.json ?? value} />
                  </span>
                  <div class="dim small lines">
                    {escapeControls(reason)} <RecordLink topic={name} id={id} />{' '}
                    {queue !== undefined && group !== null && (
                      <a href={link(['queues', queue, group], { job: jobId })}>View job</a>
                    )}
                  </div>
                </>
              ),
            },
            {
              head: '',
              is: 'buttons',
              cell: ({ id }) => <RecordActions name={name} input={{ id }} />,
            },
          ]}
        />
      </Section>
    </>
  )
}

/** Links to the entire record, because the list has only its first kilobyte. A scheduled record has no offset. */
function RecordLink({ topic, id }: { readonly topic: string; readonly id: string }): VNode | null {
  const [partition = 0, offset] = id.split('@').map(Number)
  return offset === undefined ? null : (
    <a href={recordLink({ topic, partition, offset })}>View record</a>
  )
}

function reasonColumns(
  name: string,
  dead: QueueView['dead'],
): readonly Column<QueueView['dead']['reasons'][number]>[] {
  return [
    {
      head: 'Reason',
      is: 'wide',
      cell: ({ reason }) => <span class="lines">{escapeControls(reason)}</span>,
    },
    {
      head: 'Records',
      cell: (row) => (
        <div class="measure">
          <Meter share={row.count / dead.count} tone="warn" />
          {count(row.count)}
        </div>
      ),
    },
    {
      head: '',
      is: 'buttons',
      // This row aggregates all reasons beyond the first 1000, so its records cannot be selected by reason.
      cell: ({ reason }) =>
        reason === '(other reasons)' ? (
          ''
        ) : (
          <RecordActions name={name} input={{ exactReason: reason }} />
        ),
    },
  ]
}

/** A scheduled record reaches every group, so its delivery has no audience to choose. */
function ScheduledActions({ name, id }: { readonly name: string; readonly id: string }): VNode {
  const request = (): { readonly name: string; readonly input: { readonly id: string } } => ({
    name,
    input: { id },
  })
  return (
    <>
      <ChangeButton
        title="Deliver now"
        endpoint="POST /topics/{topic}/queue/retry"
        request={request}
      />
      <ChangeButton
        isDangerous
        title="Cancel delivery"
        endpoint="POST /topics/{topic}/queue/delete"
        request={request}
      />
    </>
  )
}

function RecordActions(props: {
  readonly name: string
  readonly input: EndpointRequest<'POST /topics/{topic}/queue/delete'>
  readonly labels?: readonly [string, string]
}): VNode {
  const { name, input: requested, labels: [retryLabel, deleteLabel] = ['Retry', 'Delete'] } = props
  return (
    <>
      <ChangeButton
        title={retryLabel}
        endpoint="POST /topics/{topic}/queue/retry"
        fields={{ audience: retryAudience }}
        request={({ audience }) => ({
          name,
          input: { ...requested, allGroups: audience === 'all' },
        })}
      />
      <ChangeButton
        isDangerous
        title={deleteLabel}
        endpoint="POST /topics/{topic}/queue/delete"
        request={() => ({ name, input: requested })}
      />
    </>
  )
}
