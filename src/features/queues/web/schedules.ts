/** The endpoints for schedules (repeating jobs). The leader of `__scheduled` validates every dry run. */
import { equalBytes, utf8 } from '../../../base/bytes.ts'
import { isBytes } from '../../../base/builtin-types.ts'
import { commandLine } from '../../../base/command-line.ts'
import {
  catchUpMsDefault,
  type ScheduleTiming,
  timingIn,
  timingNames,
} from '../core/api/schedules.ts'
import { type EndpointRequest } from '../../../protocol/http/core/endpoints.ts'
import {
  type ChangedSchedule,
  type Schedule,
  type ScheduleDetails,
} from '../client/schedules/schedule-admin.ts'
import { isAuthorizationError } from '../../../client/cluster/permissions.ts'
import { SluiceError } from '../../../client/errors.ts'
import {
  jsonBytes,
  jsonHeaders,
  recordOfJson,
  type RecordToSend,
} from '../../../app/operations/json-record.ts'
import {
  ownerWarnings,
  readableSchedules,
  scheduleDetailJson,
  scheduleJson,
  scheduleSummary,
} from '../admin/schedule-json.ts'
import { type ClusterAccess } from '../../../app/web/cluster-access.ts'
import { requirePermission } from '../../../app/web/status/visible-status.ts'
import {
  type EndpointCall,
  type Handlers,
  type PlannedChange,
  withoutResult,
} from '../../../app/web/api/handlers.ts'
import { encodeFields } from '../../../app/web/api/produce.ts'
import { targetChanged } from '../../../app/web/api/confirmations.ts'
import { deadJobsTopic, queueOf } from '../../../cluster/ownership/core/names.ts'
import { isJobValue } from '../core/schedule/repeating/schedule-change.ts'
import { recordSchemas } from '../../admin.ts'

type NewSchedule = EndpointRequest<'PUT /topics/{topic}/schedules'>
type ScheduleEdit = EndpointRequest<'PATCH /topics/{topic}/schedules'>
type RecordFields = Omit<NewSchedule, keyof ScheduleTiming>

/** A stored schedule, if there is one. `details` is absent unless the caller may read it. */
interface Current {
  readonly schedule?: Schedule | undefined
  readonly details?: ScheduleDetails
}

interface Upsert {
  readonly input: NewSchedule
  readonly record: Pick<RecordToSend, 'key' | 'value' | 'headers'>
  readonly current: Current
  /** The request has named every part that changes. */
  readonly isEdit: boolean
}

export const scheduleHandlers = {
  // The guard of `list-schedules` omits topics that the caller may not describe.
  'GET /schedules': async ({ access }) =>
    (await access.client().admin.schedules.list()).map(scheduleJson),

  'GET /topics/{topic}/schedules': async ({ access, name: topic }) =>
    readableSchedules(access.client(), await access.client().admin.schedules.list({ topic })),

  'GET /topics/{topic}/schedules/definition': async ({ access, name: topic, input }) => {
    const { name, logicalTypes = false } = input
    const schedule = await access.client().admin.schedules.get(topic, name)
    return scheduleDetailJson(access.client(), schedule, { logicalTypes })
  },

  'PUT /topics/{topic}/schedules': async ({ access, name: topic, input }) => {
    const record = await recordOf(access, topic, input)
    const current = await currentOf(access, topic, input.name)
    if (current.schedule === undefined) requirePlainName(input.name)
    return planUpsert(access, topic, { input, record, current, isEdit: false })
  },

  'PATCH /topics/{topic}/schedules': async ({ access, name: topic, input: edit }) => {
    const { name, key, value, headers } = edit
    const before = await access.client().admin.schedules.get(topic, name)
    const timing = editedTiming(before, edit)
    const given = await recordOf(access, topic, { ...edit, value: value ?? null })
    const record = {
      key: key === undefined ? before.key : given.key,
      value: value === undefined ? before.value : given.value,
      headers: headers === undefined ? before.headers : (given.headers ?? []),
    }
    // The command may not show stored contents, which `http.records.enable` can hide.
    const hidden = { base64: '' }
    const kept = {
      key: before.key === undefined ? null : hidden,
      value: hidden,
      headers: Object.fromEntries(before.headers.map((header) => [header.name, hidden])),
    }
    const input = { ...kept, ...withoutTiming(edit), ...timing }
    const current = { schedule: before, details: before }
    return planUpsert(access, topic, { input, record, current, isEdit: true })
  },

  'POST /topics/{topic}/schedules/pause': async (call) => planPause('pause', call),
  'POST /topics/{topic}/schedules/resume': async (call) => planPause('resume', call),

  'POST /topics/{topic}/schedules/run': async ({ access, name: topic, input: { name } }) => {
    const { schedules } = access.client().admin
    const preview = await schedules.runNow(topic, name, { validateOnly: true })
    return {
      summary: scheduleSummary(preview, 'will write one record now'),
      command: commandLine('schedule run', [topic, name]),
      target: targetOf(access, topic, await currentOf(access, topic, name)),
      run: async () => ({
        summary: scheduleSummary(await schedules.runNow(topic, name), 'has run'),
      }),
    }
  },

  'POST /topics/{topic}/schedules/remove': async ({ access, name: topic, input: { name } }) => {
    const { schedules } = access.client().admin
    if (!(await schedules.remove(topic, name, { validateOnly: true })))
      throw new SluiceError('RESOURCE_NOT_FOUND', `Topic ${topic} has no schedule ${name}.`)
    return {
      summary: `Removes the schedule ${name} of ${topic}. Records that it has produced are kept.`,
      command: commandLine('schedule remove', [topic, name]),
      target: targetOf(access, topic, await currentOf(access, topic, name)),
      run: withoutResult(async () => schedules.remove(topic, name)),
    }
  },
} satisfies Partial<Handlers>

const partNames = {
  cron: 'cron expression',
  timeZone: 'time zone',
  everyMs: 'interval',
  catchUpMs: 'catch-up window',
  startAtMs: 'start time',
  endAtMs: 'end time',
  countMax: 'maximum count',
  skipIfUnfinishedIn: 'share group',
  key: 'key',
  value: 'value',
  headers: 'headers',
} as const
type Part = keyof typeof partNames

async function planUpsert(
  access: ClusterAccess,
  topic: string,
  { input, record, current, isEdit }: Upsert,
): Promise<PlannedChange> {
  const { schedules } = access.client().admin
  const { name } = input
  const { key, value, headers = [] } = record
  const definition = { ...timingIn(input), key, value, headers }
  const preview = await schedules.upsert(topic, name, definition, { validateOnly: true })
  if (isEdit && preview.outcome === 'created') throw targetChanged()
  const before = current.details
  const changed = before && changedParts(before, preview, record)
  // @warning none: Collects those of the three functions.
  const warnings = [
    ...(isEdit ? [] : replacementWarnings(preview, changed, input)),
    ...valueWarnings(access, topic, value),
    ...ownerWarnings(preview),
  ]
  const list =
    changed === undefined || changed.length === 0
      ? ''
      : ` (${changed.map((part) => partNames[part]).join(', ')})`
  return {
    summary: scheduleSummary(preview, `will be ${preview.outcome}${list}`),
    command: commandOf(topic, input, before && changed && { before, changed }),
    ...(warnings.length > 0 && { warnings }),
    target: targetOf(access, topic, current),
    run: async () => {
      const done = await schedules.upsert(topic, name, definition)
      return { summary: scheduleSummary(done, `is ${done.outcome}`) }
    },
  }
}

async function currentOf(access: ClusterAccess, topic: string, name: string): Promise<Current> {
  const { schedules } = access.client().admin
  try {
    const details = await schedules.get(topic, name)
    return { schedule: details, details }
  } catch (cause) {
    if (cause instanceof SluiceError && cause.code === 'RESOURCE_NOT_FOUND') return {}
    if (!isAuthorizationError(cause)) throw cause
    const all = await schedules.list()
    return { schedule: all.find((one) => one.topic === topic && one.name === name) }
  }
}

/** The definition, without the state that each occurrence changes. */
function targetOf(
  access: ClusterAccess,
  topic: string,
  { schedule, details }: Current,
): PlannedChange['target'] {
  return {
    topicId: access.shared.listen.topics?.idOf(topic),
    schedule: schedule && [
      schedule.name,
      timingIn(schedule),
      schedule.isPaused,
      schedule.valueBytes,
    ],
    record: details && [
      jsonBytes(details.key),
      jsonBytes(details.value),
      jsonHeaders(details.headers),
    ],
  }
}

/** A cron expression replaces an interval, and an interval replaces the expression with its time zone. */
function editedTiming(before: Schedule, edit: ScheduleEdit): ScheduleTiming {
  const replaced = {
    ...(typeof edit.cron === 'string' && { everyMs: null }),
    ...((typeof edit.everyMs === 'number' || edit.cron === null) && { cron: null, timeZone: null }),
  }
  const merged = Object.entries({ ...timingIn(before), ...replaced, ...edit })
  return timingIn(Object.fromEntries(merged.filter(([, value]) => value !== null)))
}

function withoutTiming(edit: ScheduleEdit): Omit<ScheduleEdit, keyof ScheduleTiming> {
  const others = Object.entries(edit).filter(([part]) => !timingNames.some((one) => one === part))
  return { ...Object.fromEntries(others), name: edit.name }
}

// @warning requested: The preview of a schedule says that the workers of a job queue cannot read its value.
/** The broker rejects such a value only if the queue has stored options. Without them, only its topics suggest a queue. */
function valueWarnings(access: ClusterAccess, topic: string, value: unknown): readonly string[] {
  const dead = deadJobsTopic(queueOf(topic))
  const mayBeQueue =
    access.shared.listen.topics?.idOf(dead) !== undefined && access.canDescribe('topic', dead)
  if (!mayBeQueue || (isBytes(value) && isJobValue(value))) return []
  return [
    `The value is not JSON. If ${topic} is a job queue, every job of this schedule will be dead.`,
  ]
}

function changedParts(
  before: ScheduleDetails,
  after: ChangedSchedule,
  record: Upsert['record'],
): readonly Part[] {
  const timing = timingNames.filter((part) => before[part] !== after[part])
  const sides = (['key', 'value'] as const).filter((side) => {
    const [old, next] = [before[side], record[side]]
    return old === undefined || next === undefined ? old !== next : !equalBytes(old, next)
  })
  const [old, next] = [before.headers, record.headers as ScheduleDetails['headers']] // as `recordOfJson` returns them
  const isSame = JSON.stringify(jsonHeaders(old)) === JSON.stringify(jsonHeaders(next))
  return [...timing, ...sides, ...(isSame ? [] : (['headers'] as const))]
}

// @warning requested: The preview of a schedule says which parts of its definition a replacement discards.
/** A request replaces the whole definition, so this names what is lost because the request leaves it out. */
function replacementWarnings(
  { outcome, cron }: ChangedSchedule,
  changed: readonly Part[] | undefined,
  input: NewSchedule,
): readonly string[] {
  if (outcome !== 'updated') return []
  if (changed === undefined)
    return ['This replaces the whole definition, including its key, value and headers.']
  const lost = changed.filter((part) =>
    part === 'value'
      ? input.value === ''
      : input[part] === undefined &&
        (part === 'timeZone' ? cron !== undefined : part !== 'cron' && part !== 'everyMs'),
  )
  if (lost.length === 0) return []
  const names = lost.map((part) => partNames[part]).join(', ')
  return [`This discards the schedule's current ${names}. To keep them, edit the schedule instead.`]
}

/** Encodes a string with the schema that the request names, or else with the topic's latest. Base64 is stored as it is. */
async function recordOf(
  access: ClusterAccess,
  topic: string,
  input: RecordFields,
): Promise<RecordToSend> {
  await requirePermission(access, 'write', 'topic', [topic])
  const record = { ...input }
  for (const side of ['key', 'value'] as const) {
    if (typeof input[side] !== 'string' || input[`${side}SchemaId`] !== undefined) continue
    const schemaId = await recordSchemas?.latestId(access.client(), topic, side)
    if (schemaId !== undefined) record[`${side}SchemaId`] = schemaId
  }
  const { key, value, headers, headerOrder, logicalTypes = false } = input
  const encoded = await encodeFields(
    access,
    { records: [record], logicalTypes },
    (_, reason) => new SluiceError('INVALID_RECORD', reason),
  )
  return recordOfJson(utf8(JSON.stringify({ key, value, headers, headerOrder })), encoded.get(0))
}

async function planPause(
  verb: 'pause' | 'resume',
  {
    access,
    name: topic,
    input: { name },
  }: Pick<EndpointCall<'POST /topics/{topic}/schedules/pause'>, 'access' | 'name' | 'input'>,
): Promise<PlannedChange> {
  const { schedules } = access.client().admin
  const state = verb === 'pause' ? 'paused' : 'active'
  const preview = await schedules[verb](topic, name, { validateOnly: true })
  return {
    summary: scheduleSummary(preview, `will be ${state}`),
    command: commandLine(`schedule ${verb}`, [topic, name]),
    target: targetOf(access, topic, await currentOf(access, topic, name)),
    run: async () => ({
      summary: scheduleSummary(await schedules[verb](topic, name), `is ${state}`),
    }),
  }
}

/**
 * Returns `schedule edit` with the changed parts, unless the change removes a key or a header. The command takes only
 * text, so a placeholder stands for other bytes.
 */
function commandOf(
  topic: string,
  input: NewSchedule,
  update: { readonly before: ScheduleDetails; readonly changed: readonly Part[] } | undefined,
): string {
  const { name, cron, timeZone, everyMs, catchUpMs, key = null, value, headers = {} } = input
  const old = new Map(Object.entries(jsonHeaders(update?.before.headers ?? []).headers))
  const isEdit =
    update !== undefined &&
    (key !== null || update.before.key === undefined) &&
    old.keys().every((header) => Object.hasOwn(headers, header))
  const has = (part: Part): boolean => !isEdit || update.changed.includes(part)
  const shown = (field: unknown): string => (typeof field === 'string' ? field : 'TEXT')
  const sideOptions = (side: 'key' | 'value', field: unknown) => ({
    [side]: shown(field),
    [`${side}-schema-id`]: input[`${side}SchemaId`],
    [`${side}-message`]: input[`${side}Message`],
    'logical-types': input.logicalTypes,
  })
  const newHeaders = Object.entries(has('headers') ? headers : {}).filter(
    ([header, values]) =>
      !isEdit || JSON.stringify([values].flat()) !== JSON.stringify([old.get(header)].flat()),
  )
  const limit = (part: Part, flag: string, given: string | number | undefined) =>
    has(part) && (given === undefined ? { [`no-${flag}`]: isEdit } : { [flag]: given })
  const isoOf = (atMs: number | undefined) =>
    atMs === undefined ? undefined : new Date(atMs).toISOString()
  const defaultMs = isEdit ? `${catchUpMsDefault}ms` : undefined
  return commandLine(`schedule ${isEdit ? 'edit' : 'set'}`, [topic, name], {
    cron: has('cron') && cron,
    'time-zone': has('timeZone') && (timeZone ?? (isEdit && cron !== undefined && 'UTC')),
    every: has('everyMs') && everyMs !== undefined && `${everyMs}ms`,
    'catch-up': has('catchUpMs') && (catchUpMs === undefined ? defaultMs : `${catchUpMs}ms`),
    ...limit('startAtMs', 'start', isoOf(input.startAtMs)),
    ...limit('endAtMs', 'end', isoOf(input.endAtMs)),
    ...limit('countMax', 'count-max', input.countMax),
    ...limit('skipIfUnfinishedIn', 'skip-if-unfinished-in', input.skipIfUnfinishedIn),
    ...(has('key') && key !== null && sideOptions('key', key)),
    ...(has('value') && sideOptions('value', value)),
    header: newHeaders.flatMap(([header, values]) =>
      [values].flat().map((each) => `${header}=${shown(each)}`),
    ),
  })
}

/** Rejects the name of a new schedule if a page would show it like another name. */
function requirePlainName(name: string): void {
  if (name !== '' && name === name.trim()) return
  const message = `The name of a new schedule must not be empty, or start or end with a space: '${name}'.`
  throw new SluiceError('INVALID_ARGUMENT', message)
}
