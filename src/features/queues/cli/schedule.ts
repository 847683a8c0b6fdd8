/** `sluice schedule …`: creates, edits, lists, pauses, resumes, runs and removes schedules (repeating jobs). */
import { Option, type Command } from 'commander'
import { type ScheduleView } from '../core/views/schedule-views.ts'
import { type JsonBytes } from '../../../protocol/http/core/views.ts'
import { SluiceError } from '../../../client/errors.ts'
import { parseKeyValue } from '../../../app/config/read-config.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { parseInteger } from '../../../app/operations/integers.ts'
import {
  ownerWarnings,
  readableSchedules,
  scheduleDetailJson,
  scheduleJson,
  scheduleSummary,
} from '../admin/schedule-json.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { withClient, withMissingAcls } from '../../../app/cli/connect.ts'
import { textCell } from '../../../app/cli/records/record-cells.ts'
import { requireTopic } from '../../../app/cli/records/topic-rules.ts'
import { collect, durationMs, Shell } from '../../../app/cli/shell.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { withTopicAdmin } from './dlq.ts'
import { type ScheduleInput } from '../client/schedules/schedule-admin.ts'
import { parseTime } from '../../../app/operations/times.ts'
import { recordSchemas } from '../../admin.ts'

interface SetOptions extends LimitOptions {
  readonly cron?: string
  readonly timeZone?: string
  readonly every?: string
  readonly catchUp?: string
  readonly key?: string
  readonly value?: string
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
A schedule produces a record repeatedly. For single delayed records, see: sluice scheduled --help

Examples:
  sluice schedule set reports daily --cron '0 9 * * MON-FRI' --time-zone Europe/Berlin --value '{"kind":"sales"}'
  sluice schedule set checks ping --every 30s --value ping
  sluice schedule set mails trial --every 1d --count-max 14 --skip-if-unfinished-in mailer --value tip
  sluice schedule edit reports daily --cron '0 10 * * MON-FRI'
  sluice schedule list
  sluice schedule describe reports daily
  sluice schedule run reports daily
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
  withDefinitionOptions(schedule.command('set <topic> <name>'), 'set')
    .description('Create a schedule, or replace its whole definition')
    .action(defineAction('set'))
  withDefinitionOptions(schedule.command('edit <topic> <name>'), 'edit')
    .description('Change the given parts of a schedule, and keep the others')
    .action(defineAction('edit'))
  schedule
    .command('describe <topic> <name>')
    .description('Show the whole definition and the state of a schedule')
    .action(describe)
  schedule
    .command('list [topic]')
    .description('List all schedules, or those of one topic with their keys and values')
    .action(list)
  schedule
    .command('run <topic> <name>')
    .description('Write one record of a schedule now; its next occurrence does not change')
    .action(runNow)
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

function withDefinitionOptions(command: Command, verb: 'set' | 'edit'): Command {
  const byDefault = (value: string): string => (verb === 'set' ? ` (default: ${value})` : '')
  const value = new Option('--value <text>', 'the value of each record; JSON if it has a schema')
  const header =
    verb === 'set' ? 'add a header to each record' : 'set a header, and keep the others'
  command
    .option(
      '--cron <expression>',
      'minute, hour, day, month and weekday, optionally with seconds first',
    )
    .option('--time-zone <zone>', `IANA time zone of --cron${byDefault('UTC')}`)
    .option('--every <duration>', 'an interval instead of --cron, such as 30s, 10m or 7d')
    .option(
      '--catch-up <duration>',
      `how late a missed occurrence may be and still get a record${byDefault('366d')}`,
    )
  return addLimitOptions(command, verb)
    .option('--key <text>', 'the key of each record; JSON if it has a schema')
    .addOption(value.makeOptionMandatory(verb === 'set'))
    .option('--key-schema-id <id>', 'like --value-schema-id, for the key')
    .option('--key-message <name>', 'like --value-message, for the key')
    .option(
      '--value-schema-id <id>',
      'encode the value with this schema (default: the latest of TOPIC-value)',
    )
    .option('--value-message <name>', 'the Protobuf message of the value (default: the first)')
    .option('--logical-types', 'read Avro decimals as numbers, and dates and times in ISO 8601')
    .option('--no-schemas', 'store the key and value as text, even if the topic has schemas')
    .option('--header <key=value>', `${header} (repeatable)`, collect)
    .option('--dry-run', 'validate the schedule and show its next occurrence, without storing it')
}

function defineAction(
  verb: 'set' | 'edit',
): (topic: string, name: string, options: SetOptions, command: Command) => Promise<void> {
  return async (topic, name, options, command) => {
    const shell = Shell.of(command)
    const { cron, timeZone, every, catchUp, header = [], dryRun = false } = options
    const timingCount = [cron, every].filter((each) => each !== undefined).length
    if (timingCount > 1 || (timingCount === 0 && verb === 'set'))
      throw new CommandError(
        'USAGE',
        "Specify either --cron, such as --cron '0 9 * * *', or --every.",
      )
    if (every !== undefined && timeZone !== undefined)
      throw new CommandError('USAGE', '--time-zone applies only to --cron.')
    const everyMs = every === undefined ? undefined : durationMs(every, '--every')
    const catchUpMs = catchUp === undefined ? undefined : catchUpMsOf(catchUp)
    const limits = limitsOf(options)
    const headers = header.map((text) => parseKeyValue(text))
    const result = await withClient(shell, async (client) => {
      const { schedules } = client.admin
      const used = verb === 'edit' ? { topics: [topic], sinks: [topic] } : { sinks: [topic] }
      return withMissingAcls(client, used, async () => {
        const old = verb === 'edit' ? await schedules.get(topic, name) : undefined
        const kept = (old?.headers ?? []).filter(
          (one) => !headers.some(([key]) => key === one.name),
        )
        const definition = {
          cron: everyMs === undefined ? (cron ?? old?.cron) : undefined,
          timeZone: everyMs === undefined ? (timeZone ?? old?.timeZone) : undefined,
          everyMs: cron === undefined ? (everyMs ?? old?.everyMs) : undefined,
          catchUpMs: catchUpMs ?? old?.catchUpMs,
          ...limits(old),
          key: (await encodeField(client, topic, 'key', options)) ?? old?.key,
          value: (await encodeField(client, topic, 'value', options)) ?? old?.value,
          headers: [...kept.map((one) => [one.name, one.value] as const), ...headers],
        }
        return schedules.upsert(topic, name, definition, { validateOnly: dryRun })
      })
    })
    const { outcome, previousPrincipal } = result
    shell.printResult(
      { ...scheduleJson(result), outcome, previousPrincipal },
      scheduleSummary(result, `${dryRun ? 'would be' : 'is'} ${outcome}`),
    )
    for (const warning of ownerWarnings(result)) shell.note(warning)
  }
}

async function describe(topic: string, name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const schedule = await withClientWarnIfStale(shell, async (client) =>
    withMissingAcls(client, { topics: [topic] }, async () =>
      scheduleDetailJson(client, await client.admin.schedules.get(topic, name), {
        logicalTypes: false,
      }),
    ),
  )
  const [, , repeats = '', state = '', next = '', last = ''] = rowOf(schedule)
  const headers = Object.entries(schedule.headers).flatMap(([header, values]) =>
    [values].flat().map((value) => ['Header', `${header}=${bytesText(value)}`]),
  )
  await shell.printTable(schedule, {
    head: ['FIELD', 'VALUE'],
    rows: [
      ['Repeats', repeats],
      ...limitRows(schedule),
      ['Catch-up', `${schedule.catchUpMs / 1000} s`],
      ['State', schedule.problem === null ? state : `${state}: ${schedule.problem}`],
      ['Next', next],
      ...schedule.upcomingAtMs.slice(1).map((atMs) => ['Then', new Date(atMs).toISOString()]),
      ['Last', last],
      ['Owner', schedule.principal],
      ['Key', fieldText(schedule, 'key')],
      ['Value', fieldText(schedule, 'value')],
      ...headers,
    ],
  })
}

function fieldText(schedule: ScheduleView, side: 'key' | 'value'): string {
  const readable = side === 'key' ? schedule.readableKey : schedule.readableValue
  return readable?.json ?? bytesText(schedule[side] ?? null)
}

function bytesText(bytes: JsonBytes): string {
  return bytes === null ? '-' : typeof bytes === 'string' ? bytes : `base64:${bytes.base64}`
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
      ? await recordSchemas?.latestId(client, topic, side)
      : parseInteger(given, { what: `--${side}-schema-id`, max: 0x7fffffff })
  if (schemaId === undefined) {
    if (message === undefined) return json
    throw new CommandError('USAGE', `${topic} has no ${side} schema: add --${side}-schema-id.`)
  }
  const records = await recordSchemas?.converterOf(client, { logicalTypes: options.logicalTypes })
  if (records === undefined) throw new CommandError('USAGE', 'This build has no schemas.')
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
  const sides = topic === undefined ? [] : (['key', 'value'] as const)
  await shell.printTable(schedules, {
    head: [
      'TOPIC',
      'NAME',
      'REPEATS',
      'STATE',
      'NEXT',
      'LAST',
      ...sides.map((side) => side.toUpperCase()),
    ],
    rows: schedules.map((each) => [
      ...rowOf(each),
      ...sides.map((side) => textCell(fieldText(each, side))),
    ]),
  })
  for (const { topic: target, name, problem, isPaused } of schedules)
    // @warning waits: A schedule is blocked until it can write to its topic.
    if (problem !== null)
      shell.note(
        `Schedule ${name} of ${target} ${isPaused ? 'is paused, and would be' : 'is'} blocked: ${problem}`,
      )
}

function rowOf(schedule: ScheduleView): readonly string[] {
  const { topic, name, cron, timeZone, everyMs, nextAtMs, lastAtMs } = schedule
  const repeats =
    everyMs === null ? `${cron ?? ''} (${timeZone ?? ''})` : `every ${everyMs / 1000} s`
  const times = [nextAtMs, lastAtMs].map((atMs) =>
    atMs === null ? '-' : new Date(atMs).toISOString(),
  )
  const running = schedule.problem === null ? 'active' : 'blocked'
  const state = schedule.isEnded ? 'ended' : schedule.isPaused ? 'paused' : running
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

async function runNow(
  topic: string,
  name: string,
  _options: object,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const result = await withTopicAdmin(shell, topic, async ({ schedules }) =>
    schedules.runNow(topic, name),
  )
  shell.printResult(
    { ...scheduleJson(result), runAtMs: result.runAtMs },
    scheduleSummary(result, 'has run'),
  )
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
      `Topic ${topic} has no schedule ${name}. To list the schedules: sluice schedule list`,
    )
  shell.printResult({ topic, name, outcome: 'removed' }, `Schedule ${name} of ${topic} is removed.`)
}

// The options of `sluice schedule set` and `edit` that limit which occurrences produce a record.

/** `false` removes the limit in an edit. */
interface LimitOptions {
  readonly start?: string | false
  readonly end?: string | false
  readonly countMax?: string | false
  readonly skipIfUnfinishedIn?: string | false
}

type Limits = Pick<
  ScheduleInput<never, never>,
  'startAtMs' | 'endAtMs' | 'countMax' | 'skipIfUnfinishedIn'
>

const flags = [
  [
    'start',
    '<time>',
    'no occurrence before this time, such as 2030-01-31T08:00+01:00 (default zone: UTC)',
    'remove the start time',
  ],
  ['end', '<time>', 'no occurrence after this time', 'remove the end time'],
  ['count-max', '<n>', 'end after this many occurrences', 'remove the maximum count'],
  [
    'skip-if-unfinished-in',
    '<group>',
    'skip an occurrence while the previous job is unfinished in this share group',
    'let occurrences overlap',
  ],
] as const

function addLimitOptions(command: Command, verb: 'set' | 'edit'): Command {
  for (const [flag, argument, sets, removes] of flags) {
    command.option(`--${flag} ${argument}`, sets)
    if (verb === 'edit') command.option(`--no-${flag}`, removes)
  }
  return command
}

/** Validates the options, and returns a function that applies them to a schedule's old limits. */
function limitsOf(options: LimitOptions): (old: Limits | undefined) => Limits {
  const { start, end, countMax, skipIfUnfinishedIn } = options
  const parsed = <T>(given: string | false, parse: (text: string) => T): T | undefined =>
    given === false ? undefined : parse(given)
  const changed: Limits = {
    ...(start !== undefined && { startAtMs: parsed(start, (text) => timeOf(text, '--start')) }),
    ...(end !== undefined && { endAtMs: parsed(end, (text) => timeOf(text, '--end')) }),
    ...(countMax !== undefined && {
      countMax: parsed(countMax, (text) =>
        parseInteger(text, { what: '--count-max', min: 1, max: 0x7fffffff }),
      ),
    }),
    ...(skipIfUnfinishedIn !== undefined && {
      skipIfUnfinishedIn: parsed(skipIfUnfinishedIn, String),
    }),
  }
  return (old) => ({
    startAtMs: old?.startAtMs,
    endAtMs: old?.endAtMs,
    countMax: old?.countMax,
    skipIfUnfinishedIn: old?.skipIfUnfinishedIn,
    ...changed,
  })
}

function timeOf(text: string, flag: string): number {
  const atMs = parseTime(text)
  if (atMs !== undefined) return atMs
  throw new CommandError(
    'USAGE',
    `${flag} takes a time such as 2030-01-31T08:00+01:00, not '${text}'.`,
  )
}

/** The rows of `schedule describe` for the limits that are set. */
function limitRows(schedule: ScheduleView): readonly (readonly string[])[] {
  const { startAtMs, endAtMs, countMax, count, skipIfUnfinishedIn: group, skippedCount } = schedule
  return [
    startAtMs !== null && ['Start', new Date(startAtMs).toISOString()],
    endAtMs !== null && ['End', new Date(endAtMs).toISOString()],
    countMax !== null && ['Occurrences', `${count} of ${countMax}`],
    group !== null && [
      'Overlap',
      `skips while unfinished in ${group} (${skippedCount} skipped since the last record)`,
    ],
  ].filter((row) => row !== false)
}
