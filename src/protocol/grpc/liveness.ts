/**
 * Detects dead peers on both sides of a gRPC connection. grpc-js sends the pings, but would accept only their
 * acknowledgements as a sign of life, and those wait behind the data on a slow link. Here every byte counts.
 */
import type { Socket } from 'node:net'
import type { ChannelOptions } from '@grpc/grpc-js'
import { type Movement, watchProgress } from '../../host/system/sockets/socket-progress.ts'

/** Makes grpc-js send pings, but not judge them. */
export function pingOptions(intervalMs: number): ChannelOptions {
  return { 'grpc.keepalive_time_ms': intervalMs, 'grpc.keepalive_timeout_ms': 2 ** 31 - 1 }
}

/** Samples many sockets with one timer. Like the pings, it runs in real time and does not keep the process alive. */
export class SocketSampler {
  readonly #intervalMs: number
  readonly #samplers = new Set<() => void>()
  #timer: NodeJS.Timeout | undefined

  constructor(intervalMs: number) {
    this.#intervalMs = intervalMs
  }

  /** Calls `onSample` until the socket closes. */
  add(socket: Socket, onSample: (movement: Movement) => void): void {
    if (socket.destroyed) return
    const movement = watchProgress(socket)
    const sample = (): void => {
      onSample(movement())
    }
    this.#samplers.add(sample)
    this.#timer ??= setInterval(() => {
      for (const each of this.#samplers) each()
    }, this.#intervalMs).unref()
    socket.once('close', () => {
      this.#samplers.delete(sample)
      if (this.#samplers.size > 0) return
      clearInterval(this.#timer)
      this.#timer = undefined
    })
  }

  /** Calls `onSilent` when no bytes have moved for `silenceMsMax`. */
  watchForSilence(socket: Socket, silenceMsMax: number, onSilent: () => void): void {
    let silentMs = 0
    this.add(socket, ({ receivedBytes, drainedBytes }) => {
      silentMs = receivedBytes + drainedBytes > 0 ? 0 : silentMs + this.#intervalMs
      if (silentMs + this.#intervalMs >= silenceMsMax) onSilent()
    })
  }
}
