/**
 * `sluice produce`: writes lines as records. Reports on stderr how many were acknowledged, how many failed,
 * and why.
 */
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { type Acks } from '../../../../core/api/produce.ts'
import { compressionNames, type CompressionName } from '../../../../core/record/compression.ts'
import { SluiceError } from '../../../../engine/client/errors.ts'
import { requirePermissions } from '../../../../engine/client/cluster/permissions.ts'
import { serde } from '../../../../engine/client/serde.ts'
import { type Producer } from '../../../../engine/client/producer/producer.ts'
import { type ProducerRecord } from '../../../../engine/client/records.ts'
import { type TopicHandle } from '../../../../engine/client/topic-handle.ts'
import { type Client } from '../../../sdk/client.ts'
import { AckedLog } from '../../records/acked-log.ts'
import { withClient } from '../../connect.ts'
import { CommandError } from '../../../operations/failure.ts'
import { withInputOptions } from '../../records/input-options.ts'
import { showProgress } from '../../records/produce-progress.ts'
import { ProduceReport } from '../../records/produce-report.ts'
import { type RecordToSend } from '../../../operations/json-record.ts'
import { type InputRecord, RecordInput, type RecordOptions } from '../../records/record-input.ts'
import { checkInputs } from '../../records/record-lines.ts'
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
  readonly transactionalId?: string
  readonly delay?: string
  readonly at?: string
  readonly deduplicationId?: string
  readonly deduplicationWindow?: string
  readonly ifPending?: 'keep' | 'replace'
  readonly debounceMax?: string
}

/** The state of one `sluice produce` run. */
interface ProduceRun {
  readonly shell: Shell
  readonly producer: Pick<Producer, 'send'>
  readonly topic: TopicHandle<Uint8Array | undefined, Uint8Array | undefined>
  readonly report: ProduceReport
  readonly input: RecordInput
  /** The delivery time of scheduled records. Empty for immediate delivery. */
  readonly due: DeliveryTime
  readonly ackedLog: AckedLog | undefined
  /** Fetches the topic's configuration on first use and caches it. */
  readonly rules: () => Promise<TopicRules>
  /** Aborted to stop sending. */
  readonly stop: AbortSignal
}

type DeliveryTime = Pick<
  ProducerRecord<unknown, unknown>,
  | 'delayMs'
  | 'deliverAtMs'
  | 'deduplicationId'
  | 'deduplicationWindowMs'
  | 'ifPending'
  | 'debounceMsMax'
>

/** A run whose input has ended. */
interface FinishedRun extends Pick<ProduceRun, 'shell' | 'report' | 'ackedLog'> {
  /** The error that ended the input early, if any. */
  readonly failure: Error | undefined
}

/** The default of the brokers' `transaction.max.timeout.ms`. */
const transactionMsMax = 900_000

/** How long records in flight may still be acknowledged after an abort. */
const closeTimeoutMs = 5000

/** Maximum number and size of unacknowledged records. */
const inFlightCountMax = 20_000
const inFlightBytesMax = 64 * 1024 * 1024

const help = `
Each line of the files becomes one record. Without files, or with -, the command reads stdin.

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
  sluice produce orders orders.txt --transactional-id import-7             # write the file atomically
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
    .option('--transactional-id <id>', 'write all records in one transaction')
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
  const perSecond =
    options.rate === undefined ? undefined : parseInteger(options.rate, { what: '--rate', min: 1 })
  checkAcks(options)
  const { transactionalId } = options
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
  const failure = await withClient(shell, async (client) => {
    const bytes = serde.nullable(serde.bytes)
    const topic = client.topic(name, { key: bytes, value: bytes })
    const producer = client.producer({
      acks: acksOf(options.acks),
      compression: compressionOf(options.compression),
      ...(shell.options.timeoutMs !== undefined && { deliveryTimeoutMs: shell.options.timeoutMs }),
      ...(transactionalId !== undefined && {
        transactionalId,
        transactionTimeoutMs: transactionMsMax,
      }),
    })
    let cachedRules: Promise<TopicRules> | undefined
    const rules = async (): Promise<TopicRules> => (cachedRules ??= rulesOf(client, name))
    const run: ProduceRun = { shell, producer, topic, report, input, due, ackedLog, rules, stop }
    const deps = { client, shell, topic: name, logicalTypes: options.logicalTypes }
    await rows?.loadTopic(deps)
    const records =
      rows === undefined
        ? input.read(files, stop, await schemaLines(options.format, deps))
        : input.readRows(files, stop, rows)
    const sendTo = async (writer: Pick<Producer, 'send'>): Promise<Error | undefined> => {
      using _progress = await showProgress({
        shell,
        report,
        input,
        files,
        isLogged: rows !== undefined,
      })
      return await sendAndFlush({ ...run, producer: writer }, records, perSecond)
    }
    const failure = await (transactionalId === undefined
      ? sendTo(producer)
      : inTransaction({ client, producer }, run, sendTo))
    // Records that are still in flight after the timeout fail.
    await producer.close({ timeoutMs: closeTimeoutMs }).catch(() => undefined)
    // @warning input: A CSV file has spaces after its delimiters, which its cells keep.
    for (const warning of rows?.warnings ?? []) shell.note(warning)
    printWarnings(run)
    if (failure !== undefined || report.sentCount > 0 || stop.aborted) return failure
    // No record was sent, so nothing has checked that the topic exists.
    return requireTopic(client, name, 'produce').then(() => undefined, errorOf)
  })
  await ackedLog?.close()
  finish({ shell, report, ackedLog, failure })
}

function checkAcks(options: ProduceOptions): void {
  if (options.acks === '0' && options.ackedLog !== undefined)
    throw new CommandError(
      'USAGE',
      '--acked-log cannot be used with --acks 0, which has no acknowledgements.',
    )
  const { transactionalId } = options
  if (options.acks !== 'all' && transactionalId !== undefined)
    throw new CommandError('USAGE', '--transactional-id needs --acks all.')
}

/** Sends all records and waits for their acknowledgements. Returns the error that ended the input early, if any. */
async function sendAndFlush(
  run: ProduceRun,
  records: AsyncIterable<InputRecord>,
  perSecond: number | undefined,
): Promise<Error | undefined> {
  let failure: Error | undefined
  try {
    await sendAll(run, records, perSecond)
  } catch (cause) {
    failure = errorOf(cause)
  }
  await waitForInFlight(run, 0)
  return failure
}

/** Commits what `work` sends, unless a record failed, the input ended early or the user stopped it. */
async function inTransaction(
  { client, producer }: { readonly client: Client; readonly producer: Producer },
  { report, stop, topic }: ProduceRun,
  work: (writer: Pick<Producer, 'send'>) => Promise<Error | undefined>,
): Promise<Error | undefined> {
  const used = { sinks: [topic.name], transactionalId: producer.transactionalId }
  try {
    // Check the ACLs first. The producer would fail on its transactional ID without reporting a missing ACL for the
    // topic.
    await requirePermissions(client.connection(), used, stop)
    await producer.transaction(async (transaction) => {
      const failure = (await work(transaction)) ?? report.failure()
      if (failure !== undefined) throw failure
      stop.throwIfAborted()
    })
    return undefined
  } catch (cause) {
    // The errors of failed records are printed separately, before this one.
    const why = report.failure() === undefined ? `: ${errorOf(cause).message}` : '.'
    const message = `The transaction was aborted, so none of its records are committed${why}`
    return new CommandError('FAILED', message)
  }
}

async function sendAll(
  run: ProduceRun,
  records: AsyncIterable<InputRecord>,
  perSecond: number | undefined,
): Promise<void> {
  const { report, stop } = run
  const startedAtMs = performance.now()
  let [count, unawaitedBytes] = [0, 0]
  for await (const { number, record } of records) {
    if (stop.aborted) return
    if (record instanceof SluiceError) failRecord(run, number, record)
    else if (record.key === undefined && (await run.rules()).isCompacted)
      failRecord(run, number, missingKeyError(run))
    else send(run, number, record)
    count += 1
    if (report.inFlightCount >= inFlightCountMax) await waitForInFlight(run, inFlightCountMax / 2)
    if (!(record instanceof SluiceError))
      unawaitedBytes += (record.key?.length ?? 0) + (record.value?.length ?? 0)
    if (unawaitedBytes >= inFlightBytesMax) {
      await waitForInFlight(run, 0)
      unawaitedBytes = 0
    }
    if (report.hasFatalError) return
    if (perSecond === undefined) continue
    const aheadMs = (count / perSecond) * 1000 - (performance.now() - startedAtMs)
    if (aheadMs > 5) await pause(aheadMs, undefined, { signal: stop }).catch(() => undefined)
  }
}

function errorOf(cause: unknown): Error {
  return cause instanceof Error ? cause : new Error(String(cause))
}

/** Resolves when at most `countMax` records are in flight, or when sending is stopped. */
async function waitForInFlight({ report, stop }: ProduceRun, countMax: number): Promise<void> {
  if (stop.aborted) return
  const over = new AbortController()
  const stopped = once(stop, 'abort', { signal: over.signal }).catch(() => undefined)
  await Promise.race([report.waitForInFlight(countMax), stopped])
  over.abort()
}

/** Counts an invalid record as failed. The other records are still sent. */
function failRecord({ report }: ProduceRun, number: number, problem: SluiceError): void {
  report.sent()
  report.failed(problem, { line: number, latencyMs: 0 })
}

/** This is checked here because a broker would reject the whole batch, including its valid records. */
function missingKeyError({ topic }: ProduceRun): SluiceError {
  const message = `the line has no key, but ${topic.name} is compacted: add a key with --key-separator or --key-field`
  return new SluiceError('INVALID_RECORD', message)
}

// @warning input: A delivery time in the past makes `produce` deliver the records immediately.
/** Warns about records that were sent but are probably not what the user intended. */
function printWarnings({ shell, input, due }: ProduceRun): void {
  if (due.deliverAtMs !== undefined && due.deliverAtMs < Date.now())
    shell.note(
      `${new Date(due.deliverAtMs).toISOString()} is in the past: the records are delivered immediately.`,
    )
  // @warning input: `produce` sent lines byte for byte that are blank, not UTF-8, or only part of a JSON document.
  for (const note of input.warnings()) shell.note(note)
}

function send(run: ProduceRun, number: number, record: RecordToSend): void {
  const sentAtMs = performance.now()
  run.report.sent()
  run.producer.send(run.topic, isScheduled(run) ? { ...record, ...run.due } : record).then(
    (metadata) => {
      run.report.acknowledged(performance.now() - sentAtMs, metadata.isDuplicate)
      run.ackedLog?.write(
        `${metadata.partition} ${metadata.scheduleId ?? metadata.offset} ${number}`,
      )
    },
    (cause: unknown) => {
      run.report.failed(cause, { line: number, latencyMs: performance.now() - sentAtMs })
    },
  )
}

/** Prints the report in any case, then throws the most important failure, if there is one. */
function finish({ shell, report, ackedLog, failure }: FinishedRun): void {
  shell.endProgress()
  if (shell.options.json) shell.printResult(report.json(), '')
  else shell.note(report.line())
  const lost = report.failure()
  const first = shell.signal.aborted
    ? new CommandError('INTERRUPTED', 'Interrupted.')
    : (ackedLog?.failure ?? failure)
  if (first === undefined) {
    if (lost !== undefined) throw lost
    return
  }
  // @warning stops: `produce` names the records that failed, and exits with an error.
  if (lost !== undefined && !shell.options.json) shell.note(lost.message)
  throw first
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

function isScheduled({ due }: Pick<ProduceRun, 'due'>): boolean {
  return (
    due.delayMs !== undefined || due.deliverAtMs !== undefined || due.deduplicationId !== undefined
  )
}

function acksOf(text: string): Acks {
  if (text === '0') return 0
  return text === '1' ? 1 : 'all'
}

function compressionOf(text: string): CompressionName {
  return compressionNames.find((name) => name === text) ?? 'none'
}
