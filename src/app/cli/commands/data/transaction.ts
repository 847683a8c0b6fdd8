/**
 * `sluice transaction …`: lists, describes and aborts transactions. An open transaction blocks read_committed
 * consumers.
 */
import { type Command } from 'commander'
import {
  type ListTransactionsRequest,
  transactionStates,
} from '../../../../protocol/core/api/transactions.ts'
import { commandLine } from '../../../../base/command-line.ts'
import { withClientWarnIfStale } from '../../unavailable-nodes.ts'
import { UnresponsiveBrokers, withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { durationMs, Shell } from '../../shell.ts'

/** By default, a transaction that has been open this long is reported as hanging. */
const hangingAfter = '60s'

export function addCommand(program: Command): void {
  const transaction = program
    .command('transaction')
    .description('List, describe or abort transactions.')
    .addHelpText(
      'after',
      `
Examples:
  sluice transaction list --state ongoing
  sluice transaction describe transfers
  sluice transaction find-hanging
  sluice transaction abort transfers`,
    )
  transaction
    .command('list')
    .description('List transactional IDs and their states')
    .option('--state <state>', `only this state: ${transactionStates.join(', ')}`)
    .action(list)
  transaction
    .command('describe <transactional-id>')
    .description('Show the producer, partitions and start time of a transaction')
    .action(describe)
  transaction
    .command('find-hanging')
    .description('List long-running transactions, which block read_committed consumers')
    .option('--longer-than <time>', 'only transactions open for longer than this', hangingAfter)
    .action(findHanging)
  transaction
    .command('abort <transactional-id>')
    .description('Abort the open transaction; its producer gets an error and can start a new one')
    .action(abort)
}

async function list(options: { readonly state?: string }, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const state = transactionStates.find((each) => each === options.state)
  if (options.state !== undefined && state === undefined)
    throw new CommandError(
      'USAGE',
      `--state takes ${transactionStates.join(', ')}, not '${options.state}'.`,
    )
  const filters = state === undefined ? {} : { states: [state] }
  await printAll(shell, filters)
}

async function findHanging(
  options: { readonly longerThan: string },
  command: Command,
): Promise<void> {
  const runsLongerThanMs = durationMs(options.longerThan, '--longer-than')
  const shell = Shell.of(command)
  const [first] = await printAll(shell, { states: ['ongoing'], runsLongerThanMs })
  if (first === undefined) return
  const aborting = commandLine('transaction abort', [first])
  shell.note(`These transactions block read_committed consumers. To abort the first: ${aborting}`)
}

/** Prints the matching transactions and returns their IDs. */
async function printAll(
  shell: Shell,
  filters: ListTransactionsRequest,
): Promise<readonly string[]> {
  const unresponsive = new UnresponsiveBrokers()
  const found = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.transactions.list(filters, unresponsive),
  )
  await shell.printTable(found, {
    head: ['TRANSACTIONAL ID', 'STATE', 'PRODUCER', 'EPOCH'],
    rows: found.map((one) => [
      one.transactionalId,
      one.state,
      String(one.producerId),
      String(one.producerEpoch),
    ]),
  })
  unresponsive.throwIfAny('transactions')
  return found.map(({ transactionalId }) => transactionalId)
}

async function describe(transactionalId: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const found = await withClientWarnIfStale(shell, async ({ admin }) =>
    admin.transactions.describe(transactionalId),
  )
  const { topics, startedAtMs, ...others } = found
  const partitions = topics.flatMap((one) => one.partitions.map((each) => `${one.topic}-${each}`))
  const printed = { ...others, startedAtMs: startedAtMs ?? null, partitions }
  await shell.printTable(printed, {
    head: ['FIELD', 'VALUE'],
    rows: [
      ...Object.entries(others).map(([key, value]) => [key, String(value)]),
      ['open since', startedAtMs === undefined ? '-' : new Date(startedAtMs).toISOString()],
      ['partitions', partitions.length === 0 ? '-' : partitions.join(', ')],
    ],
  })
}

async function abort(transactionalId: string, _: object, command: Command): Promise<void> {
  const shell = Shell.of(command)
  const wasOpen = await withClient(shell, async ({ admin }) => {
    if (await admin.transactions.abort(transactionalId)) return true
    await admin.transactions.describe(transactionalId) // throws for an unknown transactional ID
    return false
  })
  shell.printResult(
    { transactionalId, wasOpen },
    wasOpen
      ? `The transaction of ${transactionalId} is aborted; its producer can start a new one.`
      : `${transactionalId} has no open transaction.`,
  )
}
