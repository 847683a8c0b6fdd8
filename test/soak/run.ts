/** Executes a soak run: starts the cluster and the workloads, watches them, restores the cluster and writes the report. */
import { mkdir, mkdtemp, readdir, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { type Janitor, startJanitor } from '../chaos/cluster/janitor.ts'
import {
  openProcessCluster,
  type ProcessCluster,
  type ProcessClusterOptions,
} from '../chaos/cluster/process-cluster.ts'
import { password } from '../chaos/cluster/security.ts'
import { startExitWatchdog } from '../chaos/exit-watchdog.ts'
import { server } from '../processes/bundled.ts'
import { evaluatedMinutesMin } from './checkers/growth.ts'
import { Findings, stallMsMax } from './findings.ts'
import { openDirectoryStore, openS3Store } from './object-store.ts'
import { renderReport, type Report } from './report.ts'
import { formatValue, evaluateAll, measures } from './resources/measures.ts'
import { Monitor } from './resources/monitor.ts'
import { soakSettings } from './settings.ts'
import { Soak } from './soak.ts'
import { backups, restoreAndCompare } from './workloads/backups.ts'
import { queues, schedules } from './workloads/jobs.ts'
import { kafkaClients } from './workloads/kafka-clients.ts'
import { longLivedNode, nodeFaults, untilHealthy } from './workloads/node-faults.ts'
import { orders } from './workloads/orders.ts'
import { compaction, retention, tiering } from './workloads/storage.ts'
import { tenants } from './workloads/tenants.ts'
import { transactions } from './workloads/transactions.ts'

/** The faults start after the others. */
const workloads = {
  orders,
  kafka: kafkaClients,
  transactions,
  queues,
  schedules,
  retention,
  tiering,
  compaction,
  tenants,
  backups,
  faults: nodeFaults,
}

export const workloadNames: readonly string[] = Object.keys(workloads)

export interface SoakOptions {
  readonly minutes: number
  readonly seed: string
  /** Names from `workloadNames`. The final restore belongs to `backups`. */
  readonly only: readonly string[]
  readonly hasS3: boolean
  /** An empty or missing directory for the report and the nodes' logs. */
  readonly output: string
  /** Ends the run early, which fails it. */
  readonly signal: AbortSignal
}

/** The time for the start, for activities that have not happened yet, for catching up and for the restore. */
const overtimeMsMax = 15 * 60_000
const diskBytesMax = 2 * 1024 ** 3
const tickMs = 1000

/** Resolves with whether the run was clean. Clients may still be open, so the caller must exit the process. */
export async function runSoak(options: SoakOptions, log: (line: string) => void): Promise<boolean> {
  await mkdir(options.output, { recursive: true })
  if ((await readdir(options.output)).length > 0)
    throw new Error(`${options.output} is not empty: choose another --output`)
  // The clients share this thread, so a busy loop in one of them would also stop the run's own time limit.
  startExitWatchdog(options.output, options.minutes * 60_000 + overtimeMsMax + stallMsMax)
  const janitor = startJanitor()
  try {
    const scratch = await mkdtemp(join(tmpdir(), 'sluice-soak-'))
    await janitor.watch({ type: 'folder', path: scratch })
    await using store = await (options.hasS3
      ? openS3Store()
      : openDirectoryStore(join(scratch, 'store')))
    const durationMs = options.minutes * 60_000
    const sampleMs = Math.min(60_000, Math.max(15_000, Math.round(durationMs / 270)))
    const probe = new URL(`resources/probe.ts?intervalMs=${sampleMs}`, import.meta.url)
    const cluster = await openCluster(janitor, {
      brokerCount: 3,
      settings: { ...soakSettings, ...store.settings },
      nodeOptions: [
        '--expose-gc',
        `--import ${probe.href}`,
        '--heapsnapshot-signal=SIGUSR2',
        `--diagnostic-dir=${JSON.stringify(resolve(options.output))}`,
      ],
    })
    const findings = new Findings(log)
    const soak = new Soak({ cluster, store, findings, seed: options.seed, durationMs })
    return await new SoakRun(soak, options, { janitor, scratch, sampleMs }).execute()
  } finally {
    await janitor.close()
  }
}

async function openCluster(
  janitor: Janitor,
  options: Pick<ProcessClusterOptions, 'brokerCount' | 'settings' | 'nodeOptions'>,
): Promise<ProcessCluster> {
  const plain = { isSplit: false, hasProxies: false, store: undefined, released: undefined }
  const name = `soak-${process.pid}`
  return openProcessCluster(
    { ...plain, name, kinds: new Set(), isSecured: true, program: server, ...options },
    janitor,
  )
}

interface RunDeps {
  readonly janitor: Janitor
  readonly scratch: string
  readonly sampleMs: number
}

class SoakRun {
  readonly #soak: Soak
  readonly #options: SoakOptions
  readonly #deps: RunDeps
  readonly #monitor: Monitor
  #growth: Report['growth']

  constructor(soak: Soak, options: SoakOptions, deps: RunDeps) {
    this.#soak = soak
    this.#options = options
    this.#deps = deps
    this.#monitor = new Monitor(soak, { output: options.output, scratch: deps.scratch })
    this.#growth =
      options.minutes < evaluatedMinutesMin
        ? `The run is too short to evaluate growth, which needs ${evaluatedMinutesMin} minutes.`
        : 'Growth is evaluated at the end of the run.'
  }

  async execute(): Promise<boolean> {
    const soak = this.#soak
    const { findings } = soak
    const { signal, output } = this.#options
    // The SDK runs in this process, so these may be its bugs.
    for (const event of ['uncaughtException', 'unhandledRejection'])
      process.on(event, (cause) => {
        findings.violate('run', `${event}: ${cause instanceof Error ? cause.stack : String(cause)}`)
      })
    const limit = pause(soak.durationMs + overtimeMsMax, 'exceeded its time limit', { signal })
    const failure = await Promise.race([
      this.#runPhases().then(
        () => undefined,
        (cause: unknown) => `failed: ${cause instanceof Error ? cause.stack : String(cause)}`,
      ),
      limit.catch(() => 'was interrupted'),
    ])
    if (failure !== undefined) findings.violate('run', `the run ${failure}`)
    await this.#monitor.readLogs()
    for (const name of findings.missing()) findings.violate('liveness', `never happened: ${name}`)
    const { violationCount } = findings
    const result = violationCount === 0 ? 'Passed' : `Failed with ${violationCount} violations`
    await this.#writeReport(result)
    for (const [name, { count }] of findings.activities) findings.log(`  ${name}: ${count}`)
    if (typeof this.#growth === 'string') findings.log(this.#growth)
    findings.log(`${result}. Report: ${join(output, 'report.html')}`)
    return violationCount === 0
  }

  async #runPhases(): Promise<void> {
    const soak = this.#soak
    const { janitor, scratch } = this.#deps
    await this.#start()
    await this.#watch()
    await soak.stopWriters()
    const { findings } = soak
    await soak
      .until('every reader has caught up', async () =>
        Promise.resolve(findings.behind().length === 0 || undefined),
      )
      .catch(() => {
        findings.violate('L1', `acknowledged records never reached ${findings.behind().join(', ')}`)
      })
    await soak.stopReaders()
    await untilHealthy(soak)
    findings.log('The workloads have stopped.')
    if (!this.#options.only.includes('backups')) return
    const openTarget = async (): Promise<ProcessCluster> => {
      const { settings } = await openDirectoryStore(join(scratch, 'restored-store'))
      return openCluster(janitor, { brokerCount: 1, settings })
    }
    await restoreAndCompare(soak, { openTarget, directory: scratch })
  }

  async #start(): Promise<void> {
    const soak = this.#soak
    const { admin } = soak.operator
    await untilHealthy(soak)
    await soak.retry('the worker user is authorized', async () => {
      const acl = { principal: 'User:worker', operation: 'all', name: '*' } as const
      const resourceTypes = ['topic', 'group', 'transactional-id'] as const
      await admin.users.set('worker', password)
      await admin.acls.add(resourceTypes.map((resourceType) => ({ ...acl, resourceType })))
      await soak.untilPropagated()
    })
    const selected = Object.entries(workloads).filter(([name]) => this.#options.only.includes(name))
    const clients = selected.filter(([name]) => name !== 'faults')
    await Promise.all(clients.map(async ([, start]) => start(soak)))
    if (clients.length < selected.length) await nodeFaults(soak)
  }

  /** Watches the run until its time is over and, on a slow host, until every activity has happened. */
  async #watch(): Promise<void> {
    const { findings, durationMs, cluster } = this.#soak
    const isRunning = (): boolean =>
      findings.elapsedMs() < durationMs + (findings.missing().length > 0 ? 2 * stallMsMax : 0)
    let [sampleAtMs, minute] = [0, 1]
    let incarnationAtHalf = ''
    while (isRunning()) {
      await pause(tickMs)
      findings.checkProgress()
      if (findings.elapsedMs() < durationMs / 2)
        incarnationAtHalf = (await cluster.status(longLivedNode)).incarnation
      if (findings.elapsedMs() >= sampleAtMs) {
        sampleAtMs = findings.elapsedMs() + this.#deps.sampleMs - tickMs / 2
        await this.#monitor.sample()
        if (this.#monitor.diskBytes > diskBytesMax)
          throw new Error(`the run uses more than ${diskBytesMax} bytes of disk space`)
      }
      if (findings.elapsedMs() < minute * 60_000) continue
      minute += 1
      findings.log(this.#progressLine())
      await this.#writeReport('Running')
    }
    if (this.#options.minutes < evaluatedMinutesMin) return
    if ((await cluster.status(longLivedNode)).incarnation !== incarnationAtHalf)
      findings.violate('growth', `node ${longLivedNode} restarted, which may hide a leak`)
    this.#evaluateGrowth()
  }

  #evaluateGrowth(): void {
    const { findings, durationMs } = this.#soak
    const verdicts = evaluateAll(this.#monitor.series, durationMs)
    this.#growth = verdicts
    for (const [name, { title }] of Object.entries(measures))
      if (verdicts.every(({ series }) => series.measure !== name))
        findings.violate('growth', `${title} was never sampled`)
    for (const { series, growth } of verdicts) {
      const measure = measures[series.measure]
      const what = `${measure.title} of ${series.source}`
      if (growth === undefined) findings.violate('growth', `${what} has too few samples`)
      else if (growth.isGrowing) {
        const [from, to] = [growth.before, growth.after].map(([low]) => formatValue(low, measure))
        findings.violate('growth', `${what} grew from ${from} to ${to}`)
      }
    }
  }

  #progressLine(): string {
    const { findings } = this.#soak
    const monitor = this.#monitor
    const resources = Object.entries(measures).map(
      ([name, measure]) =>
        `${name} ${formatValue(monitor.latest(name as keyof typeof measures), measure)}`,
    )
    const readCount = [...findings.activities]
      .filter(([name]) => name.startsWith('records read'))
      .reduce((sum, [, { count }]) => sum + count, 0)
    const cores = (monitor.cpuMs / findings.elapsedMs()).toFixed(2)
    return `${findings.violationCount} violations, ${readCount} records read, ${findings.faults.length} faults, ${cores} cores; ${resources.join(', ')}`
  }

  async #writeReport(result: string): Promise<void> {
    const { findings, durationMs } = this.#soak
    const { minutes, seed, only, hasS3, output } = this.#options
    const cores = (this.#monitor.cpuMs / findings.elapsedMs()).toFixed(2)
    const page = renderReport({
      result: `Soak test: ${result}`,
      description: `${minutes} minutes with the seed ${seed}, on three nodes with TLS, SASL and ACLs, and ${hasS3 ? 'SeaweedFS' : 'a directory'} as the object store. Workloads: ${only.join(', ')}. Nodes and clients used ${cores} cores on average.`,
      durationMs,
      findings,
      series: this.#monitor.series,
      growth: this.#growth,
    })
    await writeFile(join(output, 'report.html'), page)
    await writeFile(join(output, 'samples.json'), JSON.stringify(this.#monitor.series))
  }
}
