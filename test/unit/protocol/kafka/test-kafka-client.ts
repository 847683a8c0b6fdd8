/** A minimal Kafka client for tests, which writes requests and reads responses frame by frame. */
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { concatBytes } from '../../../../src/base/bytes.ts'
import { codecOf, isFlexible } from '../../../../src/protocol/kafka/core/codecs.ts'
import { WireReader } from '../../../../src/protocol/kafka/core/reader.ts'
import {
  type Api,
  type Fields,
  type Read,
  type Written,
} from '../../../../src/protocol/kafka/core/schema.ts'
import { WireWriter } from '../../../../src/protocol/kafka/core/writer.ts'
import { FrameDecoder } from '../../../../src/protocol/kafka/frame-decoder.ts'

interface ApiOf<Q extends Fields, R extends Fields> extends Api {
  readonly request: Q
  readonly response: R
}

export class TestKafkaClient implements AsyncDisposable {
  readonly socket: Socket
  readonly #frames: Uint8Array[] = []
  readonly #waiting: ((frame: Uint8Array) => void)[] = []

  private constructor(socket: Socket) {
    this.socket = socket
    const frames = new FrameDecoder({
      bytesMax: () => 100_000_000,
      reserve: () => true,
      receive: (frame) => {
        const wake = this.#waiting.shift()
        if (wake === undefined) this.#frames.push(frame)
        else wake(frame)
      },
    })
    socket.on('error', () => undefined)
    socket.on('data', (chunk) => {
      frames.push(chunk)
    })
  }

  static async connect(port: number): Promise<TestKafkaClient> {
    const socket = connect({ port, host: '127.0.0.1' })
    await once(socket, 'connect')
    return new TestKafkaClient(socket)
  }

  /** Wraps an established connection. */
  static over(socket: Socket): TestKafkaClient {
    return new TestKafkaClient(socket)
  }

  /** Sends a request with this correlation ID. */
  send<Q extends Fields, R extends Fields>(
    api: ApiOf<Q, R>,
    version: number,
    correlationId: number,
    request: Written<Q>,
  ): void {
    const writer = new WireWriter()
    writer.int16(api.key)
    writer.int16(version)
    writer.int32(correlationId)
    writer.text('test', false)
    if (isFlexible(api, version)) writer.uvarint(0)
    codecOf(api, api.request, version).write(writer, request)
    const length = new WireWriter()
    length.int32(writer.length)
    this.socket.write(concatBytes([...length.finish(), ...writer.finish()]))
  }

  /** Returns the raw bytes of the next response. */
  async frame(): Promise<Uint8Array> {
    return (
      this.#frames.shift() ??
      (await new Promise<Uint8Array>((resolve) => this.#waiting.push(resolve)))
    )
  }

  /** Returns the correlation ID of the next response, and a reader for the rest. */
  async next(): Promise<{ readonly correlationId: number; readonly body: WireReader }> {
    const body = new WireReader(await this.frame())
    return { correlationId: body.int32(), body }
  }

  /** Decodes the next response, which must belong to this API. */
  async read<Q extends Fields, R extends Fields>(
    api: ApiOf<Q, R>,
    version: number,
  ): Promise<Read<R>> {
    const { body } = await this.next()
    if (isFlexible(api, version) && api.name !== 'ApiVersions') body.uvarint()
    return codecOf(api, api.response, version).read(body)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.socket.destroyed) return
    const closed = once(this.socket, 'close')
    this.socket.destroy()
    await closed
  }
}
