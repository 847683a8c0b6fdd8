/** The dialogs that create, edit and pause a schedule. */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import type { ScheduleView } from '../core/views/schedule-views.ts'
import type { JsonBytes } from '../../../protocol/http/core/views.ts'
import { callApi } from '../../../console/api.ts'
import { ChangeButton, EditButton } from '../../../console/components/change.tsx'
import type { Field, Values } from '../../../console/fields.ts'
import { interval, positionOf, time } from '../../../console/format.ts'
import { parseHeaders, recordForm } from '../../../console/records/record-form.ts'
import { useSchemas } from '../../../console/console-feature.ts'

/** How the text of each timing field is read. */
const timingParsers = {
  cron: String,
  timeZone: String,
  everyMs: Number,
  catchUpMs: Number,
  startAtMs: timeOf,
  endAtMs: timeOf,
  countMax: Number,
  skipIfUnfinishedIn: String,
}
type TimingName = keyof typeof timingParsers
type Timing = Pick<EndpointRequest<'PUT /topics/{topic}/schedules'>, TimingName>
const timingNames = Object.keys(timingParsers) as readonly TimingName[]

export function SetSchedule(): VNode {
  return (
    <ChangeButton
      isMain
      title="Set schedule"
      endpoint="PUT /topics/{topic}/schedules"
      fields={{
        topic: { label: 'Topic', is: 'name', isNeeded: true },
        name: {
          label: 'Name',
          is: 'name',
          isNeeded: true,
          hint: 'An existing schedule with this name is replaced',
        },
        ...timingFields(undefined),
        key: { label: 'Key' },
        value: {
          label: 'Value',
          is: 'lines',
          hint: 'JSON, if the topic has a schema or is a job queue',
        },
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
          endpoint: 'PATCH /topics/{topic}/schedules',
          fields: { ...timingFields(schedule), ...form.fields },
          request: (values, isEdited) => {
            const record = { ...form.readEdits(values) }
            // The API would encode a string with the topic's latest schema.
            for (const side of ['key', 'value'] as const) {
              const field = record[side]
              const isRaw = record[`${side}SchemaId`] === undefined && schemas?.[side].length !== 0
              if (typeof field === 'string' && isRaw) record[side] = asBase64(field)
            }
            const edited = timingNames.filter(isEdited)
            const unset = Object.fromEntries(edited.map((part) => [part, null]))
            const timing = { ...unset, ...timingOf(values, edited) }
            return { name: topic, input: { name, logicalTypes: true, ...timing, ...record } }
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
  const duration = (ms: number | null = null): string => (ms === null ? '' : interval(ms))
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
    everyMs: {
      label: 'Interval',
      is: 'duration',
      value: duration(schedule?.everyMs),
      hint: 'Such as 30s or 2h, instead of a cron expression',
    },
    catchUpMs: {
      label: 'Catch-up window',
      is: 'duration',
      value: duration(schedule?.catchUpMs),
      hint: 'How late a missed occurrence may be. Default: 366d',
    },
    startAtMs: {
      label: 'Start',
      value: shown(schedule?.startAtMs),
      hint: 'A local time, such as 2030-01-31 08:00. Default: now',
    },
    endAtMs: { label: 'End', value: shown(schedule?.endAtMs), hint: 'Default: never' },
    countMax: {
      label: 'Maximum count',
      is: 'number',
      value: String(schedule?.countMax ?? ''),
      hint: 'Default: no limit',
    },
    skipIfUnfinishedIn: {
      label: 'Skip while unfinished in',
      is: 'name',
      value: schedule?.skipIfUnfinishedIn ?? '',
      hint: 'A share group. Default: occurrences may overlap',
    },
  }
}

/** Omits empty fields. */
function timingOf(values: Values<TimingName>, names = timingNames): Timing {
  const given = names.filter((name) => values[name] !== '')
  return Object.fromEntries(given.map((name) => [name, timingParsers[name](values[name])]))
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

function asBase64(field: string): JsonBytes {
  const bytes = new TextEncoder().encode(field)
  return { base64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')) }
}
