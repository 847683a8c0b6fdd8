/**
 * `sluice config …`: shows the configuration that a node would start with, and reads or changes the dynamic
 * configuration of a running cluster.
 */
import { type Command } from 'commander'
import { type ConfigResource } from '../../../../protocol/core/api/cluster-admin.ts'
import { declarationOf } from '../../../../config/parse.ts'
import { hidden, isSecret, displaySettingValue } from '../../../../config/value.ts'
import { superUserWarnings } from '../../../../cluster/controller/core/security/acls.ts'
import { parseKeyValue } from '../../../config/read-config.ts'
import { areDown, brokersDown, withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { printConfigWarnings } from '../../config-warnings.ts'
import { configOption, readNodeConfig } from '../../node-config.ts'
import { collect, Shell } from '../../shell.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { DeletionGuard, type GuardOptions, yesOption } from '../../deletion-guard.ts'

const help = `
show reads the configuration of a node without a cluster. get, set and unset act on a running cluster.

Examples:
  sluice config show --source --config cluster/three-node/node-1.properties
  sluice config get topic orders
  sluice config set topic orders segment.bytes=1048576
  sluice config set group resize share.partition.max.record.locks=5000
  sluice config unset broker 2 fetch.max.bytes
  sluice config set cluster min.insync.replicas=2
  sluice config set client billing producer_byte_rate=1048576
  sluice config set clients consumer_byte_rate=10485760`

export function addCommand(program: Command): void {
  const config = program
    .command('config')
    .description('Show and change settings.')
    .addHelpText('after', help)
  config
    .command('show')
    .description('Show the settings that a node would start with')
    .option(...configOption)
    .option('--set <key=value>', 'override a setting (repeatable)', collect)
    .option('--source', 'show the source of each value')
    .action(show)
  config
    .command('get <type> [name] [key]')
    .description(
      'Show the effective settings of topic NAME, group NAME, broker ID, cluster, client ID or clients',
    )
    .action(get)
  config
    .command('set <type> [words...]')
    .description(
      'Set key=value pairs on topic NAME, group NAME, broker ID, cluster, client ID (quotas) or clients',
    )
    .option(...yesOption)
    .action(set)
  config
    .command('unset <type> [words...]')
    .description('Unset keys on topic NAME, group NAME, broker ID, cluster, client ID or clients')
    .option(...yesOption)
    .action(unset)
}

async function show(
  options: { config?: readonly string[]; set?: readonly string[]; source?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const input = { file: options.config, set: options.set ?? [] }
  const { settings, sourced } = await readNodeConfig(shell, input)
  const withSource = options.source === true
  for (const note of superUserWarnings(settings['super.users'])) shell.note(note)
  await shell.printTable(
    sourced.map(({ key, value, source, where }) => ({
      key,
      value: isSecret(declarationOf(key)) && value !== '' ? hidden : value,
      ...(withSource && { source, where }),
    })),
    {
      head: withSource ? ['KEY', 'VALUE', 'SOURCE'] : ['KEY', 'VALUE'],
      rows: sourced.map(({ key, value, source, where }) => [
        key,
        displaySettingValue(declarationOf(key), value),
        ...(withSource ? [source === 'file' ? `file ${where}` : source] : []),
      ]),
    },
  )
}

async function get(
  type: string,
  name: string | undefined,
  key: string | undefined,
  ...[, command]: [object, Command]
): Promise<void> {
  const shell = Shell.of(command)
  const { resource, rest } = resourceOf(
    type,
    [name, key].flatMap((word) => word ?? []),
  )
  if (rest.length > 1)
    throw new CommandError('USAGE', `Specify at most one key: sluice config get ${type} KEY`)
  if (type === 'clients') return getClients(shell, rest[0])
  const entries = await withClientWarnIfStale(shell, async (client) =>
    client.admin.describeConfig(resource),
  )
  const selected =
    rest[0] === undefined ? entries : entries.filter((entry) => entry.key === rest[0])
  if (selected.length === 0 && rest[0] !== undefined)
    throw new CommandError(
      'FAILED',
      `Unknown setting ${rest[0]} on ${`${type} ${resource.name}`.trim()}.`,
    )
  if (selected.length === 0) {
    shell.printResult([], '')
    return
  }
  await shell.printTable(selected, {
    head: ['KEY', 'VALUE', 'SOURCE'],
    rows: selected.map((entry) => [entry.key, entry.value, entry.source]),
  })
}

/** Prints the quota overrides of all client IDs, or only those of one quota. */
async function getClients(shell: Shell, only: string | undefined): Promise<void> {
  const quotas = await withClientWarnIfStale(shell, async (client) =>
    client.admin.describeClientQuotas(),
  )
  const overrides = [...quotas].flatMap(([clientId, entries]) =>
    entries
      .filter(({ source, key }) => source === 'client' && key === (only ?? key))
      .map(({ key, value }) => ({ clientId, key, value })),
  )
  await shell.printTable(overrides, {
    head: ['CLIENT', 'KEY', 'VALUE'],
    rows: overrides.map(({ clientId, key, value }) => [
      clientId === '' ? '(default)' : clientId,
      key,
      value,
    ]),
  })
}

async function set(
  type: string,
  words: readonly string[],
  options: GuardOptions,
  command: Command,
): Promise<void> {
  const { resource, rest } = resourceOf(type, words)
  await alter(resource, Object.fromEntries(rest.map(parseKeyValue)), Shell.of(command), options)
}

async function unset(
  type: string,
  words: readonly string[],
  options: GuardOptions,
  command: Command,
): Promise<void> {
  const { resource, rest } = resourceOf(type, words)
  await alter(
    resource,
    Object.fromEntries(rest.map((key) => [key, undefined])),
    Shell.of(command),
    options,
  )
}

async function alter(
  resource: ConfigResource,
  changes: Readonly<Record<string, string | undefined>>,
  shell: Shell,
  options: GuardOptions,
): Promise<void> {
  const count = Object.keys(changes).length
  if (count === 0)
    throw new CommandError(
      'USAGE',
      `Specify at least one setting of ${resource.type} ${resource.name}.`,
    )
  await withClient(shell, async (client) => {
    await new DeletionGuard(shell, options).alterConfig(client, resource, changes)
    printConfigWarnings(shell, resource.type, changes)
    if (resource.type !== 'broker') return
    const down = brokersDown(await client.admin.describeCluster()).filter(
      (id) => `${id}` === resource.name,
    )
    if (down.length > 0) shell.note(`${areDown(down)}: it applies the change when it starts.`)
  })
  shell.printResult(
    { resource, changed: Object.keys(changes) },
    `${count} changed on ${`${resource.type} ${resource.name}`.trim()}.`,
  )
}

function resourceOf(
  type: string,
  words: readonly string[],
): { readonly resource: ConfigResource; readonly rest: readonly string[] } {
  if (type === 'cluster') return { resource: { type, name: '' }, rest: words }
  // The default quotas, for clients without overrides.
  if (type === 'clients') return { resource: { type: 'client', name: '' }, rest: words }
  const [name, ...rest] = words
  if (type === 'broker' && name !== undefined) parseInteger(name, { what: 'The broker ID' })
  const isNamed = type === 'topic' || type === 'group' || type === 'broker' || type === 'client'
  if (isNamed && name !== undefined) return { resource: { type, name }, rest }
  throw new CommandError(
    'USAGE',
    `Specify topic NAME, group NAME, broker ID, cluster, client ID or clients, not '${[type, ...words].join(' ')}'.`,
  )
}
