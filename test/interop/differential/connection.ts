/** A connection that sends one raw Kafka request at a time, and reconnects after the broker has closed it. */
import { connect, type Socket } from 'node:net'
import { concatBytes } from '../../../src/base/bytes.ts'
import { readResponse, writeRequest } from '../../../src/protocol/kafka/core/client-codec.ts'
import { FrameDecoder } from '../../../src/protocol/kafka/frame-decoder.ts'
import { type Message, servedApi } from './message.ts'

const responseTimeoutMs = 20_000

export class Connection {
  readonly #port: number
  #socket: Socket | undefined
  #settle: (result: Uint8Array | 'closed' | 'down') => void = () => undefined

  constructor(port: number) {
    this.#port = port
  }

  /** Resolves with the response, or with the `outcome` that the broker closed the connection. */
  async exchange(name: string, version: number, request: Message): Promise<Message> {
    const call = { api: servedApi(name).schema, version, correlationId: 1, clientId: 'test' }
    const body = concatBytes(writeRequest(call, request as never))
    const length = Buffer.alloc(4)
    length.writeInt32BE(body.length)
    let timer: NodeJS.Timeout | undefined
    const result = await new Promise<Uint8Array | string>((resolve) => {
      this.#settle = resolve
      timer = setTimeout(resolve, responseTimeoutMs, 'no response')
      this.#socket ??= this.#open()
      this.#socket.write(concatBytes([length, body]))
    })
    clearTimeout(timer)
    if (typeof result !== 'string') return readResponse(call, result)
    this.close()
    if (result === 'down') throw new Error(`The broker on port ${this.#port} is down.`)
    if (result === 'no response') throw new Error(`Timed out waiting for the response to ${name}.`)
    return { outcome: result }
  }

  close(): void {
    this.#socket?.destroy()
    this.#socket = undefined
  }

  #open(): Socket {
    const socket = connect({ port: this.#port, host: '127.0.0.1', noDelay: true })
    const frames = new FrameDecoder({
      bytesMax: () => 100_000_000,
      reserve: () => true,
      receive: (frame) => {
        this.#settle(frame)
      },
    })
    // `close` follows any other error.
    socket.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ECONNREFUSED') this.#settle('down')
    })
    socket.on('close', () => {
      if (this.#socket !== socket) return
      this.#socket = undefined
      this.#settle('closed')
    })
    socket.on('data', (chunk) => {
      frames.push(chunk)
    })
    return socket
  }
}
