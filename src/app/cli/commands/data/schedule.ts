/** `sluice schedule …`: creates, lists, pauses, resumes and removes schedules (repeating jobs). */
import { type Command } from 'commander'
import { type ScheduleView } from '../../../../core/web/schedule-views.ts'
import { SluiceError } from '../../../../engine/client/errors.ts'
import { parseKeyValue } from '../../../config/read-config.ts'
import { CommandError } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { latestSchemaId } from '../../../operations/latest-schema.ts'
import {
  readableSchedules,
  scheduleJson,
  scheduleSummary,
} from '../../../operations/schedule-json.ts'
import { type Client } from '../../../sdk/client.ts'
import { withClient, withMissingAcls } from '../../connect.ts'
import { requireTopic } from '../../records/topic-rules.ts'
import { collect, durationMs, Shell } from '../../shell.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { withTopicAdmin } from './dlq.ts'

interface SetOptions {
  readonly cron?: string
  readonly timeZone?: string
  readonly every?: string
  readonly catchUp?: string
  readonly key?: string
  readonly value: string
  readonly keySchemaId?: string
  readonly keyMessage?: string
  readonly valueSchemaId?: string
  readonly valueMessage?: string
  readonly logicalTypes?: boolean
  readonly schemas: boolean
  readonly header?: readonly string[]
  readonly dryRun?: boolean
}

const help = `
Examples:
  sluice schedule set reports daily --cron '0 9 * * MON-FRI' --time-zone Europe/Berlin --value '{"kind":"sales"}'
  sluice schedule set checks ping --every 30s --value ping
  sluice schedule list
  sluice schedule pause reports daily
  sluice schedule resume reports daily
  sluice schedule remove reports daily`

export function addCommand(program: Command): void {
  const schedule = program
    .command('schedule')
    .description(
      'Manage schedules (repeating jobs), which write a record to a topic at each occurrence.',
    )
    .addHelpText('after', help)
  schedule
    .command('set <topic> <name>')
    .description('Create a schedule, or replace its definition')
    .option(
      '--cron <expression>',
      'minute, hour, day, month and weekday, optionally with seconds first',
    )
    .option('--time-zone <zone>', 'IANA time zone of --cron (default: UTC)')
    .option('--every <duration>', 'an interval instead of --cron, such as 30s, 10m or 7d')
    .option(
      '--catch-up <duration>',
      'how late a missed occurrence may be and still get a record (default: 10m)',
    )
    .option('--key <text>', 'the key of each record; JSON if it has a schema')
    .requiredOption('--value <text>', 'the value of each record; JSON if it has a schema')
    .option('--key-schema-id <id>', 'like --value-schema-id, for the key')
    .option('--key-message <name>', 'like --value-message, for the key')
    .option(
      '--value-schema-id <id>',
      'encode the value with this schema (default: the latest of TOPIC-value)',
    )
    .option('--value-message <name>', 'the Protobuf message of the value (default: the first)')
    .option('--logical-types', 'read Avro decimals as numbers, and dates and times in ISO 8601')
    .option('--no-schemas', 'store the key and value as text, even if the topic has schemas')
    .option('--header <key=value>', 'add a header to each record (repeatable)', collect)
    .option('--dry-run', 'validate the schedule and show its next occurrence, without storing it')
    .action(set)
  schedule
    .command('list [topic]')
    .description('List all schedules, or those of one topic')
    .action(list)
  schedule
    .command('pause <topic> <name>')
    .description('Pause a schedule; occurrences during the pause are skipped')
    .action(pauseAction('pause'))
  schedule
    .command('resume <topic> <name>')
    .description('Resume a schedule with its next occurrence')
    .action(pauseAction('resume'))
  schedule.command('remove <topic> <name>').description('Remove a schedule').action(remove)
}

async function set(
  topic: string,
  name: string,
  options: SetOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const { cron, timeZone, every, catchUp, header = [], dryRun = false } = options
  if ((cron === undefined) === (every === undefined))
    throw new CommandError(
      'USAGE',
      "Specify either --cron, such as --cron '0 9 * * *', or --every.",
    )
  if (cron === undefined && timeZone !== undefined)
    throw new CommandError('USAGE', '--time-zone applies only to --cron.')
  const input = {
    cron,
    timeZone,
    everyMs: every === undefined ? undefined : durationMs(every, '--every'),
    catchUpMs: catchUp === undefined ? undefined : catchUpMsOf(catchUp),
    headers: header.map((text) => parseKeyValue(text)),
  }
  const result = await withClient(shell, async (client) =>
    withMissingAcls(client, { topics: [topic] }, async () => {
      const key = await encodeField(client, topic, 'key', options)
      const value = await encodeField(client, topic, 'value', options)
      const definition = { ...input, key, value }
      return client.admin.schedules.upsert(topic, name, definition, { validateOnly: dryRun })
    }),
  )
  const { outcome } = result
  shell.printResult(
    { ...scheduleJson(result), outcome },
    scheduleSummary(result, `${dryRun ? 'would be' : 'is'} ${outcome}`),
  )
}

/** Encodes the key or value with its schema. Without a schema, it stays text. */
async function encodeField(
  client: Client,
  topic: string,
  side: 'key' | 'value',
  options: SetOptions,
): Promise<Uint8Array | string | undefined> {
  const [json, given, message] = [
    options[side],
    options[`${side}SchemaId`],
    options[`${side}Message`],
  ]
  if (json === undefined || !options.schemas) {
    if (given === undefined && message === undefined) return json
    const flag = `--${side}-${given === undefined ? 'message' : 'schema-id'}`
    throw new CommandError(
      'USAGE',
      `${flag} needs --${side}, and cannot be combined with --no-schemas.`,
    )
  }
  const schemaId =
    given === undefined
      ? await latestSchemaId(client, topic, side)
      : parseInteger(given, { what: `--${side}-schema-id`, max: 0x7fffffff })
  if (schemaId === undefined) {
    if (message === undefined) return json
    throw new CommandError('USAGE', `${topic} has no ${side} schema: add --${side}-schema-id.`)
  }
  const { ReadableRecords } = await import('../../../sdk/readable-records.ts')
  const records = new ReadableRecords(client, { logicalTypes: options.logicalTypes })
  try {
    return await records.write({ schemaId, json, ...(message !== undefined && { message }) }, side)
  } catch (cause) {
    if (!(cause instanceof SluiceError) || cause.code !== 'INVALID_RECORD') throw cause
    const hint = 'Pass JSON that matches the schema, or add --no-schemas.'
    throw new SluiceError(cause.code, `--${side}: ${cause.message}. ${hint}`, { cause })
  }
}

/** Unlike other durations, this one may be zero. */
function catchUpMsOf(text: string): number {
  return /^0(ms|s|m|h|d)?$/.test(text) ? 0 : durationMs(text, '--catch-up')
}

async function list(topic: string | undefined, _options: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const schedules = await withClientWarnIfStale(shell, async (client) => {
    if (topic === undefined) return (await client.admin.schedules.list()).map(scheduleJson)
    const found = await withMissingAcls(client, { topics: [topic] }, async () =>
      client.admin.schedules.list({ topic }),
    )
    if (found.length === 0) await requireTopic(client, topic)
    return readableSchedules(client, found)
  })
  await shell.printTable(schedules, {
    head: ['TOPIC', 'NAME', 'REPEATS', 'STATE', 'NEXT', 'LAST'],
    rows: schedules.map(rowOf),
  })
  for (const { topic: target, name, problem } of schedules)
    if (problem !== null) shell.note(`Schedule ${name} of ${target} is blocked: ${problem}`)
}

function rowOf(schedule: ScheduleView): readonly string[] {
  const { topic, name, cron, timeZone, everyMs, nextAtMs, lastAtMs } = schedule
  const repeats =
    everyMs === null ? `${cron ?? ''} (${timeZone ?? ''})` : `every ${everyMs / 1000} s`
  const times = [nextAtMs, lastAtMs].map((atMs) =>
    atMs === null ? '-' : new Date(atMs).toISOString(),
  )
  const state = schedule.isPaused ? 'paused' : schedule.problem === null ? 'active' : 'blocked'
  return [topic, name, repeats, state, ...times]
}

function pauseAction(
  method: 'pause' | 'resume',
): (topic: string, name: string, options: object, command: Command) => Promise<void> {
  return async (topic, name, _options, command) => {
    const shell = Shell.of(command)
    const result = await withTopicAdmin(shell, topic, async ({ schedules }) =>
      schedules[method](topic, name),
    )
    const summary = scheduleSummary(result, method === 'pause' ? 'is paused' : 'is active')
    shell.printResult({ ...scheduleJson(result), outcome: result.outcome }, summary)
  }
}

async function remove(
  topic: string,
  name: string,
  _options: object,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  if (!(await withTopicAdmin(shell, topic, async ({ schedules }) => schedules.remove(topic, name))))
    throw new CommandError(
      'FAILED',
      `${topic} has no schedule ${name}. To list the schedules: sluice schedule list`,
    )
  shell.printResult({ topic, name, outcome: 'removed' }, `Schedule ${name} of ${topic} is removed.`)
}
