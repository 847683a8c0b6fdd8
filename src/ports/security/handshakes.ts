/**
 * The port that tests a node's certificates and credentials. Open connections between nodes outlive both, so a mistake
 * would otherwise show only at the next restart.
 */
import { type ClusterId, type NodeId } from '../../base/id.ts'
import { type Endpoint } from '../../protocol/core/api/endpoint.ts'
import { type HandshakeProblem } from '../../protocol/core/api/health.ts'

/** A listener of another node that this node connects to. */
export interface Peer extends Endpoint {
  readonly nodeId: NodeId
  /** Clients cannot reach such a node, so the brokers report its problems. */
  readonly isDedicatedController: boolean
}

export interface HandshakeContext {
  readonly clusterId: ClusterId
  /** True for every principal if ACLs are off. */
  readonly isSuperUser: (principal: string) => boolean
  readonly peers: () => readonly Peer[]
}

export interface Handshakes {
  /** Returns the reason if the other nodes would reject the certificates that this node starts with. */
  readonly verify: (context: HandshakeContext) => Promise<string | undefined>
  /** Adopts renewed certificates that work, and opens a new connection to each peer in turn, until `signal` aborts. */
  readonly run: (context: HandshakeContext, signal: AbortSignal) => Promise<void>
  readonly problems: () => readonly HandshakeProblem[]
}
