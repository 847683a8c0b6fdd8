/**
 * The ports of mirrors: connections to the brokers of another Kafka-protocol cluster, and the secrets that authenticate
 * them. Connections carry opaque frames. Implemented by `host/` and by `test/sim/scenarios/mirror`.
 */
import { type SourceCredentials, type SourceTls } from '../../protocol/core/api/mirror-state.ts'
import { type SecretReference } from '../../protocol/core/security/secret-reference.ts'

export interface KafkaEndpoint {
  readonly host: string
  readonly port: number
  /** Undefined for plaintext. */
  readonly tls?: SourceTls | undefined
}

/** A connection with at most one request in flight. Any fault closes it permanently. */
export interface KafkaConnection {
  /**
   * Sends a frame once connected, and resolves with the next frame received, which the caller owns. Neither includes
   * the length prefix. Rejects with `TransportFault`, with code `timeout` if no byte arrives for `silenceMsMax`.
   */
  readonly exchange: (request: readonly Uint8Array[], silenceMsMax: number) => Promise<Uint8Array>
  readonly isOpen: () => boolean
  readonly close: () => void
}

export interface SourceToken {
  readonly value: string
  /** Reports that a broker has rejected the token, so that it is replaced soon. */
  readonly onRejected: () => void
}

export interface KafkaConnector {
  /** If set, passwords and tokens go without TLS only to loopback, and errors give this as the way to allow more. */
  readonly plaintextOptOut?: string | undefined
  /** Returns immediately. A failure to connect surfaces in the first `exchange`. */
  readonly open: (target: KafkaEndpoint) => KafkaConnection
  /** Returns a cached or new access token from the OAuth client credentials grant (RFC 6749 §4.4). Rejects with `TransportFault`. */
  readonly token: (credentials: SourceCredentials) => Promise<SourceToken>
}

/** The files and environment variables of a node that a mirror's credentials may reference. */
export interface Secrets {
  /**
   * Reads the current value. Rejects with `TransportFault`, whose message names the reference and never contains a
   * value.
   */
  readonly read: (reference: SecretReference) => Promise<string>
}

declare module '../../ports/ports.ts' {
  interface Ports {
    /** If absent, mirrors cannot connect to their source. */
    readonly kafka?: KafkaConnector
    /** If absent, a mirror's credentials cannot reference secrets. */
    readonly secrets?: Secrets
  }
}
