/**
 * The Publish/Subscribe API, for grpcurl users and for programs in any language that want individual records instead of
 * record batches. Calls are translated to `protocol/core/api` operations and sent to this node's handler or to the partition
 * leader, so the same validation and authorization apply.
 */
import {
  type sendUnaryData,
  type Server,
  type ServerUnaryCall,
  type ServerWritableStream,
} from '@grpc/grpc-js'
import { type Rejection, reject } from '../../core/api/error-code.ts'
import { anonymous, type RequestContext } from '../../core/api/request-context.ts'
import type { Clock, Timer } from '../../../ports/clock.ts'
import type { Compressor } from '../../../ports/compressor.ts'
import type { OpenPartitionLeaders, PartitionLeaders } from '../../../ports/partition-leaders.ts'
import { ByteBudget } from '../../../runtime/semaphore.ts'
import { failureOf } from '../../listener/dispatch.ts'
import { admitRequest, type RequestDecoder, undecoded } from '../server/admission.ts'
import type { GrpcListenerService } from '../server/listener-service.ts'
import type * as wire from '../messages.ts'
import type { Written } from '../messages.ts'
import type { Drainable } from '../server/health.ts'
import { responseStallMsMax, subscribedBytesMax } from '../limits.ts'
import type { Identity } from '../auth/sasl-sessions.ts'
import { errorToWire } from '../mapping/translation.ts'
import { messageCodec } from '../mapping/shape-codec.ts'
import { itemCounterOf } from '../server/request-items.ts'
import { timeoutOf } from '../server/unary-handler.ts'
import { asBuffer, type WireMessage } from '../codec/wire-message.ts'
import { messagesWriterOf } from '../fast-path/server-call.ts'
import { resetStream } from '../http2-internals.ts'
import { publish, type PublishRejection } from './publish.ts'
import { subscribe } from './subscribe.ts'
import { holdResponse } from '../server/unary-response.ts'

/** The dependencies of the API, in addition to those of its listener. */
export interface PubSubOptions {
  readonly openLeaders: OpenPartitionLeaders
  readonly compressor: Compressor
}

type PublishCall = ServerUnaryCall<Buffer, Buffer>
type SubscribeCall = ServerWritableStream<Buffer, WireMessage>
type PublishCallback = sendUnaryData<Buffer>

const publishDecoder = decoderOf<wire.PublishRequest>('PublishRequest')
const subscribeDecoder = decoderOf<wire.SubscribeRequest>('SubscribeRequest')

/** The Publish/Subscribe API of one listener. */
export interface PubSubServer {
  readonly close: () => Promise<void>
}

/** Registers Publish and Subscribe on a server. */
export function registerPubSub(
  server: Server,
  options: PubSubOptions & {
    readonly service: GrpcListenerService
    readonly streams: Set<Drainable>
  },
): PubSubServer {
  const { service, streams, openLeaders, compressor } = options
  const { listen, clock } = service
  const leaders = openLeaders(listen)
  const largeBatches = new ByteBudget(subscribedBytesMax)
  const publishHandler = (call: PublishCall, callback: PublishCallback): void => {
    servePublish({ service, leaders }, call, callback)
  }
  const subscribeHandler = (call: SubscribeCall): void => {
    const sink = new CallSink(call, streams, clock)
    const peer = call.getPeer()
    service.saslSessions.identifyCall(peer, call.metadata, (identity) => {
      if (!identity.ok) {
        sink.end(identity)
        return
      }
      const memory = service.memoryOf(peer)
      const admitted = admitRequest(service.itemBudget, memory, subscribeDecoder, call.request)
      if (!admitted.ok) {
        sink.end(admitted)
        return
      }
      const { request, release } = admitted.value
      const { expiresAtMs = Infinity } = identity
      if (expiresAtMs !== Infinity) sink.endAt(expiresAtMs)
      sink.isRevoked = identity.isRevoked
      const contextWithTimeout = (timeoutMs: number): RequestContext => {
        sink.endIfRevoked()
        return contextOf(service, peer, identity, { timeoutMs, signal: sink.signal })
      }
      const end = (rejection: Rejection | undefined): void => {
        release()
        sink.end(rejection)
      }
      const parts = { leaders, compressor, largeBatches, clock, contextOf: contextWithTimeout }
      subscribe(parts, request, sink).then(end, (cause: unknown) => {
        end(failureOf(service, cause, { api: 'subscribe', peer }))
      })
    })
  }
  const log = '/sluice.v1.Log'
  server.register(`${log}/Publish`, publishHandler, undecoded, undecoded, 'unary')
  server.register(`${log}/Subscribe`, subscribeHandler, asBuffer, undecoded, 'serverStream')
  return {
    close: async () => leaders.close(),
  }
}

function servePublish(
  {
    service,
    leaders,
  }: { readonly service: GrpcListenerService; readonly leaders: PartitionLeaders },
  call: PublishCall,
  callback: PublishCallback,
): void {
  const abort = new AbortController()
  call.on('cancelled', () => {
    abort.abort()
  })
  const limits = { timeoutMs: timeoutOf(call.getDeadline()), signal: abort.signal }
  const peer = call.getPeer()
  const memory = service.memoryOf(peer)
  const releaseFrame = memory.holdForHandler(call.request.length)
  const respond = (result: Written<wire.PublishAnswer>): void => {
    releaseFrame()
    const bytes = serializePublishResult(result)
    holdResponse(call, bytes.length, memory, service.clock)
    callback(null, bytes)
  }
  service.saslSessions.identifyCall(peer, call.metadata, (identity) => {
    if (!identity.ok) {
      respond(rejectionToWire(identity))
      return
    }
    const admitted = admitRequest(service.itemBudget, memory, publishDecoder, call.request)
    if (!admitted.ok) {
      respond(rejectionToWire(admitted))
      return
    }
    const { request, release } = admitted.value
    publish(leaders, request, contextOf(service, peer, identity, limits)).then(
      (outcome) => {
        release()
        respond(outcome.ok ? { response: outcome.value } : rejectionToWire(outcome))
      },
      (cause: unknown) => {
        release()
        respond(rejectionToWire(failureOf(service, cause, { api: 'publish', peer })))
      },
    )
  })
}

/**
 * Writes records to a Subscribe call with backpressure. It stops when the call ends, and resets the stream if the
 * client reads nothing for a minute.
 */
class CallSink {
  isRevoked: Identity['isRevoked']
  readonly #call: SubscribeCall
  readonly #clock: Clock
  readonly #streams: Set<Drainable>
  readonly #abort = new AbortController()
  #write: ReturnType<typeof messagesWriterOf> | undefined
  #expiryTimer: Timer | undefined
  #expiry: Rejection | undefined

  constructor(call: SubscribeCall, streams: Set<Drainable>, clock: Clock) {
    this.#clock = clock
    this.#call = call
    this.#streams = streams
    streams.add(this)
    call.on('cancelled', () => {
      this.drain()
    })
  }

  get signal(): AbortSignal {
    return this.#abort.signal
  }

  async send(messages: readonly WireMessage[]): Promise<void> {
    this.endIfRevoked()
    if (this.signal.aborted) return
    const write = (this.#write ??= messagesWriterOf(this.#call))
    await new Promise<void>((resolve) => {
      const stallTimer = this.#clock.after(responseStallMsMax, () => {
        resetStream(this.#call)
      })
      const resume = (): void => {
        stallTimer.cancel()
        this.signal.removeEventListener('abort', resume)
        resolve()
      }
      this.signal.addEventListener('abort', resume)
      write(messages, resume)
    })
  }

  /** Ends the call when its authentication expires. */
  endAt(endsAtMs: number): void {
    this.#expiryTimer = this.#clock.after(Math.max(0, endsAtMs - this.#clock.nowMs()), () => {
      const message =
        'The authentication of this call has expired: subscribe again from the next offset.'
      this.#expiry = reject('SASL_AUTHENTICATION_FAILED', message)
      this.drain()
    })
  }

  endIfRevoked(): void {
    if (this.isRevoked?.() !== true) return
    const message = 'The user of this call was removed, or has a new password.'
    this.#expiry = reject('SASL_AUTHENTICATION_FAILED', message)
    this.drain()
  }

  /** Stops the subscription's readers. `end` is called once they have stopped. */
  drain(): void {
    this.#expiryTimer?.cancel()
    this.#streams.delete(this)
    this.#abort.abort()
  }

  end(rejection = this.#expiry): void {
    this.drain()
    if (rejection !== undefined)
      this.#call.write(serializeSubscribeResult(rejectionToWire(rejection)))
    this.#call.end()
  }
}

function contextOf(
  { listen, clock }: GrpcListenerService,
  peer: string,
  { principal = anonymous }: Identity,
  limits: { readonly timeoutMs: number; readonly signal: AbortSignal },
): RequestContext {
  return {
    principal,
    listener: listen.endpoint.listener,
    clientId: 'plain',
    peer,
    deadlineAtMs: clock.nowMs() + limits.timeoutMs,
    signal: limits.signal,
  }
}

function rejectionToWire(
  rejection: PublishRejection,
): Pick<Written<wire.PublishAnswer> & Written<wire.SubscribeAnswer>, 'refusal'> {
  const error = errorToWire(rejection)
  return {
    refusal: rejection.isPartial === true ? { ...error, outcome: 'OUTCOME_UNKNOWN' } : error,
  }
}

function decoderOf<T>(name: string): RequestDecoder<T> {
  return {
    countItems: itemCounterOf('log', name),
    readRequest: (bytes) => messageCodec<object, T>('log', name).deserialize(bytes),
  }
}

function serializePublishResult(result: Written<wire.PublishAnswer>): Buffer {
  return messageCodec<Written<wire.PublishAnswer>, unknown>('log', 'PublishAnswer').serialize(
    result,
  )
}

function serializeSubscribeResult(result: Written<wire.SubscribeAnswer>): Buffer {
  return messageCodec<Written<wire.SubscribeAnswer>, unknown>('log', 'SubscribeAnswer').serialize(
    result,
  )
}
