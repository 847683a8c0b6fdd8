/**
 * A pool of reusable buffers (slabs) for large outgoing frames. grpc-js allocates a new buffer for every message. With
 * 1 MiB frames, V8 then ran a full collection every 20 MB, which took a third to a half of a producer's CPU time. Here
 * a frame is written into a slab, and the slab is reused once the socket has taken its bytes.
 *
 * grpc-js 1.14 has no option for this, so this file patches a client's private filter stack, much as
 * `http2-internals.ts` patches servers. A test fails if a new grpc-js version breaks it.
 */
import type { ChannelOptions, Client } from '@grpc/grpc-js'
import { present } from '../../../base/assert.ts'
import type { WireMessage } from '../codec/protobuf.ts'
import { isTestedGrpc } from './grpc-version.ts'

const kib = 1024
/** A frame of 1 MiB and its envelope. */
const slabBytes = 1024 * kib + 64 * kib
/** Smaller frames are not pooled, because the allocator already has pages available for them. */
const frameBytesMin = 64 * kib
const freeCountMax = 6
/**
 * By default grpc-js reports a write of up to 1 MiB as complete once the message is in its retry buffer, sent or not. A
 * message above this limit completes only when the socket has taken it, and only such messages use slabs.
 */
export const unbufferedWriteOptions: ChannelOptions = { 'grpc.per_rpc_retry_buffer_size': 32 * kib }
/** Length of the gRPC message prefix: a compression flag and the message length. */
const prefixBytes = 5

interface Sent<M> {
  readonly message: M
  readonly flags?: number
}

/** Private API of the grpc-js client. Its first filter frames the messages. */
interface FramingFilter {
  sendMessage: (sent: Promise<Sent<WireMessage>>) => Promise<Sent<Buffer | WireMessage>>
}

interface ClientInternals {
  readonly internalChannel?: {
    readonly filterStackFactory?: { readonly factories: { createFilter: () => FramingFilter }[] }
  }
}

/** The slabs of one transport. */
export class FramePool {
  readonly #free: Buffer[] = []
  /** Weak, so that the slab of a message that never reaches the socket is garbage collected with the message. */
  readonly #slabs = new WeakMap<WireMessage, Buffer>()

  /** Makes a client write its large messages into slabs. Call this before the client sends anything. */
  install(client: Client): void {
    if (!isTestedGrpc) return
    const channel = client.getChannel() as unknown as ClientInternals
    const factories = channel.internalChannel?.filterStackFactory?.factories
    const factory = present(factories?.[0], 'grpc-js: the filter that frames messages')
    const createFilter = factory.createFilter.bind(factory)
    factory.createFilter = () => this.#patchFilter(createFilter())
  }

  /** Returns a message's slab to the pool, if it has one. Call this only after the socket has taken all its bytes. */
  release(message: WireMessage): void {
    const slab = this.#slabs.get(message)
    if (slab === undefined) return
    this.#slabs.delete(message)
    if (this.#free.length < freeCountMax) this.#free.push(slab)
  }

  #patchFilter(filter: FramingFilter): FramingFilter {
    const sendUnpooled = filter.sendMessage.bind(filter)
    filter.sendMessage = async (sent) => {
      const { message, ...rest } = await sent
      const length = prefixBytes + message.length
      if (length < frameBytesMin || length > slabBytes) return sendUnpooled(sent)
      return { ...rest, message: this.#writeToSlab(message) }
    }
    return filter
  }

  #writeToSlab(message: WireMessage): Buffer {
    const slab = this.#free.pop() ?? Buffer.allocUnsafeSlow(slabBytes)
    this.#slabs.set(message, slab)
    slab[0] = 0
    slab.writeUInt32BE(message.length, 1)
    message.copy(slab, prefixBytes)
    return slab.subarray(0, prefixBytes + message.length)
  }
}
