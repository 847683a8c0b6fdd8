/**
 * The `sluice/streams` application of the `streams` suite. It reads the topic `lines` from its beginning and prints the
 * lines per second, measured from the first to the last record that reaches the stateful operator. kafka/Streams.java
 * has the same topologies and arguments.
 */
import { Client } from '../../../src/app/sdk/index.ts'
import {
  type KStream,
  serde,
  StreamsApp,
  StreamsBuilder,
  topic,
  windows,
} from '../../../src/app/streams/index.ts'

const [bootstrap = '', work = '', lineCountText, applicationId = ''] = process.argv.slice(2)
const lineCount = Number(lineCountText)
const text = { key: serde.string, value: serde.string }
const numbers = topic('results', { key: serde.string, value: serde.int64 })

let count = 0
let startedAtMs = 0

/** Returns a callback for each record that reaches the stateful operator. The last record exits the process. */
function probe(total: number): () => void {
  return () => {
    count += 1
    if (count === 1) startedAtMs = performance.now()
    if (count < total) return
    const seconds = (performance.now() - startedAtMs) / 1000
    process.stdout.write(`${lineCount / seconds}\n`, () => process.exit())
  }
}

const builder = new StreamsBuilder()
const lines = builder.stream(topic('lines', text))

const topologies: Readonly<Record<string, (from: KStream<string | undefined, string>) => void>> = {
  count: (from) => {
    from
      .flatMapValues((line) => line.split(' '))
      .selectKey((word) => word)
      .repartition({ name: 'words', value: serde.string })
      .peek(probe(8 * lineCount))
      .groupByKey()
      .count({ store: 'counts' })
      .toStream()
      .to(numbers)
  },
  window: (from) => {
    from
      .peek(probe(lineCount))
      .groupByKey()
      .windowedBy(windows.tumbling({ sizeMs: 60_000, graceMs: 0 }))
      .aggregate(
        () => 0,
        (sum, line) => sum + line.length,
        { store: 'sums', value: serde.int64 },
      )
      .toStream()
      .selectKey((_, window) => window.key, { key: serde.string })
      .to(numbers)
  },
  join: (from) => {
    from
      .peek(probe(lineCount))
      .join(builder.table(topic('names', text)), (line, name) => `${name}: ${line}`)
      .to(topic('results', text))
  },
}

topologies[work]?.(lines)
await new StreamsApp(new Client({ bootstrap }), builder.build(), { applicationId }).start()
