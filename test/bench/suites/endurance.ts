/**
 * Measures the longest stall in three long runs of `--minutes` each. In the first, a broker receives records at a fixed
 * rate during retention and compaction. In the other two, the storage engine alone appends small batches to 1,000 logs,
 * chosen uniformly and then by a Zipf distribution.
 *
 * The baseline is the longest synced write to a plain file on the same disk during the run. Histograms go to stderr.
 */
import { constants } from 'node:fs'
import { mkdtemp, open, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Client } from '../../../src/app/sdk/index.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'
import { runLoad } from '../cases/sluice-side.ts'
import { type AppendLoad, runAppends } from '../engine/append.ts'
import { registerCleanup } from '../cleanup.ts'
import { type LoadResult, type Work } from '../load/spec.ts'
import { type Row, type Suite } from '../row.ts'

const quickMinutes = 0.05
const mib = 1024 * 1024
const probeBytes = 4096
const probeIntervalMs = 20
const quietMs = 5000
const quietWriteMsMax = 50
const quietAttemptsMax = 24
const rate = { type: 'rate', recordBytes: 1024 } as const
/** Both topics are loaded concurrently. Their segments are small, so there is always one to delete or compact. */
const topics: readonly {
  readonly name: string
  readonly config: Readonly<Record<string, string>>
  readonly work: Work
}[] = [
  {
    name: 'retained',
    config: { 'retention.bytes': String(64 * mib), 'segment.bytes': String(8 * mib) },
    work: { ...rate, recordsPerSecond: 10_000 },
  },
  {
    name: 'compacted',
    config: { 'cleanup.policy': 'compact', 'segment.bytes': String(8 * mib) },
    work: { ...rate, recordsPerSecond: 5000, keyCount: 20_000 },
  },
]

/** Creates the suite. Each of its parts runs for `minutes`. */
export function endurance(minutes: number): Suite {
  return async ({ isQuick }) => {
    const durationMs = (isQuick ? quickMinutes : minutes) * 60_000
    const rows: Row[] = [
      ...(await withProbe(async () => brokerWithMaintenance(durationMs), !isQuick)),
    ]
    for (const choice of ['uniform', 'zipf'] as const) {
      rows.push(...(await withProbe(async () => manyLogs(choice, durationMs), !isQuick)))
    }
    return rows
  }
}

/** Runs one part once the disk is quiet. The longest synced write to a probe file is the baseline of its stalls. */
async function withProbe(
  part: () => Promise<readonly Row[]>,
  mayWait: boolean,
): Promise<readonly Row[]> {
  const directory = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = registerCleanup(async () => rm(directory, { recursive: true, force: true }))
  const probe = join(directory, 'probe')
  if (mayWait) await untilDiskIsQuiet(probe)
  const stopProbe = new AbortController()
  const probing = longestWriteMs(probe, stopProbe.signal)
  try {
    const rows = await part()
    stopProbe.abort()
    const baseline = await probing
    printLine(`longest synced write to a plain file during the run: ${Math.round(baseline)} ms`)
    return rows.map((row) => (row.unit === 'ms' ? { ...row, baseline } : row))
  } finally {
    stopProbe.abort()
    await probing
    await remove()
  }
}

/**
 * Waits until the disk is quiet. It may stall for half a minute after gigabytes were written or deleted, which would
 * distort the next measurement.
 */
async function untilDiskIsQuiet(path: string): Promise<void> {
  for (let left = quietAttemptsMax; left > 0; left--)
    if ((await longestWriteMs(path, AbortSignal.timeout(quietMs))) < quietWriteMsMax) return
}

async function longestWriteMs(path: string, signal: AbortSignal): Promise<number> {
  const flags = constants.O_CREAT | constants.O_RDWR | constants.O_DSYNC
  await using file = await open(path, flags)
  const bytes = Buffer.alloc(probeBytes)
  let longestMs = 0
  while (!signal.aborted) {
    const startedAtMs = performance.now()
    await file.write(bytes, 0, probeBytes, 0)
    longestMs = Math.max(longestMs, performance.now() - startedAtMs)
    await pause(probeIntervalMs)
  }
  return longestMs
}

async function manyLogs(choice: AppendLoad['choice'], durationMs: number): Promise<readonly Row[]> {
  const name = `endurance: 1000 logs x 2 KiB, ack, ${choice}`
  const load = { name, logCount: 1000, batchBytes: 2048, outstanding: 256, flush: 'ack' } as const
  const { megabytesPerSecond, byTenth, latency, histogram } = await runAppends(
    { ...load, choice },
    durationMs,
  )
  printLine(`${name}, MB/s by tenths: ${byTenth.map(Math.round).join(' ')}`)
  printHistogram(name, histogram)
  return [
    { name, value: megabytesPerSecond, unit: 'MB/s', atLeast: 150 },
    {
      name: `${name}, last tenth vs first`,
      value: last(byTenth),
      unit: 'MB/s',
      baseline: byTenth[0] ?? Number.NaN,
    },
    {
      name: `${name}, longest stall`,
      value: latency.maxMs,
      unit: 'ms',
      atMost: 150,
    },
  ]
}

async function brokerWithMaintenance(durationMs: number): Promise<readonly Row[]> {
  await using running = await startTemporaryCluster({ nodeCount: 1 })
  const { bootstrap, status } = running
  await using client = new Client({ bootstrap })
  for (const { name, config } of topics) {
    await client.admin.createTopic(name, { partitions: 6, config: { flush: 'ack', ...config } })
  }
  const brokerPids = status.nodes.flatMap(({ pid }) => pid ?? [])
  const spec = { bootstrap, brokerPids, warmUpSeconds: 2, seconds: durationMs / 1000 }
  const results = await Promise.all(
    topics.map(async ({ name, work }) => ({
      name,
      result: await runLoad({ ...spec, topic: name, work }),
    })),
  )
  return results.map(({ name, result }) => {
    const title = `endurance: ${name} topic at a fixed rate, longest stall`
    printHistogram(title, result.histogram ?? [])
    return { name: title, value: result.latency?.maxMs ?? Number.NaN, unit: 'ms', atMost: 100 }
  })
}

function printHistogram(name: string, buckets: NonNullable<LoadResult['histogram']>): void {
  const cells = buckets.map(({ atMostMs, count }) => `≤${atMostMs}: ${count}`)
  printLine(`${name}, latency histogram in ms: ${cells.join('  ')}`)
}

function printLine(line: string): void {
  process.stderr.write(`  ${line}\n`)
}

function last(values: readonly number[]): number {
  return values.at(-1) ?? Number.NaN
}
