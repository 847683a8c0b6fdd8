/** Measures the floor of a case: a raw transfer of the same kind without a broker, run immediately after the case. */
import { run } from '../child.ts'
import { measureTransfer, transfers } from '../floor/transfers.ts'
import { type LoadResult } from '../load/spec.ts'
import { median, type Row } from '../row.ts'
import { type Case, floorOf } from './cases.ts'

/** A run of a case, and its floor in bytes per second. `floor` is undefined for cases without one. */
export interface RunWithFloor {
  readonly ours: LoadResult
  readonly floor: number | undefined
}

/** Syncs the dirty pages of the previous run, then measures the floor of a case. */
export async function measureFloor(load: Case, seconds: number): Promise<number | undefined> {
  const name = floorOf(load)
  if (name === undefined) return undefined
  await run('sync', [], { limitSeconds: 120, what: 'sync' })
  const megabytes = await measureTransfer(transfers[name], seconds)
  process.stderr.write(`  floor, ${name}: ${Math.round(megabytes)} MB/s\n`)
  return 1e6 * megabytes
}

/** The median throughput of a case as a fraction of its floor. Only record values count as throughput. */
export function floorShareOf(load: Case, runs: readonly RunWithFloor[]): Pick<Row, 'floorShare'> {
  const shares = runs.flatMap(({ ours, floor }) =>
    floor === undefined ? [] : [(ours.recordsPerSecond * load.work.recordBytes) / floor],
  )
  return shares.length === 0 ? {} : { floorShare: median(shares) }
}
