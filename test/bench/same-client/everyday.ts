/** Everyday workloads of Kafka's Java client at its default settings, and the process that runs them (`Workload.java`). */
import { spawn } from 'node:child_process'
import { createInterface } from 'node:readline'
import { stopChild } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { javaArguments, type KafkaServer } from '../kafka/java.ts'

/** Records are keyed. A case with `topic` uses the records of that other case. */
export const everydayCases: Readonly<Record<string, string>> = {
  keyed: 'partitions=24 seconds=2',
  compressed: 'topic=keyed compression.type=lz4 seconds=2',
  services: 'partitions=24 producers=20 rate=1000 readers=1',
  'replay-small': 'topic=services replay=500',
  wide: 'partitions=300 producers=4 rate=4000 readers=1',
  'replay-wide': 'topic=wide replay=150',
  'fan-out': 'partitions=6 rate=1000 readers=12',
  'one-at-a-time': 'partitions=6 await=1 linger.ms=0 seconds=2',
  transactions: 'partitions=12 transaction=20 readers=1',
  large: 'partitions=6 bytes=900000 rate=30 readers=1 seconds=2',
  backlog: 'partitions=24 bytes=200 backlog=500000 rate=2000',
  tls: 'partitions=24 replicas=1 readers=1 seconds=2',
}

export interface WorkloadResult {
  /** Records per second. */
  readonly rate: number
  /** In ms, or 0 if the workload has no latency. */
  readonly p50: number
  readonly p99: number
  /** The brokers' CPU time per record, in µs. */
  readonly cpu: number
  readonly records: number
}

export interface WorkloadClient extends AsyncDisposable {
  /** `words` are `KEY=VALUE` pairs. The last value of a key counts. */
  readonly run: (server: KafkaServer, words: string) => Promise<WorkloadResult>
}

export async function startWorkloadClient(): Promise<WorkloadClient> {
  const program = new URL('../kafka/Workload.java', import.meta.url).pathname
  const child = spawn('java', ['-Xmx2g', ...(await javaArguments()), program], {
    stdio: ['pipe', 'pipe', 'inherit'],
  })
  const lines: AsyncIterator<string, undefined> = createInterface(child.stdout)[
    Symbol.asyncIterator
  ]()
  return {
    run: async ({ bootstrap, pids }, words) => {
      child.stdin.write(`bootstrap=${bootstrap} pids=${pids.join()} ${words}\n`)
      const { value = '{"error":"the Java client has exited"}' } = await lines.next()
      const result = JSON.parse(value) as WorkloadResult | { readonly error: string }
      if ('error' in result) throw new Error(`${words}: ${result.error}`)
      return result
    },
    [Symbol.asyncDispose]: registerCleanup(async () => stopChild(child)),
  }
}
