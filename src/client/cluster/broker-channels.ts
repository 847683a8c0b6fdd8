/**
 * A client's channels, one for each address. A channel opens on its first request, and closes once no broker has its
 * address any more, so that a long-lived client keeps nothing for brokers that were removed or have moved.
 */
import { type Address, addressText } from '../core/address.ts'
import { type Channel } from '../../ports/transport.ts'

export interface BrokerChannel {
  readonly channel: Channel
  /** The caller counts its requests in flight here. */
  requestCount: number
}

export class BrokerChannels {
  readonly #connect: (address: Address) => Channel
  readonly #open = new Map<string, BrokerChannel>()

  constructor(connect: (address: Address) => Channel) {
    this.#connect = connect
  }

  to(address: Address): BrokerChannel {
    const key = addressText(address)
    const known = this.#open.get(key)
    if (known !== undefined) return known
    const opened = { channel: this.#connect(address), requestCount: 0 }
    this.#open.set(key, opened)
    return opened
  }

  isSlow(address: Address | undefined): boolean {
    return address !== undefined && this.#open.get(addressText(address))?.channel.isSlow() === true
  }

  /** Removes the channels to all other addresses, unless a request is in flight. The caller closes them. */
  removeUnlisted(addresses: readonly Address[]): readonly Channel[] {
    const listed = new Set(addresses.map(addressText))
    const removed: Channel[] = []
    for (const [key, { channel, requestCount }] of this.#open) {
      if (listed.has(key) || requestCount > 0) continue
      this.#open.delete(key)
      removed.push(channel)
    }
    return removed
  }

  async close(): Promise<void> {
    const open = [...this.#open.values()]
    this.#open.clear()
    await Promise.all(open.map(async ({ channel }) => channel.close()))
  }
}
