/**
 * `sluice produce`: writes lines as records. Reports on stderr how many were acknowledged, how many failed,
 * and why.
 */
import { type Command, Option } from 'commander'
import { type Acks } from '../../../../protocol/core/api/produce.ts'
import {
  compressionNames,
  type CompressionName,
} from '../../../../protocol/core/record/compression.ts'
import { serde } from '../../../../client/serde.ts'
import { AckedLog } from '../../records/acked-log.ts'
import { withClient } from '../../connect.ts'
import { CommandError, describeFailure } from '../../../operations/failure.ts'
import { withInputOptions } from '../../records/input-options.ts'
import { ProduceReport } from '../../records/produce-report.ts'
import {
  type DeliveryTime,
  errorOf,
  type Outcome,
  type ProduceRun,
  sendAtomically,
  type Sending,
  sendWith,
} from '../../records/produce-run.ts'
import { checkTransactionAcls } from '../../records/produce-transaction.ts'
import { RecordInput, type RecordOptions } from '../../records/record-input.ts'
import { checkInputs, readsStdin } from '../../records/record-lines.ts'
import { rowFormats } from '../../records/rows/row-options.ts'
import { requireTopic, rulesOf, type TopicRules } from '../../records/topic-rules.ts'
import { collect, durationMs, Shell } from '../../shell.ts'
import { parseTime } from '../../../operations/times.ts'
import { checkLogicalTypes, schemaLines } from '../../records/record-format.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface ProduceOptions extends RecordOptions {
  readonly acks: string
  readonly compression: string
  readonly rate?: string
  readonly ackedLog?: string
  readonly atomic?: boolean
  readonly transactionalId?: string
  readonly transactionTimeout?: string
  readonly delay?: string
  readonly at?: string
  readonly deduplicationId?: string
  readonly deduplicationWindow?: string
  readonly ifPending?: 'keep' | 'replace'
  readonly debounceMax?: string
}

const help = `
Each line of the files becomes one record. Without files, or with -, the command reads stdin.
CSV, JSON Lines and files in the format json are written atomically: all records, or none.

Examples:
  echo 'ann:tea' | sluice produce orders --key-separator :
  echo 'ann:-' | sluice produce users --key-separator : --null-marker -    # write a tombstone
  sluice produce orders orders.csv --format csv --key-field id --timestamp-field placed --type total=number
  sluice produce orders orders.jsonl --format jsonl --key-field customer.id
  sluice produce orders a.txt b.txt --compression zstd --rate 1000
  sluice consume orders --format json > dump; sluice produce copy --format json dump
  echo 'call ann' | sluice produce reminders --delay 10m                   # schedule a record
  echo '{"value":{"item":"tea"}}' | sluice produce orders --format json    # use the latest schema of orders-value
  sluice produce pictures --format file a.png b.png
  sluice produce orders orders.txt --atomic                                # write all lines or none
  tail -f app.log | sluice produce logs --format jsonl --no-atomic         # send each line as it arrives
  seq 100000 | sluice produce numbers --acked-log acked.txt                # log partition, offset and line number`

export function addCommand(program: Command): void {
  withInputOptions(program.command('produce <topic> [files...]'))
    .description('Write lines or files to a topic.')
    .option('--header <key=value>', 'add a header to every record (repeatable)', collect)
    .option('--partition <n>', 'write to this partition instead of partitioning by key')
    .addOption(
      new Option('--acks <acks>', 'required acknowledgements')
        .choices(['all', '1', '0'])
        .default('all'),
    )
    .addOption(
      new Option('--compression <codec>', 'batch compression codec')
        .choices([...compressionNames])
        .default('none'),
    )
    .option('--delay <duration>', 'deliver the records after this delay, such as 30s, 10m or 7d')
    .option(
      '--at <time>',
      'deliver them at this time, such as 2030-01-31T08:00+01:00 (default: UTC)',
    )
    .option(
      '--deduplication-id <id>',
      'keep at most one record with this ID while it is pending, or within --deduplication-window',
    )
    .option(
      '--deduplication-window <duration>',
      'discard the records with that ID that follow within this time',
    )
    .addOption(
      new Option(
        '--if-pending <action>',
        'keep the pending record with that ID (default), or replace it',
      ).choices(['keep', 'replace']),
    )
    .option(
      '--debounce-max <duration>',
      'with --if-pending replace: the longest wait after the first record',
    )
    .option('--rate <records-per-second>', 'maximum send rate')
    .option('--acked-log <file>', 'append a line for every acknowledged record')
    .option('--atomic', 'validate all input, then write it in one transaction')
    .option('--no-atomic', 'send each record as it is read, even if others are invalid')
    .option('--transactional-id <id>', 'write all records in one transaction with this ID')
    .option(
      '--transaction-timeout <duration>',
      'abort the transaction after this time (default: up to 15m, by the size of the input)',
    )
    .addHelpText('after', help)
    .action(
      async (
        topic: string,
        files: readonly string[],
        options: ProduceOptions,
        command: Command,
      ) => {
        await produce(topic, files, { options, shell: Shell.of(command) })
      },
    )
}

async function produce(
  name: string,
  files: readonly string[],
  { options, shell }: { readonly options: ProduceOptions; readonly shell: Shell },
): Promise<void> {
  checkLogicalTypes(options.format, options)
  const sending = sendingOf(options, files)
  const input = new RecordInput(options)
  const rows = rowFormats.includes(options.format)
    ? new (await import('../../records/rows/row-input.ts')).RowInput(options)
    : undefined
  const due = { ...deliveryTimeOf(options), ...deduplicationOf(options) }
  await checkInputs(files)
  shell.catchInterrupt()
  const report = new ProduceReport(shell.options.timeoutMs, { isMixed: options.format === 'json' })
  const ackedLog =
    options.ackedLog === undefined ? undefined : await AckedLog.open(options.ackedLog)
  const stop = AbortSignal.any([shell.signal, ...(ackedLog === undefined ? [] : [ackedLog.signal])])
  const outcome = await withClient(shell, async (client): Promise<Outcome> => {
    const bytes = serde.nullable(serde.bytes)
    const topic = client.topic(name, { key: bytes, value: bytes })
    let cachedRules: Promise<TopicRules> | undefined
    const rules = async (): Promise<TopicRules> => (cachedRules ??= rulesOf(client, name))
    const run: ProduceRun = {
      shell,
      client,
      files,
      sending,
      topic,
      report,
      input,
      due,
      ackedLog,
      rules,
      stop,
    }
    const deps = { client, shell, topic: name, logicalTypes: options.logicalTypes }
    await rows?.loadTopic(deps)
    const records =
      rows === undefined
        ? input.read(files, stop, await schemaLines(options.format, deps))
        : input.readRows(files, stop, rows)
    if (sending.isAtomic || sending.transactionalId !== undefined)
      await checkTransactionAcls(
        client,
        { topic: name, transactionalId: sending.transactionalId },
        stop,
      )
    const outcome = await (sending.isAtomic ? sendAtomically(run, records) : sendWith(run, records))
    // @warning requested: `--empty-rows skip`, or a key or timestamp field, makes `produce` skip CSV rows that have no values.
    for (const warning of rows?.warnings ?? []) shell.note(warning)
    printWarnings(run)
    if (outcome.failure !== undefined || report.sentCount > 0 || stop.aborted) return outcome
    // No record was sent, so nothing has checked that the topic exists.
    return { failure: await requireTopic(client, name, 'produce').then(() => undefined, errorOf) }
  })
  await ackedLog?.close()
  finish({ shell, report, ackedLog }, outcome)
}

function sendingOf(options: ProduceOptions, files: readonly string[]): Sending {
  const { format, acks, rate, transactionalId, transactionTimeout: timeout } = options
  const usage = (message: string): CommandError => new CommandError('USAGE', message)
  const isRows = rowFormats.includes(format)
  const isAtomic = options.atomic ?? (isRows || (format === 'json' && !readsStdin(files)))
  if (acks === '0' && options.ackedLog !== undefined)
    throw usage('--acked-log cannot be used with --acks 0, which has no acknowledgements.')
  if (acks !== 'all' && transactionalId !== undefined)
    throw usage('--transactional-id needs --acks all.')
  if (acks !== 'all' && isAtomic)
    throw usage(`An atomic import needs --acks all. To use --acks ${acks}, add --no-atomic.`)
  if (timeout !== undefined && !isAtomic && transactionalId === undefined)
    throw usage('--transaction-timeout needs --atomic or --transactional-id.')
  return {
    acks: acksOf(acks),
    compression: compressionOf(options.compression),
    perSecond: rate === undefined ? undefined : parseInteger(rate, { what: '--rate', min: 1 }),
    isAtomic,
    isLogged: isRows || isAtomic,
    transactionalId,
    transactionTimeoutMs:
      timeout === undefined ? undefined : Math.ceil(durationMs(timeout, '--transaction-timeout')),
  }
}

// @warning input: A delivery time in the past makes `produce` deliver the records immediately.
/** Warns about records that were sent but are probably not what the user intended. */
function printWarnings({ shell, due }: ProduceRun): void {
  if (due.deliverAtMs !== undefined && due.deliverAtMs < Date.now())
    shell.note(
      `${new Date(due.deliverAtMs).toISOString()} is in the past: the records are delivered immediately.`,
    )
}

/** Prints the report in any case, then throws the most important failure, if there is one. */
function finish(
  { shell, report, ackedLog }: Pick<ProduceRun, 'shell' | 'report' | 'ackedLog'>,
  { failure, consequence, isCommitted = false }: Outcome,
): void {
  shell.endProgress()
  if (shell.options.json) shell.printResult(report.json(), '')
  else shell.note(report.line())
  const lost = report.failure()
  // After a commit, an error would make the user repeat the import.
  const error =
    shell.signal.aborted && !isCommitted
      ? new CommandError('INTERRUPTED', 'Interrupted.')
      : (ackedLog?.failure ?? failure ?? lost)
  if (error === undefined) return
  // @warning stops: `produce` names the records that failed, and exits with an error.
  if (lost !== undefined && lost.message !== error.message) shell.note(lost.message)
  const { message } = describeFailure(error)
  if (consequence !== undefined)
    error.message = `${message}${message.endsWith('.') ? ' ' : '\n'}${consequence}`
  throw error
}

function deliveryTimeOf({ delay, at, acks }: ProduceOptions): DeliveryTime {
  if (delay === undefined && at === undefined) return {}
  if (acks !== 'all') throw new CommandError('USAGE', '--delay and --at need --acks all.')
  if (delay !== undefined && at !== undefined)
    throw new CommandError('USAGE', 'Specify either --delay or --at, not both.')
  if (delay !== undefined) return { delayMs: durationMs(delay, '--delay') }
  const deliverAtMs = parseTime(at ?? '')
  if (deliverAtMs !== undefined) return { deliverAtMs }
  throw new CommandError(
    'USAGE',
    `--at takes a time such as 2030-01-31T08:00+01:00, not '${at ?? ''}'.`,
  )
}

function deduplicationOf(options: ProduceOptions): DeliveryTime {
  const { deduplicationId, deduplicationWindow: window, ifPending, debounceMax } = options
  const usage = (message: string): CommandError => new CommandError('USAGE', message)
  if (debounceMax !== undefined && ifPending !== 'replace')
    throw usage('--debounce-max needs --if-pending replace.')
  if (deduplicationId === undefined) {
    if (ifPending !== undefined) throw usage('--if-pending needs --deduplication-id.')
    if (window !== undefined) throw usage('--deduplication-window needs --deduplication-id.')
    return {}
  }
  if (window !== undefined && ifPending === 'replace')
    throw usage('Specify either --deduplication-window or --if-pending replace, not both.')
  if ((window ?? options.delay ?? options.at) === undefined)
    throw usage('--deduplication-id needs --delay or --at, or --deduplication-window.')
  if (options.acks !== 'all') throw usage('--deduplication-id needs --acks all.')
  return {
    deduplicationId,
    ifPending,
    ...(window !== undefined && {
      deduplicationWindowMs: durationMs(window, '--deduplication-window'),
    }),
    ...(debounceMax !== undefined && { debounceMsMax: durationMs(debounceMax, '--debounce-max') }),
  }
}

function acksOf(text: string): Acks {
  if (text === '0') return 0
  return text === '1' ? 1 : 'all'
}

function compressionOf(text: string): CompressionName {
  return compressionNames.find((name) => name === text) ?? 'none'
}
