/** Sends frames to a broker one at a time, and reconnects whenever the broker closes the connection. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { concatBytes } from '../../src/base/bytes.ts'
import { int32At } from '../../src/base/big-endian.ts'
import { type Frame } from './frames.ts'

/** The response without its length prefix, or the reason why there was none. */
export type SendOutcome = Uint8Array | 'closed' | 'silent'

export class Sender {
  readonly #port: number
  #socket: Socket | undefined
  #onOutcome: (outcome: SendOutcome) => void = () => undefined

  constructor(port: number) {
    this.#port = port
  }

  /** Sends the frame and waits for the outcome, which is `silent` if the broker does nothing for `waitMs`. */
  async send({ bytes }: Frame, waitMs: number): Promise<SendOutcome> {
    const socket = (this.#socket ??= await this.#connect())
    // A wrong length prefix desynchronizes the stream, so the connection cannot be reused for the next frame.
    const isLengthCorrect = int32At(bytes, 0) === bytes.length - 4
    const outcome = await new Promise<SendOutcome>((resolve) => {
      const timer = setTimeout(resolve, waitMs, 'silent')
      this.#onOutcome = (result) => {
        clearTimeout(timer)
        resolve(result)
      }
      if (isLengthCorrect) socket.write(bytes)
      else socket.end(bytes)
    })
    if (typeof outcome === 'string' || !isLengthCorrect) this.close()
    return outcome
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = undefined
  }

  async #connect(): Promise<Socket> {
    const socket = connect({ port: this.#port, host: '127.0.0.1' })
    socket.on('error', () => undefined)
    await once(socket, 'connect')
    let received: Uint8Array = new Uint8Array()
    socket.on('data', (chunk) => {
      received = concatBytes([received, chunk])
      if (received.length < 4 || received.length < 4 + int32At(received, 0)) return
      const response = received.subarray(4)
      received = new Uint8Array()
      if (this.#socket === socket) this.#onOutcome(response)
    })
    socket.once('close', () => {
      if (this.#socket === socket) this.#onOutcome('closed')
    })
    return socket
  }
}
