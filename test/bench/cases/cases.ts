/**
 * The standard benchmark workloads, each with its target ratio over Apache Kafka.
 *
 * `tuned` means batches of 128 KiB and a linger of 5 ms on both sides. Otherwise each client uses its defaults.
 * `flush: 'ack'` means that both brokers fsync before they acknowledge.
 */
import { type transfers } from '../floor/transfers.ts'
import { type Work } from '../load/spec.ts'

/** A metric by which a case is compared. For latencies, lower is better. */
export type MetricName = 'rate' | 'mean' | 'p50' | 'p99'

/** One workload. `--against COMMIT` passes it to the harness of an earlier release, so keep the field names. */
export interface Case {
  readonly name: string
  readonly suite: 'produce' | 'consume' | 'latency'
  readonly title: string
  readonly nodeCount: 1 | 3
  readonly partitionCount: number
  readonly flush: 'ack' | 'interval'
  readonly work: Exclude<Work, { type: 'connect' | 'chunks' | 'queue' }>
  readonly isTuned?: boolean
  /** The metrics to compare, each with its target ratio. */
  readonly goals: Partial<Readonly<Record<MetricName, number>>>
  /** Absolute limits for Sluice, independent of the baseline's result. */
  readonly limits?: { readonly p99AtMostMs: number; readonly rateAtLeast: number }
  /** An initial estimate of Kafka's records per second. The warm-up replaces it with a measured rate. */
  readonly guess: number
}

/** Returns the raw transfer of the `floor` suite that moves the same bytes. Latency cases have none. */
export function floorOf({ work, nodeCount, flush }: Case): keyof typeof transfers | undefined {
  if (work.type === 'consume') return 'grpc-js and files, one node, reading'
  if (work.type !== 'produce') return undefined
  if (nodeCount === 1)
    return `grpc-js and files, one node, ${flush === 'ack' ? 'fsync' : 'page cache'}`
  return `grpc-js and files, three nodes, ${flush === 'ack' ? 'fsync' : 'page cache'}`
}

const kib = 1024
const produce = (recordBytes: number, call: 'send-many' | 'send' = 'send-many'): Case['work'] => ({
  type: 'produce',
  recordBytes,
  call,
})
const oneNode = { suite: 'produce', nodeCount: 1, partitionCount: 6 } as const
const threeNodes = { suite: 'produce', nodeCount: 3, partitionCount: 6 } as const
const latency = { suite: 'latency', flush: 'ack', nodeCount: 3, partitionCount: 6 } as const

function consume(name: string, title: string, recordBytes: number, options: ConsumeOptions): Case {
  return {
    name,
    suite: 'consume',
    title,
    nodeCount: 1,
    partitionCount: 6,
    flush: 'interval',
    work: { type: 'consume', recordBytes, recordCount: options.recordCount },
    goals: { rate: options.goal },
    guess: options.guess,
  }
}

interface ConsumeOptions {
  readonly recordCount: number
  readonly goal: number
  readonly guess: number
}

function endToEnd(
  name: string,
  title: string,
  options: Pick<Case, 'nodeCount' | 'flush'> & { readonly goal: number },
): Case {
  const { goal, ...cluster } = options
  return {
    name,
    suite: 'latency',
    title,
    ...cluster,
    partitionCount: 1,
    work: { type: 'end-to-end', recordBytes: kib, recordCount: 5000 },
    goals: { mean: goal },
    guess: 1000,
  }
}

/** All cases, in execution order. */
export const cases: readonly Case[] = [
  {
    ...oneNode,
    name: 'cache-100b',
    title: 'RF1, page cache, 100 B, tuned',
    flush: 'interval',
    work: produce(100),
    isTuned: true,
    goals: { rate: 2.5 },
    guess: 900_000,
  },
  {
    ...oneNode,
    name: 'cache-1k',
    title: 'RF1, page cache, 1 KiB, tuned',
    flush: 'interval',
    work: produce(kib),
    isTuned: true,
    goals: { rate: 1.8 },
    guess: 180_000,
  },
  {
    ...oneNode,
    name: 'fsync-1k',
    title: 'RF1, fsync before ack, 1 KiB, tuned',
    flush: 'ack',
    work: produce(kib),
    isTuned: true,
    goals: { rate: 2.5 },
    guess: 90_000,
  },
  {
    ...oneNode,
    name: 'fsync-1k-default',
    title: 'RF1, fsync before ack, 1 KiB, default',
    flush: 'ack',
    work: produce(kib),
    goals: { rate: 15 },
    guess: 14_000,
  },
  {
    ...oneNode,
    name: 'fsync-100b-default',
    title: 'RF1, fsync before ack, 100 B, default',
    flush: 'ack',
    work: produce(100),
    goals: { rate: 8 },
    guess: 150_000,
  },
  {
    ...oneNode,
    name: 'cache-100b-send',
    title: 'RF1, page cache, 100 B, one promise a record',
    flush: 'interval',
    work: produce(100, 'send'),
    isTuned: true,
    goals: { rate: 1.2 },
    guess: 900_000,
  },
  consume('consume-1k', 'consume 1 KiB, one consumer, page cache', kib, {
    recordCount: 3_000_000,
    goal: 1,
    guess: 180_000,
  }),
  consume('consume-100b', 'consume 100 B, one consumer, page cache', 100, {
    recordCount: 20_000_000,
    goal: 1.3,
    guess: 900_000,
  }),
  endToEnd('end-to-end-rf1', 'end to end, one at a time, RF1, page cache', {
    nodeCount: 1,
    flush: 'interval',
    goal: 2,
  }),
  {
    ...threeNodes,
    name: 'rf3-cache-1k',
    title: 'RF3, acks=all, page cache, 1 KiB, tuned',
    flush: 'interval',
    work: produce(kib),
    isTuned: true,
    goals: { rate: 1.4 },
    guess: 80_000,
  },
  {
    ...threeNodes,
    name: 'rf3-cache-1k-default',
    title: 'RF3, acks=all, page cache, 1 KiB, default',
    flush: 'interval',
    work: produce(kib),
    goals: { rate: 4 },
    guess: 25_000,
  },
  {
    ...threeNodes,
    name: 'rf3-fsync-1k',
    title: 'RF3, acks=all, fsync before ack, 1 KiB, tuned',
    flush: 'ack',
    work: produce(kib),
    isTuned: true,
    goals: { rate: 2 },
    guess: 50_000,
  },
  endToEnd('end-to-end-rf3', 'end to end, one at a time, RF3, page cache', {
    nodeCount: 3,
    flush: 'interval',
    goal: 1.8,
  }),
  endToEnd('end-to-end-rf3-fsync', 'end to end, one at a time, RF3, fsync', {
    nodeCount: 3,
    flush: 'ack',
    goal: 1.8,
  }),
  {
    ...latency,
    name: 'rf3-fsync-5000',
    title: 'RF3, fsync, 1 KiB at 5 000 rec/s',
    work: { type: 'rate', recordBytes: kib, recordsPerSecond: 5000 },
    goals: { p50: 1.6, p99: 1.4 },
    guess: 5000,
  },
  {
    ...latency,
    name: 'rf3-fsync-20000',
    title: 'RF3, fsync, 1 KiB at 20 000 rec/s',
    work: { type: 'rate', recordBytes: kib, recordsPerSecond: 20_000 },
    goals: { rate: 1, p99: 1 },
    limits: { p99AtMostMs: 25, rateAtLeast: 19_800 },
    guess: 12_000,
  },
]

function rate(nodeCount: 1 | 3, flush: 'ack' | 'interval', recordsPerSecond: number): Case {
  return {
    name: `rf${nodeCount}-${flush}-${recordsPerSecond}`,
    suite: 'latency',
    title: `RF${nodeCount}, ${flush === 'ack' ? 'fsync' : 'page cache'}, 1 KiB at ${recordsPerSecond} rec/s`,
    nodeCount,
    flush,
    partitionCount: 6,
    work: { type: 'rate', recordBytes: kib, recordsPerSecond },
    goals: {},
    guess: recordsPerSecond,
  }
}

/** Additional fixed-rate latency cases that are measured for Sluice only. */
export const standaloneRates: readonly Case[] = [
  rate(1, 'interval', 1000),
  rate(1, 'interval', 20_000),
  rate(1, 'ack', 5000),
  rate(3, 'interval', 5000),
  rate(3, 'ack', 1000),
]
