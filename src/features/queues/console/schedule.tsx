/** The page of one schedule: its state, its definition, its next times and its record. */
import type { ComponentChildren, VNode } from 'preact'
import type { ScheduleDetailView } from '../core/views/schedule-views.ts'
import {
  Loaded,
  Message,
  Note,
  PageHeader,
  ResourceLink,
  Section,
  Facts,
} from '../../../console/components/basics.tsx'
import { ChangeButton } from '../../../console/components/change.tsx'
import {
  count,
  counted,
  dateTime,
  interval,
  escapeControls,
  fromNow,
} from '../../../console/format.ts'
import { RecordContent } from '../../../console/records/record-detail.tsx'
import { link } from '../../../console/route.ts'
import { useQuery } from '../../../console/use-query.ts'
import { EditSchedule, PauseSchedule } from './schedule-forms.tsx'
import { Repeats, ScheduleState } from './schedules.tsx'

interface Props {
  readonly schedule: ScheduleDetailView
}

export function Schedule({
  topic,
  name,
}: {
  readonly topic: string
  readonly name: string
}): VNode {
  const result = useQuery('GET /topics/{topic}/schedules/definition', {
    name: topic,
    input: { name, logicalTypes: true },
  })
  const known = result.value
  const request = { name: topic, input: { name } }
  const target = (
    <>
      Writes to <ResourceLink to="topics" name={topic} />
    </>
  )
  return (
    <>
      <PageHeader
        above="Schedules"
        title={name}
        details={known && [<ScheduleState schedule={known} />, target]}
      >
        {known !== undefined && (
          <>
            <ChangeButton
              label="Run now"
              title={`Run ${name}`}
              endpoint="POST /topics/{topic}/schedules/run"
              request={() => request}
            />
            <EditSchedule topic={topic} name={name} />
            <PauseSchedule schedule={known} />
            <ChangeButton
              isDangerous
              label="Remove"
              title={`Remove ${name}`}
              endpoint="POST /topics/{topic}/schedules/remove"
              request={() => request}
              next={() => link(['schedules'])}
            />
          </>
        )}
      </PageHeader>
      <Loaded result={result}>
        {(schedule) => (
          <>
            <Notes schedule={schedule} />
            <div class="beside">
              <Section title="Definition">
                <Definition schedule={schedule} />
              </Section>
              <Section title="Next times">
                <Times schedule={schedule} />
              </Section>
              <Section title="Record">
                <div class="sheet">
                  <RecordContent record={schedule} />
                </div>
              </Section>
            </div>
          </>
        )}
      </Loaded>
    </>
  )
}

function Notes({ schedule: { problem, skippedCount, isPaused } }: Props): VNode {
  return (
    <>
      {problem !== null && (
        <Note tone={isPaused ? 'warn' : 'bad'}>
          <Message
            text={`${isPaused ? 'It would be blocked if it were resumed' : 'It is blocked'}: ${problem}`}
          />
        </Note>
      )}
      {skippedCount !== null && skippedCount > 0 && (
        <Note tone="warn">
          It has skipped {counted(skippedCount, 'occurrence')} since its last record, because that
          job was unfinished.
        </Note>
      )}
    </>
  )
}

function Definition({ schedule }: Props): VNode {
  const { topic, startAtMs, endAtMs, countMax, skipIfUnfinishedIn: group, lastAtMs } = schedule
  const overlap: ComponentChildren =
    group === null ? (
      'Allowed'
    ) : (
      <>
        Skips while unfinished in{' '}
        <a class="name" href={link(['queues', topic, group])}>
          {escapeControls(group)}
        </a>
      </>
    )
  return (
    <Facts
      rows={[
        ['Repeats', <Repeats schedule={schedule} />],
        ['Starts', startAtMs !== null && dateTime(startAtMs)],
        ['Ends', endAtMs !== null && dateTime(endAtMs)],
        ['Occurrences', countMax !== null && `${count(schedule.count)} of ${count(countMax)}`],
        ['Overlap', overlap],
        ['Catch-up', interval(schedule.catchUpMs)],
        ['Owner', escapeControls(schedule.principal)],
        ['Last record', lastAtMs === null ? 'None yet' : dateTime(lastAtMs)],
      ]}
    />
  )
}

function Times({ schedule: { upcomingAtMs, isEnded } }: Props): VNode {
  if (upcomingAtMs.length === 0)
    return (
      <p class="empty">{isEnded ? 'None: the schedule has ended.' : 'None until it is resumed.'}</p>
    )
  return (
    <ol class="sheet times">
      {upcomingAtMs.map((atMs) => (
        <li>
          {dateTime(atMs)} <span class="dim">{fromNow(atMs)}</span>
        </li>
      ))}
    </ol>
  )
}
