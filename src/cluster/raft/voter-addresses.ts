/**
 * Finds voters that have moved. The metadata log records each voter's address, and only a leader can change it, so voters
 * that all moved could never elect one. A voter that is not at its recorded address is therefore searched among the
 * bootstrap servers, each of which names its node ID in the handshake.
 */
import { type NodeId } from '../../base/id.ts'
import { type Clock } from '../../ports/clock.ts'
import { type Channel } from '../../ports/transport.ts'

export interface QuorumAddress {
  readonly host: string
  readonly port: number
  /** Absent for a bootstrap server, which is always a controller listener. */
  readonly listener?: string
}

interface VoterAddressesOptions {
  readonly clock: Clock
  readonly bootstrap: readonly QuorumAddress[]
  readonly channelTo: (address: QuorumAddress) => Channel
  readonly requestTimeoutMs: number
}

const searchIntervalMs = 1000

export class VoterAddresses {
  readonly #options: VoterAddressesOptions
  /** The voters that are not at their recorded address, with the bootstrap server that they were found at. */
  readonly #moved = new Map<NodeId, QuorumAddress | undefined>()
  #nextSearchAtMs = -Infinity

  constructor(options: VoterAddressesOptions) {
    this.#options = options
  }

  addressOf(id: NodeId, recorded: QuorumAddress): QuorumAddress {
    return this.#moved.get(id) ?? recorded
  }

  /** Called after each request to a voter, with the node that responded at that address. */
  observe(id: NodeId, address: QuorumAddress, responder: NodeId | undefined): void {
    if (responder === id) {
      if (this.#moved.get(id) === undefined) this.#moved.delete(id)
      return
    }
    const isListed = this.#options.bootstrap.some(
      ({ host, port }) => host === address.host && port === address.port,
    )
    // A silent address that the configuration still lists belongs to a node that is down.
    if (responder === undefined && isListed && !this.#moved.has(id)) return
    this.#moved.set(id, undefined)
    this.#search()
  }

  #search(): void {
    const { clock, bootstrap, channelTo, requestTimeoutMs: timeoutMs } = this.#options
    if (clock.nowMs() < this.#nextSearchAtMs) return
    this.#nextSearchAtMs = clock.nowMs() + searchIntervalMs
    for (const address of bootstrap) {
      const channel = channelTo(address)
      const onOutcome = (): void => {
        const id = channel.peer()?.nodeId
        if (id !== undefined && this.#moved.has(id)) this.#moved.set(id, address)
      }
      channel.submit('describe-quorum', {}, { timeoutMs }, { onOutcome, onFault: () => undefined })
    }
  }
}
