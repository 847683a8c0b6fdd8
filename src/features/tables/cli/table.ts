/** `sluice table …`: lists, describes, flushes, resumes, rebuilds and deletes the Iceberg tables of topics, and erases rows. */
import { type Command } from 'commander'
import { commandLine } from '../../../base/command-line.ts'
import { counted } from '../../../base/counted.ts'
import { type TableAction, type TableDescription, topicOfTable } from '../core/api/tables.ts'
import { formatBytes, formatDuration } from '../../../app/doctor/format-units.ts'
import { CommandError } from '../../../app/operations/failure.ts'
import { describeTableAction } from '../admin/table-status.ts'
import { type Client } from '../../../app/sdk/client.ts'
import { confirm } from '../../../app/cli/confirm.ts'
import { withClient } from '../../../app/cli/connect.ts'
import { collect, Shell } from '../../../app/cli/shell.ts'
import { withClientWarnIfStale } from '../../../app/cli/unavailable-nodes.ts'
import { addDescribeCommand } from './table-describe.ts'
import { encodedKeys, parseRows, type RowOptions } from './table-rows.ts'

/** A flush also waits for a backfill. */
const flushTimeoutMs = 600_000
const reportIntervalMs = 3000
const yesHelp = 'do not ask for confirmation'

const help = `
A topic gets a table with the setting sluice.iceberg.mode: bytes, string or schema.

Examples:
  sluice config set topic orders sluice.iceberg.mode=string
  sluice table flush orders
  sluice table list
  sluice table describe orders
  sluice table describe orders --for duckdb    # only the SQL to paste
  sluice table resume orders
  sluice table rebuild orders --yes
  sluice table erase orders --key ann --yes
  sluice table erase orders --partition 0 --offsets 100-199 --yes
  sluice table delete orders --yes`

export function addCommand(program: Command): void {
  const table = program
    .command('table')
    .description('Inspect and manage the Iceberg tables of topics.')
    .addHelpText('after', help)
  table
    .command('list')
    .description('List the tables with their state, lag and invalid rows')
    .action(list)
  addDescribeCommand(table)
  table
    .command('flush <name>')
    .description('Wait until all acknowledged records can be queried (default timeout: 10m)')
    .action(flush)
  table
    .command('resume <name>')
    .description('Resume the partitions that an invalid record or a diverged log has paused')
    .action(resume)
  table
    .command('rebuild <name>')
    .description(
      'Fill a table again from the records that the topic still has, then replace its rows',
    )
    .option('--reset-columns', 'derive the columns again, which can change their names and types')
    .option('--yes', yesHelp)
    .action(
      async (
        name: string,
        options: { readonly yes?: boolean; readonly resetColumns?: boolean },
        command: Command,
      ) => {
        const shell = Shell.of(command)
        const { yes, resetColumns = false } = options
        await ifConfirmed(shell, { name, action: 'rebuild', yes }, async ({ admin }) =>
          admin.tables.rebuild(name, { resetColumns }),
        )
        shell.printResult({ name, rebuilt: true }, `Table ${name} is being rebuilt.`)
        shell.note(`To wait until it is complete: ${commandLine('table flush', [name])}`)
      },
    )
  table
    .command('erase <name>')
    .description(
      'Permanently remove the rows of keys or offsets from a table (default timeout: 10m)',
    )
    .option(
      '--key <key>',
      'a key as text, or as JSON if it has a registered schema (repeatable)',
      collect,
    )
    .option('--key-hex <hex>', 'the bytes of a key (repeatable)', collect)
    .option('--partition <n>', 'the partition of --offsets')
    .option('--offsets <FIRST-LAST>', 'an offset, or a range that includes both ends')
    .option('--yes', yesHelp)
    .action(erase)
  table
    .command('delete <name>')
    .description('Delete the files of a table that is disabled, or whose topic is deleted')
    .option('--yes', yesHelp)
    .action(async (name: string, { yes }: { readonly yes?: boolean }, command: Command) => {
      const shell = Shell.of(command)
      await ifConfirmed(shell, { name, action: 'delete', yes }, async ({ admin }) =>
        admin.tables.delete(name),
      )
      shell.printResult({ name, deleted: true }, `Table ${name} deleted.`)
    })
}

async function list(_: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const tables = await withClientWarnIfStale(shell, async ({ admin }) => admin.tables.list())
  await shell.printTable(tables, {
    head: ['TABLE', 'STATE', 'MODE', 'ROWS', 'INVALID', 'SIZE', 'LAG', 'BEHIND'],
    rows: tables.map(rowOf),
  })
  if (tables.length === 0)
    shell.note('To give a topic a table: sluice config set topic NAME sluice.iceberg.mode=string')
  for (const { name, reason } of tables) if (reason !== undefined) shell.note(`${name}: ${reason}`)
}

function rowOf({ name, state, contents, lag, lagMs }: TableDescription): readonly string[] {
  return [
    name,
    state,
    contents?.mode ?? '-',
    String(contents?.rowCount ?? '-'),
    String(contents?.invalidRowCount ?? '-'),
    contents === undefined ? '-' : formatBytes(contents.sizeBytes),
    String(lag ?? '-'),
    lagMs === undefined ? '-' : formatDuration(lagMs),
  ]
}

async function flush(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const table = await withClient(shell, async ({ admin: { tables } }) => {
    // This fails within the usual timeout if the cluster is unreachable.
    await tables.describe(name)
    const stopReporting = reportWaits(shell, async () => tables.describe(name))
    await tables
      .flush(name, { timeoutMs: shell.options.timeoutMs ?? flushTimeoutMs })
      .finally(stopReporting)
    return tables.describe(name)
  })
  const { rowCount, invalidRowCount = 0 } = table.contents ?? {}
  const rows = rowCount === undefined ? '' : `: ${counted(rowCount, 'row')}`
  const invalid = invalidRowCount === 0 ? '' : `, ${invalidRowCount} invalid`
  shell.printResult(table, `Table ${name} is up to date${rows}${invalid}.`)
  // @warning none: Passes on the warnings of a table's description.
  for (const warning of table.warnings ?? []) shell.note(warning)
}

/** Says why a flush takes long, until the returned function is called. */
function reportWaits(shell: Shell, describe: () => Promise<TableDescription>): () => void {
  let [isWaiting, reported] = [true, '']
  const report = ({ lag, reason, hasOpenTransaction }: TableDescription): void => {
    if (!isWaiting) return
    shell.endProgress()
    const cause =
      reason ?? (lag === 0 && hasOpenTransaction === true ? 'a transaction is open' : reported)
    if (cause !== reported) shell.note(`Still waiting: ${cause}`)
    reported = cause
    if (lag !== undefined && lag > 0) shell.progress(`${counted(lag, 'record')} to go`)
  }
  const timer = setInterval(() => {
    describe().then(report, () => undefined) // the flush reports its own errors
  }, reportIntervalMs)
  return () => {
    isWaiting = false
    clearInterval(timer)
    shell.endProgress()
  }
}

async function resume(name: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const wasPaused = await withClient(shell, async ({ admin }) => admin.tables.resume(name))
  shell.printResult(
    { name, wasPaused },
    wasPaused ? `Table ${name} resumed.` : `Table ${name} is not paused.`,
  )
}

async function erase(
  name: string,
  options: RowOptions & { readonly yes?: boolean },
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const rows = parseRows(options)
  const erasedRowCount = await ifConfirmed(
    shell,
    { name, action: 'erase', yes: options.yes },
    async (client) => {
      const keys = [
        ...rows.keys,
        ...(await encodedKeys(client, topicOfTable(name), options.key ?? [])),
      ]
      return client.admin.tables.erase(name, {
        ...rows,
        keys,
        timeoutMs: shell.options.timeoutMs ?? flushTimeoutMs,
      })
    },
  )
  shell.printResult(
    { name, erasedRowCount },
    `Erased ${counted(erasedRowCount, 'row')} of table ${name}.`,
  )
  if (erasedRowCount === 0 && rows.keys.length > 0)
    shell.note(
      'A key must match byte for byte. Query hex(_kafka_key), and pass the result to --key-hex.',
    )
  shell.note(
    'The topic is unchanged. Its records become rows again in a rebuild, or if a table that is not running has yet to read them.',
  )
}

async function ifConfirmed<T>(
  shell: Shell,
  change: {
    readonly name: string
    readonly action: TableAction
    readonly yes?: boolean | undefined
  },
  run: (client: Client) => Promise<T>,
): Promise<T> {
  const { name, action, yes = false } = change
  return withClient(shell, async (client) => {
    if (!yes) {
      const effect = describeTableAction(await client.admin.tables.describe(name), action)
      const isConfirmed = await confirm(`${effect} Continue?`)
      if (isConfirmed === undefined)
        throw new CommandError('USAGE', `${effect} To confirm, add --yes.`)
      if (!isConfirmed) throw new CommandError('FAILED', 'Nothing was changed.')
    }
    return run(client)
  })
}
