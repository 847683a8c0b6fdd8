/** `sluice bench …`: measures produce throughput, consume throughput and produce latency on an existing topic. */
import { type Command, Option } from 'commander'
import {
  compressionNames,
  type CompressionName,
} from '../../../../protocol/core/record/compression.ts'
import { seededRandom } from '../../../../base/random.ts'
import { withClient } from '../../connect.ts'
import { ProduceReport } from '../../records/produce-report.ts'
import { Shell } from '../../shell.ts'
import { requireTopic } from '../../records/topic-rules.ts'
import { parseInteger } from '../../../operations/integers.ts'

interface BenchOptions {
  readonly records: string
  readonly size: string
  readonly compression: CompressionName
}

/** Maximum number of unacknowledged records. */
const inFlightCountMax = 20_000
const mib = 1024 * 1024

const help = `
The benchmarks write records to the topic that you name.

Examples:
  sluice topic create bench --partitions 6
  sluice bench produce bench --records 1000000 --size 100
  sluice bench consume bench --records 1000000
  sluice bench latency bench
  sluice topic delete bench`

export function addCommand(program: Command): void {
  const bench = program
    .command('bench')
    .description('Measure throughput and latency.')
    .addHelpText('after', help)
  const codec = new Option('--compression <codec>', 'batch compression codec')
    .choices([...compressionNames])
    .default('none')
  bench
    .command('produce <topic>')
    .description('Measure producer throughput')
    .option('--records <n>', 'number of records', '1000000')
    .option('--size <bytes>', 'size of each value', '100')
    .addOption(codec)
    .action(async (topic: string, options: BenchOptions, command: Command) => {
      await write(topic, { options, command, countMax: inFlightCountMax })
    })
  bench
    .command('latency <topic>')
    .description('Measure produce latency with acks=all, one record at a time')
    .option('--records <n>', 'number of records', '1000')
    .option('--size <bytes>', 'size of each value', '100')
    .addOption(codec)
    .action(async (topic: string, options: BenchOptions, command: Command) => {
      await write(topic, { options, command, countMax: 0 })
    })
  bench
    .command('consume <topic>')
    .description('Measure consumer throughput from the earliest offset')
    .option('--records <n>', 'maximum number of records', '1000000')
    .action(read)
}

/** Sends records, and pauses whenever more than `countMax` are unacknowledged. */
async function write(
  topic: string,
  {
    options,
    command,
    countMax,
  }: { readonly options: BenchOptions; readonly command: Command; readonly countMax: number },
): Promise<void> {
  const shell = Shell.of(command)
  const recordCount = parseInteger(options.records, { what: '--records', min: 1 })
  const size = parseInteger(options.size, { what: '--size', max: 64 * mib })
  const value = randomText(size)
  const report = await withClient(shell, async (client) => {
    await requireTopic(client, topic, 'produce')
    await using producer = client.producer({ compression: options.compression })
    const report = new ProduceReport(shell.options.timeoutMs)
    for (let sent = 0; sent < recordCount && !report.hasFatalError; sent++) {
      const sentAtMs = performance.now()
      const latencyMs = (): number => performance.now() - sentAtMs
      report.sent()
      producer.send(topic, { value }).then(
        () => {
          report.acknowledged(latencyMs())
        },
        (cause: unknown) => {
          report.failed(cause, { line: sent + 1, latencyMs: latencyMs() })
        },
      )
      if (report.inFlightCount > countMax) await report.waitForInFlight(countMax / 2)
    }
    await report.waitForInFlight(0)
    return report
  })
  const { acknowledged, failed, seconds, recordsPerSecond, latencyMs } = report.json()
  const mibPerSecond = rateOf(acknowledged * size, seconds)
  await printFigures(shell, {
    acknowledged,
    failed,
    seconds,
    recordsPerSecond,
    mibPerSecond,
    latencyMs,
  })
  const failure = report.failure()
  if (failure !== undefined) throw failure
}

/** Reads up to the current end of the topic. */
async function read(
  topic: string,
  { records }: Pick<BenchOptions, 'records'>,
  command: Command,
): Promise<void> {
  const shell = Shell.of(command)
  const countMax = parseInteger(records, { what: '--records', min: 1 })
  const figures = await withClient(shell, async (client) => {
    await client.admin.listOffsets(topic, { type: 'latest' }) // connects to the leaders before timing starts
    await using consumer = client.consumer({ from: 'earliest', outOfRange: 'earliest' })
    const startedAtMs = performance.now()
    let count = 0
    let bytes = 0
    for await (const batch of consumer.batches(topic, { signal: shell.signal, until: 'end' })) {
      for (const { value } of batch) {
        bytes += value?.length ?? 0
        if (++count === countMax) break
      }
      if (count === countMax) break
    }
    const seconds = (performance.now() - startedAtMs) / 1000
    return {
      records: count,
      seconds: rounded(seconds),
      recordsPerSecond: Math.round(count / seconds),
      mibPerSecond: rateOf(bytes, seconds),
    }
  })
  await printFigures(shell, figures)
}

async function printFigures(
  shell: Shell,
  figures: Readonly<Record<string, number | Readonly<Record<string, number>>>>,
): Promise<void> {
  const rows = Object.entries(figures).flatMap(([name, figure]) =>
    typeof figure === 'number'
      ? [[name, String(figure)]]
      : Object.entries(figure).map(([percentile, value]) => [
          `${name} ${percentile}`,
          String(value),
        ]),
  )
  await shell.printTable(figures, { head: ['METRIC', 'VALUE'], rows })
}

function rateOf(bytes: number, seconds: number): number {
  return rounded(bytes / mib / seconds)
}

function rounded(value: number): number {
  return Math.round(value * 100) / 100
}

/** Random printable characters, so that the value compresses poorly. */
function randomText(length: number): string {
  const random = seededRandom('bench')
  return Array.from({ length }, () => String.fromCharCode(33 + random.below(94))).join('')
}
