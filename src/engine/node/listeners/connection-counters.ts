/** Counts the connections and the failed authentications of one listener, for `/metrics`. */
import { scramMechanisms } from '../../../core/security/scram.ts'
import { type Authenticator, type SaslExchange } from '../../ports/security/authenticator.ts'
import { type Metric, metric } from '../../ports/telemetry.ts'
import { type ConnectionEvent } from '../../ports/transport.ts'
import { Counter } from '../../runtime/counter.ts'

/** A client may name any mechanism, so all that are not enabled share the label `unsupported`. */
const mechanisms = [...scramMechanisms, 'PLAIN', 'OAUTHBEARER', 'SSL', 'unsupported'] as const

export class ConnectionCounters {
  readonly #listener: string
  readonly #rejected = new Counter('reason', ['limit', 'quota', 'protocol'])
  readonly #failures = new Counter('mechanism', mechanisms)
  #openedCount = 0
  #closedCount = 0

  constructor(listener: string) {
    this.#listener = listener
  }

  readonly record = (event: ConnectionEvent): void => {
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
        return exchange && this.#counting(exchange, mechanism)
      },
      ...(byPassword && { beginByPassword: (peer) => this.#counting(byPassword(peer), 'PLAIN') }),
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

  #counting(exchange: SaslExchange, mechanism: string): SaslExchange {
    return {
      evaluate: async (bytes) => {
        const outcome = await exchange.evaluate(bytes)
        if (!outcome.ok && outcome.code === 'SASL_AUTHENTICATION_FAILED')
          this.#failures.add(mechanisms.find((known) => known === mechanism) ?? 'unsupported')
        return outcome
      },
    }
  }
}
