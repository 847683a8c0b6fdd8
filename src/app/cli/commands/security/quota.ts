/** `sluice quota …`: manages the per-broker quotas of users, client IDs and IP addresses, using Kafka's quota names. */
import { type Command } from 'commander'
import { type OwnedQuotas, type QuotaOwner } from '../../../../client/admin/quota-admin.ts'
import { parseKeyValue } from '../../../config/read-config.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { Shell } from '../../shell.ts'

const help = `
Quotas of users and client IDs, which each broker enforces separately:
  producer_byte_rate         bytes produced per second
  consumer_byte_rate         bytes fetched per second
  request_percentage         percentage of the broker's request-handling time
  controller_mutation_rate   partitions created or deleted per second
  producer_ids_rate          new producers per second
  offset_commits_rate        offset commits per second
Quotas of IP addresses:
  connection_creation_rate   new connections per second

The most specific quota applies: user with client ID, then user, then client ID.
All client IDs of a user share the user's quota.

Examples:
  sluice quota list
  sluice quota set user ann producer_byte_rate=1048576 request_percentage=20
  sluice quota set user ann client reports consumer_byte_rate=4194304
  sluice quota set users producer_byte_rate=10485760       # default for all users
  sluice quota set ips connection_creation_rate=50
  sluice quota unset user ann request_percentage`

export function addCommand(program: Command): void {
  const quota = program
    .command('quota')
    .description('Manage quotas of users, client IDs and IP addresses.')
    .addHelpText('after', help)
  quota
    .command('list [owner...]')
    .description('List all quotas, or those of user NAME, client ID or ip ADDRESS')
    .action(list)
  quota
    .command('set <words...>')
    .description(`Set key=value quotas for ${entitiesHelp}`)
    .action(set)
  quota
    .command('unset <words...>')
    .description(`Unset quota keys for ${entitiesHelp}`)
    .action(unset)
}

const entitiesHelp =
  'user NAME, client ID, both, or ip ADDRESS (users, clients or ips for defaults)'

async function list(words: readonly string[], _: object, command: Command): Promise<void> {
  const { owner, rest } = parseEntity(words)
  if (rest.length > 0)
    throw new CommandError('USAGE', `Specify ${entitiesHelp}, not '${rest.join(' ')}'.`)
  const shell = Shell.of(command)
  const all = await withClientWarnIfStale(shell, async ({ admin }) => admin.quotas.list())
  const found = all.filter((each) =>
    Object.entries(owner).every(([type, name]) => each[type as keyof QuotaOwner] === name),
  )
  await shell.printTable(found, {
    head: ['USER', 'CLIENT', 'ADDRESS', 'QUOTA', 'VALUE'],
    rows: found.flatMap((owned) =>
      Object.entries(owned.quotas).map(([key, value]) => [...columnsOf(owned), key, String(value)]),
    ),
  })
}

function columnsOf({ user, clientId, ip }: OwnedQuotas): readonly string[] {
  return [user, clientId, ip].map((name) => (name === '' ? '(default)' : (name ?? '')))
}

async function set(words: readonly string[], _: object, command: Command): Promise<void> {
  const { owner, rest } = parseEntity(words)
  const quotas = rest.map(parseKeyValue).map(([key, text]) => {
    const value = text.trim() === '' ? NaN : Number(text)
    if (Number.isFinite(value)) return [key, value] as const
    throw new CommandError('USAGE', `${key} takes a number, not '${text}'.`)
  })
  await alter(owner, Object.fromEntries(quotas), command)
}

async function unset(words: readonly string[], _: object, command: Command): Promise<void> {
  const { owner, rest } = parseEntity(words)
  await alter(owner, Object.fromEntries(rest.map((key) => [key, undefined])), command)
}

async function alter(
  owner: QuotaOwner,
  quotas: Readonly<Record<string, number | undefined>>,
  command: Command,
): Promise<void> {
  const changed = Object.keys(quotas)
  if (Object.keys(owner).length === 0)
    throw new CommandError('USAGE', `Specify the quota entity: ${entitiesHelp}.`)
  if (changed.length === 0) throw new CommandError('USAGE', 'Specify at least one quota.')
  const shell = Shell.of(command)
  await withClient(shell, async ({ admin }) => admin.quotas.set(owner, quotas))
  shell.printResult({ ...owner, changed }, `${changed.length} changed, effective immediately.`)
}

const fields = { user: 'user', client: 'clientId', ip: 'ip' } as const

/** Parses the quota entity from the leading words, and returns the remaining words. */
function parseEntity(words: readonly string[]): {
  readonly owner: QuotaOwner
  readonly rest: readonly string[]
} {
  let owner: QuotaOwner = {}
  let at = 0
  for (;;) {
    const word = words[at]
    const type = (['user', 'client', 'ip'] as const).find((one) => word?.replace(/s$/, '') === one)
    if (word === undefined || type === undefined) return { owner, rest: words.slice(at) }
    const name = word === type ? words[at + 1] : ''
    if (name === undefined || (name === '' && word === type))
      throw new CommandError(
        'USAGE',
        `Specify the ${type} by name, or use ${type}s for the default.`,
      )
    if (owner[fields[type]] !== undefined)
      throw new CommandError('USAGE', `Specify ${type} only once per command.`)
    owner = { ...owner, [fields[type]]: name }
    at += word === type ? 2 : 1
  }
}
