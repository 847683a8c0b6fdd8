/** The dialogs that create, edit and pause a schedule. The edit form holds the whole definition, because a request replaces it. */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import type { ScheduleView } from '../core/views/schedule-views.ts'
import type { JsonBytes } from '../../../protocol/http/core/views.ts'
import { callApi } from '../../../console/api.ts'
import {
  ChangeButton,
  EditButton,
  numberField,
  type Field,
} from '../../../console/components/change.tsx'
import { positionOf, time } from '../../../console/format.ts'
import { parseHeaders, recordForm } from '../../../console/records/record-form.ts'
import { useSchemas } from '../../../console/console-feature.ts'

const endpoint = 'PUT /topics/{topic}/schedules'

type TimingName = 'cron' | 'timeZone' | 'every' | 'catchUp' | 'start' | 'end' | 'countMax' | 'group'
type Timing = Pick<
  EndpointRequest<typeof endpoint>,
  | 'cron'
  | 'timeZone'
  | 'everyMs'
  | 'catchUpMs'
  | 'startAtMs'
  | 'endAtMs'
  | 'countMax'
  | 'skipIfUnfinishedIn'
>

export function SetSchedule(): VNode {
  return (
    <ChangeButton
      isMain
      title="Set schedule"
      endpoint={endpoint}
      fields={{
        topic: { label: 'Topic', isNeeded: true },
        name: {
          label: 'Name',
          isNeeded: true,
          hint: 'An existing schedule with this name is replaced',
        },
        ...timingFields(undefined),
        key: { label: 'Key' },
        value: { label: 'Value', is: 'lines', hint: 'JSON, if the topic has a schema' },
        headers: { label: 'Headers', is: 'lines', hint: 'trace=x1' },
      }}
      request={({ topic, name, key, value, headers, ...timing }) => ({
        name: topic,
        input: {
          name,
          value,
          logicalTypes: true,
          ...timingOf(timing),
          ...(key !== '' && { key }),
          ...parseHeaders(headers, []),
        },
      })}
    />
  )
}

export function EditSchedule({ topic, name }: Pick<ScheduleView, 'topic' | 'name'>): VNode {
  const { loadChoices } = useSchemas()
  return (
    <EditButton
      title={`Update ${name}`}
      load={async () => {
        const [schedule, schemas] = await Promise.all([
          callApi('GET /topics/{topic}/schedules/definition', {
            name: topic,
            input: { name, logicalTypes: true },
          }),
          // Without the registry, the record can still be kept or edited as bytes.
          loadChoices(topic).catch(() => undefined),
        ])
        const form = recordForm(schedule, schemas)
        return {
          endpoint,
          fields: { ...timingFields(schedule), ...form.fields },
          request: (values) => {
            const record = { headers: {}, key: null, ...form.read(values) }
            // The API would encode a string with the topic's latest schema.
            for (const side of ['key', 'value'] as const)
              if (record[`${side}SchemaId`] === undefined && schemas?.[side].length !== 0)
                record[side] = asBase64(record[side])
            return {
              name: topic,
              input: { name, logicalTypes: true, ...timingOf(values), ...record },
            }
          },
        }
      }}
    />
  )
}

export function PauseSchedule({
  schedule: { topic, name, isPaused, isEnded },
}: {
  readonly schedule: ScheduleView
}): VNode | null {
  if (isEnded) return null
  const verb = isPaused ? 'Resume' : 'Pause'
  return (
    <ChangeButton
      label={verb}
      title={`${verb} ${name}`}
      endpoint={
        isPaused ? 'POST /topics/{topic}/schedules/resume' : 'POST /topics/{topic}/schedules/pause'
      }
      request={() => ({ name: topic, input: { name } })}
    />
  )
}

function timingFields(schedule: ScheduleView | undefined): Record<TimingName, Field> {
  const seconds = (ms: number | null = null): string => (ms === null ? '' : String(ms / 1000))
  const shown = (atMs: number | null = null): string =>
    atMs === null ? '' : time(atMs).replace('.000', '')
  return {
    cron: {
      label: 'Cron expression',
      value: schedule?.cron ?? '',
      hint: 'Such as 0 9 * * MON-FRI',
    },
    timeZone: {
      label: 'Time zone',
      value: schedule?.timeZone ?? '',
      hint: 'Such as Europe/Berlin. Default: UTC',
    },
    every: {
      label: 'Interval in seconds',
      is: 'number',
      value: seconds(schedule?.everyMs),
      hint: 'Instead of a cron expression',
    },
    catchUp: {
      label: 'Catch-up window in seconds',
      is: 'number',
      value: seconds(schedule?.catchUpMs),
      hint: 'How late a missed occurrence may be. Default: 366 days',
    },
    start: {
      label: 'Start',
      value: shown(schedule?.startAtMs),
      hint: 'A local time, such as 2030-01-31 08:00. Default: now',
    },
    end: { label: 'End', value: shown(schedule?.endAtMs), hint: 'Default: never' },
    countMax: {
      label: 'Maximum count',
      is: 'number',
      value: String(schedule?.countMax ?? ''),
      hint: 'Default: no limit',
    },
    group: {
      label: 'Skip while unfinished in',
      value: schedule?.skipIfUnfinishedIn ?? '',
      hint: 'A share group. Default: occurrences may overlap',
    },
  }
}

function timingOf({
  cron,
  timeZone,
  every,
  catchUp,
  start,
  end,
  countMax,
  group,
}: Readonly<Record<TimingName, string>>): Timing {
  const msOf = (text: string): number => {
    if (!/^\s*\d+(\.\d{1,3})?\s*$/.test(text))
      throw new Error(`${text} is not a number of seconds.`)
    return Math.round(Number(text) * 1000)
  }
  return {
    ...(cron !== '' && { cron }),
    ...(timeZone !== '' && { timeZone }),
    ...(every !== '' && { everyMs: msOf(every) }),
    ...(catchUp !== '' && { catchUpMs: msOf(catchUp) }),
    ...(start !== '' && { startAtMs: timeOf(start) }),
    ...(end !== '' && { endAtMs: timeOf(end) }),
    ...numberField('countMax', countMax),
    ...(group !== '' && { skipIfUnfinishedIn: group }),
  }
}

function timeOf(typed: string): number {
  const iso = positionOf(typed)
  const [, date] = /^(\d{4}-\d\d-\d\d)T[\d:.]+(Z|[+-]\d\d:\d\d)$/.exec(iso) ?? []
  const atMs = Date.parse(iso)
  // `Date` would turn 31 February into 3 March.
  if (date !== undefined && !Number.isNaN(atMs) && new Date(date).toISOString().startsWith(date))
    return atMs
  throw new Error(`${typed} is not a time such as 2030-01-31 08:00.`)
}

function asBase64(field: JsonBytes): JsonBytes {
  if (typeof field !== 'string') return field
  const bytes = new TextEncoder().encode(field)
  return { base64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')) }
}
