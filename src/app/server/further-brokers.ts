/**
 * Keeps the further brokers of a node (`broker.processes`) running, each in a process of its own: one thread of JavaScript takes
 * only so many bytes a second, and a process is a broker that placement and clients know already. One that ends is started again.
 * The node's HTTP port speaks for all of them.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { assert } from '../../base/assert.ts'
import { type ClusterId } from '../../base/id.ts'
import { addressText } from '../../core/client/address.ts'
import { type Settings } from '../../core/config/settings.ts'
import { knowsExtensions, refuseExtension } from '../../core/metadata/features.ts'
import { StartFailure } from '../../engine/node/start-failure.ts'
import { type Metric, type Telemetry } from '../../engine/ports/telemetry.ts'
import { Lifecycle } from '../../engine/runtime/lifecycle.ts'
import { type Order, type Report } from './further-broker.ts'
import { planFurtherBrokers } from './further-plan.ts'
import { HangDetector, heartbeatMs } from './hang-detector.ts'
import { type SystemNode } from './system-node.ts'

const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = fileURLToPath(new URL(`../server/main.${extension}`, import.meta.url))

/** The pause before a restart doubles from the first to the last, and begins anew once a process has lived that long. */
const pausesMs = { first: 500, last: 30_000 } as const
const metricsMsMax = 2000

/** All further brokers of one node; none unless it asks for them. */
export class FurtherBrokers {
  readonly #planned: readonly Settings[]
  readonly #telemetry: Telemetry
  /** The heap limit of each process. */
  readonly #heapMib: number
  readonly #lifecycle: Lifecycle
  /** The newest process of each broker, by id. */
  readonly #processes = new Map<number, BrokerProcess>()

  /** Throws `StartFailure` for settings that make no sense. */
  constructor(settings: Settings, telemetry: Telemetry, heapMib: number) {
    this.#heapMib = heapMib
    this.#planned = planFurtherBrokers(settings)
    this.#telemetry = telemetry
    this.#lifecycle = new Lifecycle(telemetry)
  }

  /**
   * Starts them beside a node that is ready, and resolves when they are. Throws the `StartFailure` of one that cannot start. While the
   * cluster has a level at which controllers would take them for machines of their own, it resolves without them: they come later.
   */
  async start(first: SystemNode): Promise<void> {
    const { metadata } = first.node.parts()
    if (this.#planned.length === 0) return
    const refusal = refuseExtension(metadata.current(), 'Setting broker.processes')
    if (refusal === undefined) return this.#startAll(first)
    this.#telemetry.log('warn', 'further-brokers-wait', { reason: refusal.message })
    this.#lifecycle.spawn('further-brokers', async (signal) => {
      await metadata.published.until(() => knowsExtensions(metadata.current()), { signal })
      // The node serves by now, and goes on doing so: a broker that cannot start is logged, and tried again.
      if (!signal.aborted) await this.#startAll(first).catch(() => undefined)
    })
  }

  /** Why one of them does not serve, in a sentence. */
  whyNotServing(): string | undefined {
    for (const [id, { isResponsive, whyNot }] of this.#processes) {
      if (whyNot !== undefined) return `Broker ${id} of this node: ${whyNot}`
      if (!isResponsive) return `Broker ${id} of this node: Its process does not respond.`
    }
    return undefined
  }

  /** Their metrics, each sample with the label `process`. A broker that does not answer in time is left out. */
  async metrics(): Promise<readonly Metric[]> {
    const each = Array.from(this.#processes, async ([id, broker]) =>
      (await broker.metrics()).map((metric) => ({
        ...metric,
        samples: metric.samples.map((sample) => ({
          ...sample,
          labels: { ...sample.labels, process: String(id) },
        })),
      })),
    )
    const up: Metric = {
      name: 'sluice_broker_process_up',
      samples: Array.from(this.#processes, ([id, { isResponsive }]) => ({
        labels: { process: String(id) },
        value: Number(isResponsive),
      })),
    }
    return [...(await Promise.all(each)).flat(), ...(up.samples.length > 0 ? [up] : [])]
  }

  /** Stops them in a controlled way. They need a controller for that, which may be this node: it stops afterwards. */
  async stop(): Promise<void> {
    const closing = this.#lifecycle.close()
    for (const broker of this.#processes.values()) broker.tell({ type: 'stop' })
    await closing
  }

  async #startAll({ node, settings }: SystemNode): Promise<void> {
    if (this.#lifecycle.isClosing) return
    const key = 'controller.quorum.bootstrap.servers'
    // A controller finds the quorum without this setting, which may therefore name nobody who runs.
    const own = node
      .endpoints()
      .filter(({ listener }) => listener === settings['controller.listener.names'][0])
    const servers = [...new Set([...own.map(addressText), ...settings[key]])]
    const started = this.#planned.map(async (planned) =>
      this.#keep({ ...planned, [key]: servers }, node.status().clusterId),
    )
    await Promise.all(started)
  }

  /** Runs one broker until the node stops. Resolves when its first process is ready, and rejects when that ends before. */
  async #keep(settings: Settings, formatFor: ClusterId): Promise<void> {
    const id = settings['node.id']
    let broker = new BrokerProcess({ type: 'start', settings, formatFor }, this.#heapMib)
    this.#processes.set(id, broker)
    const { ready } = broker
    this.#lifecycle.spawn(`broker-${id}`, async (signal) => {
      const isStopping = (): boolean => signal.aborted
      for (let pauseMs: number = pausesMs.first; ; pauseMs = Math.min(2 * pauseMs, pausesMs.last)) {
        const sinceMs = performance.now()
        await broker.ended
        if (isStopping()) return
        if (performance.now() - sinceMs > pausesMs.last) pauseMs = pausesMs.first
        const reason = broker.whyNot
        this.#telemetry.log('error', 'further-broker-ended', { broker: id, reason, pauseMs })
        await pause(pauseMs, undefined, { signal }).catch(() => undefined)
        if (isStopping()) return
        broker = new BrokerProcess({ type: 'start', settings }, this.#heapMib)
        this.#processes.set(id, broker)
      }
    })
    const failure = await ready
    if (failure !== undefined && !this.#lifecycle.isClosing)
      throw new StartFailure(failure.code, `Broker ${id} of this node: ${failure.message}`)
  }
}

type StartRefusal = Pick<StartFailure, 'code' | 'message'>

/** One life of a further broker. */
class BrokerProcess {
  /** Resolves when it is ready, or with the reason why it has ended before. */
  readonly ready: Promise<StartRefusal | undefined>
  readonly ended: Promise<void>
  /** Whether its heartbeats arrive. */
  isResponsive = false
  whyNot: string | undefined = 'It starts.'
  readonly #child: ChildProcess
  readonly #scrapes = new Set<(metrics: readonly Metric[]) => void>()

  constructor(start: Order, heapMib: number) {
    // Settings may have passwords, so they go over the channel. The node alone prints a READY line.
    this.#child = fork(program, ['--further-broker'], {
      // An operator's own limit in NODE_OPTIONS is inherited, and a flag here would override it.
      execArgv: /--max.old.space.size/.test(process.env['NODE_OPTIONS'] ?? '')
        ? []
        : [`--max-old-space-size=${heapMib}`],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    let refusal: StartRefusal | undefined
    let settle: (refusal: StartRefusal | undefined) => void
    this.ready = new Promise((resolve) => (settle = resolve))
    assert(start.type === 'start', 'the first order starts the broker')
    const detector = new HangDetector(start.settings['broker.processes.hang.timeout.ms'])
    const watch = setInterval(() => {
      detector.tick()
      if (detector.liveness() !== 'responsive') this.isResponsive = false
      if (detector.liveness() !== 'hung') return
      const message =
        'Its process was killed because it was hung (broker.processes.hang.timeout.ms).'
      refusal ??= { code: 'TIMED_OUT', message }
      this.#child.kill('SIGKILL')
    }, heartbeatMs)
    this.#child.on('message', (report: Report) => {
      this.isResponsive = true
      detector.heard(report.type === 'ready')
      if (report.type === 'ready') settle(undefined)
      else if (report.type === 'refused') refusal = report
      else if (report.type === 'serving') this.whyNot = report.whyNot
      else if (report.type === 'metrics') for (const answer of this.#scrapes) answer(report.metrics)
    })
    const how = once(this.#child, 'close').then(
      ([status, signal]: readonly unknown[]) =>
        `Its process exited with ${typeof signal === 'string' ? signal : `status ${String(status)}`}.`,
      (cause: unknown) => `Its process cannot be started: ${String(cause)}.`,
    )
    this.ended = how.then((message) => {
      clearInterval(watch)
      this.isResponsive = false
      refusal ??= { code: 'CLOSED', message }
      this.whyNot = refusal.message
      settle(refusal)
    })
    this.tell(start)
  }

  /** An order to a process that has ended is lost, and does no harm. */
  tell(order: Order): void {
    if (this.#child.connected) this.#child.send(order, () => undefined)
  }

  async metrics(): Promise<readonly Metric[]> {
    if (!this.#child.connected) return []
    return new Promise((resolve) => {
      const answer = (metrics: readonly Metric[]): void => {
        clearTimeout(late)
        this.#scrapes.delete(answer)
        resolve(metrics)
      }
      const late = setTimeout(answer, metricsMsMax, [])
      this.#scrapes.add(answer)
      this.tell({ type: 'metrics' })
    })
  }
}
