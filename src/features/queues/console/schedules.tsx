/** The Schedules page: repeating jobs with their next occurrence, and the actions to set, edit, pause and resume them. */
import type { VNode } from 'preact'
import type { ScheduleView } from '../core/views/schedule-views.ts'
import {
  Badge,
  FilterInput,
  Loaded,
  matchesFilter,
  Note,
  PageHeader,
  ResourceLink,
} from '../../../console/components/basics.tsx'
import { type Column, Table } from '../../../console/components/table.tsx'
import { ago, dateTime, escapeControls, interval, localTime } from '../../../console/format.ts'
import { link } from '../../../console/route.ts'
import { EditSchedule, PauseSchedule, SetSchedule } from './schedule-forms.tsx'
import { useQuery } from '../../../console/use-query.ts'

interface Props {
  readonly schedule: ScheduleView
}

const columns: readonly Column<ScheduleView>[] = [
  {
    head: 'Schedule',
    is: 'whole',
    by: ({ name }) => name,
    cell: ({ topic, name }) => (
      <>
        {' '}
        <a class="name" title={escapeControls(name)} href={link(['schedules', topic, name])}>
          {escapeControls(name)}
        </a>
        <div class="dim small" title={topic}>
          to <ResourceLink to="topics" name={topic} />
        </div>
      </>
    ),
  },
  { head: 'State', cell: (schedule) => <ScheduleState schedule={schedule} /> },
  { head: 'Repeats', is: 'whole labelled', cell: (schedule) => <Repeats schedule={schedule} /> },
  {
    head: 'Next',
    is: 'whole labelled',
    by: ({ nextAtMs }) => nextAtMs ?? Number.MAX_SAFE_INTEGER,
    cell: ({ nextAtMs }) =>
      nextAtMs === null ? (
        '–'
      ) : (
        <span title={dateTime(nextAtMs)}>{localTime(nextAtMs).slice(0, -4)}</span>
      ),
  },
  {
    head: 'Last',
    is: 'whole extra',
    cell: ({ lastAtMs }) =>
      lastAtMs === null ? '–' : <span title={dateTime(lastAtMs)}>{ago(lastAtMs)}</span>,
  },
  {
    head: '',
    is: 'buttons',
    cell: (schedule) => (
      <>
        <EditSchedule topic={schedule.topic} name={schedule.name} />
        <PauseSchedule schedule={schedule} />
      </>
    ),
  },
]

export function Schedules(): VNode {
  return (
    <>
      <PageHeader
        title="Schedules"
        details={[
          'Repeating jobs: each occurrence writes one record to a topic',
          `Times in ${new Intl.DateTimeFormat().resolvedOptions().timeZone}`,
        ]}
      >
        <SetSchedule />
      </PageHeader>
      <div class="toolbar">
        <FilterInput label="Find a schedule" />
      </div>
      <Loaded result={useQuery('GET /schedules')}>
        {(all) => {
          const rows = all.filter(({ topic, name }) => matchesFilter(topic, name))
          const blocked = rows.filter(({ problem, isPaused }) => problem !== null && !isPaused)
          return (
            <>
              {blocked.slice(0, 5).map(({ topic, name, problem }) => (
                <Note tone="bad">
                  {escapeControls(`Schedule ${name} of ${topic} is blocked: ${problem ?? ''}`)}
                </Note>
              ))}
              <Table
                label="Schedules"
                rows={rows}
                columns={columns}
                empty={
                  all.length > 0 ? (
                    'No schedule matches the filter.'
                  ) : (
                    <>
                      No schedules. To create one:{' '}
                      <code>sluice schedule set checks ping --every 30s --value ping</code>
                    </>
                  )
                }
              />
            </>
          )
        }}
      </Loaded>
    </>
  )
}

export function ScheduleState({
  schedule: { isPaused, isEnded, problem, skippedCount },
}: Props): VNode {
  if (isEnded || isPaused) return <Badge tone="plain">{isEnded ? 'ended' : 'paused'}</Badge>
  if (problem !== null) return <Badge tone="bad">blocked</Badge>
  return (skippedCount ?? 0) > 0 ? (
    <Badge tone="warn">skipping</Badge>
  ) : (
    <Badge tone="good">active</Badge>
  )
}

export function Repeats({ schedule: { cron, timeZone, everyMs } }: Props): VNode {
  if (everyMs === null)
    return (
      <span class="repeats">
        <code>{escapeControls(cron ?? '')}</code>{' '}
        <span class="dim small">{escapeControls(timeZone ?? '')}</span>
      </span>
    )
  return <>{`every ${interval(everyMs)}`}</>
}
