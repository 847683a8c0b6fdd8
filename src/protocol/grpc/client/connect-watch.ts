/**
 * Limits how long a connection takes to open. grpc-js has no connect timeout and keeps a name's addresses for 30 s, so
 * a connection to a host's former address would hang until the kernel's timeout. The owner closes such a connection, and
 * its next one resolves the name again.
 */
import dns from 'node:dns'
import { isIP } from 'node:net'
import { type ChannelInterface, connectivityState } from '@grpc/grpc-js'
import { type Clock, type Timer } from '../../../ports/clock.ts'
import { TransportFault } from '../../../ports/fault.ts'
import { connectTimeoutMs, resolveAgainMs } from '../../../ports/transport.ts'

export interface ConnectWatchOptions {
  readonly channel: ChannelInterface
  /** Its timers must not keep the process alive. */
  readonly clock: Clock
  readonly host: string
  readonly port: number
  /** A shorter limit for the name lookup and the TCP handshake. Requires calls of `onTcpConnected`. */
  readonly tcpTimeoutMs: number | undefined
  readonly onStuck: (fault: TransportFault) => void
}

/** Most connections are open by then, and cost no additional lookup. */
const firstLookupMs = 50

/** After a stall of this process, timers fire before the events of sockets. */
const stallGraceMs = 50

interface Attempt {
  readonly deadline: Timer
  tcpDeadline?: Timer
  lookup?: Timer
  /** The name's addresses when the attempt began. */
  addresses?: readonly string[]
}

export class ConnectWatch {
  readonly #options: ConnectWatchOptions
  #phase: 'new' | 'open' | 'lost' | 'stopped' = 'new'
  #attempt: Attempt | undefined

  constructor(options: ConnectWatchOptions) {
    this.#options = options
  }

  get isOpen(): boolean {
    return this.#phase === 'open'
  }

  /** True if the connection was open and has ended. grpc-js would reopen it at the same address. */
  get isLost(): boolean {
    return this.#phase === 'lost'
  }

  /** Only a connection that was never open has certainly sent nothing. */
  get wasOpen(): boolean {
    return this.#phase !== 'new'
  }

  /** The fault for the requests of a connection that is closed because its peer does not respond. */
  faultOf(message: string): TransportFault {
    return new TransportFault(this.wasOpen ? 'timeout' : 'unreachable', message)
  }

  /** Follows the channel's state until `stop`. */
  start(): void {
    if (this.#phase === 'stopped') return
    const { channel } = this.#options
    const state = channel.getConnectivityState(false)
    if (state === connectivityState.READY) this.#phase = 'open'
    else if (this.#phase === 'open') this.#phase = 'lost'
    if (state === connectivityState.CONNECTING) this.#attempt ??= this.#beginAttempt()
    else this.#endAttempt()
    channel.watchConnectivityState(state, Infinity, () => {
      this.start()
    })
  }

  onTcpConnected(): void {
    this.#attempt?.tcpDeadline?.cancel()
  }

  stop(): void {
    this.#phase = 'stopped'
    this.#endAttempt()
  }

  #beginAttempt(): Attempt {
    const { clock, host, tcpTimeoutMs } = this.#options
    const attempt: Attempt = {
      deadline: clock.after(connectTimeoutMs, () => {
        this.#giveUp(`no connection within ${connectTimeoutMs} ms`)
      }),
    }
    if (tcpTimeoutMs !== undefined)
      attempt.tcpDeadline = clock.after(tcpTimeoutMs, () => {
        attempt.tcpDeadline = clock.after(stallGraceMs, () => {
          this.#giveUp(`no TCP connection within ${tcpTimeoutMs} ms`)
        })
      })
    if (isIP(host) === 0) this.#lookUpAfter(firstLookupMs, attempt)
    return attempt
  }

  #endAttempt(): void {
    this.#attempt?.deadline.cancel()
    this.#attempt?.tcpDeadline?.cancel()
    this.#attempt?.lookup?.cancel()
    this.#attempt = undefined
  }

  /** Ends the attempt as soon as the name has none of its earlier addresses. */
  #lookUpAfter(delayMs: number, attempt: Attempt): void {
    const { clock, host } = this.#options
    const onFound = (found: readonly { readonly address: string }[]): void => {
      if (this.#attempt !== attempt) return
      const addresses = found.map(({ address }) => address)
      if (addresses.length > 0) attempt.addresses ??= addresses
      const isSame = addresses.some((address) => attempt.addresses?.includes(address) === true)
      if (isSame || addresses.length === 0) this.#lookUpAfter(resolveAgainMs, attempt)
      else this.#giveUp(`its address has changed to ${addresses.join(', ')}`)
    }
    attempt.lookup = clock.after(delayMs, () => {
      dns.promises.lookup(host, { all: true }).then(onFound, () => {
        onFound([])
      })
    })
  }

  #giveUp(reason: string): void {
    const { host, port, onStuck } = this.#options
    onStuck(this.faultOf(`Cannot connect to ${host}:${port}: ${reason}.`))
  }
}
