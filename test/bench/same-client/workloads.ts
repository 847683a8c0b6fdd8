/** The workloads of the broker-against-broker comparison, and how one of them is measured. */
import { statfs } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { setTimeout as pause } from 'node:timers/promises'
import { run } from '../child.ts'
import { type KafkaServer } from '../kafka/java.ts'
import { createTopic, deleteTopic } from '../kafka/topics.ts'
import { cpuSeconds, peakResidentMiB, writtenBytes } from '../proc.ts'
import { type ClientResult, type JavaTools, produceWithLibrdkafka } from './clients.ts'

export interface Workload {
  readonly name: string
  readonly title: string
  readonly client: 'java' | 'librdkafka'
  readonly producerCount: number
  readonly recordCount: number
  readonly recordBytes: number
  /** Absent for full speed. */
  readonly recordsPerSecond?: number
  /** Measures a consumer of the produced records instead of the producer. */
  readonly isConsume?: boolean
  /** Adds a consumer group at the tail, and measures the latency from the producer to it. */
  readonly hasTailGroup?: boolean
  /** Makes Kafka sync every append before it acknowledges it, as Sluice does by default. */
  readonly isSynced?: boolean
  /** Repeated for the warm-up. The other workloads run the same code of a broker at another rate. */
  readonly warmsUp?: boolean
  /** Gets half as many rounds. */
  readonly isLong?: boolean
}

const java = { client: 'java', producerCount: 1, recordBytes: 1024 } as const
const many = { ...java, producerCount: 50 } as const
const librdkafka = { ...java, client: 'librdkafka' } as const
const fullSpeed = { recordCount: 400_000 }
const fixedRate = { recordCount: 100_000, recordsPerSecond: 10_000 }
const lowRate = { recordCount: 6000, recordsPerSecond: 1000 }

export const workloads: readonly Workload[] = [
  { name: 'full', title: 'Java producer, full speed', ...java, ...fullSpeed, warmsUp: true },
  { name: 'rate', title: 'Java producer, 10,000 records/s', ...java, ...fixedRate, warmsUp: true },
  { name: 'low-rate', title: 'Java producer, 1,000 records/s', ...java, ...lowRate },
  {
    name: 'many-full',
    title: '50 Java producers, full speed',
    ...many,
    ...fullSpeed,
    warmsUp: true,
  },
  { name: 'many-rate', title: '50 Java producers, 10,000 records/s', ...many, ...fixedRate },
  {
    name: 'consume',
    title: 'Java consumer',
    ...java,
    ...fullSpeed,
    isConsume: true,
    warmsUp: true,
  },
  {
    name: 'tail',
    title: 'Java consumer group at the tail, 10,000 records/s',
    ...java,
    ...fixedRate,
    hasTailGroup: true,
  },
  // Three replicas of 3 GB exceed the dirty pages that Linux allows on a host with up to 32 GB of memory.
  {
    name: 'long',
    title: 'Java producer, full speed for 3 GB',
    ...java,
    recordCount: 3_000_000,
    isLong: true,
  },
  {
    name: 'fsync-full',
    title: 'Both with fsync, full speed',
    ...java,
    ...fullSpeed,
    isSynced: true,
  },
  {
    name: 'fsync-rate',
    title: 'Both with fsync, 10,000 records/s',
    ...java,
    ...fixedRate,
    isSynced: true,
  },
  { name: 'rdkafka-full', title: 'librdkafka, full speed', ...librdkafka, ...fullSpeed },
  { name: 'rdkafka-rate', title: 'librdkafka, 10,000 records/s', ...librdkafka, ...fixedRate },
]

export interface Sample extends ClientResult {
  /** The CPU time of all brokers together. */
  readonly cpuSecondsPerGB: number
  /** The peak of the largest broker. */
  readonly residentMiB: number
  /** The bytes written to disk during the run, per byte of record values. */
  readonly writeFactor: number
}

/**
 * How often a consumer reads the topic in one round. One pass takes a second and has a few hundred fetches, which is too
 * little to warm up either broker.
 */
const passCount = 6

let topicCount = 0

/** Runs a workload on a new topic with 6 partitions and 3 replicas. Unless `isSynced`, each broker keeps its default durability. */
export async function measure(
  server: KafkaServer,
  workload: Workload,
  tools: JavaTools,
): Promise<Sample> {
  const load = { ...workload, topic: `${workload.name}-${(topicCount += 1)}` }
  const { topic, recordCount, recordBytes, isConsume = false } = load
  const produce = async (): Promise<ClientResult> => {
    if (load.hasTailGroup === true) return tools.followTail(server, load)
    return load.client === 'java'
      ? tools.produce(server, load)
      : produceWithLibrdkafka(server, load)
  }
  await createTopic(server, topic, {
    replicas: 3,
    extraConfig: { 'file.delete.delay.ms': '1000' },
    ...(load.isSynced === true && { flush: 'ack' }),
  })
  const consume = async (): Promise<ClientResult> => {
    let seconds = 0
    for (let pass = 0; pass < passCount; pass++)
      seconds += recordCount / (await tools.consume(server, topic, recordCount)).recordsPerSecond
    return { recordsPerSecond: (passCount * recordCount) / seconds }
  }
  if (isConsume) await produce()
  await run('sync', [], { limitSeconds: 120, what: 'sync' })
  const peakMiB = peakResidentMiB(server.pids)
  const [before, writtenBefore] = [cpuSeconds(server.pids), writtenBytes()]
  const result = await (isConsume ? consume() : produce())
  const bytes = (isConsume ? passCount : 1) * recordCount * recordBytes
  const cpuSecondsPerGB = (cpuSeconds(server.pids) - before) / (bytes / 1e9)
  const writeFactor = (writtenBytes() - writtenBefore) / bytes
  const sample = { ...result, cpuSecondsPerGB, residentMiB: peakMiB(), writeFactor }
  await deleteTopic(server, topic)
  return sample
}

/**
 * Waits until the disk's free space stops growing. Sluice removes files gradually, and freeing space would delay the
 * fsyncs of the next run.
 */
export async function untilFilesRemoved(): Promise<void> {
  const freeMiB = async (): Promise<number> => {
    const { bavail, bsize } = await statfs(tmpdir())
    return (bavail * bsize) / 2 ** 20
  }
  for (let before = -Infinity, now = await freeMiB(); now > before + 4; now = await freeMiB()) {
    before = now
    await pause(2000) // Longer than `file.delete.delay.ms`.
  }
}
