/**
 * Benchmarks the storage engine alone on real files. A closed loop keeps a fixed number of appends in flight, each a
 * view into a 1 MiB frame. Logs are chosen uniformly or by a Zipf distribution (s = 1). Old segments are deleted during
 * the run, so that a run of any length fits on the disk.
 *
 * `append.ts` starts this file as a child process, which is configured like a node. LOAD is an `AppendLoad` as JSON.
 *
 *     node append-process.ts DIRECTORY LOAD MILLISECONDS
 */
import { randomBytes } from 'node:crypto'
import { setTimeout as pause } from 'node:timers/promises'
import { prepareProcess, tuneV8 } from '../../../src/app/server/prepare-process.ts'
import { clusterId, epoch, nodeId, offset, partitionIndex, topicId } from '../../../src/base/id.ts'
import { settings as declarations, type Settings } from '../../../src/config/settings.ts'
import { encodeBatch } from '../../../src/protocol/core/record/batch-writer.ts'
import { stampBatch } from '../../../src/protocol/core/record/batch-header.ts'
import { levelStores } from '../../../src/host/leveldb/level-stores.ts'
import { useNativeCrc32c } from '../../../src/host/system/native-crc32c.ts'
import { systemClock } from '../../../src/host/system/system-clock.ts'
import { systemEntropy } from '../../../src/host/system/system-entropy.ts'
import { systemFileStore } from '../../../src/host/system/files/system-file-store.ts'
import { LogDirectory } from '../../../src/log/storage/log-directory.ts'
import { sizeOnlyPolicy } from '../../../src/log/storage/log-policy.ts'
import { type PartitionLog } from '../../../src/log/storage/partition-log.ts'
import { dataStorageSettings } from '../../../src/log/storage/storage-settings.ts'
import { Histogram } from '../load/histogram.ts'
import { type AppendLoad, type AppendResult } from './append.ts'

const defaults = Object.fromEntries(
  Object.entries(declarations).map(([key, { default: value }]) => [key, value]),
) as unknown as Settings

const mib = 1024 * 1024
const gib = 1024 * mib
const frameBytes = mib
/** The total size of all active segments. Sealed segments take the same amount again. */
const diskGib = 16
const intervalCount = 10
const warmUpMsMax = 10_000
const retentionIntervalMs = 1000

async function run(dataPath: string, appendLoad: AppendLoad, ms: number): Promise<AppendResult> {
  const { directory, logs } = await openLogs(dataPath, appendLoad)
  const loop = new ClosedLoop(appendLoad, logs)
  const stopRetention = new AbortController()
  const retention = runRetention(logs, stopRetention.signal)
  try {
    await pause(Math.min(warmUpMsMax, ms / 5))
    return await measure(loop, ms)
  } finally {
    await loop.stop()
    stopRetention.abort()
    await retention
    await directory.close()
  }
}

/** Deletes old segments one log at a time, as a broker does. Keeps the active segment and the newest sealed one. */
async function runRetention(logs: readonly PartitionLog[], signal: AbortSignal): Promise<void> {
  while (!signal.aborted) {
    await pause(retentionIntervalMs)
    for (const log of logs) {
      const oldest = log.segments().at(-2)
      if (oldest !== undefined && oldest.base > log.startOffset()) await log.startAt(oldest.base)
    }
  }
}

async function measure(loop: ClosedLoop, durationMs: number): Promise<AppendResult> {
  const cpu = process.cpuUsage()
  const startedAtMs = performance.now()
  loop.startMeasuring()
  const byTenth: number[] = []
  for (let interval = 0, before = 0; interval < intervalCount; interval++) {
    const intervalStartMs = performance.now()
    await pause(durationMs / intervalCount)
    byTenth.push((loop.bytes - before) / 1e3 / (performance.now() - intervalStartMs))
    before = loop.bytes
  }
  const { user, system } = process.cpuUsage(cpu)
  const megabytes = loop.bytes / 1e6
  return {
    megabytesPerSecond: (1000 * megabytes) / (performance.now() - startedAtMs),
    byTenth,
    latency: loop.latencies.percentiles(),
    histogram: loop.latencies.byPowerOfTwo(),
    cpuSecondsPerGigabyte: (user + system) / 1e3 / megabytes,
    residentMegabytes: process.memoryUsage.rss() / 1e6,
  }
}

async function openLogs(
  path: string,
  load: AppendLoad,
): Promise<{ readonly directory: LogDirectory; readonly logs: readonly PartitionLog[] }> {
  const ports = {
    clock: systemClock(),
    entropy: systemEntropy(),
    files: systemFileStore(),
    stores: levelStores({ writeBufferBytes: 16 * mib }),
    telemetry: {
      log: (level: string, event: string, fields?: unknown) => {
        if (level === 'error') process.stderr.write(`${event} ${JSON.stringify(fields)}\n`)
      },
    },
  }
  const owner = { path, clusterId: clusterId('b'.repeat(22)), nodeId: nodeId(1) }
  await LogDirectory.format({ ...ports, ...owner })
  const settings = dataStorageSettings(defaults)
  const policy = sizeOnlyPolicy(
    load.flush,
    Math.min(gib, Math.floor((diskGib * gib) / load.logCount)),
  )
  const directory = await LogDirectory.open({ ports, ...owner, settings })
  const logs = await Promise.all(
    Array.from({ length: load.logCount }, async (_, index) =>
      directory.createLog({
        topicId: topicId(String(index).padStart(22, 'b')),
        partition: partitionIndex(0),
        policy,
      }),
    ),
  )
  return { directory, logs }
}

/** Keeps a fixed number of appends in flight: each acknowledged append starts the next one. */
class ClosedLoop {
  readonly latencies = new Histogram()
  bytes = 0
  readonly #logs: readonly PartitionLog[]
  readonly #choice: AppendLoad['choice']
  readonly #template: Uint8Array
  readonly #loops: Promise<void>[]
  #frame = Buffer.alloc(0)
  #frameAt = 0
  #turn = 0
  #isMeasuring = false
  #isStopped = false

  constructor(load: AppendLoad, logs: readonly PartitionLog[]) {
    this.#logs = logs
    this.#choice = load.choice
    this.#template = encodeBatch({
      records: [{ value: randomBytes(load.batchBytes - 80), timestampMs: Date.now() }],
      baseOffset: offset(0),
      leaderEpoch: epoch(0),
    })
    this.#loops = Array.from({ length: load.outstanding }, async () => this.#run())
  }

  startMeasuring(): void {
    this.#isMeasuring = true
  }

  async stop(): Promise<void> {
    this.#isMeasuring = false
    this.#isStopped = true
    await Promise.all(this.#loops)
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const log = this.#logs[this.#choose()]
      if (log === undefined) return
      const startedAt = performance.now()
      await log.append(this.#batchFor(log))
      if (!this.#isMeasuring) continue
      this.bytes += this.#template.length
      this.latencies.record(performance.now() - startedAt)
    }
  }

  #choose(): number {
    const count = this.#logs.length
    if (this.#choice === 'uniform') return (this.#turn += 7) % count
    return Math.min(count - 1, Math.floor(Math.exp(Math.random() * Math.log(count + 1))) - 1)
  }

  #batchFor(log: PartitionLog): Uint8Array {
    const { length } = this.#template
    if (this.#frameAt + length > this.#frame.length) {
      this.#frame = Buffer.allocUnsafeSlow(Math.max(frameBytes, length))
      this.#frameAt = 0
    }
    const batch = this.#frame.subarray(this.#frameAt, this.#frameAt + length)
    this.#frameAt += length
    batch.set(this.#template)
    stampBatch(batch, 0, { baseOffset: log.endOffset(), leaderEpoch: epoch(0) })
    return batch
  }
}

prepareProcess()
tuneV8()
useNativeCrc32c()
const [path = '', load = '', durationMs = ''] = process.argv.slice(2)
const result = await run(path, JSON.parse(load) as AppendLoad, Number(durationMs))
process.stdout.write(JSON.stringify(result))
