/**
 * Counts the work that three brokers do for one operation: function calls and promises, or heap
 * allocation. Unlike CPU time, these counts hardly depend on the host or its load.
 */
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { until } from '../../chaos/until.ts'
import {
  longFetchTimeout,
  startTemporaryCluster,
  type TemporaryCluster,
} from '../../processes/temporary-cluster.ts'
import type { WorkReport } from './count-hook.ts'

/** The work of one operation, summed over the brokers. */
export interface Work {
  readonly callCount: number
  /**
   * Only of call sites that create one for at least every second operation. Checkpoints and other periodic work create
   * more promises than a request does, and too irregularly for the idle baseline to cancel them out.
   */
  readonly promiseCount: number
  readonly heapKiB: number
  /** The calls per operation of each function that runs for at least every second one. */
  readonly functions: ReadonlyMap<string, number>
  /** The bytes that each function allocates per operation. */
  readonly allocations: ReadonlyMap<string, number>
}

interface Window {
  readonly ms: number
  readonly reports: readonly WorkReport[]
}

/** The counts that each kind of counter takes. Only the heap counter leaves V8's optimizer on. */
export const workKinds = { calls: ['callCount', 'promiseCount'], heap: ['heapKiB'] } as const
export type WorkKind = keyof typeof workKinds

/** A broker optimizes a function after about 3,000 calls. */
const warmUpCounts = { calls: 60, heap: 6000 }
const windowCount = 3
const windowCountMax = 8
const operationsPerWindow = 100
const idleMs = 1000
/** An idle cluster makes up to 35,000 calls in that time. A window with far more contains part of a status poll. */
const idleCallCountMax = 70_000
const idleAttemptCountMax = 30
const reportLimitMs = 60_000

export class WorkCounter implements AsyncDisposable {
  readonly running: TemporaryCluster
  readonly #directory: string
  readonly #kind: WorkKind
  readonly #sources = new Map<string, string>()
  #startMs = 0

  private constructor(running: TemporaryCluster, directory: string, kind: WorkKind) {
    this.#kind = kind
    this.running = running
    this.#directory = directory
  }

  static async start(kind: WorkKind): Promise<WorkCounter> {
    const directory = await mkdtemp(join(tmpdir(), 'sluice-work-'))
    const hook = new URL('count-hook.ts', import.meta.url).href
    const env = { WORK_REPORT_DIR: directory, WORK_KIND: kind, NODE_OPTIONS: `--import ${hook}` }
    // Health checks run more often on a busy host, so the idle baseline would not cancel them out.
    const set = [longFetchTimeout, 'offsets.topic.num.partitions=1', 'broker.demotion.enable=false']
    return new WorkCounter(await startTemporaryCluster({ env, set }), directory, kind)
  }

  /**
   * Runs the operation one at a time, and subtracts what the cluster does while idle. Other work, such as a status
   * poll, only ever adds to the counts, so each count is the lowest of several windows. Each window stays open for
   * `deferredMs` after its last operation.
   */
  async measure(operation: () => Promise<void>, deferredMs = 0): Promise<Work> {
    for (let index = 0; index < warmUpCounts[this.#kind]; index++) await operation()
    await pause(deferredMs)
    await this.#endWindow()
    const busy: Window[] = []
    // Each broker polls at another time, so on a slow host the first windows may all contain a poll.
    const needsMore = (): boolean =>
      busy.length < windowCountMax && busy.every((window) => this.#hasStatusPoll(window))
    while (busy.length < windowCount || needsMore()) {
      for (let index = 0; index < operationsPerWindow; index++) await operation()
      await pause(deferredMs)
      busy.push(await this.#endWindow())
    }
    const quietest = await this.#quietestIdleWindow()
    const works = busy.map((window) => this.#workOf(window, quietest))
    const [least] = works.sort((left, right) => left.callCount - right.callCount)
    return {
      ...least,
      promiseCount: Math.min(...works.map(({ promiseCount }) => promiseCount)),
      heapKiB: Math.min(...works.map(({ heapKiB }) => heapKiB)),
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.running[Symbol.asyncDispose]()
    await rm(this.#directory, { recursive: true, force: true })
  }

  #hasStatusPoll({ reports }: Window): boolean {
    return reports.some(({ calls }) =>
      calls.some(
        ([url, at, name, count]) =>
          count > 0 &&
          this.#describe(`${url} ${at} ${name}`).startsWith('src/app/web/status/poll-status.ts'),
      ),
    )
  }

  /** Skips the windows with a burst of work, which would be subtracted as if it continued all the time. */
  async #quietestIdleWindow(): Promise<Window> {
    const idle: Window[] = []
    for (let attempt = 0; idle.length < 2; attempt++) {
      if (attempt === idleAttemptCountMax)
        throw new Error(`The idle cluster keeps making over ${idleCallCountMax} calls per second.`)
      await pause(idleMs)
      const window = await this.#endWindow()
      if (totalOf(window, 'calls') <= idleCallCountMax) idle.push(window)
    }
    return idle.sort((left, right) => totalOf(left, this.#kind) - totalOf(right, this.#kind))[0]
  }

  async #endWindow(): Promise<Window> {
    const ms = performance.now() - this.#startMs
    const pids = this.running.status.nodes.flatMap(({ pid }) => pid ?? [])
    for (const pid of pids) process.kill(pid, 'SIGWINCH')
    const reports: WorkReport[] = []
    for (const path of pids.map((pid) => join(this.#directory, String(pid)))) {
      await until(`the report ${path} exists`, reportLimitMs, async () =>
        Promise.resolve(existsSync(path) || undefined),
      )
      reports.push(JSON.parse(readFileSync(path, 'utf8')) as WorkReport)
      rmSync(path)
    }
    this.#startMs = performance.now()
    return { ms, reports }
  }

  #workOf(busy: Window, idle: Window): Work {
    const weighted = [
      ...busy.reports.map((report) => ({ report, weight: 1 / operationsPerWindow })),
      ...idle.reports.map((report) => ({
        report,
        weight: -busy.ms / idle.ms / operationsPerWindow,
      })),
    ]
    const totalsOf = (
      counts: (report: WorkReport) => readonly (readonly [string, number])[],
    ): Map<string, number> => {
      const totals = new Map<string, number>()
      for (const { report, weight } of weighted)
        for (const [key, count] of counts(report))
          totals.set(key, (totals.get(key) ?? 0) + weight * count)
      return totals
    }
    const calls = totalsOf(({ calls }) =>
      calls.map(([url, at, name, count]) => [`${url} ${at} ${name}`, count]),
    )
    const allocations = totalsOf(({ heap }) => heap)
    return {
      callCount: sumOf(calls),
      promiseCount: sumOf(frequentOf(totalsOf(({ promises }) => promises))),
      heapKiB: sumOf(allocations) / 1024,
      functions: new Map(frequentOf(calls).map(([key, count]) => [this.#describe(key), count])),
      allocations,
    }
  }

  /** Names a function of the bundle by its source file, which the bundler marks with a comment. */
  #describe(key: string): string {
    const [url, at, name] = key.split(' ')
    if (!url.includes('/dist/app/')) return `${url.replace(/.*node_modules\//, '')} ${name}@${at}`
    const source = this.#sources.get(url) ?? readFileSync(fileURLToPath(url), 'utf8')
    this.#sources.set(url, source)
    const regionAt = source.lastIndexOf('// src/', Number(at)) + '// '.length
    return `${source.slice(regionAt, source.indexOf('\n', regionAt))} ${name}@${at}`
  }
}

function totalOf({ reports }: Window, kind: WorkKind): number {
  const counts = reports.flatMap((report) => report[kind].map((row) => Number(row.at(-1))))
  return counts.reduce((sum, count) => sum + count, 0)
}

function frequentOf(counts: ReadonlyMap<string, number>): readonly [string, number][] {
  return [...counts].filter(([, count]) => count >= 0.5)
}

function sumOf(counts: Iterable<readonly [string, number]>): number {
  return [...counts].reduce((sum, [, count]) => sum + count, 0)
}
