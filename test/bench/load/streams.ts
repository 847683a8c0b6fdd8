/**
 * The `sluice/streams` application of the `streams` suite. It processes the topic `lines` repeatedly, under new application
 * IDs, and prints the measurements of the last, warm run. They span from the first line that is read until 90% of the
 * records have reached the last operator. kafka/Streams.java has the same topologies and arguments.
 */
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import {
  type KStream,
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
  windows,
} from '../../../src/features/streams/sdk/index.ts'

type Lines = KStream<string | undefined, string>

const [bootstrap = '', work = '', lineCountText, applicationId = '', , warmUpCountMax = '1'] =
  process.argv.slice(2)
const lineCount = Number(lineCountText)
const total = work === 'count' ? 8 * lineCount : lineCount
/** The last records of a windowed topology wait until the input is idle, which is no measure of throughput. */
const measuredShare = 0.9
const text = { key: serde.string, value: serde.string }

function resultsOf(builder: StreamsBuilder, lines: Lines, probe: () => void): Lines {
  switch (work) {
    case 'map':
      return lines.peek(probe).mapValues((line) => line.toUpperCase())
    case 'async':
      return lines
        .mapValuesAsync(async (line) => pause(20, line.toUpperCase()), { concurrency: 200 })
        .peek(probe)
    case 'count':
      return lines
        .flatMapValues((line) => line.split(' '))
        .selectKey((word) => word)
        .repartition({ name: 'words', value: serde.string })
        .peek(probe)
        .groupByKey()
        .count({ store: 'counts' })
        .toStream()
        .mapValues(String)
    case 'window':
      return lines
        .selectKey((line) => line.slice(0, line.indexOf(' ')))
        .repartition({ name: 'words' })
        .peek(probe)
        .groupByKey()
        .windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 5000 }))
        .count({ store: 'counts' })
        .toStream()
        .map((count, { key, startMs }) => [`${key}@${startMs}`, String(count)])
    case 'join':
      return lines
        .peek(probe)
        .join(builder.table(topic('names', text)), (line, name) => `${name}: ${line}`)
    default:
      throw new Error(`unknown topology ${work}`)
  }
}

function sample(): { readonly ms: number; readonly cpuMicros: number } {
  const { user, system } = process.cpuUsage()
  return { ms: performance.now(), cpuMicros: user + system }
}

/** Returns lines per second and microseconds of CPU time per line. */
async function measure(id: string, output: string): Promise<readonly number[]> {
  const events = new EventEmitter()
  const done = once(events, 'done')
  const measuredCount = Math.round(measuredShare * total)
  let [start, end] = [sample(), sample()]
  let [readCount, count] = [0, 0]
  const builder = new StreamsBuilder()
  const lines = builder.stream(topic('lines', text)).peek(() => {
    if (++readCount === 1) start = sample()
  })
  resultsOf(builder, lines, () => {
    if (++count === measuredCount) end = sample()
    if (count === total) events.emit('done')
  }).to(topic(output, text))
  await using client = new Client({ bootstrap })
  await using app = new StreamsApp(client, builder.build(), { applicationId: id })
  await app.start()
  await Promise.race([done, app.finished])
  const measuredLines = measuredShare * lineCount
  return [
    (1000 * measuredLines) / (end.ms - start.ms),
    (end.cpuMicros - start.cpuMicros) / measuredLines,
  ]
}

// The latency of the calls limits their rate, so they need no warm-up.
const warmUpCount = work === 'async' ? 0 : Math.min(3, Number(warmUpCountMax))
for (let run = 0; run < warmUpCount; run++)
  await measure(`${applicationId}.${run}`, `${applicationId}.warmup`)
const measured = await measure(applicationId, applicationId)
// `maxRSS` would include the memory of the parent at the fork.
const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
process.stdout.write(`${[...measured, peakKib / 1024].join(' ')}\n`)
