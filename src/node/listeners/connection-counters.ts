/** Counts the connections and the failed authentications of one listener, for `/metrics` and by client. */
import { scramMechanisms } from '../../protocol/core/security/scram.ts'
import { type Authenticator, type SaslExchange } from '../../ports/security/authenticator.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { type ConnectionEvent } from '../../ports/transport.ts'
import { Counter } from '../../runtime/metrics.ts'
import { addressOfPeer, type ClientUsage } from '../../cluster/access/core/client-usage.ts'
import { RecentMap } from '../../base/recent-map.ts'
import { type Rejection } from '../../protocol/core/api/error-code.ts'
import { type Ports } from '../../ports/ports.ts'
import { claimedUserOf } from '../security/node-authenticator.ts'

/** A client may name any mechanism, so all that are not enabled share the label `unsupported`. */
const mechanisms = [...scramMechanisms, 'PLAIN', 'OAUTHBEARER', 'SSL', 'unsupported'] as const

const logIntervalMs = 60_000

export class ConnectionCounters {
  readonly #listener: string
  readonly #rejected = new Counter('reason', ['limit', 'quota', 'protocol'])
  readonly #failures = new Counter('mechanism', mechanisms)
  readonly #ports: Pick<Ports, 'clock' | 'telemetry'>
  readonly #clients: ClientUsage | undefined
  /** When a failed authentication was last logged, by address. */
  readonly #loggedAtMs = new RecentMap<string, number>(1000)
  #openedCount = 0
  #closedCount = 0

  constructor(
    listener: string,
    ports: Pick<Ports, 'clock' | 'telemetry'>,
    clients: ClientUsage | undefined,
  ) {
    this.#ports = ports
    this.#clients = clients
    this.#listener = listener
  }

  readonly record = (event: ConnectionEvent, peer = ''): void => {
    this.#countByClient(event, peer)
    if (event === 'opened') this.#openedCount += 1
    else if (event === 'closed') this.#closedCount += 1
    else if (event === 'tls-failed') this.#failures.add('SSL')
    else if (event === 'unsupported-mechanism') this.#failures.add('unsupported')
    else this.#rejected.add(event)
  }

  /** Returns an authenticator that counts the failures of the given one. */
  countingFailures(authenticator: Authenticator | undefined): Authenticator | undefined {
    if (authenticator === undefined) return undefined
    const byPassword = authenticator.beginByPassword?.bind(authenticator)
    return {
      mechanisms: authenticator.mechanisms,
      begin: (mechanism, peer) => {
        const exchange = authenticator.begin(mechanism, peer)
        if (exchange === undefined) this.record('unsupported-mechanism')
        return exchange && this.#counting(exchange, mechanism, peer)
      },
      ...(byPassword && {
        beginByPassword: (peer) => this.#counting(byPassword(peer), 'PLAIN', peer),
      }),
    }
  }

  metrics(): readonly Metric[] {
    const labels = { listener: this.#listener }
    return [
      metric('kafka_server_socketservermetrics_connection_count', [
        { labels, value: this.#openedCount - this.#closedCount },
      ]),
      metric('kafka_server_socketservermetrics_connection_creation_total', [
        { labels, value: this.#openedCount },
      ]),
      metric('sluice_rejected_connections_total', this.#rejected.samples(labels)),
      metric(
        'kafka_server_socketservermetrics_failed_authentication_total',
        this.#failures.samples(labels),
      ),
    ]
  }

  #countByClient(event: ConnectionEvent, peer: string): void {
    if (event === 'opened') this.#clients?.opened(peer, this.#ports.clock.nowMs())
    else if (event === 'closed') this.#clients?.closed(peer)
    else if (event === 'limit') this.#clients?.rejected(this.#ports.clock.nowMs())
  }

  #onFailure(rejection: Rejection, mechanism: string, peer: string): void {
    this.#failures.add(mechanisms.find((known) => known === mechanism) ?? 'unsupported')
    const { clock, telemetry } = this.#ports
    const [user, address, nowMs] = [claimedUserOf(rejection), addressOfPeer(peer), clock.nowMs()]
    const clientId = this.#clients?.failedAuthentication(peer, user, nowMs)
    if (nowMs - (this.#loggedAtMs.get(address) ?? -Infinity) < logIntervalMs) return
    this.#loggedAtMs.set(address, nowMs)
    const fields = { listener: this.#listener, peer, user, clientId, mechanism }
    telemetry.log('warn', 'authentication-failed', { ...fields, reason: rejection.message })
  }

  #counting(exchange: SaslExchange, mechanism: string, peer = ''): SaslExchange {
    return {
      evaluate: async (bytes) => {
        const outcome = await exchange.evaluate(bytes)
        if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
          this.#onFailure(outcome, mechanism, peer)
        return outcome
      },
    }
  }
}
