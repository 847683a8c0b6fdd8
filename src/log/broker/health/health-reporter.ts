/**
 * Reports this broker's measurements to the controller, and prepares its partitions for a leader change once it is
 * demoted. Nothing here waits for a disk or a response, because either may be what has failed.
 */
import { type BrokerEpoch, type DirectoryId } from '../../../base/id.ts'
import {
  type ControllerTime,
  healthIntervalMs,
  type HealthReport,
  type ReportHealthResponse,
  severityOf,
} from '../../../protocol/core/api/demotion.ts'
import { isSuspicious } from '../../../cluster/controller/core/demotion/comparison.ts'
import {
  demotionPolicy,
  isHealthMonitored,
} from '../../../cluster/controller/core/demotion/policy.ts'
import { brokerSeverity } from '../../../cluster/controller/core/replication/eligibility.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { type Channel } from '../../../ports/transport.ts'
import { type BrokerDeps, type BrokerOptions, currentHello } from '../broker-deps.ts'
import { NodeConnection } from '../node-connection.ts'
import { DiskProber, type ProbedDirectory } from './disk-prober.ts'
import { LinkProber } from './link-prober.ts'
import { type PeerMetadata } from './peer-metadata.ts'
import { type Ports } from '../../../ports/ports.ts'
import { offAbort, onAbort } from '../../../runtime/on-abort.ts'

/** While no broker looks degraded, only one interval in this many sends anything. */
const calmIntervals = 4
const reportTimeoutMs = 8000
const unreplicatedLengthMax = 1000
/** A report that lists more partitions, at about 30 bytes each, could delay the heartbeats on a narrow link. */
const sharedLengthMax = 16
/** Shorter than the hang that demotes a broker, so that the directory never counts as intact by then. */
const stuckMs = 2000
const calm: ReportHealthResponse = { isDemoted: false, isComparing: false, wantsTransfers: false }

/** A process that gets at least one part in this many of a core is busy, not starved. */
const cpuFactor = 5
/** Much shorter than the period of a CPU quota, so that a step's CPU time belongs to its delay. */
const closeStepMs = 10

export class HealthReporter {
  readonly #deps: BrokerDeps
  readonly #io: BrokerOptions['io']
  readonly #metadataDirectory: BrokerOptions['metadataDirectory']
  readonly #peerMetadata: PeerMetadata
  /** For long reports, and for a controller that this broker knows only from its peers. */
  readonly #connection: NodeConnection
  readonly #stalls: StallMeter
  readonly #links: LinkProber
  readonly #disks: DiskProber
  #response = calm
  #isTransferring = false
  #isLongReportInFlight = false
  #sentCount = 0
  /** The number of the report that `#response` belongs to. */
  #respondedNumber = 0
  /** When `#response` arrived. */
  #respondedAtMs = 0
  #sentAt: ControllerTime | undefined

  constructor(
    deps: BrokerDeps,
    peerMetadata: PeerMetadata,
    { io, metadataDirectory }: BrokerOptions,
  ) {
    const { ports, directories } = deps
    this.#deps = deps
    this.#io = io
    this.#metadataDirectory = metadataDirectory
    this.#peerMetadata = peerMetadata
    this.#connection = new NodeConnection({
      transport: ports.transport,
      hello: currentHello(deps),
      target: () => peerMetadata.controller(),
    })
    this.#stalls = new StallMeter(ports)
    this.#links = new LinkProber(deps, peerMetadata.observe.bind(peerMetadata))
    this.#disks = new DiskProber(ports, [...directories.all(), metadataDirectory])
  }

  /** Runs until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { registrationState, metadata, nodeConfig, ports } = this.#deps
    const isMonitored = (): boolean =>
      !signal.aborted && isHealthMonitored(metadata.current(), nodeConfig)
    await registrationState.changed.until(() => registrationState.hasStarted(), { signal })
    while (await metadata.published.until(isMonitored, { signal })) {
      this.#io.takeSample()
      for (let interval = 0; isMonitored(); interval++) {
        this.#tick(interval % calmIntervals === 0)
        // Without jitter, the timer could always fire at the start of a CPU quota's period.
        const ms = healthIntervalMs * (0.8 + 0.2 * ports.entropy.random())
        await this.#stalls.measure(ms, this.#response.isComparing, signal)
      }
      this.#adopt(calm)
      if (this.#isTransferring && !signal.aborted) this.#prepareLeaders(0)
    }
    await this.#connection.close()
  }

  #tick(isDue: boolean): void {
    const { registrationState, metadata, nodeConfig, background, identity } = this.#deps
    const epoch = registrationState.brokerEpoch()
    if (epoch === undefined) return
    const image = metadata.current()
    const { isComparing, wantsTransfers } = this.#response
    const measured = this.#measure(epoch)
    // A controller of 0.5.0 names no cause, and demotes only one failure domain.
    const { isDemoted, cause = isDemoted ? 'operator' : undefined } = this.#response
    const severity = Math.max(severityOf(cause), brokerSeverity(image, identity.nodeId))
    const isUrgent =
      isComparing ||
      severity > 0 ||
      this.#isTransferring ||
      isSuspicious(measured, demotionPolicy(image, nodeConfig))
    if (!isDue && !isUrgent) return
    const sentAt = this.#nextSentAt()
    const report = {
      ...measured,
      ...(isUrgent && this.#prepareLeaders(severity)),
      ...(sentAt && { sentAt }),
    }
    background.spawn('report-health', async (signal) => this.#send(report, signal))
    this.#links.probe(wantsTransfers)
    if (isComparing) this.#disks.probe(background)
  }

  /** The controller's time is at least that of its last response, plus the time since that response arrived. */
  #nextSentAt(): ControllerTime | undefined {
    const { receivedAt } = this.#response
    if (receivedAt === undefined) return undefined
    const { epoch } = receivedAt
    const ms = receivedAt.ms + Math.floor(this.#deps.ports.clock.nowMs() - this.#respondedAtMs)
    const previousMs = this.#sentAt?.epoch === epoch ? this.#sentAt.ms : -1
    this.#sentAt = { epoch, ms: Math.max(ms, previousMs + 1) }
    return this.#sentAt
  }

  #measure(registrationEpoch: BrokerEpoch): HealthReport {
    const disk = this.#io.takeSample()
    const fullDirectory = this.#disks.fullDirectory()
    const intactDirectoryIds = this.#intactDirectoryIds()
    return {
      brokerId: this.#deps.identity.nodeId,
      registrationEpoch,
      ...(disk && { disk }),
      ...(fullDirectory && { fullDirectory }),
      ...(intactDirectoryIds.length > 0 && { intactDirectoryIds }),
      ...this.#stalls.take(),
      links: this.#links.samples(),
      isTransferring: false,
    }
  }

  /** A broker that cannot store metadata can neither take over a partition nor follow its next leader. */
  #intactDirectoryIds(): readonly DirectoryId[] {
    const responds = ({ path }: ProbedDirectory): boolean => this.#io.pendingMs(path) < stuckMs
    const metadata = this.#metadataDirectory
    if (!responds(metadata) || !['online', 'low'].includes(metadata.state())) return []
    return this.#deps.directories
      .all()
      .filter((directory) => directory.state() === 'online' && responds(directory))
      .map(({ directoryId }) => directoryId)
  }

  #adopt(response: ReportHealthResponse): void {
    this.#response = response
    this.#deps.peers.setIntactDirectories(response.intactDirectoryIds ?? [])
  }

  #prepareLeaders(severity: number): Pick<HealthReport, 'unreplicated' | 'isTransferring'> {
    const { peers, ports } = this.#deps
    const brokers = peers.info.bind(peers)
    const isTransferring = severity > 0
    this.#isTransferring = isTransferring
    const partitions = []
    for (const { state, topicId, topicName: topic, partition } of this.#deps.partitions.all()) {
      const leader = state.leader()
      if (leader === undefined) continue
      if (leader.prepareTransfer(severity, brokers) && !leader.hasEnoughInSync())
        ports.telemetry.log('warn', 'leader-resigned', { topic, partition })
      if (leader.mayLoseRecordsInTransfer(brokers)) partitions.push({ topicId, partition })
    }
    return {
      isTransferring,
      ...(partitions.length <= unreplicatedLengthMax && { unreplicated: { partitions } }),
    }
  }

  /** While a long report is in flight, later ones omit their list, so that they neither queue nor fill the link. */
  async #send(report: HealthReport, signal: AbortSignal): Promise<void> {
    const { unreplicated, ...withoutList } = report
    const isLong = (unreplicated?.partitions.length ?? 0) > sharedLengthMax
    if (isLong && !this.#isLongReportInFlight) {
      this.#isLongReportInFlight = true
      await this.#request(this.#connection, report, signal)
      this.#isLongReportInFlight = false
      return
    }
    // On a congested link, a second connection may not open while the heartbeats keep this broker's leaderships.
    const shared = this.#deps.heartbeatConnection.channelTo(this.#peerMetadata.controller())
    await this.#request(shared ?? this.#connection, isLong ? withoutList : report, signal)
  }

  async #request(
    channel: Pick<Channel, 'request'>,
    report: HealthReport,
    signal: AbortSignal,
  ): Promise<void> {
    this.#sentCount += 1
    const number = this.#sentCount
    try {
      const outcome = await channel.request('report-health', report, {
        timeoutMs: reportTimeoutMs,
        signal,
      })
      // A stall of the active controller causes an election, and its successor must learn of that stall.
      if (!outcome.ok) this.#stalls.add(report)
      // A response that was overtaken on the other connection must not end a transfer.
      else if (number > this.#respondedNumber) {
        this.#respondedNumber = number
        this.#adopt(outcome.value)
        this.#respondedAtMs = this.#deps.ports.clock.nowMs()
      }
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      // The heartbeats have moved to the successor.
      if (cause.code === 'closed') this.#stalls.add(report)
    }
  }
}

type StallSample = Pick<HealthReport, 'delayMs' | 'stallMs'>

/** Measures how late this process's timers fire, and tells a process that does not get to run from one that is busy. */
class StallMeter {
  readonly #ports: Pick<Ports, 'clock' | 'cpuMs'>
  #delayMs = 0
  #stallMs = 0

  constructor(ports: Pick<Ports, 'clock' | 'cpuMs'>) {
    this.#ports = ports
  }

  /** Waits for `ms`. With `isClose`, it notices every stall in that time, and otherwise only one at its end. */
  async measure(ms: number, isClose: boolean, signal: AbortSignal): Promise<void> {
    const { clock, cpuMs } = this.#ports
    const stepMs = isClose ? closeStepMs : ms
    const endAtMs = clock.nowMs() + ms - closeStepMs
    if (signal.aborted) return
    // A loop around `sleep` would create a promise, an abort listener and a timer list for each step.
    await new Promise<void>((resolve) => {
      let sinceMs = clock.nowMs()
      let cpuSinceMs = cpuMs?.() ?? 0
      const step = (): void => {
        const nowMs = clock.nowMs()
        const cpuNowMs = cpuMs?.() ?? 0
        const delayMs = nowMs - (sinceMs + stepMs)
        this.add({ delayMs, stallMs: delayMs - cpuFactor * (cpuNowMs - cpuSinceMs) })
        sinceMs = nowMs
        cpuSinceMs = cpuNowMs
        if (nowMs < endAtMs) timer = clock.after(stepMs, step)
        else finish()
      }
      const finish = (): void => {
        timer.cancel()
        offAbort(signal, finish)
        resolve()
      }
      let timer = clock.after(stepMs, step)
      onAbort(signal, finish)
    })
  }

  add({ delayMs, stallMs }: StallSample): void {
    this.#delayMs = Math.max(this.#delayMs, delayMs)
    this.#stallMs = Math.max(this.#stallMs, stallMs)
  }

  /** The peaks since the last call. */
  take(): StallSample {
    const sample = { delayMs: Math.round(this.#delayMs), stallMs: Math.round(this.#stallMs) }
    this.#delayMs = 0
    this.#stallMs = 0
    return sample
  }
}
