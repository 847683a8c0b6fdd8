/**
 * Runs a node's additional brokers (`broker.processes`), each in a child process, and restarts any that exits. One
 * JavaScript thread has limited throughput, and a separate process is an ordinary broker to replica placement and to
 * clients. The node's HTTP port reports health and metrics for all of them.
 */
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { assert } from '../../base/assert.ts'
import { type ClusterId } from '../../base/id.ts'
import { addressText } from '../../client/core/address.ts'
import { type Settings } from '../../config/settings.ts'
import { StartFailure } from '../../node/start-failure.ts'
import { type Metric, type Telemetry } from '../../ports/telemetry.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { type BrokerCommand, type BrokerReport } from './additional-broker.ts'
import { HangDetector, heartbeatMs } from './hang-detector.ts'
import { type SystemNode } from './system-node.ts'
import { listenerNameOf } from '../../base/listener-name.ts'
import { processIdStep } from '../../cluster/metadata/core/hosts.ts'
import { pathsOf } from '../../node/directories.ts'

const extension = import.meta.url.endsWith('.ts') ? 'ts' : 'js'
const program = fileURLToPath(new URL(`../server/main.${extension}`, import.meta.url))

/** The restart backoff doubles from `first` to `last`, and resets once a process has run for `last`. */
const backoffMs = { first: 500, last: 30_000 } as const
const metricsTimeoutMs = 2000

const idMax = 0x7fffffff
const portMax = 65_535

/** Supervises the additional brokers of one node. There are none with `broker.processes=1`. */
export class BrokerSupervisor {
  readonly #planned: readonly Settings[]
  readonly #telemetry: Telemetry
  /** The heap limit of each process. */
  readonly #heapMib: number
  readonly #lifecycle: Lifecycle
  /** The latest process of each broker, by broker ID. */
  readonly #processes = new Map<number, BrokerProcess>()

  /** Throws `StartFailure` for invalid settings. */
  constructor(settings: Settings, telemetry: Telemetry, heapMib: number) {
    this.#heapMib = heapMib
    this.#planned = planAdditionalBrokers(settings)
    this.#telemetry = telemetry
    this.#lifecycle = new Lifecycle(telemetry)
  }

  /**
   * Starts the brokers once the node itself is ready, and resolves when they are ready too. Throws the `StartFailure`
   * of a broker that cannot start.
   */
  async start({ node, settings }: SystemNode): Promise<void> {
    if (this.#planned.length === 0 || this.#lifecycle.isClosing) return
    const key = 'controller.quorum.bootstrap.servers'
    // A controller does not need this setting, so it may list no live node. Add this node's own controller listener.
    const own = node
      .endpoints()
      .filter(({ listener }) => listener === settings['controller.listener.names'][0])
    const servers = [...new Set([...own.map(addressText), ...settings[key]])]
    const started = this.#planned.map(async (planned) =>
      this.#supervise({ ...planned, [key]: servers }, node.status().clusterId),
    )
    await Promise.all(started)
  }

  /** Why one of the brokers is not serving, or undefined if all are. */
  whyNotServing(): string | undefined {
    for (const [id, { isResponsive, whyNot }] of this.#processes) {
      if (whyNot !== undefined) return `Broker ${id} of this node: ${whyNot}`
      if (!isResponsive) return `Broker ${id} of this node: Its process does not respond.`
    }
    return undefined
  }

  /** The brokers' metrics, each sample with a `process` label. A broker that does not respond in time is omitted. */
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

  /**
   * Performs a controlled shutdown of the brokers. That needs a controller, which may be this node, so the node stops
   * last.
   */
  async stop(): Promise<void> {
    const closing = this.#lifecycle.close()
    for (const broker of this.#processes.values()) broker.send({ type: 'stop' })
    await closing
  }

  /**
   * Keeps one broker running until the node stops. Resolves when its first process is ready, and rejects if that
   * process exits earlier.
   */
  async #supervise(settings: Settings, formatFor: ClusterId): Promise<void> {
    const id = settings['node.id']
    let broker = new BrokerProcess({ type: 'start', settings, formatFor }, this.#heapMib)
    this.#processes.set(id, broker)
    const { ready } = broker
    this.#lifecycle.spawn(`broker-${id}`, async (signal) => {
      const isStopping = (): boolean => signal.aborted
      for (
        let pauseMs: number = backoffMs.first;
        ;
        pauseMs = Math.min(2 * pauseMs, backoffMs.last)
      ) {
        const sinceMs = performance.now()
        await broker.ended
        if (isStopping()) return
        if (performance.now() - sinceMs > backoffMs.last) pauseMs = backoffMs.first
        const reason = broker.whyNot
        this.#telemetry.log('error', 'broker-process-exited', { broker: id, reason, pauseMs })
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

type StartError = Pick<StartFailure, 'code' | 'message'>

/** One incarnation of an additional broker. */
class BrokerProcess {
  /** Resolves to undefined when the broker is ready, or to the failure if it exits earlier. */
  readonly ready: Promise<StartError | undefined>
  readonly ended: Promise<void>
  /** Whether its heartbeats are arriving. */
  isResponsive = false
  whyNot: string | undefined = 'It starts.'
  readonly #child: ChildProcess
  readonly #scrapes = new Set<(metrics: readonly Metric[]) => void>()

  constructor(start: BrokerCommand, heapMib: number) {
    // Settings may contain passwords, so they are sent over IPC. Only the node prints a READY line.
    this.#child = fork(program, ['--further-broker'], {
      // An operator's limit in NODE_OPTIONS is inherited, and a flag here would override it.
      execArgv: /--max.old.space.size/.test(process.env['NODE_OPTIONS'] ?? '')
        ? []
        : [`--max-old-space-size=${heapMib}`],
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    let rejection: StartError | undefined
    const { promise, resolve: resolveReady } = Promise.withResolvers<StartError | undefined>()
    this.ready = promise
    assert(start.type === 'start', 'the first command starts the broker')
    const detector = new HangDetector(start.settings['broker.processes.hang.timeout.ms'])
    const watch = setInterval(() => {
      detector.tick()
      if (detector.liveness() !== 'responsive') this.isResponsive = false
      if (detector.liveness() !== 'hung') return
      const message =
        'Its process was killed because it was hung (broker.processes.hang.timeout.ms).'
      rejection ??= { code: 'TIMED_OUT', message }
      this.#child.kill('SIGKILL')
    }, heartbeatMs)
    this.#child.on('message', (report: BrokerReport) => {
      this.isResponsive = true
      detector.onMessage(report.type === 'ready')
      if (report.type === 'ready') resolveReady(undefined)
      else if (report.type === 'refused') rejection = report
      else if (report.type === 'serving') this.whyNot = report.whyNot
      else if (report.type === 'metrics') for (const finish of this.#scrapes) finish(report.metrics)
    })
    const exitMessage = once(this.#child, 'close').then(
      ([status, signal]: readonly unknown[]) =>
        `Its process exited with ${typeof signal === 'string' ? signal : `status ${String(status)}`}.`,
      (cause: unknown) => `Its process cannot be started: ${String(cause)}.`,
    )
    this.ended = exitMessage.then((message) => {
      clearInterval(watch)
      this.isResponsive = false
      rejection ??= { code: 'CLOSED', message }
      this.whyNot = rejection.message
      resolveReady(rejection)
    })
    this.send(start)
  }

  /** A command to a process that has exited is dropped. */
  send(command: BrokerCommand): void {
    if (this.#child.connected) this.#child.send(command, () => undefined)
  }

  async metrics(): Promise<readonly Metric[]> {
    if (!this.#child.connected) return []
    return new Promise((resolve) => {
      const finish = (metrics: readonly Metric[]): void => {
        clearTimeout(timer)
        this.#scrapes.delete(finish)
        resolve(metrics)
      }
      const timer = setTimeout(finish, metricsTimeoutMs, [])
      this.#scrapes.add(finish)
      this.send({ type: 'metrics' })
    })
  }
}

/**
 * Derives the settings of a node's additional brokers (`broker.processes`) from its own: IDs, ports and directories.
 *
 * The settings of every broker except the first. Empty without the broker role. Throws `StartFailure`.
 */
export function planAdditionalBrokers(settings: Settings): readonly Settings[] {
  const count = settings['process.roles'].includes('broker') ? settings['broker.processes'] : 1
  if (count > 1 && settings['broker.host.id'] !== -1)
    throw invalid('applies only to the first node of a host: omit either it or broker.host.id')
  return Array.from({ length: count - 1 }, (_, index) => settingsFor(settings, index + 1))
}

function settingsFor(settings: Settings, rank: number): Settings {
  const id = settings['node.id'] + processIdStep * rank
  if (id > idMax) throw invalid(`would give a broker the ID ${id}: choose a smaller node.id`)
  const step = settings['broker.processes.port.step']
  const shifted = (listeners: readonly string[]): readonly string[] =>
    listeners
      .filter(
        (listener) => !settings['controller.listener.names'].includes(listenerNameOf(listener)),
      )
      .map((listener) =>
        withPort(listener, (port) => (step === 0 || port === 0 ? 0 : port + step * rank)),
      )
  // Nest inside the node's directories, because each of those may be a mount point.
  const inside = (path: string): string => `${path}/broker-${id}`
  const { data, metadata } = pathsOf(settings)
  return {
    ...settings,
    'node.id': id,
    'process.roles': ['broker'],
    'broker.processes': 1,
    'broker.host.id': settings['node.id'],
    listeners: shifted(settings.listeners),
    'advertised.listeners': shifted(settings['advertised.listeners']),
    'http.listener': '',
    'log.dirs': data.map(inside),
    'metadata.log.dir': inside(metadata),
  }
}

function withPort(listener: string, portOf: (port: number) => number): string {
  return listener.trim().replace(/\d+$/, (text) => {
    const port = portOf(Number(text))
    if (port <= portMax) return String(port)
    throw invalid(
      `would give a broker the port ${port}: choose a smaller broker.processes.port.step`,
    )
  })
}

function invalid(why: string): StartFailure {
  return new StartFailure('INVALID_CONFIG', `Setting broker.processes ${why}.`)
}
