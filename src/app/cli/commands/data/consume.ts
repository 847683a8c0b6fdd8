/** `sluice consume`: prints the records of a topic on stdout, one per line. */
import { setTimeout as pause } from 'node:timers/promises'
import { type Command, Option } from 'commander'
import { type Client } from '../../../sdk/client.ts'
import { type RecordBatch } from '../../../../client/consumer/consumed-record.ts'
import { withMissingAcls, withClientInRack } from '../../connect.ts'
import { consumeAsMember } from '../../records/consume-group.ts'
import {
  type ConsumePlan,
  planConsume,
  type RangeOptions,
  type ConsumeRange,
  parseRange,
} from '../../records/consume-plan.ts'
import { type PrintableRecord } from '../../../operations/json-record.ts'
import { CommandError } from '../../../operations/failure.ts'
import { checkLogicalTypes, outputPrinter, schemaLines } from '../../records/record-format.ts'
import { leaderlessError, watchLeaders } from '../../records/leaderless-partitions.ts'
import { type CsvOptions, formulaModes } from '../../records/rows/row-options.ts'
import { RecordOutput } from '../../records/record-output.ts'
import { Shell } from '../../shell.ts'
import { requireTopic } from '../../records/topic-rules.ts'
import { parseInteger } from '../../../operations/integers.ts'
import { cliFeatures } from '../../../../features/cli.ts'

interface ConsumeOptions extends RangeOptions, CsvOptions {
  readonly format?: string
  readonly raw?: boolean
  readonly schemas: boolean
  readonly logicalTypes?: boolean
  readonly group?: string
  readonly share?: boolean
  readonly rack?: string
}

/** The records to read, and how they are printed. */
interface ConsumeRun extends ConsumePlan, Pick<ConsumeRange, 'isolation' | 'isFollowed'> {
  readonly topic: string
  readonly countMax: number
  readonly output: RecordOutput
  /** Aborted by Ctrl-C, or when --timeout expires. */
  readonly signal: AbortSignal
}

type BytesBatch = RecordBatch<Uint8Array, Uint8Array | undefined>

const help = `
Without --follow, --until or --max, the command reads from the earliest offset to the current end.
A time is ISO 8601 (UTC by default), or @ followed by Unix time in milliseconds.
Template fields: {topic} {partition} {offset} {timestamp} {timestampMs} {key} {value} {headers}.

Examples:
  sluice consume orders
  sluice consume orders --from latest --follow --format '{partition} {offset} {key}={value}'
  sluice consume orders --from 2026-11-23T08:00:00Z --until end --format json
  sluice consume orders --format json --logical-types
  sluice consume orders --format csv --columns _kafka_key,_kafka_timestamp,item
  sluice consume orders --partition 0 --from 1000 --max 10
  sluice consume orders --from -10              # the last 10 records of each partition
  sluice consume orders --group billing         # until Ctrl-C; --from applies if no offset is committed
  sluice consume jobs --share --group resize    # as a member of a share group`

export function addCommand(program: Command): void {
  program
    .command('consume <topic>')
    .description('Print the records of a topic.')
    .option(
      '--from <earliest|latest|OFFSET|-N|TIME>',
      'start position (default: earliest, or latest with --follow)',
    )
    .option('--until <end|OFFSET|-N|TIME>', 'end position')
    .option('--max <n>', 'stop after this many records')
    .option('--partition <n>', 'only this partition')
    .option('--follow', 'keep waiting for new records')
    .option('--group <name>', 'join this consumer group and resume from its committed offsets')
    .option('--share', 'with --group: join a share group, which delivers unordered records')
    .option(
      '--rack <name>',
      'fetch from an in-sync replica with this broker.rack, if the brokers set replica.selector.class',
    )
    .option(
      '--format <value|json|jsonl|csv|TEMPLATE>',
      'output format (default: value, or json with --json)',
    )
    .option(
      '--columns <names>',
      'CSV columns, such as _kafka_key,item (default: the fields of the first value)',
    )
    .option('--delimiter <character>', 'CSV delimiter (default: a comma)')
    .addOption(
      new Option(
        '--formulas <mode>',
        "CSV cells that a spreadsheet would evaluate get a leading ' (escaped, the default), or not",
      ).choices(formulaModes),
    )
    .option(
      '--no-schemas',
      'with --format json, jsonl or csv, do not decode records with their schemas',
    )
    .option(
      '--logical-types',
      'with --format json or jsonl, print Avro decimals as numbers, and dates and times in ISO 8601',
    )
    .option('--raw', 'do not escape control characters on a terminal')
    .option(
      '--isolation <committed|uncommitted>',
      'isolation level; uncommitted includes open and aborted transactions',
      'committed',
    )
    .addHelpText('after', help)
    .action(async (topic: string, options: ConsumeOptions, command: Command) => {
      const shell = Shell.of(command)
      const { group, share = false } = options
      const asMember = share
        ? cliFeatures.find((one) => one.consumeShared)?.consumeShared
        : consumeAsMember
      if (asMember === undefined) throw new CommandError('USAGE', 'This build has no share groups.')
      if (group !== undefined) await asMember(topic, { ...options, group }, shell)
      else if (share) throw new CommandError('USAGE', '--share needs a group: add --group NAME.')
      else await consume(topic, options, shell)
    })
}

/** Interval of the check for whether only transaction markers are left to read. */
const pollIntervalMs = 50

async function consume(topic: string, options: ConsumeOptions, shell: Shell): Promise<void> {
  const format = options.format ?? (shell.options.json ? 'json' : 'value')
  const output = new RecordOutput(outputPrinter(format, options), options)
  checkLogicalTypes(format, options)
  const countMax =
    options.max === undefined ? Infinity : parseInteger(options.max, { what: '--max', min: 0 })
  const range = parseRange(options, shell)
  shell.catchInterrupt()
  const { timeoutMs = Infinity } = shell.options
  const timeout = timeoutMs === Infinity ? undefined : AbortSignal.timeout(timeoutMs)
  const signal = timeout === undefined ? shell.signal : AbortSignal.any([shell.signal, timeout])
  if (range.mayWait) shell.abortOnClosedPipe()
  try {
    await withClientInRack(shell, options.rack, async (client) => {
      await requireTopic(client, topic, 'consume')
      const plan = await withMissingAcls(client, { topics: [topic] }, async () =>
        planConsume(client, shell, { ...range, topic, signal }),
      )
      if (options.schemas)
        output.schemas = await schemaLines(format, {
          client,
          shell,
          topic,
          logicalTypes: options.logicalTypes,
        })
      await read(client, shell, { ...range, ...plan, countMax, output, topic, signal })
      if (plan.missing.length > 0)
        throw leaderlessError(topic, plan.missing, 'so its records are missing from the output')
    })
  } catch (cause) {
    if (timeout?.aborted === true)
      throw new CommandError(
        'TIMED_OUT',
        `Timed out after ${output.count} records. Increase --timeout to wait longer.`,
      )
    if (!shell.signal.aborted) throw cause
    process.exitCode = shell.endedStatus
  }
}

async function read(client: Client, shell: Shell, run: ConsumeRun): Promise<void> {
  const { topic, subscribe, ends, countMax, isolation, output, signal } = run
  if (ends.size === 0 || countMax === 0) return
  await using consumer = client.consumer({ isolation, from: 'earliest' })
  let lastBatchAtMs = performance.now()
  const over = new AbortController()
  const watching = watchLeaders(client, topic, {
    pendingPartitions: () => [...ends.keys()],
    lastBatchAtMs: () => lastBatchAtMs,
    note: (text) => {
      shell.note(text)
    },
    signal: over.signal,
  })
  const progress = { isPrinting: false }
  const endCheck = stopAtEndOffsets(consumer, { ends, progress, over })
  try {
    const where = { ...subscribe, signal: AbortSignal.any([signal, over.signal]) }
    for await (const batch of consumer.batches(topic, where)) {
      progress.isPrinting = true
      lastBatchAtMs = performance.now()
      await printBatch(batch, run)
      if (batch.nextOffset >= endOffsetOf(run, batch)) ends.delete(batch.partition)
      if (ends.size === 0 || output.count >= countMax) return
      progress.isPrinting = false
    }
  } catch (cause) {
    if (!over.signal.aborted || signal.aborted) throw cause
  } finally {
    over.abort()
    await Promise.all([watching, endCheck])
  }
}

/**
 * A partition may end with a transaction marker, which the consumer never returns. This function stops the read once
 * the consumer's position has reached every end offset and all returned records are printed.
 */
async function stopAtEndOffsets(
  consumer: ReturnType<Client['consumer']>,
  run: {
    readonly ends: ReadonlyMap<number, number>
    readonly progress: { readonly isPrinting: boolean }
    readonly over: AbortController
  },
): Promise<void> {
  const { ends, progress, over } = run
  while (!over.signal.aborted) {
    await pause(pollIntervalMs, undefined, { signal: over.signal }).catch(() => undefined)
    const assigned = consumer.assignment().filter(({ partition }) => ends.has(partition))
    const isPast = assigned.every(
      (one) => (consumer.position(one) ?? 0) >= (ends.get(one.partition) ?? Infinity),
    )
    if (isPast && assigned.length === ends.size && !progress.isPrinting) over.abort()
  }
}

/** Prints the records that lie before the partition's end offset. */
async function printBatch(batch: BytesBatch, run: ConsumeRun): Promise<void> {
  const { output, signal } = run
  const records = batch[Symbol.iterator]()
  const end = endOffsetOf(run, batch)
  try {
    for (
      let stop = addRecords(records, end, run);
      stop !== 'end';
      stop = addRecords(records, end, run)
    ) {
      if (stop === 'full') await output.flush()
      else {
        await output.schemas?.loadSchemas(stop)
        output.add(stop)
      }
      if (signal.aborted) break
    }
  } finally {
    await output.flush()
  }
}

/**
 * Adds records to the output until one needs an `await`. Returns a record whose schemas must be loaded first. V8
 * optimizes this loop much sooner than one in an async function.
 */
function addRecords(
  records: Iterator<PrintableRecord>,
  end: number,
  { output, countMax }: ConsumeRun,
): PrintableRecord | 'full' | 'end' {
  const { schemas } = output
  while (!output.isFull) {
    const next = records.next()
    if (next.done === true || next.value.offset >= end || output.count >= countMax) return 'end'
    if (schemas?.needsSchemas(next.value) === true) return next.value
    output.add(next.value)
  }
  return 'full'
}

/** The exclusive end offset of the batch's partition. A partition that was added during --follow has no end. */
function endOffsetOf({ ends, isFollowed }: ConsumeRun, { partition }: BytesBatch): number {
  return ends.get(partition) ?? (isFollowed ? Infinity : 0)
}
