/** Runs an append workload on the storage engine alone, in a child process with a temporary directory. */
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type FlushMode } from '../../../src/log/storage/log-policy.ts'
import { run } from '../child.ts'
import { registerCleanup } from '../cleanup.ts'
import { type Percentiles } from '../load/histogram.ts'
import { type LoadResult } from '../load/spec.ts'
import { fillPageCache } from '../page-cache.ts'

export interface AppendLoad {
  readonly name: string
  readonly logCount: number
  readonly batchBytes: number
  readonly outstanding: number
  readonly flush: FlushMode
  readonly choice: 'uniform' | 'zipf'
}

export interface AppendResult {
  readonly megabytesPerSecond: number
  /** MB/s in each tenth of the run. This reveals a gradual slowdown. */
  readonly byTenth: readonly number[]
  readonly latency: Percentiles
  readonly histogram: NonNullable<LoadResult['histogram']>
  readonly cpuSecondsPerGigabyte: number
  readonly residentMegabytes: number
}

const program = new URL('./append-process.ts', import.meta.url).pathname
/** Shorter runs are smoke tests and do not fill the page cache first. */
const fullRunMsMin = 10_000
/** The time allowed for creating 1,000 logs, warming up and closing. */
const extraSeconds = 120

/** Runs a workload after a warm-up of one fifth of its duration, at most 10 s. */
export async function runAppends(load: AppendLoad, durationMs: number): Promise<AppendResult> {
  const parent = await mkdtemp(join(tmpdir(), 'sluice-bench-'))
  const remove = registerCleanup(async () => rm(parent, { recursive: true, force: true }))
  try {
    if (durationMs >= fullRunMsMin) await fillPageCache(join(parent, 'holes'))
    const args = [program, join(parent, 'data'), JSON.stringify(load), String(durationMs)]
    const limitSeconds = durationMs / 1000 + extraSeconds
    const { stdout, stderr } = await run(process.execPath, args, { limitSeconds, what: load.name })
    process.stderr.write(stderr)
    return JSON.parse(stdout) as AppendResult
  } finally {
    await remove()
  }
}
