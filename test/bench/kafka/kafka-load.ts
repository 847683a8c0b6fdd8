/** Runs Kafka's performance tools and parses their output into a `LoadResult`. */
import { rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type ChildResult } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { type Percentiles } from '../load/histogram.ts'
import { payloads } from '../load/payload.ts'
import { type LoadResult } from '../load/spec.ts'
import { cpuSeconds } from '../proc.ts'
import { type KafkaServer, kafkaTool } from './java.ts'

/** The source of a producer's values: the tool generates them, or loads them from a file at startup. */
export type PayloadSource = 'generator' | 'file'

const consumeTimeoutMs = 30_000

/** Runs `ProducerPerformance`. Without `recordsPerSecond` it is unthrottled. */
export async function producerPerformance(
  kafka: KafkaServer,
  options: {
    readonly topic: string
    readonly recordBytes: number
    readonly warmUpCount: number
    readonly recordCount: number
    readonly recordsPerSecond?: number
    readonly payload: PayloadSource
    readonly properties: readonly string[]
    readonly limitSeconds: number
  },
): Promise<LoadResult> {
  const payload =
    options.payload === 'file'
      ? ['--payload-file', await payloadFile(options.recordBytes)]
      : ['--record-size', String(options.recordBytes)]
  const count = Math.ceil(options.warmUpCount + options.recordCount)
  const result = await measured(kafka, async () =>
    kafkaTool(
      'ProducerPerformance',
      ['--bootstrap-server', kafka.bootstrap, '--topic', options.topic].concat(
        [
          '--num-records',
          String(count),
          '--warmup-records',
          String(Math.ceil(options.warmUpCount)),
        ],
        ['--throughput', String(options.recordsPerSecond ?? -1), ...payload],
        ['--command-property', ...options.properties],
      ),
      options.limitSeconds,
    ),
  )
  // The last line reports the steady state, which excludes the warm-up records.
  const { recordsPerSecond, ...latency } = parseProducerLine(lastLineOf(result))
  return {
    ...costs(result, options.recordCount / recordsPerSecond),
    recordsPerSecond,
    latency: { count: options.recordCount, ...latency },
  }
}

/** Parses a summary line of `ProducerPerformance`. */
export function parseProducerLine(
  line: string,
): Omit<Percentiles, 'count'> & { readonly recordsPerSecond: number } {
  const numbers = [...line.matchAll(/([\d.]+) (records\/sec|ms (?:avg|max|[\d.]+th))/g)]
  const value = (unit: string): number =>
    Number(numbers.find(([, , name]) => name === unit)?.[1] ?? Number.NaN)
  const recordsPerSecond = value('records/sec')
  if (!Number.isFinite(recordsPerSecond)) throw new Error(`ProducerPerformance printed ${line}`)
  return {
    recordsPerSecond,
    meanMs: value('ms avg'),
    p50Ms: value('ms 50th'),
    p99Ms: value('ms 99th'),
    p999Ms: value('ms 99.9th'),
    maxMs: value('ms max'),
  }
}

function lastLineOf({ stdout }: ChildResult): string {
  return stdout.trimEnd().split('\n').at(-1) ?? ''
}

/** Runs `ConsumerPerformance`. The rate covers fetching only, and excludes the time to join the group. */
export async function consumerPerformance(
  kafka: KafkaServer,
  topic: string,
  recordCount: number,
): Promise<LoadResult> {
  const result = await measured(kafka, async () =>
    kafkaTool(
      'ConsumerPerformance',
      ['--bootstrap-server', kafka.bootstrap, '--topic', topic].concat(
        ['--num-records', String(recordCount), '--timeout', String(consumeTimeoutMs)],
        ['--hide-header'],
      ),
      120,
    ),
  )
  const { fetchMs, recordsPerSecond } = parseConsumerLine(lastLineOf(result), recordCount)
  return { ...costs(result, fetchMs / 1000), recordsPerSecond }
}

/** Parses the summary line of `ConsumerPerformance`. Throws if it read fewer than `recordCount` records. */
export function parseConsumerLine(
  line: string,
  recordCount: number,
): { readonly fetchMs: number; readonly recordsPerSecond: number } {
  const fields = line.split(',').map((field) => Number(field.trim()))
  const [count, fetchMs, recordsPerSecond] = [fields[4], fields[7], fields[9]]
  if (
    count === undefined ||
    count < recordCount ||
    fetchMs === undefined ||
    recordsPerSecond === undefined
  )
    throw new Error(`ConsumerPerformance printed ${line}`)
  return { fetchMs, recordsPerSecond }
}

/** Runs `EndToEndLatency`, which sends one record at a time. */
export async function endToEndLatency(
  kafka: KafkaServer,
  options: { readonly topic: string; readonly recordBytes: number; readonly recordCount: number },
): Promise<LoadResult> {
  const { topic, recordBytes, recordCount } = options
  const result = await measured(kafka, async () =>
    kafkaTool(
      'EndToEndLatency',
      [kafka.bootstrap, topic, String(recordCount), 'all', String(recordBytes)],
      120,
    ),
  )
  const meanMs = Number(/Avg latency: ([\d.]+) ms/.exec(result.stdout)?.[1] ?? Number.NaN)
  const [p50Ms, p99Ms, p999Ms] = [
    ...(/Percentiles: 50th = (\d+), 99th = (\d+), 99.9th = (\d+)/.exec(result.stdout) ?? []),
  ]
    .slice(1)
    .map(Number)
  if (!Number.isFinite(meanMs)) throw new Error(`EndToEndLatency printed ${result.stdout}`)
  const latency: Percentiles = {
    count: recordCount,
    meanMs,
    p50Ms: p50Ms ?? Number.NaN,
    p99Ms: p99Ms ?? Number.NaN,
    p999Ms: p999Ms ?? Number.NaN,
    maxMs: Number.NaN,
  }
  return {
    ...costs(result, (meanMs * recordCount) / 1000),
    recordsPerSecond: 1000 / meanMs,
    latency,
  }
}

interface Measured extends ChildResult {
  readonly brokerCpuSeconds: number
}

/** Measures broker CPU time over the tool's entire run, because the tool does not report when its warm-up ends. */
async function measured(kafka: KafkaServer, work: () => Promise<ChildResult>): Promise<Measured> {
  const before = cpuSeconds(kafka.pids)
  const result = await work()
  return { ...result, brokerCpuSeconds: cpuSeconds(kafka.pids) - before }
}

function costs(result: Measured, seconds: number): Omit<LoadResult, 'recordsPerSecond'> {
  const { brokerCpuSeconds, cpuSeconds: clientCpuSeconds } = result
  return {
    seconds,
    clientCpuSeconds,
    brokerCpuSeconds,
    clientRssMiB: Number.NaN,
    brokerRssMiB: Number.NaN,
  }
}

const files = new Map<number, string>()

/** Writes the same kind of values that Sluice's load generator sends, one per line. The file is removed on exit. */
export async function payloadFile(recordBytes: number): Promise<string> {
  const cached = files.get(recordBytes)
  if (cached !== undefined) return cached
  const path = join(tmpdir(), `sluice-bench-payload-${process.pid}-${recordBytes}`)
  registerCleanup(async () => rm(path, { force: true }))
  await writeFile(path, Buffer.concat(payloads(recordBytes).flatMap((value) => [value, newline])))
  files.set(recordBytes, path)
  return path
}

const newline = Buffer.from('\n')
