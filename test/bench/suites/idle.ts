/** Measures the memory and CPU use of an idle three-node cluster. Requires Linux (/proc). */
import { setTimeout as pause } from 'node:timers/promises'
import { cpuSeconds, residentMiB } from '../proc.ts'
import { type Row } from '../row.ts'
import { startTemporaryCluster } from '../../processes/temporary-cluster.ts'

/** Reports the largest RSS of a node and the CPU use of all three as a percentage of one core, 60 s after startup. */
export async function idle({ isQuick }: { readonly isQuick: boolean }): Promise<readonly Row[]> {
  await using running = await startTemporaryCluster()
  const pids = running.status.nodes.flatMap(({ pid }) => pid ?? [])
  const warmUpMs = isQuick ? 10_000 : 60_000
  const watchMs = isQuick ? 5000 : 20_000
  await pause(warmUpMs)
  const before = cpuSeconds(pids)
  await pause(watchMs)
  const spent = cpuSeconds(pids) - before
  const resident = pids.map(residentMiB)
  return [
    {
      name: 'idle: resident memory, largest node',
      value: Math.max(...resident),
      unit: 'MiB',
      atMost: 130,
    },
    {
      name: 'idle: CPU, all three nodes',
      value: (spent / (watchMs / 1000)) * 100,
      unit: '%',
      atMost: 2,
    },
  ]
}
