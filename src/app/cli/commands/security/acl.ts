/** `sluice acl …`: lists, adds and removes ACLs, using Kafka's resource and operation names. */
import { type Command } from 'commander'
import {
  type Acl,
  type AclFilter,
  type AclOperation,
  clusterName,
  operationNames,
  type ResourceType,
} from '../../../../protocol/core/security/acl.ts'
import { withClient } from '../../connect.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { collect, Shell, durationMs } from '../../shell.ts'
import { textOf } from '../../../../base/bytes.ts'
import { Suggestions } from '../../../../cluster/access/core/suggestions.ts'
import { auditTopicOf } from '../../../../client/admin/audit-topic-name.ts'
import { type Client } from '../../../sdk/client.ts'

interface AclOptions {
  readonly topic?: string
  readonly group?: string
  readonly transactionalId?: string
  readonly cluster?: true
  readonly prefixed?: true
  readonly principal?: string
  readonly host?: string
  readonly operation?: readonly string[]
  readonly deny?: true
  readonly producer?: true
  readonly consumer?: true
}

const help = `
Operations: ${operationNames.join(', ')}.
Allowing read, write, delete or alter also allows describe. A deny ACL overrides any allow ACL.
ACLs are enforced if clients authenticate, or if authorizer.class.name is set on every node.

Examples:
  sluice acl list
  sluice acl list --topic orders
  sluice acl add --principal User:ann --producer --topic orders
  sluice acl add --principal User:bob --consumer --topic orders --group billing
  sluice acl add --principal User:eve --operation read --topic audit. --prefixed
  sluice acl add --principal User:eve --operation read --topic audit.pay --deny
  sluice acl remove --principal User:ann --producer --topic orders
  sluice acl remove --principal User:ann
  sluice acl suggest --principal User:bob --since 15m`

export function addCommand(program: Command): void {
  const acl = program
    .command('acl')
    .description('Manage access control lists (ACLs).')
    .addHelpText('after', help)
  withFilter(acl.command('list').description('List ACLs, optionally filtered')).action(list)
  withFilter(acl.command('add').description('Add allow or deny ACLs'))
    .option('--producer', 'add the ACLs that a producer needs on the topic')
    .option('--consumer', 'add the ACLs that a consumer needs on the topic and the group')
    .action(add)
  withFilter(acl.command('remove').description('Remove all matching ACLs'))
    .option('--producer', 'remove the ACLs that add --producer adds with the same options')
    .option('--consumer', 'remove the ACLs that add --consumer adds with the same options')
    .action(remove)
  acl
    .command('suggest')
    .description('Suggest ACLs for recently denied requests (requires audit.log.topic)')
    .option('--principal <User:name>', 'only this principal')
    .option('--since <duration>', 'how far back to read the audit log', '1h')
    .action(suggest)
}

function withFilter(command: Command): Command {
  return command
    .option('--principal <User:name>', 'principal; User:* means any user')
    .option('--operation <operation>', 'operation (repeatable)', collect)
    .option('--topic <name>', 'topic resource; * means any topic')
    .option('--group <name>', 'group resource; * means any group')
    .option('--transactional-id <id>', 'transactional ID resource; * means any ID')
    .option('--cluster', 'cluster resource')
    .option('--prefixed', 'treat the resource name as a prefix')
    .option('--host <address>', 'client IP address that the ACL applies to')
    .option('--deny', 'deny ACLs instead of allow ACLs')
}

async function list(options: AclOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const acls = await withClient(shell, async ({ admin }) => {
    const found = await Promise.all(
      filtersOf(options).map(async (filter) => admin.acls.list(filter)),
    )
    return found.flat()
  })
  await printAcls(shell, acls)
}

async function add(options: AclOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const entries = entriesOf(options, shell)
  await withClient(shell, async ({ admin }) => admin.acls.add(entries))
  await printAcls(shell, entries)
}

/** The exact ACLs that the options describe. */
function entriesOf(options: AclOptions, shell: Shell): readonly Acl[] {
  const { principal, host = '*', deny } = options
  if (principal === undefined)
    throw new CommandError('USAGE', 'Specify the principal: --principal User:NAME.')
  const bindings = bindingsOf(options)
  for (const { resourceType: type } of resourcesOf(options))
    // @warning input: A resource option of `acl add` has no effect with `--producer` or `--consumer`, so less is granted.
    if (!bindings.some(([{ resourceType }]) => resourceType === type))
      shell.warn({
        code: 'INPUT_IGNORED',
        message: `Warning: --${type} has no effect with --${options.producer === true ? 'producer' : 'consumer'}. Give it an --operation in a separate command.`,
      })
  return bindings.map(([resource, operation]): Acl => ({
    ...resource,
    patternType: patternOf(options),
    principal,
    host,
    operation,
    permission: deny === true ? 'deny' : 'allow',
  }))
}

async function remove(options: AclOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const isPreset = options.producer === true || options.consumer === true
  const filters = isPreset ? entriesOf(options, shell) : filtersOf(options)
  if (filters.some((filter) => Object.keys(filter).length === 0))
    throw new CommandError(
      'USAGE',
      'Specify which ACLs to remove: --principal User:NAME, --topic NAME, …',
    )
  const removed = await withClient(shell, async ({ admin }) => {
    const all: Acl[] = []
    for (const filter of filters) all.push(...(await admin.acls.remove(filter)))
    return all
  })
  await printAcls(shell, removed)
}

async function printAcls(shell: Shell, acls: readonly Acl[]): Promise<void> {
  await shell.printTable(acls, {
    head: ['PRINCIPAL', 'PERMISSION', 'OPERATION', 'RESOURCE', 'HOST'],
    rows: acls.map((acl) => [
      ...[acl.principal, acl.permission, acl.operation],
      `${acl.resourceType} ${acl.name}${acl.patternType === 'prefixed' ? '…' : ''}`,
      acl.host,
    ]),
  })
}

type AclResource = Pick<Acl, 'resourceType' | 'name'>

function resourcesOf({
  topic,
  group,
  transactionalId,
  cluster,
}: AclOptions): readonly AclResource[] {
  const named: readonly (readonly [ResourceType, string | undefined])[] = [
    ['topic', topic],
    ['group', group],
    ['transactional-id', transactionalId],
    ['cluster', cluster && clusterName],
  ]
  return named.flatMap(([resourceType, name]) =>
    name === undefined ? [] : [{ resourceType, name }],
  )
}

function operationsOf({ operation = [] }: AclOptions): readonly AclOperation[] {
  return operation.map((text) => {
    // Also accept Kafka's spellings, DescribeConfigs and DESCRIBE_CONFIGS.
    const normalize = (word: string): string => word.toLowerCase().replaceAll(/[-_]/g, '')
    const known = operationNames.find((name) => normalize(name) === normalize(text))
    if (known !== undefined) return known
    const all = operationNames.join(', ')
    throw new CommandError('USAGE', `Unknown operation ${text}. Valid operations: ${all}.`)
  })
}

/** The resource and operation of each ACL to add. */
function bindingsOf(options: AclOptions): readonly (readonly [AclResource, AclOperation])[] {
  const resources = resourcesOf(options)
  const { producer, consumer } = options
  const presets = [
    ...(producer === true
      ? ([
          ['topic', 'write'],
          ['transactional-id', 'write'],
        ] as const)
      : []),
    ...(consumer === true
      ? ([
          ['topic', 'read'],
          ['group', 'read'],
        ] as const)
      : []),
  ].flatMap(([type, operation]) =>
    resources
      .filter(({ resourceType }) => resourceType === type)
      .map((resource) => [resource, operation] as const),
  )
  const operations = operationsOf(options)
  const bindings = [
    ...presets,
    ...resources.flatMap((resource) =>
      operations.map((operation) => [resource, operation] as const),
    ),
  ]
  if (bindings.length > 0) return bindings
  throw new CommandError(
    'USAGE',
    'Specify an operation and a resource, such as --operation read --topic orders, or --producer --topic orders.',
  )
}

function patternOf({ prefixed }: AclOptions): Acl['patternType'] {
  return prefixed === true ? 'prefixed' : 'literal'
}

/** One filter for each combination of the given resources and operations, or a single filter if none is given. */
function filtersOf(options: AclOptions): readonly AclFilter[] {
  const { principal, host, deny, prefixed } = options
  const common: AclFilter = {
    ...(principal !== undefined && { principal }),
    ...(host !== undefined && { host }),
    ...(deny === true && { permission: 'deny' }),
    ...(prefixed === true && { patternType: 'prefixed' }),
  }
  const resources = resourcesOf(options)
  const operations = operationsOf(options)
  const named = resources.length === 0 ? [common] : resources.map((one) => ({ ...common, ...one }))
  if (operations.length === 0) return named
  return named.flatMap((filter) => operations.map((operation) => ({ ...filter, operation })))
}

interface SuggestOptions {
  readonly principal?: string
  readonly since: string
}

/**
 * `sluice acl suggest`: reads denied requests from the audit topic, and prints the commands that would grant the
 * permissions that are still missing.
 */
export async function suggest(
  { principal, since }: SuggestOptions,
  command: Command,
): Promise<void> {
  if (principal !== undefined && !principal.startsWith('User:'))
    throw new CommandError(
      'USAGE',
      `--principal needs the principal type, as in 'User:${principal}'.`,
    )
  const timestampMs = Math.max(0, Math.floor(Date.now() - durationMs(since, '--since')))
  const shell = Shell.of(command)
  const found = await withClient(shell, async (client) => {
    const suggestions = new Suggestions(await client.admin.acls.list(), principal)
    const topic = await auditTopic(client)
    if (!(await exists(client, topic))) return []
    const records = client
      .consumer({ outOfRange: 'earliest' })
      .subscribe(topic, { from: { timestampMs }, until: 'end' })
    for await (const { value } of records) if (value !== undefined) suggestions.add(textOf(value))
    return suggestions.all()
  })
  const commands = found.map(({ command: text, isDenied }) =>
    isDenied ? `# blocked by a deny ACL: ${text}` : text,
  )
  shell.printResult(found, commands.join('\n'))
  if (found.length === 0)
    shell.note(`No permission that was denied in the last ${since} is still missing.`)
  else shell.note('Any denied request adds a line to this list. Review it before you run it.')
}

/** The audit topic does not exist until its first record is written. */
async function exists({ admin }: Client, topic: string): Promise<boolean> {
  try {
    await admin.describeTopic(topic)
    return true
  } catch (cause) {
    if (describeFailure(cause).code === 'UNKNOWN_TOPIC_OR_PARTITION') return false
    throw cause
  }
}

async function auditTopic({ admin }: Client): Promise<string> {
  const topic = await auditTopicOf(admin)
  if (topic !== '') return topic
  throw new CommandError(
    'FAILED',
    'Denied requests are not logged to a topic. Set audit.log.topic=audit on every node, then do a rolling restart.',
  )
}
