/** Fills one broker with keyed records of 1 kB in 200 partitions, and measures at each size what could grow with it. */
import { readFileSync } from 'node:fs'
import { startTemporaryCluster } from '../../../processes/temporary-cluster.ts'
import { afterSync, rowOf } from '../../alternate.ts'
import { run } from '../../child.ts'
import { registerCleanup } from '../../cleanup.ts'
import { type KafkaServer } from '../../kafka/java.ts'
import { KafkaCluster } from '../../kafka/kafka-cluster.ts'
import { residentMiB } from '../../proc.ts'
import { type Row, type Suite } from '../../row.ts'
import { startWorkloadClient, type WorkloadResult } from '../../same-client/everyday.ts'

const settings = ['log.retention.check.interval.ms=2000']
const expiring = 'topic:retention.ms=4000 topic:segment.ms=2000 topic:file.delete.delay.ms=1000'
/** 20 MB/s, of which nine tenths expire after a few seconds. */
const atRetention = 'topic=expiring tenth=kept rate=20000 linger.ms=50'

/** The brokers run one after the other, so that only one needs the disk space. */
export function aged(gigabytes: readonly number[], withKafka: boolean): Suite {
  return async ({ isQuick }) => {
    const plan = { gigabytes: gigabytes.toSorted((a, b) => a - b), seconds: isQuick ? 2 : 24 }
    const running = await startTemporaryCluster({ nodeCount: 1, set: settings })
    const stop = registerCleanup(async () => running[Symbol.asyncDispose]())
    const pids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
    const ours = await measure({ bootstrap: running.bootstrap, pids }, running.dir, plan)
    await stop()
    if (!withKafka) return ours
    const kafka = await KafkaCluster.start(1, settings)
    const theirs = await measure(kafka, kafka.logDirs.join(), plan)
    await kafka.close()
    return ours.map((row, at) =>
      rowOf(row, [{ ours: row.value, theirs: theirs[at]?.value ?? NaN }]),
    )
  }
}

async function measure(
  server: KafkaServer,
  directory: string,
  { gigabytes, seconds }: { readonly gigabytes: readonly number[]; readonly seconds: number },
): Promise<readonly Row[]> {
  await using client = await startWorkloadClient()
  const load = async (words: string): Promise<WorkloadResult> =>
    client.run(server, `replicas=1 bytes=1000 ${words}`)
  const [pid = 0] = server.pids
  const writtenBytes = (): number =>
    Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
  await load('create=1 topic=kept partitions=200')
  await load(`create=1 topic=expiring partitions=50 ${expiring}`)
  const rows: Row[] = []
  let cpuMax: number | undefined
  for (const [index, size] of gigabytes.entries()) {
    const add = (name: string, value: number, unit: string, atMost?: number): void => {
      process.stderr.write(`  ${size} GB: ${name}: ${value.toFixed(2)} ${unit}\n`)
      rows.push({
        name: `${size} GB: ${name}`,
        value,
        unit,
        isLowerBetter: unit !== 'MB/s',
        ...(atMost !== undefined && { atMost }),
      })
    }
    const recordCount = Math.round((size - (gigabytes[index - 1] ?? 0)) * 1e6)
    const before = writtenBytes()
    const startMs = performance.now()
    for (let left = recordCount; left > 0; left -= 1e6)
      await load(`topic=kept count=${Math.min(left, 1e6)}`)
    add('fill', recordCount / (performance.now() - startMs), 'MB/s')
    add(
      'disk writes of the fill',
      (writtenBytes() - before) / recordCount / 1000,
      'bytes/byte',
      1.4,
    )
    await afterSync(async () => evict(directory))
    const readsBefore = await diskReads(directory)
    const { records, rate } = await load('topic=kept replay=100000000 assigned=10 seconds=0')
    add('cold read of ten partitions', rate / 1000, 'MB/s')
    add(
      'disk reads of that',
      ((await diskReads(directory)) - readsBefore) / (records / 1000),
      'per MB',
      5,
    )
    await load(`${atRetention} seconds=${seconds / 2}`)
    const { cpu } = await load(`${atRetention} seconds=${seconds}`)
    add('broker CPU at a retention limit', cpu, 'µs/record', cpuMax)
    cpuMax ??= 1.1 * cpu
    add('memory', residentMiB(pid), 'MiB', 429)
  }
  return rows
}

/** Drops a directory's files from the page cache. A file may be deleted meanwhile. */
async function evict(directory: string): Promise<void> {
  const script = String.raw`find "$0" -type f -size +8k -exec dd if={} iflag=nocache count=0 status=none \; ; true`
  await run('bash', ['-c', script, directory], { limitSeconds: 300, what: 'evicting files' })
}

async function diskReads(directory: string): Promise<number> {
  const { stdout } = await run('stat', ['-c', '%Hd:%Ld', directory], {
    limitSeconds: 10,
    what: 'stat',
  })
  return Number.parseInt(readFileSync(`/sys/dev/block/${stdout.trim()}/stat`, 'utf8'))
}
