/**
 * Moves a client's channel on to another address of its host name. A bootstrap name can stand for several brokers, as a
 * headless Kubernetes Service does, and grpc-js always takes the first address that connects. Its own shuffle is no
 * substitute: it never swaps two addresses.
 */
import dns, { type LookupAddress } from 'node:dns'
import { isIP } from 'node:net'

export class AddressRotation {
  readonly #host: string
  readonly #port: number
  #turn = 0
  #isLookingUp = false
  #target: string | undefined

  constructor(host: string, port: number) {
    this.#host = host
    this.#port = port
  }

  /** Looks up the name in the background, so that the next connection starts at another address. */
  advance(): void {
    if (this.#isLookingUp || isIP(this.#host) !== 0) return
    this.#isLookingUp = true
    const finish = (found: readonly LookupAddress[]): void => {
      this.#isLookingUp = false
      this.#target = this.#targetOf(found)
    }
    // The next connection resolves the name itself, and reports a failure.
    dns.promises.lookup(this.#host, { all: true }).then(finish, () => {
      finish([])
    })
  }

  /** Returns the gRPC target for one connection, or undefined if it should use the name. */
  take(): string | undefined {
    const target = this.#target
    this.#target = undefined
    return target
  }

  #targetOf(found: readonly LookupAddress[]): string | undefined {
    // A target lists the addresses of one family.
    const family = found.some((one) => one.family === 4) ? 4 : 6
    // DNS servers may rotate their responses, so only a fixed order reaches every address.
    const addresses = found
      .filter((one) => one.family === family)
      .map(({ address }) => `${family === 4 ? address : `[${address}]`}:${this.#port}`)
      .sort()
    if (addresses.length < 2) return undefined
    const first = this.#turn++ % addresses.length
    return `ipv${family}:${[...addresses.slice(first), ...addresses.slice(0, first)].join()}`
  }
}
