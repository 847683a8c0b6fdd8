/** The faults of the `degraded` suite. Each lasts for `ms`, and rejects if it had no effect. */
import { setTimeout as pause } from 'node:timers/promises'
import { assertEffect } from '../../chaos/faults/fault.ts'
import { type DiskFault } from '../../processes/faulty-disk.ts'
import { type DegradableCluster, nodeIds } from './clusters.ts'

export type Degrade = (cluster: DegradableCluster, id: number, ms: number) => Promise<void>

export const faults: Readonly<Record<string, Degrade>> = {
  'hung-disk': disk({ type: 'hung' }),
  'slow-disk': disk({ type: 'slow', syncMs: 800 }),
  'full-disk': disk({ type: 'full' }),
  starved: freezes(800, 200),
  flapping: freezes(12_000, 7000),
  'slow-link': async ({ network }, id, ms) => {
    const links = nodeIds
      .filter((other) => other !== id)
      .flatMap((other) => [
        { from: id, to: other },
        { from: other, to: id },
      ])
    const heal = await network.impair(links, { type: 'delay', ms: 250 })
    await pause(ms)
    assertEffect((await heal()) > 0, 'delayed packets')
  },
}

function disk(fault: DiskFault): Degrade {
  return async (cluster, id, ms) => {
    const heal = await cluster.degradeDisk(id, fault)
    await pause(ms)
    assertEffect((await heal()) > 0, 'a write or sync')
  }
}

function freezes(stopMs: number, runMs: number): Degrade {
  return async (cluster, id, ms) => {
    const pid = await cluster.pidOf(id)
    const endAtMs = performance.now() + ms
    const leftMs = (): number => Math.max(0, endAtMs - performance.now())
    while (leftMs() > 0) {
      process.kill(pid, 'SIGSTOP')
      await pause(Math.min(stopMs, leftMs()))
      process.kill(pid, 'SIGCONT')
      await pause(Math.min(runMs, leftMs()))
    }
  }
}
