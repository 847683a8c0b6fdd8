/**
 * The `sluice/streams` application of the `streams` suite. For each line `ID part` or `ID all` on stdin, it processes the
 * input under that application ID, writes to the topic ID, and prints the measurements. They span from the first record
 * that is read until 90% of the records have reached the last operator, where `part` ends the run. kafka/Streams.java has
 * the same topologies and arguments.
 */
import { EventEmitter, once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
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

const [bootstrap = '', work = '', lineCountText, stateDir = ''] = process.argv.slice(2)
const lineCount = Number(lineCountText)
/** How often the probe is called. */
const total = lineCount * ({ count: 8, reorder: 2 }[work] ?? 1)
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
    case 'reorder': {
      const counts = lines
        .repartition({ name: 'keys' })
        .peek(probe)
        .groupByKey()
        .count({ store: 'counts' })
      return lines.leftJoin(counts, (line, count) => `${count ?? 0}: ${line}`).peek(probe)
    }
    case 'disk':
      return lines.peek(probe).groupByKey().count({ store: 'counts' }).toStream().mapValues(String)
    default:
      throw new Error(`unknown topology ${work}`)
  }
}

function sample(): { readonly ms: number; readonly cpuMicros: number } {
  const { user, system } = process.cpuUsage()
  return { ms: performance.now(), cpuMicros: user + system }
}

/** Returns lines per second and microseconds of CPU time per line. */
async function measure(id: string, extent: string): Promise<readonly number[]> {
  const events = new EventEmitter()
  const done = once(events, 'done')
  const measuredCount = Math.round(measuredShare * total)
  let [start, end] = [sample(), sample()]
  let [readCount, count] = [0, 0]
  const builder = new StreamsBuilder()
  const lines = builder.stream(topic(work === 'disk' ? 'visits' : 'lines', text)).peek(() => {
    if (++readCount === 1) start = sample()
  })
  resultsOf(builder, lines, () => {
    if (++count === measuredCount) end = sample()
    if (count === (extent === 'all' ? total : measuredCount)) events.emit('done')
  }).to(topic(id, text))
  await using client = new Client({ bootstrap })
  await using app = new StreamsApp(client, builder.build(), {
    applicationId: id,
    ...(work === 'disk' && { stateDir }),
  })
  await app.start()
  await Promise.race([done, app.finished])
  const measuredLines = measuredShare * lineCount
  return [
    (1000 * measuredLines) / (end.ms - start.ms),
    (end.cpuMicros - start.cpuMicros) / measuredLines,
  ]
}

for await (const line of createInterface({ input: process.stdin })) {
  const [id = '', extent = ''] = line.split(' ')
  const measured = await measure(id, extent)
  // `maxRSS` would include the memory of the parent at the fork.
  const peakKib = Number(/VmHWM:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))?.[1])
  process.stdout.write(`${[...measured, peakKib / 1024].join(' ')}\n`)
}
