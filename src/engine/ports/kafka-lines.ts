/**
 * Connections of a node to the brokers of another cluster that speaks Kafka's protocol. They carry frames and know nothing of what
 * is in them. Implemented by `edge/kafka/lines.ts` and by `sim/mirror`.
 */
import { type SourceLogin, type SourceTls } from '../../core/api/mirrors.ts'

export interface LineTarget {
  readonly host: string
  readonly port: number
  /** Absent: plain. */
  readonly tls?: SourceTls | undefined
}

/** One connection, with one request at a time. After any fault it is closed for good. */
export interface KafkaLine {
  /**
   * Sends a frame, once the connection is there, and resolves with the next one that arrives, which the caller owns. Both are
   * without their lengths. Rejects with `TransportFault`: `timeout` when not a byte came for `silenceMsMax`.
   */
  readonly exchange: (request: readonly Uint8Array[], silenceMsMax: number) => Promise<Uint8Array>
  readonly isOpen: () => boolean
  readonly close: () => void
}

export interface KafkaLines {
  /** Returns at once; the first exchange tells whether the connection came about. */
  readonly open: (target: LineTarget) => KafkaLine
  /** An access token for a client's credentials (RFC 6749 §4.4). Rejects with `TransportFault`. */
  readonly token: (login: SourceLogin) => Promise<string>
}
