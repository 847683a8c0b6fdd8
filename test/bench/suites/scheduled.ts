/**
 * Benchmarks scheduled records on one broker: the memory needed for a million pending records, delivery lateness under
 * that load and after `kill -9`, and the throughput when many records are due at the same time.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { Client, serde, topic } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster, type TemporaryCluster } from '../../processes/temporary-cluster.ts'
import { fill } from '../cases/sluice-side.ts'
import { Histogram } from '../load/histogram.ts'
import { anonymousMiB, cpuSeconds } from '../proc.ts'
import { type Row, type Suite } from '../row.ts'

const dayMs = 86_400_000
const value = new Uint8Array(100)
const chunkCount = 5000
const probeCount = 300
/** Four times as many pending records may use at most this factor more memory. */
const memoryGrowthMax = 1.25
/** Each record's value is its due time. */
const probes = topic('probes', { value: serde.json<number>() })

export const later: Suite = async ({ isQuick }) => {
  const count = isQuick ? 100_000 : 1_000_000
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  await using client = new Client({ bootstrap: running.bootstrap })
  for (const name of ['waiting', 'plain', 'burst', probes.name])
    await client.admin.createTopic(name, { partitions: 6 })
  const inADayOrTwo = (): number => Date.now() + Math.round(dayMs * (1 + Math.random()))
  const schedulePending = async (fraction: number): Promise<void> =>
    send(client, { name: 'waiting', count: fraction * count, deliverAtMs: inADayOrTwo })
  await schedulePending(0.25)
  const first = await heapRow(running, `${count / 4} waiting`)
  const rows = [
    ...(await rateRows(running, { name: 'taken', count: 0.75 * count }, async () =>
      schedulePending(0.75),
    )),
    await residentRow(running, `${count} just scheduled`),
    first,
    { ...(await heapRow(running, `${count} waiting`)), atMost: memoryGrowthMax * first.value },
    ...(await latenessRows(client)),
    await restartRow(running, client),
    { ...(await residentRow(running, `${count} waiting, after the restart`)), atMost: 200 },
  ]
  await fill(client, 'plain', { recordBytes: 1024 }, count)
  rows.push(await residentRow(running, `then ${count} plain records of 1 KiB`))
  return [...rows, ...(await burstRows(running, client, count / 10))]
}

async function send(
  client: Client,
  options: { readonly name: string; readonly count: number; readonly deliverAtMs: () => number },
): Promise<void> {
  await using producer = client.producer()
  for (let sentCount = 0; sentCount < options.count; sentCount += chunkCount) {
    const chunk = Array.from({ length: chunkCount }, () => ({
      value,
      deliverAtMs: options.deliverAtMs(),
    }))
    await producer.sendMany(options.name, chunk)
  }
}

async function latenessRows(client: Client): Promise<readonly Row[]> {
  await using producer = client.producer()
  await using consumer = client.consumer({ from: 'earliest' })
  const firstMs = Date.now() + 2000
  const times = Array.from({ length: probeCount }, (_, index) => firstMs + 17 * index)
  await producer.sendMany(
    probes,
    times.map((atMs) => ({ value: atMs, deliverAtMs: atMs })),
  )
  const lateness = new Histogram()
  let seenCount = 0
  for await (const record of consumer.subscribe(probes)) {
    lateness.record(Date.now() - record.value)
    if (++seenCount === probeCount) break
  }
  const plain = new Histogram()
  const arriving = consumer.subscribe(probes)
  for (let left = probeCount / 3; left > 0; left--) {
    const sentAtMs = performance.now()
    await Promise.all([producer.send(probes, { value: 0 }), arriving.next()])
    plain.record(performance.now() - sentAtMs)
  }
  return [
    {
      name: 'later: end-to-end latency of a plain record, p50',
      value: plain.at(0.5),
      unit: 'ms',
    },
    { name: 'later: from due time to consumer, p50', value: lateness.at(0.5), unit: 'ms' },
    {
      name: 'later: from due time to consumer, p99',
      value: lateness.at(0.99),
      unit: 'ms',
      atMost: 100,
    },
  ]
}

/** One record per partition becomes due while the broker is down. */
async function restartRow({ cluster }: TemporaryCluster, client: Client): Promise<Row> {
  const before = await endOf(client, probes.name)
  await using producer = client.producer()
  await producer.sendMany(
    probes,
    Array.from({ length: 6 }, () => ({ value: 0, delayMs: 1000 })),
  )
  await producer.flush()
  await cluster.kill(1)
  await pause(1000)
  await cluster.start(1)
  const startedAtMs = performance.now()
  await untilEnd(client, probes.name, before + 6)
  const name = 'later: from the restart after kill -9 until overdue records are delivered'
  return { name, value: performance.now() - startedAtMs, unit: 'ms', atMost: 3000 }
}

async function burstRows(
  running: TemporaryCluster,
  client: Client,
  count: number,
): Promise<readonly Row[]> {
  const atMs = Date.now() + 1000 + count / 10
  await send(client, { name: 'burst', count, deliverAtMs: () => atMs })
  await client.admin.scheduled.counts()
  if (Date.now() > atMs) throw new Error('The burst was due before all of it was sent.')
  await pause(atMs - Date.now())
  const name = `delivered, ${count} due at once`
  return rateRows(running, { name, count }, async () => untilEnd(client, 'burst', count))
}

async function rateRows(
  running: TemporaryCluster,
  { name, count }: { readonly name: string; readonly count: number },
  work: () => Promise<void>,
): Promise<readonly Row[]> {
  const pids = [await pidOf(running)]
  const [startedAtMs, cpuBefore] = [performance.now(), cpuSeconds(pids)]
  await work()
  const perSecond = (count * 1000) / (performance.now() - startedAtMs)
  const cpuMicros = ((cpuSeconds(pids) - cpuBefore) * 1e6) / count
  return [
    { name: `later: ${name}`, value: perSecond, unit: 'rec/s' },
    { name: `later: ${name}, broker CPU per record`, value: cpuMicros, unit: 'µs' },
  ]
}

/** RSS includes garbage that V8 has not yet collected, and freed memory that `malloc` retains. */
async function residentRow(running: TemporaryCluster, name: string): Promise<Row> {
  const megabytes = (anonymousMiB(await pidOf(running)) * 2 ** 20) / 1e6
  return { name: `later: resident without mapped files, ${name}`, value: megabytes, unit: 'MB' }
}

/** Measures live objects and buffers. Requesting a heap snapshot forces a full garbage collection first. */
async function heapRow({ cluster }: TemporaryCluster, name: string): Promise<Row> {
  const address = `http://${(await cluster.status()).nodes[0]?.http ?? ''}`
  await (await fetch(`${address}/debug/heap`)).arrayBuffer()
  const metrics = await (await fetch(`${address}/metrics`)).text()
  const sizes = metrics.matchAll(/^nodejs_(?:heap_size_used|external_memory)_bytes\S* (\d+)/gm)
  const bytes = [...sizes].reduce((sum, [, size]) => sum + Number(size), 0)
  return { name: `later: in use, ${name}`, value: bytes / 1e6, unit: 'MB' }
}

async function pidOf({ cluster }: TemporaryCluster): Promise<number> {
  return (await cluster.status()).nodes[0]?.pid ?? NaN
}

async function endOf({ admin }: Client, name: string): Promise<number> {
  const ends = await admin.listOffsets(name, { type: 'latest' })
  return ends.reduce((sum, { offset = 0 }) => sum + offset, 0)
}

async function untilEnd(client: Client, name: string, end: number): Promise<void> {
  while ((await endOf(client, name)) < end) await pause(20)
}
