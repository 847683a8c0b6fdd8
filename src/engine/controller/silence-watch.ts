/**
 * Fences unresponsive brokers. After 300 ms without a heartbeat in flight, it probes the broker for evidence of a
 * crash. After the session timeout, it fences the broker without evidence. It wakes when the next of these is due,
 * usually a few times a second.
 */
import { findListener } from '../../base/listener-name.ts'
import { type BrokerRegistration } from '../../core/metadata/image/image.ts'
import { type Settings } from '../../core/config/settings.ts'
import { type NodeId } from '../../base/id.ts'
import { type Clock } from '../ports/clock.ts'
import { type Telemetry } from '../ports/telemetry.ts'
import { type Transport } from '../ports/transport.ts'
import { sleep } from '../runtime/sleep.ts'
import { type Lifecycle } from '../runtime/lifecycle.ts'
import { evidenceSilenceMs, findCrashEvidence } from './crash-evidence.ts'
import { type Heartbeats } from './heartbeats.ts'
import { type ControllerTerm } from './term.ts'

const lookMsMax = 250
const lookMsMin = 10

/** If a check runs this much later than scheduled, this process has stalled and the brokers are not to blame. */
const stallMsMin = 100

export interface SilenceWatchOptions {
  readonly clock: Clock
  readonly transport: Transport
  readonly telemetry: Telemetry
  readonly settings: Settings
  readonly term: ControllerTerm
  readonly heartbeats: Heartbeats
  /** Runs the crash probes. */
  readonly lifecycle: Lifecycle
}

export class SilenceWatch {
  readonly #options: SilenceWatchOptions
  readonly #hunted = new Set<NodeId>()

  constructor(options: SilenceWatchOptions) {
    this.#options = options
  }

  /** Runs until the term ends. */
  async run(): Promise<void> {
    const { clock, term, heartbeats } = this.#options
    while (!term.signal.aborted) {
      const dueInMs = await this.#look()
      const dueAtMs = clock.nowMs() + dueInMs
      await sleep(clock, dueInMs, term.signal)
      const lateMs = clock.nowMs() - dueAtMs
      if (lateMs > stallMsMin) heartbeats.forgive(lateMs)
    }
  }

  // Returns the delay until the next check.
  async #look(): Promise<number> {
    const { clock, term, heartbeats, settings } = this.#options
    const sessionMs = settings['broker.session.timeout.ms']
    const image = term.controller.image()
    const nowMs = clock.nowMs()
    heartbeats.observe(image, nowMs)
    let dueInMs = lookMsMax
    for (const broker of image.brokers.values()) {
      if (broker.isFenced) continue
      const silenceMs = heartbeats.silenceMs(broker, nowMs)
      if (silenceMs >= sessionMs) {
        await this.#fence(broker, 'session-timeout')
        continue
      }
      const absenceMs = heartbeats.absenceMs(broker, nowMs)
      if (absenceMs >= evidenceSilenceMs) this.#hunt(broker)
      else dueInMs = Math.min(dueInMs, evidenceSilenceMs - absenceMs)
      dueInMs = Math.min(dueInMs, sessionMs - silenceMs)
    }
    return Math.max(lookMsMin, dueInMs)
  }

  #hunt(broker: BrokerRegistration): void {
    const { clock, transport, term, heartbeats, settings, lifecycle } = this.#options
    const listener = settings['inter.broker.listener.name']
    const endpoint = findListener(broker.endpoints, listener)
    const isOff = !settings['controller.crash.evidence.enable'] || endpoint === undefined
    if (isOff || this.#hunted.has(broker.id)) return
    this.#hunted.add(broker.id)
    lifecycle.spawn('crash-evidence', async () => {
      try {
        const isSilent = (): boolean =>
          heartbeats.absenceMs(broker, clock.nowMs()) >= evidenceSilenceMs
        const hunt = { clock, transport, endpoint, isSilent, signal: term.signal }
        if (await findCrashEvidence(hunt)) await this.#fence(broker, 'crash-evidence')
      } finally {
        this.#hunted.delete(broker.id)
      }
    })
  }

  async #fence(broker: BrokerRegistration, reason: string): Promise<void> {
    const { term, telemetry, heartbeats } = this.#options
    const silent = { brokerId: broker.id, brokerEpoch: broker.epoch }
    const outcome = await term.perform(() => term.controller.decideFence(silent))
    if (!outcome.ok || !outcome.value.isFenced) return
    heartbeats.end(broker.id)
    telemetry.log('warn', 'broker-fenced', { ...silent, reason })
  }
}
