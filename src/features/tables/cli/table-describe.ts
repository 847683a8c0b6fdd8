/** `sluice table describe`: the state of an Iceberg table, and the lines that connect a query engine to it. */
import { type Command } from 'commander'
import { commandLine } from '../../../base/command-line.ts'
import { counted } from '../../../base/counted.ts'
import { type TableDescription } from '../core/api/tables.ts'
import { addressText } from '../../../client/core/address.ts'
import { catalogPath } from '../core/catalog.ts'
import { hostIdOf } from '../../../cluster/metadata/core/hosts.ts'
import { type Admin } from '../../../client/admin/admin.ts'
import { formatBytes, formatDuration } from '../../../app/doctor/format-units.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { defaultHttpPort, httpAddressOf } from '../../../app/operations/http-address.ts'
import {
  parseCatalogUrl,
  queryEngines,
  type TableAccess,
  tableSnippets,
} from '../admin/table-snippets.ts'
import { tableNotes } from '../admin/table-status.ts'
import { fanOutOptions } from '../../../app/cli/connect.ts'
import { Shell } from '../../../app/cli/shell.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'

interface DescribeOptions {
  readonly for?: string
  readonly catalog?: string
}

const titles = { duckdb: 'DuckDB', spark: 'Spark', pyiceberg: 'pyiceberg' }

export function addDescribeCommand(table: Command): void {
  table
    .command('describe <name>')
    .description('Show the state, lag and location of a table, and how to query it')
    .option('--for <engine>', `print only the lines for ${queryEngines.join(', ')}`)
    .option('--catalog <url>', "the catalog's URL in those lines (default: a broker's HTTP port)")
    .action(describe)
}

async function describe(name: string, options: DescribeOptions, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const engine = queryEngines.find((each) => each === options.for)
  if (options.for !== undefined && engine === undefined)
    throw new CommandError('USAGE', `--for takes ${queryEngines.join(', ')}, not '${options.for}'.`)
  const given =
    options.catalog === undefined ? undefined : parseCatalogUrl(options.catalog, '--catalog')
  const [table, found] = await withClientWarnIfStale(
    shell,
    async ({ admin }) =>
      [await admin.tables.describe(name), await findCatalog(shell, admin, given)] as const,
  )
  const { location } = table.contents ?? {}
  const snippets =
    location === undefined
      ? null
      : tableSnippets({ ...found, name: table.catalogName ?? name, location })
  const json = { ...table, catalogUrl: found.catalogUrl, snippets }
  if (engine !== undefined) {
    if (snippets === null) {
      const why = table.reason ?? `To wait for it: ${commandLine('table flush', [name])}`
      throw new CommandError('FAILED', `The table ${name} cannot be queried yet. ${why}`)
    }
    shell.printResult(json, snippets[engine])
    return
  }
  const facts = factsOf(table, found.catalogUrl).map(([key, value]) => `${key.padEnd(14)}${value}`)
  shell.printResult(json, `${facts.join('\n')}\n`)
  if (shell.options.json) return
  await shell.printTable(undefined, {
    head: ['PARTITION', 'NEXT-OFFSET', 'END-OFFSET', 'PAUSED'],
    rows: table.partitions.map(({ partition, nextOffset, endOffset, pause }) =>
      [partition, nextOffset, endOffset, pause].map((cell) => String(cell ?? '-')),
    ),
  })
  for (const warning of table.warnings ?? []) shell.printResult(undefined, `Warning: ${warning}`)
  if (snippets !== null)
    for (const each of queryEngines)
      shell.printResult(undefined, `\n${titles[each]}:\n${snippets[each]}`)
  // @warning advice: The state of an Iceberg table, with the counts of the events `table-records-invalid` and `table-offsets-skipped`.
  for (const note of tableNotes({ ...table, warnings: [] })) shell.note(note)
}

function factsOf(
  table: TableDescription,
  catalogUrl: string,
): readonly (readonly [string, string])[] {
  const { name, state, writer, contents, lag, lagMs } = table
  const age = lagMs === undefined ? '' : `, ${formatDuration(lagMs)}`
  const general = [
    ['Table', name],
    ['State', writer === undefined ? state : `${state}, on broker ${writer}`],
    ['Lag', lag === undefined ? 'unknown' : `${counted(lag, 'record')}${age}`],
  ] as const
  if (contents === undefined) return general
  const { committedAtMs, fileCount, sizeBytes, snapshotCount } = contents
  return [
    ...general,
    ['Mode', contents.mode],
    ['Partitioning', contents.partitioning],
    ['Rows', String(contents.rowCount)],
    ['Invalid rows', String(contents.invalidRowCount)],
    ['Files', `${fileCount}, ${formatBytes(sizeBytes)}, in ${counted(snapshotCount, 'snapshot')}`],
    ['Last commit', committedAtMs === undefined ? '-' : new Date(committedAtMs).toISOString()],
    ['Location', contents.location],
    ['Metadata', contents.metadataLocation],
    ['Catalog', catalogUrl],
  ]
}

/** Reads the HTTP port and the S3 settings from a broker's configuration. A caller who may not gets the defaults. */
async function findCatalog(
  shell: Shell,
  admin: Admin,
  givenUrl: string | undefined,
): Promise<Omit<TableAccess, 'name' | 'location'>> {
  const { tls, login } = shell.options
  const { brokers } = await admin.describeCluster()
  const broker = brokers.find((each) => !each.isFenced && hostIdOf(each) === each.id)
  const entries = await admin
    .describeConfig({ type: 'broker', name: String(broker?.id) }, fanOutOptions(shell))
    .catch(() => [])
  const valueOf = (name: string): string => entries.find(({ key }) => key === name)?.value ?? ''
  const host = broker?.endpoints[0]?.host ?? '127.0.0.1'
  const address = httpAddressOf(valueOf('http.listener'), host)
  if (address === undefined && givenUrl === undefined)
    shell.note(`Assuming that the HTTP port is ${defaultHttpPort}. To name another, use --catalog.`)
  const origin = `${tls === undefined ? 'http' : 'https'}://${address ?? addressText({ host, port: defaultHttpPort })}`
  return {
    catalogUrl: givenUrl ?? origin + catalogPath,
    user: login && ('username' in login ? login.username : 'USER'),
    endpoint: valueOf('remote.log.storage.endpoint'),
    region: valueOf('remote.log.storage.region'),
  }
}
