/** `sluice schema …`: enables the schema registry, and registers, checks, lists and deletes schemas. */
import { readFile } from 'node:fs/promises'
import { extname } from 'node:path'
import { buffer } from 'node:stream/consumers'
import { type Command, Option } from 'commander'
import {
  compatibilityLevels,
  latestVersion,
  schemaModes,
  schemaNumberMax,
  type SchemaReference,
  type SchemaSettings,
  type SchemaType,
  schemaTypes,
  type SubjectVersion,
} from '../core/api/schemas.ts'
import { SluiceError } from '../../../client/errors.ts'
import { schemasTopic } from '../../../protocol/core/api/internal-topics.ts'
import { type NewSchema } from '../client/schema-admin.ts'
import { decodeText, notText } from '../../../host/system/text-file.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { CommandError, describeFailure } from '../../../app/operations/failure.ts'
import { checkInputs } from '../../../app/cli/records/record-lines.ts'
import { collect, Shell } from '../../../app/cli/shell.ts'
import { parseInteger } from '../../../app/operations/integers.ts'

interface FileOptions {
  readonly type?: string
  readonly reference?: readonly string[]
  readonly normalize?: boolean
}

const help = `
The subject TOPIC-value holds the schemas of a topic's values, and TOPIC-key those of its keys.

Examples:
  sluice schema add orders-value order.avsc
  sluice schema add orders-value order.proto --reference money.proto=money.proto
  sluice schema check orders-value order.avsc
  sluice schema list
  sluice schema show orders-value > order.avsc
  sluice schema config orders-value --compatibility FULL_TRANSITIVE
  sluice schema delete orders-value --at 2
  sluice schema takeover                         # only to replace another registry`

const disabled = 'The schema registry is disabled. _schemas is an ordinary topic.'
const notReserved = `Nothing was changed. The schema registry is off for now, but _schemas was not created, because a mirror may bring it from its source.
If none will, keep the registry off with: sluice topic create _schemas --partitions 1 --config cleanup.policy=compact`

export function addCommand(program: Command): void {
  const schema = program
    .command('schema')
    .description('Manage the schema registry.')
    .addHelpText('after', help)
  schema
    .command('list [subject]')
    .description('List the latest version of each subject, or all versions of one subject')
    .option('--deleted', 'include soft-deleted versions')
    .action(list)
  schema
    .command('show [subject]')
    .description('Print a schema')
    .option('--at <version>', 'version to print (default: the latest)')
    .option('--id <id>', 'select the schema by ID instead of by subject')
    .action(show)
  withFile(
    schema
      .command('check <subject> <file>')
      .description('Check whether a schema is compatible with a subject; exit status 1 if not'),
  ).action(check)
  withFile(
    schema
      .command('add <subject> <file>')
      .description('Register a schema, unless the subject already has it'),
  )
    .option('--normalize', 'ignore the order of keys, fields and imports when comparing schemas')
    .action(add)
  schema
    .command('delete <subject>')
    .description('Soft-delete a subject or a version; its records stay readable')
    .option('--at <version>', 'only this version')
    .option(
      '--permanent',
      'permanently delete soft-deleted versions; their records become unreadable',
    )
    .option('--yes', 'do not ask for confirmation')
    .action(remove)
  schema
    .command('config [subject]')
    .description('Show or change the compatibility level and mode, globally or for a subject')
    .addOption(
      new Option('--compatibility <level>', 'compatibility level for new versions').choices(
        compatibilityLevels,
      ),
    )
    .addOption(
      new Option('--mode <mode>', 'mode, which controls whether schemas can be registered').choices(
        schemaModes,
      ),
    )
    .action(configure)
  schema
    .command('takeover')
    .description(
      'Take _schemas over from another registry; afterwards only the cluster writes to it',
    )
    .option('--undo', 'disable the registry and leave _schemas, with its schemas, to another one')
    .action(takeOver)
}

function withFile(command: Command): Command {
  return command
    .option(
      '--type <avro|json|protobuf>',
      'schema type (default: from the extension .avsc, .json or .proto; required for stdin, -)',
    )
    .option('--reference <name=subject[@version]>', 'schema reference (repeatable)', collect)
}

async function takeOver({ undo }: { readonly undo?: boolean }, command: Command): Promise<void> {
  const shell = Shell.of(command)
  if (undo === true) {
    const isMissing = await withClient(shell, async ({ admin }) => {
      await admin.schemas.undoTakeOver()
      return admin.describeTopic(schemasTopic).then(
        () => false,
        (cause: unknown) => describeFailure(cause).code === 'UNKNOWN_TOPIC_OR_PARTITION',
      )
    })
    shell.printResult({ isOn: false }, isMissing ? notReserved : disabled)
    return
  }
  const { subjectCount, schemaCount, findings } = await withClient(shell, async ({ admin }) =>
    admin.schemas.takeOver(),
  )
  const text = `The schema registry is enabled. Subjects: ${subjectCount}, schemas: ${schemaCount}. Each broker serves it on its HTTP port.`
  shell.printResult(
    { isOn: true, subjectCount, schemaCount, findings },
    [text, ...findings].join('\n'),
  )
}

async function list(
  subject: string | undefined,
  { deleted = false }: { readonly deleted?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const options = { withDeleted: deleted, ...(subject !== undefined && { subject }) }
  const versions = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.schemas.list(options),
  )
  await shell.printTable(versions.map(jsonOf), {
    head: ['SUBJECT', 'VERSION', 'ID', 'TYPE'],
    rows: versions.map((one) => [
      one.subject,
      `${one.version}${one.isDeleted ? ' (deleted)' : ''}`,
      String(one.id),
      one.schema.type,
    ]),
  })
}

function jsonOf({ schema: { type, references }, ...entry }: SubjectVersion): object {
  return { ...entry, type, references }
}

async function show(
  subject: string | undefined,
  options: { readonly at?: string; readonly id?: string },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const id =
    options.id === undefined
      ? undefined
      : parseInteger(options.id, { what: '--id', max: schemaNumberMax })
  if ((subject === undefined) === (id === undefined))
    throw new CommandError('USAGE', 'Specify either a subject or --id.')
  const version = versionOf(options.at, '--at')
  const { schema, ...entry } = await withClientWarnIfStale(shell, async ({ admin: { schemas } }) =>
    id === undefined
      ? schemas.version(subject ?? '', { version })
      : { id, schema: await schemas.get(id) },
  )
  shell.printResult({ ...entry, ...schema }, schema.text.trimEnd())
  for (const one of schema.references)
    shell.note(`It references ${one.name}: version ${one.version} of ${one.subject}.`)
}

async function check(
  subject: string,
  file: string,
  options: FileOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const schema = await readSchema(file, options)
  const { compatibility, problems } = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.schemas.check(subject, schema),
  )
  const isCompatible = problems.length === 0
  const text = isCompatible
    ? `The schema is compatible with ${subject} (${compatibility}).`
    : problems.join('\n')
  shell.printResult({ subject, compatibility, isCompatible, problems }, text)
  if (!isCompatible)
    throw new SluiceError(
      'INCOMPATIBLE_SCHEMA',
      `The schema is incompatible with ${subject}, whose compatibility level is ${compatibility}.`,
    )
}

async function add(
  subject: string,
  file: string,
  options: FileOptions,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const schema = await readSchema(file, options)
  const normalize = options.normalize === true
  const added = await withClient(shell, async ({ admin }) =>
    admin.schemas.register(subject, schema, { normalize }),
  )
  shell.printResult(
    jsonOf(added),
    `The schema is version ${added.version} of ${subject}, with ID ${added.id}.`,
  )
}

async function remove(
  subject: string,
  {
    at,
    permanent = false,
    yes = false,
  }: { readonly at?: string; readonly permanent?: boolean; readonly yes?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const which = at === undefined ? {} : { version: versionOf(at, '--at') }
  if (
    permanent &&
    !yes &&
    (await confirm(
      `Records that use ${subject} will become permanently unreadable. Delete it?`,
    )) !== true
  )
    throw new CommandError(
      'USAGE',
      'Nothing was deleted. A permanent deletion makes records unreadable: confirm it with --yes.',
    )
  const versions = await withClient(shell, async ({ admin }) =>
    admin.schemas.delete(subject, { ...which, permanent }),
  )
  const rest = permanent ? '' : ' Their records can still be read.'
  shell.printResult(
    { subject, versions, permanent },
    `Deleted versions of ${subject}: ${versions.join(', ')}.${rest}`,
  )
}

async function configure(
  subject: string | undefined,
  settings: SchemaSettings,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const of = subject === undefined ? {} : { subject }
  const { configured, effective, findings } = await withClientWarnIfStale(
    shell,
    async ({ admin }) => {
      if (Object.keys(settings).length > 0) await admin.schemas.configure(settings, of)
      return admin.schemas.describe(of)
    },
  )
  const others = subject === undefined ? 'default' : 'all subjects'
  await shell.printTable(
    { ...of, ...effective, configured, findings },
    {
      head: ['SETTING', 'VALUE', 'SOURCE'],
      rows: Object.entries(effective).map(([key, value]) => [
        key,
        String(value),
        key in configured ? (subject ?? 'set') : others,
      ]),
    },
  )
  // @warning stops: Another registry left inconsistent records in `_schemas`. A lookup of what they concern fails.
  for (const finding of findings) shell.note(finding)
}

function versionOf(text: string | undefined, what: string): number {
  return text === undefined || text === 'latest'
    ? latestVersion
    : parseInteger(text, { what, min: 1, max: schemaNumberMax })
}

async function readSchema(file: string, options: FileOptions): Promise<NewSchema> {
  await checkInputs([file])
  const text = decodeText(file === '-' ? await buffer(process.stdin) : await readFile(file))
  if (text === undefined) throw new CommandError('USAGE', `The file ${file} ${notText}.`)
  return {
    type: typeOf(file, text, options.type),
    text,
    references: (options.reference ?? []).map(referenceOf),
  }
}

/**
 * Avro schemas are often stored in .json files. They are recognized by the `record` type, which JSON Schema does not
 * have.
 */
function typeOf(file: string, text: string, given: string | undefined): SchemaType {
  const ofJson =
    /"type"\s*:\s*"record"/.test(text) && /"fields"\s*:\s*\[/.test(text) ? 'AVRO' : 'JSON'
  const byFile = new Map([
    ['.avsc', 'AVRO'],
    ['.proto', 'PROTOBUF'],
    ['.json', ofJson],
  ])
  const name = given?.toUpperCase() ?? byFile.get(extname(file).toLowerCase())
  const type = schemaTypes.find((one) => one === name)
  if (type !== undefined) return type
  throw new CommandError(
    'USAGE',
    `Cannot infer the schema type of ${file === '-' ? 'stdin' : file}: --type takes avro, json or protobuf.`,
  )
}

function referenceOf(text: string): SchemaReference {
  const [, name, subject, version] = /^([^=]+)=(.+?)(?:@(\d+|latest))?$/.exec(text) ?? []
  if (name !== undefined && subject !== undefined)
    return { name, subject, version: versionOf(version, '--reference') }
  throw new CommandError(
    'USAGE',
    `--reference takes NAME=SUBJECT or NAME=SUBJECT@VERSION, not '${text}'.`,
  )
}
