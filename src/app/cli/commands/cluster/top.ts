/** `sluice top`: ranks the clients of a cluster by the load that they cause. */
import { type Command, Option } from 'commander'
import {
  clientGroupings,
  clientMeasures,
  type ClientRow,
} from '../../../../protocol/http/core/client-views.ts'
import { formatBytes } from '../../../doctor/format-units.ts'
import type { Ranking } from '../../../operations/client-load.ts'
import { CommandError } from '../../../operations/failure.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { fanOutOptions, withClient } from '../../connect.ts'
import { Shell } from '../../shell.ts'

const help = `
A client is a user, a client ID and an address. Rates are averages over at most the last 30 seconds.
In a name, * stands for several values.

Examples:
  sluice top
  sluice top --sort producer-ids
  sluice top --by user --sort bytes
  sluice top --broker 2 --json`

interface TopOptions extends Omit<Ranking, 'limit'> {
  readonly limit: string
  readonly broker?: string
}

const columns: Readonly<Record<string, (row: ClientRow) => string>> = {
  USER: ({ user }) => user ?? '*',
  'CLIENT ID': ({ clientId }) => (clientId === '' ? '-' : (clientId ?? '*')),
  ADDRESS: ({ address }) => address ?? '*',
  'REQUESTS/S': (row) => rate(row.requestsPerSecond),
  'IN/S': (row) => formatBytes(Math.round(row.bytesInPerSecond)),
  'OUT/S': (row) => formatBytes(Math.round(row.bytesOutPerSecond)),
  CONNECTIONS: (row) => String(row.connectionCount),
  'NEW/S': (row) => rate(row.newConnectionsPerSecond),
  'PRODUCER IDS/S': (row) => rate(row.producerIdsPerSecond),
  'COMMITS/S': (row) => rate(row.commitsPerSecond),
  'ERRORS/S': (row) => rate(row.errorsPerSecond),
}

export function addCommand(program: Command): void {
  program
    .command('top')
    .description('Rank clients by the load that they cause.')
    .addOption(
      new Option('--sort <measure>', 'measure to rank by')
        .choices(clientMeasures)
        .default('requests'),
    )
    .addOption(
      new Option('--by <part>', 'what one row stands for')
        .choices(clientGroupings)
        .default('client'),
    )
    .option('--limit <count>', 'maximum number of rows', '20')
    .option('--broker <id>', 'count only the load on this broker')
    .option('--internal', 'include the traffic between brokers')
    .addHelpText('after', help)
    .action(top)
}

async function top(options: TopOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const limit = parseInteger(options.limit, { what: '--limit', min: 1 })
  const broker =
    options.broker === undefined ? undefined : parseInteger(options.broker, { what: '--broker' })
  const { gatherClients } = await import('../../../operations/client-load.ts')
  const { clientsViewOf } = await import('../../../doctor/check-clients.ts')
  const gathered = await withClient(shell, async (client) =>
    gatherClients(client, fanOutOptions(shell).timeoutMs, broker),
  )
  const [failure] = gathered.failures.values()
  if (failure?.code === 'CLUSTER_AUTHORIZATION_FAILED') throw failure
  const view = clientsViewOf(gathered, { ...options, limit })
  await shell.printTable(view, {
    head: Object.keys(columns),
    rows: view.clients.map((row) => Object.values(columns).map((cell) => cell(row))),
  })
  for (const overload of view.overloads) shell.note(overload)
  if (failure === undefined) return
  const message = `The load on broker ${view.missingBrokers.join(', ')} is missing from this list: ${failure.message}`
  throw new CommandError('FAILED', message)
}

function rate(perSecond: number): string {
  return String(perSecond < 10 ? perSecond : Math.round(perSecond))
}
