/**
 * Preloaded into every node of a soak run. It periodically collects all garbage, and then writes the resources of the
 * process to the node's log. The query of this module's URL gives the interval.
 */
import { readdirSync, writeSync } from 'node:fs'
import { isMainThread } from 'node:worker_threads'
import { fillYoungGeneration } from './young-generation.ts'

export interface ProbeLine {
  readonly msg: 'soak-probe'
  readonly pid: number
  readonly time: number
  readonly heap: number
  readonly external: number
  /** Without the young generation. */
  readonly resident: number
  readonly descriptors: number
  readonly timers: number
  readonly cpuMs: number
}

type Timer = NodeJS.Timeout & { readonly _destroyed?: boolean }

/** Node.js lists only the timers that keep a process alive, so the others are tracked here. */
let timers: Timer[] = []
let sweepAtCount = 0

function sweep(): void {
  timers = timers.filter(({ _destroyed }) => _destroyed !== true)
  sweepAtCount = 2 * timers.length + 100
}

function tracked<T extends (...args: never[]) => Timer>(start: T): T {
  return new Proxy(start, {
    apply: (target, _, args: never[]) => {
      const timer = target(...args)
      if (timers.push(timer) > sweepAtCount) sweep()
      return timer
    },
  })
}

function report(): void {
  sweep()
  const youngBytes = fillYoungGeneration()
  globalThis.gc?.()
  const { heapUsed, external, rss } = process.memoryUsage()
  const { user, system } = process.cpuUsage()
  const activeCount = process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length
  const line: ProbeLine = {
    msg: 'soak-probe',
    pid: process.pid,
    time: Date.now(),
    heap: heapUsed,
    external,
    resident: rss - youngBytes,
    descriptors: readdirSync('/dev/fd').length,
    timers: activeCount + timers.filter((timer) => !timer.hasRef()).length,
    cpuMs: (user + system) / 1000,
  }
  writeSync(2, `${JSON.stringify(line)}\n`)
}

if (isMainThread) {
  setInterval(report, Number(new URL(import.meta.url).searchParams.get('intervalMs'))).unref()
  globalThis.setTimeout = tracked(setTimeout)
  globalThis.setInterval = tracked(setInterval)
}
