/** The clients that drive both brokers: Kafka's Java tools in one long-lived JVM, and librdkafka. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { createInterface } from 'node:readline'
import { confluentPython } from '../../interop/registry/python-packages.ts'
import { run, stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { javaArguments, type KafkaServer } from '../kafka/java.ts'
import { parseConsumerLine, parseProducerLine, payloadFile } from '../kafka/kafka-load.ts'
import { median } from '../row.ts'

const limitSeconds = 240

/** The settings of both clients. Each keeps its defaults otherwise, which include a 32 MiB buffer for Java. */
const producerProperties = { acks: 'all', 'linger.ms': 5, 'batch.size': 131_072 } as const
const producerArguments = Object.entries(producerProperties).map(
  ([name, value]) => `${name}=${value}`,
)

/** The counts and rates are totals over all producers. Without `recordsPerSecond` the producers are unthrottled. */
export interface ProduceLoad {
  readonly topic: string
  readonly producerCount: number
  readonly recordCount: number
  readonly recordBytes: number
  readonly recordsPerSecond?: number
}

export interface ClientResult {
  readonly recordsPerSecond: number
  readonly p50Ms?: number
  readonly p99Ms?: number
}

export class JavaTools {
  readonly #close: () => Promise<void>
  readonly #child: ChildProcessWithoutNullStreams
  readonly #lines: AsyncIterator<string, undefined>
  #stderr = ''

  private constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]()
    child.stderr.on('data', (chunk: Buffer) => {
      this.#stderr = (this.#stderr + chunk.toString()).slice(-2000)
    })
    this.#close = registerCleanup(async () => stopChild(child))
  }

  static async start(): Promise<JavaTools> {
    const program = new URL('../kafka/Tools.java', import.meta.url).pathname
    return new JavaTools(spawn('java', ['-Xmx3g', ...(await javaArguments()), program]))
  }

  /**
   * Runs `ProducerPerformance` once per producer. With several producers, the rate is that of the slowest one times
   * their number, and a latency is the median over the producers.
   */
  async produce({ bootstrap }: KafkaServer, load: ProduceLoad): Promise<ClientResult> {
    const { topic, producerCount, recordCount, recordBytes, recordsPerSecond } = load
    const share = (total: number): string => String(Math.ceil(total / producerCount))
    // The first records wait for connections and a producer ID.
    const warmUp =
      recordsPerSecond === undefined ? [] : ['--warmup-records', share(recordCount / 5)]
    const lines = await this.#run(producerCount, 'ProducerPerformance', [
      ...['--bootstrap-server', bootstrap, '--topic', topic, '--num-records', share(recordCount)],
      ...['--throughput', recordsPerSecond === undefined ? '-1' : share(recordsPerSecond)],
      ...['--payload-file', await payloadFile(recordBytes), ...warmUp, '--command-property'],
      ...producerArguments,
    ])
    // The tool succeeds although sends have failed. Their absence would later look like a loss.
    const sentCount = lines.reduce((sum, line) => sum + Number.parseInt(line, 10), 0)
    if (warmUp.length === 0 && sentCount < recordCount)
      throw new Error(
        `Only ${sentCount} of ${recordCount} records were acknowledged:\n${this.#stderr}`,
      )
    const results = lines.map(parseProducerLine)
    return {
      recordsPerSecond: producerCount * Math.min(...results.map((each) => each.recordsPerSecond)),
      p50Ms: median(results.map((each) => each.p50Ms)),
      p99Ms: median(results.map((each) => each.p99Ms)),
    }
  }

  /** Runs one producer at a fixed rate and a consumer group at the tail. The latencies are end to end. */
  async followTail({ bootstrap }: KafkaServer, load: ProduceLoad): Promise<ClientResult> {
    const { topic, recordCount, recordBytes, recordsPerSecond = NaN } = load
    const numbers = [recordCount, recordsPerSecond, recordBytes].map(String)
    const args = [bootstrap, topic, ...numbers, ...producerArguments]
    const [line = ''] = await this.#run(1, 'TailLatency', args)
    const [p50Ms, p99Ms] = line.split(' ').map(Number)
    return { recordsPerSecond, p50Ms, p99Ms }
  }

  /** Runs `ConsumerPerformance`. The rate excludes the time to join the group. */
  async consume({ bootstrap }: KafkaServer, topic: string, count: number): Promise<ClientResult> {
    const [line = ''] = await this.#run(1, 'ConsumerPerformance', [
      ...['--bootstrap-server', bootstrap, '--topic', topic, '--num-records', String(count)],
      // The tool's own ID is one of 100,000. A repeated one would read nothing, and look like a stalled broker.
      ...['--group', randomUUID(), '--timeout', '30000', '--hide-header'],
    ])
    try {
      return { recordsPerSecond: parseConsumerLine(line, count).recordsPerSecond }
    } catch (cause) {
      throw new Error(`The consumer did not read all of ${topic}:\n${this.#stderr}`, { cause })
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#close()
  }

  async #run(threadCount: number, tool: string, args: readonly string[]): Promise<string[]> {
    const timer = setTimeout(() => this.#child.kill('SIGKILL'), limitSeconds * 1000)
    this.#child.stdin.write(`${[threadCount, tool, ...args].join('\t')}\n`)
    const { value } = await this.#lines.next()
    clearTimeout(timer)
    if (value === undefined)
      throw new Error(`${tool} failed or took more than ${limitSeconds} s:\n${this.#stderr}`)
    return value.split('\t')
  }
}

/** Runs one producer of librdkafka, through Confluent's Python client, with the same buffer size as Java's. */
export async function produceWithLibrdkafka(
  { bootstrap }: KafkaServer,
  load: ProduceLoad,
): Promise<ClientResult> {
  const properties = { ...producerProperties, 'queue.buffering.max.kbytes': 32 * 1024 }
  const program = new URL('librdkafka.py', import.meta.url).pathname
  const argument = JSON.stringify({ ...load, bootstrap, properties })
  const args = [`PYTHONPATH=${await confluentPython()}`, 'python3', program, argument]
  const { stdout } = await run('env', args, { limitSeconds, what: 'the librdkafka producer' })
  return JSON.parse(stdout) as ClientResult
}
