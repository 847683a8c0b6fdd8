/**
 * Fences unresponsive brokers. After 300 ms without a heartbeat in flight, it probes the broker for evidence of a
 * crash. After the session timeout, it fences the broker without evidence. It wakes when the next of these is due,
 * usually a few times a second. If the brokers are only cut off from this node, it resigns instead.
 */
import { findListener } from '../../base/listener-name.ts'
import { type BrokerRegistration } from '../metadata/core/image/image.ts'
import { type Settings } from '../../config/settings.ts'
import { type NodeId } from '../../base/id.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Telemetry } from '../../ports/telemetry.ts'
import { type Transport } from '../../ports/transport.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type Lifecycle } from '../../runtime/lifecycle.ts'
import { type HeartbeatManager } from './heartbeat-manager.ts'
import { planSuccessor } from './core/cluster/cut-off-brokers.ts'
import { type ControllerLog } from './controller-log.ts'
import { type ControllerTerm } from './controller-term.ts'
import { type DegradationDetector, type FenceReason } from './core/demotion/degradation-detector.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'

const checkIntervalMsMax = 250
const checkIntervalMsMin = 10

/** If a check runs this much later than scheduled, this process has stalled and the brokers are not to blame. */
const stallMsMin = 100

/** A broker that has just learned of this leader from another voter looks cut off until it has connected. */
const cutOffMsMin = 1000

export interface SessionMonitorOptions {
  readonly clock: Clock
  readonly transport: Transport
  readonly telemetry: Telemetry
  readonly settings: Settings
  readonly term: ControllerTerm
  readonly heartbeats: HeartbeatManager
  readonly detector: DegradationDetector
  readonly quorum: Pick<ControllerLog, 'replicas' | 'resign' | 'seekers'>
  /** Runs the crash probes. */
  readonly lifecycle: Lifecycle
}

export class SessionMonitor {
  readonly #options: SessionMonitorOptions
  readonly #probing = new Set<NodeId>()
  /** Since when every check has found brokers that are cut off. */
  #cutOffSinceMs = Infinity

  constructor(options: SessionMonitorOptions) {
    this.#options = options
  }

  /** Runs until the term ends. */
  async run(): Promise<void> {
    const { clock, term, heartbeats } = this.#options
    const startedAtMs = clock.nowMs()
    while (!term.signal.aborted) {
      await this.#resignIfCutOff(clock.nowMs() - startedAtMs)
      const dueInMs = await this.#check()
      const dueAtMs = clock.nowMs() + dueInMs
      await sleep(clock, dueInMs, term.signal)
      const lateMs = clock.nowMs() - dueAtMs
      if (lateMs > stallMsMin) heartbeats.extendSessions(lateMs)
    }
  }

  async #resignIfCutOff(termMs: number): Promise<void> {
    const { quorum, telemetry } = this.#options
    const plan = this.#planSuccessor(termMs)
    this.#cutOffSinceMs = plan === undefined ? Infinity : Math.min(this.#cutOffSinceMs, termMs)
    if (plan === undefined || termMs - this.#cutOffSinceMs < cutOffMsMin) return
    const reason = `brokers ${plan.brokerIds.join(', ')} reach other voters, but not this node`
    telemetry.log('warn', 'controller-resigned', { reason })
    quorum.seekers.noteResignation()
    await quorum.resign(plan.successorId)
  }

  #planSuccessor(termMs: number): ReturnType<typeof planSuccessor> {
    const { clock, term, heartbeats, settings, quorum } = this.#options
    const reports = quorum.seekers.reports()
    if (reports.length === 0 || !term.isActive()) return undefined
    const { voters = [], observers = [] } = quorum.replicas() ?? {}
    const fetches = new Map([...observers, ...voters].map((one) => [one.nodeId, one.lastFetchMs]))
    const overdueMs = settings['broker.heartbeat.interval.ms']
    return planSuccessor(term.controller.image(), reports, {
      lastFetchMs: (id) => Math.min(termMs, fetches.get(id) ?? termMs),
      isSilent: (broker) => heartbeats.msSinceContact(broker, clock.nowMs()) >= overdueMs,
    })
  }

  // Returns the delay until the next check.
  async #check(): Promise<number> {
    const { clock, term, heartbeats, settings } = this.#options
    const sessionMs = settings['broker.session.timeout.ms']
    const image = term.controller.image()
    const nowMs = clock.nowMs()
    heartbeats.observe(image, nowMs)
    // The sessions of brokers that failed together end within one heartbeat, and are fenced together.
    const spreadMs = Math.min(settings['broker.heartbeat.interval.ms'], sessionMs / 4)
    const expired: BrokerRegistration[] = []
    let isAnotherExpiring = false
    let dueInMs = checkIntervalMsMax
    for (const broker of image.brokers.values()) {
      if (broker.isFenced) continue
      const sinceContactMs = heartbeats.msSinceContact(broker, nowMs)
      if (sinceContactMs >= sessionMs) {
        expired.push(broker)
        continue
      }
      isAnotherExpiring ||= sinceContactMs >= sessionMs - spreadMs
      const withoutHeartbeatMs = heartbeats.msWithoutHeartbeat(broker, nowMs)
      if (withoutHeartbeatMs >= probeAfterMs) this.#probe(broker)
      else dueInMs = Math.min(dueInMs, probeAfterMs - withoutHeartbeatMs)
      dueInMs = Math.min(dueInMs, sessionMs - sinceContactMs)
    }
    const limitMs = sessionMs + (isAnotherExpiring ? spreadMs : 0)
    if (expired.some((broker) => heartbeats.msSinceContact(broker, nowMs) >= limitMs))
      await this.#fence(expired, 'session-timeout')
    return Math.max(checkIntervalMsMin, dueInMs)
  }

  #probe(broker: BrokerRegistration): void {
    const { clock, transport, term, heartbeats, settings, lifecycle } = this.#options
    const listener = settings['inter.broker.listener.name']
    const endpoint = findListener(broker.endpoints, listener)
    const isOff = !settings['controller.crash.evidence.enable'] || endpoint === undefined
    if (isOff || this.#probing.has(broker.id)) return
    this.#probing.add(broker.id)
    lifecycle.spawn('crash-evidence', async () => {
      try {
        const isUnresponsive = (): boolean =>
          heartbeats.msWithoutHeartbeat(broker, clock.nowMs()) >= probeAfterMs
        const probe = { clock, transport, endpoint, isUnresponsive, signal: term.signal }
        if (await findCrashEvidence(probe)) await this.#fence([broker], 'crash-evidence')
      } finally {
        this.#probing.delete(broker.id)
      }
    })
  }

  async #fence(brokers: readonly BrokerRegistration[], reason: FenceReason): Promise<void> {
    const { term, telemetry, heartbeats, detector, clock } = this.#options
    const targets = brokers.map(({ id, epoch }) => ({ brokerId: id, brokerEpoch: epoch }))
    const outcome = await term.perform(() => term.controller.decideFence(...targets))
    for (const target of outcome.ok ? outcome.value.fenced : []) {
      heartbeats.end(target.brokerId)
      detector.fenced(target.brokerId, reason, clock.nowMs())
      telemetry.log('warn', 'broker-fenced', { ...target, reason })
    }
  }
}

// Probes whether an unresponsive broker's process is gone. A running host refuses a connection immediately if no
// process is listening, which distinguishes a crash from a pause, a network partition or a slow broker long before the
// session expires. Two refused connections, some time apart, count as evidence. A timeout, a reset after accept or a
// DNS failure does not, and leaves the broker to its session timeout.

/** Probing starts after a broker has had no heartbeat in flight for this long. */
const probeAfterMs = 300

/** Pause between the two probes. */
const probePauseMs = 100

/** A probe that times out is not evidence. */
const probeTimeoutMs = 250

interface CrashProbe {
  readonly clock: Clock
  readonly transport: Transport
  /** The broker's inter-broker listener. */
  readonly endpoint: Pick<Endpoint, 'host' | 'port'>
  /** Whether the broker is still unresponsive. Checked before each probe and before the result. */
  readonly isUnresponsive: () => boolean
  readonly signal: AbortSignal
}

/** Resolves to true if both connections were refused and the broker stayed unresponsive. */
async function findCrashEvidence(probe: CrashProbe): Promise<boolean> {
  if (!(await isRejected(probe))) return false
  await sleep(probe.clock, probePauseMs, probe.signal)
  return (await isRejected(probe)) && probe.isUnresponsive()
}

async function isRejected(probe: CrashProbe): Promise<boolean> {
  if (probe.signal.aborted || !probe.isUnresponsive()) return false
  const { host, port } = probe.endpoint
  return (await probe.transport.probe(host, port, probeTimeoutMs)) === 'refused'
}
