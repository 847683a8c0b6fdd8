/** The dialogs that create and edit a schedule. The edit form holds the whole definition, because a request replaces it. */
import type { VNode } from 'preact'
import type { EndpointRequest } from '../../core/web/endpoints.ts'
import type { ScheduleView } from '../../core/web/schedule-views.ts'
import type { JsonBytes } from '../../core/web/views.ts'
import { callApi } from '../api.ts'
import { ChangeButton, EditButton, type Field } from '../components/change.tsx'
import { parseHeaders, recordForm } from '../records/record-form.ts'

const endpoint = 'PUT /topics/{topic}/schedules'

type TimingName = 'cron' | 'timeZone' | 'every' | 'catchUp'
type Timing = Pick<EndpointRequest<typeof endpoint>, 'cron' | 'timeZone' | 'everyMs' | 'catchUpMs'>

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
          callApi('GET /topics/{topic}/schemas', { name: topic }).catch(() => undefined),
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

function timingFields(schedule: ScheduleView | undefined): Record<TimingName, Field> {
  const seconds = (ms: number | null = null): string => (ms === null ? '' : String(ms / 1000))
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
      hint: 'How late a missed occurrence may be. Default: 600',
    },
  }
}

function timingOf({
  cron,
  timeZone,
  every,
  catchUp,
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
  }
}

function asBase64(field: JsonBytes): JsonBytes {
  if (typeof field !== 'string') return field
  const bytes = new TextEncoder().encode(field)
  return { base64: btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join('')) }
}
