/** Sends frames to a broker one at a time, and reconnects whenever the broker closes the connection. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { concatBytes } from '../../src/base/bytes.ts'
import { int32At } from '../../src/base/fields.ts'
import { type Frame } from './frames.ts'

/** The response without its length prefix, or the reason why there was none. */
export type Reaction = Uint8Array | 'closed' | 'silent'

export class Sender {
  readonly #port: number
  #socket: Socket | undefined
  #onOutcome: (reaction: Reaction) => void = () => undefined

  constructor(port: number) {
    this.#port = port
  }

  /** Sends the frame and waits for the outcome, which is `silent` if the broker does nothing for `waitMs`. */
  async send({ bytes }: Frame, waitMs: number): Promise<Reaction> {
    const socket = (this.#socket ??= await this.#connect())
    // A wrong length prefix desynchronizes the stream, so the connection cannot be reused for the next frame.
    const isHonest = int32At(bytes, 0) === bytes.length - 4
    const reaction = await new Promise<Reaction>((resolve) => {
      const timer = setTimeout(resolve, waitMs, 'silent')
      this.#onOutcome = (heard) => {
        clearTimeout(timer)
        resolve(heard)
      }
      if (isHonest) socket.write(bytes)
      else socket.end(bytes)
    })
    if (typeof reaction === 'string' || !isHonest) this.close()
    return reaction
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = undefined
  }

  async #connect(): Promise<Socket> {
    const socket = connect({ port: this.#port, host: '127.0.0.1' })
    socket.on('error', () => undefined)
    await once(socket, 'connect')
    let arrived: Uint8Array = new Uint8Array()
    socket.on('data', (piece) => {
      arrived = concatBytes([arrived, piece])
      if (arrived.length < 4 || arrived.length < 4 + int32At(arrived, 0)) return
      const response = arrived.subarray(4)
      arrived = new Uint8Array()
      if (this.#socket === socket) this.#onOutcome(response)
    })
    socket.once('close', () => {
      if (this.#socket === socket) this.#onOutcome('closed')
    })
    return socket
  }
}
