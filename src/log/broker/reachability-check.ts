/**
 * Checks that this broker can reach each other broker at its advertised address, once per registration. A restarted
 * broker connects to its peers at once, but they cannot connect to it while DNS still returns its former address. The
 * heartbeats report the result, and the controller delays that broker's leaderships and readiness.
 */
import { type BrokerEpoch, type NodeId } from '../../base/id.ts'
import { findListener } from '../../base/listener-name.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { protocolVersions } from '../../protocol/core/api/hello.ts'
import { type Settings } from '../../config/settings.ts'
import { type BrokerRegistration } from '../../cluster/metadata/core/image/image.ts'
import { TransportFault } from '../../ports/fault.ts'
import { type Ports } from '../../ports/ports.ts'
import { connectTimeoutMs } from '../../ports/transport.ts'
import { type MetadataPublisher } from '../../cluster/raft/metadata-publisher.ts'
import { Lifecycle } from '../../runtime/lifecycle.ts'
import { Notifier } from '../../runtime/notifier.ts'
import { sleep } from '../../runtime/sleep.ts'
import { type BrokerIdentity } from './broker-identity.ts'

export interface ReachabilityCheckDeps {
  readonly ports: Pick<Ports, 'clock' | 'telemetry' | 'transport'>
  readonly settings: Settings
  readonly identity: BrokerIdentity
  readonly metadata: MetadataPublisher
}

const retryMs = 500
/** When a failure is first logged, and how often after that. */
const firstWarningMs = 5000
const warningIntervalMs = 60_000

export class ReachabilityCheck {
  /** Notified when a broker has been reached. */
  readonly changed = new Notifier()
  readonly #deps: ReachabilityCheckDeps
  readonly #reached = new Map<NodeId, BrokerEpoch>()
  readonly #checking = new Set<BrokerEpoch>()

  constructor(deps: ReachabilityCheckDeps) {
    this.#deps = deps
  }

  /** The brokers in the latest image whose current registration has not been reached. */
  unreached(): readonly BrokerRegistration[] {
    const { metadata, identity } = this.#deps
    return [...metadata.current().brokers.values()].filter(
      ({ id, epoch }) => id !== identity.nodeId && this.#reached.get(id) !== epoch,
    )
  }

  /** Checks each broker from the time that it is unfenced, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { ports, metadata } = this.#deps
    const checks = new Lifecycle(ports.telemetry)
    while (!signal.aborted) {
      const { brokers } = metadata.current()
      for (const id of this.#reached.keys()) if (!brokers.has(id)) this.#reached.delete(id)
      for (const broker of this.unreached()) {
        if (broker.isFenced || this.#checking.has(broker.epoch)) continue
        this.#checking.add(broker.epoch)
        checks.spawn('reachability-check', async (closed) => this.#check(broker, closed))
      }
      await metadata.published.until(() => metadata.current().brokers !== brokers, { signal })
    }
    await checks.close()
  }

  async #check({ id, epoch, endpoints }: BrokerRegistration, signal: AbortSignal): Promise<void> {
    const { ports, settings, metadata } = this.#deps
    const { clock, telemetry } = ports
    const endpoint = findListener(endpoints, settings['inter.broker.listener.name'])
    const isCurrent = (): boolean => {
      const latest = metadata.current().brokers.get(id)
      return !signal.aborted && latest?.epoch === epoch && !latest.isFenced
    }
    let warnAtMs = clock.nowMs() + firstWarningMs
    while (isCurrent()) {
      // Without that listener, waiting would not help.
      const reason = endpoint && (await this.#failureOf(id, endpoint, signal))
      if (reason === undefined) {
        if (epoch > (this.#reached.get(id) ?? -1)) this.#reached.set(id, epoch)
        this.changed.notify()
        break
      }
      if (clock.nowMs() >= warnAtMs && isCurrent()) {
        telemetry.log('warn', 'broker-unreachable', { brokerId: id, reason })
        warnAtMs = clock.nowMs() + warningIntervalMs
      }
      await sleep(clock, retryMs, signal)
    }
    this.#checking.delete(epoch)
  }

  /** An open port is not enough, because the former address may now be that of another node. */
  async #failureOf(id: NodeId, to: Endpoint, signal: AbortSignal): Promise<string | undefined> {
    const { ports, identity } = this.#deps
    const hello = {
      clusterId: identity.clusterId,
      protocolMin: protocolVersions.min,
      protocolMax: protocolVersions.max,
      clientId: `broker-${identity.nodeId}`,
      features: [],
    }
    const channel = ports.transport.connect({ ...to, hello, role: 'broker' })
    try {
      const options = { timeoutMs: connectTimeoutMs, signal }
      const outcome = await channel.request('metadata', { topics: 'none' }, options)
      const other = channel.peer()?.nodeId
      if (other === undefined && !outcome.ok) return outcome.message
      return (other ?? id) === id ? undefined : `${to.host}:${to.port} leads to node ${other}.`
    } catch (cause) {
      if (!(cause instanceof TransportFault)) throw cause
      return cause.message
    } finally {
      await channel.close()
    }
  }
}
