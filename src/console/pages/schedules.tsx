/** The Schedules page: repeating jobs with their next occurrence, and the actions to set, edit, pause, resume and remove them. */
import type { VNode } from 'preact'
import type { ScheduleView } from '../../core/web/schedule-views.ts'
import {
  Badge,
  FilterInput,
  Loaded,
  matchesFilter,
  Note,
  PageHeader,
  ResourceLink,
} from '../components/basics.tsx'
import { ChangeButton } from '../components/change.tsx'
import { type Column, Table } from '../components/table.tsx'
import { count, escapeControls, time } from '../format.ts'
import { EditSchedule, SetSchedule } from './schedule-forms.tsx'
import { useQuery } from '../use-query.ts'

const units = [
  ['d', 86_400_000],
  ['h', 3_600_000],
  ['min', 60_000],
  ['s', 1000],
] as const

const columns: readonly Column<ScheduleView>[] = [
  { head: 'Schedule', by: ({ name }) => name, cell: ({ name }) => escapeControls(name) },
  {
    head: 'Topic',
    by: ({ topic }) => topic,
    cell: ({ topic }) => <ResourceLink to="topics" name={topic} />,
  },
  { head: 'Repeats', is: 'extra', cell: (schedule) => <Repeats schedule={schedule} /> },
  {
    head: 'State',
    cell: ({ isPaused, problem }) => {
      if (isPaused) return <Badge tone="plain">paused</Badge>
      return problem === null ? (
        <Badge tone="good">active</Badge>
      ) : (
        <Badge tone="bad">blocked</Badge>
      )
    },
  },
  {
    head: 'Next',
    by: ({ nextAtMs }) => nextAtMs ?? Number.MAX_SAFE_INTEGER,
    cell: ({ nextAtMs }) => (nextAtMs === null ? '–' : time(nextAtMs)),
  },
  { head: 'Last', is: 'extra', cell: ({ lastAtMs }) => (lastAtMs === null ? '–' : time(lastAtMs)) },
  { head: '', is: 'buttons', cell: (schedule) => <Actions schedule={schedule} /> },
]

export function Schedules(): VNode {
  return (
    <>
      <PageHeader
        title="Schedules"
        details={['Repeating jobs: each occurrence writes one record to a topic']}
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

function Repeats({
  schedule: { cron, timeZone, everyMs },
}: {
  readonly schedule: ScheduleView
}): VNode {
  if (everyMs === null)
    return (
      <>
        <code>{escapeControls(cron ?? '')}</code> {escapeControls(timeZone ?? '')}
      </>
    )
  const [unit, unitMs] = units.find(([, ms]) => everyMs % ms === 0) ?? ['ms', 1]
  return <>{`every ${count(everyMs / unitMs)} ${unit}`}</>
}

function Actions({
  schedule: { topic, name, isPaused },
}: {
  readonly schedule: ScheduleView
}): VNode {
  const request = { name: topic, input: { name } }
  const verb = isPaused ? 'Resume' : 'Pause'
  return (
    <>
      <EditSchedule topic={topic} name={name} />
      <ChangeButton
        label={verb}
        title={`${verb} ${name}`}
        endpoint={
          isPaused
            ? 'POST /topics/{topic}/schedules/resume'
            : 'POST /topics/{topic}/schedules/pause'
        }
        request={() => request}
      />
      <ChangeButton
        isDangerous
        label="Remove"
        title={`Remove ${name}`}
        endpoint="POST /topics/{topic}/schedules/remove"
        request={() => request}
      />
    </>
  )
}
