/**
 * Keeps a few connections beyond a listener's limits for a short time. An operator must be able to find and limit the
 * client that holds all the others, and any other gRPC client should learn why it is rejected.
 */
import type { Socket } from 'node:net'
import { peerOf } from '../../host/tls/tls-acceptor.ts'

export const reservedConnectionCount = 8
/** Enough for the handshakes and the first call. */
const unclaimedMs = 2000
const claimedMs = 30_000

interface Reserved {
  readonly socket: Socket
  readonly reason: string
  timer: NodeJS.Timeout
  isClaimed: boolean
}

export class ConnectionReserve {
  readonly #byPeer = new Map<string, Reserved>()

  /** Takes a connection that is over a limit. When full, closes the oldest that is unclaimed, which may be this one. */
  add(socket: Socket, reason: string): void {
    const peer = peerOf(socket)
    const reserved = { socket, reason, timer: closeAfter(socket, unclaimedMs), isClaimed: false }
    this.#byPeer.set(peer, reserved)
    socket.once('close', () => {
      clearTimeout(reserved.timer)
      if (this.#byPeer.get(peer) === reserved) this.#byPeer.delete(peer)
    })
    const open = [...this.#byPeer.values()].filter((each) => !each.socket.destroyed)
    if (open.length >= reservedConnectionCount)
      open.find(({ isClaimed }) => !isClaimed)?.socket.destroy()
  }

  /** The limit that a connection exceeds, or undefined if it is within all limits. */
  reasonOf(peer: string): string | undefined {
    return this.#byPeer.get(peer)?.reason
  }

  /** Gives a diagnostic command the time to finish. */
  claim(peer: string): void {
    const reserved = this.#byPeer.get(peer)
    if (reserved === undefined || reserved.isClaimed) return
    reserved.isClaimed = true
    clearTimeout(reserved.timer)
    reserved.timer = closeAfter(reserved.socket, claimedMs)
  }
}

function closeAfter(socket: Socket, ms: number): NodeJS.Timeout {
  return setTimeout(() => socket.destroy(), ms)
}
