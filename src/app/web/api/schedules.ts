/** The endpoints for schedules (repeating jobs). The leader of `__scheduled` validates every dry run. */
import { utf8 } from '../../../base/bytes.ts'
import { commandLine } from '../../../base/command-line.ts'
import { type EndpointRequest } from '../../../core/web/endpoints.ts'
import { SluiceError } from '../../../engine/client/errors.ts'
import { recordOfJson, type RecordToSend } from '../../operations/json-record.ts'
import { latestSchemaId } from '../../operations/latest-schema.ts'
import { readableSchedules, scheduleJson, scheduleSummary } from '../../operations/schedule-json.ts'
import { type ClusterAccess } from '../cluster-access.ts'
import { requirePermission } from '../status/visible-status.ts'
import { type EndpointCall, type Handlers, type PlannedChange, withoutResult } from './handlers.ts'
import { encodeFields } from './produce.ts'

type NewSchedule = EndpointRequest<'PUT /topics/{topic}/schedules'>

export const scheduleHandlers = {
  // The guard of `list-schedules` omits topics that the caller may not describe.
  'GET /schedules': async ({ access }) =>
    (await access.client().admin.schedules.list()).map(scheduleJson),

  'GET /topics/{topic}/schedules': async ({ access, name: topic }) =>
    readableSchedules(access.client(), await access.client().admin.schedules.list({ topic })),

  'PUT /topics/{topic}/schedules': async ({ access, name: topic, input }) => {
    const { schedules } = access.client().admin
    const { name, cron, timeZone, everyMs, catchUpMs } = input
    const { key, value, headers = [] } = await recordOf(access, topic, input)
    const definition = { cron, timeZone, everyMs, catchUpMs, key, value, headers }
    const preview = await schedules.upsert(topic, name, definition, { validateOnly: true })
    return {
      summary: scheduleSummary(preview, `will be ${preview.outcome}`),
      command: setCommand(topic, input),
      run: async () => {
        const done = await schedules.upsert(topic, name, definition)
        return { summary: scheduleSummary(done, `is ${done.outcome}`) }
      },
    }
  },

  'POST /topics/{topic}/schedules/pause': async (call) => planPause('pause', call),
  'POST /topics/{topic}/schedules/resume': async (call) => planPause('resume', call),

  'POST /topics/{topic}/schedules/remove': async ({ access, name: topic, input: { name } }) => {
    const { schedules } = access.client().admin
    if (!(await schedules.remove(topic, name, { validateOnly: true })))
      throw new SluiceError('RESOURCE_NOT_FOUND', `${topic} has no schedule ${name}.`)
    return {
      summary: `Removes the schedule ${name} of ${topic}. Records that it has produced are kept.`,
      command: commandLine('schedule remove', [topic, name]),
      run: withoutResult(async () => schedules.remove(topic, name)),
    }
  },
} satisfies Partial<Handlers>

/** Encodes a string with the schema that the request names, or else with the topic's latest. Base64 is stored as it is. */
async function recordOf(
  access: ClusterAccess,
  topic: string,
  input: NewSchedule,
): Promise<RecordToSend> {
  await requirePermission(access, 'write', 'topic', [topic])
  const record = { ...input }
  for (const side of ['key', 'value'] as const) {
    if (typeof input[side] !== 'string' || input[`${side}SchemaId`] !== undefined) continue
    const schemaId = await latestSchemaId(access.client(), topic, side)
    if (schemaId !== undefined) record[`${side}SchemaId`] = schemaId
  }
  const { key, value, headers, logicalTypes = false } = input
  const encoded = await encodeFields(
    access,
    { records: [record], logicalTypes },
    (_, reason) => new SluiceError('INVALID_RECORD', reason),
  )
  return recordOfJson(utf8(JSON.stringify({ key, value, headers })), encoded.get(0))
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
    run: async () => ({
      summary: scheduleSummary(await schedules[verb](topic, name), `is ${state}`),
    }),
  }
}

/** The command takes only text, so a placeholder stands for other bytes. */
function setCommand(topic: string, input: NewSchedule): string {
  const { name, cron, timeZone, everyMs, catchUpMs, key = null, value, headers = {} } = input
  const shown = (field: unknown): string => (typeof field === 'string' ? field : 'TEXT')
  return commandLine('schedule set', [topic, name], {
    cron,
    'time-zone': timeZone,
    every: everyMs === undefined ? undefined : `${everyMs}ms`,
    'catch-up': catchUpMs === undefined ? undefined : `${catchUpMs}ms`,
    key: key === null ? undefined : shown(key),
    value: shown(value),
    'key-schema-id': input.keySchemaId,
    'key-message': input.keyMessage,
    'value-schema-id': input.valueSchemaId,
    'value-message': input.valueMessage,
    'logical-types': input.logicalTypes,
    header: Object.entries(headers).flatMap(([header, values]) =>
      [values].flat().map((each) => `${header}=${shown(each)}`),
    ),
  })
}
