/**
 * The server side of one bidirectional gRPC stream. It validates the Hello, passes requests to the handler in arrival
 * order, and sends responses in any order.
 *
 * Invariants:
 * - A request gets at most one response, and none after a Cancel.
 * - The stream is paused while it or its connection (`memory-pool.ts`) holds too many requests, request bytes or unsent
 *   responses. The peer's HTTP/2 window then fills, which applies backpressure.
 * - A fetch starts only while its connection has memory for a response. Streams take turns for that memory.
 * - The stream is reset if the peer reads no response for a long time, so that responses are not held indefinitely.
 */
import { type ServerDuplexStream } from '@grpc/grpc-js'
import { type ApiName, type Apis } from '../../core/api/apis.ts'
import { type Outcome, reject } from '../../core/api/error-code.ts'
import { type Hello } from '../../core/api/hello.ts'
import type { Timer } from '../../../ports/clock.ts'
import { admitRequest } from './admission.ts'
import { responseFrame, type CallFrame, helloResponseFrame } from '../codec/frame.ts'
import { type WireMessage } from '../codec/wire-message.ts'
import { Deadlines } from '../deadlines.ts'
import type { SendMessage } from '../fast-path/message-writer.ts'
import { dispatch, notServed } from '../../listener/dispatch.ts'
import type { GrpcListenerService } from './listener-service.ts'
import { defaultWindowBytes } from './flow-control.ts'
import { acceptHello } from './hello.ts'
import {
  responseBytesOf,
  stallTimeoutMs,
  responseStallMsMax,
  defaultTimeoutMs,
  streamRequestBytesMax,
  streamRequestCountMax,
  streamUnsentBytesMax,
} from '../limits.ts'
import type { ConnectionMemory } from '../../listener/memory-pool.ts'
import { type AuthenticationFailure, sessionRevoked } from '../auth/sasl-sessions.ts'
import type { Mapping } from '../mapping/mapping.ts'
import { type CallerInfo, ServerRequestContext } from '../../listener/request-context.ts'
import { sessionExpiredStatus } from '../status.ts'
import { limitReadAhead, resetStream } from '../http2-internals.ts'

interface RunningRequest {
  readonly context: ServerRequestContext
  readonly deadlineAtMs: number
  readonly frameBytes: number
}

export interface ServerStreamOptions<A extends ApiName> {
  readonly api: A
  readonly mapping: Mapping<A>
  readonly call: ServerDuplexStream<CallFrame, WireMessage>
  readonly send: SendMessage
  readonly service: GrpcListenerService
  /** Called once, when the stream has ended. */
  readonly onEnded: () => void
}

export class ServerStream<A extends ApiName> {
  readonly #options: ServerStreamOptions<A>
  readonly #running: Deadlines<RunningRequest>
  readonly #peer: string
  readonly #memory: ConnectionMemory
  /** Set while the stream is paused, and waits for its connection to release memory. */
  #unwatch: (() => void) | undefined
  /** Whether requests are small and responses are large. */
  readonly #isFetch: boolean
  /** Set while a received fetch waits for memory. */
  #stopWaiting: (() => void) | undefined
  /** Releases the stream's large flow control window. */
  #releaseWindow: (() => void) | undefined
  /** Undefined until the Hello is accepted. The principal of a connection or a SASL session never changes. */
  #caller: CallerInfo | undefined
  #requestBytes = 0
  #unsentBytes = 0
  /** When the socket last took a response, or when a response was queued with none pending. */
  #writtenAtMs = 0
  #stallTimer: Timer | undefined
  /** Set once the SASL session has expired. The stream then ends without waiting for its in-flight requests. */
  #expiry: AuthenticationFailure | undefined
  #isDraining = false
  #isFinished = false

  constructor(options: ServerStreamOptions<A>) {
    this.#options = options
    this.#isFetch = options.api.endsWith('fetch')
    this.#running = new Deadlines(options.service.clock, (id, running) => {
      this.#expire(id, running)
    })
    const { call, service } = options
    this.#peer = call.getPeer()
    this.#memory = service.memoryOf(this.#peer)
    limitReadAhead(call)
    call.on('data', (frame: CallFrame) => {
      if (this.#isDraining || this.#isFinished) return
      const { type } = frame.body
      const needsMemory = this.#isFetch && type !== 'hello' && type !== 'cancel'
      if (needsMemory && this.#memory.isFull()) this.#receiveLater(frame)
      else this.#receive(frame)
    })
    call.on('end', () => {
      this.drain()
    })
    call.on('finish', () => {
      this.#finish()
    })
    call.on('cancelled', () => {
      this.#finish()
    })
    call.on('error', () => {
      this.#finish()
    })
  }

  /** Ignores further requests, and ends the stream once the in-flight requests have completed. */
  drain(): void {
    this.#isDraining = true
    this.#endWhenIdle()
  }

  /** The stream keeps its place among the connection's watchers until the fetch has started. */
  #receiveLater(frame: CallFrame): void {
    const retry = (): void => {
      if (this.#stopWaiting !== stop || this.#isFinished || this.#memory.isFull()) return
      stop()
      this.#stopWaiting = undefined
      this.#receive(frame)
      this.#updateBackpressure()
    }
    // Memory is often released while the broker is completing another request.
    const stop = this.#memory.watch(() => {
      queueMicrotask(retry)
    })
    this.#stopWaiting = stop
    this.#updateBackpressure()
  }

  #receive(call: CallFrame): void {
    const { correlationId, body } = call
    if (body.type === 'hello') {
      this.#onHello(body.hello)
    } else if (body.type === 'cancel') {
      this.#cancel(correlationId)
    } else if (this.#caller === undefined) {
      this.#rejectAndDrain(
        reject('INVALID_REQUEST', 'The first frame of a stream must be a Hello.'),
      )
    } else if (correlationId === 0 || this.#running.has(correlationId)) {
      this.#rejectAndDrain(
        reject('INVALID_REQUEST', `Correlation ID ${correlationId} is already in use.`),
      )
    } else if (body.type === 'malformed') {
      this.#respond(correlationId, reject('INVALID_REQUEST', `Not a request: ${body.message}.`))
      this.#updateBackpressure()
    } else {
      this.#run(this.#caller, call, body.bytes)
    }
  }

  #onHello(hello: Hello): void {
    const { service, mapping, api, call } = this.#options
    if (this.#caller !== undefined) {
      this.#rejectAndDrain(reject('INVALID_REQUEST', 'A stream accepts only one Hello.'))
      return
    }
    const response = acceptHello(hello, service.listen)
    const identity = service.saslSessions.identify(this.#peer, call.metadata)
    const rejection = notServed(service, api)
    if (!response.ok) this.#rejectAndDrain(response)
    else if (rejection !== undefined) this.#rejectAndDrain(rejection)
    else if (!identity.ok) this.#rejectUnauthenticated(identity)
    if (!response.ok || !identity.ok || rejection !== undefined) return
    const { listener } = service.listen.endpoint
    const { principal } = identity
    this.#caller = { listener, peer: this.#peer, principal, hello, memory: this.#memory }
    this.#write(helloResponseFrame(mapping.file, response.value))
  }

  #run(caller: CallerInfo, call: CallFrame, bytes: Buffer): void {
    const { service, api, mapping, call: stream } = this.#options
    const { correlationId, frame } = call
    const frameBytes = frame.length
    const timeoutMs = call.timeoutMs === 0 ? defaultTimeoutMs : call.timeoutMs
    const startMs = service.clock.nowMs()
    const deadlineAtMs = startMs + timeoutMs
    const peer = this.#peer
    // Checked for every request, because the SASL session may have expired.
    const identity =
      service.listen.authenticator && service.saslSessions.identify(peer, stream.metadata)
    if (identity?.ok === false) {
      this.#rejectUnauthenticated(identity)
      return
    }
    const admitted = admitRequest(service.itemBudget, this.#memory, mapping, bytes)
    if (!admitted.ok) {
      this.#respond(correlationId, admitted)
      this.#updateBackpressure()
      return
    }
    const { request, release } = admitted.value
    const context = new ServerRequestContext(caller, deadlineAtMs)
    service.listen.clients?.received(context, frameBytes, startMs, this.#memory)
    const responseBytes = this.#isFetch ? responseBytesOf(request) : 0
    this.#running.add(correlationId, { context, deadlineAtMs, frameBytes })
    this.#requestBytes += frameBytes
    if (api === 'produce' && this.#requestBytes > defaultWindowBytes / 2)
      this.#releaseWindow ??= service.widen(peer)
    this.#memory.expect(responseBytes)
    const releaseBytes = this.#memory.holdForHandler(frameBytes)
    dispatch(service, { api, request, context, frame }, (outcome) => {
      service.listen.onResponse?.('grpc', api, startMs, outcome)
      releaseBytes()
      release()
      const running = this.#running.take(correlationId)
      if (running !== undefined) {
        // A fetch that was waiting would return records that were written after the revocation.
        if (this.#isFetch && identity?.isRevoked?.() === true)
          this.#rejectUnauthenticated(sessionRevoked())
        else {
          const sentBytes = this.#respond(correlationId, outcome)
          service.listen.clients?.sent(context, sentBytes)
        }
        this.#onSettled(running)
      }
      this.#memory.expect(-responseBytes) // A cancelled fetch may have been reading until now.
    })
    this.#updateBackpressure()
  }

  #cancel(correlationId: number): void {
    const running = this.#running.take(correlationId)
    if (running === undefined) return
    running.context.abort()
    this.#onSettled(running)
  }

  #expire(correlationId: number, running: RunningRequest): void {
    running.context.abort()
    const message = `The request timed out on node ${this.#options.service.listen.nodeId}.`
    this.#respond(correlationId, reject('REQUEST_TIMED_OUT', message))
    this.#onSettled(running)
  }

  #onSettled(running: RunningRequest): void {
    this.#requestBytes -= running.frameBytes
    this.#updateBackpressure()
    this.#endWhenIdle()
  }

  /** Returns the size of the response. */
  #respond(correlationId: number, outcome: Outcome<Apis[A]['response']>): number {
    const frame = responseFrame(this.#options.mapping, correlationId, outcome)
    this.#write(frame)
    return frame.length
  }

  #write(frame: WireMessage): void {
    if (this.#isFinished) return
    const { clock } = this.#options.service
    if (this.#unsentBytes === 0) this.#writtenAtMs = clock.nowMs()
    this.#unsentBytes += frame.length
    this.#memory.add(frame.length)
    if (this.#stallTimer === undefined) this.#watchForStall(responseStallMsMax)
    this.#options.send(frame, () => {
      if (this.#isFinished) return
      this.#unsentBytes -= frame.length
      if (this.#unsentBytes > 0) this.#writtenAtMs = clock.nowMs()
      this.#memory.add(-frame.length) // This resumes a paused stream.
      if (this.#isDraining) this.#endWhenIdle()
    })
  }

  /**
   * Resets the stream if the peer stops reading responses. There is one timer, which is re-armed only after it fires.
   */
  #watchForStall(delayMs: number): void {
    const { call, service } = this.#options
    this.#stallTimer = service.clock.after(delayMs, () => {
      this.#stallTimer = undefined
      if (this.#unsentBytes === 0) return
      const timeoutMs = stallTimeoutMs(this.#unsentBytes)
      const leftMs = this.#writtenAtMs + timeoutMs - service.clock.nowMs()
      if (leftMs > 0) this.#watchForStall(leftMs)
      else resetStream(call)
    })
  }

  #updateBackpressure(): void {
    const isFull =
      this.#running.size >= streamRequestCountMax ||
      this.#requestBytes >= streamRequestBytesMax ||
      this.#unsentBytes >= streamUnsentBytesMax ||
      (this.#isFetch ? this.#stopWaiting !== undefined : this.#memory.isFull())
    if (isFull === (this.#unwatch !== undefined) || this.#isFinished) return
    this.#unwatch?.()
    this.#unwatch = isFull ? this.#memory.watch(this.#updateBackpressure.bind(this)) : undefined
    if (isFull) this.#options.call.pause()
    else this.#options.call.resume()
  }

  /** Reports a stream-level error under correlation ID 0, and ends the stream. */
  #rejectAndDrain(rejection: Outcome<never>): void {
    this.#respond(0, rejection)
    this.drain()
  }

  #rejectUnauthenticated(failure: AuthenticationFailure): void {
    if (failure.isExpired === true) this.#expiry = failure
    else this.#respond(0, failure)
    this.drain()
  }

  /** Waits for unsent responses, because they are neither counted nor watched for a stall once the call has ended. */
  #endWhenIdle(): void {
    if (!this.#isDraining || this.#isFinished || this.#unsentBytes > 0) return
    const { call } = this.#options
    if (this.#expiry !== undefined) call.emit('error', sessionExpiredStatus(this.#expiry))
    else if (this.#running.size === 0 && this.#stopWaiting === undefined) call.end()
  }

  #finish(): void {
    if (this.#isFinished) return
    this.#isFinished = true
    this.#unwatch?.()
    this.#stopWaiting?.()
    this.#releaseWindow?.()
    this.#stallTimer?.cancel()
    for (const running of this.#running.takeAll()) running.context.abort()
    this.#memory.add(-this.#unsentBytes)
    this.#running.close()
    this.#options.onEnded()
  }
}
